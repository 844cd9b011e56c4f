#!/usr/bin/env python3
"""The supervisor is killed; a child hangs (faults 60, 63)."""

import os
import signal
import subprocess
import sys
import threading
import time

from harness import Skip, children, equal, gone, in_time, main, seconds, test, true, wait_until
from harness.build import STAND_INS
from harness.web import health
from harness.wire import QUIET, Client

GONE_S = 0.1
CONTROL_S = 0.01  # what a machine with time to spare takes to end a process that does nothing


def time_to_die(server, pids):
	"""How long the children live on after their supervisor, and a bystander that is killed with it."""
	with subprocess.Popen(["sleep", "600"]) as bystander:
		ends = {}

		def all_gone():
			for p in (bystander.pid, *pids):
				if p not in ends and gone(p):
					ends[p] = time.monotonic() - begin
			return len(ends) == len(pids) + 1
		server.process.kill()
		bystander.kill()
		begin = time.monotonic()
		server.process.wait()
		wait_until(all_gone, "children to end", 5, every=0.001)
	control = ends.pop(bystander.pid)
	return max(ends.values()), control


def die(server, hung):
	pids = list(children(server.pid))
	equal(len(pids), 3, "children")
	c = Client(server, QUIET)
	c.silent()
	for pid in pids if hung else ():
		os.kill(pid, signal.SIGSTOP)  # it cannot see a closed socket: the kernel ends it
	took, control = time_to_die(server, pids)
	c.expect_eof()
	server.asked_port = server.port
	server.start()
	Client(server, QUIET).silent()
	return took, control <= seconds(CONTROL_S)


@test(workers=(2,), natsd_only=True, dev_roles=True)
def children_end_with_it_faults_60(server):
	"""They always end, and soon, whether they run or hang."""
	for hung in (False,) if STAND_INS else (False, True):  # OpenBSD has no signal for a parent's death
		in_time(lambda: die(server, hung), seconds(GONE_S), 2, "children gone after their supervisor")


def stopped(server, role):
	pid = server.role(role)
	os.kill(pid, signal.SIGSTOP)
	newer = server.role(role, other_than=pid, timeout=45)  # a program that is still starting is given 30 s
	true(gone(pid), "the old one is reaped before the new one lives")
	return newer


@test(workers=(2,), natsd_only=True, dev_roles=True)
def hanging_js_faults_63(server):
	c = Client(server, QUIET)
	c.sub("core")
	stopped(server, "js")
	c.pub("core", "x")
	c.expect("MSG core 1 1\r\nx\r\n")
	true("js" in server.settled_log(), "the log names it")


WATCHDOG_S = 6.5  # a program that is silent for so long is killed


def not_with_sanitizers():
	if os.environ.get("NATSD_SANITIZED") == "yes":
		raise Skip("the watchdog is five times as patient there")


def sleep_through_the_watchdog():
	end = time.monotonic() + WATCHDOG_S
	wait_until(lambda: time.monotonic() > end, "time to pass", 10, every=0.1)


@test(workers=(2,), natsd_only=True, dev_roles=True)
def all_stand_still(server):
	"""A container that was paused goes on where it was: first the supervisor alone, then everybody."""
	not_with_sanitizers()
	roles = server.roles()
	with Client(server, QUIET) as c:
		c.silent()
		for others in ((), roles.values()):
			for pid in (server.pid, *others):
				os.kill(pid, signal.SIGSTOP)
			sleep_through_the_watchdog()
			for pid in (server.pid, *others):  # the supervisor first, which has heard of nobody
				os.kill(pid, signal.SIGCONT)
			for _ in range(3):
				server.signal(signal.SIGHUP)  # it has turned
			server.wait_log('Trapped "hangup"')
			c.silent()
	equal(server.roles(), roles, "nobody was killed")


EATER = """import os
os.sched_setaffinity(0, {%d})
if os.geteuid() == 0:
	os.nice(-15)
while True:
	pass
"""


def schedule(pid, cpus, policy):
	for thread in os.listdir("/proc/%d/task" % pid):
		os.sched_setaffinity(int(thread), cpus)
		os.sched_setscheduler(int(thread), policy, os.sched_param(0))


@test(workers=(2,), natsd_only=True)
def starving_is_not_hanging(server):
	"""On a machine with too much to do a program that gets no processor is late, and is not killed for it."""
	not_with_sanitizers()
	front, cpu = server.role("front"), min(os.sched_getaffinity(0))
	with Client(server, QUIET, timeout=60) as c:
		c.silent()
		work = threading.Thread(target=c.send, args=(b"PUB a 100000\r\n%s\r\n" % (b"x" * 100000) * 2000,))
		with subprocess.Popen([sys.executable, "-c", EATER % cpu]) as eater:
			try:
				schedule(front, {cpu}, os.SCHED_IDLE)
				work.start()
				sleep_through_the_watchdog()
			finally:
				eater.kill()
				schedule(front, os.sched_getaffinity(0), os.SCHED_OTHER)
		work.join()
		c.flush()
	equal(server.role("front"), front, "natsd-front was not killed")


@test(workers=(2,), natsd_only=True, dev_roles=True, http=True)
def healthz_tells_faults_64(server):
	for role in ("js", "raft", "front"):
		for times in (1, 2):
			pid = server.role(role)
			os.kill(pid, signal.SIGKILL)
			server.role(role, other_than=pid)

			def told():
				page = health(server, "natsd=1").get("natsd", {}).get("roles", {}).get(role)
				return page if page and page["restarts"] == times and page["state"] == "up" else None
			page = wait_until(told, "%s up after %d restarts" % (role, times))
			equal(page["life"], times + 1)
			true("signal 9" in page["why"], page["why"])
	equal(health(server, "natsd=1")["status"], "ok")


@test(workers=(2,), natsd_only=True)
def hanging_front_faults_63(server):
	stopped(server, "front")
	Client(server, QUIET).silent()


main()
