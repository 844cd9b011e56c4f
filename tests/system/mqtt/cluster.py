#!/usr/bin/env python3
"""MQTT on several servers.  The mixed cases need a nats-server, named by $NATSD_PEER or found in $PATH."""

import contextlib
import json
import os
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Closed, Server, Skip, becomes, equal, main, read_text, test, true, wait_until
from harness.mqtt import (
	CONNACK,
	PUBACK,
	PUBREC,
	PUBREL,
	SESSION_EXPIRY,
	WILL_DELAY,
	Device,
	Message,
	api,
	config,
	consumers,
	nats,
	receive,
	send_all,
	state,
	store_legacy_sessions,
	u16,
	wait_empty,
)
from harness.mqtt_cluster import LEAF_PORT, cluster, hub_server, leaf_of
from harness.web import page


def nats_server():
	binary = os.environ.get("NATSD_PEER") or shutil.which("nats-server")
	if not binary:
		raise Skip("no nats-server")
	return binary


def check_takeover(a, b):
	old = Device(a, "twin", clean=False).subscribe("twin", 1)
	new = Device(b, "twin", clean=False, code=None)  # its CONNACK may wait for the disks, while the ban lasts only a second
	old.closed()
	begin = time.monotonic()
	Device(a, "twin", code=None).closed()
	true(time.monotonic() - begin > 0.9, "a second takeover is held")
	equal(new.take(CONNACK).rest, b"\1\0")
	Device(a).publish("twin", "x", 1)
	new.expect("twin", "x", 1)
	new.unsubscribe("twin")


def check_retained(a, b):
	def retained():
		return [m.payload for m in Device(b).subscribe("kept/+").drain() if m.retain]

	for payloads in (["x"], ["y"], []):
		Device(a).publish("kept/t", "".join(payloads), 1, True)
		becomes(retained, payloads, 10, every=0.02, what=f"retained {payloads}")


def leave(d, server):
	"""Returns when JetStream has noticed, so that it sends nothing more to this server."""
	d.leave()
	wait_until(lambda: not any(c.get("push_bound") for c in consumers(server)), "idle consumers", every=0.02)


def check_moving_session(a, b):
	leave(Device(a, "sub", clean=False).subscribe("moved/#", 2), a)
	for here, there in ((a, b), (b, a)):
		publisher = Device(here, "pub", clean=False)
		publisher.publish("moved", "missed", 1)
		publisher.offer("moved/t", "staged", 2)
		publisher.acked(PUBREC)
		publisher.leave()
		d, publisher = (Device(there, name, clean=False) for name in ("sub", "pub"))
		d.expect("moved", "missed", 1)
		for _ in range(2):
			publisher.release()
		d.expect("moved/t", "staged", 2)
		wait_empty(a, "msgs")
		wait_empty(a, "out")
		d.silent()
		publisher.leave()
		leave(d, a)
	Device(b, "sub").leave()
	wait_empty(a, "msgs", "consumer_count")


def check_packet_identifier(a, b):
	d = Device(a, "qos2", clean=False).subscribe("once", 2)
	Device(b).publish("once", "x", 2)
	m = d.message()
	leave(d, a)
	d = Device(b, "qos2", clean=False)
	equal(d.expect(), m._replace(dup=True))
	d.unsubscribe("once")


def check_shared_subscription(a, b):
	first, second = (Device(s, v5=True).subscribe("$share/g/job", 1) for s in (a, b))
	first.unsubscribe("$share/g/job")
	first.publish("job", "x", 1)
	second.expect("job", "x", 1)
	second.leave()
	wait_empty(a, "msgs", "consumer_count")


def check_will_at_shutdown(stays, stops):
	watcher = Device(stays).subscribe("will")
	d = Device(stops, will=Message("will", "down", 1, True))
	wait_until(lambda: d.publish("will", "probe") or watcher.drain(), "interest", every=0.02)
	stops.finish()
	becomes(lambda: watcher.message().payload, "down", 10, what="the Will")
	if not stays.peer:  # nats-server does not wait for new leaders
		watcher.subscribe("will").expect("will", "down", 0, True)


def check_all(a, b):
	check_moving_session(a, b)
	check_takeover(a, b)
	check_retained(a, b)
	check_retained(b, a)
	if not a.peer and not b.peer:
		check_packet_identifier(a, b)
		check_shared_subscription(a, b)
	check_will_at_shutdown(a, b)


@test(server=False)
def three_servers():
	with cluster(None, None, None) as (a, b, c):
		bystander = Device(c)
		equal(api(a, "STREAM.INFO.$MQTT_msgs")["config"]["num_replicas"], 3)
		check_all(a, b)
		bystander.silent()


def leader_of_messages(server):
	streams = (s for account in page(server, "jsz?streams=1").get("account_details", []) for s in account.get("stream_detail", []))
	return next((s["cluster"].get("leader") for s in streams if s["name"] == "$MQTT_msgs"), None)


@test(server=False, natsd_only=True)
def a_message_to_a_leader_that_fails_is_sent_again():
	with cluster(None, None, None) as servers:
		Device(servers[0]).leave()
		name = wait_until(lambda: leader_of_messages(servers[0]), "a leader")
		leader, stays, _ = sorted(servers, key=lambda s: page(s, "varz")["server_name"] != name)
		display, sensor = Device(stays, "display", clean=False).subscribe("heat", 1), Device(stays)
		sensor.publish("heat", "first", 1)
		display.expect("heat", "first", 1)
		stop_threads(leader.roles()["front"])
		sent = sensor.offer("heat", "second", 1)
		wait_until(lambda: leader_of_messages(stays) not in (None, name), "another leader", 30)
		leader.kill()
		sensor.acked(PUBACK, sent.id)
		becomes(lambda: display.message().payload, "second", 30)


def stop_threads(pid):
	"""On a busy machine they run on after the signal.  A leader could then begin a delivery, which is repeated only after ack_wait."""
	os.kill(pid, signal.SIGSTOP)
	wait_until(lambda: all(stat.read_text().rpartition(") ")[2][0] == "T" for stat in Path(f"/proc/{pid}/task").glob("*/stat")),
	           "all threads to stop")


@test(server=False, natsd_only=True)
def later_messages_follow_one_that_is_sent_again():
	with cluster(None, None, None) as servers:
		Device(servers[0]).leave()
		name = wait_until(lambda: leader_of_messages(servers[0]), "a leader")
		leader, stays, _ = sorted(servers, key=lambda s: page(s, "varz")["server_name"] != name)
		display, sensor, sent = Device(stays, "display", clean=False).subscribe("heat", 1), Device(stays), []

		def offer():
			sent.append(sensor.offer("heat", str(len(sent)), 1, id=len(sent) + 1))
			return leader_of_messages(stays) not in (None, name)
		stop_threads(leader.roles()["front"])
		wait_until(offer, "another leader", 30, every=0.05)
		offer()
		leader.kill()
		for m in sent:
			sensor.acked(PUBACK, m.id)
		sensor.publish("heat", "end", 1)
		received = list(iter(lambda: display.finish(display.message()).payload, "end"))
		last_copies = list(dict.fromkeys(reversed(received)))[::-1]
		equal(last_copies, [m.payload for m in sent])


@test(server=False, natsd_only=True)
def mixed_cluster():
	with cluster(nats_server(), None, nats_server()) as (a, b, _):
		check_all(a, b)


def check_unfinished_deliveries(a, b, name):
	"""A takeover while one message lacks its PUBACK, one its PUBREC and one its PUBCOMP."""
	old, publisher = Device(a, name, clean=False).subscribe(name, 2), Device(b)
	publisher.publish(name, "0", 2)
	released = old.message().id
	old.ack(PUBREC, released)
	becomes(lambda: old.read()[0], PUBREL, 10, what="PUBREL")
	wait_empty(a, "msgs")
	for qos in (1, 2):
		publisher.publish(name, str(qos), qos)
	wait_until(lambda: (p := old.read())[0] != PUBREL and old.parse(*p).qos == 2, "both messages")
	new = Device(b, name, clean=False)
	old.link.until_eof()
	got, unreleased = [], {u16(released)}
	receive(new, 2, got, unreleased, to_the_end=True)
	equal(sorted(got), [1, 2])
	wait_empty(a, "msgs")
	wait_empty(a, "out")
	new.leave()


@test(server=False, natsd_only=True)
def mixed_takeover_with_unfinished_deliveries():
	with cluster(nats_server(), None, None, options='ack_wait: "2s"') as (a, b, _):
		check_unfinished_deliveries(a, b, "forth")
		check_unfinished_deliveries(b, a, "back")


SMALL_ACCOUNT = "no_auth_user: u, accounts { A { jetstream { max_file: 3MB, max_mem: 10MB }, users: [{user: u, password: p}] } }"


def fill_account(server):
	"""With ever smaller messages, so that no session record fits any more."""
	for d, size in [(Device(server, f"filler{size}", clean=False), size) for size in (20000, 500, 1)]:
		with contextlib.suppress(Closed):
			for _ in range(400):
				d.publish("t", "x" * size, 1)
	server.wait_log("resource limits exceeded")


@test(server=False, natsd_only=True)
def a_session_whose_backlog_fills_the_account_expires():
	with cluster(None, None, None, rest=SMALL_ACCOUNT) as (a, b, c):
		d = Device(a, "d", v5=True, clean=False, properties=[(SESSION_EXPIRY, 1)]).subscribe("t", 1)
		fill_account(a)
		d.leave()
		wait_empty(a, "msgs")
		wait_until(lambda: all(api(s, "INFO")["storage"] < 100000 for s in (a, b, c)), "the account's usage to drop", every=0.1)
		Device(b)


@test(server=False, natsd_only=True)
def a_delayed_will_goes_out_once_in_a_full_account():
	with cluster(None, None, None, rest=SMALL_ACCOUNT) as (a, _, _):
		will = Message("w", "gone", properties=[(WILL_DELAY, 1)])
		d = Device(a, "d", v5=True, clean=False, properties=[(SESSION_EXPIRY, 3)], will=will).subscribe("t", 1)
		watcher = Device(a).subscribe("w")
		fill_account(a)
		d.link.socket.close()
		wait_empty(a, "msgs")
		equal([m.payload for m in watcher.drain()], ["gone"])


@test(server=False, natsd_only=True)
def a_delayed_will_of_a_lasting_session_is_not_repeated_in_a_full_account():
	"""A CONNECT begins a scan of the stored sessions, where the Will cannot be removed.  The later Will bounds the wait."""
	with cluster(None, None, None, rest=SMALL_ACCOUNT) as (a, _, _):
		first, later = (Device(a, name, v5=True, clean=False, properties=[(SESSION_EXPIRY, 0xFFFFFFFF)],
		                       will=Message("w", name, properties=[(WILL_DELAY, delay)])) for name, delay in (("first", 1), ("later", 3)))
		Device(a, "backlog", clean=False).subscribe("t", 1).leave()
		watcher = Device(a).subscribe("w")
		fill_account(a)
		first.link.socket.close()
		watcher.expect("w", "first")
		Device(a, "new", code=None).closed()
		later.link.socket.close()
		watcher.expect("w", "later")


@test(config=config(rest=SMALL_ACCOUNT), natsd_only=True)
def a_clean_start_frees_a_full_account(server):
	Device(server, "d", clean=False).subscribe("t", 1).leave()
	fill_account(server)
	Device(server, "d")
	wait_empty(server, "msgs")


@test(server=False)
def mixed_clean_start_leaves_packet_identifiers_behind():
	with cluster(nats_server(), None, None) as (a, b, _):
		for payload in "12":
			d = Device(b, "d", clean=False).subscribe("t", 2)
			Device(b).publish("t", payload, 2)
			d.expect("t", payload, 2)
			d.leave()
			Device(a, "d").leave()
			wait_empty(a, "out", "consumer_count")


@test(server=False, natsd_only=True)
def js_is_killed_in_a_cluster():
	count, got = 600, {1: [], 2: []}
	with cluster(None, None, None, options='ack_wait: "2s"') as servers, ThreadPoolExecutor(4) as pool:
		subscribers = {qos: Device(servers[qos], f"d{qos}", clean=False).subscribe(f"t{qos}", qos) for qos in got}
		c = nats(servers[0], "t2")
		jobs = [pool.submit(receive, subscribers[qos], count, got[qos], set()) for qos in got]
		jobs += [pool.submit(send_all, Device(servers[0]), count, qos) for qos in got]
		for mark, server in zip((0, 150, 300), servers):
			wait_until(lambda mark=mark: len(got[2]) > mark, "traffic", 30)
			os.kill(server.role("js"), signal.SIGKILL)
		for job in jobs:
			job.result()
		for numbers in (*got.values(), [int(m.payload) for m in c.msgs(count)]):
			equal(sorted(numbers), list(range(count)))
		wait_empty(servers[0], "qos2in")


@test(server=False)
def allow_lists_of_routes_include_mqtt():
	text = 'cluster { name: c, listen: "127.0.0.1:-1", permissions { import: open, export: open }, routes: [%s] }'
	with Server(text % "") as a:
		seed = json.loads(read_text(a.ports_path))["cluster"][0]
		with Server(text % f'"{seed}"', http=True) as b:
			c = nats(a, "$MQTT.sub.x")
			wait_until(lambda: "$MQTT.sub.x" in str(page(b, "routez?subs=1")), "interest", every=0.02)
			nats(b).pub("$MQTT.sub.x", "x")
			equal(c.msg().payload, b"x")


@test(server=False)
def leaf_node():
	with hub_server() as hub, leaf_of(hub) as leaf:
		check_all(hub, leaf)


@test(server=False, natsd_only=True)
def mixed_leaf_node():
	with hub_server(nats_server()) as hub, leaf_of(hub) as leaf:
		check_all(hub, leaf)


@test(config=config("js_domain: here").replace("store_dir", "domain: here, store_dir"))
def own_domain(server):
	d = Device(server).subscribe("t", 1)
	Device(server).publish("t", "x", 1)
	d.expect("t", "x", 1)


@test(server=False)
def default_domain():
	with hub_server() as hub, leaf_of(hub, "", 'default_js_domain { "$G": hub }') as leaf:
		Device(hub, "d", clean=False).leave()
		equal(Device(leaf, "d", clean=False).present, 1)


@test(server=False)
def mappings_lead_to_the_hub():
	mappings = 'mappings { "$JS.API.>": "$JS.hub.API.>", "$MQTT.sess.*": "$MQTT.sess.hub.$1" }'
	with hub_server() as hub, leaf_of(hub, "", mappings) as leaf:
		leave(Device(hub, "d", clean=False).subscribe("t", 1), hub)
		Device(leaf).publish("t", "x", 1)
		Device(leaf, "d", clean=False).expect("t", "x", 1)


@test(server=False, natsd_only=True)
def leaf_with_jetstream_uses_the_hub():
	mappings = 'mappings { "$JS.API.>": "$JS.hub.API.>", "$MQTT.sess.leaf.*": "$MQTT.sess.hub.$1" }'
	for options, rest in (("js_domain: hub", ""), ("", mappings)):
		with hub_server() as hub, leaf_of(hub, options, "jetstream { domain: leaf, store_dir: data }\n" + rest) as leaf:
			d = Device(hub).subscribe("t", 2)
			Device(leaf).publish("t", "x", 2)
			d.expect("t", "x", 2)


@test(server=False, natsd_only=True)
def separate_domains():
	"""Each side has its own sessions, and stores the messages of both."""
	with hub_server() as hub, leaf_of(hub, "", "jetstream { domain: leaf, store_dir: data }") as leaf:
		devices = [Device(s, "d", clean=False).subscribe("t", 2) for s in (hub, leaf)]
		equal([d.present for d in devices], [0, 0])
		wait_until(lambda: all("'t'" in str(page(s, "leafz?subs=1")) for s in (hub, leaf)), "interest", every=0.02)
		for n, server in enumerate((hub, leaf) * 2):
			publisher = Device(server, "publisher")
			publisher.publish("t", str(n), 2)
			publisher.leave()
			for d in devices:
				d.expect("t", str(n), 2)
		for server in (hub, leaf):
			equal([state(server, stream)["last_seq"] for stream in ("qos2in", "out")], [2, 4])


@test(server=False, natsd_only=True)
def large_messages_keep_the_leaf_connection():
	limit, payload = "\nmax_payload: 20000", "x" * 19_940
	with hub_server(rest=limit) as hub, leaf_of(hub, rest=limit) as leaf:
		Device(leaf).publish("t", payload, 2, True)
		Device(leaf).subscribe("t").expect("t", payload)


@test(server=False, natsd_only=True)
def subscriber_moves_after_a_crash():
	got, unreleased = [], set()
	with cluster(None, None, None, options='ack_wait: "2s", max_ack_pending: 20') as (a, b, c):
		leave(Device(a, "d", clean=False).subscribe("t2", 2), a)
		send_all(Device(c), 100, 2)
		receive(d := Device(a, "d", clean=False), 50, got, unreleased)
		a.kill()
		d.link.until_eof()
		receive(Device(b, "d", clean=False), 100, got, unreleased, to_the_end=True)
		equal(sorted(got), list(range(100)))


@test(server=False, natsd_only=True)
def legacy_sessions_resume_on_every_server():
	names = [f"d{n}" for n in range(30)]
	with cluster(None, None, None) as servers:
		store_legacy_sessions(servers[0], names)
		devices = [Device(servers[0], names[0], clean=False, code=None)]
		wait_until(lambda: "$MQTT_sess" in api(servers[0], "STREAM.NAMES")["streams"], "the new stream", every=0.002)
		devices += [Device(servers[n % 3], name, clean=False, code=None) for n, name in enumerate(names[1:])]
		equal([d.take(CONNACK).rest for d in devices], [b"\1\0"] * len(names))
		for name, d in zip(names, devices):
			d.publish(name)
			d.expect(name)


@test(server=False, natsd_only=True)
def requests_wait_for_jetstream():
	with hub_server() as hub, leaf_of(hub) as leaf:
		Device(hub, "sub", clean=False).subscribe("t", 1).leave()
		d, port = Device(leaf), page(hub, "varz")["leaf"]["port"]
		hub.finish()
		wait_until(lambda: not page(leaf, "leafz")["leafs"], "the loss of the hub", every=0.02)
		sent = [d.offer("t", str(n), 1, id=n) for n in range(1, 20)]
		late = Device(leaf, "sub", clean=False, code=None)
		hub.configure(read_text(hub.conf_path).replace(LEAF_PORT, LEAF_PORT.replace("-1", str(port))))
		hub.start()
		equal(late.take(CONNACK).rest, b"\1\0")
		for m in sent:
			d.acked(PUBACK, m.id)
			late.expect("t", m.payload)


@test(server=False)
def leaf_without_permission():
	users = """no_auth_user: all, authorization { users: [{user: all, password: p},
		{user: leaf, password: p, permissions: {publish: open, subscribe: open}}] }"""
	with hub_server(rest=users) as hub, leaf_of(hub, login="leaf:p@") as leaf:
		c, d = nats(leaf, "$MQTT.>", echo=False), Device(hub).subscribe("open")
		wait_until(lambda: c.pub("open", "probe") or d.drain(), "interest", every=0.02)
		c.pub("$MQTT.rmsgs.t", "forged")
		c.pub("open", "last")
		becomes(lambda: d.message().payload, "last", 10, what="the last message")
		d.publish("secret", "x", 1, True)
		equal(state(hub, "rmsgs")["last_seq"], 1)
		c.silent()


main()
