#!/usr/bin/env python3
"""The status page in headless Chromium; `make check-browser` runs this."""

import html
import json
import os
import re
import signal
import subprocess
from pathlib import Path

from harness import Server, Skip, build_dir, certs, equal, main, read_text, seconds, test, true, wait_until
from harness.chromium import chromium_command
from harness.cluster import META, Cluster, eventually
from harness.jetstream import JetStream
from harness.operate import JS, contains, under
from harness.problems import PROBLEMS
from harness.web import page
from harness.wire import Client

MARKUP = "</td></script><img src=x onerror=\"document.body.remove()\">&amp;"


def render(server, path="/"):
	"""The document after three refreshes.  A script error or a blocked load fails the test."""
	done = subprocess.run([*chromium_command(server.dir), "--enable-logging=stderr", "--virtual-time-budget=7000",
	                       "--dump-dom", f"http://127.0.0.1:{server.http}{path}"],
	                      env=dict(os.environ, HOME=server.dir, TMPDIR=server.dir),
	                      capture_output=True, text=True, check=True, timeout=seconds(60))
	equal([line for line in done.stderr.splitlines() if ":CONSOLE" in line], [])
	return done.stdout


def table(document, name):
	"""The rows of a section, as lists of texts.  A cell that holds an element is left out."""
	section = document.split(f'<section id="{name}"')[1].split("</section>")[0]
	return [[html.unescape(text) for text in re.findall(r'<td(?: [\w-]+="[^"]*")*>([^<]*)</td>', row)]
	        for row in section.split("<tr>")[2:]]


def problems(document, name="problems"):
	section = document.split(f'<section id="{name}"')[1].split("</section>")[0]
	return [html.unescape(text) for text in re.findall(r"<li>([^<]*)<", section)]


def shows(server, *texts):
	"""The page comes to list a problem with each of the texts, and is not green."""
	def all_listed():
		document = render(server)
		return all(any(text in line for line in problems(document)) for text in texts) and document
	document = eventually(all_listed, f"the problems {texts}")
	true('class="good"' not in document, document)
	return document


@test(config=JS, http=True, natsd_only=True)
def figures_and_hostile_names(server):
	with JetStream(server) as s, Client(server, {"verbose": False, "name": MARKUP}):
		s.stream("<img", subjects=["s"])
		s.consumer("&lt;", "<img")
		os.kill(server.role("js"), signal.SIGKILL)
		for _ in range(3):
			s.publish("s")
		document = render(server)
	contains(document, 'class="good">ok<')
	true(re.search(r'id="age"[^>]*>updated \d s ago<', document), "the age of the data is not shown")
	true(["natsd-js", "up", "1", "killed by signal 9 (Killed)"] in table(document, "processes"), document)
	equal(table(document, "streams"), [["<img", "$G", "3", "93 B", "1", "3"]])
	equal(table(document, "consumers"), [["&lt;", "<img", "$G", "3", "0", "0"]])
	equal([row[:4] for row in table(document, "held")], [["Consumer &lt;", "<img", "$G", "no_pull"]])
	equal(problems(document, "hints"), ["The consumer '$G > <img > &lt;' waits. No pull is waiting, with 3 messages to deliver."])
	equal(sorted(row[1] for row in table(document, "connections")), ["", MARKUP])
	true(re.search(r'id="in-line"[^>]* points="0,[\d.]+ [\d.]+,', document), "the chart has no line")


@test(config=JS, http=True, natsd_only=True)
def what_is_held_up(server):
	with JetStream(server) as s:
		s.stream("M", mirror={"name": "<img"})
		s.stream("S", subjects=["S"])
		for n in range(25):
			s.consumer(f"C{n}", "S", filter_subject="<img")
		document = render(server)
	rows = table(document, "held")
	equal([rows[0][0], rows[0][-1]], ["Mirror of <img", "The stream <img does not exist."])
	equal([row[3] for row in rows], ["origin_missing"] + ["filter_cannot_match"] * 19)
	contains(document, "The first 20 of 26")


@test(server=False, natsd_only=True)
def peers_below_a_base_path():
	cluster = "cluster { name: C, listen: '127.0.0.1:-1', routes: %s }"
	with Server("server_name: far\n" + cluster % []) as far:
		routes = json.loads(read_text(far.ports_path))["cluster"]
		with Server("http_base_path: '/a/b'\n" + cluster % routes, http=True) as near:
			wait_until(lambda: page(near, "/a/b/routez")["num_routes"], "the route")
			document = render(near, "/a/b")
	equal([row[:2] for row in table(document, "peers")], [["far", "cluster"]])
	true(re.fullmatch(r"(\d{1,3}|(?=.{3,4} )\d+\.\d+) [\xb5m]?s", table(document, "peers")[0][3]), table(document, "peers"))
	equal(table(document, "streams"), [])
	true('class="stale"' not in document, document)


@test(server=False, natsd_only=True)
def dead_peers_and_missing_leaders():
	with Cluster() as c:
		first, second, third = c.servers
		c.js.stream()
		c.elect(first, META, "S")
		equal(problems(render(first)), [])
		third.crash()
		for viewer in (first, second):
			document = shows(viewer, "The JetStream server n2 is offline. That affects 2 Raft groups of this server.")
			contains(document, PROBLEMS["replica_offline"].cure)
			contains(document, "n2 (offline)")
			equal(sum(row[0].endswith(" (lost)") for row in table(document, "peers")), 1)
			contains(document, ">degraded<")
		second.crash()
		document = shows(first, "There is no leader for the JetStream cluster", "There is no leader for stream 'A > S'",
		                 "server n1 is offline", "server n2 is offline")
		contains(document, 'class="bad" data-heading="Leader">none<')
		first.kill_role("js")
		true("name unknown" not in shows(first, "is offline").split("<script>")[0], "a server without a name")


@test(server=False, natsd_only=True)
def a_replica_that_lags():
	with Cluster() as c:
		c.js.stream()
		c.elect(c.servers[0], META, "S")
		c.servers[2].signal_all(signal.SIGSTOP)
		js = c.connect(c.servers[0])
		for n in range(1100):
			js.store("s.a", body=str(n))
		shows(c.servers[0], "server n2 is silent or far behind")
		c.servers[2].signal_all(signal.SIGCONT)


@test(config=JS, http=True, natsd_only=True)
def a_stalled_jetstream_hides_nothing_else(server):
	"""The supervisor is stopped too, or its watchdog would end the stall."""
	for pid in (pids := (server.pid, server.role("js"))):
		os.kill(pid, signal.SIGSTOP)
	try:
		document = shows(server, "The health check fails. JetStream system temporarily unavailable")
	finally:
		for pid in reversed(pids):
			os.kill(pid, signal.SIGCONT)
	contains(document, ">unavailable<")
	contains(document, '<section id="streams" class="stale"')
	true(["natsd-front", "up", "0", ""] in table(document, "processes"), document)


@test(server=False, natsd_only=True)
def an_expired_certificate():
	old = certs.make("old", None, start=-7200, end=-3600)
	with Server(f"tls {{ cert_file: '{old.cert}', key_file: '{old.key}' }}", http=True) as server:
		contains(shows(server, "cert.pem has expired. It was valid until 20"), ">degraded<")


@test(config='natsd { rate_limits: [{account: "$G", bytes: 1}] }', http=True, natsd_only=True)
def a_client_that_a_rate_limit_holds(server):
	with Client(server, {"verbose": False, "name": "flood"}) as c:
		for _ in range(2):
			c.pub("s", bytes(10000))
		wait_until(lambda: page(server, "/connz?natsd=1")["natsd"]["num_held"], "the hold")
		document, cid = render(server), c.info["client_id"]
	equal([row[:4] for row in table(document, "held")], [[f"Client {cid} (flood)", "", "", "rate_limited"]])
	equal(table(document, "connections")[0][0], f"{cid} (rate limited)")


@test(config="leafnodes { remotes: [{url: 'nats://127.0.0.1:1'}] }", http=True, natsd_only=True)
def a_leaf_remote_that_is_not_connected(server):
	shows(server, "is not connected")


@test(config=JS, http=True, natsd_only=True, start=False)
def a_nearly_full_disk(server):
	if os.geteuid() != 0:
		raise Skip("needs root to mount a small disk")
	under(server, "unshare", "-m", "sh", "-c",
	      'mkdir data && mount -t tmpfs -o size=200m tmpfs data && fallocate -l 181m data/ballast && exec "$0" "$@"')
	server.start()
	shows(server, "Less than a tenth of the disk is free. 18")


@test(config=JS, http=True, natsd_only=True)
def an_offline_stream(server):
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
	server.stop()
	store = Path(server.dir, "data/natsd")
	subprocess.run([Path(build_dir(), "tests/system/storage/set_config"), store.parent, "S", '{"novelty": 1}'],
	               check=True, timeout=seconds(30))
	for path in store.rglob("*"):
		os.chown(path, store.stat().st_uid, store.stat().st_gid)
	server.start()
	shows(server, "JetStream stream '$G > S' could not be recovered")


main()
