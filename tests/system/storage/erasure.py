#!/usr/bin/env python3
"""An erasure leaves nothing of its message in the state file or the journal, yet rarely rewrites them."""

import itertools
import random

from harness import SEED, add, equal, main, test, true
from harness.jetstream import SECOND, JetStream, in_batch, schedule
from harness.storage import contents, settings, store_of

CONFIG = settings() + "\nnatsd { write_cache_age: 1h }"
FEATURES = {"allow_msg_schedules": True, "allow_rollup_hdrs": True, "allow_atomic": True}
NEVER = "@at 2099-01-01T00:00:00Z"


def erase(js, seq):
	js.api("STREAM.MSG.DELETE.S", {"seq": seq})


def checkpoint(js):
	"""An erasure is answered after its checkpoint, which writes all streams."""
	js.api("STREAM.MSG.DELETE.T", {"seq": js.publish("t.a")["seq"]})


def make_streams(js):
	js.stream("S", **FEATURES)
	js.stream("T")


# ---- ways for a word of a message to reach the state file; each returns the sequence ----


def plain(js, word):
	return js.publish(f"s.{word}", word)["seq"]


def with_an_id(js, word):
	return js.publish("s.other", "", {"Nats-Msg-Id": word})["seq"]


def with_an_id_before_another(js, word):
	seq = with_an_id(js, word)
	checkpoint(js)
	with_an_id(js, f"next-{seq}")
	return seq


def a_schedule(js, word):
	return js.publish(f"s.{word}", "", schedule(NEVER))["seq"]


def in_an_atomic_batch(js, word):
	js.request("s.other", word, in_batch(word, 1))
	checkpoint(js)
	return js.publish("s.other", "", in_batch(word, 2, "eob"))["seq"]


def read_through_a_filter(js, word):
	seq = plain(js, word)
	js.consumer("READER", filter_subject=f"s.{word}")
	checkpoint(js)
	js.api("CONSUMER.DELETE.S.READER")
	return seq


WAYS = [plain, with_an_id, with_an_id_before_another, a_schedule, in_an_atomic_batch, read_through_a_filter]


def erase_and_search(js, server, seq, word):
	erase(js, seq)
	equal([path.name for path, data in contents(store_of(server)).items() if word.encode() in data], [], word)


def nothing_is_left(server, way):
	"""The first erasure replaces the state file, so that the second has no other reason to."""
	with JetStream(server) as js:
		make_streams(js)
		js.store("s.other", "s.more", "s.more")
		checkpoint(js)
		erase(js, 3)
		seq = way(js, "private")
		checkpoint(js)
		erase_and_search(js, server, seq, "private")


for each in WAYS:
	add(f"nothing_is_left_{each.__name__}", lambda server, way=each: nothing_is_left(server, way), config=CONFIG, natsd_only=True)


@test(config=CONFIG, natsd_only=True)
def nothing_is_left_of_the_first_subject(server):
	with JetStream(server) as js:
		make_streams(js)
		plain(js, "private")
		checkpoint(js)
		js.store("s.other")
		checkpoint(js)
		erase_and_search(js, server, 1, "private")


@test(config=CONFIG, natsd_only=True)
def only_what_the_journal_may_have_wipes_it(server):
	def journal_has(text):
		return any(text in data for data in contents(store_of(server) / "journal").values())

	with JetStream(server) as js:
		make_streams(js)
		js.store("s.a", "s.b", "s.private")
		erase(js, 1)
		js.store("t.a", body="bystander")
		erase(js, 2)
		true(journal_has(b"bystander"), "the journal was wiped again")
		js.consumer("READER", filter_subject="s.private")
		js.api("CONSUMER.DELETE.S.READER")
		erase_and_search(js, server, 3, "private")


@test(config=CONFIG, natsd_only=True)
def nothing_is_left_in_a_random_history(server):
	chance, live = random.Random(SEED), []
	with JetStream(server) as js:
		make_streams(js)
		js.store("s.other")
		for number in range(120):
			step = chance.randrange(20)
			if step < 8 or not live:
				way = chance.choice(WAYS + WAYS[:3] * 2)
				live.append((way(js, word := f"private-{number}-{way.__name__}"), word))
			elif step < 12:
				checkpoint(js)
			elif step < 19:
				erase_and_search(js, server, *live.pop(chance.randrange(len(live))))
			else:
				js.restart()


@test(config=CONFIG, natsd_only=True)
def an_erasure_writes_as_much_state_with_many_consumers_as_with_one(server):
	ids, costs = itertools.count(), []

	def state_file():
		return next(path for path in store_of(server).glob("streams/*/state") if b"s.>" in path.read_bytes()).stat()

	def publish_two_and_erase_one():
		erase(js, min(with_an_id(js, f"{next(ids):08}") for _ in range(2)))

	with JetStream(server) as js:
		js.stream("S")
		js.fill(10)
		for names in range(1), range(1, 200):
			for name in names:
				js.consumer(f"C{name}", ack_wait=3600 * SECOND)
				js.fetch(10, f"C{name}")
			inode = costs and state_file().st_ino
			publish_two_and_erase_one()
			publish_two_and_erase_one()
			before = state_file()
			true(not costs or before.st_ino == inode, "new consumers have made the state file be written anew")
			for _ in range(5):
				publish_two_and_erase_one()
				equal(state_file().st_ino, before.st_ino, "the state file")
			costs.append(state_file().st_size - before.st_size)
	true(0 < costs[1] < 2 * costs[0], costs)  # the block has more gaps by then


main()
