#!/usr/bin/env python3
"""What works across a route.  The mixed_ cases put a nats-server at either end."""

import datetime
import gzip
import itertools
import json
import pathlib
import random
import signal
import tempfile
import time

from harness import LONG, add, becomes, certs, claims, equal, main, need_long, ocsp_responder, test, true, wait_until
from harness.operate import reload
from harness.topology import ACCOUNTS, ALONE, Cluster, check_traffic, config, login, nats_server, peer, remotes
from harness.web import page
from harness.wire import Client, parse_msgs

SHARING = """accounts {
	A { users: [{user: A, password: p}]
	    exports: [{stream: "news.*.*"}, {service: help, allow_trace: true}, {service: timed, latency: took}] }
	B { users: [{user: B, password: p}]
	    imports: [{stream: {account: A, subject: "news.*.*"}, to: "in.$2.$1"}
	              {service: {account: A, subject: help}}, {service: {account: A, subject: timed}}] }
}
"""
BCRYPT = "$2a$04$abcdefghijklmnopqrstuux1xldIMZ95v8jSLOpqCBZ5kZ5M/8v4G"  # of p@ss


def pair_test(function):
	"""The function gets a Cluster, and the programs of its first and second server."""
	def run(*pairs):
		for pair in pairs:
			with Cluster() as cluster:
				function(cluster, pair)
	add(function.__name__, lambda: run((None, None)), server=False, natsd_only=True)
	add("mixed_" + function.__name__, lambda: run((None, nats_server()), (nats_server(), None)),
	    server=False, natsd_only=True)


def join(cluster, binaries, **options):
	a = cluster.add(binary=binaries[0], **options)
	return a, cluster.add([a], binary=binaries[1], **options)


def listen(server, user, subject, queue=None):
	c = login(server, user)
	c.sub(subject, queue)
	c.flush()
	return c


def routes(server, key):
	return sorted(r.get(key, "") for r in page(server, "routez")["routes"])


def await_routes(cluster, key, wanted):
	wait_until(lambda: all(routes(s, key) == wanted for s in cluster.servers), f"routes with {wanted}", every=0.02)
	cluster.settle()


@pair_test
def pools_follow_reloads(cluster, binaries):
	a, b = join(cluster, binaries)
	await_routes(cluster, "account", ["", "", "", "S"])
	equal([page(a, "varz")[key] for key in ("routes", "remotes")], [4, 1])
	subscriber, publisher = listen(a, "A", "x"), login(b)
	dedicated = [r["rid"] for r in page(a, "routez")["routes"] if r.get("account") == "S"]
	for inside, wanted in [("accounts: [A]", ["", "", "", "A", "S"]), ("", ["", "", "", "S"]),
	                       ("pool_size: 5", [""] * 5 + ["S"])]:
		reload(b, config([a], inside=inside))
		if "pool_size" not in inside:
			reload(a, config(inside=inside))
		await_routes(cluster, "account", wanted)
		publisher.pub("x")
		publisher.flush()
		cluster.settle()
		equal(len(parse_msgs(subscriber.flush())), 1)
	true(dedicated[0] in routes(a, "rid"), "the system account has kept its route")


@pair_test
def compression_follows_reloads(cluster, binaries):
	a, b = join(cluster, binaries, inside="pool_size: -1")
	await_routes(cluster, "compression", ["off"])
	reload(b, config([a], inside="pool_size: -1, compression: better"))
	await_routes(cluster, "compression", ["s2_better"])
	before = routes(b, "rid")
	for mode, level in [("best", "s2_best"), ('{ mode: auto, rtts: ["1h", "2h"] }', "s2_uncompressed"),
	                    ('{ mode: auto, rtts: ["1ns", "1h"] }', "s2_fast")]:
		reload(b, config([a], inside=f"pool_size: -1, compression: {mode}"))
		becomes(lambda level=level: routes(b, "compression"), [level], 10, every=0.02, what=level)
		cluster.settle()
		equal(routes(b, "rid"), before)


@pair_test
def generated_names_merge(cluster, binaries):
	a, _ = join(cluster, binaries, inside='name: ""')
	cluster.settle()
	equal(len({Client(s).info["cluster"] for s in cluster.servers}), 1)
	if binaries[0]:  # nats-server goes on announcing an adopted name as generated
		return
	cluster.add([a])
	cluster.settle()
	equal({Client(s).info["cluster"] for s in cluster.servers}, {"c"})


@test(server=False, natsd_only=True)
def two_clusters_with_generated_names_merge():
	def removed():
		events.extend(json.loads(m.payload) for c in observers for m in parse_msgs(c.flush()))
		return [e["reason"] for e in events]

	options = {"inside": 'name: ""', "outside": ACCOUNTS + "natsd { events: true }\n"}
	with Cluster() as east, Cluster() as west:
		for half in (east, west):
			join(half, (None, None), **options)
			half.settle("AS")
		both, events = Cluster(east.servers + west.servers), []
		observers = [listen(s, "S", f"$SYS.SERVER.{s.id}.NATSD.ROUTE_REMOVED") for s in both.servers]
		equal(len({Client(s).info["cluster"] for s in both.servers}), 2)
		reload(west.servers[0], config([east.servers[0]], **options))
		both.settle("ABS")
		equal(len({Client(s).info["cluster"] for s in both.servers}), 1)
		wait_until(lambda: "Cluster Name Conflict" in removed(), "the event of a closed route", every=0.02)
		check_traffic(both, random.Random(0))
		events.clear()
		reload(west.servers[0], config(**options))
		wait_until(lambda: "Route Removed" in removed(), "the event of a removed route", every=0.02)


@pair_test
def tls(cluster, binaries):
	def block(cert):
		return f"""compression: fast, tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}"
			ca_file: "{authority.cert}", verify_and_map: true, timeout: 20 }}
			authorization {{ user: "CN=member", timeout: 20 }}"""
	authority = certs.Authority()
	member = authority.issue("member", "DNS:localhost")
	a, b = join(cluster, binaries, inside=block(member), host="localhost")
	subscriber, payload = listen(a, "A", "x"), repr(list(range(100000))).encode()
	cluster.settle()
	with login(b) as c:
		c.pub("x", payload)
		true(subscriber.msg().payload == payload, "a large message")
	stranger = cluster.add([a], inside=block(member))
	stranger.wait_log("TLS route handshake error")  # the certificate does not name the address
	reload(stranger, config([a], "localhost", block(authority.issue("other", "DNS:localhost"))))
	a.wait_log("Authentication Failure")  # its plain -ERR may reach the stranger after S2 has begun
	equal(remotes(a), {b.id})
	reload(a, config([b], "localhost", block(member).replace("verify_and_map", "verify_cert_and_check_known_urls")))
	wait_until(lambda: stranger.id in remotes(a), "a server with the name of a configured one", every=0.02)


@pair_test
def passwords(cluster, binaries):
	a, b = join(cluster, binaries, inside=f'authorization {{ user: Route, password: "{BCRYPT}" }}')
	await_routes(cluster, "account", ["", "", "", "S"])
	before, other = routes(b, "rid"), f'authorization {{ user: Route, password: "{BCRYPT[:-5]}....." }}'
	reload(b, config([a], inside=other))
	equal(routes(b, "rid"), before)
	reload(a, config(inside=other))
	wait_until(lambda: not remotes(a), "the end of the accepted routes")


@pair_test
def imported_streams(cluster, binaries):
	a, b = join(cluster, binaries, outside=SHARING.replace("in.$2", "old.$2"))
	plain, members = listen(b, "B", "*.y.>"), [listen(s, "B", "in.>", "q") for s in (a, b)]
	reload(a, config(outside=SHARING))
	reload(b, config([a], outside=SHARING))
	cluster.settle("AB")
	with login(a) as c:
		c.send("PUB news.x.y 0\r\n\r\nPUB news.x.z 0\r\n\r\n" * 20)
		c.flush()
	cluster.settle("AB")
	equal([m.subject for m in parse_msgs(plain.flush())], ["in.y.x"] * 20)
	counts = [len(parse_msgs(c.flush())) for c in members]
	true(sum(counts) == 40 and all(counts), f"each member has a share of {counts}")


@pair_test
def imported_services(cluster, binaries):
	a, b = join(cluster, binaries, outside=SHARING)
	service, latencies, c = listen(a, "A", "timed", "q"), listen(a, "A", "took"), listen(b, "B", "inbox")
	bystander = listen(a, "B", "timed")
	await_routes(cluster, "account", ["", "", "", "$SYS"])
	cluster.settle("B")
	c.pub("timed", reply="inbox")
	bystander.msg()
	reply = service.msg().reply
	equal([len(token) for token in reply.split(".")], [3, 6, 6, 8, 1])
	service.pub(reply, b"answer")
	equal((c.msg().payload, service.flush()), (b"answer", b""))
	event = json.loads(latencies.msg().payload)
	equal((event["status"], event["requestor"]["acc"], event["responder"]["server"]), (200, "B", a.id))
	round_trips = event["requestor"]["rtt"] + event["responder"]["rtt"]
	c.pub("timed", reply="inbox")
	reply = service.msg().reply
	time.sleep(0.01 + round_trips / 1e9)  # a shorter service time could be reported as 0
	service.pub(reply)
	event = json.loads(latencies.msg().payload)
	if event["service"] > 0:  # unless a slow PONG has lengthened the round trip meanwhile
		equal(event["total"], event["service"] + event["system"] + event["requestor"]["rtt"] + event["responder"]["rtt"])


@pair_test
def traces(cluster, binaries):
	a, b = join(cluster, binaries, outside=SHARING)
	service = listen(a, "A", "help")
	for user in "AB":
		c = listen(b, user, "events")
		cluster.settle("AB")
		c.hpub("help", b"NATS/1.0\r\nNats-Trace-Dest: events\r\nNats-Trace-Only: true\r\n\r\n")
		by_server = {e["server"]["id"]: e for e in (json.loads(m.payload) for m in c.msgs(2))}
		here, there = by_server[b.id], by_server[a.id]
		equal((here["hops"], [e["hop"] for e in here["events"] if e["type"] == "eg"]), (1, ["1"]))
		equal(there["request"]["header"]["Nats-Trace-Hop"], ["1"])
		equal([(e["type"], e["kind"]) for e in there["events"]], [("in", 1), ("eg", 0)])
		equal(service.flush(), b"")


@pair_test
def connection_limits(cluster, binaries):
	def admitted():
		with login(b, "B") as c:
			c.send("PING\r\n")
			return c.line() == b"PONG"
	a, b = join(cluster, binaries, outside=ACCOUNTS.replace("B { ", "B { limits { max_conn: 1 }, "))
	counts, ends = listen(b, "S", "$SYS.ACCOUNT.B.SERVER.CONNS"), listen(b, "S", "$SYS.SERVER.*.SHUTDOWN")
	cluster.settle("S")
	with listen(a, "B", "x"):
		becomes(lambda: json.loads(counts.msg().payload)["conns"], 1, 10, what="the event")
		cluster.settle("S")
		true(not admitted(), "the other server's connection counts")
		a.stop()
		equal(json.loads(ends.msg().payload)["id"], a.id)
		wait_until(admitted, "room after its shutdown")


@pair_test
def requests_reach_all_servers(cluster, binaries):
	a, b = join(cluster, binaries)
	system = login(a, "S")
	becomes(lambda: claims.ask(system, f"$SYS.REQ.SERVER.{a.id}.STATSZ")["statsz"]["active_servers"], 2, 10, every=0.02,
	        what="both servers")
	with listen(b, "A", "x"), listen(a, "A", "inbox") as c:
		cluster.settle("S")
		c.pub("$SYS.REQ.ACCOUNT.PING.CONNZ", reply="inbox")
		equal({(r["server"]["id"], r["data"]["total"]) for r in (json.loads(m.payload) for m in c.msgs(2))},
		      {(a.id, 1), (b.id, 1)})


@pair_test
def subscribers_are_counted_everywhere(cluster, binaries):
	exported = ACCOUNTS.replace("S { ", 'S { exports: [{service: "$SYS.DEBUG.SUBSCRIBERS"}], ')
	a, b = join(cluster, binaries, outside=exported.replace(
		"A { ", 'A { imports: [{service: {account: S, subject: "$SYS.DEBUG.SUBSCRIBERS"}}], '))
	cluster.settle("S")
	_held = [listen(server, "A", "x", queue) for server, queue in ((a, None), (b, None), (b, "q"))]
	c = listen(a, "A", "count")

	def count(question):
		c.pub("$SYS.DEBUG.SUBSCRIBERS", question, "count")
		return int(c.msg().payload)
	becomes(lambda: count("x"), 3, 10, every=0.02, what="the count of both servers")
	equal((count("x q"), count("y")), (1, 0))


@pair_test
def server_updates_are_in_sequence(cluster, binaries):
	a, b = join(cluster, binaries, workers=4)
	updates = listen(b, "S", f"$SYS.SERVER.{a.id}.STATSZ")
	updates.sub("$SYS.SERVER.ACCOUNT.A.CONNS")
	updates.flush()
	cluster.settle("S")
	askers, held, seen = [login(a, "S") for _ in range(4)], [], []
	for c in askers * 5:
		c.pub("$SYS.REQ.SERVER.PING")
		held.append(login(a))
	while len(seen) < 20 or not any(event.get("conns") == 20 for event in seen):
		seen.append(json.loads(updates.msg().payload))
	numbers = [event["server"]["seq"] for event in seen]
	equal(numbers, sorted(set(numbers)))
	true("out of order" not in b.settled_log(), "nats-server agrees")


@pair_test
def no_echo_and_lame_duck(cluster, binaries):
	a, b = join(cluster, binaries)
	quiet, other = Client(a, {"verbose": False, "echo": False, "user": "A", "pass": "p"}), listen(b, "A", "x")
	quiet.sub("x")
	quiet.flush()
	cluster.settle("AS")
	quiet.pub("x")
	other.msg()
	cluster.settle()
	quiet.silent()
	a.signal(signal.SIGUSR2)
	a.wait_log("lame duck mode")
	equal(claims.ask(login(b, "S"), f"$SYS.REQ.SERVER.{a.id}.CONNZ")["server"]["id"], a.id)
	a.kill()


@pair_test
def resolvers_share_accounts(cluster, binaries):
	def start(binary, kind):
		folder = top / str(len(cluster.servers))
		resolver = f'{{ {kind}, dir: "{folder}" }}'
		return cluster.add(cluster.servers[:1], binary=binary, outside=claims.config(resolver=resolver))
	top = pathlib.Path(cluster.enter_context(tempfile.TemporaryDirectory()))
	a = start(binaries[0], "type: full")
	claims.push(a, claims.account(claims.A))
	subscriber = claims.login(a, claims.user(claims.A))
	subscriber.sub("x")
	subscriber.flush()
	full = start(binaries[1], 'type: full, interval: "100ms"')
	wait_until(lambda: any((top / "1").glob(claims.A.public + ".jwt")), "the synchronized account")
	cache = start(binaries[1], "type: cache")
	becomes(lambda: len(routes(cache, "rid")), 8, 10, every=0.02, what="all routes")
	cluster.exchange_marks([claims.login(s, claims.user(claims.SYS)) for s in cluster.servers])
	for server in (full, cache):
		with claims.login(server, claims.user(claims.A)) as c:
			c.pub("x")
			equal(subscriber.msg().subject, "x")


@pair_test
def all_messages_are_in_sequence(cluster, binaries):
	"""Replies, compressed ones, traces and events, caused on eight threads at once."""
	a, b = cluster.add(binary=binaries[0], workers=8), cluster.add(cluster.servers, binary=binaries[1])
	watchers = [listen(server, "S", "out") for server in (a, b)]
	for c in watchers:
		c.send("SUB $SYS.ACCOUNT.A.> a\r\nSUB $SYS.SERVER.> s\r\n")
		c.flush()
	cluster.settle("S")
	askers = [login(a, "S") for _ in range(8)]
	for c in askers * 10:
		c.pub(f"$SYS.REQ.SERVER.{a.id}.VARZ", reply="out")
		c.hpub(f"$SYS.REQ.SERVER.{a.id}.CONNZ", b"NATS/1.0\r\nAccept-Encoding: gzip\r\n\r\n", reply="out")
		c.hpub("x", b"NATS/1.0\r\nNats-Trace-Dest: out\r\n\r\n")
		login(a).close()
	for c in watchers:
		numbers, replies = [], 0
		while replies < 240:
			m = c.msg()
			server = json.loads(m.payload if m.payload[:1] == b"{" else gzip.decompress(m.payload))["server"]
			numbers += [server["seq"]] if server["id"] == a.id else []
			replies += m.subject == "out"
		true(len(numbers) > replies, "events too")
		equal(numbers, sorted(set(numbers)))


@test(config=ALONE + ACCOUNTS.replace("B { ", "B { limits { max_conn: 6 }, "), workers=(1, 8))
def a_report_closes_the_newest_clients(server):
	route, clients = peer(server), [listen(server, "B", "x") for _ in range(6)] + [listen(server, "A", "x")]
	report = json.dumps({"server": {"id": "x", "seq": 2}, "acc": "B", "conns": 2})
	route.send(f"RMSG S $SYS.SERVER.ACCOUNT.B.CONNS {len(report)}\r\n{report}\r\n")
	for c in clients[4:6]:
		claims.ends(c, "maximum account active connections exceeded")
	for c in clients[:4] + clients[6:]:
		c.silent()


def sent_at(message):
	return datetime.datetime.fromisoformat(json.loads(message.payload)["server"]["time"]).timestamp()


@test(config=ALONE + ACCOUNTS + "no_auth_user: g\nauthorization { users: [{user: g}] }", http=True)
def periodic_events(server):
	"""$NATSD_LONG also waits for the longer intervals."""
	started = datetime.datetime.fromisoformat(page(server, "varz")["start"]).timestamp()
	figures = listen(server, "S", f"$SYS.SERVER.{Client(server).info['server_id']}.STATSZ")
	counts = [listen(server, "S", subject) for subject in ("$SYS.SERVER.ACCOUNT.A.CONNS", "$SYS.ACCOUNT.A.SERVER.CONNS")]
	never = listen(server, "S", "$SYS.ACCOUNT.$G.SERVER.CONNS")

	def reported():
		return [json.loads(c.msg(45).payload)["conns"] for c in counts]
	with listen(server, "A", "x"), Client(server, {}):
		equal(reported(), [1, 1])
		times = [sent_at(figures.msg(15))]
		while len(times) < 3 or (LONG and times[-1] < started + 30):
			times.append(sent_at(figures.msg(15)))
		gaps = " ".join(str(round(b - a)) for a, b in itertools.pairwise(times))
		true(gaps in "1 2 4 8 10 10 10", f"intervals of {gaps} s")
		if LONG:
			equal(reported(), [1, 1])
	equal(reported(), [0, 0])
	never.silent()


@pair_test
def a_killed_server_is_forgotten(cluster, binaries):
	def active():
		return claims.ask(login(b, "S"), f"$SYS.REQ.SERVER.{b.id}.STATSZ")["statsz"]["active_servers"]
	need_long()
	a, b = join(cluster, binaries)
	becomes(active, 2, 10, every=0.1, what="both servers")
	a.cleanup()
	killed = time.monotonic()
	becomes(active, 1, 245, every=1, what="one server")
	true(time.monotonic() - killed > 145, "not before its reports are overdue")


@pair_test
def a_lame_duck_is_seen_leaving(cluster, binaries):
	a, b = join(cluster, binaries, outside=ACCOUNTS + 'lame_duck_grace_period: "100ms"\n')
	_held = [listen(a, "A", "x") for _ in range(3)]
	watcher, seen = listen(b, "S", f"$SYS.SERVER.{a.id}.*"), []
	watcher.sub("$SYS.ACCOUNT.A.>")
	watcher.flush()
	cluster.settle("S")
	a.signal(signal.SIGUSR2)
	while "SHUTDOWN" not in seen:
		seen.append(watcher.msg().subject.split(".")[-1])
	equal(set(seen[seen.index("LAMEDUCK") + 1:-1]), {"DISCONNECT", "CONNS"})
	a.process.wait()


@test(config=ALONE + 'leafnodes { listen: "127.0.0.1:-1" }', http=True)
def links_have_no_round_trip_time_at_first(server):
	def times():
		return [page(server, path)[key][0]["rtt"] for path, key in (("routez", "routes"), ("leafz", "leafs"))]
	varz, c = page(server, "varz"), Client(server, {"verbose": False})
	c.flush()
	true(page(server, "connz")["connections"][0]["rtt"] != "0s", "a client has one")
	links = [Client(port, {"cluster": name}, auto_pong=False)
	         for port, name in ((varz["cluster"]["cluster_port"], "c"), (varz["leaf"]["port"], "edge"))]
	links[0].send('INFO {"server_id":"x"}\r\n')
	for link in links:
		link.until(b"PING\r\n")
	equal(times(), ["0s", "0s"])

	def is_measured():
		"""The PING that is timed may follow the route's first."""
		for link in links:
			link.send("PONG\r\n")
		return "0s" not in times()
	wait_until(is_measured, "the measurements", every=0.02)


def stapling(dialler):
	def block(cert):
		return f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ocsp_responder.CA.cert}", timeout: 20 }}'
	good = block(ocsp_responder.Checked(extensions="tlsfeature=status_request\nsubjectAltName=IP:127.0.0.1"))
	with Cluster() as cluster:
		a, b = join(cluster, (None, dialler), inside=good)
		cluster.settle()
		cluster.add([a], inside=block(ocsp_responder.CA.issue("unchecked", "IP:127.0.0.1")))
		a.wait_log("peer missing OCSP Staple")
		equal(remotes(a), {b.id})


add("stapling", lambda: stapling(None), server=False)
add("mixed_stapling", lambda: stapling(nats_server()), server=False, natsd_only=True)


def stapling_when_natsd_dials(kind, more):
	"""With one curve that natsd does not offer first, nats-server asks for a second ClientHello."""
	cert = ocsp_responder.Checked(extensions="tlsfeature=status_request\nsubjectAltName=IP:127.0.0.1", kind=kind)
	block = f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ocsp_responder.CA.cert}", timeout: 20\n%s }}'
	with Cluster() as cluster:
		first = cluster.add(binary=nats_server(), inside=block % more)
		cluster.add([first], inside=block % "")
		cluster.settle()
		true("missing OCSP Staple" not in first.log(), "no connection was refused")


for name, kind, more in (("ec", "ec", ""), ("rsa", "rsa", ""), ("ed25519", "ed25519", ""),
                         ("second_hello", "ec", "curve_preferences: [CurveP384]")):
	add("mixed_stapling_when_natsd_dials_" + name, lambda kind=kind, more=more: stapling_when_natsd_dials(kind, more),
	    server=False, natsd_only=True)


@pair_test
def a_deletion_reaches_a_server_that_was_away(cluster, binaries):
	def start(i):
		resolver = f'{{ type: full, dir: "{top / str(i)}", allow_delete: true, interval: "100ms" }}'
		return cluster.add(cluster.servers[:1], binary=binaries[i], outside=claims.config(resolver=resolver))
	top = pathlib.Path(cluster.enter_context(tempfile.TemporaryDirectory()))
	a, b, stored = start(0), start(1), top / "1" / (claims.A.public + ".jwt")
	claims.push(a, claims.account(claims.A))
	wait_until(stored.exists, "the synchronized account")
	b.stop()
	request = claims.token("generic", claims.OPERATOR, claims.OPERATOR, {"accounts": [claims.A.public]})
	equal(claims.manage(a, "$SYS.REQ.CLAIMS.DELETE", request), "deleted 1 accounts")
	b = start(1)
	wait_until(lambda: not stored.exists(), "the deletion")
	claims.push(b, claims.account(claims.A), "jwt update resulted in error - jwt was deleted, it must be re-issued")
	claims.push(b, claims.account(claims.A, iat=claims.ISSUED + 1))
	wait_until(stored.exists, "the later JWT")


main()
