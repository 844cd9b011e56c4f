#!/usr/bin/env python3
"""The status page in headless Chromium; `make check-browser` runs this."""

import html
import json
import os
import re
import signal
import subprocess

from chromium import chromium_command
from monitor.web import page
from natsd import Server, equal, main, read_text, seconds, test, true, wait_until
from operate import JS, Session, contains
from wire import Client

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
	return [[html.unescape(text) for text in re.findall(r'<td(?: \w+="[^"]*")*>([^<]*)</td>', row)]
	        for row in section.split("<tr>")[2:]]


@test(config=JS, http=True, natsd_only=True)
def figures_and_hostile_names(server):
	server.tolerant = True
	with Session(server) as s, Client(server, {"verbose": False, "name": MARKUP}):
		s.add_stream("<img", subjects=["s"])
		s.add_consumer("<img", "&lt;")
		os.kill(server.role("js"), signal.SIGKILL)
		for _ in range(3):
			s.request("s")
		document = render(server)
	contains(document, 'class="good">ok<')
	true(["natsd-js", "up", "1", "killed by signal 9 (Killed)"] in table(document, "processes"), document)
	equal(table(document, "streams"), [["<img", "$G", "3", "93 B", "1", "3"]])
	equal(table(document, "consumers"), [["&lt;", "<img", "$G", "3", "0", "0"]])
	equal(sorted(row[1] for row in table(document, "connections")), ["", MARKUP])
	true(re.search(r'id="in-line"[^>]* points="0,[\d.]+ [\d.]+,', document), "the chart has no line")


@test(server=False, natsd_only=True)
def peers_below_a_base_path():
	cluster = "cluster { name: C, listen: '127.0.0.1:-1', routes: %s }"
	with Server("server_name: far\n" + cluster % []) as far:
		routes = json.loads(read_text(far.ports_path))["cluster"]
		with Server("http_base_path: '/a/b'\n" + cluster % routes, http=True) as near:
			wait_until(lambda: page(near, "/a/b/routez")["num_routes"], "the route")
			document = render(near, "/a/b")
	equal([row[:2] for row in table(document, "peers")], [["far", "cluster"]])
	equal(table(document, "streams"), [])
	true('class="stale"' not in document, document)


main()
