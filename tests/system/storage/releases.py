#!/usr/bin/env python3
"""The store marks what an earlier release would misread.  NATSD_OLD names such a release."""

import json
import os
import subprocess

from harness import Skip, build_dir, equal, main, test, true, wait_until
from harness.jetstream import SECOND, JetStream
from harness.operate import contains
from harness.storage import contents, marks, settings, store_of

ORDERED = {"metadata": {"natsd.order_key": "2"}}
MARK = b"}\norder_key"
on_files = test(config=settings(), natsd_only=True)
in_short_slices = test(config=settings() + "\nnatsd { js_slice_steps: 500 }", natsd_only=True)


def is_marked(server, mark=MARK):
	return any(mark in data for data in contents(store_of(server)).values())


def store_consumer(server, name, text):
	"""Into the stream S of a server that is stopped for it."""
	server.stop()
	owner = store_of(server).stat()
	tool = f"{build_dir()}/tests/system/storage/set_config"
	subprocess.run([tool, store_of(server).parent, "S", text, "$G", name], check=True)
	for path in store_of(server).rglob("*"):
		os.chown(path, owner.st_uid, owner.st_gid)
	server.start()


def refusal(server, stream="S"):
	with JetStream(server) as s:
		return s.ask(f"STREAM.INFO.{stream}").get("error", {}).get("description", "")


@on_files
def an_order_per_key_is_marked_where_no_client_sees_it(server):
	with JetStream(server) as s:
		s.stream("S")
		s.consumer("PLAIN")
		true(not is_marked(server), "a mark without the feature")
		s.consumer("C", **ORDERED)
		before = s.api("CONSUMER.INFO.S.C")["config"]
	server.stop()
	true(is_marked(server), "no mark")
	server.start()
	with JetStream(server) as s:
		equal(s.api("CONSUMER.INFO.S.C")["config"], before)
		equal(before["metadata"]["_nats.req.level"], "0")


@on_files
def a_store_without_marks_gets_them(server):
	with JetStream(server) as s:
		s.stream("S")
	store_consumer(server, "C", json.dumps({"config": {"durable_name": "C", "ack_policy": "explicit", **ORDERED}}))
	wait_until(lambda: is_marked(server), "the mark")


def earlier_release():
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("NATSD_OLD is not set")
	return old


def reset_and_reopen(server, binary):
	with JetStream(server) as s:
		s.stream()
		s.consumer(max_ack_pending=-1, ack_wait=3600 * SECOND)
		s.fill(10000)
		s.fetch(10000)
		s.api("CONSUMER.INFO.S.C")  # awaits the commits in flight, behind which the whole reset could join one commit
		true(not is_marked(server, b"\nconsumer_task"), "a mark without a task")
		s.api("CONSUMER.RESET.S.C")
		wait_until(lambda: is_marked(server, b"\nconsumer_task"), "the mark")
	server.stop()
	equal(marks(store_of(server).parent), [])
	server.configure(settings())
	server.binary = binary
	server.start()
	equal(refusal(server), "")


@in_short_slices
def a_long_reset_is_marked(server):
	reset_and_reopen(server, server.binary)


@in_short_slices
def an_earlier_release_opens_the_store_after_a_long_reset(server):
	reset_and_reopen(server, earlier_release())


@on_files
def an_unknown_feature_takes_the_stream_offline(server):
	with JetStream(server) as s:
		s.stream("S")
		s.stream("OTHER")
	for name, text in ("natsd.features", ""), ("C", '{"config":{"durable_name":"C"}}'):
		store_consumer(server, name, text + "\nnovelty")
		wait_until(lambda: 'the feature "novelty" needs a later release' in refusal(server), "the refusal")
		equal(refusal(server, "OTHER"), "")
		store_consumer(server, name, text + "\norder_key\ncluster_letters\nconsumer_task\nrepair")
		equal(refusal(server), "")
	with JetStream(server) as s:
		equal(s.api("CONSUMER.NAMES.S")["consumers"], ["C"])


@on_files
def an_earlier_release_refuses_only_while_the_feature_is_used(server):
	old, ours = earlier_release(), server.binary

	def run(binary):
		server.stop()
		server.binary = binary
		server.start()

	with JetStream(server) as s:
		s.stream("S")
		s.stream("OTHER")
		s.consumer("C", **ORDERED)
	run(old)
	contains(refusal(server), "unsupported")
	equal(refusal(server, "OTHER"), "")
	run(ours)
	with JetStream(server) as s:
		s.api("CONSUMER.DELETE.S.C")
	run(old)
	equal(refusal(server), "")


main()
