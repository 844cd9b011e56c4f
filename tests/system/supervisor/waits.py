#!/usr/bin/env python3
"""A wait for another program ends when that program does, unless its successor starts at once.

The times that the cases allow are below the deadlines at which these waits would end otherwise.
"""

import contextlib
import json
import os
import signal
import socket
import ssl
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import add, certs, claims, equal, gone, main, mqtt, seconds, test, true, wait_until
from harness.cluster import Cluster
from harness.deaths import ANY_NUMBER
from harness.installation import BUILD, Installation, command, installed, restart_front
from harness.jetstream import JetStream, settings
from harness.web import Web
from harness.wire import HEADERS, Client

TRACED = b"NATS/1.0\r\nNats-Trace-Dest: trace\r\n\r\n"


def end_for_good(server, files, role):
	"""Its successors cannot start."""
	server.may_die(role, "exit status|not started", ANY_NUMBER)
	files.path(role).chmod(0)
	server.signal_role(role, signal.SIGKILL)
	server.wait_log(f"natsd-{role}, life 2: ")


@contextlib.contextmanager
def within(limit, what):
	began = time.monotonic()
	yield
	took = time.monotonic() - began
	true(took < seconds(limit), f"{what} took {took:.1f} s")


@test(server=False, natsd_only=True)
def a_page_goes_without_natsd_js():
	with installed(settings(), http=True) as (server, files):
		web = Web(server)
		server.signal_role("js", signal.SIGSTOP)
		web.socket.sendall(b"GET /varz HTTP/1.1\r\nHost: h\r\n\r\n")
		with within(1.5, "the page"):
			end_for_good(server, files, "js")
			true(web.socket.recv(12).startswith(b"HTTP/1.1 200"), "a page")


@test(server=False, natsd_only=True)
def a_trace_goes_without_its_stream():
	def trace():
		c.send(b"HPUB s.a %d %d\r\n%s\r\n" % (len(TRACED), len(TRACED), TRACED))
		c.flush()

	with installed(settings()) as (server, files), JetStream(server) as js:
		js.stream("S", subjects=["s.*"])
		listener, c = Client(server, HEADERS), Client(server, HEADERS)
		listener.sub("trace")
		listener.flush()
		server.signal_role("js", signal.SIGSTOP)
		trace()
		end_for_good(server, files, "js")
		trace()
		equal([[event["type"] for event in json.loads(m.payload)["events"]] for m in listener.msgs(2)], [["in"], ["in"]])


@test(server=False, natsd_only=True)
def the_first_login_to_an_account_goes_without_natsd_js():
	with installed(claims.config(claims.account(claims.A, limits=claims.JETSTREAM)) + settings()) as (server, files):
		end_for_good(server, files, "js")
		jwt = claims.user(claims.A)
		with within(1.2, "the login"):
			claims.login(server, jwt)


@test(server=False, natsd_only=True)
def a_new_front_does_not_wait_for_replies_that_cannot_come():
	with installed(mqtt.config()) as (server, files), JetStream(server) as js:
		js.stream("S", subjects=["s.*"])
		device = mqtt.Device(server, "d", clean=False, will=mqtt.Message("will", "gone", qos=1))
		server.signal_role("js", signal.SIGSTOP)
		c = Client(server, HEADERS)
		c.pub("s.a", b"", "inbox")
		c.flush()
		end_for_good(server, files, "js")
		restart_front(server, "reset-front")
		device.link.until_eof()
		true("Timed out waiting for JetStream" not in server.settled_log(), "no wait has run out")


@test(server=False, natsd_only=True)
def a_stop_does_not_wait_for_wills_that_cannot_be_stored():
	with installed(mqtt.config()) as (server, files):
		device = mqtt.Device(server, "d", clean=False, will=mqtt.Message("will", "gone", qos=1))
		end_for_good(server, files, "js")
		equal(server.stop(), 0)
		device.link.until_eof()
		true("Timed out waiting for MQTT" not in server.log(), "no wait has run out")


@test(server=False, natsd_only=True)
def a_stop_does_not_wait_for_a_signature_of_the_keeper():
	own = certs.Authority("ca").issue("localhost")
	with installed(f'tls {{ cert_file: "{own.cert}", key_file: "{own.key}" }}\nhttps: "127.0.0.1:-1"\n') as (server, _):
		context = ssl.create_default_context()
		hello = ssl.MemoryBIO()
		with contextlib.suppress(ssl.SSLWantReadError):
			context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
		server.signal_role("keeper", signal.SIGSTOP)
		with socket.create_connection(("127.0.0.1", server.http)) as browser:
			browser.sendall(hello.read())
			server.settled_log()
			server.signal(signal.SIGTERM)
			server.wait_log("Initiating Shutdown")
			with within(2, "the stop"):
				server.signal_role("keeper", signal.SIGKILL)
				equal(server.process.wait(seconds(30)), 0)
		true("natsd-keeper does not answer" not in server.log(), "no wait has run out")


def restart_without(role):
	"""natsd-js has proposed a message, and would wait 2 s for its commit before it makes way."""
	with tempfile.TemporaryDirectory(dir=BUILD) as root, ThreadPoolExecutor() as pool:
		files = Installation(root)
		with Cluster(binaries=[str(files.path("supervisor")), None, None]) as cluster:
			node = cluster.servers[0]
			cluster.js.stream("S", subjects=["s.*"], num_replicas=3)
			cluster.elect(node, "S")
			js, session = node.role("js"), cluster.connect(node)
			node.signal_role("raft", signal.SIGSTOP)
			session.post("s.a", reply="inbox")
			session.flush()
			end_for_good(node, files, role)
			with within(1.8, "the end of natsd-js"):
				restart = pool.submit(command, node, "restart-js")
				wait_until(lambda: gone(js), "the end of natsd-js")
			restart.result()
			node.crash()


for other in "raft", "front":
	add(f"natsd_js_does_not_wait_for_a_commit_without_natsd_{other}", lambda other=other: restart_without(other), server=False, natsd_only=True)

# natsd's deadlines are fixed, so other tests must not use up the times below them.  The servers inherit this priority.
with contextlib.suppress(PermissionError):
	os.nice(-8)
main()
