#!/usr/bin/env python3
"""Every JetStream request takes effect exactly once, wherever natsd-js is killed.

A random mix of requests (harness/model/requests.py) is compared with a model (state.py), reply by reply
(driver.py).  Each case ends with SIGKILL for the whole server and compares what is in files.
Against nats-server (-s), nothing is killed, which checks the model itself.

	NATSD_SEED=N	repeats the requests of an earlier run
	NATSD_KILLS=N	random kills; NATSD_LONG=1 means 1,000, and 20 at each named point
	NATSD_WITHOUT=purge,nak	leaves kinds of request out, to narrow a failure down
"""

import contextlib
import os
import random
import re
import signal
import time

from harness import (
	LONG,
	SEED,
	Server,
	add,
	gone,
	kill_quietly,
	main,
	test,
	tree,
	true,
	wait_until,
)
from harness.build import need_kill_points
from harness.deaths import KILLED
from harness.files import matching
from harness.model.copies import Copies
from harness.model.driver import Driver
from harness.model.requests import KINDS

KILLS = int(os.environ.get("NATSD_KILLS") or (1000 if LONG else 30))
WITHOUT = os.environ.get("NATSD_WITHOUT", "").split(",")
KILLS_PER_POINT = 20 if LONG else 1
ROUNDS_TO_POINT = 500
# The visit that kills is drawn up to this number: some points are passed per request, some per commit.
POINTS = {
	"js: decided": 300,
	"js: applied": 300,
	"js: before commit": 40,
	"js: submitted": 40,
	"js: committed": 40,
	"js: before carry": 5,
	"js: carried": 5,
	"js: sent": 40,
	"js: answer, release": 40,
	"js: after release": 40,
	"js: catalogue": 1,
}


def crash_and_start(server):
	if server.peer:
		server.stop()  # after SIGKILL it may lose acknowledgements and revive evicted messages
	pids = tree(server.pid)
	server.kill()
	for pid in pids[1:]:
		kill_quietly(pid)
	wait_until(lambda: all(gone(pid) for pid in pids), "all processes to end")
	server._env.pop("NATSD_KILL", None)
	server.start()


@contextlib.contextmanager
def checked_server(label, env=None):
	"""A driver for a new server, whose state is compared at the end, before and after a crash."""
	print(f"# {label}", flush=True)
	kinds = [kind for kind in KINDS if kind.send.__name__ not in WITHOUT]
	with (
		Server(workers=2, args=("-js", "-sd", "store"), env=env) as server,
		contextlib.closing(Driver(server, f"{SEED} {label}", kinds)) as driver,
	):
		server.may_die("js", KILLED, 1 if env else 0)
		yield driver
		driver.compare_state()
		crash_and_start(server)
		driver.reconnect()
		for _ in range(3):
			driver.round()
		driver.compare_state()
		damage = re.findall(r".*\[ERR\].*stream [0-9a-f]{16}.*", server.settled_log())
		true(not damage, f"the store reported damage: {damage}")
		true(not matching(server.dir, "**/*.set-aside"), "a block was set aside")
		print(f"# {driver.sent.total()} requests of {len(driver.sent)} kinds, {len(deaths(server))} kills")


def deaths(server):
	return [line for line in server.log().splitlines() if "natsd-js, life " in line]


@test(server=False)
def undisturbed():
	with checked_server("no kills") as driver:
		while driver.sent.total() < (30000 if LONG else 3000):
			driver.round()
		true(not deaths(driver.server), "natsd-js died")


def round_with_kill(driver, more_work=lambda: None, play=Driver.round):
	"""Kills natsd-js at work, and sometimes again while it recovers.  A third death could set the
	request in work aside as poisonous."""
	server, rng = driver.server, driver.rng
	victims = [server.role("js")]

	def kill():
		more_work()
		time.sleep(10 ** rng.uniform(-5, -2))
		os.kill(victims[0], signal.SIGKILL)
		if rng.random() < 0.1:
			victims.append(server.role("js", other_than=victims[0]))
			time.sleep(rng.uniform(0, 0.01))
			os.kill(victims[1], signal.SIGKILL)
		driver.note(f"natsd-js was killed {len(victims)} time(s)")

	play(driver, kill)
	server.role("js", other_than=victims[-1])


@test(server=False, natsd_only=True)
def killed_at_random():
	with checked_server("random kills") as driver:
		for _ in range(KILLS):
			driver.round()  # a process that has done work is replaced without back-off
			round_with_kill(driver)


@test(server=False, natsd_only=True)
def killed_while_consuming():
	with checked_server("consuming") as driver:
		for _ in range(max(1, KILLS // 2)):
			driver.round()
			driver.consume()
			round_with_kill(driver, play=Driver.consume)
			driver.compare_state()


@test(server=False)
def mirrors_and_sources():
	with checked_server("copies") as driver, contextlib.closing(Copies(driver.server)) as copies:
		for _ in range(max(1, KILLS // 3)):
			driver.round(copies.publish)
			if not driver.server.peer:
				round_with_kill(driver, copies.publish)
		copies.compare()


def killed_at(point):
	def case():
		need_kill_points()
		rng = random.Random(f"{SEED} {point}")
		for _ in range(KILLS_PER_POINT):
			spec = f"{point}@{rng.randint(1, POINTS[point])}"
			with checked_server(spec, {"NATSD_KILL": spec}) as driver:
				for _ in range(ROUNDS_TO_POINT):
					driver.round()
					driver.consume()
					if deaths(driver.server):
						break
				true(deaths(driver.server), f"natsd-js never reached {spec}")
				driver.note("natsd-js has died")
				driver.round()
	return case


for name in POINTS:
	add("killed_at_" + "_".join(name.replace(",", "").split()[1:]), killed_at(name), server=False, natsd_only=True)
main()
