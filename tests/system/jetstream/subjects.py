#!/usr/bin/env python3
"""Subjects that look like filters or are very long, expiry in full streams, and batches that cause more than they bring."""

from harness import equal, main, true
from harness.jetstream import MS, SECOND, becomes, code, has, in_batch, schedule, settings
from harness.scenario import scenario
from harness.storage import crash

WILD = ("s.*", "s.>")
MARKERS = {"max_age": SECOND, "subject_delete_marker_ttl": SECOND, "allow_msg_ttl": True, "allow_rollup_hdrs": True}


def subjects(js, stream="S"):
	return [m.subject for m in js.contents(stream)]


# ---- a subject is no filter ----

@scenario(natsd_only=True)
def a_counter_may_have_wildcard_tokens(js):
	js.stream(allow_msg_counter=True)
	js.stream("T", allow_msg_counter=True, sources=[{"name": "S"}])
	for total in "1", "2":
		for subject in "s.a", *WILD:
			has(js.publish(subject, "", {"Nats-Incr": "+1"}), val=total)
	js.reaches("T", js.state()["messages"])


@scenario(natsd_only=True)
def a_roll_up_replaces_only_its_own_subject(js):
	js.stream(allow_rollup_hdrs=True)
	js.consumer(filter_subject="s.a")
	js.store("s.a", *WILD, "s.b")
	js.store(*WILD, headers={"Nats-Rollup": "sub"})
	equal(subjects(js), ["s.a", "s.b", *WILD])
	equal(js.fetch()[0].seq, 1)


@scenario()
def a_purge_of_keys_takes_wildcards(js):
	"""As kv.purge("a.*") of nats.py sends it."""
	js.stream(allow_rollup_hdrs=True)
	js.store("s.a.1", "s.b", "s.a.2")
	js.store("s.a.*", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
	equal(subjects(js), ["s.b", "s.a.*"])


@scenario(natsd_only=True)
def a_purge_takes_no_inner_token_for_a_full_wildcard(js):
	js.stream(allow_rollup_hdrs=True)
	js.store("s.a.1", "s.b")
	js.consumer(filter_subject="s.a.*")
	equal(js.api("STREAM.PURGE.S", {"filter": "s.>.1"})["purged"], 0)
	js.store("s.>.1", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
	equal(subjects(js), ["s.a.1", "s.b", "s.>.1"])
	equal(js.fetch()[0].seq, 1)


@scenario(natsd_only=True)
def an_expected_sequence_is_that_of_its_own_subject(js):
	js.stream()
	js.store("s.a")
	js.store("s.*", headers={"Nats-Expected-Last-Subject-Sequence": 0})
	js.store("s.b")
	js.store("s.*", headers={"Nats-Expected-Last-Subject-Sequence": 2})
	js.store("s.c", headers={"Nats-Expected-Last-Subject-Sequence": 4, "Nats-Expected-Last-Subject-Sequence-Subject": "s.*"})


@scenario(natsd_only=True)
def a_batch_counts_only_its_own_subject(js):
	js.stream(allow_atomic=True, discard="new", discard_new_per_subject=True, max_msgs_per_subject=1)
	js.store("s.a", "s.b")
	has(js.publish("s.*", "", in_batch("b", 1, 1)), seq=3)


@scenario(natsd_only=True)
def a_marker_and_a_schedule_end_only_their_own_subject(js):
	js.stream(**MARKERS | {"max_age": 0}, allow_msg_schedules=True)
	js.store("s.a")
	js.store("s.*", headers={"Nats-TTL": "1s"})
	js.store("s.>", headers=schedule("@at 2020-01-01T00:00:00Z"))
	becomes(lambda: subjects(js), ["s.a", "s.out"])


@scenario(natsd_only=True)
def no_filter_takes_an_empty_token(js):
	js.stream(subject_transform={"src": "s.*", "dest": "s.{{split(1,-)}}"})
	js.store("s.a", "s.-")
	equal(js.consumer(filter_subject="s.*")["num_pending"], 1)


@scenario(settings())
def a_long_subject_is_found_without_its_last_message(js):
	long = "s.changed." + "x" * 450
	js.stream()
	js.consumer(filter_subject="s.changed.*")
	js.store(long, long, long)
	js.fill(3000, "s.read.a")
	js.store(long)
	js.remove(1, 3004)
	js.restart()
	js.store("s.changed.short")
	equal(js.state(subjects_filter="s.changed.*")["subjects"], {long: 2, "s.changed.short": 1})
	equal([m.seq for m in js.fetch(3)], [2, 3, 3005])
	equal(js.api("STREAM.PURGE.S", {"filter": "s.changed.*"})["purged"], 3)


# ---- expiry without room for markers ----

def fill_up(js):
	"""With keys that are smaller than their markers."""
	inbox = js.listen()
	for n in range(300):
		js.post(f"s.{n}", "v", reply=inbox.subject)
	true(any("error" in reply.json for reply in inbox.take(300)), "nothing was refused")


@scenario(settings(), natsd_only=True)
def keys_expire_in_a_full_bucket_and_cost_one_log_line(js):
	js.stream(**MARKERS, max_bytes=4000, discard="new", max_msgs_per_subject=1)
	fill_up(js)
	js.reaches("S", 0)
	equal(js.server.settled_log().count("refuses a message of the server"), 1)


@scenario(limits="{ max_file: 4000 }", natsd_only=True)
def keys_expire_in_a_full_account(js):
	js.stream(**MARKERS)
	fill_up(js)
	js.reaches("S", 0)


@scenario(natsd_only=True)
def keys_expire_if_no_marker_is_small_enough(js):
	js.stream(**MARKERS | {"max_age": 100 * MS}, max_msg_size=10)
	js.store("s.a")
	js.reaches("S", 0)


# ---- batches ----

def send_batch(js, messages):
	"""Of (subject, body, headers); returns the reply."""
	for n, (subject, body, headers) in enumerate(messages[:-1], 1):
		js.post(subject, body, in_batch("b", n) | headers)
	subject, body, headers = messages[-1]
	return js.publish(subject, body, in_batch("b", len(messages), 1) | headers)


@scenario(settings("limits { batch { max_msgs: 3000 } }"), natsd_only=True)
def a_batch_that_grows_too_large_is_refused(js):
	js.stream(allow_atomic=True, subject_transform={"src": "s.*", "dest": "s." + "x" * 60000})
	equal(code(send_batch(js, [("s.a", "", {})] * 3000)), 10199)
	has(send_batch(js, [("s.a", "", {})] * 1200), seq=1200)  # 69 MiB


@scenario(settings(other="natsd { js_slice_steps: 100 }"), natsd_only=True)
def a_batch_cancels_any_number_of_schedules_also_across_a_crash(js):
	keys = [f"s.{n}." + "x" * 3500 for n in range(400)]
	js.stream(allow_atomic=True, allow_msg_schedules=True)
	for key in keys:
		js.post(key, "", schedule("@at 2100-01-01T00:00:00Z"))
	has(send_batch(js, [("s.a", bytes(15000), {"Nats-Schedule-Next": "purge", "Nats-Scheduler": key}) for key in keys]), seq=800)
	crash(js.server)
	js.close()
	js.server.start()
	js.open()
	has(js.state(), messages=400, first_seq=401)


@scenario(settings(other="natsd { js_slice_steps: 100 }"), natsd_only=True)
def what_a_large_batch_replaces_goes_after_a_crash_too(js):
	keys = [f"s.{n}." + "x" * 3500 for n in range(1000)]
	js.stream(allow_atomic=True, allow_rollup_hdrs=True, max_msgs_per_subject=1)
	js.pipeline((key, b"old") for key in keys)
	has(send_batch(js, [(key, bytes(15000), {}) for key in keys]), seq=2000)
	crash(js.server)
	js.close()
	js.server.start()
	js.open()
	equal(js.state()["messages"], 1000)


@scenario(settings(other="natsd { js_slice_steps: 100 }"), natsd_only=True)
def what_a_large_batch_rolls_up_goes_after_a_crash_too(js):
	"""Every tenth message is no roll-up."""
	keys = [f"s.{n}." + "x" * 3500 for n in range(1000)]
	js.stream(allow_atomic=True, allow_rollup_hdrs=True)
	js.pipeline((key, b"old") for key in keys)
	has(send_batch(js, [(key, bytes(15000), {"Nats-Rollup": "sub"} if n % 10 else {}) for n, key in enumerate(keys)]), seq=2000)
	crash(js.server)
	js.close()
	js.server.start()
	js.open()
	has(js.state(), messages=1100, first_seq=1)


if __name__ == "__main__":
	main()
