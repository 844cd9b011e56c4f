#!/usr/bin/env python3
"""The manuals' examples, alone and together; repeated blocks; users without a password."""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from harness import SOURCE, Server, Skip, equal, main, seconds, server_binary, test, true
from harness.certs import Authority
from harness.operate import contains, refuses_to_start, reload
from harness.wire import QUIET, Client

CERT = Authority().issue("server", san="IP:127.0.0.1")
MAN_PAGE = Path(SOURCE, "natsd-supervisor/natsd.conf.5").read_text()
KEYS = {name.split(".")[0] for line in re.findall(r"(?m)^\.It Cm (.*)", MAN_PAGE) for name in line.split(" , ")}
OPEN = "by name alone: "


def blocks_of(page):
	fence = r"(?ms)^```(\w*)\n(.*?)^```\n"
	yield from (text for language, text in re.findall(fence, page) if language in ("", "conf"))
	yield from re.findall(r"(?<=\n\n)(?:(?:    |\t).*\n)+", re.sub(fence, "", page))


def examples():
	"""Every block of text that begins with an option."""
	blocks = re.findall(r"(?ms)^\.Bd -literal[^\n]*\n(.*?)^\.Ed$", MAN_PAGE)
	for page in sorted(Path(SOURCE, "docs").glob("*.md")):
		blocks += blocks_of(page.read_text())
	found = [text for text in blocks if (first := re.match(r"(?:\s*#.*\n)*\s*(\w+) *[:={]", text)) and first[1] in KEYS]
	true(len(found) >= 11, f"only {len(found)} examples were found")
	return found


def provide_certificate(folder):
	Path(folder, "live").mkdir()
	shutil.copy(CERT.cert, Path(folder, "live/fullchain.pem"))
	shutil.copy(CERT.key, Path(folder, "live/privkey.pem"))


def check(text, **included):
	"""The warnings of -t, which must accept the file."""
	with tempfile.TemporaryDirectory() as folder:
		provide_certificate(folder)
		for name, content in {"f": text, **included}.items():
			Path(folder, name).write_text(content)
		done = subprocess.run([server_binary(), "-t", "-c", "f"], cwd=folder, capture_output=True, text=True,
		                      check=False, timeout=seconds(30))
	equal(done.returncode, 0, f"{done.stderr}\n{text[:2000]}")
	return re.findall(r"warning: (.*)", done.stderr)


def admits(where, **options):
	with Client(where, dict(QUIET, **options)) as c:
		with contextlib.suppress(BrokenPipeError):
			c.send("PING\r\n")
		return c.line().startswith(b"PONG")


def warning_of_open_users(text):
	with Server(text) as server:
		return "".join(re.findall(OPEN + ".*", server.log()))


@test(server=False, natsd_only=True)
def each_example_is_valid_without_a_warning():
	for text in examples():
		equal(check(text), [], text)


@test(server=False, natsd_only=True)
def all_examples_are_valid_together():
	"""Only blocks of nats-server replace one another."""
	for line in check("server_name: n1\n" + "".join(examples())):
		true(re.search(r'"(accounts|leafnodes)" is given again', line), line)


@test(server=False, natsd_only=True)
def the_examples_of_natsd_all_take_effect():
	if os.geteuid() == 65534:
		raise Skip("this uid cannot be mapped")
	own = [text for text in examples() if "natsd {" in text and "listen:" not in text]
	for order in own, own[::-1]:
		text = "allow_non_tls: true\n" + "".join(order)
		text = text.replace("/run/natsd/nats.sock", "s").replace("uid: 1000", f"uid: {os.geteuid()}")
		with Server(text, start=False) as server:
			provide_certificate(server.dir)
			server.start()
			true(admits(os.path.join(server.dir, "s")), "a login by uid")
			true(not admits(server, user="app"), "a login by name")
			true(not re.search(f"given again|{OPEN}", server.log()), server.log())
			with Client(server, dict(QUIET, user="alice", **{"pass": "secret"})) as c:
				start = time.monotonic()
				c.send("PUB a 0\r\n\r\n" * 400)
				c.flush()
				true(time.monotonic() - start > 0.1, "the rate limit is lost")


@test(server=False, natsd_only=True)
def a_replaced_setting_is_named_with_both_lines():
	ignored = '{}: "{}" is given again, so the one at {} is ignored'.format
	equal(check("natsd { mqtt5: true }\ninclude g\nNATSD { events: true }", g="natsd { gather: true }\nnatsd { tls_watch: true }"), [])
	equal(check("natsd { mqtt5: true }\ninclude g", g="natsd { events: true }\nnatsd { mqtt5: false }"),
	      [ignored("g:2", "mqtt5", "f:1")])
	equal(check("natsd { unix_socket { path: a } }\nnatsd { unix_socket { path: b } }"), [ignored("f:2", "unix_socket", "f:1")])
	equal(check("authorization { token: a }\n\nauthorization { token: b }"), [ignored("f:3", "authorization", "f:1")])
	equal(check("natsd { mqtt5: true\ninclude g }", g="MQTT5: false"), [ignored("g:1", "MQTT5", "f:1")])
	equal(check("natsd { }\nmax_conn: 1\nmax_conn: 2\nX: [a]\nserver_tags: $X\nX: 2\nping_max: $X"), [])
	equal(check("accounts { include g }", g="natsd { }\nnatsd { }"), [ignored("g:2", "natsd", "g:1")])
	equal(check("natsd { events: true }\n" * 101)[20:], ["80 more settings are given twice"])


@test(server=False, natsd_only=True)
def a_wrong_option_of_an_earlier_block_is_ignored():
	"""Earlier releases read only the last block."""
	cluster = "server_name: n\njetstream: on\ncluster { name: c, port: 6222, routes: [nats://127.0.0.1:6223] }"
	for wrong, rest in (("nonsense: 1", ""), ("mqtt5: 7", ""), ("ring_bytes: 100000", ""), ("js_threads: 4", cluster),
	                    ("unix_socket { path: s, users: [{ uid: 1, user: missing }] }", "")):
		[warning] = check(f"include g\nnatsd {{ gather: true }}\n{rest}", g=f"natsd {{ events: true\n{wrong} }}")
		contains(warning, f'g:2: "{wrong.split()[0].rstrip(":")}" in an earlier natsd block is ignored: ')
	with Server("natsd { events: true }\nnatsd { mqtt5: 7 }", start=False) as server:
		refuses_to_start(server, "natsd.conf:2:")


@test(server=False, natsd_only=True)
def an_ignored_socket_opens_no_door():
	users = """authorization { users: [{ user: app }, { user: guest }, { user: safe, password: p }] }
		no_auth_user: guest\n"""
	for wrong in "path: s, mode: rw", "path: missing/s":
		text = users + f"natsd {{ unix_socket {{ {wrong} }} }}\nnatsd {{ events: true }}"
		with Server(text) as server:
			contains(server.log(), 'natsd.conf:3: "unix_socket" in an earlier natsd block is ignored')
			for _ in range(2):
				equal([admits(server, user="app"), admits(server), admits(server, user="safe", **{"pass": "p"})],
				      [False, True, True])
				reload(server)


@test(server=False, natsd_only=True)
def a_reload_ignores_no_further_option():
	text = "natsd { nonsense: 1, events: %s }\nnatsd { mqtt5: true }"
	with Server(text % "false") as server:
		reload(server, text % "true", "Reloaded: events = true")
		reload(server, text % "7", "Failed to reload server configuration")
		reload(server, (text % "true").replace("nonsense: 1,", ""))
		reload(server, text % "true", "Failed to reload server configuration")


@test(server=False, natsd_only=True)
def warnings_are_logged_at_start_and_reload():
	text = "authorization { users: [{ user: app }] }\nnatsd { mqtt5: true }\nnatsd { mqtt5: false }\n"
	with Server(text) as server:
		reload(server, text)
		for part in f'{OPEN}"app";', f':3: "mqtt5" is given again, so the one at {server.conf_path}:2':
			equal(server.log().count(part), 2, part)


@test(server=False, natsd_only=True)
def a_user_for_the_socket_gets_in_by_uid_only():
	if os.geteuid() == 65534:
		raise Skip("this uid cannot be mapped")
	users = """authorization { users: [{ user: app, allowed_connection_types: IN_PROCESS }
		{ user: embedded, password: p, allowed_connection_types: IN_PROCESS }] }\n"""
	with Server(users) as server:
		true(not admits(server, user="app") and OPEN not in server.settled_log(), "a login by name")
	with Server(users + f"natsd {{ unix_socket {{ path: s, users: [{{ uid: {os.geteuid()}, user: app }}] }} }}") as server:
		path = os.path.join(server.dir, "s")
		equal([admits(path), admits(path, user="app"), admits(path, user="embedded", **{"pass": "p"})], [True, False, False])


@test(server=False, natsd_only=True)
def the_warning_names_exactly_the_open_users():
	users = """authorization { users: [{ user: any }, { user: safe, password: p }, { user: proxied, proxy_required: true }
		{ user: web, allowed_connection_types: WEBSOCKET }] }\n"""
	mapping = f'tls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", verify_and_map: true }}\n'
	websocket = "websocket { host: 127.0.0.1, port: -1, no_tls: true }\n"
	for text, expected in ((users, ["any"]), (users + websocket, ["any", "web"]), (users + mapping + websocket, ["web"]),
	                       (users + "natsd { unix_socket { path: s } }", []),
	                       (users + "no_auth_user: any\nnatsd { unix_socket { path: s } }", ["any"]),
	                       ("authorization { user: one }", ["one"]),
	                       ("leafnodes { host: 127.0.0.1, port: -1, authorization { users: [{ user: edge }] } }", ["edge"])):
		equal(re.findall(r'"(\w+)"', warning_of_open_users(text)), expected, text)
	crowd = warning_of_open_users("authorization { users: [" + "\n".join(f"{{ user: u{n} }}" for n in range(5000)) + "] }")
	named = crowd.count('"u')
	contains(crowd, f" and {5000 - named} more")


main()
