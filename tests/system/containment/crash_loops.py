#!/usr/bin/env python3
"""A stream or consumer whose work keeps ending natsd-js goes offline, and all else is served.

Needs a build with kill points, in which work on an asset named fault-<work>-<n> aborts the first n processes.
"""

import os
import signal
import time

from harness import Server, add, equal, main, seconds, true, wait_until
from harness.build import need_kill_points
from harness.cluster import Cluster, eventually
from harness.deaths import ABORTED, ANY_NUMBER, KILLED
from harness.jetstream import JetStream, becomes, code, has, seqs, settings
from harness.web import get

STREAM_OFFLINE, CONSUMER_OFFLINE = 10194, 10195


def on_one_server(function):
	def run():
		need_kill_points()
		with Server(settings(), workers=1, http=True) as server, JetStream(server) as js:
			server.may_die("js", f"{ABORTED}|{KILLED}", ANY_NUMBER)  # the cases count them
			js.stream("OTHER")
			function(js)
			js.store("other.a")
			true("step budget" not in server.settled_log(), "no other fault")
	add(function.__name__, run, server=False)


def deaths(server):
	return server.settled_log().count("natsd-js, life ")


def health(server):
	return get(server, "healthz").json().get("error", "ok")


def expect_offline(js, verb, error, work, died):
	becomes(lambda: code(js.ask(verb)) if "natsd-js died" in health(js.server) else None, error)
	for reason in js.ask(verb)["error"]["description"], health(js.server):
		true(f"natsd-js died repeatedly while {work}" in reason, reason)
	equal(deaths(js.server), died)


@on_one_server
def a_stream_that_cannot_be_loaded_is_tried_again_on_request(js):
	name = "fault-load-3"
	js.stream(name, subjects=["s.>"])
	js.store("s.a")
	os.kill(js.server.role("js"), signal.SIGKILL)
	expect_offline(js, f"STREAM.INFO.{name}", STREAM_OFFLINE, "loading it", 3)
	has(js.api("STREAM.LIST"), missing=[name])
	equal(code(js.try_stream("T", subjects=["s.a"])), 10065)
	js.server.restart_role("js")
	has(js.state(name), messages=1)
	equal(health(js.server), "ok")


@on_one_server
def a_stream_that_exhausts_the_memory_at_every_start_can_be_deleted(js):
	name = "kill-load-99"
	js.stream(name)
	os.kill(js.server.role("js"), signal.SIGKILL)
	expect_offline(js, f"STREAM.INFO.{name}", STREAM_OFFLINE, "loading it", 4)
	js.api(f"STREAM.DELETE.{name}")
	equal(health(js.server), "ok")
	js.stream(name)


@on_one_server
def a_purge_that_advances_between_kills_is_not_blamed_for_them(js):
	name = "later-timer-5"
	js.stream(name, subjects=["s.>"])
	js.store("s.kept")
	js.fill(5000)
	has(js.api(f"STREAM.PURGE.{name}", {"filter": "s.a"}), purged=5000)
	equal((deaths(js.server), health(js.server)), (5, "ok"))


@on_one_server
def a_consumer_whose_timer_crashes_keeps_its_messages(js):
	name = "fault-timer-2"
	js.stream(retention="interest")
	js.consumer()
	js.post(f"$JS.API.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name, "ack_policy": "explicit"}})
	expect_offline(js, f"CONSUMER.INFO.S.{name}", CONSUMER_OFFLINE, "running its timers", 2)
	js.store("s.a")
	js.ack(js.fetch()[0])
	equal(js.pull(name=name).next().status, "503")
	equal(code(js.try_consumer(name)), CONSUMER_OFFLINE)
	js.server.restart_role("js")
	equal(seqs(js.fetch(name=name)), [1])


@on_one_server
def a_consumer_that_crashes_reports_leaves_the_pages_working(js):
	name = "fault-report-99"
	js.stream()
	js.consumer(name)
	js.consumer()
	wait_until(lambda: '"name": "C"' in get(js.server, "jsz?consumers=1").body, "a page", 60)
	expect_offline(js, f"CONSUMER.INFO.S.{name}", CONSUMER_OFFLINE, "reporting on it", 2)
	has(js.api("CONSUMER.LIST.S"), missing=[name])
	js.api(f"CONSUMER.DELETE.S.{name}")
	equal(health(js.server), "ok")


@on_one_server
def a_page_does_not_wait_for_a_report_whose_writer_has_died(js):
	js.stream(storage="memory")
	for n in range(60):  # the report has sent its first pieces when it comes to the last consumer
		js.consumer(f"C{n}")
	js.consumer("kill-report-1")
	began = time.monotonic()
	true("unavailable" in get(js.server, "jsz?consumers=1").body, "the page fails")
	true(time.monotonic() - began < seconds(2.5), "the page has waited for its timeouts")
	js.server.wait_log("natsd-js is back")
	true("kill-report-1" in get(js.server, "jsz?consumers=1").body, "the next page works")


@on_one_server
def a_client_that_repeats_a_crashing_request_does_not_repeat_the_crash(js):
	name = "fault-request-99"
	js.stream(name, subjects=["s.>"])
	equal(code(js.publish("s.a")), 10023)
	equal(health(js.server), "ok")
	js.request("s.a")
	expect_offline(js, f"STREAM.INFO.{name}", STREAM_OFFLINE, "serving its requests", 4)


def in_a_cluster(function):
	def run():
		need_kill_points()
		with Cluster() as c:
			for node in c.servers:
				node.may_die("js", ABORTED, ANY_NUMBER)
			c.js.stream("OTHER")
			c.disturb()  # by the faults that the names of streams ask for
			function(c)
			c.js.store("other.a")
	add(function.__name__, run, server=False)


@in_a_cluster
def a_log_entry_that_crashes_all_replicas_stops_only_its_stream(c):
	name = "fault-apply-99"
	c.js.stream(name, subjects=["s.>"])  # the fault begins with its first message

	def is_offline():
		c.js.attempt("s.a")
		return sum("applying its log" in node.health() for node in c.servers) >= 2

	eventually(is_offline, "offline")
	becomes(lambda: code(c.js.ask(f"STREAM.INFO.{name}")), STREAM_OFFLINE, what="its reason")
	c.js.api(f"STREAM.DELETE.{name}")
	becomes(lambda: [node.health() for node in c.servers], ["ok"] * 3, what="health")


@in_a_cluster
def an_assignment_that_crashes_every_server_can_be_deleted(c):
	name = "fault-assignment-99"
	c.js.stream(name)  # the fault begins with the second process
	for node in c.servers:
		node.signal_role("js", signal.SIGKILL)
	eventually(lambda: "reading its assignment" in str(c.js.ask(f"STREAM.INFO.{name}")), "its reason")
	c.js.api(f"STREAM.DELETE.{name}")
	equal(c.js.api("STREAM.NAMES")["streams"], ["OTHER"])


@in_a_cluster
def another_server_leads_a_stream_that_is_offline_on_one(c):
	name = "fault-load-99"
	c.js.stream(name, subjects=["s.>"])
	c.js.consumer(stream=name)
	leader = c.leader(name)
	c.elect(leader, f"{name}.C")
	leader.signal_role("js", signal.SIGKILL)
	eventually(lambda: "loading it" in leader.health(), "offline")
	c.js.store("s.a")
	equal(seqs(c.js.fetch(stream=name)), [1])


main()
