#!/usr/bin/env python3
"""The API as a whole, account limits, and the edges of stream requests."""

import time

from harness import equal, main, seconds
from harness.jetstream import SECOND, STORAGES, JetStream, becomes, code, from_now, has, seqs, settings
from harness.scenario import scenario

WITH_SYSTEM = """accounts { A { users: [{user: A, pass: A}], jetstream: on }, B { users: [{user: B, pass: B}], jetstream: on }
	SYS { users: [{user: SYS, pass: SYS}] } }, system_account: SYS, no_auth_user: A"""


@scenario("")
def jetstream_off(js):
	equal(js.request("$JS.API.INFO").status, "503")


@scenario(settings("domain: hub", WITH_SYSTEM))
def domain_and_accounts(js):
	has(js.publish("$JS.hub.API.STREAM.CREATE.S", {"name": "S"}), did_create=True)
	has(js.publish("S"), domain="hub", seq=1)
	has(js.publish("$JS.hub.API.INFO"), domain="hub", streams=1)
	with JetStream(js.server, "B") as other, JetStream(js.server, "SYS") as system:
		has(other.stream()["state"], messages=0)
		has(system.publish("$JS.hub.API.INFO"), type="io.nats.jetstream.api.v1.account_info_response")


@scenario()
def strict_json(js):
	has(js.try_stream(foo=1)["error"], err_code=10025, description='invalid JSON: json: unknown field "foo"')
	has(js.api("STREAM.CREATE.A", {"NAME": "A", "Max_Msgs": 5})["config"], name="A", max_msgs=5)


@scenario(settings("strict: false"))
def lenient_json(js):
	js.stream(foo=1)
	js.consumer(foo=1)


@scenario()
def stream_pages(js):
	names = [f"S{n:03}" for n in range(300)]
	for name in reversed(names):
		js.stream(name, storage="memory")
	for offset, want in ((0, names[:256]), (-1, names[:256]), (256, names[256:]), (301, [])):
		page = js.api("STREAM.LIST", {"offset": offset})
		equal((page["total"], page["limit"], [s["config"]["name"] for s in page["streams"]]), (300, 256, want))
	has(js.api("STREAM.NAMES", {"offset": 10}), limit=1024, total=300, streams=names[10:])


@scenario()
def subject_pages(js):
	js.stream(storage="memory")
	js.fill(100010, "s.{}")
	pages = [js.api("STREAM.INFO.S", {"subjects_filter": "s.*", "offset": offset}) for offset in (0, 100000)]
	equal([(page["total"], len(page["state"]["subjects"])) for page in pages], [(100010, 100000), (100010, 10)])
	equal(len(pages[0]["state"]["subjects"] | pages[1]["state"]["subjects"]), 100010)


@scenario()
def audit_events(js):
	js.stream()
	js.fill(1)
	js.api("STREAM.MSG.GET.S", {"seq": 1})
	audit = js.listen("$JS.EVENT.ADVISORY.API")
	js.api("STREAM.MSG.GET.S", {"seq": 1})
	for verb, body in (("STREAM.MSG.GET.S", '{"seq":2}'), ("INFO", None), ("STREAM.INFO.X", None), ("STREAM.PURGE.S", "{}")):
		reply, event = js.request("$JS.API." + verb, body or ""), audit.next().json
		has(event, type="io.nats.jetstream.advisory.v1.api_audit", subject="$JS.API." + verb, request=body, response=reply.text)
		has(event["client"], acc=js.user, user=js.user, host="127.0.0.1")


@scenario()
def request_without_reply(js):
	js.post("$JS.API.STREAM.INFO.X")
	js.post("$JS.API.STREAM.CREATE.S", {"name": "S"})
	js.silent()
	becomes(lambda: js.api("STREAM.NAMES")["streams"], ["S"])


@scenario()
def advisories(js):
	events = js.advisories("*")

	def expect(subject, kind, **members):
		m = events.next()
		equal(m.subject, "$JS.EVENT.ADVISORY." + subject)
		equal(set(m.json) - {"pause_until"}, {"type", "id", "timestamp", "stream", *members})
		has(m.json, type="io.nats.jetstream.advisory.v1." + kind, stream="S", **members)

	js.stream()
	expect("STREAM.CREATED.S", "stream_action", action="create")
	js.stream(verb="UPDATE", max_msgs=1)
	expect("STREAM.UPDATED.S", "stream_action", action="modify")
	js.consumer()
	expect("CONSUMER.CREATED.S.C", "consumer_action", consumer="C", action="create")
	js.api("CONSUMER.PAUSE.S.C", {"pause_until": from_now(seconds(2))})
	for paused in (True, False):
		expect("CONSUMER.PAUSE.S.C", "consumer_pause", consumer="C", paused=paused)
	js.api("CONSUMER.DELETE.S.C")
	expect("CONSUMER.DELETED.S.C", "consumer_action", consumer="C", action="delete")
	js.api("STREAM.DELETE.S")
	expect("STREAM.DELETED.S", "stream_action", action="delete")


@scenario()
def refused_configurations(js):
	for name, error in (("a/b", 10128), ("a\\b", 10128), ("a" * 256, 10052)):
		equal(code(js.try_stream(name)), error, name)
	equal(code(js.ask("STREAM.CREATE.a", {"name": "a.b"})), 10056)
	equal(code(js.try_stream(subjects=[">"])), 10052)
	hashed = {"src": "s.a", "dest": "x.{{account-hash()}}"}
	equal((code(js.try_stream(subject_transform=hashed)), code(js.try_stream(republish=hashed))), (10156, 10052))
	js.stream(subjects=["$JS.EVENT.>"])
	for name, verb in (("T", "CREATE"), ("S", "UPDATE")):
		equal(code(js.try_stream(name, verb, num_replicas=3)), 10074)
	has(js.try_stream("T", num_replicas=6)["error"], description="maximum replicas is 5")
	js.stream(verb="UPDATE", subjects=[">"], no_ack=True)


@scenario()
def update_is_whole(js):
	config = js.stream()["config"]
	js.stream("T")
	js.fill(3)
	for change, error in (({"subjects": ["new", "t.a"]}, 10065), ({"retention": "workqueue"}, 10052),
	                      ({"sources": [{"name": "T"}] * 2}, 10140), ({"discard_new_per_subject": True}, 10052),
	                      ({"max_bytes": 1 << 62}, 10047), ({"subjects": [], "mirror": {"name": "T"}}, 10055)):
		equal(code(js.try_stream(verb="UPDATE", **{"max_msgs": 1, "subjects": ["new"]} | change)), error, str(change))
		has(js.api("STREAM.INFO.S"), config=config)
		equal((js.state()["messages"], js.request("new").status), (3, "503"))
	equal(code(js.try_stream("MISSING", "UPDATE", subjects=["t.a"])), 10059)
	js.stream(verb="UPDATE", retention="interest")
	js.reaches("S", 0)
	has(js.state(), first_seq=4, last_seq=3)


@scenario(limits="{ max_streams: 3, max_file: 3000, max_mem: 3000, max_bytes_required: true,"
                 " disk_max_stream_bytes: 2000, mem_max_stream_bytes: 2000 }")
def account_limits(js):
	for storage, error in zip(STORAGES, (10047, 10028), strict=True):
		equal(code(js.try_stream(storage=storage)), 10113)
		equal(code(js.try_stream(storage=storage, max_bytes=2001)), 10122)
		js.stream(storage, storage=storage, max_bytes=2000)
		equal(code(js.try_stream(storage=storage, max_bytes=1001)), error)
	js.stream(max_bytes=1000)
	equal(code(js.try_stream(verb="UPDATE", max_bytes=1001)), 10047)
	equal(code(js.try_stream("T", storage="memory", max_bytes=1)), 10027)
	js.api("STREAM.DELETE.file")
	has(js.api("INFO"), streams=2, reserved_storage=1000, reserved_memory=2000)


@scenario(limits="{ max_file: 1000, max_mem: 1000 }")
def account_usage(js):
	for storage in STORAGES:
		js.stream(storage, storage=storage)
		equal([code(js.publish(storage + ".a", "x" * 600)) for _ in range(2)], [None, 10002])
		js.api("STREAM.PURGE." + storage)
		js.store(storage + ".a", body="x" * 600)
	has(js.api("INFO"), storage=636, memory=624)


@scenario()
def thousand_consumers(js):
	js.stream(storage="memory")
	for n in range(1000):
		js.post(f"$JS.API.CONSUMER.CREATE.S.C{n}", {"stream_name": "S", "config": {"durable_name": f"C{n}"}})
	becomes(lambda: js.state()["consumer_count"], 1000)
	equal(code(js.try_consumer()), 10026)
	js.stream(verb="UPDATE", storage="memory", max_consumers=2000)
	js.consumer()


@scenario(settings("limits { default_max_consumers: 1 }", WITH_SYSTEM.replace("B}], jetstream: on", "B}], jetstream { max_consumers: 3 }")))
def default_consumer_limit(js):
	with JetStream(js.server, "B") as other:
		for client, stream, own, limit in ((js, "S", -1, 1), (js, "T", 2, 2), (other, "S", -1, 3)):
			client.stream(stream, max_consumers=own)
			equal([code(client.try_consumer(f"C{n}", stream)) for n in range(limit + 1)], [None] * limit + [10026])
	js.consumer(sourcing=True, deliver_subject="d")


@scenario()
def cluster_requests(js):
	unanswered = js.listen()
	for verb in ("META.RESCUE", "SERVER.EVACUATE"):
		js.post("$JS.API." + verb, "{}", reply=unanswered.subject)
	for verb in ("STREAM.PEER.EVACUATE.S", "STREAM.CANCEL_MOVE.S", "CONSUMER.PEER.REMOVE.S.C", "CONSUMER.PEER.EVACUATE.S.C"):
		equal(code(js.ask(verb, {"peer": "x"})), 10010, verb)
	equal(unanswered.rest(), [])


@scenario()
def order_of_publish_checks(js):
	js.stream(max_msg_size=100)
	equal(code(js.publish("s.a", "x" * 100, {"Nats-Expected-Stream": "X"})), 10054)
	retried = {"Nats-Msg-Id": "x", "Nats-Expected-Last-Sequence": 0}
	equal([code(js.publish("s.a", "", retried)) for _ in range(2)], [None, 10071])


@scenario()
def reserved_subjects(js):
	js.stream("T")
	js.store("t.a")
	js.consumer(stream="T")
	js.stream(republish={"src": "s.>", "dest": "$JS.>"})
	for subject in ("t.a", "$JS.API.CONSUMER.MSG.NEXT.T.C"):
		js.post(subject, reply="$JS.x")
		js.expect_err('Permissions Violation for Publish with Reply of "$JS.x"')
	republished = js.listen("$JS.*.STREAM.PURGE.T")
	js.store("s.API.STREAM.PURGE.T", "s.M.STREAM.PURGE.T")
	equal(republished.next().subject, "$JS.M.STREAM.PURGE.T")
	has(js.progress(stream="T"), num_pending=1, delivered=(0, 0))
	for subject in ("$JS.API.STREAM.PURGE.T", "$JS.ACK.x", "$JS.d.API.x", "_R_.x"):
		equal(code(js.try_consumer(deliver_subject=subject)), 10112, subject)
	js.consumer(deliver_subject="$JS.M.x")
	equal(code(js.ask("STREAM.SNAPSHOT.S", {"deliver_subject": "$JS.API.STREAM.PURGE.T"})), 10015)


@scenario(settings())
def duplicate_window(js):
	headers = {"Nats-Msg-Id": "x"}
	js.stream()
	js.stream("T", duplicate_window=2 * SECOND)
	js.store("s.a", "t.a", headers=headers)
	end = time.monotonic() + 2.5
	js.restart(down=1.5)
	has(js.publish("s.a", "", headers), seq=1, duplicate=True)
	js.api("STREAM.PURGE.S")
	has(js.publish("s.a", "", headers), seq=1, duplicate=True)
	time.sleep(max(0, end - time.monotonic()))
	has(js.publish("t.a", "", headers), seq=2, duplicate=None)


@scenario()
def delete_and_create(js):
	for _ in range(10):
		js.stream()
		has(js.api("STREAM.INFO.S", {"deleted_details": True})["state"], deleted=None, num_deleted=None)
		has(js.publish("s.a"), seq=1)
		js.api("STREAM.DELETE.S")


@scenario()
def random_transform(js):
	js.stream(subject_transform={"src": "s.a", "dest": "r.{{random(3)}}"})
	js.fill(200)
	equal(sorted(js.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"]), ["r.0", "r.1", "r.2"])


def multi_last(js, *filters, **more):
	found, inbox = [], js.listen()
	js.post("$JS.API.DIRECT.GET.S", {"multi_last": filters, **more}, reply=inbox.subject)
	while not (m := inbox.next()).status:
		found.append(int(m.headers["Nats-Sequence"]))
	return found


def in_each_storage(js, **config):
	for storage in STORAGES:
		yield js.stream(storage=storage, allow_direct=True, **config)
		js.api("STREAM.DELETE.S")


@scenario()
def star_inside_a_token(js):
	for _ in in_each_storage(js):
		js.store("s.apple", "s.avocado")
		has(js.api("STREAM.INFO.S", {"subjects_filter": "s.a*"})["state"], subjects=None)
		equal(multi_last(js, "s.a*"), [])
		has(js.consumer(filter_subject="s.a*", deliver_policy="last_per_subject"), num_pending=0)


@scenario()
def newest_remaining_message(js):
	for _ in in_each_storage(js, max_bytes=120000):
		js.store(*("s." + token for token in "abbaaaccc"), body="x" * 10000)
		js.remove(4, 5, 6)
		equal(multi_last(js, "s.a"), [1])
		js.consumer(filter_subject="s.a", deliver_policy="last_per_subject")
		equal(seqs(js.fetch()), [1])


@scenario()
def overlapping_last_filters(js):
	for _ in in_each_storage(js):
		js.store(*("s." + token for token in "aaabbb"))
		equal(multi_last(js, "s.*", "s.a", up_to_seq=5), [3, 5])


@scenario()
def purge_bounds(js):
	for _ in in_each_storage(js):
		js.fill(7)
		js.remove(3, 4, 5, 6)
		js.api("STREAM.PURGE.S", {"seq": 3})
		has(js.state(), first_seq=7, num_deleted=None)
		js.store("s.b")
		has(js.api("STREAM.PURGE.S", {"filter": "s.a", "seq": 2**64 - 1}), purged=1)
		has(js.state(), messages=1, last_seq=8)


@scenario()
def a_full_subject_refuses_new_messages(js):
	js.stream(max_msgs_per_subject=2, discard="new", discard_new_per_subject=True)
	js.fill(2)
	equal(code(js.publish("s.a", "2")), 10077)
	equal(js.texts(), ["0", "1"])


@scenario()
def a_long_ttl_delays_no_shorter_one(js):
	js.stream(allow_msg_ttl=True)
	for ttl in "1s", "1h", "2s":
		js.store("s.a", body=ttl, headers={"Nats-TTL": ttl})
	becomes(js.texts, ["1h"])


@scenario()
def last_messages_up_to_a_time_omit_later_ones(js):
	js.stream(allow_direct=True)
	js.store("s.a", body="old")
	between = from_now(0)
	js.store("s.a", body="new")
	equal(js.request("$JS.API.DIRECT.GET.S", {"multi_last": ["s.a"], "up_to_time": between}).text, "old")


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
