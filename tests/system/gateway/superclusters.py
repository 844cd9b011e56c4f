#!/usr/bin/env python3
"""Clusters joined by gateways.  The mixed cases need a nats-server."""

import contextlib
import json
import os
import re
import signal
import subprocess

from harness import Server, add, becomes, claims, equal, main, seconds, test, true, wait_until
from harness.gateways import SuperCluster, dial, gateway_port, inbound, login, outbound, reply_prefix
from harness.topology import nats_server
from harness.web import metrics, page
from harness.wire import parse_msgs

ACCOUNTS = """
accounts {
	E { users: [{user: e, password: p}], jetstream: enabled
	    mappings { where: [{dest: "at.b", weight: 100, cluster: B}, {dest: "at.other", weight: 100}] }
	    exports: [{stream: "news.>"}, {service: work, latency: {sampling: 100, subject: took}}] }
	I { users: [{user: i, password: p}]
	    imports: [{stream: {account: E, subject: "news.>"}, prefix: e}, {service: {account: E, subject: work}, to: do}] }
	S { users: [{user: s, password: p}] }
}
system_account: S
"""


def subscriber(server, user, *subjects, queue=None):
	c = login(server, user)
	for subject in subjects:
		c.sub(subject, queue)
	c.flush()
	return c


def each_message_arrives_once(net):
	listeners = [subscriber(s, "e", "a.*") for s in net.servers]
	members = [subscriber(s, "e", "a.>", queue="q") for s in net.servers[:-1]]
	stranger = subscriber(net.servers[0], "i", "a.*")
	net.settle("e")
	for s in net.servers:
		c = login(s, "e")
		c.send("".join(f"PUB a.{c.info['server_name']} 2\r\n{n:02}\r\n" for n in range(30)))
		c.flush()
	net.settle("e")
	wanted = sorted((f"a.{c.info['server_name']}", b"%02d" % n) for c in listeners for n in range(30))
	for c in listeners:
		equal(sorted(((m.subject, m.payload) for m in parse_msgs(c.flush())), key=lambda m: m[0]), wanted)
	shares = [(c.info["cluster"], m) for c in members for m in parse_msgs(c.flush())]
	equal(sorted((m.subject, m.payload) for _, m in shares), wanted)
	true(all(m.subject[2] in (cluster, "C") for cluster, m in shares), "members of the own cluster come first")
	stranger.silent()


def a_group_lasts_until_its_last_member_leaves(net):
	def announced():
		net.settle("e")
		account, = outbound(net.servers[-1], "acc_name=E&subs=1")["A"]["accounts"]
		return account.get("subscriptions_list", []).count("job")
	for member in [subscriber(s, "e", "job", "job", queue="q") for s in net.servers if s.cluster == "A"]:
		equal(announced(), 1)
		member.send("UNSUB 1\r\nUNSUB 2\r\n")
		member.flush()
	equal(announced(), 0)


def replies_find_new_inboxes(net):
	for n, there in enumerate(net.servers):
		service = subscriber(there, "e", f"echo.{n}")
		net.settle("e")
		for k, here in enumerate(net.servers):
			c, inbox = login(here, "e"), f"inbox.{n}.{k}"
			c.send(f"SUB {inbox} 1\r\nPUB echo.{n} {inbox} 0\r\n\r\n")
			equal(service.msg().reply, inbox)
			service.pub(inbox, "ok")
			equal(c.msg(), (inbox, "1", None, b"", b"ok"))


def imports_and_latency(net):
	for here, there in (net.servers[1:3], net.servers[2:0:-1]):
		exporter, importer = subscriber(there, "e", "work"), subscriber(here, "i", "e.news.*", "answer")
		samples = subscriber(net.servers[-1], "e", "took")
		net.settle("e")
		net.settle("i")
		exporter.pub("news.x")
		equal(importer.msg().subject, "e.news.x")
		importer.pub("do", "x", "answer")
		exporter.pub(exporter.msg().reply, "done")
		equal(importer.msg().payload, b"done")
		sample = json.loads(samples.msg().payload)
		equal((sample["status"], sample["requestor"]["acc"], sample["responder"]["acc"]), (200, "I", "E"))
		net.settle("e")
		net.settle("i")
		for c in (exporter, importer):
			c.send("UNSUB 1\r\nUNSUB 2\r\n")
			c.silent()


def system_requests(net):
	net.settle("s")
	for here in net.servers[1:3]:
		c, inbox = login(here, "s"), f"answers.{here.port}"
		c.sub(inbox)
		c.pub("$SYS.REQ.SERVER.PING", reply=inbox)
		for answer in (json.loads(m.payload) for m in c.msgs(len(net.servers))):
			equal(answer["server"]["cluster"], answer["server"]["name"][0])
			equal({g["name"] for g in answer["statsz"]["gateways"]}, set("ABC") - {answer["server"]["cluster"]})
		c.pub("$SYS.REQ.SERVER.PING.GATEWAYZ", '{"cluster": "C", "name": "A", "account_name": "E"}', inbox)
		shown = json.loads(c.msg().payload)["data"]["outbound_gateways"]
		equal({name: [a["name"] for a in g["accounts"]] for name, g in shown.items()}, {"A": ["E"]})


def traces(net):
	ends = [s for s in net.servers if s.cluster != "A"]
	for here, there in (ends, ends[::-1]):
		subject = f"traced.{here.port}"
		c, receiver = subscriber(here, "e", subject + ".events"), subscriber(there, "e", subject)
		net.settle("e")
		c.hpub(subject, f"NATS/1.0\r\nNats-Trace-Dest: {subject}.events\r\n\r\n".encode(), b"x")
		equal(receiver.msg().payload, b"x")
		events = {e["server"]["cluster"]: e for e in (json.loads(m.payload) for m in c.msgs(2))}
		first, second = events[here.cluster], events[there.cluster]
		equal([(e["type"], e["kind"], e.get("hop")) for e in first["events"]], [("in", 0, None), ("eg", 2, "1")])
		equal([(e["type"], e["kind"]) for e in second["events"]], [("in", 2), ("eg", 0)])
		equal((first["hops"], first["events"][1]["name"]), (1, there.cluster + "0"))


def command_line(net):
	"""With the official `nats` program in $NATSD_CLIENTS_DIR."""
	program = os.path.join(os.environ.get("NATSD_CLIENTS_DIR", "/nonexistent"), "nats")
	commands = ("list 4", "ping 4", "report gateways 4") if os.path.exists(program) else ()
	for command in commands:
		said = subprocess.run([program, "--no-context", "-s", net.servers[1].url, "--user", "s", "--password", "p", "server",
		                       *command.split()], capture_output=True, text=True, timeout=seconds(30), check=True).stdout
		true(all(name in said for name in ("A0", "A1", "B0", "C0")), said)


def mappings_follow_the_cluster(net):
	c = subscriber(net.servers[0], "e", "at.*")
	net.settle("e")
	for server in net.servers:
		with login(server, "e") as publisher:
			publisher.pub("where")
			equal(c.msg().subject, "at.b" if server.cluster == "B" else "at.other")


def three_clusters(foreign=()):
	"""foreign: the places of the servers that are nats-server."""
	peer = nats_server() if foreign else None
	with SuperCluster(ACCOUNTS) as net:
		for place, name in enumerate("AABC"):
			net.add(name, routed=name == "A", workers=8 if place == 2 else 2, binary=peer if place in foreign else None)
		for user in "eis":
			net.settle(user)
		for check in (each_message_arrives_once, a_group_lasts_until_its_last_member_leaves, replies_find_new_inboxes,
		              imports_and_latency, system_requests, traces):
			check(net)
		if foreign:
			command_line(net)
		elif not net.servers[0].peer:
			mappings_follow_the_cluster(net)


test(server=False)(three_clusters)
add("mixed_clusters", lambda: three_clusters((0, 2)), server=False, natsd_only=True)
add("mixed_clusters_swapped", lambda: three_clusters((1, 3)), server=False, natsd_only=True)


@test(server=False)
def a_cluster_shares_its_gateways():
	with SuperCluster("no_sys_acc: true") as net:
		first = net.add("A", routed=True)
		into = dial(first)
		second = net.add("A")
		equal(set(into.read_info()["gateway_urls"]), {f"127.0.0.1:{gateway_port(s)}" for s in net.servers})
		twin = dial(first, "C", accounts=0, server_name="A1")
		twin.expect_eof()
		members = [subscriber(s, None, "inbox") for s in net.servers]
		net.settle()
		into.send(f"RMSG $G {reply_prefix('A', members[1].info['server_id'])}inbox 0\r\n\r\n")
		equal([c.msg().subject for c in members], ["inbox", "inbox"])
		net.settle()
		for c in members:
			c.silent()
		second.finish()
		into.until(b"INFO ")
		equal(json.loads(into.line())["gateway_urls"], [f"127.0.0.1:{gateway_port(first)}"])


@test(server=False, natsd_only=True)
def jetstream_metrics_and_a_killed_front():
	with SuperCluster(ACCOUNTS) as net:
		a, b = net.add("A", rest="jetstream { store_dir: js }"), net.add("B")
		net.add("C", rest="jetstream { store_dir: js }")
		net.settle("e")
		net.settle("s")
		c = subscriber(b, "e", "r")

		def ask(subject, body=""):
			c.pub(subject, json.dumps(body) if body else "", "r")
			return json.loads(c.msg().payload or "null")

		def bound():
			return ask("$JS.API.CONSUMER.INFO.T.push").get("push_bound")
		wait_until(lambda: any(len(page(s, "jsz").get("meta_cluster", {}).get("replicas", ())) == 1 and
		                       page(s, "jsz")["meta_cluster"].get("leader") for s in net.servers), "a meta leader", 30, 0.05)
		stream = {"name": "T", "subjects": ["t.>"], "storage": "memory", "placement": {"cluster": "A"}}
		wait_until(lambda: "error" not in ask("$JS.API.STREAM.CREATE.T", stream), "the stream", every=0.05)
		for name, more in (("pull", {}), ("push", {"deliver_subject": "pushed"})):
			consumer = {"stream_name": "T", "config": {"durable_name": name, "ack_policy": "explicit", **more}}
			equal(ask("$JS.API.CONSUMER.CREATE.T." + name, consumer).get("error"), None)
		net.settle("e")
		equal((ask("t.a@b")["seq"], bound()), (1, None))
		reader = login(b, "e")
		reader.send("SUB pushed 1\r\nSUB pulled 2\r\nPUB $JS.API.CONSUMER.MSG.NEXT.T.pull pulled 0\r\n\r\n")
		for m in reader.msgs(2):
			equal((m.subject, "@" in m.reply, ask(m.reply)), ("t.a@b", False, None))
		equal([ask("$JS.API.CONSUMER.INFO.T." + name)["ack_floor"]["stream_seq"] for name in ("pull", "push")], [1, 1])
		reader.close()
		wait_until(lambda: not bound(), "the consumer to lose its subscriber")

		samples = [line for line in metrics(b).splitlines()
		           if line.startswith("gnatsd_gatewayz_outbound_gateway_conn_out_msgs{")]
		true(len(samples) == 2 and 'remote_gateway_name="A"' in samples[0] and int(samples[0].split()[-1]) > 5, samples)

		for server in (b, a):
			front = server.role("front")
			os.kill(front, signal.SIGKILL)
			server.role("front", other_than=front)
			net.settle("e")
			equal([len(links) for links in inbound(server).values()], [1, 1])


@test(server=False, natsd_only=True)
def operators_share_accounts_and_limits():
	"""The directory of B has a responder in its own cluster, and still learns what only A has."""
	def directory(*accounts):
		return claims.config(*accounts, resolver='{ type: full, dir: jwt, interval: "50ms" }')

	def stored(server):
		return os.path.exists(f"{server.dir}/jwt/{claims.A.public}.jwt")
	with SuperCluster() as net:
		b, mate = net.add("B", routed=True, rest=directory()), net.add("B", rest=directory())
		becomes(lambda: page(b, "routez")["num_routes"], 4, 10, what="the routes")
		a = net.add("A", rest=directory(claims.account(claims.A)))
		wait_until(lambda: stored(b) and stored(mate), "the account in the other cluster")
		counts, near = claims.login(b, claims.user(claims.SYS)), claims.login(b, claims.user(claims.A))
		for c, subject in ((counts, f"$SYS.SERVER.ACCOUNT.{claims.A.public}.CONNS"), (near, "x")):
			c.sub(subject)
			c.flush()
		far, newest = claims.login(a, claims.user(claims.A)), claims.login(b, claims.user(claims.A))
		wait_until(lambda: far.pub("x") or near.flush(), "a message in an account that was loaded late")
		reports = iter(lambda: json.loads(counts.msg().payload), None)
		next(r for r in reports if (r["server"]["cluster"], r["conns"]) == ("A", 1))
		claims.push(b, claims.account(claims.A, limits={"conn": 2}, iat=claims.ISSUED + 1))
		closed = wait_until(lambda: [c for c in (newest, far) if c.over()], "either server to close its newest client")
		true(b"maximum account active connections exceeded" in closed[0].until_eof(), "the reason")
		near.flush()


def trace_of(binaries):
	"""A message from A1 to A0 by route, and to L by gateway and leaf connection.  What each server tells, by name."""
	def traced():
		c.hpub("t", b"NATS/1.0\r\nNats-Trace-Dest: events\r\nNats-Trace-Id: mine\r\n\r\n", b"x")
		return {e["server"]["name"]: e for e in (json.loads(m.payload) for m in c.msgs(4))}

	hub = 'leafnodes { listen: "127.0.0.1:-1" }, accounts { S {} }, system_account: S'
	with SuperCluster() as net, contextlib.ExitStack() as stack:
		net.add("A", routed=True, rest=hub, binary=binaries[0])
		net.add("A", rest=hub, binary=binaries[1])
		far = net.add("B", rest=hub, binary=binaries[2])
		url = "nats://" + re.search(r"Listening for leafnode connections on (\S+)", far.log())[1]
		leaf = stack.enter_context(Server(f'server_name: L, leafnodes {{ remotes: [{{url: "{url}"}}] }}', binary=binaries[3]))
		net.servers.append(leaf)
		listeners = [subscriber(s, None, "t") for s in (net.servers[0], leaf)]
		c = subscriber(net.servers[1], None, "events")
		net.settle()
		events = traced()
		headers = [listener.msg().header for listener in listeners]
	true(all(b"Nats-Trace-Id: mine" in block for block in headers), headers)
	return {name: (e.get("hops", 0), e["request"]["header"].get("Nats-Trace-Hop"), e["request"]["header"]["Nats-Trace-Id"],
	               sorted((x["type"], x["kind"], x.get("hop", "")) for x in e["events"] if "ts" in x))
	        for name, e in events.items()}


CLIENT, ROUTE, GATEWAY, LEAF = 0, 1, 2, 4
TRACE = {"A1": (2, None, ["mine"], [("eg", ROUTE, "1"), ("eg", GATEWAY, "2"), ("in", CLIENT, "")]),
         "A0": (0, ["1"], ["mine"], [("eg", CLIENT, ""), ("in", ROUTE, "")]),
         "B0": (1, ["2"], ["mine"], [("eg", LEAF, "2.1"), ("in", GATEWAY, "")]),
         "L": (0, ["2.1"], ["mine"], [("eg", CLIENT, ""), ("in", LEAF, "")])}


@test(server=False)
def a_trace_crosses_a_route_a_gateway_and_a_leaf_connection():
	equal(trace_of([None] * 4), TRACE)


@test(server=False, natsd_only=True)
def mixed_trace():
	for binaries in ([None, nats_server()] * 2, [nats_server(), None] * 2):
		equal(trace_of(binaries), TRACE)


main()
