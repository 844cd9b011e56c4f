#!/usr/bin/env python3
"""Random networks of real servers deliver what a model says: plan.py has what a seed decides, and model.py the rules.

	NATSD_SEED=N	the first seed; the same one gives the same servers, clients and messages, but not the same timing
	NATSD_SEEDS=N	so many seeds, in place of a few (long form: 1,000)

The case `mixed` replaces some servers with nats-server.  Fronts are replaced at random; `new_fronts` has only single servers.
"""

import os

import readers
import services
from harness import LONG, SEED, build, main, need_long, test, true
from harness.topology import nats_server
from network import MAX_PENDING, Network
from plan import Plan
from traffic import Traffic

BUFFERS = 8 << 20  # rings, read buffers and the bodies on their way, whatever the backlog
QUICK_NETWORKS, QUICK_SINGLE = 8, 4
THREAD_SEEDS = 7, 8  # for `make check-threads`: leaf nodes of both kinds of muting, a second hub, imports and MQTT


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


def seeds(quick):
	if count := os.environ.get("NATSD_SEEDS"):
		return range(SEED, SEED + int(count))
	return THREAD_SEEDS if os.environ.get("NATSD_THREADS_ONLY") else range(SEED, SEED + (1000 if LONG else quick))


def play_seeds(mixed, single=False):
	for seed in seeds(QUICK_SINGLE if single else QUICK_NETWORKS):
		plan = Plan(seed, mixed, single)
		try:
			play(plan)
		except Exception:
			print("\n".join("# " + line for line in f"{plan}\nrepeat with NATSD_SEED={seed} NATSD_SEEDS=1".splitlines()))
			raise


@test(server=False, natsd_only=True)
def alone():
	play_seeds(mixed=False)


@test(server=False, natsd_only=True)
def new_fronts():
	play_seeds(mixed=False, single=True)


@test(server=False, natsd_only=True)
def mixed():
	need_long()
	nats_server()
	play_seeds(mixed=True)


main()
