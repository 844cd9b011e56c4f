#!/usr/bin/env python3
"""The accepting end of a leaf connection, with the test as the leaf node."""

import contextlib
import json
import re
import signal
import tempfile

from harness import claims, equal, main, seconds, test, true, wait_until
from harness.claims import VIOLATION, ask
from harness.leaves import (
	RawHub,
	RawLink,
	accounts,
	attempt,
	block,
	client,
	leafs,
	listener,
	port,
	raw_leaf,
	relevant,
	remote,
	start,
)
from harness.operate import reload
from harness.topology import ALONE, peer
from harness.web import metrics, page
from harness.wire import parse_msgs

ACK = "$JS.ACK.s.c.1.1.1.1.0"
PREFIX = "_GR_.aaaaaa.bbbbbb."


def received(c):
	return sorted((m.subject, m.sid) for m in parse_msgs(c.flush()))


def hmsg(subjects, header):
	block = f"NATS/1.0\r\n{header}\r\n\r\n"
	return f"HMSG {subjects} {len(block)} {len(block)}\r\n{block}"


@test(config=listener() + 'max_payload: 100\ncluster { name: hub, listen: "127.0.0.1:-1" }', http=True)
def greeting_and_refusals(hub):
	leaf = raw_leaf(hub, name="n", remote_account="L")
	true(leaf.info["auth_required"] and leaf.info["client_id"] and leaf.info["nonce"], "the first INFO")
	equal([leaf.info[k] for k in ("proto", "info_on_connect", "compression", "cluster", "leafnode_urls")],
	      [3, True, "s2_auto", "hub", [f"127.0.0.1:{port(hub)}"]])
	equal((leaf.answer["connect_info"], leaf.answer["remote_account"]), (True, "$G"))
	(loop,) = re.findall(rb"LS\+ \$LDS\.\w{22}\r\n", leaf.first)
	equal(leaf.tell("-ERR 'anything'", "LS+ " + "x" * 60000), [])
	others = raw_leaf(hub, name="n", remote_account="M"), raw_leaf(hub, name="n", remote_account="L")
	leaf.ends("Duplicate Remote LeafNode Connection")
	leafs(hub, len(others))
	renamed = raw_leaf(hub)
	renamed.send(b'INFO {"cluster":"a b"}\r\n')
	renamed.ends("cluster name cannot contain spaces")
	for connect, error in (({"lang": "go"}, "attempted to connect to leaf node port"),
	                       ({"cluster": "a\r\nb"}, "cluster name cannot contain spaces"),
	                       ({"cluster": "_"}, "cluster name is reserved"),
	                       ({"cluster": "hub"}, "remote leafnode has same cluster name"),
	                       ({"gateway": "G"}, 'Rejecting connection from gateway "G" on the leafnode port')):
		attempt(hub, **connect).ends(error)
	for line, error in ((loop, 'Loop detected for leafnode account="$G". Delaying attempt to reconnect for 30s'),
	                    ("LMSG a 101\r\n", "Maximum Payload Violation"), ("XYZ\r\n", "Unknown Protocol Operation")):
		leaf = raw_leaf(hub)
		leaf.send(line)
		leaf.ends(error)
	for line in ("LS+ a q", "LMSG a x q 0\r\n", "LMSG a", "HMSG a 9 2\r\nok", "INFO {"):
		leaf = raw_leaf(hub)
		leaf.send(line + "\r\n")
		equal(relevant(leaf.until_eof()), [], line)
	info = 'INFO {"compression":"off"}\r\n'
	for before in ("", info):
		for line in ("LS+ a\r\n", "LS- a\r\n", "LMSG a 0\r\n\r\n", "PING\r\n", "-ERR 'Loop detected'\r\n", info * 2):
			leaf = RawLink(port(hub))
			leaf.send(before + line)
			leaf.ends(VIOLATION)


@test(config=listener('compression: off, no_advertise: true, min_version: "2.10.0", ping_interval: "100ms"\n'
                      f"authorization {{ timeout: {seconds(0.5)} }}"), http=True)
def listener_options(hub):
	silent, early = RawLink(port(hub)), RawLink(port(hub))
	equal(silent.info["leafnode_urls"], [])
	early.send("INFO {}\r\n")
	early.ends(VIOLATION)
	old = attempt(hub, version="2.9.25")
	true(old.read_info()["connect_info"], "INFO precedes the refusal")
	old.ends('connection rejected since minimum version required is "2.10.0"')
	stale = attempt(hub, version="2.10.0-beta")
	stale.auto_pong = False
	stale.ends("Stale Connection")
	equal(page(hub, "varz")["stale_connection_stats"]["leafs"], 1)
	silent.ends("Authentication Timeout")


@test(workers=(1, 8), config=listener())
def interest_and_messages(hub):
	a, b = client(hub), client(hub)
	for c in (a, b):
		c.send("SUB foo 1\r\nSUB foo q 2\r\n")
		c.flush()
	leaf = raw_leaf(hub)
	equal(sorted(relevant(leaf.first)), ["LS+ foo", "LS+ foo q 2"])
	a.send("UNSUB 1\r\nUNSUB 2\r\n")
	a.flush()
	equal(leaf.tell("LS+ foo", "LS+ *", "LS+ bar g 3", "LMSG foo 0", "", "LMSG foo | q 0", ""), ["LS+ foo q 1"])
	equal(received(b), [("foo", "1"), ("foo", "1"), ("foo", "2")])
	a.pub("foo.not")
	a.pub("baz", "1", "r")
	a.pub("bar", "2")
	a.hpub("bar", b"NATS/1.0\r\n\r\n", b"3", "r")
	a.flush()
	equal(leaf.tell("LS- *", "LS- bar g"),
	      ["LMSG baz r 1", "1", "LMSG bar | g 1", "2", "HMSG bar + r g 12 13", "NATS/1.0", "3"])
	b.send("UNSUB 1\r\nUNSUB 2\r\nPUB bar 0\r\n\r\n")
	b.flush()
	equal(sorted(leaf.tell()), ["LS- foo", "LS- foo q"])


@test(config=listener(), http=True)
def between_leaves(hub):
	e1, e2, other = raw_leaf(hub, cluster="E"), raw_leaf(hub, cluster="E"), raw_leaf(hub)
	isolated, c = raw_leaf(hub, isolate=True), client(hub)
	e1.tell("LS+ a", "LS+ w q 999999999")
	equal(sorted(other.tell()), ["LS+ a", "LS+ w q 999999999"])
	equal(e2.tell("LS+ a", "LS+ w q x"), [])
	equal(isolated.tell("LS+ a"), [])
	true(set(other.tell("LS+ a")) <= {"LS+ w q 999999999"}, "the weight is capped")
	equal(e1.tell("LMSG a 0", ""), ["LS+ a"])
	equal([leaf.tell() for leaf in (e2, other, isolated)], [["LS+ a"], ["LMSG a 0"], []])
	equal(e1.tell("LS- w q"), [])
	equal([leaf.tell() for leaf in (e2, other, isolated)], [[], ["LS+ w q 1"], []])
	c.pub("a")
	c.flush()
	equal([leaf.tell() for leaf in (e1, e2, other, isolated)], [["LMSG a 0"]] * 4)
	for count, leaf in ((2, e1), (1, e2), (0, isolated)):
		if not hub.peer:
			equal(page(hub, "leafz?natsd=1")["natsd"]["clusters"],
			      [{"account": "$G", "name": "E", "connections": count}][:count])
		leaf.close()
		leafs(hub, count + 1)
	other.until(b"LS- a\r\n")


def limited(publish="up.>", options=""):
	return listener() + options + """
	authorization { users: [{user: c, password: p, allowed_connection_types: [STANDARD]}, {user: l, password: p
		permissions: { publish: "PUB", subscribe: { allow: "down.>", deny: "down.secret" }, allow_responses: true }}] }
	""".replace("PUB", publish)


@test(config=limited())
def permissions(hub):
	attempt(hub, **{"user": "c", "pass": "p"}).ends(VIOLATION)
	c = client(hub, "c")
	c.send("SUB up.a 1\r\nSUB *.b 2\r\nSUB inbox 3\r\nSUB $MQTT.x 4\r\n")
	c.flush()
	leaf = raw_leaf(hub, "l", deny_pub=["down.unwanted"])
	equal((leaf.answer["export"], leaf.answer["import"]["allow"]), ({"allow": ["up.>"]}, ["down.>"]))
	true("LS+ up.a" in relevant(leaf.first) and not re.search(b"inbox|MQTT", leaf.first), "permitted interest")
	leaf.tell("LS+ >")
	for subject in ("other", "down.secret", "down.unwanted", "$MQTT.y", "down.a"):
		c.pub(subject, reply="inbox" if subject == "down.a" else None)
	c.flush()
	equal(leaf.tell("LMSG inbox 0", "", "LMSG up.a 0", ""), ["LMSG down.a inbox 0"])
	equal(received(c), [("inbox", "3"), ("up.a", "1")])
	for subject in ("inbox", "$MQTT.x", "$JS.ACK.s.c.1.1.1.1.0"):
		leaf.send(f"LMSG {subject} 0\r\n\r\n")
		leaf.ends(f'Permissions Violation for Publish to "{subject}"')
		leaf = raw_leaf(hub, "l")
	reload(hub, limited("narrow"))
	leaf.tell('INFO {"import":{"allow":[">"]}}', "LMSG up.a 0", "")
	equal(received(c), [("up.a", "1")])
	leaf.send("LS+ other\r\n")
	leaf.ends('Permissions Violation for Subscription to "other"')
	if not hub.peer:
		leaf = raw_leaf(hub, "l")
		reload(hub, limited("narrow", "natsd { leaf_reauth: true }"))
		leaf.tell()
		reload(hub, limited("narrower", "natsd { leaf_reauth: true }"))
		leaf.until_eof()
		equal(raw_leaf(hub, "l").answer["export"], {"allow": ["narrower"]})


def sharing(mapping):
	return listener("authorization { users: [{user: l, password: p, account: A}] }") + accounts(
		A=f"limits {{ max_leafnodes: 1, max_subs: 3 }}, mappings {{ {mapping}: local }}\n"
		  "imports: [{service: {account: B, subject: help}}, {stream: {account: B, subject: news}}]",
		B="exports: [{service: help}, {stream: news}]")


@test(config=sharing("old"))
def own_users_imports_and_mappings(hub):
	attempt(hub, **{"user": "A", "pass": "p"}).ends(VIOLATION)
	attempt(hub, **{"user": "l", "pass": "wrong"}).ends(VIOLATION)
	leaf, a, b = raw_leaf(hub, "l"), client(hub, "A"), client(hub, "B")
	equal((leaf.answer["remote_account"], sorted(relevant(leaf.first))), ("A", ["LS+ help", "LS+ old"]))
	true(b"LS+" not in attempt(hub, **{"user": "l", "pass": "p"}).until_eof(), "only one leaf node is admitted")
	a.sub("local", "q")
	b.sub("help")
	a.flush()
	b.flush()
	forged = 'Nats-Request-Info: {"acc":"S"}'
	leaf.tell('INFO {"remote_account":"S","headers":true}', "LS+ r", "LS+ news", hmsg("help r", forged),
	          hmsg("old r", forged))
	request = b.msg()
	for header in (request.header, a.msg().header):
		equal(re.findall(rb'"acc":"(\w)"', header), [b"A"])
	b.pub(request.reply, "done")
	b.pub("news")
	b.flush()
	equal(sorted(leaf.tell("LS+ third", "LS+ fourth")),
	      ["-ERR 'maximum subscriptions exceeded'", "LMSG news 0", "LMSG r 4", "done"])
	leaf.tell("LS- third")
	reload(hub, sharing("new"))
	leaf.tell("LMSG new 0", "")
	equal(a.msg().subject, "local")


@test(config=listener() + "mappings { old: x }")
def reloaded_mappings_are_announced(hub):
	leaf = raw_leaf(hub)
	reload(hub, listener() + "mappings { new: x }")
	equal(sorted(leaf.tell()), ["LS+ new", "LS- old"])


@test(config=listener() + accounts("A") + "max_connections: 2", http=True)
def monitoring_and_events(hub):
	system = client(hub, "S")
	system.sub("$SYS.ACCOUNT.A.*")
	system.flush()
	leaf = raw_leaf(hub, "A", name="edge")
	equal(json.loads(system.msg().payload)["client"]["kind"], "Leafnode")
	leaf.tell("LS+ a", "LMSG b 2", "ok")
	cid = leaf.info["client_id"]
	wait_until(lambda: leafs(hub, 1)[0]["in_msgs"], "a counted message")
	(entry,) = leafs(hub, 1)
	equal([entry.get(k) for k in ("id", "name", "account", "is_spoke", "in_bytes", "subscriptions_list", "websocket")],
	      [cid, "edge", "A", False, 2, ["a"], None])
	equal([page(hub, f"leafz?acc={name}")["leafnodes"] for name in "AS"], [1, 0])
	equal(ask(system, "$SYS.REQ.ACCOUNT.A.LEAFZ")["data"]["leafs"][0]["id"], cid)
	varz = page(hub, "varz")
	equal((varz["leafnodes"], varz["connections"], varz["leaf"]["port"], varz["in_msgs"] > 0), (1, 1, port(hub), True))
	equal([c["kind"] for c in page(hub, "connz")["connections"]], ["Client", "Leafnode"])
	equal([page(hub, f"connz?cid={cid}&acc={name}")["num_connections"] for name in "AS"], [1, 0])
	(stat,) = (a for a in page(hub, "accstatz")["account_statz"] if a["acc"] == "A")
	equal((stat["conns"], stat["leafnodes"], stat["total_conns"], stat["received"]["leafs"]),
	      (0, 1, 1, {"msgs": 1, "bytes": 2}))
	if not hub.peer:
		true(re.search(r'\ngnatsd_leafz_conn_in_bytes{.*account="A".*name="edge"} 2\n', metrics(hub)), "a metric")
	equal(page(hub, "accountz?acc=A")["account_detail"]["leafnode_connections"], 1)
	ask(client(hub, "S"), f"$SYS.REQ.SERVER.{varz['server_id']}.KICK", {"cid": cid})
	leaf.until_eof()
	equal(json.loads(system.msg().payload)["reason"], "Kicked")


@test(config=listener('write_deadline: "100ms"'), http=True)
def leaf_that_stops_reading(hub):
	leaf, c = raw_leaf(hub), client(hub)
	leaf.tell("LS+ a")
	for _ in range(24):
		c.pub("a", bytes(1 << 20))
	leafs(hub, 0)
	true(page(hub, "varz")["slow_consumer_stats"]["leafs"] > 0, "counted as a slow leaf node")
	c.silent()


@test(server=False)
def lame_duck():
	above = RawHub()
	with start(block(remote(above), listen=True) + 'lame_duck_grace_period: "400ms"') as hub:
		leaf, dialled, unfinished = raw_leaf(hub), above.accept().greet().admit(), RawLink(port(hub))
		hub.signal(signal.SIGUSR2)
		unfinished.until_eof()
		dialled.close()
		leaf.until_eof()
		equal(hub.process.wait(seconds(20)), 0)
		true(not above.is_dialled(), "no remote is dialled")
		true(re.search("Closing existing clients(.|\n)*Leafnode connection closed: Server Shutdown", hub.log()),
		     "the leaf node stays for the grace period")


@test(server=False)
def user_jwt():
	with start(claims.config(claims.account(claims.A)) + listener()) as hub:
		def login(key):
			leaf = RawLink(port(hub))
			leaf.send('INFO {"nonce":"mine","compression":"off"}\r\n')
			leaf.connect(jwt=claims.user(claims.A, pub={"deny": ["no"]}), sig=key.signature(leaf.info["nonce"]))
			return leaf
		login(claims.OTHER_USER).ends(VIOLATION)
		leaf = login(claims.USER)
		answer = leaf.read_info()
		equal((answer["remote_account"], answer["export"]), (claims.A.public, {"deny": ["no"]}))
		claims.push(hub, claims.account(claims.A, revocations={"*": claims.ISSUED + 1}, iat=claims.ISSUED + 1))
		leaf.until_eof()


@test(config=listener())
def long_interest_follows_the_info(hub):
	c = client(hub)
	c.send("".join(f"SUB s.{i} {i}\r\n" for i in range(20000)))
	c.flush()
	leaf = raw_leaf(hub)
	equal((leaf.answer["connect_info"], len(relevant(leaf.first))), (True, 20000))


@contextlib.contextmanager
def stream_and_leaf(publish):
	with tempfile.TemporaryDirectory() as store, start(limited(publish, f'jetstream {{ store_dir: "{store}" }}')) as hub:
		c = client(hub, "c")
		ask(c, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": ["up.>"], "storage": "memory"})
		yield c, raw_leaf(hub, "l")


@test(server=False, natsd_only=True)
def delivery_is_no_api_request():
	with stream_and_leaf("$JS.API.INFO") as (c, leaf):
		leaf.send(f"LS+ down.r\r\nLMSG $JS.API.INFO {ACK}@$JS.API.STREAM.DELETE.S 0\r\n\r\n"
		          "LMSG $JS.API.INFO down.r 0\r\n\r\n")
		leaf.until(b"LMSG down.r ")
		equal(ask(c, "$JS.API.STREAM.NAMES")["streams"], ["S"])


@test(server=False, natsd_only=True)
def delivery_stores_no_denied_subject():
	with stream_and_leaf("up.mine") as (c, leaf):
		leaf.send(f"LS+ down.r\r\nLMSG up.mine {ACK}@up.other 0\r\n\r\nLMSG up.mine down.r 0\r\n\r\n")
		leaf.until(b"LMSG down.r ")
		equal(ask(c, "$JS.API.STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"], {"up.mine": 2})


@test(config=listener() + accounts("A"), natsd_only=True)
def delivery_is_no_system_request(hub):
	leaf = raw_leaf(hub, "A")
	leaf.send(f"LS+ >\r\nLMSG $SYS.REQ.ACCOUNT.PING.CONNZ {ACK}@$SYS.REQ.ACCOUNT.S.CONNZ 0\r\n\r\n"
	          "LMSG $SYS.REQ.ACCOUNT.PING.CONNZ r 0\r\n\r\n")
	equal(re.findall(rb"MSG \$JS.ACK.*\n.*", leaf.until(b"LMSG r ") + leaf.flush()), [])


@test(config=listener(), natsd_only=True)
def delivery_shows_a_valid_subject(hub):
	c = client(hub)
	c.sub("a")
	c.flush()
	raw_leaf(hub).tell(f"LMSG a {ACK}@b.c 0", "", f"LMSG a {ACK}@b..c 0", "")
	equal([m.subject for m in c.msgs(2)], ["b.c", "a"])


@test(config=limited(), natsd_only=True)
def reply_prefix_grants_no_subscription(hub):
	c, leaf = client(hub, "c"), raw_leaf(hub, "l")
	c.sub("up.a")
	c.flush()
	leaf.tell(f"LMSG up.a {PREFIX}down.secret 0", "", f"LMSG up.a {PREFIX}down.a 0", "")
	for request in c.msgs(2):
		c.pub(request.reply)
	c.flush()
	equal(leaf.tell(), [f"LMSG {PREFIX}down.a 0"])


@test(config=limited(), natsd_only=True)
def is_hub_grants_no_publishing(hub):
	c, leaf = client(hub, "c"), raw_leaf(hub, "l", is_hub=True)
	c.send("SUB other 1\r\nSUB _GR_.> 2\r\nSUB up.a 3\r\n")
	c.flush()
	leaf.tell(hmsg("up.b", "Nats-Trace-Dest: other"), f"LMSG {PREFIX}other 0", "", "LMSG up.a 0", "")
	equal(received(c), [("up.a", "3")])


@test(config=listener() + "authorization { users: [{user: l, password: p, permissions: {publish: {deny: x}}}] }",
      natsd_only=True)
def two_prefixes_hide_no_subject(hub):
	leaf = raw_leaf(hub, "l")
	leaf.send(f"LMSG {PREFIX * 2}x 0\r\n\r\nPING\r\n")
	equal(leaf.line().strip().decode(), f"""-ERR 'Permissions Violation for Publish to "{PREFIX * 2}x"'""")


@test(config=listener(), natsd_only=True)
def reply_is_no_api_request(hub):
	c, leaf = client(hub), raw_leaf(hub)
	c.sub("a")
	c.flush()
	for reply in ("$JS.API.STREAM.DELETE.S", PREFIX + "$JS.hub.API.STREAM.DELETE.S", ACK):
		leaf.tell(f"LMSG a {reply} 0", "")
	equal(c.msg().reply, ACK)


@test(config=listener() + ALONE, http=True, natsd_only=True)
def long_subscription_stays_off_routes(hub):
	route, leaf = peer(hub), raw_leaf(hub)
	leaf.tell("LS+ " + "x" * 65536, "LS+ short")
	true(b"x" * 100 not in route.until(b" short\r\n"), "no line above the limit")


@test(config=listener(), natsd_only=True)
def carriage_return_is_not_passed_on(hub):
	leaf, other = raw_leaf(hub), raw_leaf(hub)
	other.tell("LS+ *")
	leaf.tell("LS+ a\rb", "LMSG a\rb 0", "", "LMSG a r\rs 0", "", "LMSG a 0", "")
	equal(other.tell(), ["LMSG a 0"])


@test(config=listener("authorization { timeout: 60 }"), natsd_only=True)
def large_chunk_before_login(hub):
	for chunk, error in ((b"\0\7\0\0crc.\xff\xff\x7f", "decoded data is too large"),
	                     (b"\1\xff\xff\xff" + bytes(2 << 20), "the chunk with CONNECT is too large")):
		leaf = RawLink(port(hub))
		leaf.send('INFO {"compression":"s2_fast"}\r\n')
		leaf.until(b"\xff\6\0\0")
		with contextlib.suppress(ConnectionError):
			leaf.socket.sendall(b"\xff\6\0\0S2sTwO" + chunk)
		hub.wait_log(error)


@test(config=listener() + ALONE + accounts(A='mappings { in: "$NRG.AE.g" }'), natsd_only=True)
def raft_stays_inside_the_cluster(hub):
	route, leaf = peer(hub), raw_leaf(hub, "A")
	equal(leaf.tell("LS+ >", "LS+ $NRG.>"), [])
	route.send("RS+ A $NRG.AE.g\r\nRS+ A >\r\nRMSG A $NRG.AE.g 0\r\n\r\nRMSG A plain 0\r\n\r\n")
	route.flush()
	equal(leaf.tell(*(f"LMSG {subject} 0\r\n" for subject in ("$NRG.AE.g", PREFIX + "$NRG.AE.g", "in", "plain"))),
	      ["LS+ >", "LMSG plain 0"])
	equal(re.findall(rb"MSG A (\S+)", route.flush()), [b"plain"])


@test(server=False)
def other_servers_count_against_the_limit():
	with start(listener() + ALONE + accounts(A="limits { max_leafnodes: 3 }")) as hub:
		route, links = peer(hub), [raw_leaf(hub, "A") for _ in range(3)]
		report = json.dumps({"server": {"id": "x", "seq": 2}, "acc": "A", "leafnodes": 1})
		route.send(f"RMSG S $SYS.SERVER.ACCOUNT.A.CONNS {len(report)}\r\n{report}\r\n")
		links.pop().ends("maximum account active connections exceeded")
		for link in links:
			link.tell()


@test(config=listener(), natsd_only=True)
def a_loop_costs_the_newer_link(hub):
	old = raw_leaf(hub, cluster="old")
	old.tell("LS+ $LDS.old")
	new = raw_leaf(hub, cluster="new")
	new.send("LS+ $LDS.old\r\n")
	true(b"Loop detected" in new.until_eof(), "it announces what an older link has announced")
	true(b"$LDS.old" not in old.flush(), "the older link does not see the loop")
	new = raw_leaf(hub, cluster="new")
	new.tell("LS+ $LDS.new")
	old.tell("LS+ $LDS.new")
	true(b"Loop detected" in new.until_eof(), "an older link announces what it has announced")
	sibling = raw_leaf(hub, cluster="old")
	sibling.tell("LS+ $LDS.old")
	old.tell()


main()
