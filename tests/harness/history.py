"""A store with a past, as each release of nats-server can write it, and what a server then serves from it."""

import base64
import datetime
import json
import time
import zlib

from harness import becomes
from harness.storage import CENTURY, create

SECOND = 10**9


def durable(js, stream, name, **config):
	config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": CENTURY, **config}
	js.api(f"CONSUMER.DURABLE.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def publish(js, name, count, size=0):
	for i in range(1, count + 1):
		js.publish(f"{name}.{i % 3}", b"%d" % i + b"." * size)


def work(js, stream, consumer, count, acknowledged):
	for at, reply in enumerate([js.fetch(1, consumer, stream)[0].reply for _ in range(count)]):
		if at in acknowledged:
			js.request(reply, b"+ACK")


def wait_for(js, name, messages):
	becomes(lambda: js.state(name)["messages"], messages, every=0.02, what=f"{messages} messages in {name}")


def fill_deletions(js, size):
	create(js, "DELETED", max_bytes=120000)  # this limit makes the blocks small
	publish(js, "DELETED", 90, size)
	js.api("STREAM.PURGE.DELETED", {"seq": 6})
	js.api("STREAM.PURGE.DELETED", {"filter": "DELETED.1"})
	for seq, no_erase in ((8, True), (9, False), (50, True), (90, True)):
		js.api("STREAM.MSG.DELETE.DELETED", {"seq": seq, "no_erase": no_erase})
	durable(js, "DELETED", "busy")
	work(js, "DELETED", "busy", 5, {0, 3})
	create(js, "PURGED")
	publish(js, "PURGED", 10)
	js.api("STREAM.PURGE.PURGED")
	create(js, "UNUSED")
	for name, limit in (("KEYS", {"max_msgs_per_subject": 1}), ("LAST", {"max_msgs": 4})):
		create(js, name, **limit)
		js.publish(f"{name}.cold", b"cold")
		publish(js, name, 10)
	for name, retention in (("QUEUE", "workqueue"), ("INTEREST", "interest")):
		create(js, name, retention=retention)
		durable(js, name, "worker")
		publish(js, name, 10)
		work(js, name, "worker", 7, {0, 1, 3, 4, 6})
		wait_for(js, name, 5)


def fill_sources(js):
	"""DONE has finished all but its first job.  BEHIND is empty, and was full when its source last tried."""
	create(js, "ORDERS")
	publish(js, "ORDERS", 6)
	source = {"name": "ORDERS"}
	js.api("STREAM.CREATE.MIRROR", {"name": "MIRROR", "mirror": source})
	create(js, "COPY", sources=[source])
	create(js, "DONE", retention="workqueue", sources=[source])
	for name in ("MIRROR", "COPY", "DONE"):
		wait_for(js, name, 6)
	durable(js, "DONE", "worker")
	work(js, "DONE", "worker", 6, range(1, 6))
	wait_for(js, "DONE", 1)


def fill_backlog(js):
	create(js, "BEHIND", retention="workqueue", max_msgs=4, discard="new", sources=[{"name": "ORDERS"}])
	durable(js, "BEHIND", "worker")
	wait_for(js, "BEHIND", 4)
	work(js, "BEHIND", "worker", 4, range(4))


def fill_timers(js, version):
	"""Each has something that comes due soon after the server has stopped."""
	if version >= (2, 11):
		create(js, "LEASES", allow_msg_ttl=True, subject_delete_marker_ttl=CENTURY, max_msgs_per_subject=1,
		          allow_rollup_hdrs=True)
		for key, ttl in (("short", "3s"), ("never", "never"), ("long", "876000h")):
			js.publish(f"LEASES.{key}", b"held", {"Nats-TTL": ttl})
	if version >= (2, 12):
		create(js, "PLANS", allow_msg_schedules=True, allow_rollup_hdrs=True)
		soon = datetime.datetime.fromtimestamp(time.time() + 4, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
		for key, when in (("past", "2020-01-01T00:00:00Z"), ("soon", soon), ("far", "2200-01-01T00:00:00Z")):
			js.publish(f"PLANS.{key}", b"run", {"Nats-Schedule": f"@at {when}", "Nats-Schedule-Target": f"PLANS.run.{key}"})
		becomes(lambda: js.state("PLANS")["last_seq"], 4, 10, what="the overdue schedule")


def fill(js, version, encrypted):
	fill_deletions(js, 0 if encrypted else 1000)  # several blocks, where the archive can compress them
	fill_sources(js)
	time.sleep(2.5)  # nats-server writes the state of consumers, and 2.9 its deletions, in the background
	fill_timers(js, version)
	fill_backlog(js)
	time.sleep(0.3)
	return {name: js.state(name)["last_seq"] for name in js.api("STREAM.NAMES")["streams"]}


def digest(message, was_stored):
	"""A message that the new server has made has its own time, and its own order of headers."""
	if was_stored:
		return zlib.crc32(json.dumps(message, sort_keys=True).encode())
	return [message["subject"], base64.b64decode(message.get("data", "")).decode()]


def describe_stream(js, name, stored):
	state = js.state(name)
	found = (js.ask(f"STREAM.MSG.GET.{name}", {"seq": seq + 1}).get("message") for seq in range(state["last_seq"]))
	return {
		# A stream that never had a message begins at 1 after 2.9 has stopped, and otherwise at 0.
		"state": [state["messages"], max(state["first_seq"], 1), state["last_seq"]],
		"messages": {str(m["seq"]): digest(m, m["seq"] <= stored) for m in found if m},
		"consumers": {
			c["name"]: [c["delivered"]["consumer_seq"], c["num_ack_pending"], c["num_pending"]]
			for c in js.api(f"CONSUMER.LIST.{name}")["consumers"] if "durable_name" in c["config"]
		},
	}


def go_on(js):
	"""New work shows where each source resumes."""
	js.publish("ORDERS.new", b"7")


def describe(js, stored):
	"""stored: the last sequence of each stream when its first server stopped."""
	return {name: describe_stream(js, name, stored.get(name, 0)) for name in js.api("STREAM.NAMES")["streams"]}
