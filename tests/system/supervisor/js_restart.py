#!/usr/bin/env python3
"""--signal restart-js.  clients/official.py runs the official clients through it."""

import contextlib
import os
import re
import shutil
import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Server, Skip, build_dir, equal, main, test, true
from harness.deaths import FATAL
from harness.jetstream import JetStream
from harness.operate import JS, contains, run

BUILD = Path(build_dir())
SOURCE = Path(__file__).resolve().parents[3]


@contextlib.contextmanager
def installed():
	"""A server that runs from a copy of the programs, and the path of its natsd-js.  Afterwards a client that was
	connected all the time must find its memory stream."""
	with tempfile.TemporaryDirectory(dir=BUILD) as root:
		for name in ("natsd-supervisor", "natsd-front", "natsd-js"):
			Path(root, name).mkdir()
			shutil.copy(BUILD / name / name, Path(root, name))
		with Server(JS, binary=f"{root}/natsd-supervisor/natsd-supervisor") as server, JetStream(server) as s:
			s.stream("M", subjects=["M"], storage="memory")
			equal(s.publish("M")["seq"], 1)
			yield server, Path(root, "natsd-js/natsd-js")
			equal(s.publish("M")["seq"], 2)


def replace(path, content):
	path.unlink()
	path.write_bytes(content)
	path.chmod(0o755)


def fails(server, reason):
	status, output = run(server, "--signal", f"restart-js={server.pid}")
	equal(status, 1, output)
	contains(output, reason)
	true(re.search("Failed to restart natsd-js: .*" + reason, server.settled_log()), "the reason is not in the log")


@test(server=False, natsd_only=True)
def runs_the_new_executable():
	with installed() as (server, path):
		old = server.role("js")
		replace(path, path.read_bytes())
		server.restart_role("js")
		true(server.role("js") != old, "the same process")
		held = [os.readlink(fd) for fd in Path(f"/proc/{server.pid}/fd").iterdir() if fd.is_file()]
		equal([name for name in held if name.startswith(str(path))], [str(path)])


@test(server=False, natsd_only=True)
def keeps_the_process_if_the_new_one_does_not_run():
	with installed() as (server, path):
		old = server.role("js")
		for content, reason in ((b"garbage", "format error"), (Path("/bin/true").read_bytes(), "cannot be used")):
			replace(path, content)
			fails(server, reason)
		path.chmod(0o644)
		fails(server, "denied")
		equal(server.role("js"), old)


@test(server=False, natsd_only=True)
def keeps_the_process_if_versions_differ():
	stamp = 0x6e
	for header in ("message/ctl.h", "message/frame_list.h", "ring/ring.h"):
		stamp = stamp << 8 | int(re.search(r"#define \w+_VERSION (\d+)", (SOURCE / "common" / header).read_text())[1])
	ours, other = (n.to_bytes(4, sys.byteorder) for n in (stamp, stamp + 1))
	with installed() as (server, path):
		old, program = server.role("js"), path.read_bytes()
		replace(path, program.replace(b"js_max_memory\0", b"js_max_MEMORY\0"))
		fails(server, "option js_max_memory is set, and this program is of a release that does not know it")
		if os.uname().machine != "x86_64":
			raise Skip("the stamp does not stand in the executable as four bytes")
		replace(path, program.replace(ours, other))
		fails(server, "the supervisor is another build")
		equal(server.role("js"), old)


@test(server=False, natsd_only=True)
def falls_back_if_the_new_one_does_not_start():
	with installed() as (server, path):
		server.leaks_at_exit = True
		server.may_die("js", FATAL)
		replace(path, (BUILD / "tests/tools/failing_js").read_bytes())
		fails(server, "back to the previous executable")
		os.kill(server.role("js"), signal.SIGKILL)
		server.wait_log("natsd-js is back", count=2)


@test(natsd_only=True)
def needs_jetstream(server):
	fails(server, "JetStream is not enabled")


@test(config=JS, natsd_only=True)
def several_at_once_and_reloads(server):
	def restart_and_reload(_):
		server.signal(signal.SIGHUP)
		server.restart_role("js")

	with ThreadPoolExecutor(3) as pool:
		list(pool.map(restart_and_reload, range(9)))
	server.wait_log("Reloaded server configuration")
	true("[ERR]" not in server.settled_log(), "an error in the log")


main()
