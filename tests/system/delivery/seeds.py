#!/usr/bin/env python3
"""Random networks of real servers deliver what a model says: plan.py has what a seed decides, and model.py the rules.

	NATSD_SEED=N	the first seed; the same one gives the same servers, clients and messages, but not the same timing
	NATSD_SEEDS=N	so many seeds, in place of a few (long form: 1,000)

The case `mixed` replaces some servers with nats-server.  Fronts are replaced at random; `new_fronts` has only single servers.
`one_name` and `stored_state` have networks of their own, in names.py and restarts.py.
"""

import os

import names
import readers
import restarts
import services
from harness import LONG, SEED, build, main, need_long, test, true
from harness.topology import nats_server
from harness.web import page
from network import MAX_PENDING, Network
from plan import Plan
from traffic import Traffic

BUFFERS = 8 << 20  # rings, read buffers and the bodies on their way, whatever the backlog
QUICK_NETWORKS, QUICK_SINGLE = 8, 4
THREAD_SEEDS = 7, 8  # for `make check-threads`: leaf nodes of both kinds of muting, a second hub, imports and MQTT


def steady_reader(network, site):
	pick = network.plan.chance.choice
	reader, publishers = network.login(site, "A", rcvbuf=65536), [network.login(site, "A") for _ in range(pick([1, 1, 3]))]
	size = pick([500, 4000, 16000])
	rate = max(40e6, 2 * len(publishers) * readers.held_rate(size))
	readers.read_steadily(publishers, reader, size, 3 * MAX_PENDING, rate, pick([1, 1000]))


def slow_reader(network, site):
	pick = network.plan.chance.choice
	reader, publishers = network.login(site, "A", rcvbuf=65536), [network.login(site, "A") for _ in range(pick([12, 30]))]
	readers.read_too_slowly(network.servers[site], publishers, reader, pick([100, 1000, 33000]), MAX_PENDING)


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
		if plan.burden == "slow" and not site.foreign:
			slow_reader(network, site)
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


def each_seed(scenario, quick):
	for seed in seeds(quick):
		try:
			scenario(seed)
		except Exception:
			print(f"# repeat with NATSD_SEED={seed} NATSD_SEEDS=1")
			raise


@test(server=False, natsd_only=True)
def one_name():
	each_seed(names.form_cluster, 3)


@test(server=False, natsd_only=True)
def route_passes_a_frozen_server():
	names.pass_a_frozen_server("cluster { name: c, listen: ADDRESS, routes: [URL], authorization { timeout: 0.5 } }",
	                           "cluster { name: c, listen: ADDRESS }",
	                           lambda server: page(server, "routez")["num_routes"] == names.POOL)


@test(server=False, natsd_only=True)
def gateway_passes_a_frozen_server():
	names.pass_a_frozen_server("gateway { name: a, listen: ADDRESS, gateways: [{name: b, url: URL}], authorization { timeout: 0.5 } }",
	                           "gateway { name: b, listen: ADDRESS }",
	                           lambda server: page(server, "gatewayz")["outbound_gateways"].get("b", {}).get("connection", {}).get("name"))


@test(server=False, natsd_only=True)
def route_passes_itself_behind_a_balancer():
	for host in ("localhost", "127.0.0.1"):
		names.pass_itself(host)


@test(server=False, natsd_only=True)
def own_listener_is_not_taken_for_a_balancer():
	names.dial_own_listener()


@test(server=False, natsd_only=True)
def stored_state():
	each_seed(restarts.play, 4)


@test(server=False, natsd_only=True)
def mixed():
	need_long()
	nats_server()
	play_seeds(mixed=True)


main()
