"""restarts - the MQTT state that a server has acknowledged outlasts the restart of its JetStream.

The devices use one server, which has JetStream itself or uses that of its hub: by the hub's domain, or by a name that a mapping provides.
"""

import base64
import contextlib
import random
import signal

from harness import Server, becomes, equal, leaves, mqtt
from harness.mqtt import PUBACK, SESSION_EXPIRY, Device
from harness.web import page

GROUP, PATIENT = "$share/g/jobs", 'js_api_timeout: "60s", ack_wait: "1s"\n'


def arrange(stack, chance):
	"""The server of the devices, and the one with JetStream."""
	workers = chance.choice([1, 2, 8, 8])
	if chance.random() < 0.5:
		server = stack.enter_context(Server(mqtt.config(PATIENT), workers, http=True))
		return server, server
	port = stack.enter_context(leaves.reserved_port()).getsockname()[1]
	domain, mapping = chance.choice([("domain: cloud", ""), ("", '"$JS.cloud.API.>": "$JS.API.>"'),
	                                 ("domain: other", '"$JS.cloud.API.>": "$JS.API.>"')])
	hub = stack.enter_context(Server(f'jetstream {{ store_dir: data\n{domain}\n}}\nmappings {{ {mapping} }}\n'
	                                 f'leafnodes {{ listen: "127.0.0.1:{port}" }}', 2, http=True))
	own = f'mqtt {{ listen: "127.0.0.1:-1", js_domain: cloud\n{PATIENT}}}\n'
	server = stack.enter_context(Server("server_name: edge\n" + own + leaves.block(leaves.remote(hub)), workers, http=True))
	leaves.leafs(server, 1)
	return server, hub


def member(server, name, clean=False):
	return Device(server, name, v5=True, clean=clean, properties=[] if clean else [(SESSION_EXPIRY, 3600)])


def clean_records(store):
	count, seq = 0, 0
	while m := mqtt.api(store, "STREAM.MSG.GET.$MQTT_sess", {"seq": seq + 1, "next_by_subj": ">"}).get("message"):
		record, seq = base64.b64decode(m.get("data", "")), m["seq"]
		count += b'"clean":true' in record and b"$share" in record
	return count


def shared_backlog(server, store, chance):
	"""One member lasts, and is away.  The others end with the restart or right after it, while the records are being read."""
	others = [("connected", "away")[chance.randrange(2)] for _ in range(chance.randint(1, 3))]
	connected = []
	for number, kind in enumerate(others):
		device = member(server, f"m{number}", clean=kind == "connected").subscribe(GROUP, 1)
		if kind == "connected":
			connected.append(device)
		else:
			device.leave()
	for number in range(chance.choice([0, 30, 60])):
		member(server, f"sensor{number}").leave()
	member(server, "lasting").subscribe(GROUP, 1).leave()
	publisher, jobs = Device(server, "publisher"), [str(n) for n in range(chance.randint(1, 20))]
	for job in jobs:
		publisher.publish("jobs", job, 1)
	created = mqtt.consumers(store)[0]["created"]
	if connected:
		server.kill()
	else:
		server.finish()
	server.start()
	for number, kind in enumerate(others):
		if kind == "away":
			member(server, f"m{number}", clean=True).leave()
	becomes(lambda: clean_records(store), 0, what="the end of the sessions that were connected")
	lasting = member(server, "lasting")
	equal(mqtt.consumers(store)[0]["created"], created, "the group's consumer is the same")
	equal(sorted((lasting.finish(lasting.message()).payload for _ in jobs), key=int), jobs)
	lasting.unsubscribe(GROUP)
	becomes(lambda: mqtt.consumers(store), [], what="the end of the group with its last member")


def retained_order(server, store, chance):
	"""Devices on any worker change a few topics in turn while JetStream is away.  Each has seen the change before its own."""
	devices, latest = [Device(server, f"d{n}") for n in range(12)], {"state/0": "first"}
	watcher, unacknowledged = mqtt.nats(server, "state.*"), []
	devices[0].publish("state/0", "first", 1, retain=True)
	watcher.msg()
	if store is server:
		server.signal_role("js", signal.SIGKILL)
	else:
		store.finish()
		becomes(lambda: page(server, "leafz")["leafnodes"], 0)
	for number in range(1, chance.choice([10, 40, 120])):
		device, topic = chance.choice(devices), f"state/{chance.randrange(4)}"
		latest[topic] = chance.choice([str(number)] * 9 + [""])
		unacknowledged.append((device, device.offer(topic, latest[topic], 1, retain=True, id=number).id))
		watcher.msg()
	if store is not server:
		store.start()
	for device, number in unacknowledged:
		device.acked(PUBACK, number)
	found = {m.topic: m.payload for m in Device(server, "display").subscribe("state/+").drain()}
	equal(found, {topic: payload for topic, payload in latest.items() if payload}, "the retained messages")


def play(seed):
	chance = random.Random(seed)
	with contextlib.ExitStack() as stack:
		server, store = arrange(stack, chance)
		retained_order(server, store, chance)
		shared_backlog(server, store, chance)
