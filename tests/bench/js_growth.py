"""What an operation costs beside streams, consumers, keys or messages that it does not touch.

A scenario takes an empty server, a storage and a size, and yields the names of operations with their
cost in microseconds: the server's CPU time, or for a restart the elapsed time per stream.
"""

import json
import time
from functools import partial

from js_client import API, HOUR_NS, Client, consumer, key, stream
from server import BenchError

SETTLE_S = 0.3  # for background work that the setup caused
STRIDE = 7919  # a prime, to scatter accesses


def cost(server, requests, window=1):
	requests = list(requests)
	time.sleep(SETTLE_S)
	before = server.cpu_ns()
	server.client.ask_all(requests, window)
	return (server.cpu_ns() - before) / len(requests) / 1e3


def expiry_cost(server, storage, count=200):
	"""Publishes messages some milliseconds apart, so that they also expire one by one."""
	server.client.ask(*stream("E", storage, max_age=100 * 10**6))
	time.sleep(SETTLE_S)
	before = server.cpu_ns()
	for _ in range(count):
		server.client.ask("E.x", "x")
		time.sleep(0.003)
	for _ in range(100):
		time.sleep(0.15)
		if json.loads(server.client.ask(f"{API}.STREAM.INFO.E"))["state"]["messages"] == 0:
			return (server.cpu_ns() - before) / count / 1e3
	raise BenchError(f"{server.kind.name}: messages do not expire")


def streams(server, storage, size):
	server.client.ask_all(stream(f"T{i}", storage, max_age=HOUR_NS) for i in range(size))
	server.client.ask_all((f"T{i}.x", "x") for i in range(size))
	yield "create a stream", cost(server, (stream(f"U{i}", storage) for i in range(100)))
	yield "publish", cost(server, [("T0.x", "x")] * 1000)
	yield "find a stream by subject", cost(server, [(f"{API}.STREAM.NAMES", {"subject": "T0.x"})] * 100)
	yield "delete a stream", cost(server, ((f"{API}.STREAM.DELETE.U{i}", "") for i in range(100)))
	yield "publish and expire", expiry_cost(server, storage)
	if storage == "file":
		yield "restart, per stream", server.restart(f"T{size - 1}", 1)["JetStream"] * 1e3 / size


def consumers(server, storage, size, retention="limits"):
	server.client.ask(*stream("S", storage, retention=retention, max_consumers=size + 100))
	server.client.ask_all(consumer(f"C{i}", filter_subject=f"S.{i}") for i in range(size))
	yield "create a consumer", cost(server, (consumer(f"D{i}", filter_subject=f"S.d{i}") for i in range(100)))
	server.client.send((f"{API}.CONSUMER.MSG.NEXT.S.C{i}", {"batch": 1, "expires": HOUR_NS}) for i in range(1, size))
	yield "publish", cost(server, [("S.0", "x")] * 500)
	yield "publish, 100 in flight", cost(server, [("S.0", "x")] * 5000, 100)


def keys(server, storage, size):
	server.client.ask(*stream("S", storage, max_msgs_per_subject=1))
	server.fill(size, size)
	some = [i * STRIDE % size for i in range(5000)]
	gets = ((f"{API}.STREAM.MSG.GET.S", {"last_by_subj": key(i * 31 % size)}) for i in some)
	watches = (consumer(f"W{i}", filter_subject=key(i, "*"), deliver_policy="last_per_subject") for i in some[:20])
	yield "put", cost(server, ((key(i), "y") for i in some), 100)
	yield "get", cost(server, gets, 100)
	yield "watch one prefix", cost(server, watches)
	yield "purge one key", cost(server, ((f"{API}.STREAM.PURGE.S", {"filter": key(i)}) for i in some[:20]))


def subjects(server, storage, size):
	server.client.ask(*stream("S", storage))
	server.fill(size, size)
	with Client(server.port) as reader:
		reader.ask(*consumer("C", filter_subject="S.*.v", deliver_policy="new", ack_policy="none",
		                     deliver_subject=reader.inbox))
		yield "publish to a wildcard consumer", cost(server, ((key(size + i), "x") for i in range(500)))


def pending(server, storage, size):
	server.client.ask(*stream("S", storage, retention="workqueue"))
	server.fill(size)
	server.client.ask(*consumer("C", max_ack_pending=-1, ack_wait=HOUR_NS))
	server.client.send([(f"{API}.CONSUMER.MSG.NEXT.S.C", {"batch": size})])
	acks = [server.client.receive().reply for _ in range(size)]
	yield "acknowledge out of order", cost(server, ((acks[i * STRIDE % size], "+ACK") for i in range(1000)))


# Name for --rows: what is counted, the larger of the two sizes, the scenario.
SCENARIOS = {
	"streams": ("streams", 5_000, streams),
	"consumers": ("consumers", 5_000, consumers),
	"interest": ("consumers of an interest stream", 5_000, partial(consumers, retention="interest")),
	"keys": ("keys", 500_000, keys),
	"subjects": ("subjects", 50_000, subjects),
	"pending": ("pending messages", 100_000, pending),
}
