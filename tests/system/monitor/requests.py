#!/usr/bin/env python3
"""Requests on the system account, and events; a number in a name is an item of tests/conformance/monitoring-events.tsv.  What each
answer holds is compared with nats-server in tests/diff/scenarios/15_requests.txt."""

import gzip
import json
import re
import signal

from harness import becomes, equal, main, test, true
from harness.wire import HEADERS, Client

CONFIG = """
server_name: one
server_tags: [blue, two]
accounts {
	SYS { users: [ { user: sys, password: pw } ] }
	A { users: [ { user: a, password: pw }, { user: poor, password: pw, permissions: { publish: { deny: "$SYS.>" }, subscribe: ">" } } ] }
	B { users: [ { user: b, password: pw } ] }
}
system_account: SYS
"""
SERVICES = ("IDZ", "STATSZ", "VARZ", "SUBSZ", "CONNZ", "ROUTEZ", "GATEWAYZ", "LEAFZ", "ACCOUNTZ", "JSZ", "HEALTHZ", "PROFILEZ",
            "EXPVARZ", "IPQUEUESZ", "RAFTZ")


class Asker(Client):
	"""A client that asks one thing after the other."""

	def __init__(self, server, user=None, **more):
		who = {"user": user, "pass": "pw"} if user else {}
		super().__init__(server, {**HEADERS, **who, **more})
		self.sub("_INBOX.>", sid="inbox")
		self.flush()
		self.asked = 0

	@property
	def cid(self):
		return self.info["client_id"]

	def post(self, subject, body="", header=None):
		self.asked += 1
		reply = "_INBOX.%d" % self.asked
		if header is None:
			self.pub(subject, body, reply)
		else:
			self.hpub(subject, b"NATS/1.0\r\n%s\r\n\r\n" % header, body.encode(), reply)
		return reply

	def ask(self, subject, body="", header=None):
		"""The answer's (headers, payload)."""
		reply = self.post(subject, body, header)
		message = self.msg()
		equal(message.subject, reply)
		return message.header, message.payload

	def json(self, subject, body=""):
		return json.loads(self.ask(subject, body)[1])


def server_id(c):
	return c.json("$SYS.REQ.SERVER.PING.IDZ")["id"]


@test(workers=(1, 2, 8), config=CONFIG)
def whom_it_is_for_39(server):
	c = Asker(server, "sys")
	own = server_id(c)
	for service in SERVICES:
		for whom in ("PING", own):
			answer = c.json("$SYS.REQ.SERVER.%s.%s" % (whom, service))
			true("error" not in answer, "%s %s: %r" % (whom, service, answer))
		header, body = c.ask("$SYS.REQ.SERVER.%s.%s" % ("N" * 56, service))
		true(b"503" in header and body == b"", "a wrong id: %r" % header)


@test(workers=(1, 2), config=CONFIG)
def from_other_accounts_40(server):
	c = Asker(server, "a")
	for service in SERVICES:
		if service != "CONNZ":
			true(b"503" in c.ask("$SYS.REQ.SERVER.PING." + service)[0], service)
	for subject in ("$SYS.REQ.SERVER.PING", "$SYS.REQ.ACCOUNT.A.CONNZ", "$SYS.REQ.ACCOUNT.B.CONNZ", "$SYS.DEBUG.SUBSCRIBERS"):
		true(b"503" in c.ask(subject)[0], subject)


@test(workers=(1, 2), config=CONFIG)
def ping_41(server):
	answer = Asker(server, "sys").json("$SYS.REQ.SERVER.PING")
	equal(list(answer), ["server", "statsz"])
	equal(answer["statsz"]["connections"], 1)


@test(workers=(1, 2, 8), config=CONFIG)
def ping_for_everybody_42(server):
	"""Who asks without a reply subject makes the server tell all who listen: more often than it does by itself."""
	c, other = Asker(server, "sys"), Asker(server, "sys")
	own = server_id(c)
	other.sub("$SYS.SERVER.%s.STATSZ" % own, sid="s")
	other.flush()
	for _ in range(20):
		c.pub("$SYS.REQ.SERVER.PING")
	for _ in range(20):
		other.until(b'"statsz":')


@test(workers=(1, 2), config=CONFIG)
def filters_45(server):
	c = Asker(server, "sys")
	for body in ("{}", '{"server_name":"n"}', '{"server_name":"one","exact_match":true}', '{"host":"127.0"}', '{"tags":["Blue "]}',
	             '{"tags":["blue","two"]}', '{"domain":""}', '{"SERVER_NAME":"one","unknown":1}'):
		equal(c.json("$SYS.REQ.SERVER.PING.HEALTHZ", body)["data"]["status"], "ok", body)
	# Silence is known by the answer to what was asked behind it.
	for body in ('{"server_name":"two"}', '{"server_name":"on","exact_match":true}', '{"host":"9"}', '{"tags":["blue","red"]}',
	             '{"domain":"d"}', '{"cluster":"c"}'):
		c.post("$SYS.REQ.SERVER.PING.HEALTHZ", body)
		server_id(c)


@test(workers=(1, 2), config=CONFIG)
def refused_46(server):
	c = Asker(server, "sys")
	for body in ("{", "[1]", '{"cid":"x"}'):
		answer = c.json("$SYS.REQ.SERVER.PING.CONNZ", body)
		equal((list(answer), answer["error"]["code"]), (["server", "error"], 400), body)
	answer = c.json("$SYS.REQ.SERVER.PING.CONNZ", '{"sort":"x"}')
	equal((answer["data"], answer["error"]["code"]), (None, 500))


@test(workers=(1, 2), config=CONFIG)
def encodings_47(server):
	c = Asker(server, "sys")
	header, body = c.ask("$SYS.REQ.SERVER.PING.VARZ", "", b"Accept-Encoding: s2")
	equal((header, body[:10]), (b"NATS/1.0\r\nContent-Encoding: snappy\r\n\r\n", bytes.fromhex("ff060000734e61507059")))
	header, body = c.ask("$SYS.REQ.SERVER.PING.VARZ", "", b"Accept-Encoding: gzip, br")
	equal(header, b"NATS/1.0\r\nContent-Encoding: gzip\r\n\r\n")
	equal(json.loads(gzip.decompress(body))["data"]["server_name"], "one")
	header, body = c.ask("$SYS.REQ.SERVER.PING.VARZ", "", b"Accept-Encoding: br")
	equal(header, b"NATS/1.0\r\nContent-Encoding: identity\r\n\r\n")
	equal(json.loads(body)["data"]["server_name"], "one")
	header, body = c.ask("$SYS.REQ.SERVER.PING.CONNZ", '{"sort":"x"}', b"Accept-Encoding: gzip")
	equal((header, json.loads(body)["error"]["code"]), (b"", 500))


@test(workers=(1, 2, 8), config=CONFIG)
def kick_48(server):
	c, victim, other = Asker(server, "sys"), Asker(server, "a"), Asker(server, "a")
	kick = "$SYS.REQ.SERVER.%s.KICK" % server_id(c)
	equal(c.json(kick, '{"cid":999999}')["error"], {"code": 500, "description": "no such client or leafnode id"})
	c.post(kick)  # nobody is named: there is no answer, which would come before the next one
	equal(list(c.json(kick, '{"cid":%d}' % victim.cid)), ["server"])
	equal(victim.until_eof(), b"")
	closed = c.json("$SYS.REQ.SERVER.PING.CONNZ", '{"state":1}')["data"]["connections"]
	equal([(k["cid"], k["reason"]) for k in closed], [(victim.cid, "Kicked")])
	other.flush()


@test(workers=(1, 2, 8), config=CONFIG)
def lame_duck_for_one_49(server):
	c, told, other = Asker(server, "sys"), Asker(server, "a", protocol=1), Asker(server, "a", protocol=1)
	old = Asker(server, "a")
	lame = "$SYS.REQ.SERVER.%s.LDM" % server_id(c)
	equal(list(c.json(lame, '{"cid":%d}' % told.cid)), ["server"])
	true(b'"ldm":true' in told.flush(), "it is told")
	true(b'"ldm"' not in other.flush(), "another one is not")
	equal(c.json(lame, '{"cid":999999}')["error"]["description"], "no such client id")
	true("does not support" in c.json(lame, '{"cid":%d}' % old.cid)["error"]["description"], "of protocol 0")


@test(workers=(1, 2), config=CONFIG)
def reload_50(server):
	"""Also item 29 of config.tsv."""
	c = Asker(server, "sys")
	reload = "$SYS.REQ.SERVER.%s.RELOAD" % server_id(c)
	server.configure(CONFIG.replace("blue", "green"))
	c.pub(reload)  # nobody would hear of it: nothing is done
	equal(c.json("$SYS.REQ.SERVER.PING.VARZ")["data"]["tags"], ["blue", "two"])
	equal(list(c.json(reload)), ["server"])
	equal(c.json("$SYS.REQ.SERVER.PING.VARZ")["data"]["tags"], ["green", "two"])
	server.configure(CONFIG + "max_payload: small\n")
	error = c.json(reload)["error"]
	equal(error["code"], 500)
	true("interface conversion: interface {} is string, not int64" in error["description"], error)
	server.configure(CONFIG)
	equal(list(c.json(reload)), ["server"])


@test(workers=(1, 2, 8), config=CONFIG)
def user_info_58(server):
	for user, account in (("sys", "SYS"), ("a", "A"), ("b", "B")):
		c = Asker(server, user)
		equal(c.json("$SYS.REQ.USER.INFO")["data"], {"user": user, "account": account, "account_name": account})
	poor = Asker(server, "poor")
	poor.post("$SYS.REQ.USER.INFO")
	poor.until(b"-ERR 'Permissions Violation for Publish to \"$SYS.REQ.USER.INFO\"'\r\n")


@test(workers=(1, 2, 8), config=CONFIG)
def own_connections_59_72(server):
	a, b = Asker(server, "a", name="of a"), Asker(server, "b", name="of b")
	for subject in ("$SYS.REQ.ACCOUNT.PING.CONNZ", "$SYS.REQ.SERVER.PING.CONNZ"):
		for body in ("", '{"acc":"B"}', '{"acc":"SYS","auth":true}'):
			data = a.json(subject, body)["data"]
			equal(([k["name"] for k in data["connections"]], data["total"]), (["of a"], 1), body)
		equal(a.json(subject, '{"cid":%d}' % b.cid)["data"]["connections"], [])
	stats = a.json("$SYS.REQ.ACCOUNT.PING.STATZ", '{"accounts":["B","SYS"]}')["data"]["account_statz"]
	equal([s["acc"] for s in stats], ["A"])


@test(workers=(1, 2, 8), config=CONFIG)
def subscribers_61(server):
	c, other = Asker(server, "sys"), Asker(server, "sys")
	for subject, queue in (("foo.bar", None), ("foo.*", "q"), ("foo.bar", "q"), ("foo.bar", "r")):
		other.sub(subject, queue)
	other.flush()
	for body, count in (("foo.bar", b"4"), ("foo.bar q", b"2"), ("foo.bar s", b"0"), ("foo.>", b"4"), ("foo.> r", b"1"), ("x", b"0")):
		equal(c.ask("$SYS.DEBUG.SUBSCRIBERS", body)[1], count, body)


@test(workers=(1, 2), http=True, config=CONFIG.replace("system_account: SYS", "no_system_account: true"))
def without_system_account_64(server):
	c = Asker(server, "sys")
	for subject in ("$SYS.REQ.SERVER.PING", "$SYS.REQ.SERVER.PING.VARZ", "$SYS.REQ.USER.INFO", "$SYS.REQ.ACCOUNT.PING.CONNZ"):
		true(b"503" in c.ask(subject)[0], subject)


@test(workers=(1, 2), config=CONFIG)
def profile_67(server):
	data = Asker(server, "sys").json("$SYS.REQ.SERVER.PING.PROFILEZ")["data"]
	equal(data, {"profile": None, "error": "Profile name not specified"})


@test(workers=(1, 2), config=CONFIG)
def filter_needs_account_70(server):
	error = Asker(server, "sys").json("$SYS.REQ.SERVER.PING.CONNZ", '{"filter_subject":"foo"}')["error"]
	equal(error, {"code": 500, "description": "filter by subject only valid with account filtering"})


@test(workers=(1, 2), natsd_only=True, config=CONFIG)
def bounds(server):
	"""A request of more than 64 KiB is refused, and a flood of them is answered as far as it goes; nothing is lost of
	what others do."""
	c, flood = Asker(server, "sys"), Asker(server, "a")
	true(b"503" in c.ask("$SYS.REQ.SERVER.PING.VARZ", " " * 65537)[0], "too large")
	for _ in range(3000):
		flood.post("$SYS.REQ.ACCOUNT.PING.CONNZ", " " * 100)
	answered = sum(b"503" not in flood.msg(60).header for _ in range(3000))
	true(answered >= 1024, "%d answers" % answered)
	equal(c.json("$SYS.REQ.SERVER.PING")["statsz"]["connections"], 2)


# ---- what the server tells unasked ----


def event(c, subject):
	message = c.msg()
	equal(message.subject, subject)
	return json.loads(message.payload)


@test(workers=(1, 2, 8), config=CONFIG)
def comes_and_goes_51(server):
	c = Asker(server, "sys")
	c.sub("$SYS.ACCOUNT.A.CONNECT")
	c.sub("$SYS.ACCOUNT.A.DISCONNECT")
	c.flush()
	for _ in range(3):
		with Asker(server, "a", name="of a") as a:
			said = event(c, "$SYS.ACCOUNT.A.CONNECT")["client"]
			equal((said["id"], said["user"], said["acc"], said["name"]), (a.cid, "a", "A", "of a"))
			a.pub("foo", "hello")
			a.flush()
		said = event(c, "$SYS.ACCOUNT.A.DISCONNECT")
		equal((said["client"]["id"], said["reason"], said["sent"], said["received"]),
		      (a.cid, "Client Closed", {"msgs": 1, "bytes": 5}, {"msgs": 0, "bytes": 0}))


@test(workers=(1, 2, 8), config=CONFIG)
def refused_52(server):
	c = Asker(server, "sys")
	subject = "$SYS.SERVER.%s.CLIENT.AUTH.ERR" % server_id(c)
	c.sub(subject)
	c.flush()
	for _ in range(2):
		Client(server, {"user": "a", "pass": "no"}).until_eof()
		said = event(c, subject)
		equal((said["reason"], said["client"]["user"]), ("Authentication Failure", "a"))
	equal(c.flush(), b"", "one for each")


@test(workers=(1, 2, 8), config="authorization { users: [ { user: joe, password: pw } ] }\n")
def refused_in_its_account_52(server):
	c = Asker(server, "joe")
	c.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR")
	c.flush()
	Client(server, {"user": "joe", "pass": "no"}).until_eof()
	equal(event(c, "$SYS.ACCOUNT.CLIENT.AUTH.ERR")["client"]["acc"], "$G")


@test(workers=(1, 2), config=CONFIG)
def told_again_66(server):
	"""Who stays after a reload that changed users is told again."""
	c, a = Asker(server, "sys"), Asker(server, "a")
	c.sub("$SYS.ACCOUNT.A.CONNECT")
	c.flush()
	server.configure(CONFIG.replace("user: b,", "user: bea,"))
	server.signal(signal.SIGHUP)
	equal(event(c, "$SYS.ACCOUNT.A.CONNECT")["client"]["id"], a.cid)


@test(workers=(1, 2, 8), config=CONFIG)
def figures_unasked_44(server):
	c = Asker(server, "sys")
	c.sub("$SYS.SERVER.*.STATSZ")
	before = 0
	for _ in range(2):
		message = c.msg(12)
		data = json.loads(message.payload)
		equal((message.subject, data["statsz"]["connections"]), ("$SYS.SERVER.%s.STATSZ" % data["server"]["id"], 1))
		true(data["server"]["seq"] > before, "the number of the message")
		before = data["server"]["seq"]


@test(workers=(1, 2, 8), config=CONFIG + 'lame_duck_grace_period: "2s"\n')
def lame_duck_57(server):
	"""It is told, and the server says nothing more of itself."""
	c = Asker(server, "sys")
	c.sub("$SYS.SERVER.>")
	c.flush()
	server.signal(signal.SIGUSR2)
	c.until(b".LAMEDUCK ")
	true(b".STATSZ" not in c.until_eof(), "figures of a lame duck")


@test(workers=(1, 2, 8), natsd_only=True, config=CONFIG)
def trace_of_one_client_5_7(server):
	"""Capability 5.7: only its lines stand in the log, its deliveries with subject, connection and size."""
	c, traced, other = Asker(server, "sys"), Asker(server, "a"), Asker(server, "a")
	trace = "$SYS.REQ.SERVER.%s.NATSD.TRACE" % server_id(c)
	for one in (traced, other):
		one.sub("news", sid="n")
		one.flush()
	equal(list(c.json(trace, '{"cid":%d,"trace":true}' % traced.cid)), ["server"])
	other.pub("news", "hello")
	for one in (traced, other):
		one.until(b"hello\r\n")
	line = "cid:%d - \"A/user:a\" - ->> [MSG news n 5]" % traced.cid
	server.wait_log(line)
	equal(list(c.json(trace, '{"cid":%d,"trace":false}' % traced.cid)), ["server"])
	other.pub("news", "again")
	for one in (traced, other):
		one.until(b"again\r\n")
	traced.flush()
	cids = set(re.findall(r"\[TRC\].* - cid:(\d+) - ", server.settled_log()))
	equal((cids, server.log().count(line)), ({str(traced.cid)}, 1))
	equal(c.json(trace, '{"cid":999999,"trace":true}')["error"]["description"], "no such client id")


@test(workers=(1, 2), natsd_only=True, config=CONFIG)
def trace_ends_with_its_client_5_7(server):
	c, traced = Asker(server, "sys"), Asker(server, "a")
	c.json("$SYS.REQ.SERVER.%s.NATSD.TRACE" % server_id(c), '{"cid":%d,"trace":true}' % traced.cid)
	traced.flush()
	server.wait_log("cid:%d - \"A/user:a\" - <<- [PING]" % traced.cid)
	traced.close()
	becomes(lambda: c.json("$SYS.REQ.ACCOUNT.A.CONNZ")["data"]["total"], 0, 10, what="its end")
	before = server.settled_log().count("[TRC]")
	c.flush()
	Asker(server, "a").flush()
	equal(server.settled_log().count("[TRC]"), before)


main()
