#!/usr/bin/env python3
"""Slow receivers: they slow their publishers on any worker, and keep little more memory than counts as pending."""

import re

import readers
from harness import LONG, Server, add, becomes, build, main, need_long, test, true
from harness.leaves import listener, raw_leaf
from harness.topology import Cluster, login
from harness.web import page
from harness.wire import QUIET, Client

MIB = 1 << 20
USERS = """accounts { A { users: [{user: A, password: p},
	{user: witness, password: p, permissions: {subscribe: {deny: "noise.0"}}}] } }
write_deadline: 120s
"""


def steady_reader(workers, size, total, rate, publishers=1, subjects=1, config=""):
	with Server("write_deadline: 120s\n" + config, workers) as server:
		reader = Client(server, QUIET, rcvbuf=65536)
		readers.read_steadily([Client(server, QUIET) for _ in range(publishers)], reader, size, total, rate, subjects)


add("steady_reader_of_small_messages", lambda workers: steady_reader(workers, 500, 130 * MIB, 40e6),
    workers=(1, 8), server=False)
add("steady_reader_of_large_messages", lambda workers: steady_reader(workers, MIB, (500 if LONG else 200) * MIB, 150e6),
    workers=(1, 8), server=False, natsd_only=True)
add("steady_reader_of_many_publishers_and_subjects",
    lambda workers: steady_reader(workers, MIB, 64 * MIB, 100e6, 3, 64, "max_pending: 16MB"),
    workers=(1, 8), server=False, natsd_only=True)


@test(workers=(1, 8), server=False, natsd_only=True)
def publishers_share_the_pace_of_a_steady_reader(workers):
	"""Each is slower than the reader while it is held.  One message from each fits between the gate and the limit."""
	need_long()
	steady_reader(workers, 60000, 160 * MIB, 25e6, 16)
	steady_reader(workers, MIB, 160 * MIB, 25e6, 14)


@test(workers=(1, 8), http=True, config="write_deadline: 120s\ndebug: true", natsd_only=True)
def stalled_reader_holds_its_publisher_for_a_second(server):
	"""The 16 messages between the gate and the limit would wait 160 ms each for a subscriber that reads."""
	stalled, publisher = Client(server, QUIET, rcvbuf=4096), Client(server, QUIET)
	stalled.sub("bulk")
	stalled.flush()
	for _ in range(80):
		publisher.send(readers.pub(b"bulk", MIB))
	publisher.flush()
	becomes(lambda: page(server, "varz")["slow_consumers"], 1)
	waits = [float(ms) for ms in re.findall(r"fast producer stall \(([\d.]+)ms\)", server.settled_log())]
	true(waits and sum(waits) < 1500, f"the publisher waited {waits} ms")


def check_growth(cluster, first, second, waiting):
	build.need_no_sanitizer()
	witness = login(second, "witness")
	witness.sub("tick")
	witness.sub("noise.*")
	witness.flush()
	cluster.settle()
	held, grown = readers.hold_back(second, login(first), witness, 33000, 24 * MIB, waiting)
	true(grown < held + 24 * MIB, f"it grew by {grown // MIB} MiB for {held // MIB} MiB pending")


@test(server=False, natsd_only=True)
def stalled_subscriber_behind_a_route():
	with Cluster() as cluster:
		first = cluster.add(outside=USERS)
		second = cluster.add([first], outside=USERS)
		with login(second) as stalled:
			stalled.sub("bulk")
			stalled.flush()
			check_growth(cluster, first, second, readers.pending)


@test(server=False, natsd_only=True)
def stalled_leaf_node_behind_a_route():
	with Cluster() as cluster:
		first = cluster.add(outside=USERS + listener())
		second = cluster.add([first], outside=USERS + listener())
		with raw_leaf(second, "A") as stalled:
			stalled.tell("LS+ bulk")
			check_growth(cluster, first, second, lambda server: page(server, "leafz")["leafs"][0]["out_bytes"])


main()
