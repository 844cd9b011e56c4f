"""What the system tests share.  Python's standard library only.

A test file is a program, which `tests/run FILE [CASE ...]` starts:

	from harness import main, test
	from harness.wire import Client

	@test(workers=(1, 2, 8))
	def order(server):
		...

	main()

The names that every test needs are imported here.  tests/README.md lists the other modules.
"""

from harness.checks import (
	REFUSALS,
	TIMEOUTS,
	Closed,
	Failure,
	Skip,
	Timeout,
	Unmet,
	about,
	before,
	equal,
	factor,
	refused,
	seconds,
	true,
)
from harness.machine import Bystander, contention, in_time
from harness.openssl_errors import clear_before_io
from harness.processes import children, gone, kill_quietly, proc_stat, read_text, tree
from harness.runner import LONG, SEED, WORKERS, add, main, need_long, test
from harness.server import SOURCE, Server, build_dir, is_peer, server_binary
from harness.waiting import becomes, wait_until

__all__ = [
	"LONG",
	"REFUSALS",
	"SEED",
	"SOURCE",
	"TIMEOUTS",
	"WORKERS",
	"Bystander",
	"Closed",
	"Failure",
	"Server",
	"Skip",
	"Timeout",
	"Unmet",
	"about",
	"add",
	"becomes",
	"before",
	"build_dir",
	"children",
	"contention",
	"equal",
	"factor",
	"gone",
	"in_time",
	"is_peer",
	"kill_quietly",
	"main",
	"need_long",
	"proc_stat",
	"read_text",
	"refused",
	"seconds",
	"server_binary",
	"test",
	"tree",
	"true",
	"wait_until",
]

clear_before_io()
