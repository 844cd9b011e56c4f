#!/usr/bin/env python3
"""Clustered JetStream and leaf nodes: one domain across a leaf connection, and leaders that follow the link."""

import contextlib
import json
import os
import signal

from harness import Timeout, Unmet, add, equal, main, test, wait_until
from harness.jetstream import STARTING, JetStream, code
from harness.leaves import (
	RawHub,
	accounts,
	block,
	client,
	listener,
	nats_server,
	port,
	raw_leaf,
	remote,
	reserved_port,
	start,
)
from harness.operate import reload
from harness.web import page

ACCOUNTS = accounts(A="jetstream: enabled")
NOWHERE = reserved_port()


def member(name, seed=None, domain="d"):
	"""A server of a JetStream cluster of two.  The first one has a route that leads nowhere."""
	route = port(seed, "route") if seed else NOWHERE.getsockname()[1]
	return ACCOUNTS + f"""server_name: {name}
	jetstream {{ domain: {domain}, store_dir: "js" }}
	cluster {{ name: c, listen: "127.0.0.1:-1", pool_size: -1, routes: ["nats://127.0.0.1:{route}"] }}
	"""


def api(server, subject, body=""):
	"""These clusters are forming or electing, so a request is repeated while it finds no leader.  It must not fail."""
	def once():
		with client(server, "A") as c, contextlib.suppress(Timeout):
			inbox = f"inbox.{server.port}.{c.info['client_id']}"
			c.sub(inbox)
			c.pub(subject, body and json.dumps(body), inbox)
			m = c.msg(1)
			if m.header.startswith(b"NATS/1.0 503") or code(reply := json.loads(m.payload)) in STARTING:
				return None
			return JetStream.checked(reply)
	return wait_until(once, subject, 30, every=0.05)


def create(server, name, **config):
	return api(server, f"$JS.API.STREAM.CREATE.{name}", {"name": name, "storage": "memory", **config})


def extension(hub_binary=None, spoke_binary=None):
	with start(member("h1") + listener(), hub_binary) as h1, start(member("h2", h1), hub_binary) as h2:
		links = ACCOUNTS + block(*(remote(h1, f"account: {name}", f"{name}:p@") for name in "SA"))
		with (start(links + 'server_name: edge\njetstream { domain: d, store_dir: "js", extension_hint: will_extend }',
		            spoke_binary) as edge,
		      start(links + "jetstream { domain: d, enabled: false }", spoke_binary) as bare):
			equal(create(h2, "EDGE", placement={"cluster": "edge"})["cluster"]["leader"], "edge")
			create(edge, "HUB", placement={"cluster": "c"}, num_replicas=2)
			equal(api(bare, "$JS.API.STREAM.NAMES")["streams"], ["EDGE", "HUB"])
			equal([api(bare, name)["stream"] for name in ("EDGE", "HUB")], ["EDGE", "HUB"])


test(server=False)(extension)
add("mixed_hub_extension", lambda: extension(hub_binary=nats_server()), server=False)
add("mixed_spoke_extension", lambda: extension(spoke_binary=nats_server()), server=False)


@test(server=False)
def account_has_another_name_at_the_hub():
	with start(member("h1") + listener()) as h1, start(member("h2", h1)):
		links = block(remote(h1, "account: S", "S:p@"), remote(h1, "account: EDGE", "A:p@"))
		with start(accounts("A").replace("A {", "EDGE {") + links + "jetstream { domain: d, enabled: false }") as edge:
			create(edge, "S")
			equal(api(h1, "$JS.API.STREAM.NAMES")["streams"], ["S"])


@test(server=False)
def hub_leaves_the_answer_to_a_leaf_node():
	"""B has no JetStream at the hub.  Each request waits for one of A, which is answered in order."""
	def replies(c):
		c.pub("$JS.API.INFO", "", "inbox")
		early = c.flush()
		api(hub, "$JS.API.INFO")
		return early + c.flush()
	with start(accounts("B", A="jetstream: on") + "jetstream { store_dir: js }\n" + listener()) as hub:
		with client(hub, "B") as c, raw_leaf(hub, "B"):
			c.sub("inbox")
			equal(replies(c) + replies(c), b"")
		with client(hub, "B") as c:
			c.sub("inbox")
			wait_until(lambda: b"10039" in replies(c), "the refusal")


@test(server=False)
def own_domain_and_migration():
	"""The cluster elects its meta leader once it knows that the hub is in another domain."""
	system, hubs, configs, servers = RawHub(), {"a": RawHub(), "b": RawHub()}, {}, {}
	with contextlib.ExitStack() as stack:
		for name, hub in hubs.items():
			configs[name] = member(name, servers.get("a")) + f"server_tags: {name}\n" + block(
				remote(system, "account: S"), remote(hub, "account: A, jetstream_cluster_migrate: true"))
			servers[name] = stack.enter_context(start(configs[name]))
			stack.enter_context(system.accept().greet(domain="other").admit())
		name = create(servers["a"], "MOVES", num_replicas=2)["cluster"]["leader"]
		server = servers[name]
		create(server, "STAYS", placement={"tags": [name]})

		def leader():
			return api(server, "$JS.API.STREAM.INFO.MOVES")["cluster"].get("leader")
		hubs[name].socket.close()
		wait_until(lambda: leader() not in (name, None), "another leader", 30, every=0.05)
		equal(api(server, "STAYS")["stream"], "STAYS")
		if not server.peer:
			server.wait_log("Without a replica to move to: STAYS")
			equal(page(server, "jsz?natsd=1")["immovable"], [{"account": "A", "stream": "STAYS"}])
		reload(server, configs[name].replace("account: A,", "account: A, disabled: true,"))
		wait_until(lambda: api(server, "$JS.API.STREAM.LEADER.STEPDOWN.MOVES") and leader() == name, "its return", 30)


@test(server=False, natsd_only=True)
def a_new_front_ends_the_migration_that_the_last_one_began():
	"""natsd-js logs a migration only for an account that was not cut off, so a second line shows that the first ended."""
	def migrates_anew():
		os.kill(front := b.role("front"), signal.SIGKILL)
		b.role("front", other_than=front)
		with contextlib.suppress(Unmet):  # on a slow machine the delay may pass before the front reaches natsd-js
			return wait_until(lambda: b.log().count(line) > 1, "a second migration", 3)

	hub, line = RawHub(), "Moving the leaders of account A away"
	links = block(remote(hub, 'account: A, jetstream_cluster_migrate: {leader_migrate_delay: "1s"}'))
	with start(member("a")) as a, start(member("b", a) + links) as b:
		create(b, "S", num_replicas=2)
		hub.socket.close()
		b.wait_log(line)
		wait_until(migrates_anew, "the end of the first migration", 15)


main()
