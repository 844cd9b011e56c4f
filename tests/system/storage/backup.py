#!/usr/bin/env python3
"""STREAM.SNAPSHOT and STREAM.RESTORE.  With NATSD_PEER=nats-server, that restores our backup too."""

import io
import json
import os
import random
import tarfile
from pathlib import Path

from harness import Skip, becomes, equal, main, test, true, wait_until
from harness.jetstream import JetStream
from harness.storage import (
	archive,
	check_sample,
	check_sample_goes_on,
	crash,
	create,
	describe,
	entry,
	file_server,
	fill_sample,
	s2,
	settings,
	store_of,
	unpack,
)

on_files = test(config=settings(), natsd_only=True)


def tar(name, data, more=()):
	out = io.BytesIO()
	with tarfile.open(fileobj=out, mode="w") as writer:
		for path, content in (name, data), *more:
			member = tarfile.TarInfo(path)
			member.size = len(content)
			writer.addfile(member, io.BytesIO(content))
	return s2(out.getvalue())


def uvarint(n):
	return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + uvarint(n >> 7)


def renamed(request, name, **config):
	return {**request, "config": {**request["config"], "name": name, "subjects": [f"{name}.>"], **config}}


def fill_random(js, count=100):
	create(js, "S")
	js.pipeline((f"S.{i}", random.randbytes(1000)) for i in range(count))


def restored(reply):
	true("error" not in reply, reply)
	return reply


@on_files
def backups_of_nats_server_are_restored(server):
	for version in ("2.14", "2.15"):
		folder = Path(server.dir) / version
		expected = unpack(f"nats-{version}-compressed", folder)
		with JetStream(server) as js:
			reply = js.restore(json.loads((folder / "backup.json").read_text()), (folder / "backup.s2").read_bytes())
			equal(restored(reply)["created"] == expected["created"], version == "2.14", "only a tar has the creation time")
			check_sample(js, expected)
		crash(server)
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)
			check_sample_goes_on(js)
			js.api("STREAM.DELETE.S")


@on_files
def a_tar_with_many_open_deliveries_is_read_in_slices(server):
	count, name = 17000, "n" * 150
	config = {"name": "S", "subjects": ["S.>"], "first_seq": count + 1}
	head = b"\x16\2\0\0" + uvarint(count) * 3 + uvarint(2 * 10**9)
	state = head + b"".join(uvarint(seq) * 2 + b"\0" for seq in range(1, count + 1)) + b"\0"
	consumer = json.dumps({"durable_name": name, "ack_policy": "explicit", "max_ack_pending": -1}).encode()
	data = tar("meta.inf", json.dumps(config).encode(), [(f"obs/{name}/o.dat", state), (f"obs/{name}/meta.inf", consumer)])
	with JetStream(server) as js:
		restored(js.restore({"config": config, "state": {}}, data))
		equal(js.api(f"CONSUMER.INFO.S.{name}")["delivered"]["consumer_seq"], count)


@on_files
def nats_server_restores_our_backup(server):
	if not os.environ.get("NATSD_PEER"):
		raise Skip("needs NATSD_PEER")
	with JetStream(server) as js, file_server(binary=os.environ["NATSD_PEER"]) as peer, JetStream(peer) as other:
		fill_sample(js)
		restored(other.restore(*js.backup("S")))
		check_sample(other, describe(js))
		check_sample_goes_on(other)


@on_files
def an_empty_stream_keeps_its_first_sequence(server):
	def sequences(name):
		return [js.state(name)[key] for key in ("first_seq", "last_seq")]
	with JetStream(server) as js:
		create(js, "S")
		request = js.backup("S")[0]
		for name, first in (("ZERO", 0), ("ONE", 1)):
			restored(js.restore(renamed(request, name), archive(first_seq=first, last_seq=0)))
			equal(sequences(name), [first, 0])
		request, data = js.backup("ONE")
		restored(js.restore(renamed(request, "COPY"), data))
	crash(server)
	server.start()
	with JetStream(server) as js:
		equal([sequences("ONE"), sequences("COPY")], [[1, 0]] * 2)


@on_files
def name_and_storage_may_change(server):
	with JetStream(server) as js:
		fill_sample(js, storage="memory")
		js.api("CONSUMER.CREATE.S", {"stream_name": "S", "config": {"mem_storage": True, "inactive_threshold": 10**12}})
		for source, name, storage in (("S", "F", "file"), ("F", "M", "memory")):
			request, data = js.backup(source)
			restored(js.restore(renamed(request, name, storage=storage), data))
			check_sample(js, describe(js), name)


@on_files
def consumers_can_be_left_out(server):
	with JetStream(server) as js:
		fill_sample(js)
		for options, names in (({"no_consumers": True}, []), ({"natsd_consumers": ["idle"]}, ["idle"]),
		                       ({"natsd_exclude": ["idle"]}, ["busy", "n" * 150])):
			request, data = js.backup("S", **options)
			restored(js.restore(renamed(request, "T"), data))
			equal(js.api("CONSUMER.NAMES.T")["consumers"], names)
			js.api("STREAM.DELETE.T")


@on_files
def chunks_follow_the_window_and_show_one_moment(server):
	with JetStream(server) as js, JetStream(server) as other:
		create(js, "E")
		inbox, _ = js.begin_backup("E")
		equal([(bool(m.reply), m.header) for m in js.chunks(inbox)], [(False, b"")] * 2, "a small backup")
		fill_random(js, 600)
		expected = describe(js)
		inbox, reply = js.begin_backup("S", chunk_size=4096, window_size=8192)
		request, chunks = {key: reply[key] for key in ("config", "state")}, inbox.take(2)
		other.api("STREAM.PURGE.S")
		other.publish("S.later")
		js.silent()
		for chunk in chunks:
			js.pub(chunk.reply)
		chunks += js.chunks(inbox)
		full = [m for m in chunks if len(m.payload) == 4096]
		true(all(m.reply.startswith("$JS.SNAPSHOT.ACK.S.") and m.reply.endswith(f".4096.{i}") for i, m in enumerate(full, 1)),
		     "reply subjects")
		true(len(full) >= len(chunks) - 2, "short chunks")
		equal(chunks[-1].header, b"NATS/1.0 204\r\n\r\n")
		restored(js.restore(renamed(request, "T"), b"".join(m.payload for m in chunks)))
		equal(describe(js, "T"), expected)


@on_files
def chunks_wait_for_their_own_subscription(server):
	with JetStream(server) as js:
		create(js, "S")
		wildcard = js.listen("replies.*")
		js.api("STREAM.SNAPSHOT.S", {"deliver_subject": "replies.backup"})
		for _ in range(5):
			js.state("S")
		equal(wildcard.rest(), [])
		equal([bool(m.payload) for m in js.listen("replies.backup").take(2)], [True, False])


@on_files
def a_backup_ends_with_its_deadline_or_its_stream(server):
	with JetStream(server) as js, JetStream(server) as other:
		fill_random(js, 600)
		inbox, _ = js.begin_backup("S", chunk_size=1024, window_size=1024, natsd_deadline=10**7)
		equal(wait_until(lambda: inbox.next().header, "the end"), b"NATS/1.0 408 Deadline Exceeded\r\n\r\n")
		inbox, _ = js.begin_backup("S", chunk_size=1024, window_size=1024)
		other.api("STREAM.DELETE.S")
		true(js.chunks(inbox)[-1].header.startswith(b"NATS/1.0 500 "), "the end of a deleted stream")


@on_files
def stalled_transfers_are_given_up(server):
	with JetStream(server) as js, JetStream(server) as events:
		fill_random(js)
		request, data = js.backup("S")
		request = renamed(request, "T")
		js.state("S")
		events.sub("$JS.EVENT.ADVISORY.STREAM.>")
		events.flush()
		js.send_chunks(js.api("STREAM.RESTORE.T", request)["deliver_subject"], data[:5000])
		true(b" 503" in js.request("T.x").header, "the stream takes messages while it is restored")
		with JetStream(server) as leaver:
			leaver.begin_backup("S", chunk_size=1024, window_size=1024)[0].next()
		inbox, _ = js.begin_backup("S", chunk_size=1024, window_size=1024)
		equal(inbox.take(2)[1].header, b"NATS/1.0 408 No Flow Response\r\n\r\n")
		seen = [(m.subject.split(".", 4)[4], json.loads(m.payload)) for m in events.msgs(6)]
		equal({(what, e.get("error"), e.get("bytes")) for what, e in seen}, {
			("RESTORE_CREATE.T", None, None), ("RESTORE_COMPLETE.T", None, 5000), ("SNAPSHOT_CREATE.S", None, None),
			("SNAPSHOT_COMPLETE.S", "no interest", None), ("SNAPSHOT_COMPLETE.S", "no flow response", None)})
		equal({what: " ".join(list(e)[3:]) for what, e in seen}, {
			"RESTORE_CREATE.T": "stream client", "RESTORE_COMPLETE.T": "stream start end bytes client",
			"SNAPSHOT_CREATE.S": "stream state client", "SNAPSHOT_COMPLETE.S": "stream start end client error"})
		restored(js.restore(request, data))


@on_files
def a_restore_is_resumed(server):
	with JetStream(server) as js:
		fill_random(js)
		request, data = js.backup("S")
		request = {**renamed(request, "T"), "natsd_resume": "token"}
		js.send_chunks(js.api("STREAM.RESTORE.T", request)["deliver_subject"], data[:50000])
	with JetStream(server) as js:
		reply = js.api("STREAM.RESTORE.T", request)
		equal(reply["natsd_offset"], 50000)
		js.send_chunks(reply["deliver_subject"], data[50000:])
		restored(js.publish(reply["deliver_subject"]))
		equal(describe(js, "T"), describe(js))


@on_files
def bad_requests_are_refused(server):
	with JetStream(server) as js:
		create(js, "S")
		for code, verb, body in (
			(10003, "SNAPSHOT.S", {}), (10059, "SNAPSHOT.X", {"deliver_subject": "a"}),
			(10025, "SNAPSHOT.S", {"deliver_subject": 1}), (10015, "SNAPSHOT.S", {"deliver_subject": "a.*"}),
			(10015, "SNAPSHOT.S", {"deliver_subject": "$JS.API.STREAM.PURGE.S"}),
			(10003, "RESTORE.T", {}), (10025, "RESTORE.T", {"config": 1}), (10056, "RESTORE.T", {"config": {"name": "U"}}),
			(10130, "RESTORE.S", {"config": {"name": "S"}}), (10047, "RESTORE.T", {"config": {"max_bytes": 1 << 60}}),
		):
			equal(js.ask(f"STREAM.{verb}", body or "")["error"]["err_code"], code, f"{verb} {body}")
		subject = js.api("STREAM.RESTORE.T", {"config": {"name": "T"}})["deliver_subject"]
		create(js, "T", storage="memory")
		js.send_chunks(subject, archive())
		equal(js.publish(subject)["error"]["err_code"], 10130, "the name was taken meanwhile")


@test(config=settings() + "\nmax_payload: 4096", natsd_only=True)
def whatever_is_held_can_be_restored(server):
	with JetStream(server) as js:
		create(js, "ORIGIN")
		config = create(js, "S", sources=[{"name": "ORIGIN"}])["config"]
		js.publish("ORIGIN.a", bytes(4096))
		wait_until(lambda: js.state("S")["messages"], "the copy, with its header")
		for name, more in ("far", {"deliver_policy": "by_start_sequence", "opt_start_seq": 2**64 - 1}), ("push", {"deliver_subject": "out"}):
			js.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name} | more})
		js.api("STREAM.UPDATE.S", config | {"max_consumers": 1, "max_msg_size": 100, "subjects": ["S.>", "out"]})
		js.api("STREAM.UPDATE.COUNTS", create(js, "COUNTS", allow_msg_counter=True)["config"] | {"subject_delete_marker_ttl": 10**9})
		create(js, "HIGH", first_seq=2**63 + 5)
		js.publish("HIGH.a")
		for name in "S", "COUNTS", "HIGH":
			before, (request, data) = js.state(name), js.backup(name)
			js.api(f"STREAM.DELETE.{name}")
			reply = js.restore(request, data)
			true("error" not in reply, f"{name}: {reply}")
			equal(js.state(name), before)


@on_files
def a_consumer_is_read_in_any_order_and_refused_when_malformed(server):
	config, pending = b'"config":{"ack_policy":"explicit"}', b'"pending":{"2":{"sequence":2},"1":{"sequence":1}}'
	delivered = b'"delivered":{"consumer_seq":2,"stream_seq":2}'

	def restore(text):
		head = bytes([11, 0, 0, 0, len(text) & 127 | 128, len(text) >> 7]) + b"consumers/C"
		rest = head + text + entry(b"S.a", b"", 1) + entry(b"S.a", b"", 2) + b"\0" * 5
		return js.restore({"config": {"name": "S"}, "state": {}}, archive(rest, consumer_count=1, first_seq=1, last_seq=2, messages=2))

	with JetStream(server) as js:
		for text in (b'{%s,"state":{%s,%s,"redelivered":{"2":1}}}' % (config, delivered, pending),
		             b' { "x":[{}], "State" : { "redelivered":{"2":1} , %s,"pending":7,%s } ,%s } ' % (pending, delivered, config)):
			restored(restore(text))
			equal([js.api("CONSUMER.INFO.S.C")[key] for key in ("num_ack_pending", "num_redelivered")], [2, 1])
			js.api("STREAM.DELETE.S")
		for text, cause in (
			(b"", "unexpected end"), (b"[]", "missing config"), (b'{"state":{}}', "missing config"),
			(b'{%s,"state":null}' % config, "missing state"), (b'{%s,"state":{}' % config, "unexpected end"),
			(b'{%s,"state":{},}' % config, "invalid character"), (b'{%s "state":{}}' % config, "invalid character"),
			(b'{%s,"state":{}}}' % config, "after top-level"), (b'{%s,"state":{1:2}}' % config, "invalid character"),
			(b'{%s,"state":{"pending":{"x":{}}}}' % config, "invalid number"),
			(b'{"config":{"deliver_subject":"$JS.API.INFO"},"state":{}}', "invalid push consumer deliver subject"),
		):
			reply = restore(text)
			true(cause in reply.get("error", {}).get("description", ""), f"{text}: {reply}")


@test(config=settings("max_file_store: 150000"), natsd_only=True)
def bad_backups_leave_nothing(server):
	with JetStream(server) as js:
		fill_random(js)
		request, large = js.backup("S")
		request = renamed(request, "T")
		create(js, "E")
		js.publish("E.x", b"hello")
		small = js.backup("E")[1]
		for data, cause in (
			(b"rubbish", "restore failed: s2: corrupt input"),
			(archive(b""), "restore failed: EOF"),
			(archive(first_seq=5, last_seq=1), "inconsistent message count"),
			(archive(consumer_count=1), "expected consumer"),
			(archive(entry(b"a", b"", 2) + entry(b"a", b"", 1)), "message sequence 1 out of order"),
			(archive(entry(b"a\r\nb", b"", 1)), "invalid subject"),
			(archive(b"\1\0\1\0\xff\xff\xff\x7f"), "exceeds maximum payload size"),
			(archive(bytes=1 << 63), "insufficient storage"),
			(large, "insufficient storage"),
			(tar("../x", b""), "unexpected content"),
			(tar("meta.inf", b'{"name":"U"}'), "stream names do not match"),
			(tar("msgs/1.blk", b"x" * 100), "damaged record"),
			*((small[:at], "restore failed") for at in range(0, len(small), 7)),
			*((small[:at] + bytes([small[at] ^ 0xFF]) + small[at + 1:], "restore failed") for at in range(0, len(small), 7)),
		):
			reply = js.restore(request, data)
			true(cause in reply.get("error", {}).get("description", ""), f"{cause}: {reply}")
		equal(js.api("STREAM.NAMES")["streams"], ["E", "S"])
		equal(js.api("INFO")["storage"], js.state("S")["bytes"] + js.state("E")["bytes"])
		becomes(lambda: len(os.listdir(store_of(server) / "streams")), 2, 10, what="the folders to go")


main()
