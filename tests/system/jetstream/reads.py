#!/usr/bin/env python3
"""A read that takes several slices sees one state, and a later removal overtakes no read or delivery."""

import signal
import time

from harness import equal, main, true
from harness.cluster import frozen
from harness.jetstream import JetStream, in_batch, seqs, settings
from harness.scenario import scenario

KEYS = 400
SMALL_SLICES = settings(other="natsd { js_slice_steps: 100 }")


def frame(subject, body="", reply=""):
	return f"PUB {subject} {reply} {len(body)}\r\n{body}\r\n"


def until_status(inbox):
	found = []
	while not (m := inbox.next()).status:
		found.append(m)
	equal(m.status, "204 EOB")
	return found


def stage_version(js, version):
	for key in range(KEYS - 1):
		js.post(f"s.{key}", version * 8000, in_batch(version, key + 1))
	equal(js.request(f"s.{KEYS - 1}", version, in_batch(version, KEYS)).text, "")


@scenario()
def last_messages_are_of_one_batch(js):
	js.stream(max_msgs_per_subject=1, allow_direct=True, allow_atomic=True)
	stage_version(js, "a")
	js.store("s.end", headers=in_batch("a", KEYS + 1, "eob"))
	stage_version(js, "b")
	js.request("$JS.API.DIRECT.GET.S.s.0")  # in a cluster, that waits for the copy
	inboxes = [js.listen() for _ in range(3)]
	js.send("".join(frame("$JS.API.DIRECT.GET.S", '{"multi_last": ["s.*"]}', inbox.subject) for inbox in inboxes))
	js.store("s.end", headers=in_batch("b", KEYS + 1, "eob"))
	for inbox in inboxes:
		found = until_status(inbox)
		equal((len(found), len({m.text[0] for m in found})), (KEYS, 1))


@scenario(SMALL_SLICES, natsd_only=True)
def a_long_search_holds_up_only_roll_ups_and_its_own_connection(js):
	def values_beside(get, writer, value, headers=None):
		js.store("s.a.key", body="old")
		with frozen(js.server, "js"):
			js.send(frame("$JS.API.DIRECT.GET.S", get, inbox.subject) * 5)
			js.flush()
			writer.post("s.a.key", value, headers)
			writer.flush()
		results = [[m.text for m in until_status(inbox)] for _ in range(5)]
		equal({len(found) for found in results}, {2})
		return results[-1]
	js.stream(max_msgs_per_subject=1, allow_direct=True, allow_rollup_hdrs=True)
	js.store("s.b.key")
	js.fill(20000, "s.{}.x")
	inbox = js.listen()
	with JetStream(js.server) as other:
		for get in '{"multi_last": ["s.*.key"]}', '{"next_by_subj": "s.*.key", "batch": 9}':
			equal(values_beside(get, other, "new"), ["", "new"])
			equal(values_beside(get, other, "purged", {"Nats-Rollup": "sub"}), ["", "old"])
			equal(values_beside(get, js, "own"), ["", "old"])


@scenario(settings(other="natsd { ring_bytes: 2MB }"), natsd_only=True)
def a_batch_mixes_no_states_through_a_crash(js):
	"""The reply is stuck before the front while its first and last message expire."""
	js.stream(allow_direct=True, allow_msg_ttl=True, storage="memory")
	inbox = js.listen()
	js.store("s.first", headers={"Nats-TTL": "1s"})
	js.pipeline([("s.a", bytes(50000))] * KEYS)
	js.store("s.last", headers={"Nats-TTL": "1s"})
	with frozen(js.server, "js") as thaw:
		js.post("$JS.API.DIRECT.GET.S", {"seq": 1, "batch": 9999}, reply=inbox.subject)
		js.flush()
		with frozen(js.server, "front"):
			thaw()
			time.sleep(1)  # the TTL
			js.server.signal_role("js", signal.SIGKILL)
	found = set()
	while not (m := inbox.next()).status:
		found.add(m.headers["Nats-Subject"])
	true(m.status.startswith("500") or "s.first" not in found or "s.last" in found, f"{m.status} after {found}")


@scenario(natsd_only=True)
def a_purge_follows_earlier_reads(js):
	js.stream(allow_direct=True)
	inbox = js.listen()
	js.pipeline([("s.a", bytes(8000))] * KEYS)
	js.send(frame("$JS.API.DIRECT.GET.S", '{"seq": 1, "batch": 9999}', inbox.subject) + frame("$JS.API.STREAM.PURGE.S"))
	equal(len(until_status(inbox)), KEYS)
	js.fill(20000, "s.{}.x")
	js.store("s.other")
	js.send(frame("$JS.API.DIRECT.GET.S", '{"last_by_subj": "s.*.x"}', inbox.subject) + frame("$JS.API.STREAM.PURGE.S"))
	equal(inbox.next().text, "19999")


@scenario(natsd_only=True)
def a_purge_follows_deliveries_to_a_waiting_client(js):
	js.stream()
	inbox = js.push(ack_policy="none")
	js.store("s.a")
	inbox.next()
	js.send((frame("s.a") + frame("$JS.API.STREAM.PURGE.S", '{"filter": "s.a"}')) * 50 +
	        frame("s.a") * 2000 + frame("$JS.API.STREAM.PURGE.S", '{"filter": "s.a"}') + frame("s.end"))
	found = [inbox.next()]
	while found[-1].subject != "s.end":
		found.append(inbox.next())
	equal(seqs(found), list(range(2, 2053)))


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
