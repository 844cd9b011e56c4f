#!/usr/bin/env python3
"""What a session is owed, and in which order: across reconnects, restarts, moves and leaf connections."""

import base64
import json
import os
import signal

from harness import Server, becomes, claims, equal, main, read_text, seconds, test, true, wait_until
from harness.claims import ask
from harness.jetstream import JetStream
from harness.leaves import raw_leaf
from harness.mqtt import (
	PUBACK,
	PUBREC,
	RECEIVE_MAXIMUM,
	SESSION_EXPIRY,
	SUBACK,
	SUBSCRIBE,
	USER,
	Device,
	Message,
	api,
	config,
	consumers,
	nats,
	packet,
	state,
	stored,
	string,
	u16,
	wait_empty,
)
from harness.mqtt_cluster import cluster, hub_server, leaf_of
from harness.operate import reload
from harness.web import page

PLAIN = config()
LASTING = [(SESSION_EXPIRY, 1000)]
OWN_DOMAIN = "jetstream { domain: leaf, store_dir: data }"


def retain(server, count, payload="", qos=1):
	d = Device(server)
	for n in range(count):
		d.offer(f"kept/{n}", f"{n}{payload}", qos, True, id=n + 1)
	for _ in range(count):
		d.take(PUBACK if qos == 1 else PUBREC)
	for n in range(count if qos == 2 else 0):
		d.release(n + 1)
	d.leave()


def restart(server):
	server.finish()
	server.start()


def crash(server):
	os.kill(server.role("front"), signal.SIGKILL)
	server.wait_log("natsd-front is back")


def wait_saved(server, name, text):
	def records(seq=0):
		while m := api(server, "STREAM.MSG.GET.$MQTT_sess", {"seq": seq + 1, "next_by_subj": ">"}).get("message"):
			seq = m["seq"]
			yield base64.b64decode(m.get("data", "")).decode()
	wait_until(lambda: any(f'"id":"{name}"' in record and text in record for record in records()),
	           f"{text} in the record of {name}", every=0.02)


def check_retained_deliveries(first, interrupt, qos):
	"""Five are sent, and the rest waits."""
	retain(first, 40, qos=qos)
	d = Device(first, "d", v5=True, clean=False, properties=[*LASTING, (RECEIVE_MAXIMUM, 5)]).subscribe("kept/#", qos)
	sent = [d.message() for _ in range(5)]
	Device(first).publish("kept/39", "newer", 1)
	d.link.close()
	d = Device(interrupt(), "d", v5=True, clean=False, properties=LASTING)
	got = [d.message() for _ in range(41)]
	equal(got[:5], [m._replace(dup=True) for m in sent])
	equal([m.payload for m in got], [*map(str, range(40)), "newer"])
	d.silent()


@test(config=PLAIN, natsd_only=True)
def retained_deliveries_survive_a_reconnect(server):
	check_retained_deliveries(server, lambda: server, 2)


@test(config=PLAIN, natsd_only=True)
def retained_deliveries_survive_a_restart(server):
	check_retained_deliveries(server, lambda: restart(server) or server, 1)


@test(config=PLAIN, natsd_only=True)
def retained_deliveries_survive_a_crash_and_end(server):
	retain(server, 30)
	d = Device(server, "d", v5=True, clean=False, properties=[*LASTING, (RECEIVE_MAXIMUM, 5)]).subscribe("kept/#", 1)
	wait_saved(server, "d", '"retained"')
	crash(server)
	d = Device(server, "d", v5=True, clean=False, properties=LASTING)
	equal([d.expect().payload for _ in range(30)], [*map(str, range(30))])
	d.leave()
	restart(server)
	Device(server, "d", v5=True, clean=False, properties=LASTING).silent()


@test(server=False, natsd_only=True)
def deliveries_follow_a_move():
	with hub_server() as hub, leaf_of(hub) as leaf:
		check_retained_deliveries(hub, lambda: wait_saved(hub, "d", '"left"') or leaf, 1)


@test(config=config(rest="max_pending: 2MB"), natsd_only=True)
def retained_messages_may_exceed_max_pending(server):
	retain(server, 40, "x" * 200_000)
	for qos in (0, 1):
		d = Device(server, v5=True, properties=[(RECEIVE_MAXIMUM, 2)]).subscribe("kept/+", qos)
		equal([d.expect().topic for _ in range(40)], [f"kept/{n}" for n in range(40)])
	wait_empty(server, "rmsgs", "consumer_count")


@test(config=config().replace("store_dir", "limits { default_max_consumers: 1 }, store_dir"), natsd_only=True)
def retained_messages_need_no_consumer(server):
	retain(server, 60)
	api(server, "CONSUMER.CREATE.$MQTT_rmsgs.c", {"stream_name": "$MQTT_rmsgs", "config": {"durable_name": "c"}})
	equal(len(Device(server).subscribe("kept/#").drain()), 60)


@test(config=config(), natsd_only=True)
def retained_messages_of_qos_2_precede_a_newer_one(server):
	publisher = Device(server)
	for i in range(600):
		publisher.publish(f"r/{i}", "old", 2, True)
	d = Device(server, "d", clean=False).subscribe("r/+", 2)
	publisher.publish("r/599", "new")
	equal([d.message().payload for _ in range(601)][-2:], ["old", "new"])


ONE_CONSUMER = config(rest="no_auth_user: u, accounts { A { jetstream { max_consumers: 1 }, users: [{user: u, password: p}] } }")


@test(config=ONE_CONSUMER, natsd_only=True)
def a_refused_higher_qos_keeps_the_subscription(server):
	Device(server, "d", clean=False).subscribe("a", 1).leave()
	api(server, "CONSUMER.CREATE.$MQTT_out.c", {"stream_name": "$MQTT_out", "config": {"durable_name": "c", "ack_policy": "explicit"}})
	Device(server).publish("a", "unacknowledged", 2)
	d = Device(server, "d", clean=False)
	d.message()
	equal(list(d.request({"a": 2})), [0x80])
	d.leave()
	d = Device(server, "d", clean=False)
	d.expect("a", "unacknowledged", 1)
	Device(server).publish("a", "new", 2)
	d.expect("a", "new", 1)


@test(config=config(), workers=(1,), natsd_only=True)
def a_filter_that_is_lowered_beside_the_first_qos_2_gets_its_retained_message(server):
	"""The message arrives while the consumer of PUBRELs is created, and is left to a consumer that then goes."""
	d, publisher = Device(server, "d", clean=False).subscribe("a", 1), Device(server)
	witness = nats(server)
	witness.sub("a")
	witness.flush()
	js = server.signal_role("js", signal.SIGSTOP)
	d.send(packet(SUBSCRIBE, u16(1) + string("a") + bytes([0]) + string("b") + bytes([2])))
	witness.flush()
	publisher.offer("a", "new", 1, True)
	witness.msg()
	os.kill(js, signal.SIGCONT)
	list(iter(d.read, (SUBACK, u16(1) + bytes([0, 2]))))  # the old subscription may still deliver the message
	d.expect("a", "new", 0, True)


@test(config=ONE_CONSUMER, natsd_only=True)
def a_filter_occurs_twice_in_a_refused_subscribe(server):
	Device(server).leave()
	api(server, "CONSUMER.CREATE.$MQTT_out.c", {"stream_name": "$MQTT_out", "config": {"durable_name": "c", "ack_policy": "explicit"}})
	d = Device(server, "d", clean=False).subscribe("zero")
	for topic, wanted, codes in (("a", (2, 1), [0x80, 1]), ("a", (2, 2), [0x80, 0x80]), ("zero", (1, 1), [0x80, 0x80])):
		d.send(packet(SUBSCRIBE, u16(1) + b"".join(string(topic) + bytes([qos]) for qos in wanted)))
		equal(list(d.codes(SUBACK)), codes)
	d.leave()
	d = Device(server, "d", clean=False)
	for topic, qos in (("a", 1), ("zero", 0)):
		Device(server).publish(topic, "x", 2)
		d.expect(topic, "x", qos)


@test(config=ONE_CONSUMER, natsd_only=True)
def a_repeated_subscription_ends_if_its_consumer_is_gone_and_refused(server):
	d = Device(server, "d", clean=False).subscribe("a", 1)
	api(server, "CONSUMER.DELETE.$MQTT_msgs." + consumers(server)[0]["name"])
	api(server, "CONSUMER.CREATE.$MQTT_msgs.c", {"stream_name": "$MQTT_msgs", "config": {"durable_name": "c", "ack_policy": "explicit"}})
	equal(list(d.request({"a": 1})), [0x80])
	d.leave()
	true(Device(server, "d", clean=False).present, "the session is resumed")


@test(server=False, natsd_only=True)
def many_retained_topics_keep_the_leaf_connection():
	limit = "\nmax_payload: 4000"
	with hub_server(rest=limit) as hub, leaf_of(hub, rest=limit) as leaf:
		retain(hub, 1000)
		link = page(hub, "leafz")["leafs"][0]["id"]
		equal(len(Device(leaf).subscribe("kept/#").drain()), 1000)
		equal(page(hub, "leafz")["leafs"][0]["id"], link)


@test(config=PLAIN)
def a_retained_value_overtakes_no_older_one(server):
	sensor = Device(server)
	for turn in range(10):
		topic, panel = f"level/{turn}", Device(server)
		sensor.publish(topic, "-1", 1, True)
		panel.send(packet(SUBSCRIBE, u16(1) + string(topic) + b"\0"))
		for n in range(100):
			sensor.offer(topic, str(n), 0, True)
		sensor.silent()
		panel.take(SUBACK)
		values = [int(m.payload) for m in panel.drain()]
		equal((values, values[-1]), (sorted(values), 99))


@test(config=PLAIN, natsd_only=True)
def a_subscribe_reads_one_retained_message_at_a_time(server):
	"""Many large replies at once would delay other clients' requests until those time out."""
	topics, sensor = [f"level/{n}" for n in range(20)], Device(server)
	for topic in topics:
		sensor.publish(topic, "x", 1, True)
	for clean in True, False:
		panel, observer = Device(server, f"panel{clean}", clean=clean), nats(server)
		observer.sub("$JS.API.STREAM.MSG.GET.$MQTT_rmsgs")
		observer.sub("$MQTT.JSA.>")
		observer.flush()
		panel.send(packet(SUBSCRIBE, u16(1) + b"".join(string(topic) + b"\1" for topic in topics * 3)))
		panel.take(SUBACK)
		equal([panel.expect().topic for _ in topics], topics)
		unanswered, reads = set(), 0
		for m in observer.flush_events():
			unanswered.discard(m.subject)
			if m.subject.startswith("$JS."):
				equal(unanswered, set(), "unanswered reads")
				unanswered.add(m.reply)
				reads += 1
		true(len(topics) <= reads <= 2 * len(topics), f"{reads} reads")


@test(config=PLAIN, natsd_only=True)
def a_retained_will_reaches_a_concurrent_subscriber(server):
	"""The front is stopped so that it often finds the lost connection and the SUBSCRIBE in one turn."""
	front = server.role("front")
	for turn in range(400):
		topic = f"lamp/{turn}"
		lamp, panel = Device(server, will=Message(topic, "off", 1, True)), Device(server)
		os.kill(front, signal.SIGSTOP)
		lamp.link.close()
		panel.send(packet(SUBSCRIBE, u16(1) + string(topic) + b"\1"))
		os.kill(front, signal.SIGCONT)
		panel.take(SUBACK)
		equal(panel.expect().payload, "off")
		panel.leave()


@test(config=config('ack_wait: "1h"'), natsd_only=True)
def old_deliveries_precede_new_ones_after_a_restart(server):
	d, other = Device(server, "d", clean=False).subscribe("t", 1), Device(server, "other", clean=False).subscribe("u", 1)
	other.leave()
	publisher = Device(server)
	for n in range(5):
		publisher.publish("t", str(n), 1)
		d.message()
		for _ in range(20 * n):
			publisher.publish("u", "", 1)
	restart(server)
	Device(server).publish("t", "5", 1)
	d = Device(server, "d", clean=False)
	equal([d.expect().payload for _ in range(6)], list("012345"))


@test(server=False, natsd_only=True)
def the_will_of_a_takeover_comes_first():
	def lamp(server):
		d = Device(server, "lamp", v5=True, will=Message("lamp", "offline", 1, True))
		d.publish("lamp", "online", 1, True)
		return d

	with hub_server() as hub, leaf_of(hub) as leaf:
		panel, old = Device(hub).subscribe("lamp", 1), lamp(leaf)
		panel.expect("lamp", "online")
		os.kill(leaf.role("front"), signal.SIGSTOP)
		try:
			new = lamp(hub)
		finally:
			os.kill(leaf.role("front"), signal.SIGCONT)
		old.closed(0x8e)
		Device(leaf).publish("lamp", "end", 1)
		equal([panel.expect().payload for _ in range(3)], ["offline", "online", "end"])
		new.link.close()
		panel.expect("lamp", "offline")


@test(server=False, natsd_only=True)
def a_will_is_published_once_in_a_cluster():
	with cluster(None, None) as (a, b):
		panel = Device(a).subscribe("will", 1)
		Device(a, "d", v5=True, will=Message("will", "first", 1)).link.close()
		panel.expect("will", "first")
		Device(b, "d", v5=True, will=Message("will", "never", 1)).leave()
		Device(b, "d").publish("will", "end", 1)
		panel.expect("will", "end")


@test(server=False, natsd_only=True)
def a_shared_subscription_spans_domains():
	def present(server):
		return "$MQTT.share.jobs" in str(page(server, "leafz?subs=1"))

	with hub_server() as hub, leaf_of(hub, "", OWN_DOMAIN) as leaf:
		workers = [Device(s, v5=True).subscribe("$share/g/jobs", 1) for s in (hub, leaf)]
		wait_until(lambda: present(hub) and present(leaf), "interest", every=0.02)
		for server, worker in zip((hub, leaf), workers):
			for n in range(10):
				Device(server).publish("jobs", str(n), 1)
				worker.expect("jobs", str(n))
		for server, worker in zip((hub, leaf), workers):
			becomes(lambda s=server: state(s, "msgs")["last_seq"], 20, 10, every=0.02, what="both copies")
			wait_empty(server, "msgs")
			worker.silent()
		workers[0].leave()
		wait_until(lambda: not present(leaf), "the end of the hub's member", every=0.02)
		Device(hub).publish("jobs", "far", 1)
		workers[1].expect("jobs", "far")


MEMBERS = """no_auth_user: staff, authorization { users: [ { user: staff, password: p },
	{ user: guest, password: p, permissions { subscribe { deny: "jobs.secret" } } } ] }
"""
JOBS = "$share/g/jobs/+"


def worker(server, user, qos=1):
	return Device(server, v5=True, user=user).subscribe(JOBS, qos)


def gets_every_secret_job(staff, publisher, qos_levels=(0, 1, 2)):
	sent = [(str(n), qos) for qos in qos_levels for n in range(12)]
	for payload, qos in sent:
		publisher.publish("jobs/secret", f"{payload}.{qos}", qos, properties=[(USER, ("key", "value"))])
	got = [staff.expect("jobs/secret") for _ in sent]
	equal(sorted((m.payload, m.qos) for m in got), sorted((f"{p}.{qos}", min(qos, 1)) for p, qos in sent))
	equal({str(m.properties) for m in got}, {str([(USER, ("key", "value"))])})


@test(config=config(rest=MEMBERS), natsd_only=True)
def a_shared_job_goes_to_a_member_who_may_receive_it(server):
	guests, staff = [worker(server, "guest") for _ in range(3)], worker(server, "staff")
	gets_every_secret_job(staff, Device(server, v5=True))
	wait_empty(server, "msgs")
	for d in (*guests, staff):
		d.silent()


@test(config=config(rest=MEMBERS.replace("jobs.secret", "other")), natsd_only=True)
def a_waiting_shared_job_moves_on_when_its_member_is_denied(server):
	guest = Device(server, v5=True, user="guest", properties=[(RECEIVE_MAXIMUM, 1)]).subscribe(JOBS, 1)
	for topic in ("jobs/open", "jobs/secret"):
		Device(server).publish(topic, "x", 1)
	becomes(lambda: consumers(server)[0]["num_ack_pending"], 2, 10, every=0.02, what="deliveries")
	staff = worker(server, "staff")
	reload(server, config(rest=MEMBERS))
	staff.expect("jobs/secret")
	guest.expect("jobs/open")


def relays(server, links, count):
	wait_until(lambda: str(page(server, links + "?subs=1")).count("$MQTT.relay.") >= count, "interest", every=0.02)


@test(server=False, natsd_only=True)
def a_shared_job_finds_its_member_on_another_server():
	with cluster(None, None, None, rest=MEMBERS) as (a, b, c):
		guests, staff = [worker(a, "guest"), worker(b, "guest")], worker(c, "staff")
		for server in (a, b, c):
			relays(server, "routez", 2)
		publisher = Device(a, v5=True)
		gets_every_secret_job(staff, publisher)
		wait_empty(a, "msgs")
		staff.leave()
		for _ in range(6):  # nobody may have these, and they do not block the group
			publisher.publish("jobs/secret", "x", 1)
		wait_empty(a, "msgs")
		for d in (*guests, publisher):
			d.silent()
			d.leave()
		wait_empty(a, "msgs", "consumer_count")


def envelope(*stops):
	return b"NATS/1.0\r\nNmqtt-Relay:%s\r\nNmqtt-Headers:0\r\n\r\n" % " ".join(stops).encode()


@test(server=False, natsd_only=True)
def only_servers_relay_jobs_and_never_in_a_circle():
	def relay(topic, payload, *further):
		header = envelope(stop, *further)
		leaf.send(f"HMSG {prefix}{topic} | {stop} {len(header)} {len(header + payload)}\r\n".encode() +
		          header + payload + b"\r\n")
	with hub_server(rest=MEMBERS) as hub, raw_leaf(hub, "staff") as leaf, nats(hub) as user:
		guest = worker(hub, "guest")
		leaf.until(b"LS+ $MQTT.relay.")
		group, stop = leaf.line().decode().split()[:2]
		prefix = "$MQTT.relay." + group.removesuffix(">")
		user.hpub(prefix + "jobs.open", envelope(stop), b"of a user")
		user.until(b"Permissions Violation")
		relay("jobs.open", b"in a circle", "other", stop)
		relay("jobs.open", b"too far", *["other"] * 200)
		relay("jobs.secret", b"denied")
		relay("jobs.open", b"good", "other")
		guest.expect("jobs/open", "good")


@test(server=False, natsd_only=True)
def a_relayed_job_obeys_the_exports_of_routes():
	text = 'cluster { name: C, listen: "127.0.0.1:-1", routes: %s, permissions { export { deny: "jobs.secret" } } }'
	with (Server(text % [], http=True) as a, Server(text % json.loads(read_text(a.ports_path))["cluster"]) as b,
	      nats(a) as sender, nats(b, "$MQTT.relay.>") as receiver):
		relays(a, "routez", 1)
		for topic in ("jobs.secret", "jobs.open"):
			sender.pub("$MQTT.relay.group." + topic)
		equal(receiver.msg().subject, "$MQTT.relay.group.jobs.open")


@test(server=False, natsd_only=True)
def a_shared_job_finds_its_member_in_another_domain():
	with hub_server(rest=MEMBERS) as hub, leaf_of(hub, "", OWN_DOMAIN) as leaf:
		guest, staff = worker(hub, "guest"), worker(leaf, None)
		relays(hub, "leafz", 1)
		relays(leaf, "leafz", 1)
		gets_every_secret_job(staff, Device(hub, v5=True), (0, 1))
		for server, d in ((hub, guest), (leaf, staff)):
			wait_empty(server, "msgs")
			d.silent()


@test(server=False, natsd_only=True)
def another_domain_does_not_acknowledge_a_message():
	with hub_server() as hub, leaf_of(hub, "", OWN_DOMAIN) as leaf:
		d, far = Device(hub), Device(leaf).subscribe("t", 1)
		wait_until(lambda: "$MQTT.msgs.>" in page(hub, "leafz?subs=1")["leafs"][0]["subscriptions_list"], "interest", every=0.02)
		os.kill(js := hub.role("js"), signal.SIGSTOP)
		try:
			d.offer("t", "x", 1)
			far.expect("t", "x", 1)
			marks = nats(hub, "mark")
			wait_until(lambda: far.publish("mark") or marks.flush(), "a message behind the leaf's acknowledgement", every=0.02)
			d.silent()
		finally:
			os.kill(js, signal.SIGCONT)
		d.acked(PUBACK)


@test(config=config(f'ack_wait: "{seconds(1.5)}s"'), natsd_only=True)
def a_slow_member_keeps_its_messages(server):
	"""The clock is a 3.1.1 subscriber, who gets its message again after each ack_wait."""
	slow, clock = Device(server, v5=True).subscribe("$share/g/jobs", 1), Device(server).subscribe("jobs", 1)
	Device(server).publish("jobs", "x", 1)
	slow.message()
	other = Device(server, v5=True).subscribe("$share/g/jobs", 1)
	for _ in range(3):
		clock.message()
	equal([c["num_redelivered"] for c in consumers(server) if "SHARE" in c["name"]], [0])
	slow.link.close()
	other.expect("jobs", "x")


@test(server=False, natsd_only=True)
def a_denied_topic_does_not_reach_a_leaf_node():
	users = """no_auth_user: all, authorization { users: [{user: all, password: p},
		{user: leaf, password: p, permissions: {subscribe: {deny: t.secret}}}] }"""
	with hub_server(rest=users) as hub, leaf_of(hub, login="leaf:p@") as leaf:
		d, publisher = Device(leaf).subscribe("t/+", 1), Device(hub)
		for topic in ("t/secret", "t/open"):
			publisher.publish(topic, "x", 1)
		d.expect("t/open")
		wait_empty(hub, "msgs")


@test(config=config(rest="no_auth_user: u, authorization { users: [{user: u, password: p}] }"))
def a_user_reads_stored_messages_through_a_consumer(server):
	d = Device(server)
	api(server, "CONSUMER.CREATE.$MQTT_msgs.c", {"stream_name": "$MQTT_msgs", "config": {"durable_name": "c"}})
	d.publish("t", "x", 1)
	c = nats(server, "pull")
	c.pub("$JS.API.CONSUMER.MSG.NEXT.$MQTT_msgs.c", "1", "pull")
	equal(c.msg().subject, "$MQTT.msgs.t")


@test(config=PLAIN, natsd_only=True)
def orphaned_consumers_are_deleted(server):
	for name in ("kept", "freed"):
		Device(server, name, clean=False).subscribe(name, 2).leave()
	api(server, "CONSUMER.CREATE.$MQTT_msgs.own", {"stream_name": "$MQTT_msgs", "config": {"durable_name": "own"}})
	api(server, "STREAM.MSG.DELETE.$MQTT_sess", {"seq": state(server, "sess")["last_seq"]})
	server.configure(config('js_api_timeout: "1s"'))  # the sweep waits so long
	restart(server)
	becomes(lambda: [state(server, s)["consumer_count"] for s in ("msgs", "out")], [2, 1], 10, every=0.05,
	        what="the sweep")
	equal({c["config"].get("filter_subject") for c in consumers(server)}, {None, "$MQTT.msgs.kept"})


@test(config=PLAIN, natsd_only=True)
def legacy_sessions_keep_their_consumers(server):
	old = "$MQTT_sess_ZCesaM56"
	Device(server, "sub", clean=False).subscribe("t", 1).leave()
	Device(server).publish("t", "waits", 1)
	server.configure(config('js_api_timeout: "1s"'))  # the sweep waits so long
	with JetStream(server) as js:
		js.checked(js.ask("STREAM.CREATE." + old, {"name": old}))
		js.store(old, body=stored(server, "sess", "ZCesaM56")[1])
		js.checked(js.ask("STREAM.PURGE.$MQTT_sess"))
		marked = {**js.ask("STREAM.INFO.$MQTT_sess")["config"], "description": "Legacy MQTT sessions are being converted"}
		js.checked(js.ask("STREAM.UPDATE.$MQTT_sess", marked))
	restart(server)
	wait_until(lambda: not api(server, "STREAM.INFO.$MQTT_sess")["config"].get("description"), "the conversion", every=0.05)
	true(old not in api(server, "STREAM.NAMES")["streams"], "the old stream is deleted")
	Device(server, "sub", clean=False).expect("t", "waits", 1)


@test(config=PLAIN, natsd_only=True)
def a_crash_during_subscribe_leaves_no_consumer(server):
	d = Device(server)
	js = server.role("js")
	os.kill(js, signal.SIGSTOP)
	try:
		d.send(packet(SUBSCRIBE, u16(1) + string("t") + b"\1"))
		with nats(server) as c:
			c.flush()
		os.kill(server.role("front"), signal.SIGKILL)
	finally:
		os.kill(js, signal.SIGCONT)
	server.wait_log("natsd-front is back")
	wait_empty(server, "sess")
	equal(consumers(server), [])


def users(*names):
	return config(rest=f"authorization {{ users: [{', '.join(f'{{user: {name}, password: p}}' for name in names)}] }}")


@test(config=users("old", "new"), natsd_only=True)
def the_session_of_a_removed_user_is_free(server):
	Device(server, "d", clean=False, user="old").subscribe("t", 1).leave()
	Device(server, user="new").publish("t", "x", 1)
	Device(server, "d", clean=False, user="new", code=5)
	reload(server, users("new"))
	d = Device(server, "d", clean=False, user="new")
	equal(d.present, 0)
	d.silent()


def holdings(server, **login):
	"""Records, consumers and queued messages."""
	with nats(server, **login) as c:
		sessions, messages = (ask(c, "$JS.API.STREAM.INFO.$MQTT_" + name)["state"] for name in ("sess", "msgs"))
	return sessions["messages"], messages["consumer_count"], messages["messages"]


@test(config=users("old", "older", "new"), natsd_only=True)
def sessions_end_with_their_user(server):
	def wait_for(*wanted):
		becomes(lambda: holdings(server, **{"user": "new", "pass": "p"}), wanted, 10, every=0.02,
		        what=f"holdings {wanted}")

	for name, user in (("away", "old"), ("during_the_stop", "older")):
		Device(server, name, clean=False, user=user).subscribe("t", 1).leave()
	connected = Device(server, "connected", clean=False, user="old").subscribe("u", 1)
	kept = Device(server, "kept", clean=False, user="new").subscribe("v", 1)
	kept.publish("t", "x", 1)
	wait_for(4, 4, 1)
	reload(server, users("older", "new"))
	connected.closed()
	wait_for(2, 2, 1)
	server.finish()
	server.configure(users("new"))
	server.start()
	wait_for(1, 1, 0)
	equal(Device(server, "kept", clean=False, user="new").present, 1)


def login_by_key(server, key, code=0):
	return Device(server, "d", clean=False, user="any", password=claims.user(claims.A, key=key, bearer_token=True), code=code)


def revoke(server, key, until, iat):
	claims.push(server, claims.account(claims.A, limits=claims.JETSTREAM, revocations={key: until}, iat=iat))


OPERATOR_MODE = config(rest=claims.config(claims.account(claims.A, limits=claims.JETSTREAM)))


@test(config=OPERATOR_MODE, natsd_only=True)
def the_session_of_a_revoked_user_is_free(server):
	login_by_key(server, claims.USER).subscribe("t", 1).leave()
	revoke(server, claims.USER.public, claims.ISSUED - 1, claims.ISSUED + 1)
	login_by_key(server, claims.OTHER_USER, 5)
	revoke(server, claims.USER.public, claims.ISSUED, claims.ISSUED + 2)
	other = claims.user(claims.A, key=claims.OTHER_USER, bearer_token=True)
	becomes(lambda: holdings(server, jwt=other), (0, 0, 0), 10, every=0.02, what="the end of the session")
	equal(login_by_key(server, claims.OTHER_USER).present, 0)


@test(config=OPERATOR_MODE, natsd_only=True)
def an_earlier_revocation_does_not_end_a_session_of_an_earlier_release(server):
	"""Its record lacks the time at which the JWT was issued."""
	c = claims.login(server, claims.user(claims.A))
	login_by_key(server, claims.USER).subscribe("t", 1).leave()
	stored = ask(c, "$JS.API.STREAM.MSG.GET.$MQTT_sess", {"last_by_subj": "$MQTT.sess.*"})["message"]
	record = json.loads(base64.b64decode(stored["data"]))
	del record["issued"]
	reload(server, OPERATOR_MODE + "natsd { mqtt_isolation: false }")
	ask(c, stored["subject"], record)
	reload(server, OPERATOR_MODE)
	revoke(server, claims.USER.public, claims.ISSUED - 1, claims.ISSUED + 1)
	login_by_key(server, claims.OTHER_USER, 5)
	equal(login_by_key(server, claims.USER).present, 1)


@test(config=OPERATOR_MODE, natsd_only=True)
def revoking_all_users_keeps_a_session_until_another_key_claims_it(server):
	def renewed(key, iat):
		return Device(server, "d", clean=False, user="any", password=claims.user(claims.A, key=key, bearer_token=True, iat=iat))

	login_by_key(server, claims.USER).leave()
	revoke(server, "*", claims.ISSUED, claims.ISSUED + 1)
	d = renewed(claims.USER, claims.ISSUED + 2)
	equal(d.present, 1)
	d.leave()
	revoke(server, "*", claims.ISSUED + 2, claims.ISSUED + 3)
	equal(renewed(claims.OTHER_USER, claims.ISSUED + 4).present, 0)


@test(config=config(rest="accounts { $SYS { users: [{user: sys, password: p}] } }"), natsd_only=True, http=True)
def an_operator_evicts_a_session(server):
	def evict(**options):
		reply = ask(system, f"$SYS.REQ.SERVER.{page(server, 'varz')['server_id']}.NATSD.EVICT", options)
		return reply.get("error", {}).get("description")

	system = nats(server, **{"user": "sys", "pass": "p"})
	Device(server, "away", clean=False).subscribe("t", 2).leave()
	d = Device(server, "here", v5=True, clean=False, properties=LASTING).subscribe("u", 1)
	d.publish("t", "x", 1)
	equal((evict(mqtt_client="away"), evict(account="$G", mqtt_client="here")), (None, None))
	d.closed(0x98)
	equal(holdings(server)[:2], (0, 0))
	wait_empty(server, "msgs")
	equal([evict(mqtt_client="away"), evict(mqtt_client="a.b"), evict(account="none", mqtt_client="away"), evict()],
	      ["no such MQTT session"] * 2 + ["no such account", "mqtt_client must name a client ID"])


@test(config=PLAIN, natsd_only=True)
def a_version_3_client_may_share(server):
	members = [Device(server, v5=v5).subscribe("$share/g/jobs", 1) for v5 in (False, True)]
	members[1].leave()
	Device(server).publish("jobs", "x", 1)
	members[0].expect("jobs", "x", 1)
	members[0].unsubscribe("$share/g/jobs")
	wait_empty(server, "msgs", "consumer_count")


@test(config=config(rest="natsd { mqtt5: false }"), natsd_only=True)
def a_stored_plain_share_filter_stays_plain(server):
	Device(server, "d", clean=False).subscribe("$share/g/jobs", 1).leave()
	reload(server, PLAIN)
	d = Device(server, "d", clean=False).subscribe("$share/g/jobs", 1)
	Device(server).publish("$share/g/jobs", "x", 1)
	d.expect("$share/g/jobs", "x")
	d.unsubscribe("$share/g/jobs")
	equal(consumers(server), [])


@test(config=PLAIN, natsd_only=True)
def many_subscriptions_are_amendments(server):
	d = Device(server, "d", v5=True, clean=False, properties=LASTING)
	for n in range(100):
		d.subscribe(f"devices/{n}/#", 1)
	d.subscribe("devices/3/#", 0)
	last = api(server, "STREAM.MSG.GET.$MQTT_sess", {"last_by_subj": "$MQTT.sess.>"})["message"]
	true(len(last["data"]) < 1000, "a small last write")
	crash(server)
	for n in (3, 99):
		Device(server).publish(f"devices/{n}", "x", 1)
	d = Device(server, "d", v5=True, clean=False, properties=LASTING)
	d.expect("devices/99", "x", 1)
	d.silent()
	equal(state(server, "msgs")["consumer_count"], 198)
	becomes(lambda: state(server, "sess")["num_subjects"], 1, 10, what="one record, once the publishers' are deleted")


@test(config=PLAIN)
def a_repeated_publish_is_staged_once(server):
	d, c = Device(server), nats(server, "$MQTT.qos2.in.>")
	for dup in (False, True, False):
		d.offer("t", "x", 2, dup=dup)
	for _ in range(3):
		d.acked(PUBREC)
	d.release()
	equal(c.flush().count(b"HMSG"), 1)


@test(config=PLAIN, natsd_only=True)
def topics_may_have_spaces(server):
	topics = ["zigbee2mqtt/Living Room", " a. b / ", "a/ /.  "]
	c, d = nats(server, "zigbee2mqtt.*"), Device(server)
	for topic in topics:
		d.publish(topic, "x", 1, True)
	equal(c.msg().subject, "zigbee2mqtt.Living/+Room")
	for topic in topics:
		d = Device(server, v5=True).subscribe(topic, 2)
		d.expect(topic, "x", 1, True)
		Device(server).publish(topic, "y", 2)
		d.expect(topic, "y", 2)


@test(config=PLAIN, natsd_only=True)
def a_version_5_client_id_may_have_spaces(server):
	Device(server, "living room", code=2)
	d = Device(server, "living room", v5=True, clean=False, properties=LASTING)
	for number in (1, 2):
		d.offer("t", "x", 2, id=number)
		d.acked(PUBREC, number)
	restart(server)
	d, c = Device(server, "living room", v5=True, clean=False, properties=LASTING), nats(server, "t")
	d.release()
	equal(c.msg().payload, b"x")
	Device(server, "living room", v5=True).leave()
	wait_empty(server, "qos2in")


@test(config=PLAIN)
def a_level_may_be_a_greater_than_sign(server):
	d = Device(server).subscribe("#", 2)
	for qos in range(3):
		Device(server).publish("a/>/b", "x", qos)
		d.expect("a/>/b", "x", qos)


main()
