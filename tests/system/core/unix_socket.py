#!/usr/bin/env python3
"""natsd.unix_socket: its file, logins by uid, reloads, and what the server shows of such clients."""

import json
import os
import signal
import socket
import stat

from harness import Failure, Server, Skip, equal, main, read_text, seconds, test, true, wait_until
from harness.certs import Authority
from harness.nkeys import ACCOUNT, Key
from harness.operate import reload
from harness.web import page
from harness.wire import QUIET, Client

OPERATOR = 14 << 3
UID = os.geteuid()
ACCOUNTS = """accounts {
	A { users: [{ user: app, permissions: { publish: { deny: secret } } }, { user: free, password: p }] }
	B { users: [{ user: other, password: p }] }
	SYS { users: [{ user: sys, password: p }] }
}
system_account: SYS
"""


def config(user="app", uid=UID, path="s", more="", rest=ACCOUNTS):
	if uid == 65534:
		raise Skip("this uid cannot be mapped")
	users = f"users: [{{ uid: {uid}, user: {user} }}]" if user else ""
	return f"{rest}\nnatsd {{ unix_socket {{ path: '{path}'\n{more}\n{users} }} }}\n"


def path_of(server):
	return os.path.join(server.dir, "s")


def local(server, **options):
	c = Client(path_of(server), dict(QUIET, **options))
	c.flush()
	return c


def who(c):
	c.sub("me", sid=99)
	c.pub("$SYS.REQ.USER.INFO", reply="me")
	data = json.loads(c.msg().payload)["data"]
	c.unsub(99)
	return data["user"], data["account"]


def is_refused(where, **options):
	with Client(where, dict(QUIET, **options)) as c:
		c.expect_err("Authorization Violation")


def does_not_start(text, why):
	server = Server(text, start=False)
	try:
		server.start(wait=False)
		server.gives_up()
		true(why in server.log() + read_text(server.err_path), server.report())
	finally:
		server.cleanup()


@test(server=False, natsd_only=True)
def logins():
	with Server(config(), http=True) as server, Client(server, dict(QUIET, user="sys", **{"pass": "p"})) as admin:
		admin.sub("$SYS.ACCOUNT.A.CONNECT")
		admin.flush()
		with local(server) as c:
			event = json.loads(admin.msg().payload)["client"]
			equal((event["user"], event.get("host")), ("app", None))
			equal(who(c), ("app", "A"))
			c.pub("secret")
			c.expect_err('Permissions Violation for Publish to "secret"')
			cid = c.info["client_id"]
			server.wait_log(f"uid:{UID} - cid:{cid} - ")
			shown = page(server, "/connz?auth=1&natsd=1&acc=A")
			equal([(x["ip"], x["port"], x["authorized_user"]) for x in shown["connections"]], [("", 0, "app")])
			equal(shown["natsd"]["unix_connections"], [{"cid": cid, "uid": UID}])
			true("natsd" not in page(server, "/connz"), "shown without being asked for")
		with local(server, user="other", **{"pass": "p"}) as c:
			equal(who(c), ("other", "B"))
		with Client(path_of(server)) as c:  # without CONNECT
			c.send("PING\r\n")
			c.expect(b"PONG\r\n")
		is_refused(path_of(server), user="other", **{"pass": "wrong"})
		is_refused(server)
		is_refused(server, user="app")


@test(server=False, natsd_only=True)
def unmapped_peer():
	with Server(config(uid=UID + 7)) as server:
		is_refused(path_of(server))
		is_refused(path_of(server), user="app")
		with local(server, user="free", **{"pass": "p"}) as c:
			equal(who(c), ("free", "A"))


@test(server=False, natsd_only=True)
def nkey_user_with_an_account_limit():
	key = Key("local").public
	accounts = "accounts { A { users: [{ nkey: " + key + " }], limits: { max_connections: 1 } } }"
	with Server(config(user=key, rest=accounts)) as server, local(server) as c:
		equal(who(c), (key, "A"))
		with Client(path_of(server), QUIET) as second:
			second.expect_err("maximum account active connections exceeded")
		is_refused(path_of(server), nkey=key)


@test(server=False, natsd_only=True)
def no_mapping_where_others_decide():
	callout = "authorization { users: [{ user: app }], auth_callout { issuer: %s, auth_users: [app] } }"
	does_not_start(config(rest=callout % Key("issuer", ACCOUNT).public), "cannot be combined with auth_callout")
	does_not_start(config(rest=f"trusted_keys: [{Key('operator', OPERATOR).public}]\nresolver: MEMORY"),
	               "operator mode has no configured users")


@test(server=False, natsd_only=True)
def reloads():
	with Server(config(), workers=2) as server:
		with local(server) as c:
			reload(server, config(user="free"))
			c.pub("secret")
			equal(who(c), ("free", "A"))
			reload(server, config(user="other"))
			c.expect_eof()
		with local(server) as c:
			equal(who(c), ("other", "B"))
			server.configure(config(user="other", path="t"))
			server.signal(signal.SIGHUP)
			server.wait_log("config reload not supported for natsd.unix_socket.path: old=s, new=t")
			reload(server, config(user=None))
			c.expect_err("Authorization Violation")


@test(server=False, natsd_only=True)
def removing_a_mapping_opens_no_door():
	with Server(config()) as server:
		reload(server, config(user=None))
		for where in (server, path_of(server)):
			is_refused(where, user="app")


@test(server=False, natsd_only=True)
def life_of_the_file():
	server = Server(config(more=f"mode: 660, group: {os.getegid()}"), start=False)
	with socket.socket(socket.AF_UNIX) as stale:
		stale.bind(path_of(server))
	with server:
		server.start()
		equal(os.lstat(path_of(server)).st_mode, stat.S_IFSOCK | 0o660)
		does_not_start(config(path=path_of(server)), "another server is listening on it")
		link = os.path.join(server.dir, "link")
		os.symlink("s", link)
		for path in (link, server.conf_path):
			does_not_start(config(path=path), "a file that is not a socket has this name")
			true(os.path.lexists(path), "the file was removed")
		front = server.role("front")
		os.kill(front, signal.SIGKILL)
		server.role("front", other_than=front)
		with local(server) as c:
			equal(who(c), ("app", "A"))
		equal(server.stop(), 0)
		true(not os.path.lexists(path_of(server)), "the socket is left behind")


@test(server=False, natsd_only=True)
def limit_and_lame_duck():
	with Server(config(rest=ACCOUNTS + "max_connections: 1")) as server:
		equal(stat.S_IMODE(os.lstat(path_of(server)).st_mode), 0o600)
		with local(server, protocol=1) as c:
			c.read_info()
			with Client(path_of(server)) as second:
				second.expect_err("maximum connections exceeded")
			server.signal(signal.SIGUSR2)
			true(c.read_info().get("ldm"), "no notice of lame duck mode")
			wait_until(lambda: not os.path.lexists(path_of(server)), "the supervisor to remove the socket")
			server.signal(signal.SIGINT)
			equal(server.process.wait(seconds(20)), 0)


@test(server=False, natsd_only=True)
def in_a_cluster_with_tls():
	ca = Authority()
	own = ca.issue("server")
	tls = (f"tls {{ cert_file: '{own.cert}', key_file: '{own.key}', ca_file: '{ca.cert}'\n"
	       "verify_and_map: true, handshake_first: true }\n")
	cluster = ACCOUNTS + "cluster { name: c, listen: '127.0.0.1:-1', routes: [%s] }\n"
	with Server(cluster % "") as far:
		route = repr(json.loads(read_text(far.ports_path))["cluster"][0])
		with Server(config(rest=tls + cluster % route)) as near, \
		     Client(far, dict(QUIET, user="free", **{"pass": "p"})) as listener:
			listener.sub("news")
			listener.flush()
			with local(near) as c:
				def arrived():
					c.pub("news", b"hello")
					c.flush()
					return listener.flush_events()
				wait_until(arrived, "a message over the route", every=0.02)
			with local(near) as c:
				for key in ("tls_required", "tls_verify", "tls_available", "connect_urls", "client_ip"):
					if key in c.info:
						raise Failure("INFO has " + key)
				equal(c.info["auth_required"], True)


main()
