#!/usr/bin/env python3
"""Small rules of the protocol and the command line.  Checked against nats-server with -s."""

import base64
import json
import os
import pathlib
import signal
import subprocess
import tempfile

from harness import Server, becomes, claims, equal, main, seconds, server_binary, test, true
from harness.jetstream import JetStream
from harness.operate import reload
from harness.web import page
from harness.wire import HEADERS, QUIET, Client

USERS = """authorization { users: [
	{ user: allow, password: p, permissions: { subscribe: "foo.*" } }
	{ user: deny, password: p, permissions: { subscribe: { deny: "foo.*" } } }
] }"""
LAME = "lame_duck_duration: '2m', lame_duck_grace_period: '1m'"


def login(server, user):
	return Client(server, {**QUIET, "user": user, "pass": "p"})


@test(config=USERS)
def permission_covers_the_whole_filter(server):
	with login(server, "allow") as allow, login(server, "deny") as deny:
		allow.sub("foo.>")
		allow.expect_err('Permissions Violation for Subscription to "foo.>"')
		deny.sub("foo.>")
		deny.pub("foo.a", "filtered")
		deny.pub("foo.a.b", "delivered")
		equal(deny.msg().payload, b"delivered")


@test()
def reply_under_js_is_refused(server):
	with Client(server, QUIET) as c:
		c.pub("a", reply="$JS.API.STREAM.DELETE.S")
		c.expect_err('Permissions Violation for Publish with Reply of "$JS.API.STREAM.DELETE.S"')


@test(config="accounts { $SYS { users: [{ user: sys, password: p }] } }")
def event_has_single_spaces(server):
	with login(server, "sys") as c:
		c.sub("$SYS.ACCOUNT.*.DISCONNECT")
		c.flush()
		with login(server, "sys") as other:
			other.flush()
		c.expect_re(rb"MSG \S+ 1 \d+\r\n")


@test(config="max_connect_line: 8192")
def connect_has_its_own_line_limit(server):
	with Client(server, dict(QUIET, name="n" * 5000)) as c:
		c.flush()
		c.sub("s" * 5000)
		c.expect_err("maximum control line exceeded")
	with Client(server, dict(QUIET, name="n" * 8192)) as c:
		c.expect_err("maximum control line exceeded")


@test(config="max_control_line: 2000", http=True)
def varz_shows_connect_line_and_algorithms(server):
	varz = page(server, "/varz")
	equal([varz["max_connect_line"], varz["key_algorithms"], varz.get("allowed_algorithms")],
	      [2000, ["ed25519"], None])
	server.configure("allowed_algorithms: [ED25519]")
	server.signal(signal.SIGHUP)
	server.wait_log("Reloaded server configuration")
	equal(page(server, "/varz")["allowed_algorithms"], ["ed25519", "ed25519-nkey"])
	server.wait_log('Expanded allowed_algorithms "ed25519" to also include "ed25519-nkey"')


@test(workers=(2,), config=USERS, http=True)
def pages_of_lists_fit_together(server):
	clients = [login(server, user) for user in ("allow", "deny", "allow")]
	for c in clients:
		c.send("SUB foo.a b\r\nSUB foo.a a\r\nPING\r\n")
		c.until(b"PONG\r\n")
	cids = [c.info["client_id"] for c in clients]
	equal([page(server, "/connz?" + query)["total"] for query in ("user=allow", f"cid={cids[0]}")], [2, 1])
	equal([page(server, f"/connz?sort=msgs_to&limit=1&offset={i}")["connections"][0]["cid"] for i in range(3)],
	      cids[::-1])
	equal([(s["cid"], s["sid"]) for s in page(server, "/subsz?subs=1&test=foo.a")["subscriptions_list"]],
	      [(cid, sid) for cid in cids[::2] for sid in "ab"])


@test(workers=(2,), server=False)
def trace_into_a_stream(workers):
	def trace(more):
		c.hpub("in", f"NATS/1.0\r\nNats-Trace-Dest: inbox\r\n{more}\r\n\r\n".encode())
		ingress, stream = json.loads(c.msg().payload)["events"]
		equal((ingress["kind"], stream["type"], stream["stream"]), (0, "js", "S"))
		return stream.get("subject"), stream.get("error")

	with tempfile.TemporaryDirectory() as store, Server("", workers, ("-js", "-sd", store)) as server:
		js, c = JetStream(server), Client(server, HEADERS)
		c.sub("inbox")
		js.stream(subjects=["in"], storage="memory", subject_transform={"src": "in", "dest": "kept"})
		equal(trace("Nats-Trace-Only: true"), ("kept", None))
		equal(trace("Nats-Msg-Id: 1"), ("kept", None))
		equal(trace("Nats-Msg-Id: 1"), (None, "msgid is duplicate"))
		equal(trace("Nats-Expected-Stream: T"), (None, "expected stream does not match"))
		stored = js.api("STREAM.MSG.GET.S", {"last_by_subj": "kept"})["message"]
		equal((stored["seq"], b"trace disabled" in base64.b64decode(stored["hdrs"])), (1, True))


def ask(c, verb, **body):
	"""With the one inbox that the user may have."""
	c.pub("$JS.API." + verb, json.dumps(body) if body else "", reply="inbox")
	return json.loads(c.msg().payload)


@test(server=False)
def internal_sources_need_no_permission():
	"""The only connection that the account may have can use none of the subjects of the mirror and the event."""
	config = """accounts { A { jetstream: on, limits { max_conn: 1, max_subs: 2 }, users: [{ user: a, password: p,
		permissions { publish: ["$JS.API.STREAM.>", S], subscribe: [inbox, "$JS.EVENT.>"] } }] } }"""
	with tempfile.TemporaryDirectory() as store, Server(config, args=("-js", "-sd", store)) as server:
		c = login(server, "a")
		c.sub("inbox")
		ask(c, "STREAM.CREATE.S", name="S", storage="memory")
		c.pub("S", "data")
		ask(c, "STREAM.CREATE.M", name="M", storage="memory", mirror={"name": "S"})
		becomes(lambda: ask(c, "STREAM.INFO.M")["state"]["messages"], 1, 10, what="the copy")
		c.sub("$JS.EVENT.ADVISORY.STREAM.DELETED.M")
		c.pub("$JS.API.STREAM.DELETE.M", reply="nobody")
		equal(json.loads(c.msg().payload)["action"], "delete")


@test(config=LAME, natsd_only=True)
def term_right_after_lame_duck(server):
	with Client(server, QUIET) as c:
		c.flush()
		for number in (signal.SIGSTOP, signal.SIGUSR2, signal.SIGTERM, signal.SIGCONT):
			server.signal(number)
		server.wait_log("Entering lame duck mode")
		server.signal(signal.SIGUSR1)
		server.wait_log("File log re-opened")
		c.flush()
		true("Initiating Shutdown" not in server.log(), "the server is shutting down")
		server.signal(signal.SIGINT)
		c.expect_eof()


@test(server=False)
def reload_is_tested():
	with tempfile.TemporaryDirectory() as folder:
		old, new = pathlib.Path(folder, "old.conf"), pathlib.Path(folder, "new.conf")
		old.write_text("debug: false\n")
		for flags, text, status, words in (
			(["-t"], "debug: true", 0, "new.conf can be reloaded"),
			(["-t"], "max_subs: 1", 3, "config reload not supported for MaxSubs"),
			(["-t"], "nonsense: 1", 1, "unknown field"),
			(["-t"], "allowed_algorithms: []", 1, "cannot be empty"),
			(["-t"], "allowed_algorithms: [ml-dsa-44]", 1, 'unsupported algorithm "ml-dsa-44"'),
			([], "debug: true", 1, "only be used together with -t"),
		):
			new.write_text(text + "\n")
			done = subprocess.run([server_binary(), *flags, "-c", old, "--test_reload", new],
			                      capture_output=True, text=True, timeout=seconds(20), check=False)
			equal((done.returncode, words in done.stderr), (status, True), done.stderr)


@test(server=False)
def case_of_keys():
	for text in ("PORT: 4333", "OCSP { mode: never }"):
		equal(claims.rejection(text), "")
	for text, why in (("ocsp { MODE: never }", "unsupported field"),
	                  (claims.config(resolver='{ type: full, DIR: "jwt" }'), "dir has no value")):
		true(why in claims.rejection(text), text)
	for key, account in (("system_account", "S"), ("SYSTEM_ACCOUNT", "$SYS")):
		with Server(f"accounts {{ S {{}} }}\n{key}: S\n", http=True) as server:
			equal(page(server, "/varz")["system_account"], account)


@test(server=False, natsd_only=True)
def reload_during_a_long_start():
	with tempfile.TemporaryDirectory() as store, Server(args=("-js", "-sd", store), start=False) as server:
		server.start(wait=False)
		js = server.role("js")
		os.kill(js, signal.SIGSTOP)
		server.configure("max_payload: 1234")
		server.signal(signal.SIGHUP)
		os.kill(js, signal.SIGCONT)
		server.wait_ready()
		server.wait_log("Reloaded server configuration")
		true("Server is ready" in server.log().split("Reloaded")[0], "ready first")
		equal(Client(server).info["max_payload"], 1234)


@test(server=False)
def reload_of_jetstream_tuning():
	def config(more=""):
		return f'jetstream {{ store_dir: "{store}"\n{more}\n}}'
	with tempfile.TemporaryDirectory() as store, Server(config()) as server:
		reload(server, config("meta_compact: 100, limits { max_ack_pending: 5 }"))
		server.wait_log("Reloaded: JetStream limits")
		server.configure(config("max_concurrent_io: 8"))
		server.signal(signal.SIGHUP)
		server.wait_log("Failed to reload")


main()
