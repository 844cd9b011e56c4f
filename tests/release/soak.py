#!/usr/bin/env python3
"""Three servers bear a mixed, checked load with restarts and changes of key, and need no more memory, descriptors or disk at its end.

It lasts NATSD_SOAK_MINUTES, by default 60.  The first server is never restarted, since a restart would hide a leak.
Each round makes streams of its own, and also passes messages through bounded ones that stay.
Restarts and leaderships rotate, since both affect what a server uses, and all quarters must have the same mix.
"""

import contextlib
import itertools
import os
import re
import statistics
import time
from pathlib import Path

from harness import becomes, equal, main, test, tree, true
from harness.cluster import META, PATIENCE, Cluster, Node, Session, chance
from harness.jetstream import SECOND, has
from harness.operate import reload
from harness.web import get, page
from harness.workload import Workload

MINUTES = float(os.environ.get("NATSD_SOAK_MINUTES", "60"))
MIB = 1 << 20
KEYS, JOBS, EVENTS, BLOBS = 2000, 500, 2000, 20  # in each round
# The last quarter of the rounds may exceed the second by this much.  The first one fills caches and limits.
SLACK = {"memory": 8 * MIB, "descriptors": 4, "disk": 32 * MIB}
ASSETS = META, "KEYS", "JOBS", "JOBS.WORKER", "EVENTS", "COPY", "BLOBS"
keys = {}  # of each server that has one


def change_key(node):
	"""The server's first key encrypts what was plain."""
	old, keys[node] = keys.get(node), f"key{chance.getrandbits(64):x}"
	config = node.text.replace("store_dir: data", f"store_dir: data, key: {keys[node]}")
	reload(node, config.replace("store_dir: data", f"store_dir: data, prev_key: {old}") if old else config)
	becomes(lambda: page(node, "jsz?natsd=1").get("key_rotation", {}).get("state"), "done", 2 * PATIENCE)
	reload(node, config)


RESTARTS = (
	Node.finish,
	Node.crash,
	lambda node: node.restart_role("js"),
	lambda node: node.kill_role("js"),
	lambda node: node.kill_role("raft"),
	lambda node: node.kill_role("front"),
	lambda node: node.restart_role("front"),
	change_key,
)


def create_lasting(js):
	js.stream("KEYS", storage="memory", max_msgs_per_subject=1)
	js.stream("JOBS", retention="workqueue")
	js.consumer("WORKER", "JOBS", ack_wait=600 * SECOND)
	js.stream("EVENTS", max_msgs=2 * EVENTS)
	js.stream("COPY", mirror={"name": "EVENTS"}, max_age=60 * SECOND, compression="s2")
	js.stream("BLOBS", max_msgs=BLOBS)


def use_lasting(js, rounds_before):
	rounds = rounds_before + 1
	js.fill(KEYS, "keys.{}", size=200)
	has(js.state("KEYS"), messages=KEYS, last_seq=rounds * KEYS)
	js.fill(BLOBS, "blobs.a", size=200000)
	has(js.state("BLOBS"), messages=BLOBS, last_seq=rounds * BLOBS)
	js.fill(EVENTS, "events.{}", rounds_before * EVENTS, size=2000)
	js.fill(JOBS, "jobs.a", rounds_before * JOBS)
	jobs = js.fetch(JOBS, "WORKER", "JOBS")
	equal([int(m.text) for m in jobs], list(range(rounds_before * JOBS, rounds * JOBS)))
	for m in jobs:
		js.post(m.reply, "+ACK")
	js.reaches("JOBS", 0)
	becomes(lambda: js.state("COPY")["last_seq"], rounds * EVENTS, 2 * PATIENCE)


def play_round(c, number):
	with Workload(c, keys=2, pause=0.1) as load:
		for _ in range(10):
			load.advance(10)
		RESTARTS[number % len(RESTARTS)](c.servers[1 + number // len(RESTARTS) % 2])
		for _ in range(10):
			load.advance(10)
		c.recover()
	load.check()
	for name in "S", "KV":
		c.js.api("STREAM.DELETE." + name)
	c.elect(c.servers[number % 3], ASSETS[number % len(ASSETS)])
	with Session(chance.choice(c.servers), "A") as js:
		use_lasting(js, number)
	for node, name in itertools.product(c.servers, ("metrics", "connz?subs=1", "jsz?consumers=1")):
		equal(get(node, name).status, 200)
	c.close_sessions()


def usage(node):
	found = dict.fromkeys(SLACK, 0)
	for pid in tree(node.pid):
		sizes = re.findall(r"^Pss_(?:Anon|Shmem): +(\d+) kB", Path(f"/proc/{pid}/smaps_rollup").read_text(), re.MULTILINE)
		found["memory"] += 1024 * sum(map(int, sizes))
		found["descriptors"] += len(list(Path(f"/proc/{pid}/fd").iterdir()))
	for folder, _, names in os.walk(node.data):
		for name in names:
			with contextlib.suppress(FileNotFoundError):
				found["disk"] += 512 * Path(folder, name).stat().st_blocks
	return found


def growth(node, samples):
	quarter = len(samples) // 4
	true(quarter > 0, "too few rounds")
	for kind, slack in SLACK.items():
		early, late = (statistics.median_low(s[kind] for s in part) for part in (samples[quarter:2 * quarter], samples[-quarter:]))
		print(f"# {node} {kind}: {early} in the second quarter, {late} in the last")
		if late > early + slack:
			yield f"{node} {kind}"


@test(server=False, natsd_only=True)
def usage_stays_flat():
	end = time.monotonic() + 60 * MINUTES
	with Cluster() as c:
		samples = {node: [] for node in c.servers}
		create_lasting(c.js)
		for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
			play_round(c, number)
			for node, own in samples.items():
				own.append(usage(node))
			print(f"# round {number}: {samples[c.servers[0]][-1]}", flush=True)
		equal([grown for node, own in samples.items() for grown in growth(node, own)], [], "usage that grows")


main()
