#!/usr/bin/env python3
"""Long work runs in slices and gives exact results.

In a build with kill points a turn has a small budget, and natsd-js aborts when a loop exceeds it.
"""

import json
import os
import re
import signal

from harness import becomes, equal, main, true, wait_until
from harness.jetstream import code, has, in_batch, seqs, settings
from harness.operate import reload
from harness.scenario import Scenario, Troupe, single_servers
from harness.web import health, metric, metrics, page

COUNT, TENANTS = 24000, 40
# These cases keep the processors busy, and a page waits only 4 s for exact counts.
troupe = Troupe(single_servers, at_once=4)


def scenario(config):
	return lambda function: troupe.add(Scenario(function.__name__, function, config, limits=None, natsd_only=True))


def subject_of(seq):
	return f"s.{seq % TENANTS}.{seq // TENANTS}"


def fill(js, count=COUNT, **config):
	js.stream(allow_direct=True, **config)
	for start in range(1, count + 1, 6000):
		*most, last = range(start, min(start + 6000, count + 1))
		js.send("".join(f"PUB {subject_of(seq)} 0\r\n\r\n" for seq in most))
		js.store(subject_of(last))


def pending_on_page(js):
	stream = page(js.server, "jsz?consumers=1")["account_details"][0]["stream_detail"][0]
	return {c["name"]: c["num_pending"] for c in stream["consumer_detail"]}


def pending_in_list(js):
	return {c["name"]: c["num_pending"] for c in js.api("CONSUMER.LIST.S")["consumers"]}


def reading_consumers(js):
	"""Returns what each has pending."""
	for n in range(TENANTS):
		has(js.consumer(f"C{n}", filter_subject=f"s.{n}.*"), num_pending=COUNT // TENANTS)
		js.fetch(2, f"C{n}")
	return {f"C{n}": COUNT // TENANTS - 2 for n in range(TENANTS)}


@scenario(settings())
def backlogs_are_counted_exactly_after_every_kind_of_restart(js):
	fill(js)
	want = reading_consumers(js)
	for first, restart in (1000, js.restart), (2000, js.kill_js), (3000, lambda: js.server.restart_role("js")):
		for seq in range(first, first + TENANTS):
			js.remove(seq)
		js.store(*(f"s.{n}.more" for n in range(TENANTS)), "s.0.again")
		want["C0"] += 1
		restart()
		equal(pending_on_page(js), want)
		restart()
		equal(pending_in_list(js), want)


@scenario(settings())
def a_stored_count_is_not_used_after_a_removal_or_for_other_filters(js):
	fill(js, 4000)
	js.consumer(filter_subject="s.1.*")
	js.restart()
	has(js.progress(), num_pending=100)
	js.remove(41, 42)
	js.kill_js()
	has(js.progress(), num_pending=99)
	js.consumer(filter_subject="s.*.1")
	js.kill_js()
	has(js.progress(), num_pending=38)
	js.api("STREAM.PURGE.S", {"seq": 60})
	js.kill_js()
	has(js.progress(), num_pending=20)


@scenario(settings())
def consumers_find_their_start(js):
	fill(js)
	stored_at = js.api("STREAM.MSG.GET.S", {"seq": 12000})["message"]["time"]
	last = COUNT // TENANTS - 1
	for name, config, first, pending in (
		("last", {"deliver_policy": "last", "filter_subject": "s.*.7"}, 8 * TENANTS - 1, 1),
		("each", {"deliver_policy": "last_per_subject", "filter_subject": "s.*.*"}, 1, COUNT),
		("seq", {"deliver_policy": "by_start_sequence", "opt_start_seq": 101, "filter_subject": "s.3.*"}, 123, 597),
		("time", {"deliver_policy": "by_start_time", "opt_start_time": stored_at, "filter_subject": f"s.*.{last}"},
		 last * TENANTS, TENANTS),
		("many", {"filter_subjects": [f"s.*.{n}" for n in range(100, 1100)]}, 100 * TENANTS, COUNT - 100 * TENANTS + 1),
	):
		has(js.consumer(name, **config), num_pending=pending)
		equal(seqs(js.fetch(1, name)), [first], name)
	has(js.api("CONSUMER.RESET.S.seq", {"seq": 4004}), num_pending=499, reset_seq=4004)
	has(js.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {"filter_subject": "s.*.*"}}), num_pending=COUNT)


@scenario(settings())
def a_consumer_that_is_created_across_a_crash_is_created_once(js):
	fill(js)
	for n in range(4):
		config = {"deliver_policy": "last_per_subject", "filter_subject": "s.*.*", "inactive_threshold": 600 * 10**9}
		js.post("$JS.API.CONSUMER.CREATE.S", {"stream_name": "S", "config": config}, reply=js.replies.subject)
		js.flush()
		js.kill_js()
		has(js.replies.next().json, num_pending=COUNT)
		equal(js.state()["consumer_count"], n + 1)


def direct(js, **body):
	inbox = js.listen()
	js.post("$JS.API.DIRECT.GET.S", body, reply=inbox.subject)
	return inbox


def sequences(messages):
	return [int(m.headers["Nats-Sequence"]) for m in messages]


@scenario(settings())
def long_reads(js):
	fill(js)
	*found, end = direct(js, seq=5, next_by_subj="s.1.*", batch=500).take(501)
	equal(sequences(found), list(range(41, 41 + 500 * TENANTS, TENANTS)))
	has(end.headers, **{"Nats-Num-Pending": "99"})
	*found, end = direct(js, multi_last=["s.2.*"], seq=3).take(600)
	equal((sequences(found), end.status), (list(range(42, COUNT, TENANTS)), "204 EOB"))
	equal(direct(js, multi_last=["s.*.*"]).next().status, "413 Too Many Results")
	equal(js.api("STREAM.MSG.GET.S", {"last_by_subj": "s.*.*"})["message"]["seq"], COUNT)
	equal(js.api("STREAM.MSG.GET.S", {"seq": 1, "next_by_subj": "s.*.599"})["message"]["seq"], 599 * TENANTS)
	expects = {"Nats-Expected-Last-Subject-Sequence": COUNT, "Nats-Expected-Last-Subject-Sequence-Subject": "s.*.*"}
	equal([js.publish("s.x.x", "", expects).get("seq") for _ in range(2)], [COUNT + 1, 0])
	has(js.api("STREAM.PURGE.S", {"filter": "s.*.*", "seq": COUNT, "keep": 0}), purged=COUNT - 1)


@scenario(settings())
def deleted_sequences_are_listed(js):
	js.stream(max_msgs_per_subject=1)
	js.store("s.first")
	js.fill(20000)
	equal(js.api("STREAM.INFO.S", {"deleted_details": True})["state"]["deleted"], list(range(2, 20001)))


@scenario(settings())
def a_page_of_subjects_has_each_once_while_others_come_and_go(js):
	fill(js, max_msgs=COUNT + 500)
	js.store(*(f"s.-.{n}" for n in range(500)))
	page_of = js.listen()
	js.post("$JS.API.STREAM.INFO.S", {"subjects_filter": "s.>"}, reply=page_of.subject)
	for n in range(300):
		js.store(f"s.+.{n}")
		js.api("STREAM.PURGE.S", {"filter": f"s.-.{n}"})
	names = re.findall(r'"(s\.[^"]+)":1', page_of.next().text)
	true(names == sorted(set(names)), "sorted, and none twice")
	true({subject_of(seq) for seq in range(2, COUNT + 1)} <= set(names), "none is left out")


# The reply exceeds the socket's buffers, and the client does not read while it waits for the restart.
@scenario(settings(other='write_deadline: "5m"'))
def a_batch_that_a_crash_interrupts_repeats_no_message(js):
	fill(js)
	inbox = direct(js, seq=1, batch=COUNT)
	found = inbox.take(1)
	js.kill_js()
	found += inbox.take(COUNT)
	equal(found.pop().status, "204 EOB")
	true(sequences(found) == list(range(1, COUNT + 1)), "each message once")


@scenario(settings())
def many_open_deliveries(js):
	fill(js, retention="interest", count=1)
	for name, policy in ("C", "all"), ("D", "all"):
		js.consumer(name, ack_policy=policy, max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fill(20000)
	js.ack(js.fetch(20000)[-2])
	has(js.progress(), num_ack_pending=1, ack_floor=(19999, 20000))
	js.fetch(20000, "D")
	js.consumer("D", ack_policy="all", max_ack_pending=-1, ack_wait=10**6)
	true(seqs(js.fetch(20000, "D"))[-1] > 0, "all are delivered again")
	js.api("CONSUMER.DELETE.S.D")
	js.reaches("S", 1)


@scenario(settings())
def many_consumers_of_one_stream(js):
	names = sorted(f"C{n}" for n in range(1100))
	js.stream(max_consumers=len(names))
	for name in names:
		js.post(f"$JS.API.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name, "ack_policy": "explicit"}},
		        reply=js.replies.subject)
	equal([m.text for m in js.replies.take(len(names)) if "error" in m.json], [])
	equal(js.api("CONSUMER.NAMES.S", {"offset": 1090})["consumers"], names[1090:])
	js.fill(1200)
	for name in names[::100]:
		js.fetch(1000, name)
	has(js.api("STREAM.PURGE.S", {"keep": 1100}), purged=100)
	has(js.progress(names[0]), num_ack_pending=900, num_pending=200)
	js.post("$JS.API.STREAM.PURGE.S", reply=js.replies.subject)
	js.flush()
	js.kill_js()
	has(js.replies.next().json, purged=1100)
	states = {(c["ack_floor"]["stream_seq"], c["num_ack_pending"], c["num_pending"])
	          for offset in range(0, len(names), 256) for c in js.api("CONSUMER.LIST.S", {"offset": offset})["consumers"]}
	equal(states, {(1200, 0, 0)})
	deleted = js.advisories("CONSUMER.DELETED")
	js.post("$JS.API.STREAM.DELETE.S", reply=js.replies.subject)
	js.flush()
	js.kill_js()
	has(js.replies.next().json, success=True)
	equal(sorted(m.json["consumer"] for m in deleted.rest()), names)


@scenario(settings())
def many_open_deliveries_lose_their_messages(js):
	fill(js, 20000)
	js.consumer(max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fetch(20000)
	has(js.api("STREAM.PURGE.S"), purged=20000)
	has(js.progress(), num_ack_pending=0, ack_floor=(20000, 20000))
	js.fill(20000)
	js.fetch(20000)
	js.stream(verb="UPDATE", allow_direct=True, max_age=10**8, duplicate_window=10**8)
	js.settles(num_ack_pending=0, ack_floor=(40000, 40000))


@scenario(settings())
def long_configurations(js):
	many = [f"s.{n}.>" for n in range(20000)]
	js.stream(subjects=many)
	equal(js.try_stream("T", subjects=[f"t{s}" for s in many] + ["ts.19999.x"])["error"]["description"],
	      'subject "ts.19999.>" overlaps with "ts.19999.x"')
	equal(code(js.try_stream("T", subjects=[f"t{s}" for s in many] + ["s.19999.x"])), 10065)
	js.consumer(filter_subjects=many)
	equal(code(js.try_consumer("D", filter_subjects=[*many, "s.7.*"])), 10138)
	sources = [{"name": f"O{n}"} for n in range(20000)]
	equal(code(js.try_stream("T", sources=[*sources, sources[5]])), 10140)
	crossed = [f"t.a{n}.x" for n in range(10000)] + [f"t.*.y{n}" for n in range(10000)]
	equal(js.try_stream("T", subjects=crossed)["error"]["description"], "too many subjects with wildcards in different places")
	js.restart()
	js.store("s.19999.x")


@scenario(settings(other="accounts { A { jetstream: on, users: [{user: a, pass: a}] }, SYS { users: [{user: sys, pass: sys}] } }\n"
                         "system_account: SYS, no_auth_user: a"))
def many_streams(js):
	count = 1200
	for n in range(count):
		js.post(f"$JS.API.STREAM.CREATE.S{n}", {"name": f"S{n}", "storage": "memory"}, reply=js.replies.subject)
		js.post(f"$JS.API.CONSUMER.CREATE.S{n}.C", {"stream_name": f"S{n}", "config": {"durable_name": "C"}}, reply=js.replies.subject)
	equal([m.text for m in js.replies.take(2 * count) if "error" in m.json], [])
	js.kill_js()
	streams = page(js.server, "jsz?consumers=1&config=1")["account_details"][0]["stream_detail"]
	equal([(s["name"], len(s["consumer_detail"])) for s in streams], sorted((f"S{n}", 1) for n in range(count)))
	has(page(js.server, "jsz"), streams=count, consumers=count)
	equal(metrics(js.server).count("\njetstream_consumer_num_pending{"), count)
	has(health(js.server), status="ok")
	equal(len(js.api("STREAM.LIST")["streams"]), 256)
	with type(js)(js.server, "sys") as system:
		has(json.loads(system.request("$JS.API.ACCOUNT.PURGE.A").text), initiated=True)
	has(js.api("INFO"), streams=0)


def two_accounts(a):
	return settings(other=f"accounts {{ A {{ jetstream: {a}, users: [{{user: a, pass: a}}] }}\n"
	                      "B { jetstream: on, users: [{user: b, pass: b}] } }\nno_auth_user: a")


@scenario(two_accounts("on"))
def a_reload_takes_many_streams_out_of_service_and_back(js):
	def switch(*values):
		for value in values:
			reload(js.server, two_accounts(value))

	for n in range(400):
		js.post(f"$JS.API.STREAM.CREATE.S{n}", {"name": f"S{n}", "storage": "memory" if n % 4 else "file"},
		        reply=js.replies.subject)
	equal([m.text for m in js.replies.take(400) if "error" in m.json], [])
	js.store("S396")
	switch("off")
	becomes(lambda: page(js.server, "jsz")["streams"], 0, 10, what="the streams to go")
	for values in ["on"], ["off", "on", "off", "on"]:
		switch(*values)
		becomes(lambda: js.ask("INFO").get("streams"), 100, 10, what="the file streams")
	becomes(lambda: js.ask("STREAM.INFO.S396").get("state", {}).get("messages"), 1, 10, what="the message")


def make_consumers(js, count, **config):
	names = sorted(f"C{n}" for n in range(count))
	for name in names:
		js.post(f"$JS.API.CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name, **config}},
		        reply=js.replies.subject)
	equal([m.text for m in js.replies.take(count) if "error" in m.json], [])
	return names


def positions(js, count):
	return {c["name"]: (c["delivered"]["stream_seq"], c["num_ack_pending"], c["num_redelivered"], c["num_pending"])
	        for offset in range(0, count, 256) for c in js.api("CONSUMER.LIST.S", {"offset": offset})["consumers"]}


def begin_backup(js, **options):
	chunks = js.listen()
	reply = js.api("STREAM.SNAPSHOT.S", {"deliver_subject": chunks.subject, **options})
	return {key: reply[key] for key in ("config", "state")}, chunks


def restore_in_place(js, request, chunks):
	archive = []
	while (m := chunks.next()).payload:
		archive.append(m.payload)
	js.api("STREAM.DELETE.S")
	subject = js.api("STREAM.RESTORE.S", request)["deliver_subject"]
	for chunk in archive:
		js.pub(subject, chunk, js.replies.subject)
		js.replies.next()
	return js.checked(js.request(subject).json)


@scenario(settings())
def a_backup_shows_many_consumers_and_deliveries_at_one_moment(js):
	js.stream(retention="interest")
	names = make_consumers(js, 400, ack_policy="explicit", filter_subject="s.rare")
	js.consumer("Z", ack_policy="all", max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fill(6000)
	js.store("s.rare")
	*_, repeated, last = js.fetch(6000, "Z")
	js.ack(repeated, "-NAK")
	equal(seqs(js.fetch(1, "Z")), [5999])
	want = positions(js, 401)
	del want[names[7]]
	request, chunks = begin_backup(js, natsd_exclude=["other", names[7]])
	js.ack(last)
	js.api(f"CONSUMER.DELETE.S.{names[-1]}")
	has(restore_in_place(js, request, chunks)["state"], consumer_count=400, messages=6001)
	equal(positions(js, 400), want)


@scenario(two_accounts("on"))
def a_reload_brings_back_a_stream_with_many_consumers(js):
	js.stream(retention="interest")
	names = make_consumers(js, 400, ack_policy="explicit", ack_wait=3600 * 10**9)
	js.store("s.a", "s.b")
	delivery, = js.fetch(1, names[-1])
	want = positions(js, 400)
	for count, value in enumerate(("off", "on") * 2, js.server.log().count("Reloaded server configuration") + 1):
		js.server.configure(two_accounts(value))
		js.server.signal(signal.SIGHUP)
		js.server.wait_log("Reloaded server configuration", count=count)
	has(wait_until(lambda: js.ask("STREAM.INFO.S").get("state"), "the stream"), consumer_count=400, messages=2)
	equal(positions(js, 400), want)
	js.ack(delivery)
	has(js.progress(names[-1]), num_ack_pending=0)


@scenario(two_accounts("on"))
def a_memory_stream_with_many_consumers_ends_with_its_account(js):
	js.stream(storage="memory")
	make_consumers(js, 400)
	for count, value in enumerate(("off", "on"), js.server.log().count("Reloaded server configuration") + 1):
		js.server.configure(two_accounts(value))
		js.server.signal(signal.SIGHUP)
		js.server.wait_log("Reloaded server configuration", count=count)
	becomes(lambda: [js.ask("INFO").get(key) for key in ("streams", "consumers")], [0, 0], 10, what="an empty account")


@scenario(settings())
def a_consumer_with_many_open_deliveries_is_restored_and_deleted(js):
	count, config = 20000, {"ack_policy": "explicit", "max_ack_pending": -1, "ack_wait": 3600 * 10**9}
	js.stream()
	js.consumer(**config)
	js.fill(count)
	deliveries = js.fetch(count)
	for seq in 1, 63, 64, count:
		js.ack(deliveries[seq - 1])
	restore_in_place(js, *begin_backup(js))
	equal(positions(js, 1), {"C": (count, count - 4, 0, 0)})
	js.api("CONSUMER.DELETE.S.C")
	js.consumer(**config)
	js.fetch(3)
	restore_in_place(js, *begin_backup(js))
	equal(positions(js, 1), {"C": (3, 3, 0, count - 3)})


def distinct(js, count):
	return set(positions(js, count).values())


def turns_of(js):
	return metric(js.server, "natsd_jetstream_turn_cpu_seconds_count")


def fetch_from_each(js, names, batch):
	for name in names:
		js.post(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", {"batch": batch}, reply=js.replies.subject)
	return js.replies.take(batch * len(names))


def ask_across_a_crash(js, verb, body):
	js.post(f"$JS.API.{verb}", body, reply=js.replies.subject)
	js.flush()
	js.kill_js()
	return js.replies.next().json


@scenario(settings())
def messages_that_concern_many_consumers_are_counted_exactly(js):
	js.stream(max_msgs=700)
	names = make_consumers(js, 600, ack_policy="none", filter_subjects=["s.a", "s.b.*"])
	js.consumer("Z", filter_subjects=["s.a", "s.z"])
	js.send("PUB s.a 0\r\n\r\nPUB s.z 0\r\n\r\n" * 400)
	js.store("s.b.1")
	equal(distinct(js, 601), {(0, 0, 0, 350), (0, 0, 0, 699)})
	js.store("s.a", "s.z")
	equal(seqs(js.fetch(350, names[0])), [*range(105, 802, 2), 802])
	js.api("CONSUMER.DELETE.S.Z")
	has(js.api("STREAM.PURGE.S", {"filter": "s.b.*"}), purged=1)
	js.store("s.a")
	js.kill_js()
	equal({pending for *_, pending in distinct(js, 600)}, {1, 350})
	js.api("STREAM.PURGE.S")
	js.fill(700)
	has(js.api("STREAM.PURGE.S"), purged=700)
	equal(distinct(js, 600), {(1504, 0, 0, 0)})


@scenario(settings())
def many_consumers_lose_a_delivery_once_across_a_crash(js):
	js.stream()
	names = make_consumers(js, 1000, ack_policy="explicit", ack_wait=3600 * 10**9)
	js.store("s.a", "s.b", "s.c")
	fetch_from_each(js, names, 2)
	terminated = js.advisories("CONSUMER.MSG_TERMINATED")
	js.api("STREAM.MSG.DELETE.S", {"seq": 1, "no_erase": True})
	js.kill_js()
	equal(distinct(js, 1000), {(2, 1, 0, 1)})
	equal(sorted(m.json["consumer"] for m in terminated.take(1000) + terminated.rest()), names)


@scenario(settings())
def a_message_goes_with_the_last_of_many_acknowledgements(js):
	js.stream(retention="interest")
	names = make_consumers(js, 700, ack_policy="explicit", ack_wait=3600 * 10**9)
	js.store("s.a")
	last, = (m for m in fetch_from_each(js, names, 1) if f".{names[1]}." in m.reply)
	js.api(f"CONSUMER.DELETE.S.{names[0]}")
	for name in names[2:]:
		js.post(last.reply.replace(f".{names[1]}.", f".{name}."), "+ACK", reply=js.replies.subject)
	js.replies.take(698)
	has(js.state(), messages=1)
	js.ack(last)
	has(js.state(), messages=0)


@scenario(settings(other="natsd { js_slice_steps: 500 }"))
def one_acknowledgement_of_many_messages_asks_many_consumers_in_slices(js):
	js.stream(retention="interest")
	js.consumer(ack_policy="all", ack_wait=3600 * 10**9)
	js.fill(121)
	deliveries = js.fetch(121)
	make_consumers(js, 600, ack_policy="explicit", deliver_policy="new")
	turns = turns_of(js)
	js.ack(deliveries[59])
	has(js.state(), first_seq=61, messages=61)
	# Asking 600 consumers about 60 messages takes 72,000 steps.  Telling them of the removals takes only half of that.
	true(turns_of(js) - turns > 110, "a turn for each slice")
	js.ack(deliveries[119])
	js.kill_js()
	has(js.state(), first_seq=121, messages=1)


@scenario(settings(other="natsd { js_slice_steps: 100 }"))
def many_consumers_with_one_wildcard_filter_follow_removals_and_new_subjects(js):
	js.stream(max_consumers=2000)
	js.store("s.other", *(f"s.a.{n % 3}" for n in range(30)))
	names = make_consumers(js, 2000, ack_policy="none", filter_subject="s.a.*")
	js.remove(3)
	js.store("s.a.new")
	for name in names[::400]:
		has(js.progress(name), num_pending=30)
		equal(seqs(js.fetch(30, name)), [2, *range(4, 33)])


@scenario(settings())
def many_consumers_of_a_memory_stream_outlive_crashes_around_a_checkpoint(js):
	js.stream(storage="memory", max_consumers=2500)
	names = make_consumers(js, 2500, ack_policy="none")
	for seq in 1, 2:
		js.store("s.a")
		fetch_from_each(js, names, 1)
		has(ask_across_a_crash(js, "STREAM.MSG.DELETE.S", {"seq": seq}), success=True)
		equal(distinct(js, 2500), {(seq, 0, 0, 0)})


@scenario(settings("limits { batch { timeout: 1h } }", "natsd { js_slice_steps: 500 }"))
def a_large_atomic_batch_reaches_its_consumers_in_slices(js):
	js.stream(allow_atomic=True, max_msgs=900)
	names = make_consumers(js, 120, ack_policy="none")
	for seq in range(1, 1000):
		js.post("s.a", headers=in_batch("B", seq))
	has(js.state(), messages=0)
	turns = turns_of(js)
	has(js.publish("s.a", "", in_batch("B", 1000, "1")), seq=1000)
	equal(distinct(js, 120), {(0, 0, 0, 900)})
	true(turns_of(js) - turns > 120 * 1000 / 500 / 2, "a turn for each slice")
	equal(seqs(js.fetch(1, names[0])), [101])


@scenario(settings(other="natsd { js_slice_steps: 100 }"))
def one_acknowledgement_of_many_exhausted_deliveries_takes_slices(js):
	count, config = 3000, {"ack_policy": "all", "max_deliver": 1, "max_ack_pending": -1}
	js.stream()
	js.consumer(**config, ack_wait=10**6)
	js.fill(count + 2)
	js.fetch(count)
	js.settles(num_ack_pending=0)
	js.consumer(**config, ack_wait=3600 * 10**9)
	first, _ = js.fetch(2)
	turns = turns_of(js)
	js.ack(first)
	true(turns_of(js) - turns > count / 50, "a turn for each slice")
	has(js.progress(), num_ack_pending=1, ack_floor=(count + 1, count + 1))


@scenario(settings(other="natsd { js_slice_steps: 500 }"))
def a_purge_overtakes_a_message_that_many_consumers_have_yet_to_count(js):
	js.stream()
	js.fill(1000, "s.b")
	make_consumers(js, 126, ack_policy="explicit", filter_subject="s.a")  # one more than are visited at once
	requests = (f"PUB $JS.API.{verb} {js.replies.subject} 0\r\n\r\n" for verb in ("CONSUMER.DELETE.S.C0", "STREAM.PURGE.S"))
	js.send("PUB s.a 0\r\n\r\n" + "".join(requests))
	equal([m.json.get("purged") for m in js.replies.take(2)], [None, 1001])
	equal(distinct(js, 125), {(1001, 0, 0, 0)})


@scenario(settings(other="natsd { js_slice_steps: 1 }"))
def the_smallest_slice_serves_an_interest_stream(js):
	js.stream(retention="interest")
	js.consumer()
	js.store("s.a")
	js.ack(*js.fetch())
	has(js.state(), messages=0)


@scenario(settings())
def a_consumer_with_many_open_deliveries_is_reset(js):
	count = 4000
	js.stream()
	js.consumer(max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fill(count + 1)
	js.fetch(count)
	has(js.api("CONSUMER.RESET.S.C"), num_ack_pending=0, num_pending=count + 1)
	js.fetch(count)
	has(ask_across_a_crash(js, "CONSUMER.RESET.S.C", {"seq": count}), num_ack_pending=0, num_pending=2)
	equal(seqs(js.fetch(1)), [count])
	js.kill_js()
	has(js.progress(), num_ack_pending=1, ack_floor=(0, count - 1))


@scenario(two_accounts("on"))
def a_reload_keeps_an_unfinished_purge_and_the_order_of_redeliveries(js):
	js.stream()
	make_consumers(js, 400, ack_policy="explicit", filter_subject="s.gone")
	js.consumer("Z", filter_subject="s.a", max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fill(3000)
	js.fill(1000, "s.gone")
	deliveries = js.fetch(3000, "Z")
	*most, last = deliveries[1::2] + deliveries[-2::-2]
	for m in most:
		js.post(m.reply, "-NAK")
	js.ack(last, "-NAK")
	purged = js.listen()
	js.post("$JS.API.STREAM.PURGE.S", {"filter": "s.gone"}, reply=purged.subject)
	wait_until(lambda: page(js.server, "jsz")["messages"] < 4000, "the purge to begin")
	for count, value in enumerate(("off", "on"), js.server.log().count("Reloaded server configuration") + 1):
		js.server.configure(two_accounts(value))
		js.server.signal(signal.SIGHUP)
		js.server.wait_log("Reloaded server configuration", count=count)
	has(purged.next().json, purged=1000)
	has(wait_until(lambda: js.ask("STREAM.INFO.S").get("state"), "the stream"), consumer_count=401, messages=3000)
	true(seqs(js.fetch(3000, "Z")) == seqs([*most, last]), "in the order of the requests")


SMALLEST_SLICE = settings(other="natsd { js_slice_steps: 100 }")
PATIENT = {"ack_policy": "explicit", "max_ack_pending": -1, "ack_wait": 3600 * 10**9}


@scenario(SMALLEST_SLICE)
def many_open_deliveries_follow_a_new_deliver_subject_across_a_crash(js):
	count = 4000
	js.stream()
	js.fill(count)
	first = js.push(**PATIENT)
	js.ack(first.take(count)[6])
	first.close()
	wait_until(lambda: not js.progress().get("push_bound"), "the subscriber to go")
	js.store("s.a")
	second = js.listen()
	updated = ask_across_a_crash(js, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
		"durable_name": "C", "deliver_subject": second.subject, **PATIENT}})
	true(seqs(second.take(count)) == [seq for seq in range(1, count + 2) if seq != 7], f"each once, in order, after {updated}")


@scenario(SMALLEST_SLICE)
def the_last_of_many_deadlines_keeps_a_pull_consumer(js):
	count, config = 4000, PATIENT | {"ack_wait": 1, "backoff": [1, 3600 * 10**9]}
	js.stream()
	js.fill(count)
	for name in "CD":
		js.consumer(name, **PATIENT)
		last = js.fetch(count, name)[-1]
	js.ack(last, "-NAK")
	js.fetch(1, "D")
	for name in "DC":
		js.consumer(name, **config, inactive_threshold=10**8)
	wait_until(lambda: "C" not in js.api("CONSUMER.NAMES.S")["consumers"], "the one without a deadline to go")
	has(js.progress("D"), num_ack_pending=count)


@scenario(SMALLEST_SLICE)
def a_consumer_that_is_made_again_finds_none_of_its_backlog(js):
	js.stream(retention="interest")
	js.consumer("OTHER", filter_subject="s.other")
	js.consumer()
	js.fill(COUNT)
	js.api("CONSUMER.DELETE.S.C")
	has(js.consumer(), num_pending=0)


@scenario(SMALLEST_SLICE)
def a_new_front_gets_the_subscriptions_of_many_consumers(js):
	js.stream()
	names = make_consumers(js, 900, **PATIENT)
	js.consumer("P", deliver_subject="pushed", **PATIENT)
	js.store("s.a")
	front = js.server.role("front")
	os.kill(front, signal.SIGKILL)
	js.close()
	js.server.role("front", other_than=front)
	js.open()
	for name in names[0], "C499", names[-1]:
		js.ack(js.fetch(1, name)[0])
	equal(js.listen("pushed").next().seq, 1)


@scenario(settings())
def turns_are_measured(js):
	js.stream()
	js.fill(100)
	text = metrics(js.server)
	buckets = [float(line.split()[1]) for line in text.splitlines() if line.startswith("natsd_jetstream_turn_cpu_seconds_bucket")]
	true("# TYPE natsd_jetstream_turn_cpu_seconds histogram" in text and 'le="+Inf"' in text, "a histogram")
	true(buckets == sorted(buckets) and buckets[-1] > 1, f"cumulative: {buckets}")
	true(0 < metric(js.server, "natsd_jetstream_turn_cpu_max_seconds") <= metric(js.server, "natsd_jetstream_turn_cpu_seconds_sum"), "times")


main()
