#!/usr/bin/env python3
"""Many links have I/O in the same turn, on several workers."""

import contextlib
import os
import pathlib
import random
import signal

from harness import equal, main, test, true, wait_until
from harness.certs import Authority
from harness.leaves import accounts, block, client, leafs, listener, port, remote, settle, start
from harness.topology import Cluster
from harness.web import page
from harness.wire_tls import TlsClient, context

CA = Authority()
CERT = CA.issue("a", san="IP:127.0.0.1")
TLS = f'tls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", ca_file: "{CA.cert}", timeout: 20 }}\n'
HUB = listener(TLS + "compression: s2_fast, authorization { timeout: 20 }")
CROWD = 32
case = test(workers=(3, 8), server=False, natsd_only=True)


def threads(server):
	return pathlib.Path(f"/proc/{server.role('front')}/task").iterdir()


@contextlib.contextmanager
def in_one_turn(server):
	"""The front finds all that is sent meanwhile at once."""
	front = server.role("front")
	os.kill(front, signal.SIGSTOP)
	try:
		wait_until(lambda: all(") T " in (t / "stat").read_text() for t in threads(server)), "a stopped front")
		yield
	finally:
		os.kill(front, signal.SIGCONT)


def raw_leaves(hub, count=CROWD, **options):
	"""Leaf n wants the subjects to.n and all, and has carried a message."""
	ctx = context()
	leaves = [TlsClient(port(hub), {"name": f"l{n}", "cluster": f"l{n}"}, ctx=ctx, **options) for n in range(count)]
	for n, leaf in enumerate(leaves):
		leaf.send(f"LS+ to.{n}\r\nLS+ all\r\n".encode() + message("nobody", b""))
		leaf.flush()
	for leaf in leaves:
		leaf.flush()
	return leaves


def message(subject, payload):
	return b"LMSG %s %d\r\n%s\r\n" % (subject.encode(), len(payload), payload)


def expect_message(leaf, subject, payload):
	leaf.until(b"LMSG %s %d\r\n" % (subject.encode(), len(payload)))
	true(leaf.bytes(len(payload) + 2) == payload + b"\r\n", "the payload")


def payloads(seed):
	chance = random.Random(seed)
	return [chance.randbytes(size) for size in chance.sample([0, 1, 100, 5000, 9000, 20000, 70000], 7)]


@case
def messages_cut_at_any_byte_arrive_whole(workers):
	with start(HUB, workers=workers) as hub:
		leaves = raw_leaves(hub)
		texts = [b"".join(message(f"to.{n}", p) for p in payloads(n)) for n in range(CROWD)]
		for step in range(4):
			with in_one_turn(hub):
				for n, text in enumerate(texts):
					size = len(text) // 4 + 1 + n
					leaves[n - 1].send(text[step * size:][:size])
			client(hub).flush()
		for n, leaf in enumerate(leaves):
			for payload in payloads(n):
				expect_message(leaf, f"to.{n}", payload)
		equal({(e["in_msgs"], e["out_msgs"]) for e in leafs(hub, CROWD)}, {(8, 7)})


@case
def a_close_or_a_broken_record_ends_only_its_connection(workers):
	with start(HUB, workers=workers) as hub:
		receiver = client(hub)
		receiver.sub("last")
		receiver.flush()
		leaves = raw_leaves(hub)
		with in_one_turn(hub):
			for leaf in leaves[:4]:
				os.write(leaf.socket.fileno(), b"\x17\3\3\0\x20" + bytes(32))
			for n in range(8, CROWD):
				leaves[n].send(message("last", b"%d" % n))
			for leaf in leaves[4:12]:
				leaf.close()
		equal(sorted(int(m.payload) for m in receiver.msgs(CROWD - 8)), list(range(8, CROWD)))
		equal({e["name"] for e in leafs(hub, CROWD - 12)}, {f"l{n}" for n in range(12, CROWD)})


@case
def a_leaf_that_does_not_read_misses_its_write_deadline(workers):
	with start(HUB + 'write_deadline: "200ms"', workers=workers) as hub:
		leaves, sender = raw_leaves(hub, rcvbuf=4096), client(hub)

		def all_are_closed():
			sender.pub("all", bytes(60000))
			sender.flush()
			return page(hub, "leafz")["leafnodes"] == 0
		wait_until(all_are_closed, "the end of the slow leaf nodes", 60)
		equal(page(hub, "varz")["slow_consumer_stats"]["leafs"], len(leaves))


@case
def output_that_waited_for_full_sockets_arrives_whole(workers):
	with start(HUB + 'write_deadline: "5m"', workers=workers) as hub:
		leaves, sender = raw_leaves(hub, 4), client(hub)
		sent = [random.Random(n).randbytes(500000) for n in range(16)]
		for payload in sent:
			sender.pub("all", payload)
		sender.flush()
		for payload in sent:
			for leaf in leaves:
				expect_message(leaf, "all", payload)


def carry_both_ways(servers, names):
	pairs = [[client(server, name) for server in servers] for name in names]
	for pair in pairs:
		for side, c in enumerate(pair):
			c.sub(f"to.{side}")
		settle(*pair)
	for side, server in enumerate(servers):
		sent = [[*payloads(n), b"repeated" * 40000, *payloads(n + 100)] for n in range(len(pairs))]
		with in_one_turn(server):
			for pair, some in zip(pairs, sent):
				for payload in some:
					pair[1 - side].pub(f"to.{side}", payload)
				pair[1 - side].flush()
		for pair, some in zip(pairs, sent):
			true([m.payload for m in pair[side].msgs(len(some))] == some, "the payloads")


@case
def compressed_links_carry_both_ways(workers):
	names = [f"A{n}" for n in range(16)]
	with start(accounts(*names) + HUB, workers=workers) as hub:
		remotes = [remote(hub, f"account: {name}, compression: s2_fast\n{TLS}", f"{name}:p@") for name in names]
		with start(accounts(*names) + block(*remotes), workers=workers) as spoke:
			carry_both_ways((hub, spoke), names)


@case
def a_pool_of_routes_carries_both_ways(workers):
	names = [f"A{n}" for n in range(8)]
	with Cluster() as cluster:
		for _ in range(2):
			cluster.add(cluster.servers, workers, inside="pool_size: 4", outside=accounts(*names))
		cluster.settle(names)
		carry_both_ways(cluster.servers, names)


main()
