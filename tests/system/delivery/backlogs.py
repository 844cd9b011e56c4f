#!/usr/bin/env python3
"""Slow receivers: they slow their publishers on any worker, and keep little more memory than counts as pending."""

import re
import time

import readers
from harness import LONG, Server, add, becomes, build, main, test, true, wait_until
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
add("steady_reader_of_large_messages", lambda workers: steady_reader(workers, 33000, (500 if LONG else 130) * MIB, 70e6),
    workers=(1, 8), server=False, natsd_only=True)
add("steady_reader_of_many_publishers_and_subjects",
    lambda workers: steady_reader(workers, 4000, 48 * MIB, 80e6, 3, 64, "max_pending: 16MB"),
    workers=(1, 8), server=False, natsd_only=True)


@test(workers=(1, 8), http=True, config="write_deadline: 120s\nmax_pending: 16MB", natsd_only=True)
def slow_reader_is_named_and_closed(server):
	reader = Client(server, dict(QUIET, name="watcher"), rcvbuf=65536)
	readers.read_too_slowly(server, [Client(server, QUIET) for _ in range(16)], reader, 1000, 16 * MIB)
	true(re.search(r'"watcher".* Slow receiver stalls its publishers', server.settled_log()), "the log names it")


@test(workers=(1, 8), http=True, config="write_deadline: 120s\nmax_pending: 16MB\ndebug: true", natsd_only=True)
def reader_that_stays_at_the_gate_gets_half_the_time(server):
	"""It reads just enough to end its first batch, so the next one begins at the gate."""
	reader, publisher = Client(server, QUIET, rcvbuf=4096), Client(server, QUIET)
	reader.sub("bulk")
	reader.flush()

	def publish_until_held(duration):
		def is_held():
			publisher.send(readers.pub(b"bulk", 100000))
			publisher.flush()
			return readers.pending(server) > 12 * MIB and f"fast producer stall ({duration})" in server.settled_log()
		wait_until(is_held, f"a hold of {duration}", 15, every=0)

	publish_until_held("2ms")
	true("stall (1ms)" not in server.settled_log(), "a first pause gets the whole time")
	reader.bytes(3 * MIB)
	publish_until_held("1ms")


@test(workers=(1, 2, 8), http=True, config="write_deadline: 120s\nmax_pending: 16MB", natsd_only=True)
def a_hold_ends_between_the_steps_of_a_coarse_clock(server):
	"""Holds of 2 ms follow each other.  By a clock with steps of 4 ms, each would take 4 ms."""
	build.need_linux("sleep below 10 ms")
	reader, publisher = Client(server, QUIET, rcvbuf=4096), Client(server, QUIET)
	reader.sub("bulk")
	reader.flush()
	while readers.pending(server) < 13 * MIB:
		publisher.send(readers.pub(b"bulk", 100000))
		publisher.flush()

	def hold():
		began = time.monotonic()
		publisher.send(readers.pub(b"bulk", 1) + b"PING\r\n")
		publisher.until(b"PONG\r\n")
		return time.monotonic() - began

	wait_until(lambda: all(0.0015 < hold() < 0.003 for _ in range(5)), "five holds of 2 ms in a row", 20, every=0)


@test(workers=(1, 8), http=True, config="write_deadline: 120s\ndebug: true", natsd_only=True)
def a_large_message_waits_for_two_milliseconds(server):
	"""About 16 messages fit between the gate and the limit."""
	stalled, publisher = Client(server, QUIET, rcvbuf=4096), Client(server, QUIET)
	stalled.sub("bulk")
	stalled.flush()
	for _ in range(80):
		publisher.send(readers.pub(b"bulk", MIB))
	publisher.flush()
	becomes(lambda: page(server, "varz")["slow_consumers"], 1)
	waits = [float(ms) for ms in re.findall(r"fast producer stall \(([\d.]+)ms\)", server.settled_log())]
	true(waits and sum(waits) <= 2 * 20, f"the publisher waited {waits} ms")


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
