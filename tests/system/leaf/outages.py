#!/usr/bin/env python3
"""JetStream and MQTT across a leaf connection that is cut at random: all arrives, and nothing that is denied."""

import contextlib
import os
import random
import socket
import sys
import threading

from leaves import block, client, listener, port, start

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "mqtt"))

# isort: split
from certs import Authority
from claims import ask
from device import PUBACK, Device
from natsd import add, equal, main, true, wait_until
from wire import parse_msgs

JOBS = 300 if os.environ.get("NATSD_LONG") else 40
HUB = """accounts {
	O { jetstream: enabled, users: [{user: O, password: p}], exports: [{stream: "push.jobs"},
	    {service: "$JS.API.CONSUMER.MSG.NEXT.>", response_type: stream}, {service: "$JS.ACK.>"}] }
	A { jetstream: enabled, users: [{user: A, password: p},
	    {user: site, password: p, permissions: { publish: {deny: t.up}, subscribe: {deny: t.down} }}],
	    imports: [{stream: {account: O, subject: "push.jobs"}}, {service: {account: O, subject: "$JS.ACK.JOBS.>"}},
	    {service: {account: O, subject: "$JS.API.CONSUMER.MSG.NEXT.JOBS.pull"}, to: next}] }
}
"""


def common(domain):
	return f'server_name: {domain}, jetstream {{ domain: {domain}, store_dir: data }}\nmqtt {{ listen: "127.0.0.1:-1" }}\n'


class Cable(contextlib.closing):
	"""A relay to a port.  cut() ends its connections, with whatever is under way."""

	def __init__(self, target):
		super().__init__(self)
		self.listener, self.ends = socket.create_server(("127.0.0.1", 0)), []
		self.port = self.listener.getsockname()[1]
		threading.Thread(target=self.serve, args=(target,), daemon=True).start()

	def serve(self, target):
		with contextlib.suppress(OSError):
			while True:
				pair = self.listener.accept()[0], socket.create_connection(("127.0.0.1", target))
				self.ends += pair
				for ends in (pair, pair[::-1]):
					threading.Thread(target=self.copy, args=ends, daemon=True).start()

	@staticmethod
	def copy(source, sink):
		with contextlib.suppress(OSError):
			while data := source.recv(65536):
				sink.sendall(data)
			sink.shutdown(socket.SHUT_RDWR)

	def cut(self):
		while self.ends:
			with contextlib.suppress(OSError):
				self.ends.pop().shutdown(socket.SHUT_RDWR)

	def close(self):
		self.cut()
		self.listener.close()


def call(c, operation, body):
	reply = ask(c, "$JS.API." + operation, body)
	true("error" not in reply, reply)
	return reply


def contents(c, stream):
	last = call(c, "STREAM.INFO." + stream, {})["state"]["last_seq"]
	return [call(c, "STREAM.MSG.GET." + stream, {"seq": seq})["message"]["data"] for seq in range(1, last + 1)]


class Worker:
	"""Takes jobs of another account at the hub, from a pull and a push consumer."""

	def __init__(self, leaf):
		self.c, self.done = client(leaf), {"pull": set(), "push": set()}
		self.kinds = {str(self.c.sub("pulled")): "pull", str(self.c.sub("push.jobs")): "push"}

	def work(self):
		self.c.pub("next", '{"batch": 10, "no_wait": true}', "pulled")
		for m in parse_msgs(self.c.flush()):
			if m.reply:
				self.done[self.kinds[m.sid]].add(int(m.payload))
				self.c.pub(m.reply)


def set_up(owner, centre, site):
	call(owner, "STREAM.CREATE.JOBS", {"name": "JOBS", "retention": "interest"})
	for name, more in (("pull", {}), ("push", {"deliver_subject": "push.jobs"})):
		call(owner, "CONSUMER.CREATE.JOBS." + name, {"stream_name": "JOBS", "config": {
			"durable_name": name, "ack_policy": "explicit", "ack_wait": 5 * 10**8, **more}})
	call(centre, "STREAM.CREATE.DOWN", {"name": "DOWN"})
	call(site, "STREAM.CREATE.UP", {"name": "UP"})
	call(site, "STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": {"name": "DOWN", "external": {"api": "$JS.hub.API"}}})
	call(centre, "STREAM.CREATE.SOURCE", {"name": "SOURCE", "sources": [{"name": "UP", "external": {"api": "$JS.leaf.API"}}]})


def run(hub, leaf, cable, rng):
	owner, centre, site, worker = client(hub, "O"), client(hub, "A"), client(leaf), Worker(leaf)
	site.sid = 1 << 20  # so that the inboxes differ
	set_up(owner, centre, site)
	devices = {"t/down": Device(hub, "d", clean=False, user="A"), "t/up": Device(leaf, "d", clean=False)}
	heard = {topic: set() for topic in devices}
	for d in devices.values():
		d.subscribe("t/+", 1)

	def step():
		worker.work()
		for topic, d in devices.items():
			d.offer(topic, "denied", 1, True)
			d.offer("t/open", topic, 1)
			acks = 0
			while acks < 2:
				first, body = d.read()
				if first == PUBACK:
					acks += 1
				else:
					heard[topic].add(d.finish(d.parse(first, body))[:2])

	def finished():
		step()
		return (call(owner, "STREAM.INFO.JOBS", {})["state"]["messages"] == 0 and
		        all({("t/open", topic) for topic in devices} <= found for found in heard.values()) and
		        all(call(c, "STREAM.INFO." + name, {})["state"]["messages"] >= JOBS
		            for c, name in ((site, "MIRROR"), (centre, "SOURCE"))))

	for n in range(JOBS):
		for c, subject in ((owner, "JOBS"), (centre, "DOWN"), (site, "UP")):
			ask(c, subject, str(n))
		step()
		if rng.random() < 0.15:
			cable.cut()
	wait_until(finished, "all jobs and copies", 30, every=0.05)
	equal(worker.done, {kind: set(range(JOBS)) for kind in worker.done})
	equal((contents(site, "MIRROR"), contents(centre, "SOURCE")), (contents(centre, "DOWN"), contents(site, "UP")))
	for topic, found in heard.items():
		equal({name for name, _ in found}, {topic, "t/open"})


def outages(secure):
	seed = int(os.environ.get("NATSD_SEED", random.randrange(1 << 32)))
	print(f"# NATSD_SEED={seed}")
	hub_tls = leaf_tls = ""
	if secure:
		ca = Authority("outages")
		cert = ca.issue("hub", "IP:127.0.0.1")
		hub_tls = f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", timeout: 20 }}'
		leaf_tls = f'tls {{ ca_file: "{ca.cert}", timeout: 20 }}'
	with start(common("hub") + HUB + listener(hub_tls)) as hub, Cable(port(hub)) as cable:
		remote = f'{{ url: "nats://site:p@127.0.0.1:{cable.port}", ignore_discovered_servers: true\n{leaf_tls} }}'
		with start(common("leaf") + block(remote).replace("50ms", "5ms")) as leaf:
			run(hub, leaf, cable, random.Random(seed))


add("plain", lambda: outages(False), server=False, natsd_only=True)
add("tls", lambda: outages(True), server=False, natsd_only=True)
main()
