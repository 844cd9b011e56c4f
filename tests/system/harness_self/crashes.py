#!/usr/bin/env python3
"""A crash fails its case for good, however the case ends.  SIGABRT stands for the crash, since sanitizers catch SIGSEGV."""

import contextlib
import os
import resource
import signal

from harness import TIMEOUTS, Failure, Server, Skip, Timeout, add, main, seconds, true
from harness.cluster import Cluster
from harness.deaths import ABORTED, KILLED
from harness.jetstream import settings
from harness.operate import refuses_to_start

JS_CRASH = f"natsd-js, life 1: {ABORTED}"
SUPERVISOR_CRASH = f"natsd-supervisor: {ABORTED}"


def end_js(server, number):
	deaths = server.log().count("natsd-js is back")
	server.signal_role("js", number)
	server.wait_log("natsd-js is back", timeout=30, count=deaths + 1)


def crash_js(server):
	end_js(server, signal.SIGABRT)


def kill_js(server):
	end_js(server, signal.SIGKILL)


def kill_js_from_outside(server):
	"""As the kernel does for lack of memory."""
	deaths = server.log().count("natsd-js is back")
	os.system(f"kill -9 {server.role('js')}")
	server.wait_log("natsd-js is back", timeout=30, count=deaths + 1)


def kill_front(server):
	server.signal_role("front", signal.SIGKILL)
	server.wait_log("natsd-front is back")


def kill_js_unlogged(server):
	server.signal(signal.SIGSTOP)
	server.signal_role("js", signal.SIGKILL)
	server.kill()


def crash_js_while_it_stops(server):
	"""The signal is pending when the program runs again, behind the request to stop."""
	pid = server.signal_role("js", signal.SIGSTOP)
	server.signal(signal.SIGTERM)
	server.wait_log("Initiating Shutdown")
	os.kill(pid, signal.SIGABRT)
	os.kill(pid, signal.SIGCONT)
	server.process.wait(seconds(20))


def crash_supervisor(server):
	server.signal(signal.SIGABRT)
	server.process.wait(seconds(20))


def declare(server):
	server.may_die("js", ABORTED)


def misconfigure(server):
	server.stop()
	server.configure("no_such_option: 1")


def fail_to_start(server):
	server.start(wait=False)
	server.process.wait(seconds(20))


def expect_refusal(server):
	refuses_to_start(server, "no_such_option")


def skip(_):
	raise Skip("on purpose")


def time_out(_):
	raise Timeout("on purpose")


@contextlib.contextmanager
def one_server():
	with Server(settings(), workers=1) as server:
		yield server


@contextlib.contextmanager
def a_node():
	with Cluster(size=2) as c:
		yield c.servers[1]


def outcome(stage, steps):
	"""The text of a final failure, or "ok"."""
	try:
		with stage() as server:
			for step in steps:
				step(server)
	except Skip:
		return "skipped"
	except TIMEOUTS:
		raise
	except Failure as failure:
		return str(failure)
	return "ok"


def expect(wanted, *steps, stage=one_server):
	def run():
		found = outcome(stage, steps)
		true(found == wanted if wanted in ("ok", "skipped") else wanted in found, f"{found!r} instead of {wanted!r}")
	add("_then_".join(step.__name__ for step in steps) + "_on_" + stage.__name__, run, server=False, natsd_only=True)


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
expect(JS_CRASH, crash_js)
expect(JS_CRASH, crash_js, Server.stop)
expect(JS_CRASH, crash_js, Server.kill)
expect(JS_CRASH, crash_js, Server.kill, Server.start)
expect(JS_CRASH, crash_js_while_it_stops)
expect(JS_CRASH, crash_js, skip)
expect(JS_CRASH, crash_js, time_out)
expect(JS_CRASH, crash_js, Server.kill, stage=a_node)
expect(SUPERVISOR_CRASH, crash_supervisor)
expect(SUPERVISOR_CRASH, crash_supervisor, Server.start)
expect(SUPERVISOR_CRASH, crash_supervisor, stage=a_node)
expect("natsd-supervisor: exit status 1", misconfigure, fail_to_start)
# An excuse covers one death, of one program, by one cause.
expect(f"natsd-js, life 2: {ABORTED}", kill_js, crash_js)
expect(f"natsd-js, life 2: {ABORTED}", declare, crash_js, crash_js)
expect(f"natsd-js, life 2: {KILLED}", kill_js, kill_js_from_outside)
expect(f"natsd-js, life 1: {KILLED}", kill_front, kill_js_from_outside)
expect(f"natsd-js, life 1: {KILLED}", kill_js_unlogged, Server.start, kill_js_from_outside)
expect("ok", kill_js, kill_front, Server.kill, Server.start, kill_js, Server.kill)
expect("ok", declare, crash_js, Server.stop, Server.start)
expect("ok", misconfigure, expect_refusal)
expect("skipped", kill_js, skip)
main()
