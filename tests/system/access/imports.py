#!/usr/bin/env python3
"""Exports and imports.  Checked against nats-server with -s, the model of random_borders too."""

import itertools
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import tempfile
from collections import Counter

from harness import SEED, Server, becomes, equal, main, seconds, server_binary, test, true, wait_until
from harness.operate import reload
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs

WORKERS = (1, 8)


def accounts(**bodies):
	"""Each account has a user of its name."""
	return "accounts: " + json.dumps({name: {"users": [{"user": name, "password": "p"}], **body}
	                                  for name, body in bodies.items()}, indent=1) + "\n"


def stream(account, subject, **more):
	return {"stream": {"account": account, "subject": subject}, **more}


def service(account, subject, **more):
	return {"service": {"account": account, "subject": subject}, **more}


def one_service(share=False, **export):
	return accounts(A={"exports": [{"service": "svc.>", **export}]},
	                B={"imports": [service("A", "svc.*", to="ask.*", share=share)]})


def login(server, user, *filters):
	c = Client(server, {**HEADERS, "user": user, "pass": "p"})
	for entry in filters:
		c.sub(*entry.split())
	c.flush()
	return c


def received(c, *senders):
	"""All that c has got from what the senders published."""
	for sender in senders:
		sender.flush()
	return parse_msgs(c.flush())


def request_info(msg):
	(text,) = re.findall(rb"Nats-Request-Info: (.*)\r", msg.header)
	return json.loads(text)


def detail(server, name):
	return page(server, f"/accountz?natsd=1&acc={name}")["account_detail"]


# ---- configuration ----

CYCLE = accounts(A={"exports": [{"stream": "*"}], "imports": [stream("B", "*")]},
                 B={"exports": [{"stream": "*"}], "imports": [stream("A", "*")]})


def verdict(config):
	with tempfile.TemporaryDirectory() as folder:
		path = pathlib.Path(folder, "a.conf")
		path.write_text(config)
		return subprocess.run([server_binary(), "-t", "-c", path], capture_output=True, text=True,
		                      timeout=seconds(20), check=False).stderr


@test(server=False)
def exports_decide_who_imports():
	position = {"service": "a.*", "account_token_position": 2}
	for export, imports, words in (
		({"service": "a.*"}, [service("A", "a.b")], "is valid"),
		({"service": "a.>"}, [service("A", "a.b.c"), service("A", "a.*")], "is valid"),
		({"service": "a.*"}, [service("A", "a.b.c")], "service import not authorized"),
		({"stream": "a.*"}, [stream("A", "a.>")], "stream import not authorized"),
		({"stream": "a"}, [service("A", "a")], "service import not authorized"),
		({"stream": "a", "accounts": ["B"]}, [stream("A", "a")], "is valid"),
		({"stream": "a", "accounts": ["C"]}, [stream("A", "a")], "not authorized"),
		({"stream": "a", "accounts": ["D"]}, [], '"D" account not defined for stream export'),
		(position, [service("A", "a.B")], "is valid"),
		(position, [service("A", "a.C")], "not authorized"),
		(position, [service("A", "a.*")], "not authorized"),
		({"service": "a.*", "account_token_position": 1}, [], "invalid subject"),
		({"stream": "a"}, [stream("D", "a")], '"D" account not defined for stream import'),
		({"stream": "a"}, [stream("A", "a"), stream("A", "a", to="b")], "stream import already exists"),
		({"service": "*"}, [service("A", "a"), service("A", "b", to="a")], 'uplicate service import subject "a"'),
		({"stream": "a"}, [stream("A", "a", prefix="*")], "prefix can not contain wildcard tokens"),
		({"stream": "*.*"}, [stream("A", "*.*", to="$1")], "not using all of the token wildcard(s)"),
		({"stream": "a"}, [{"stream": {"account": "A"}}], "Expect an account name and a subject"),
		({"stream": "a", "latency": "b"}, [], "Detected latency directive on non-service"),
		({"service": "*", "latency": "b"}, [], "invalid publish subject"),
		({"service": "a", "latency": "b", "response": "stream"}, [], "bad service response type"),
		({"service": "a", "latency": {"subject": "b", "sampling": 101}}, [], "should be 1-100"),
		({"service": "a", "response": "many"}, [], 'Unknown response type: "many"'),
		({"service": "a", "threshold": "soon"}, [], 'parseable time duration, got "soon"'),
		({"service": "{{account-hash-import()}}"}, [], "function is not available in this context"),
	):
		said = verdict(accounts(A={"exports": [export]}, B={"imports": imports}, C={}))
		true(words in said, f"{export} {imports}: {said}")


@test(config=accounts(A={}, B={}))
def cycles_are_refused(server):
	for config in (CYCLE, CYCLE.replace("stream", "service")):
		true("import forms a cycle" in verdict(config), verdict(config))
	reload(server, CYCLE, "import forms a cycle")


@test(config=accounts(A={"exports": [{"stream": "of.{{account-hash()}}"}], "mappings": {"m": "of.{{ Account-Hash() }}"}},
                      B={"imports": [stream("A", "of.{{account-hash-import()}}")]}))
def account_functions(server):
	a, b = login(server, "A"), login(server, "B", ">")
	a.pub("m")
	equal(b.msg().subject, "of.NUmM6cRx")


# ---- streams ----


def one_stream(**more):
	return accounts(A={"exports": [{"stream": ">"}]}, B={"imports": [stream("A", "s.*", **more)]})


@test(workers=WORKERS, config=one_stream())
def queue_group_spans_accounts(server):
	a = login(server, "A")
	members = [login(server, "A", "s.1 q"), login(server, "B", "s.* q"), login(server, "B", "s.1 other")]
	for _ in range(100):
		a.pub("s.1")
	own, importer, other = (len(received(c, a)) for c in members)
	true(own > 0 and importer > 0 and own + importer == other == 100, f"{own} {importer} {other}")


@test(workers=WORKERS, config=accounts(A={"exports": [{"stream": ">"}]}, B={
	"imports": [stream("A", "*", prefix="in")], "default_permissions": {"subscribe": {"deny": "in.secret"}}}))
def denied_under_its_local_subject(server):
	a, b = login(server, "A"), login(server, "B", "in.*", "in.* q")
	a.pub("secret")
	a.pub("public")
	equal([m.subject for m in received(b, a)], ["in.public"] * 2)


@test(workers=WORKERS, config=one_stream(prefix="old"))
def reload_changes_a_stream(server):
	a, b = login(server, "A"), login(server, "B", ">")
	for config, want in ((one_stream(prefix="new"), ["new.s.1"]), (accounts(A={}, B={}), []), (one_stream(), ["s.1"])):
		reload(server, config)
		a.pub("s.1")
		equal([m.subject for m in received(b, a)], want)


@test(workers=(8,), config=one_stream(), natsd_only=True)
def reload_loses_and_doubles_nothing(server):
	a, b = login(server, "A"), login(server, "B", ">")
	for count in range(1, 6):
		server.signal(signal.SIGHUP)
		while server.log().count("Reloaded server configuration") < count:
			a.send("PUB s.1 0\r\n\r\n" * 20)
			equal(len(received(b, a)), 20)


# ---- services ----


@test(workers=WORKERS, config=one_service())
def request_and_one_response(server):
	b = login(server, "B", "inbox")
	b.pub("ask.1", reply="inbox")
	true(b.msg().header.startswith(b"NATS/1.0 503"), "no status 503")
	a = login(server, "A", "svc.*")
	large = b"x" * 100000
	b.hpub("ask.1", b'NATS/1.0\r\nNats-Request-Info: {"acc":"A"}\r\nOwn: 1\r\n\r\n', large, reply="inbox")
	request = a.msg()
	true(re.fullmatch(r"_R_\.\w{6}\.\w{6}", request.reply) and b"Own: 1" in request.header, str(request[:4]))
	equal((request.subject, request.payload, request_info(request)["acc"]), ("svc.1", large, "B"))
	true("user" not in request_info(request), "the user is not shared")
	b.pub(request.reply, "from the wrong account")
	b.flush()
	a.pub(request.reply, "one")
	a.pub(request.reply, "two")
	equal([m.payload for m in received(b, a)], [b"one"])


@test(workers=WORKERS, config=one_service(share=True, response="stream"))
def streamed_responses_outlive_a_reload(server):
	a, b = login(server, "A", "svc.*"), login(server, "B", "inbox")
	b.pub("ask.1", reply="inbox")
	request = a.msg()
	equal(request_info(request)["user"], "B")
	if not server.peer:
		reload(server, one_service(response="stream"))
	for payload in ("one", "two", "", "late"):
		a.pub(request.reply, payload)
	equal([m.payload for m in received(b, a)], [b"one", b"two", b""])


@test(workers=WORKERS, config=accounts(
	A={"exports": [{"service": "a.*.*"}]},
	B={"exports": [{"service": "b.>"}], "imports": [service("A", "a.*.*", to="b.$2.$1")]},
	C={"imports": [service("B", "b.1.2", to="c")]}))
def chain_there_and_back(server):
	a, c = login(server, "A", "a.>", "again"), login(server, "C", "inbox")
	c.pub("c", reply="inbox")
	request = a.msg()
	equal((request.subject, request_info(request)["acc"], request_info(request)["svc"]), ("a.2.1", "C", "B"))
	a.pub(request.reply, "sure?", reply="again")
	c.pub(c.msg().reply, "yes")
	equal(a.msg().payload, b"yes")


@test(workers=WORKERS, config=one_service(), http=True, natsd_only=True)
def mappings_end(server):
	def pending(n):
		becomes(lambda: detail(server, "A")["pending_responses"], n, 10, what=f"{n} mappings")

	a, b = login(server, "A", "svc.*"), login(server, "B", "gone.*", "kept")
	b.send("".join(f"PUB ask.1 kept 0\r\n\r\nPUB ask.1 gone.{n % 50} 0\r\n\r\n" for n in range(2000)))
	requests = a.msgs(4000)
	pending(4000)
	b.unsub(1)
	pending(2000)
	a.send("".join(f"PUB {m.reply} 0\r\n\r\n" for m in requests))
	equal(len(received(b, a)), 2000)
	pending(0)
	reload(server, one_service(threshold="50ms"))
	b.pub("ask.1", reply="kept")
	a.msg()
	pending(0)


@test(config=one_service(), http=True, natsd_only=True)
def shadows_are_listed(server):
	a, b = login(server, "A", "svc.*"), login(server, "B", "ask.1", "other")
	equal(detail(server, "B")["imports"][0]["shadowed_by"], ["ask.1"])
	b.pub("ask.1")
	equal((a.msg().subject, b.msg().subject), ("svc.1", "ask.1"))
	b.unsub(1)
	b.flush()
	equal(detail(server, "B")["imports"][0]["shadowed_by"], [])


@test(config=one_service())
def trace_crosses_only_when_allowed(server):
	a, b = login(server, "A", "svc.*"), login(server, "B", "trace")
	for want in (["in", "si"], ["in", "si", "eg"]):
		b.hpub("ask.1", b"NATS/1.0\r\nNats-Trace-Dest: trace\r\n\r\n")
		equal([event["type"] for event in json.loads(b.msg().payload)["events"]], want)
		equal(b"trace disabled" in a.msg().header, "eg" not in want)
		reload(server, one_service(allow_trace=True))


# ---- latency ----


@test(workers=WORKERS, config=one_service(latency="results"), http=True)
def latency_events(server):
	def event(status):
		got = json.loads(results.msg().payload)
		equal((got["status"], got["requestor"]["acc"]), (status, "B"))
		return got

	results, a, b = login(server, "A", "results"), login(server, "A", "svc.1"), login(server, "B", "inbox")
	b.pub("ask.1", reply="inbox")
	a.pub(a.msg().reply)
	good = event(200)
	true(good["responder"]["user"] == "A" and good["total"] > good["service"] >= 0, str(good))
	if not server.peer:
		figures = detail(server, "A")["exports"][0]["total_latency"]
		true(all(0.85 < figures[p] / good["total"] < 1.15 for p in ("p50", "p90", "p99")), str(figures))
	b.pub("ask.1")
	event(400)
	b.pub("ask.2", reply="inbox")
	event(503)
	b.pub("ask.1", reply="inbox")
	b.unsub(1)
	event(408)


@test(config=one_service(latency="results", threshold="100ms"))
def late_response_is_dropped(server):
	a, b = login(server, "A", "svc.1", "results"), login(server, "B", "inbox")
	b.pub("ask.1", reply="inbox")
	request = a.msg()
	equal(json.loads(a.msg().payload)["status"], 504)
	a.pub(request.reply)
	equal(received(b, a), [])


@test(config=one_service(latency={"subject": "results", "sampling": "headers"}))
def sampled_by_headers(server):
	results, b = login(server, "A", "results"), login(server, "B")
	for key, no, yes in (("Uber-Trace-Id", "a:b:c:2", "a:b:c:3"), ("X-B3-Sampled", "0", "1"),
	                     ("B3", "a-b-0-c", "a-b-1"), ("Traceparent", "0-a-b-00", "0-a-b-01")):
		for value in (no, yes):
			b.hpub("ask.1", f"NATS/1.0\r\n{key.lower()}: {value}\r\nOther: 1\r\n\r\n".encode())
		equal(json.loads(results.msg().payload)["header"], {key: [yes]})


# ---- JetStream ----

JETSTREAM = accounts(
	A={"jetstream": True, "exports": [{"service": "$JS.API.>", "response": "stream"}, {"service": "$JS.ACK.>"},
	                                  {"service": "$JS.FC.>"}, {"service": "in"}, {"stream": "push.>"}]},
	B={"jetstream": True, "imports": [service("A", "$JS.API.>", to="A.API.>"), service("A", "$JS.ACK.S.C.>"),
	                                  service("A", "$JS.FC.>"), service("A", "in"), stream("A", "push.>")]},
	C={"imports": [service("A", "$JS.API.>")]})


def ask(c, subject, **body):
	c.pub(subject, json.dumps(body) if body else "", reply="inbox")
	reply = json.loads(c.msg().payload)
	true("error" not in reply, str(reply))
	return reply


def with_jetstream(function):
	"""The test gets a client of B, which has made A's stream S and stored one message in it."""
	def run(workers):
		with tempfile.TemporaryDirectory() as store, Server(JETSTREAM, workers, ("-js", "-sd", store)) as server:
			b = login(server, "B", "inbox")
			ask(b, "A.API.STREAM.CREATE.S", name="S", subjects=["in"], storage="memory")
			equal(ask(b, "in", n=1)["seq"], 1)
			function(server, b)
	run.__name__ = function.__name__
	return test(workers=(8,), server=False)(run)


def create_consumer(b, **config):
	ask(b, "A.API.CONSUMER.CREATE.S.C", stream_name="S", config={"durable_name": "C", "ack_policy": "explicit", **config})


@with_jetstream
def stream_names_are_by_account(server, b):
	equal(ask(b, "$JS.API.STREAM.CREATE.S", name="S", storage="memory")["state"]["messages"], 0)
	for user in "AC":
		equal(ask(login(server, user, "inbox"), "$JS.API.STREAM.INFO.S")["state"]["messages"], 1)


@with_jetstream
def pull_from_another_account(server, b):
	create_consumer(b)
	puller = login(server, "B", "pulled")
	puller.pub("A.API.CONSUMER.MSG.NEXT.S.C", '{"batch":3}', reply="pulled")
	ask(b, "in", n=2)
	msg = puller.msg()
	equal((msg.subject, msg.header), ("in", b""))
	puller.pub(msg.reply)
	becomes(lambda: ask(b, "A.API.CONSUMER.INFO.S.C")["ack_floor"]["stream_seq"], 1, 10, what="the acknowledgement")
	equal(puller.msg().payload, b'{"n": 2}')
	equal(ask(b, "A.API.CONSUMER.INFO.S.C")["num_waiting"], 1)
	puller.close()
	becomes(lambda: ask(b, "A.API.CONSUMER.INFO.S.C")["num_waiting"], 0, 10, what="the end of the pull")


@with_jetstream
def push_to_another_account(server, b):
	create_consumer(b, deliver_subject="push.C")
	true(not ask(b, "A.API.CONSUMER.INFO.S.C").get("push_bound"), "bound without a subscriber")
	with login(server, "B") as subscriber:
		subscriber.sub("push.C")
		equal(subscriber.msg().subject, "in")
	wait_until(lambda: not ask(b, "A.API.CONSUMER.INFO.S.C").get("push_bound"), "the consumer to notice")


@with_jetstream
def mirror_of_another_account(_, b):
	ask(b, "$JS.API.STREAM.CREATE.M", name="M", storage="memory",
	    mirror={"name": "S", "external": {"api": "A.API", "deliver": "push"}})
	becomes(lambda: ask(b, "$JS.API.STREAM.INFO.M")["state"]["messages"], 1, 10, what="the copy")


@with_jetstream
def reply_subject_makes_no_request(server, b):
	a = login(server, "A", "$JS.API.STREAM.>")
	b.sub("A.API.STREAM.PURGE.S")
	for subject in ("$JS.API.INFO", "A.API.INFO"):
		b.pub(subject, reply="A.API.STREAM.PURGE.S")
		b.msg()
	equal(received(a, b), [])


@test(server=False)
def stream_import_makes_no_request():
	config = accounts(A={"exports": [{"stream": ">"}]}, B={"jetstream": True, "imports": [stream("A", ">")]})
	with tempfile.TemporaryDirectory() as store, Server(config, args=("-js", "-sd", store)) as server:
		a, b = login(server, "A"), login(server, "B", "inbox")
		ask(b, "$JS.API.STREAM.CREATE.S", name="S", storage="memory")
		a.pub("$JS.API.STREAM.DELETE.S")
		a.pub("S", "data")
		a.flush()
		becomes(lambda: ask(b, "$JS.API.STREAM.INFO.S")["state"]["messages"], 1, 10, what="the imported message")


# ---- random borders ----

NAMES = "ABCD"
SUBJECTS = [".".join(tokens) for tokens in itertools.product("xyz", repeat=2)]


def matches(subject, pattern):
	return all(p in ("*", s) for s, p in zip(subject.split("."), pattern.split(".")))


def renamed(subject, source, target):
	stars = iter([s for s, p in zip(subject.split("."), source.split(".")) if p == "*"])
	return ".".join(next(stars) if token == "*" else token for token in target.split("."))


def arrivals(imports, account, subject, published=True):
	"""The model: (account, subject) for each copy of a message."""
	yield account, subject
	for kind, importer, exporter, remote, local in imports:
		if kind is stream and published and exporter == account and matches(subject, remote):
			yield importer, renamed(subject, remote, local)
		if kind is service and importer == account and matches(subject, local):
			yield from arrivals(imports, exporter, renamed(subject, local, remote), False)


def random_filter(rng, wild):
	return ".".join(rng.sample([rng.choice("xyz"), "*" if wild else rng.choice("xyz")], 2))


def random_imports(rng):
	"""Accounts import only from those before them, which leaves no cycle."""
	for (exporter, importer), kind in itertools.product(itertools.combinations(NAMES, 2), (stream, service)):
		if rng.random() < 0.7:
			wild = rng.random() < 0.8
			yield kind, importer, exporter, random_filter(rng, wild), random_filter(rng, wild)


def check_borders(server, imports, denied):
	subscribers = {name: login(server, name, "*.*", f"*.* {name}") for name in NAMES}
	publishers = {name: login(server, name) for name in NAMES}
	plain, queued = Counter(), set()
	for name, subject in itertools.product(NAMES, SUBJECTS):
		publishers[name].pub(subject, name + subject)
		for account, local in arrivals(imports, name, subject):
			if not matches(local, denied[account]):
				plain[account, local, name + subject] += 1
				queued.add((account, name + subject))
	got = [(m.sid, name, m.subject, m.payload.decode()) for name, c in subscribers.items()
	       for m in received(c, *publishers.values())]
	equal(Counter(row[1:] for row in got if row[0] == "1"), plain)
	equal({(name, payload) for sid, name, _, payload in got if sid == "2"}, queued)


@test(workers=WORKERS, server=False)
def random_borders(workers):
	rng = random.Random(SEED)
	for _ in range(int(os.environ.get("NATSD_ROUNDS", "5"))):
		imports = list(random_imports(rng))
		denied = {name: random_filter(rng, rng.random() < 0.5) for name in NAMES}
		config = accounts(**{name: {
			"exports": [{"stream": ">"}, {"service": ">"}],
			"imports": [kind(exporter, remote, to=local) for kind, importer, exporter, remote, local in imports
			            if importer == name],
			"default_permissions": {"subscribe": {"deny": denied[name]}}} for name in NAMES})
		with Server(config, workers) as server:
			check_borders(server, imports, denied)


@test(config=one_service(latency="results"))
def a_reload_ends_latency_tracking(server):
	results, b = login(server, "A", "results"), login(server, "B")
	b.pub("ask.1")
	results.msg()
	reload(server, one_service())
	b.pub("ask.1")
	equal(received(results, b), [])


main()
