#!/usr/bin/env python3
"""Work that spans many commits loses and doubles nothing when natsd-js is killed, and holds up only its own stream."""

import contextlib
import os
import random
import signal
import time

from harness import (
	LONG,
	SEED,
	Server,
	Skip,
	becomes,
	equal,
	gone,
	kill_quietly,
	main,
	proc_stat,
	test,
	tree,
	wait_until,
)
from harness.build import need_kill_points
from harness.deaths import KILLED
from harness.jetstream import MS, STORAGES, JetStream, code, dead_letters, from_now, has, in_batch, schedule, settings
from harness.scenario import scenario
from harness.web import page

KILLS = 100 if LONG else 6
MANY = 60000  # messages whose removal takes many slices


def rounds(js):
	"""Kills natsd-js a moment after each pass of the caller's loop."""
	chance = random.Random(SEED)
	for n in range(KILLS):
		yield n
		time.sleep(chance.random() ** 2 * 0.03)
		js.kill_js()
		js.api("INFO")


def holds_numbers(js, stream, count, arrange=list):
	js.reaches(stream, count)
	found = arrange(int(m.text) for m in js.push("check", stream, ack_policy="none").take(count))
	equal([(n, value) for n, value in enumerate(found) if n != value][:5], [], stream)
	has(js.state(stream), messages=count)


@scenario(settings(), natsd_only=True)
def mirrors_and_sources(js):
	origins, copies = [], []
	for storage, other in (STORAGES, STORAGES[::-1]):
		for retention in ("limits", "workqueue"):
			for kind in ("mirror", "sources"):
				origin = {"name": f"{storage}-{retention}-{kind}"}
				origins.append(origin["name"])
				copies.append("copy-" + origin["name"])
				js.stream(origins[-1], storage=storage, retention=retention)
				js.stream(copies[-1], storage=other, **{kind: origin if kind == "mirror" else [origin]})
	for n in rounds(js):
		js.send("".join(f"PUB {name}.a 6\r\n{i:06}\r\n" for i in range(300 * n, 300 * (n + 1)) for name in origins))
	for origin, copy in zip(origins, copies, strict=True):
		holds_numbers(js, copy, 300 * KILLS)
		js.reaches(origin, 0 if "workqueue" in origin else 300 * KILLS)


@scenario(settings(), natsd_only=True)
def copies_when_the_whole_server_is_killed(js):
	js.stream(retention="workqueue")
	js.stream("A", sources=[{"name": "S"}])
	js.stream("M", mirror={"name": "A"})
	for n in range(3):
		js.fill(1500, first=1500 * n)
		pids = tree(js.server.pid)
		for pid in pids:
			kill_quietly(pid)
		js.server.process.wait()
		wait_until(lambda pids=pids: all(map(gone, pids)), "all processes to end")
		js.restart()
	holds_numbers(js, "M", 4500)
	js.reaches("S", 0)


@scenario(settings('limits { batch { timeout: "10m" } }'), natsd_only=True)
def open_batches(js):
	"""Atomic batches of 60 messages and one long fast batch, with a kill after every 150 messages."""
	commits, fast, total = js.listen(), js.listen("fast.>"), 150 * KILLS
	js.stream("F", allow_batched=True)
	for storage in STORAGES:
		js.stream(storage, storage=storage, allow_atomic=True)
	for n in rounds(js):
		for i in range(150 * n, 150 * (n + 1)):
			last = i % 60 == 59
			for storage in STORAGES:
				js.post(storage + ".a", str(i), in_batch("b", i % 60 + 1, int(last)), commits.subject if last else None)
			js.post("f.a", str(i), reply=f"fast.b.50.fail.{i + 1}.{min(i, 1)}.$FI")
	js.post("f.a", reply=f"fast.b.50.fail.{total + 1}.3.$FI")
	for stream in ("F", *STORAGES):
		holds_numbers(js, stream, total)
	equal([m.json.get("count") for m in commits.rest()], [60] * (2 * total // 60))
	equal([m.json["seq"] for m in fast.rest()], [*range(0, total + 1, 50), total])


@scenario(settings(), natsd_only=True)
def schedules(js):
	for storage in STORAGES:
		js.stream(storage, storage=storage, allow_msg_schedules=True)
	for n in rounds(js):
		for i in range(200 * n, 200 * (n + 1)):
			for storage in STORAGES:
				js.post(f"{storage}.{i}", str(i), schedule("@at " + from_now(i % 200 / 2000), storage + ".out"))
	for storage in STORAGES:
		becomes(lambda name=storage: js.state(name)["num_subjects"], 1, 10, every=0.03, what="all to fire")
		holds_numbers(js, storage, 200 * KILLS, sorted)


@scenario(settings(), natsd_only=True)
def dead_letters_once(js):
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	js.stream(retention="workqueue")
	js.stream("D")
	deliveries = js.push(max_deliver=2, ack_wait=2 * MS, max_ack_pending=50, metadata=dead_letters("d.a"))
	for n in rounds(js):
		js.fill(200, first=200 * n)
	holds_numbers(js, "D", 200 * KILLS, sorted)
	equal((js.state()["messages"], len(exhausted.rest()), len(deliveries.rest())), (0, 200 * KILLS, 400 * KILLS))


def fill_many(js, name="S"):
	"""The first message stays, so that the others are removed one by one."""
	js.post(name.lower() + ".kept")
	js.send(f"PUB {name.lower()}.a 0\r\n\r\n" * MANY)
	js.reaches(name, MANY + 1)


def await_removals(js):
	"""Until each stream has lost a message, or has only those left that stay."""
	def counts():
		(account,) = page(js.server, "jsz?streams=1")["account_details"]
		return {s["name"]: s["state"]["messages"] for s in account["stream_detail"]}
	before = counts()
	wait_until(lambda: all(n < before[name] or n <= KILLS + 1 for name, n in counts().items()), "the removals to advance", 60)


@scenario(settings(), natsd_only=True)
def long_purge_and_sweep(js):
	js.stream()
	js.stream("I", retention="interest")
	js.consumer(stream="I")
	js.consumer("K", "I", filter_subject="i.kept")
	purged, deleted = js.listen(), js.listen()
	for name in "SI":
		fill_many(js, name)
	js.post("$JS.API.STREAM.PURGE.S", {"filter": "s.a"}, reply=purged.subject)
	js.post("$JS.API.CONSUMER.DELETE.I.C", reply=deleted.subject)
	for n in rounds(js):
		if n > 0 and n % 2 == 0:  # a third death within one slice would take its stream offline
			await_removals(js)
		js.post("s.a", str(n))
		js.post("i.kept", str(n))
	has(purged.next().json, purged=MANY)
	has(deleted.next().json, success=True)
	for name in "SI":
		js.reaches(name, KILLS + 1)
		equal(js.texts(name), ["", *map(str, range(KILLS))])
	equal(purged.rest() + deleted.rest(), [])


@contextlib.contextmanager
def behind_a_purge(js, inbox):
	"""What is sent in the block reaches natsd-js together with a long purge of S, and behind it."""
	pid = js.server.role("js")
	os.kill(pid, signal.SIGSTOP)
	becomes(lambda: proc_stat(pid)[0], "T", 10, what="natsd-js to halt")
	js.post("$JS.API.STREAM.PURGE.S", {"filter": "s.a"}, reply=inbox.subject)
	yield
	js.silent()
	os.kill(pid, signal.SIGCONT)


@scenario(settings(), natsd_only=True)
def other_streams_answer_during_a_purge(js):
	for name in "SM":
		js.stream(name, storage="memory")
	fill_many(js)
	with behind_a_purge(js, js.replies):
		for subject in ("s.a", "m.a"):
			js.post(subject, reply=js.replies.subject)
	equal([m.json.get("stream") for m in js.replies.take(3)], ["M", None, "S"])


ACCOUNTS = """accounts { A { users: [{user: A, pass: A}], jetstream: on }, SYS { users: [{user: SYS, pass: SYS}] } }
	system_account: SYS, no_auth_user: A"""


@scenario(settings(other=ACCOUNTS), natsd_only=True)
def queue_limits(js):
	js.stream()
	fill_many(js)
	js.server.configure(settings("max_buffered_msgs: 3, max_buffered_size: 1000, request_queue_limit: 2, info_queue_limit: 1",
	                             ACCOUNTS))
	js.restart()
	js.state()
	purged, large, published, infos, gets = (js.listen() for _ in range(5))
	with JetStream(js.server, "SYS") as system:
		events = system.listen("$JS.EVENT.ADVISORY.API.LIMIT_REACHED")
		system.flush()
		with behind_a_purge(js, purged):
			js.post("s.b", "x" * 1000, reply=large.subject)
			for subject, body, inbox in (("s.b", "", published), ("$JS.API.STREAM.INFO.S", "", infos),
			                             ("$JS.API.STREAM.MSG.GET.S", {"seq": 1}, gets)):
				for _ in range(4):
					js.post(subject, body, reply=inbox.subject)
		has(events.next().json, type="io.nats.jetstream.advisory.v1.api_limit_reached", dropped=1)
	equal(large.next().status, "429 Too Many Requests")
	for inbox, limit in ((published, 3), (infos, 1), (gets, 2)):
		equal([code(m.json) for m in inbox.take(4)], [10167] * (4 - limit) + [None] * limit)
	has(js.state(), messages=4)


@scenario(settings(), natsd_only=True)
def queue_limit_without_acks(js):
	js.stream(no_ack=True)
	fill_many(js)
	js.server.configure(settings("max_buffered_msgs: 3"))
	js.restart()
	js.state()
	published = js.listen()
	with behind_a_purge(js, js.listen()):
		for _ in range(5):
			js.post("s.b", reply=published.subject)
	equal((js.state()["messages"], published.rest()), (4, []))


@scenario(settings(), natsd_only=True)
def request_ids_outlive_natsd_js(js):
	def delete_all():
		return [js.request(f"$JS.API.STREAM.DELETE.{name}", "", {"Nats-Request-Id": "1"}).json for name in STORAGES]

	for name in STORAGES:
		js.stream(name, storage=name)
	begin, first = time.monotonic(), delete_all()
	js.kill_js()
	again = delete_all()
	if time.monotonic() - begin > 5:
		raise Skip("the restart took longer than an id is kept")
	equal(again, [js.checked(reply) for reply in first])


@scenario(settings(), natsd_only=True)
def interrupted_backup_ends_with_an_error(js):
	js.stream()
	js.store("s.a", body=os.urandom(8000).hex())
	chunks = js.listen()
	js.api("STREAM.SNAPSHOT.S", {"deliver_subject": chunks.subject, "chunk_size": 1024, "window_size": 1024})
	chunks.next()
	js.kill_js()
	equal(chunks.next().status, "500 JetStream was restarted")
	js.kill_js()
	equal(chunks.rest(), [])


@scenario(settings(), natsd_only=True)
def a_deleted_consumer_stays_deleted_after_a_crash(js):
	js.stream()
	js.consumer()
	js.api("CONSUMER.DELETE.S.C")
	js.kill_js()
	equal(code(js.ask("CONSUMER.INFO.S.C")), 10014)


@test(server=False, natsd_only=True)
def a_subscription_in_the_last_commit_ends_with_its_process():
	need_kill_points()
	for visit in range(8, 12):  # one of these sends the subscription of a restore
		with Server(settings(), http=True, env={"NATSD_KILL": f"js: sent@{visit}"}) as server, JetStream(server) as js:
			server.may_die("js", KILLED)
			first = server.role("js")
			js.api("INFO")
			before = page(server, "subsz")["num_subscriptions"]
			while not gone(first):
				name = f"S{random.getrandbits(32)}"
				js.post(js.api(f"STREAM.RESTORE.{name}", {"config": {"name": name}})["deliver_subject"], reply="ended")
			js.api("INFO")
			becomes(lambda server=server, before=before: page(server, "subsz")["num_subscriptions"] <= before, True)


main()
