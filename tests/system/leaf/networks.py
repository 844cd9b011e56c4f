#!/usr/bin/env python3
"""Leaf nodes in larger systems: chains, clusters at either end, JetStream domains.

The mixed cases need a nats-server, named by $NATSD_PEER or found in $PATH.
"""

import contextlib
import json
import os
import random
import signal
from collections import Counter

from harness import SEED, add, becomes, equal, main, test, true, wait_until
from harness.claims import ask
from harness.leaves import (
	RawHub,
	RawLink,
	accounts,
	block,
	client,
	leafs,
	listener,
	nats_server,
	port,
	raw_leaf,
	remote,
	settle,
	start,
)
from harness.operate import reload
from harness.web import page


def cluster(name, *seeds):
	urls = json.dumps([f"nats://127.0.0.1:{port(seed, 'route')}" for seed in seeds])
	return f'cluster {{ name: {name}, listen: "127.0.0.1:-1", pool_size: -1, routes: {urls} }}\n'


def random_traffic(servers, rng):
	"""Each subscriber gets each message once and in order, and each queue group once in all."""
	clients, subjects = [client(s) for s in servers], [f"t.{i}" for i in range(8)]
	# A nats-server spoke may pass a routed queue message to its hub, whose plain subscribers then get it twice.
	apart = any(s.peer for s in servers)
	wanted = [rng.sample(subjects[:5], 3) for _ in clients]
	queued = [rng.choice(subjects[5 if apart else 2:]) for _ in clients]
	for c, plain, subject in zip(clients, wanted, queued):
		for each in plain:
			c.sub(each)
		c.sub(subject, "group", "q")
	settle(*clients)
	sent = [(rng.choice(subjects), b"%d %03d" % (i, n)) for i in range(len(clients)) for n in range(30)]
	for subject, payload in sent:
		clients[int(payload[:1])].pub(subject, payload)
	received = settle(*clients)
	for plain, msgs in zip(wanted, received):
		equal(sorted((m.payload for m in msgs if m.sid != "q"), key=lambda payload: payload[0]),
		      [payload for subject, payload in sent if subject in plain])
	equal(Counter(m.payload for msgs in received for m in msgs if m.sid == "q"),
	      Counter(payload for subject, payload in sent if subject in queued))
	for c in clients:
		c.close()
	wait_until(lambda: not any('"t.' in json.dumps(page(s, "leafz?subs=1")) for s in servers), "no interest", every=0.02)


def tree(other=None):
	"""A hub cluster, a leaf cluster with one connection to each of its servers, and a leaf node behind that."""
	rng, servers = random.Random(SEED), []
	with contextlib.ExitStack() as stack:
		def join(config):
			servers.append(stack.enter_context(start(config, rng.choice((None, other)))))
			return servers[-1]
		h1 = join(cluster("hub") + listener())
		h2 = join(cluster("hub", h1) + listener())
		e1 = join(cluster("edge") + block(remote(h1)))
		e2 = join(cluster("edge", e1) + block(remote(h2), listen=True))
		join(block(remote(e2)))
		random_traffic(servers, rng)
		equal(set(RawLink(port(h1)).info["leafnode_urls"]), {f"127.0.0.1:{port(h)}" for h in (h1, h2)})
		if not e2.peer:
			front = e2.role("front")
			os.kill(front, signal.SIGKILL)
			e2.role("front", front)
			random_traffic(servers, rng)


def jetstream(domain):
	return accounts(A="jetstream: enabled") + f'server_name: {domain}\njetstream {{ domain: {domain}, store_dir: "js" }}\n'


def domains(hub_binary=None, spoke_binary=None):
	with (start(jetstream("hub") + listener(), hub_binary) as hub,
	      start(jetstream("edge") + block(remote(hub, "account: A", "A:p@")), spoke_binary) as edge):
		h, e = client(hub, "A"), client(edge, "A")
		h.sub("$KV.>")
		settle(h, e)
		e.pub("$KV.bucket.key")
		equal([ask(c, f"$JS.{prefix}API.INFO")["domain"] for c in (h, e) for prefix in ("", "hub.", "edge.")],
		      ["hub", "hub", "edge", "edge", "hub", "edge"])
		ask(e, "$JS.hub.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "storage": "memory"})
		equal(settle(h, e), [[], []])
		equal(ask(e, "s.a@b", "one")["seq"], 1)
		ask(e, "$JS.hub.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "ack_policy": "explicit"}})
		e.sub("pull")
		e.pub("$JS.hub.API.CONSUMER.MSG.NEXT.S.C", "1", "pull")
		msg = e.msg()
		equal((msg.subject, msg.payload, "@" in msg.reply), ("s.a@b", b"one", False))
		e.pub(msg.reply)
		becomes(lambda: ask(h, "$JS.API.CONSUMER.INFO.S.C")["ack_floor"]["stream_seq"], 1, 10,
		        what="the acknowledgement")
		ask(e, "$JS.API.STREAM.CREATE.M", {"name": "M", "storage": "memory",
		                                   "mirror": {"name": "S", "external": {"api": "$JS.hub.API", "deliver": "d"}}})
		becomes(lambda: ask(e, "$JS.API.STREAM.INFO.M")["state"]["messages"], 1, 10, every=0.02, what="the mirror")
		true(any(s.startswith("d.") for s in leafs(hub, 1)[0]["subscriptions_list"]), "the deliver prefix")
		with start("default_js_domain { A: hub }\n" + accounts("A") + block(remote(hub, "account: A", "A:p@")),
		           spoke_binary) as bare:
			b = client(bare, "A")
			settle(h, b)
			equal(ask(b, "$JS.API.INFO")["domain"], "hub")


def empty_default_domain(hub_binary=None, spoke_binary=None):
	"""Only the leaf node has the option.  Another one, without it, stays behind its fence."""
	with start(accounts(A="jetstream: enabled") + 'jetstream { store_dir: "js" }\n' + listener(), hub_binary) as hub:
		link = accounts("A") + block(remote(hub, "account: A", "A:p@"))
		with start('default_js_domain { A: "" }\n' + link, spoke_binary) as edge, start(link, spoke_binary) as fenced:
			h, e, f = client(hub, "A"), client(edge, "A"), client(fenced, "A")
			settle(h, e, f)
			ask(e, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "storage": "memory"})
			ask(e, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
			equal(ask(h, "s")["seq"], 1)
			e.sub("pull")
			e.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", "pull")
			equal(e.msg().subject, "s")
			f.sub("answer")
			f.pub("$JS.API.STREAM.INFO.S", reply="answer")
			true(b'"config"' not in f.msg().payload, "no answer of the hub")


def imports_and_traces(hub_binary=None, spoke_binary=None):
	"""The service and the stream's publisher are in account B of the leaf node, and the hub imports them into A."""
	sharing = accounts(A="imports: [{service: {account: B, subject: help}}, {stream: {account: B, subject: news}}]",
	                   B="exports: [{service: help}, {stream: news}]")
	with (start(sharing + listener() + "server_name: hub", hub_binary) as hub,
	      start(accounts("A", "B") + block(*(remote(hub, f"account: {n}", f"{n}:p@") for n in "AB")) +
	            "server_name: edge", spoke_binary) as edge):
		a, b, hub_a = client(edge, "A"), client(edge, "B"), client(hub, "A")
		a.send("SUB news n\r\nSUB answer a\r\n")
		b.sub("help", "q")
		hub_a.sub("trace")
		settle(a, hub_a)
		settle(b, client(hub, "B"))
		b.pub("news")
		equal(a.msg().subject, "news")
		a.pub("help", reply="answer")
		b.pub(b.msg().reply, "done")
		equal(a.msg().payload, b"done")
		hub_a.hpub("answer", b"NATS/1.0\r\nNats-Trace-Dest: trace\r\nNats-Trace-Only: true\r\n\r\n")
		events = {e["server"]["name"]: e["events"] for e in (json.loads(m.payload) for m in hub_a.msgs(2))}
		equal([(e["type"], e["kind"], e["name"], e.get("hop")) for e in (events["hub"][1], events["edge"][0])],
		      [("eg", 4, "edge", "1"), ("in", 4, "hub", None)])
		a.silent()


@test(server=False)
def imports_in_both_directions():
	def importing(importer, exporter):
		return accounts(**{importer: f"imports: [{{stream: {{account: {exporter}, subject: a}}}}]",
		                   exporter: "exports: [{stream: a}]"})
	with (start(importing("A", "B") + listener()) as hub,
	      start(importing("B", "A") + block(*(remote(hub, f"account: {n}", f"{n}:p@") for n in "AB")) +
	            "server_name: edge") as edge):
		pairs = [(client(edge, name), client(hub, name)) for name in "BAB"]
		pairs[0][0].sub("a")
		for pair in pairs:
			settle(*pair)
		pairs[0][0].pub("a")
		equal(sum(len(settle(*pair)[0]) for pair in pairs * 2), 2)


test(server=False)(tree)
add("mixed_tree", lambda: tree(nats_server()), server=False)
for case in (domains, empty_default_domain, imports_and_traces):
	test(server=False)(case)
	add(f"mixed_hub_{case.__name__}", lambda run=case: run(hub_binary=nats_server()), server=False)
	add(f"mixed_spoke_{case.__name__}", lambda run=case: run(spoke_binary=nats_server()), server=False)


def raw_route(server, name, **abilities):
	route = RawLink(port(server, "route"), {"verbose": False, "cluster": "c", "name": name, **abilities})
	route.tell("INFO " + json.dumps({"server_id": name, "server_name": name, "headers": True, **abilities}))
	return route


def routed(route, *lines):
	return sorted(line for line in route.tell(*lines) if "$G" in line and "$LDS" not in line)


@test(server=False)
def origins_on_routes():
	upstream = RawHub()
	with start(cluster("c") + block(remote(upstream), listen=True)) as server:
		new, old = raw_route(server, "new", ln=True), raw_route(server, "old")
		named, unnamed, isolated = raw_leaf(server, cluster="E"), raw_leaf(server), raw_leaf(server, isolate=True)
		hub = upstream.accept().greet().admit()
		routed(new, "RS+ $G r", "RS+ $G r", "LS+ E $G e", "LS+ _ $G u")
		equal([sorted(link.tell()) for link in (named, unnamed, isolated, hub)],
		      [["LS+ r", "LS+ u"], ["LS+ e", "LS+ r", "LS+ u"], ["LS+ r"], []])
		routed(old, "RS+ $G r")
		for link, subject in ((named, "a"), (unnamed, "b"), (hub, "c")):
			link.tell(f"LS+ {subject}", "LMSG r 0", "")
		equal(routed(new), ["LMSG E $G r 0 0", "LMSG _ $G r 0 0", "LS+ E $G a", "LS+ _ $G b"])
		equal(routed(old, "RS- $G r"), ["RMSG $G r 0", "RMSG $G r 0", "RS+ $G a", "RS+ $G b"])
		isolated.tell("LS+ a")
		for link in (named, hub):
			link.tell()
		routed(new, "LMSG E $G a 0 1", "E", "LMSG F $G a 0 1", "F", "RMSG $G c 0", "")
		equal([link.tell() for link in (named, isolated, hub)], [["LMSG a 1", "F"], [], []])
		routed(new, "RS- $G r")
		equal([link.tell() for link in (named, isolated, hub)], [["LS- r"], ["LS- r"], []])
		named.tell("LS- a", "LS+ w q 9")
		unnamed.tell("LS- b", "LS+ w q 1")
		true({"LS- E $G a", "LS- _ $G b"} <= set(routed(new, *["RMSG $G w | q 0", ""] * 400)), "withdrawn interest")
		heavy, light = (link.tell().count("LMSG w | q 0") for link in (named, unnamed))
		true(heavy + light == 400 and 5 < light < 90, f"by weight: {heavy} and {light}")
		reload(server, cluster("renamed") + block(remote(upstream), listen=True))
		hub.until_eof()
		equal(upstream.accept().greet().login["cluster"], "renamed")
		new.tell()


@test(config=accounts("A") + cluster("c") + listener() + "natsd { events: true }", natsd_only=True)
def peer_events(server):
	system = client(server, "S")
	system.sub("$SYS.SERVER.*.PEER.*")
	system.flush()
	raw_leaf(server, "A", name="edge")
	route = raw_route(server, "other")
	route.tell('INFO {"server_id":"other","ldm":true}')
	route.close()
	equal([(m.subject.split(".")[-1], json.loads(m.payload)["peer"]) for m in system.msgs(3)],
	      [("LEAF", "edge"), ("UPDATE", "other"), ("SHUTDOWN", "other")])
	reload(server, accounts("A") + cluster("c") + listener())
	raw_leaf(server, "A")
	system.silent()


@test(config=listener() + 'jetstream { domain: hub, store_dir: "js" }\n' + accounts(
	A='jetstream: enabled, exports: [{service: "$JS.API.CONSUMER.MSG.NEXT.>", response: stream}]',
	B='imports: [{service: {subject: "$JS.API.CONSUMER.MSG.NEXT.S.*", account: A}}]'))
def imported_pull_has_one_answer(hub):
	owner = client(hub, "A")
	ask(owner, "$JS.API.STREAM.CREATE.S", {"name": "S", "storage": "memory"})
	ask(owner, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "ack_policy": "explicit"}})
	ask(owner, "S", "one")
	with start(block(remote(hub, login="B:p@"))) as edge:
		puller = client(edge)
		puller.sub("pull")
		settle(puller, client(hub, "B"))
		puller.pub("$JS.hub.API.CONSUMER.MSG.NEXT.S.C", "1", "pull")
		equal(puller.msg().payload, b"one")
		puller.silent()


def denied_subject_across_servers(binary=None):
	"""A leaf node's delivery passes a route and another leaf connection.  Only subscribers see its denied subject."""
	users = "authorization { users: [{user: c, password: p}, {user: l, password: p, permissions: { publish: [up.mine, ok] }}] }\n"
	with (start(users + cluster("c") + listener()) as first,
	      start(users + cluster("c", first) + listener(), binary) as second,
	      start(jetstream("edge") + block(remote(second, "account: A", "c:p@"))) as edge):
		owner, reader, leaf = client(edge, "A"), client(second, "c"), raw_leaf(first, "l")
		ask(owner, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["up.>"], "storage": "memory"})
		reader.sub("up.mine")
		reader.sub("up.mine", "q")
		clients = reader, owner, client(first, "c")
		settle(*clients)
		leaf.tell(*(f"LMSG up.mine + $JS.ACK.s.c.1.1.1.1.0@{shown} q 0\r\n" for shown in ("up.other", "ok")))
		equal([m.subject for m in settle(*clients)[0]], ["up.other", "up.other", "ok", "ok"])
		if not second.peer:
			equal(ask(owner, "$JS.API.STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"], {"ok": 1, "up.mine": 1})


test(server=False, natsd_only=True)(denied_subject_across_servers)
add("mixed_denied_subject", lambda: denied_subject_across_servers(nats_server()), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def a_loop_spares_the_older_link():
	with start(listener()) as a, start(block(remote(a), listen=True)) as b:
		settle(client(a), client(b))
		before = leafs(a, 1)[0]["id"]
		with start(block(remote(a), remote(b))) as c:
			c.wait_log("Loop detected")
		settle(client(a), client(b))
		equal(leafs(a, 1)[0]["id"], before)


main()
