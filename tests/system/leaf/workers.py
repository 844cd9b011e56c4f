#!/usr/bin/env python3
"""Leaf connections on several workers (docs/internals/ownership.md).  Each new one goes to the worker with the fewest."""

import contextlib
import json
import threading

from harness import becomes, equal, gateways, main, test, true
from harness.jetstream import JetStream
from harness.leaves import RawLink, attempt, client, leafs, listener, port, raw_leaf, relevant
from harness.operate import reload
from harness.web import page

WORKERS = 8
ROUTES = 'cluster { name: c, listen: "127.0.0.1:-1", pool_size: -1 }\n'


def case(more=""):
	return test(config=listener() + more, workers=(WORKERS,), http=True, natsd_only=True)


def raw_route(server):
	route = RawLink(page(server, "varz")["cluster"]["cluster_port"], {"name": "other", "cluster": "c"})
	route.tell("INFO " + json.dumps({"server_id": "other", "server_name": "other"}))
	return route


def check_requests(lines, count):
	"""Each request comes behind the subscription for its reply."""
	known, requests = set(), 0
	for words in map(str.split, lines):
		if words[0] in ("LS+", "RS+"):
			known.add(words[-1])
		elif words[0] in ("LMSG", "RMSG"):
			true(words[-2] in known, f"the interest in {words[-2]} before its request")
			requests += 1
	equal(requests, count)


@case(ROUTES)
def the_subscription_for_a_reply_comes_before_its_request(hub):
	route, rounds = raw_route(hub), 200
	route.tell("RS+ $G service")
	responders = [raw_leaf(hub) for _ in range(3)]
	for leaf in responders:
		leaf.tell("LS+ service")
	leaves, clients = [raw_leaf(hub) for _ in range(3)], [client(hub) for _ in range(3)]
	for i in range(rounds):
		for n, (leaf, c) in enumerate(zip(leaves, clients)):
			leaf.send(f"LS+ l.{n}.{i}\r\nLMSG service l.{n}.{i} 0\r\n\r\n")
			c.send(f"SUB c.{n}.{i} {i}\r\nPUB service c.{n}.{i} 0\r\n\r\n")
	for sender in leaves + clients:
		sender.flush()
	for link in [*responders, route]:
		check_requests(link.tell(), 6 * rounds)


@case()
def the_end_of_a_subscription_loses_no_earlier_message(hub):
	"""An LS- may overtake them.  The receiver of a message does not ask whether its sender still subscribes."""
	rounds, receivers, sender = 200, [raw_leaf(hub) for _ in range(WORKERS)], raw_leaf(hub)
	for leaf in receivers:
		leaf.tell("LS+ service")
	sender.tell(*(f"LS+ r.{i}\r\nLMSG service r.{i} 0\r\n\r\nLS- r.{i}" for i in range(rounds)))
	for leaf in receivers:
		lines = leaf.tell()
		check_requests(lines, rounds)
		for verb in "LMSG", "LS-":
			equal([word for line in lines if line.startswith(verb) for word in line.split() if word.startswith("r.")],
			      [f"r.{i}" for i in range(rounds)])


@case(gateways.config())
def a_reply_follows_its_gateway_prefix_from_any_worker(hub):
	into, out = gateways.both_ways(hub)
	far, here = gateways.reply_prefix("B", "id-B"), gateways.reply_prefix("A", page(hub, "varz")["server_id"])
	leaves, clients = [raw_leaf(hub) for _ in range(WORKERS)], [client(hub) for _ in range(WORKERS)]
	for n, (leaf, c) in enumerate(zip(leaves, clients)):
		c.sub(f"ask.{n}")
		c.flush()
		leaf.tell(f"LS+ edge.{n}")
		into.send(f"RMSG $G edge.{n} {far}r 0\r\n\r\n")
		leaf.until(f"LMSG edge.{n} {far}r 0\r\n\r\n".encode())
		leaf.tell(f"LMSG {gateways.reply_prefix('C', 'unknown')}r 0", "", f"LMSG {far}r 1", str(n))
		out.expect(f"RMSG $G {far}r 1\r\n{n}\r\n")

		leaf.tell(f"LMSG ask.{n} {far}s 0", "")
		c.pub(c.msg().reply, b"x")
		leaf.until(f"LMSG {far}s 1\r\nx\r\n".encode())

		leaf.tell(f"LMSG {here}ask.{n} 1", "y")
		equal(c.msg().payload, b"y")
	out.silent()


@case("mappings { m0: x }")
def a_leaf_node_that_comes_and_goes_during_a_reload_leaves_no_mapping(hub):
	def visit():
		while not done.is_set():
			with RawLink(number) as visitor:
				visitor.send("CONNECT {}\r\nends in the same turn\r\n")
				visitor.until_eof()

	def announced():
		last.update(line.split()[::-1] for line in leaf.tell())
		return [subject for subject, verb in last.items() if verb == "LS+"]

	leaf, number, last, done = raw_leaf(hub), port(hub), {"m0": "LS+"}, threading.Event()
	visitor = threading.Thread(target=visit)
	visitor.start()
	try:
		for n in range(1, 40):
			reload(hub, listener() + f"mappings {{ m{n}: x }}")
			becomes(announced, [f"m{n}"])
	finally:
		done.set()
		visitor.join()
	leaf.close()
	leafs(hub, 0)
	reload(hub, listener() + "mappings { last: x }")
	equal(relevant(raw_leaf(hub).first), ["LS+ last"])


@case()
def a_successor_comes_behind_all_of_its_former_connection(hub):
	def flood(leaf, number):
		with contextlib.suppress(OSError):
			for _ in range(2000):
				leaf.socket.sendall(b"LMSG t 1\r\n%d\r\n" % number * 100)

	def join():
		leaf = raw_leaf(hub, name="spoke", remote_account="$G")
		true(b"$LDS.spoke" not in leaf.first, "it is not told its own loop subject")
		leaf.tell("LS+ $LDS.spoke", "LS+ mine")
		return leaf

	receiver, leaf = client(hub), join()
	receiver.sub("t")
	receiver.flush()
	for number in range(WORKERS):
		sender = threading.Thread(target=flood, args=(leaf, number))
		sender.start()
		receiver.until(b" 1\r\n%d\r\n" % number)
		leaf = join()
		leaf.tell("LMSG t 3", "new")
		sender.join()
		receiver.until(b"new\r\n")
		equal(receiver.flush(), b"")
	equal(leafs(hub, 1)[0]["name"], "spoke")
	true("LS+ mine" in relevant(raw_leaf(hub).first), "the successor's interest")


@case("max_payload: 1000")
def a_search_passes_links_that_refuse_on_any_worker(hub):
	small = [raw_leaf(hub, natsd_trails=True, server_id=f"s{n}", natsd_max_payload=1) for n in range(WORKERS)]
	for leaf in small:
		leaf.tell("LS+ jobs q 1")
	sender = client(hub)
	sender.pub("jobs", b"too large for all")
	sender.flush()
	taker = raw_leaf(hub, natsd_trails=True, server_id="taker")
	taker.tell("LS+ jobs q 1")
	for _ in range(20):
		sender.pub("jobs", b"the job")
		taker.until(b"the job\r\n")
	equal([line for leaf in small for line in leaf.tell() if not line.startswith("LS")], [])


@case()
def a_loop_is_found_across_workers(hub):
	older = [raw_leaf(hub) for _ in range(WORKERS)]
	for n, old in enumerate(older):
		new = raw_leaf(hub)
		first, second = (old, new) if n % 2 else (new, old)
		first.tell(f"LS+ $LDS.loop{n}")
		second.send(f"LS+ $LDS.loop{n}\r\n")
		new.until(b"Loop detected")
		old.tell()


@case("accounts { A { users: [{user: a, password: p}], limits { max_leafnodes: 3 } } }")
def the_limit_of_an_account_counts_all_workers(hub):
	def is_admitted(leaf):
		return leaf.until(b"\r\n").startswith(b"INFO")

	crowd = [attempt(hub, **{"user": "a", "pass": "p"}) for _ in range(2 * WORKERS)]
	equal(sum(map(is_admitted, crowd)), 3)
	equal(page(hub, "varz")["leafnodes"], 3)


@case("jetstream { store_dir: store }")
def an_acknowledgement_follows_the_prefix_of_its_message(hub):
	"""natsd-js gets the message from the leaf node's worker, and answers through worker 0."""
	prefix = gateways.reply_prefix("B", "id-B")
	JetStream(hub).stream()
	for n, leaf in enumerate([raw_leaf(hub) for _ in range(WORKERS)]):
		leaf.send(f"LMSG s.a {prefix}inbox.{n} 0\r\n\r\n")
		leaf.until(f"LMSG {prefix}inbox.{n} ".encode())


main()
