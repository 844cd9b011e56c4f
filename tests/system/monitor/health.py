#!/usr/bin/env python3
"""/healthz fails only for what a server should serve and cannot."""

import time
from pathlib import Path

from harness import Server, becomes, claims, equal, main, test, true, wait_until
from harness.cluster import META, PATIENCE, Cluster
from harness.jetstream import JetStream, has, settings
from harness.operate import reload
from harness.web import health, page

RESOLVER = '{ type: full, dir: "jwt", allow_delete: true }'
TENANT = claims.A.public
GRACE_S = 5 # for which /healthz overlooks any new stream


def errors(node, query=""):
	return health(node, "details=1&" + query).get("errors", [])


@test(server=False)
def a_restore_under_way_fails_no_server():
	with Cluster() as c:
		c.js.stream()
		c.js.fill(3)
		request, archive = c.js.backup()
		c.js.api("STREAM.DELETE.S")
		subject = c.js.api("STREAM.RESTORE.S", request)["deliver_subject"]
		until = time.monotonic() + GRACE_S + 2
		while archive:
			c.js.send_chunks(subject, chunk := archive[:1 if time.monotonic() < until else None])
			archive = archive[len(chunk):]
			equal([node.health() for node in c.servers], ["ok"] * 3)
			time.sleep(0.2) # the pace of the upload
		has(c.js.request(subject).json["state"], messages=3)
		equal(len(c.agreed_messages()), 3)
		leader = c.leader()
		last, gone = c.others(leader)
		leader.stop()
		gone.stop()
		c.disturb()
		becomes(lambda: [e["type"] for e in errors(last)] != [], True, PATIENCE)
		becomes(lambda: len(page(last, "jsz?natsd=1").get("faults", [{}])), 1, PATIENCE)


class Tenants(Cluster):
	accounts = claims.config(resolver=RESOLVER)

	def recover(self):
		self.start(*self.servers)
		becomes(lambda: [node.health() for node in self.servers], ["ok"] * 3, PATIENCE)
		self.hosts(META)


def add_tenant(server, replicas):
	claims.push(server, claims.account(claims.A, limits=claims.JETSTREAM))
	with claims.login(server, claims.user(claims.A)) as client:
		wait_until(lambda: "error" not in claims.ask(client, "$JS.API.STREAM.CREATE.S", {"name": "S", "num_replicas": replicas}),
		           "the stream", PATIENCE)
		equal(claims.ask(client, "S")["seq"], 1)


def expire(server):
	"""Returns when the resolver would have removed a JWT without JetStream."""
	claims.push(server, claims.account(claims.A, limits=claims.JETSTREAM, iat=claims.ISSUED + 1, exp=claims.soon()))
	claims.push(server, claims.account(claims.B, exp=claims.soon()))
	becomes(lambda: Path(server.dir, "jwt", claims.B.public + ".jwt").exists(), False, PATIENCE)


def is_expired(quote):
	return [{"type": "ACCOUNT", "account": TENANT, "error": f"JetStream account {quote}{TENANT}{quote} is expired"}]


def answer_to_login(server):
	with claims.attempt(server, claims.user(claims.A)) as client:
		return client.line()


def renew(server):
	"""The first reply to the push may come from another member, before this one has the JWT."""
	claims.push(server, claims.account(claims.A, limits=claims.JETSTREAM, iat=claims.ISSUED + 2))
	becomes(lambda: answer_to_login(server), b"PONG")
	with claims.login(server, claims.user(claims.A)) as client:
		becomes(lambda: claims.ask(client, "$JS.API.STREAM.INFO.S").get("state", {}).get("messages"), 1, PATIENCE)


@test(server=False, natsd_only=True)
def an_expired_account_blocks_no_rolling_restart():
	with Tenants() as c:
		add_tenant(c.servers[0], 3)
		expire(c.servers[0])
		for node in c.servers:
			node.stop()
			c.start(node)
			becomes(node.health, "ok", PATIENCE)
			becomes(lambda node=node: errors(node, f"account={TENANT}"), is_expired('"'), PATIENCE)
			equal(page(node, "jsz")["messages"], 1)
			claims.refuses(node, claims.user(claims.A))
		renew(c.servers[0])


@test(config=settings(other=claims.config(resolver=RESOLVER)), natsd_only=True, http=True)
def an_expired_account_fails_a_single_server_only_if_named(server):
	add_tenant(server, 1)
	expire(server)
	for restart in (lambda: None, lambda: server.restart_role("front"), lambda: (server.stop(), server.start())):
		restart()
		becomes(lambda: (errors(server), errors(server, f"account={TENANT}")), ([], is_expired("'")))
		claims.refuses(server, claims.user(claims.A))
	renew(server)


@test(server=False)
def a_deleted_account_fails_a_member_only_after_a_restart():
	with Tenants() as c:
		node = c.servers[0]
		add_tenant(node, 3)
		request = claims.token("generic", claims.OPERATOR, claims.OPERATOR, {"accounts": [TENANT]})
		equal(claims.manage(node, "$SYS.REQ.CLAIMS.DELETE", request), "deleted 1 accounts")
		becomes(lambda: [each.health() for each in c.servers], ["ok"] * 3, PATIENCE)
		becomes(lambda: [Path(each.dir, "jwt", TENANT + ".jwt").exists() for each in c.servers], [False] * 3, PATIENCE)
		node.stop()
		c.start(node)
		becomes(lambda: [(e["type"], e.get("account")) for e in errors(node)], [("ACCOUNT", TENANT)], PATIENCE)
		true(node.health().startswith(f'JetStream can not lookup account "{TENANT}": '), node.health())


@test(server=False)
def a_removed_account_fails_a_cluster_until_it_is_purged():
	with Cluster() as c:
		for name in "ST":
			c.js.stream(name)
			c.agreed_state(name)
		c.close_sessions()
		c.disturb()
		for node in c.servers:
			reload(node, node.text.replace("\tA {", "\tRENAMED {", 1))
		missing = [{"type": "ACCOUNT", "account": "A", "error": 'JetStream can not lookup account "A": account missing'}]
		becomes(lambda: [errors(node) for node in c.servers], [missing] * 3, PATIENCE)
		c.system.api("ACCOUNT.PURGE.A")
		becomes(lambda: [node.health() for node in c.servers], ["ok"] * 3, PATIENCE)


@test(server=False)
def a_removed_account_fails_a_single_server_until_it_is_purged():
	accounts = "accounts { %s { jetstream: on, users: [{user: A, password: A}] }, S { users: [{user: S, password: S}] } }, system_account: S"
	with Server(settings(other=accounts % "billing"), http=True) as server:
		with JetStream(server, "A") as js:
			js.stream("S")
			js.stream("T")
		server.stop()
		server.configure(settings(other=accounts % "biling"))
		server.start()
		becomes(lambda: errors(server),
		        [{"type": "ACCOUNT", "account": "billing", "error": "JetStream account 'billing' could not be resolved"}])
		equal(errors(server, "js-enabled-only=1"), [])
		with JetStream(server, "S") as system:
			system.api("ACCOUNT.PURGE.billing")
		becomes(lambda: errors(server), [])


main()
