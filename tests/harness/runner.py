"""Declares and runs the cases of a test file.

	prog [-l] [-s SERVER] [name ...]	-l lists the cases; a name picks the cases that hold it

It prints one TAP line a case and exits 0, 1 (a case failed) or 77 (nothing to run here).  With a nats-server as the
server a case runs once, without the `natsd { }` block, which is how a test is checked against the peer.
"""

import argparse
import contextlib
import faulthandler
import os
import random
import signal
import sys
import threading
import time
import traceback

from harness.checks import TIMEOUTS, Closed, Failure, Skip, seconds
from harness.deaths import watched
from harness.evidence import evidence
from harness.machine import Bystander, await_headroom
from harness.server import Server, is_peer, server_binary

WORKERS = (1, 2, 8)
LONG = bool(os.environ.get("NATSD_LONG"))
# All random choices follow from it.  It is fixed, so that a commit has one result; .ci/full draws others.
SEED = int(os.environ.get("NATSD_SEED") or 1)
# A run of many minutes always meets some pause, so it is not repeated.
REPEATS = 0 if os.environ.get("NATSD_FAULT_MINUTES") else 2
# A case that blocks without a deadline ends its file, and the log gets the stacks of all threads.
HUNG_S = 300
LIMITED = not (LONG or os.environ.get("NATSD_FAULT_MINUTES") or os.environ.get("NATSD_SEEDS"))

_cases = []


@contextlib.contextmanager
def _failures_of_threads():
	"""An exception that ends a thread fails the case, and a wrong result there outranks a time-out or skip of the case.

	Daemon threads are left out: they are relays and mock servers, which may outlive their case.
	"""
	raised, previous = [], threading.excepthook

	def collect(args):
		if not args.thread.daemon:
			raised.append(args.exc_value)
		previous(args)
	threading.excepthook = collect
	try:
		yield
	except (*TIMEOUTS, Skip):
		# An OSError is usually the effect of the case's own clean-up.
		if wrong := [e for e in raised if not isinstance(e, (*TIMEOUTS, Closed, OSError))]:
			raise wrong[0] from None
		raise
	finally:
		threading.excepthook = previous
	if raised:
		raise min(raised, key=lambda e: isinstance(e, TIMEOUTS))


class Case:
	def __init__(self, function, workers, server, natsd_only, peer_only, options):
		self.function = function
		self.name = function.__name__
		self.workers = workers
		self.server = server
		self.natsd_only = natsd_only
		self.peer_only = peer_only
		self.options = options

	def variants(self):
		"""$NATSD_WORKERS, "8" or "1,2,8": with so many instead, where a case is not for one number only."""
		if not self.workers or is_peer():
			return (None,)
		wanted = os.environ.get("NATSD_WORKERS")
		return tuple(int(n) for n in wanted.split(",")) if wanted and len(self.workers) > 1 else self.workers

	@_failures_of_threads()
	def run(self, workers):
		random.seed(f"{SEED} {self.name} {workers}")
		if self.natsd_only and is_peer():
			raise Skip("only for natsd")
		if self.peer_only and not is_peer():
			raise Skip("only for nats-server")
		if self.server:
			with Server(workers=workers, **self.options) as server:
				self.function(server)
		elif self.workers:
			self.function(workers)
		else:
			self.function()


def test(workers=None, server=True, natsd_only=False, peer_only=False, **options):
	"""Declares a case.  workers: the worker counts to repeat it with; server: start one and pass
	it, with `options` of Server; else the function gets the worker count, if any."""
	def wrap(function):
		_cases.append(Case(function, workers, server, natsd_only, peer_only, options))
		return function
	return wrap


def add(name, function, **kw):
	"""test() for cases made in a loop."""
	function.__name__ = name
	test(**kw)(function)


def need_long():
	"""For a case that takes a minute, needs an idle machine or a nats-server, or repeats another one at a larger size."""
	if not LONG:
		raise Skip("only with NATSD_LONG")


def is_only_late(error):
	"""It is a time-out, and not one of the clean-up after a wrong result."""
	if not isinstance(error, TIMEOUTS):
		return False
	while error := error.__context__:
		if not isinstance(error, (*TIMEOUTS, OSError)):
			return False
	return True


def repeating_timeouts(function, label):
	"""Calls the function, and again after a time-out during which the machine stood still.  Any other failure is final."""
	for repeats_left in range(REPEATS, -1, -1):
		with Bystander() as machine:
			try:
				return function()
			except TIMEOUTS as e:
				if machine.late < Bystander.LONG or not repeats_left or not is_only_late(e):
					raise
				announce_repeat(label, machine.late, e)


def announce_repeat(label, pause, timeout):
	"""tests/totals collects these lines."""
	reason = str(timeout).partition("\n")[0][:200]
	print(f"# REPEATED: {label}, after a pause of {pause:.1f} s: {reason}", flush=True)


def _run_one(case, workers, number):
	label = case.name + ("" if workers is None else f" workers={workers}")
	begin = time.monotonic()
	evidence.begin(label)
	try:
		repeating_timeouts(lambda: case.run(workers), label)
	except Skip as why:
		print(f"ok {number} - {label} # SKIP {why}", flush=True)
		return "skip"
	except Exception as e:  # noqa: BLE001 - whatever a case raises is its failure
		if isinstance(e, Failure):
			where = traceback.extract_tb(e.__traceback__)
			at = " < ".join(f"{os.path.basename(f.filename)}:{f.lineno}" for f in reversed(where))
			text = f"{e}\nat {at}"
			if isinstance(e, TIMEOUTS) and not is_only_late(e):
				text += f"\nafter {e.__context__!r}"
		else:
			text = traceback.format_exc()
		if logs := evidence.keep(list(watched)):
			text += f"\nthe servers' logs are in {logs}"
		print(f"not ok {number} - {label}")
		print("\n".join("# " + line for line in text.splitlines()), flush=True)
		return "fail"
	print(f"ok {number} - {label} # {time.monotonic() - begin:.2f} s", flush=True)
	return "pass"


def main():
	parser = argparse.ArgumentParser()
	parser.add_argument("-s", "--server")
	parser.add_argument("-l", "--list", action="store_true")
	parser.add_argument("names", nargs="*")
	args = parser.parse_args()
	if args.server:
		os.environ["NATSD_SERVER"] = args.server
	if args.list:
		print("\n".join(case.name for case in _cases))
		sys.exit(0)
	if not os.access(server_binary(), os.X_OK):
		print(f"Bail out! no server to test: {server_binary()}")
		sys.exit(1)
	signal.signal(signal.SIGTERM, lambda *a: sys.exit(1))
	begin = time.monotonic()
	counts = {"pass": 0, "fail": 0, "skip": 0}
	runs = [(case, w) for case in _cases for w in case.variants()
	        if not args.names or any(n in case.name for n in args.names)]
	print(f"1..{len(runs)}\n# NATSD_SEED={SEED}", flush=True)
	took = 5
	for number, (case, workers) in enumerate(runs, 1):
		await_headroom(min(4 * took, 30))  # in proportion, so that a file also ends on a machine that others overload
		if LIMITED:
			faulthandler.dump_traceback_later(seconds(HUNG_S), exit=True)
		began = time.monotonic()
		counts[_run_one(case, workers, number)] += 1
		took = time.monotonic() - began
		if LIMITED:  # the wait for headroom, or the clean-up, has its own time
			faulthandler.dump_traceback_later(seconds(HUNG_S), exit=True)
	print("# {pass} passed, {fail} failed, {skip} skipped".format_map(counts))
	print(f"# {time.monotonic() - begin:.1f} s, with {sum(os.times()[:4]):.1f} s of CPU")
	if counts["fail"]:
		sys.exit(1)
	sys.exit(0 if counts["pass"] else 77)
