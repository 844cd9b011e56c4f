#!/usr/bin/env python3
"""Slow receivers: they slow their publishers on any worker, and keep little more memory than counts as pending."""

import readers
from harness import LONG, Server, add, build, main, test, true
from harness.leaves import listener, raw_leaf
from harness.topology import Cluster, login
from harness.web import page
from harness.wire import QUIET, Client

MIB = 1 << 20
USERS = """accounts { A { users: [{user: A, password: p},
	{user: witness, password: p, permissions: {subscribe: {deny: "noise.0"}}}] } }
write_deadline: 120s
"""


def steady_reader(workers, size, total, rate):
	with Server("write_deadline: 120s", workers) as server:
		reader, publisher = Client(server, QUIET, rcvbuf=65536), Client(server, QUIET)
		reader.sub("bulk")
		reader.flush()
		readers.read_steadily(publisher, reader, size, total, rate)


add("steady_reader_of_small_messages", lambda workers: steady_reader(workers, 500, 130 * MIB, 40e6),
    workers=(1, 8), server=False)
add("steady_reader_of_large_messages", lambda workers: steady_reader(workers, MIB, (500 if LONG else 200) * MIB, 150e6),
    workers=(1, 8), server=False, natsd_only=True)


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
