#!/usr/bin/env python3
"""Random networks of real servers deliver what a model says: plan.py has what a seed decides, and model.py the rules.

	NATSD_SEED=N	the first seed; the same one gives the same servers, clients and messages, but not the same timing
	NATSD_SEEDS=N	so many seeds; without it, as many as fit into 10 s (long form: 1,000)
	NATSD_SECONDS=N	as many as fit into that time

The case `mixed` replaces some servers with nats-server.  Fronts are replaced at random; `new_fronts` has only single servers.
"""

import itertools
import os
import random
import time

import readers
import services
from harness import LONG, Skip, build, main, test, true
from harness.topology import nats_server
from network import MAX_PENDING, Network
from plan import Plan
from traffic import Traffic

BUFFERS = 8 << 20  # rings, read buffers and the bodies on their way, whatever the backlog
THREAD_SEEDS = 7, 2  # for `make check-threads`: leaf nodes of both kinds of muting, a second hub, imports and MQTT


def steady_reader(network, site):
	pick = network.plan.chance.choice
	reader, publishers = network.login(site, "A", rcvbuf=65536), [network.login(site, "A") for _ in range(pick([1, 1, 3]))]
	size = pick([500, 4000, 33000, 1 << 20])
	readers.read_steadily(publishers, reader, size, 3 * MAX_PENDING, 100e6 if size == 1 << 20 else 40e6, pick([1, 1000]))


def stalled_reader(network, site):
	chance = network.plan.chance
	stalled, witness = network.login(site, "A", rcvbuf=4096), network.login(site, "A", "no0")
	stalled.sub("bulk")
	witness.sub("tick")
	witness.sub("noise.*")
	stalled.flush()
	witness.flush()
	network.settle()
	size, publisher = chance.choice([8200, 33000, 66000]), network.login(chance.choice(network.plan.around(site)), "A")
	held, grown = readers.hold_back(network.servers[site], publisher, witness, size, MAX_PENDING // 3)
	true(grown < held + MAX_PENDING / 4 + BUFFERS,
	     f"{site.name} grew by {grown >> 20} MiB for {held >> 20} MiB pending, in messages of {size} bytes")


def play(plan):
	with Network(plan) as network:
		network.start()
		Traffic(network).run()
		site = plan.chance.choice(plan.sites)
		if plan.burden == "steady" and not site.foreign:
			steady_reader(network, site)
		if plan.burden == "stalled" and not site.foreign and not build.SANITIZED:
			stalled_reader(network, site)
		for site in plan.sites:
			if site.mqtt:
				services.ask_device(network, site)
			if site.borrows_jetstream():
				services.ask_hub(network, site)


def first_and_count():
	"""A count of 0: as many as fit."""
	first, count = os.environ.get("NATSD_SEED"), os.environ.get("NATSD_SEEDS")
	if not first and not count and os.environ.get("NATSD_THREADS_ONLY"):
		return THREAD_SEEDS
	return int(first or random.randrange(10 ** 9)), int(count or (1 if first else 1000 if LONG else 0))


def play_seeds(mixed, single=False):
	first, count = first_and_count()
	end = time.monotonic() + float(os.environ.get("NATSD_SECONDS", "2" if single else "10"))
	for played in itertools.count(1):
		plan = Plan(first + played - 1, mixed, single)
		try:
			play(plan)
		except Exception:
			print("\n".join("# " + line for line in f"{plan}\nrepeat with NATSD_SEED={plan.seed}".splitlines()))
			raise
		if played == count or (not count and time.monotonic() > end):
			print(f"# {played} seeds from {first}")
			return


@test(server=False, natsd_only=True)
def alone():
	play_seeds(mixed=False)


@test(server=False, natsd_only=True)
def new_fronts():
	play_seeds(mixed=False, single=True)


@test(server=False, natsd_only=True)
def mixed():
	if not LONG:
		raise Skip("only in the long form")
	nats_server()
	play_seeds(mixed=True)


main()
