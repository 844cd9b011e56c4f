#!/usr/bin/env python3
"""Random faults under a light load, whose history Porcupine checks.

Each kind of fault happens once.  With NATSD_FAULT_MINUTES they are repeated for so long, and overlap.
NATSD_FAULT_SERVERS is the number of servers and of replicas.
"""

import collections
import contextlib
import os
import signal
import time

from harness import equal, main, test, true
from harness.cluster import Cluster, chance
from harness.workload import Workload, porcupine

MINUTES = float(os.environ.get("NATSD_FAULT_MINUTES", "0"))
SERVERS = int(os.environ.get("NATSD_FAULT_SERVERS", "3"))
ROUND_SECONDS = 150  # of one history; longer than a log waits for its snapshot
tally = collections.Counter()

# A fault lasts until its generator is resumed.


def partition(c, node):
	c.split([node])
	yield
	c.heal()


def pause(_, node):
	node.signal_all(signal.SIGSTOP)
	yield
	node.signal_all(signal.SIGCONT)


def full_disk(_, node):
	node.disk.set_full(True)
	yield
	node.disk.set_full(False)


def power_cut(c, node):
	tally["lost writes"] += c.cut_power(node)
	yield
	c.start(node)


def kill_supervisor(c, node):
	node.crash(alone=True)
	yield
	c.start(node)


def kill(role):
	def fault(_, node):
		node.kill_role(role)
		yield
	fault.__name__ = "kill_" + role
	return fault


def pause_child(_, node):
	node.signal_role(chance.choice(("front", "js", "raft")), signal.SIGSTOP)
	yield
	node.signal_all(signal.SIGCONT)


def blackout(c, _):
	nodes = c.others()
	tally["lost writes"] += c.cut_power(*nodes)
	c.start(*nodes)
	yield


FAULTS = [partition, pause, full_disk, power_cut, kill_supervisor, kill("front"), kill("js"), kill("raft")]


def inflict(fault, c, node):
	print(f"# {time.strftime('%T')} {fault.__name__} of {node}", flush=True)
	tally[fault.__name__] += 1
	return contextlib.contextmanager(fault)(c, node)


def random_faults(seconds):
	end = time.monotonic() + seconds
	while time.monotonic() < end:
		yield chance.choice([*FAULTS, pause_child, blackout])


def play_round(c, faults):
	with Workload(c, SERVERS, keys=2, pause=0.1) as load:
		for fault in faults:
			node = c.leader(chance.choice(("S", "S.C", "KV")))
			with inflict(fault, c, node):
				if MINUTES and chance.random() < 0.3:
					with inflict(chance.choice(FAULTS), c, chance.choice(c.others(node))):
						time.sleep(chance.uniform(0, 3))
				else:
					load.advance()
			c.recover()
	load.check(SERVERS)
	tally["operations"] += len(load.history)
	equal([line for node in c.servers for line in node.complaints()], [])
	for name in "S", "KV":
		c.js.api("STREAM.DELETE." + name)
	print(f"# {dict(tally)}", flush=True)


@test(server=False)
def the_checker_objects_to_wrong_histories():
	def history(*operations):
		return [{"key": "k", "kind": kind, "expected": expected, "revision": revision, "begin": 2 * i, "end": 2 * i + 1}
		        for i, (kind, expected, revision) in enumerate([("write", 0, 1), *operations])]
	equal(porcupine(history(("read", 0, 1), ("conflict", 0, 0), ("write", 1, 2))), "")
	for wrong in ("read", 0, 0), ("write", 0, 2), ("conflict", 1, 0):
		true("Illegal" in porcupine(history(wrong)), f"{wrong} passes")


@test(server=False, natsd_only=True)
def histories_are_linearizable():
	end = time.monotonic() + 60 * MINUTES
	with Cluster(SERVERS, relayed=True, volatile=True) as c:
		play_round(c, chance.sample(FAULTS, len(FAULTS)))
		while (left := end - time.monotonic()) > 0:
			play_round(c, random_faults(min(left, ROUND_SECONDS)))


main()
