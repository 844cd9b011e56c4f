#!/usr/bin/env python3
"""--signal reload-plan predicts what the reload then does."""

import contextlib
import json
import os
import random
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from harness import (
	SEED,
	Server,
	becomes,
	build_dir,
	claims,
	equal,
	main,
	seconds,
	test,
	true,
	volatile_disk,
	wait_until,
)
from harness.jetstream import JetStream, has, settings
from harness.operate import JS, contains, reload, run
from harness.option_samples import OWN_VALUES, TLS, TRUST, USERS, VALUES, configuration, rows
from harness.web import page
from harness.wire import Client

STATUS = {"live": 0, "fails": 1, "restarts_jetstream": 2, "needs_restart": 3}
SET_BY_FLAGS = ("host", "port", "logfile", "log_file", "ports_file_dir") # of the harness
SECRET = "hunter2"


def ask(server, request):
	done = subprocess.run([server.binary, "--signal", f"{request}={server.pid}"], capture_output=True, text=True, check=False,
	                      timeout=seconds(60))
	equal(done.stderr, "")
	true(SECRET not in done.stdout, f"a secret is in the plan:\n{done.stdout}")
	return done.returncode, done.stdout


def plan(server, config=None):
	if config is not None:
		server.configure(config)
	status, text = ask(server, "reload-plan-json")
	found = json.loads(text)
	equal(status, STATUS[found["outcome"]])
	return found


def plan_after_rotation(server, config):
	def found():
		result = plan(server, config)
		return "key rotation" not in result.get("error", "") and result
	return wait_until(found, "the end of a key rotation", 60)


def listed(found):
	return [(c["setting"], c["edit"], c.get("line"), c["effect"]) for c in found["changes"]]


def outcome_of_reload(server):
	before = server.roles().get("js")
	status, output = run(server, "--signal", f"reload-wait={server.pid}")
	if status != 0:
		return "needs_restart" if "config reload not supported" in output or "config reload does not" in output else "fails"
	return "live" if server.roles().get("js") == before else "restarts_jetstream"


def compare_options(base, chosen):
	"""The system's log is not the test's, so the options for it are left out; so are key files."""
	wrong = []
	with Server(configuration(base)) as server, socket.socket() as unused:
		unused.bind(("127.0.0.1", 0))
		own = OWN_VALUES | {"cluster.routes": (None, [f"nats://u:{SECRET}@127.0.0.1:{unused.getsockname()[1]}"])}
		for kind, key, _ in rows():
			if not chosen(key) or "syslog" in key or key.endswith("key_file") or key in SET_BY_FLAGS:
				continue
			is_secret = key.endswith(("pass", "password", "token", ".key", "prev_key"))
			values = (SECRET, SECRET) if is_secret else own.get(key, VALUES[kind])
			value = not values[1] if kind == "BOOL" and plan(server, configuration(base | {key: True}))["changes"] == [] else values[1]
			found = plan_after_rotation(server, configuration(base | {key: value}))
			done = outcome_of_reload(server)
			worst = max((c["effect"] for c in found["changes"] if "line" in c), key=STATUS.get, default=None)
			if found["outcome"] != done or (done != "fails" and worst != done):
				wrong.append((key, done, found))
			if done in ("live", "restarts_jetstream"):
				if key == "jetstream.key": # only a start decrypts
					server.configure(configuration(base | {"jetstream.prev_key": value}))
					server.stop()
					server.start()
				predicted = plan_after_rotation(server, configuration(base))["outcome"]
				equal(predicted, outcome_of_reload(server), f"the way back from {key}")
	equal(wrong, [])


LOOPBACK = {"host": "127.0.0.1", "port": -1}


def is_of_links(key):
	return key.startswith(("cluster.", "gateway.", "leafnodes.", "websocket."))


def is_of_operator(key):
	return key.startswith(("operator", "resolver", "default_sentinel"))


@test(server=False, natsd_only=True)
def each_option_of_a_single_server():
	compare_options(LOOPBACK | USERS | {"server_name": "s", "jetstream.store_dir": "data", "mqtt.listen": "127.0.0.1:-1"},
	                lambda key: not is_of_links(key) and not is_of_operator(key))


@test(server=False, natsd_only=True)
def each_option_of_the_links():
	listeners = {f"{block}.{key}": value for block in ("cluster", "gateway", "leafnodes", "websocket") for key, value in LOOPBACK.items()}
	compare_options(LOOPBACK | listeners | {"gateway.name": "g", "cluster.name": "g", "websocket.tls": TLS}, is_of_links)


@test(server=False, natsd_only=True)
def each_option_of_an_operator():
	compare_options(LOOPBACK | TRUST, is_of_operator)


@test(server=False, natsd_only=True)
def lists_every_change_with_its_place():
	users = 'authorization { users: [\n{user: a, password: %s}\n%s] }\n'
	with Server("server_name: a\nmax_payload: 1000\n" + JS + users % ("x", "{user: b, password: x}"), http=True) as server:
		equal(ask(server, "reload-plan")[1].splitlines()[-1], f"outcome: no change ({page(server, 'varz')['config_digest']})")
		Path(server.dir, "more.conf").write_text("\nmax_subs: 5\n")
		found = plan(server, "server_name: b\njetstream { store_dir: other, strict: false\nmax_buffered_msgs: 5 }\n" +
		             users % (SECRET, "{user: c, password: x}") + "include more.conf\n")
		equal(listed(found), [
			("max_subs", "added", 2, "needs_restart"), ("server_name", "changed", 1, "needs_restart"),
			("jetstream.store_dir", "changed", 2, "needs_restart"), ("jetstream.strict", "added", 2, "needs_restart"),
			("max_payload", "removed", 2, "live"), ("jetstream.max_buffered_msgs", "added", 3, "restarts_jetstream"),
			("authorization.users[a].password", "changed", 5, "live"), ("authorization.users[b]", "removed", 6, "live"),
			("authorization.users[c]", "added", 6, "live")])
		equal(Path(found["changes"][0]["file"]).name, "more.conf")
		status, text = ask(server, "reload-plan")
		equal(status, 3)
		contains(text, "natsd.conf:1: server_name changed: needs a restart\n\tconfig reload not supported for ServerName")
		server.configure("nonsense: 1")
		status, text = ask(server, "reload-plan")
		equal(status, 1)
		contains(text, 'unknown field "nonsense"')


@test(natsd_only=True)
def withholds_seeds_and_misplaced_values(server):
	seed = "SUACSSL3UAHUDXKFSNVUZRF5UHPMWZ6BFDTJ7M6USDXIEDNPPQYYYCU3VY"
	remotes = 'leafnodes { remotes: [%s] }'
	reload(server, remotes % "")
	equal(listed(plan(server, remotes % f'{{url: "nats://a.invalid", nkey: {seed}}}')), [("leafnodes.remotes[0]", "added", 1, "live")])
	for config, error in ((remotes % f'"nats://u:{SECRET}@a.invalid"', "natsd.conf:1:23: Expected remote leafnode entry"),
	                      (f"authorization {{ user: a, password: ${SECRET} }}", "variable reference for [REDACTED] on line 1"),
	                      (f"accounts {{ A {{ nkey: {seed} }} }}", "S" + "x" * 57),
	                      (f"authorization {{ users: [{SECRET}] }}", "map/struct, got [REDACTED]")):
		contains(plan(server, config)["error"], error)


@test(natsd_only=True)
def shows_syntax_errors_with_their_place(server):
	Path(server.dir, "more.conf").write_text("\n\nx: [1 }\n")
	for config, error in (("debug: true\n: 1", "natsd.conf:2: Unexpected key separator ':'"),
	                      ("include more.conf", "more.conf:3: Expected an array value terminator"),
	                      (f'\nx {{ password: "a"{SECRET} }}', "natsd.conf:2: Expected a map value terminator"),
	                      (f'\nx {{ password: "a"{SECRET} }}', "but got [REDACTED] instead"),
	                      ("\n\nmax_payload: 99999999999999999999", "natsd.conf:3: integer [REDACTED] is out of the range")):
		contains(plan(server, config)["error"], error)


@test(config=JS + claims.config(claims.account(claims.A, limits=claims.JETSTREAM)), natsd_only=True)
def an_account_with_a_jwt_keeps_its_streams(server):
	with claims.login(server, claims.user(claims.A)) as client:
		equal(claims.ask(client, "$JS.API.STREAM.CREATE.M", {"name": "M", "storage": "memory"}).get("error"), None)
	has(plan(server), streams_orphaned=0, memory_streams_destroyed=0)


@test(config=JS, natsd_only=True)
def the_outcome_names_memory_streams_that_end(server):
	with JetStream(server) as js:
		js.stream("F")
		js.stream("M", storage="memory")
	for config, lost, outcome in ((JS + "accounts { A { jetstream: on } }", 1, "live, and destroys 1 memory stream"),
	                              ("", 1, "stops JetStream, and destroys 1 memory stream"), (JS + "debug: true", 0, "live")):
		equal(plan(server, config)["memory_streams_destroyed"], lost)
		contains(ask(server, "reload-plan")[1], f"outcome: {outcome} (sha256:")


@test(config="jetstream { store_dir: data, key: one }", natsd_only=True)
def a_key_file_has_the_effect_of_its_key(server):
	for name, key in (("one", "one"), ("two", SECRET)):
		Path(server.dir, name).write_text(key)
	reload(server, JS + "natsd { key_file: one }")
	for config in JS + "natsd { key_file: two }", JS, JS + "server_name: other":
		found = plan(server, config)
		equal(found["outcome"], "fails")
		contains(found["error"], "give the running key as prev_key")
	found = plan(server, JS + "natsd { key_file: two, prev_key_file: one }")
	equal({c["setting"]: c["effect"] for c in found["changes"]}, {"natsd.key_file": "restarts_jetstream", "natsd.prev_key_file": "live"})
	Path(server.dir, "one").write_text(SECRET)
	Path(server.dir, "old").write_text("one")
	changes = listed(plan(server, JS + "natsd { key_file: one, prev_key_file: old }"))
	true(("jetstream.key", "changed", None, "restarts_jetstream") in changes, changes)


@test(server=False, natsd_only=True)
def no_restart_is_advised_without_a_key_that_a_rotation_needs():
	with (
		tempfile.TemporaryDirectory() as top,
		Server(settings("key: old"), start=False, binary=volatile_disk.install(build_dir(), top)) as server,
	):
		disk = volatile_disk.VolatileDisk(server.dir)
		server.start()
		with JetStream(server) as js:
			js.stream()
			js.store("s.a", headers={"Nats-Msg-Id": "1"})
		server.finish()
		server.configure(settings("key: new, prev_key: old"))
		disk.set_faults(volatile_disk.READING_HANGS, ".ids")
		server.start()
		for keys in "key: new", "key: new, prev_key: wrong", "key: newer, prev_key: new":
			found = plan(server, settings(keys, "server_name: other"))
			equal((found["outcome"], found.get("error")), ("fails", "the keys cannot change until the key rotation is done"))
		equal(plan(server, settings("key: new, prev_key: old", "server_name: other"))["outcome"], "needs_restart")
		disk.set_faults(0)
		equal(plan_after_rotation(server, settings("key: new", "server_name: other"))["outcome"], "needs_restart")
		server.finish()
		server.start()
		with JetStream(server) as js:
			equal(js.state()["messages"], 1)


@test(config="leafnodes { listen: '127.0.0.1:-1' }", natsd_only=True, http=True)
def counts_the_leaf_links_that_close(server):
	def config(domain, remote=""):
		url = f"nats://127.0.0.1:{page(server, 'varz')['leaf']['port']}"
		return f'jetstream {{ store_dir: data, domain: {domain} }}, leafnodes {{ remotes: [{{url: "{url}"{remote}}}] }}'
	with Server(config("a"), http=True) as leaf:
		becomes(lambda: page(leaf, "leafz")["leafnodes"], 1)
		texts = (config("a", ", compression: off"), config("b"), config("a", ", disabled: true"), "jetstream { store_dir: data, domain: a }")
		equal([plan(leaf, text)["connections_closed"] for text in texts], [0, 1, 1, 1])


def random_accounts(rng):
	users = {name: [] for name in "ABC"}
	for number in range(12):
		user = {"user": f"u{number}", "password": "p" if rng.random() < 0.9 else SECRET}
		if rng.random() < 0.4:
			user["permissions"] = {"subscribe": {"deny": rng.sample(["a", "b", "c.*"], 2)}}
		if rng.random() < 0.9:
			users["ABC"[number % 3] if rng.random() < 0.9 else "A"].append(user)
	return {"accounts": {name: {"users": members} for name, members in users.items()}}


@test(workers=(1, 8), natsd_only=True, http=True)
def predicts_closed_connections_and_removed_subscriptions(server):
	rng = random.Random(SEED)
	base = {"accounts": {name: {"users": [{"user": f"u{n}", "password": "p"} for n in range(i, 12, 3)]} for i, name in enumerate("ABC")}}
	for limit in (None, None, None, "account", "server", "subscriptions"):
		reload(server, json.dumps(base))
		with contextlib.ExitStack() as clients:
			for number in range(48):
				client = clients.enter_context(Client(server, {"user": f"u{number % 12}", "pass": "p", "verbose": False}))
				for subject in rng.sample(["a", "b", "c.x", "d"], rng.randrange(5)):
					client.sub(subject)
				client.flush()
			changed = random_accounts(rng)
			changed["accounts"]["A"]["limits"] = {"account": {"max_connections": 5}, "subscriptions": {"max_subs": 3}}.get(limit, {})
			if limit == "server": # beside closed logins, chance decides whether a worker still has its share to close
				changed = base | {"max_connections": 40}
			before = {c["cid"]: c["subscriptions"] for c in page(server, "connz")["connections"]}
			found = plan(server, json.dumps(changed))
			equal(page(server, "connz")["num_connections"], 48)
			reload(server)
			becomes(lambda: page(server, "connz")["num_connections"], 48 - found["connections_closed"])
			if limit is None: # a limit chooses its victims at random
				after = page(server, "connz")["connections"]
				equal(sum(before[c["cid"]] - c["subscriptions"] for c in after), found["subscriptions_removed"])
		becomes(lambda: page(server, "connz")["num_connections"], 0)


@test(config=JS, natsd_only=True, http=True)
def names_orphaned_streams_and_changes_nothing(server):
	with JetStream(server) as js:
		js.stream("ORDERS", subjects=["o"])
		before = (server.roles(), page(server, "varz")["config_load_time"], set(os.listdir(server.dir)))
		found = plan(server, JS + "accounts { A { jetstream: on, users: [{user: A, pass: A}] } }, ports_file_dir: ports")
		equal((found["streams_orphaned"], found["streams"], found["connections_closed"]), (1, [{"account": "$G", "name": "ORDERS"}], 1))
		contains(ask(server, "reload-plan")[1], '"ORDERS" in account "$G"')
		equal(plan(server, "")["streams_orphaned"], 1)
		equal(plan(server, JS + "debug: true")["streams_orphaned"], 0)
		equal(js.publish("o")["seq"], 1)
		contains(plan(server, "jetstream { store_dir: data, max_file_store: 1 }")["error"], "streams hold or have reserved")
		equal((server.roles(), page(server, "varz")["config_load_time"], set(os.listdir(server.dir))), before)


@test(natsd_only=True)
def a_large_plan_beside_reloads(server):
	def users(prefix):
		return json.dumps({"authorization": {"users": [{"user": f"{prefix}{n}", "password": "p"} for n in range(5000)]}}, indent=1)
	reload(server, users("a"))
	equal(len(plan(server, users("b"))["changes"]), 10000)
	for _ in range(5):
		server.signal(signal.SIGHUP)
		true(len(plan(server)["changes"]) in (0, 10000), "a part of the changes")
	becomes(lambda: plan(server)["changes"], [])


main()
