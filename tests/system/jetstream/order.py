#!/usr/bin/env python3
"""Order per key: at most one message of a key is unacknowledged, in the order of the stream, and none is lost."""

import collections
import os
import random
import statistics

from harness import LONG, equal, gone, kill_quietly, main, proc_stat, tree, true, wait_until
from harness.build import SANITIZED
from harness.jetstream import MS, SECOND, becomes, code, has, seqs, settings
from harness.scenario import scenario

HINTS = 32  # ORDER_HINTS: behind so many held messages of a key the store is searched


def by_key(tokens="2"):
	return {"metadata": {"natsd.order_key": tokens}}


def prepare(js, keys, stream=None, **config):
	"""One message for each letter."""
	js.stream(**stream or {})
	js.consumer(**by_key() | config)
	js.store(*(f"s.{key}" for key in keys))


def available(js, batch=1000):
	inbox, got = js.pull(batch, no_wait=True), []
	while len(got) < batch and not (m := inbox.next()).status:
		got.append(m)
	inbox.close()
	return got


def work_off(js):
	"""The sequences of each round."""
	rounds = []
	while got := available(js):
		rounds.append(seqs(got))
		for m in got:
			js.ack(m)
	return rounds


@scenario(natsd_only=True)
def other_keys_flow_on(js):
	prepare(js, "aabacb", {"retention": "workqueue"})
	a, b, c = got = available(js)
	equal([(m.seq, m.reply.split(".")[-1]) for m in got], [(1, "5"), (3, "4"), (5, "3")])
	has(js.progress(), num_pending=3, num_ack_pending=3, delivered=(3, 5), ack_floor=(0, 0))
	js.ack(c)
	js.ack(b, "+TERM")
	js.ack(a, "-NAK")
	a, b = got = available(js)
	equal([(m.seq, m.attempt, m.number) for m in got], [(1, 2, 4), (6, 1, 5)])
	js.ack(b)
	becomes(lambda: seqs(js.contents()), [1, 2, 4])
	js.ack(a)
	has(js.progress(), num_pending=2, num_ack_pending=0, num_redelivered=0, ack_floor=(5, 1))
	equal(work_off(js), [[2], [4]])
	has(js.progress(), num_pending=0, delivered=(7, 6), ack_floor=(7, 6))
	js.reaches("S", 0)


@scenario(natsd_only=True)
def keys_of_several_or_missing_tokens(js):
	js.stream()
	js.consumer(**by_key("4,2"))
	subjects = ["s.a.x.1", "s.a.y.1.z", "s.a.x.2", "s.a", "s.a.y", "s.1.x.a"]
	*most, last = subjects * HINTS
	js.send("".join(f"PUB {subject} 0\r\n\r\n" for subject in most))
	js.store(last)  # in a cluster, the next pull then waits for the copy that its consumer reads
	js.reaches("S", 6 * HINTS)
	rounds = work_off(js)
	equal((rounds[:3], len(rounds)), ([[1, 3, 4, 6], [2, 5, 9, 12], [7, 10, 15, 18]], 2 * HINTS))
	equal(sorted(seq for one in rounds for seq in one), list(range(1, 6 * HINTS + 1)))


@scenario(natsd_only=True)
def refused_order_keys(js):
	def refusal(name, **config):
		reply = js.try_consumer(name, **config)
		equal(code(reply), 10012)
		return reply["error"]["description"].removeprefix("natsd.order_key ")
	prepare(js, "")
	js.consumer("PLAIN")
	for tokens in "0", "33", "2,", ",2", "2,2", "2 3", "x":
		true(refusal("D", **by_key(tokens)).startswith("must list different token positions"), tokens)
	equal(refusal("D", ack_policy="all", **by_key()), "needs ack_policy explicit")
	equal(refusal("D", replay_policy="original", **by_key()), "does not support replay_policy original")
	equal(refusal("D", deliver_policy="last_per_subject", filter_subject="s.*", **by_key()),
	      "does not support deliver_policy last_per_subject")
	equal({refusal("PLAIN", **by_key()), refusal("C", **by_key("1")), refusal("C")}, {"can not be updated"})


@scenario(natsd_only=True)
def held_messages_do_not_count_against_max_ack_pending(js):
	prepare(js, "aaabcd", max_ack_pending=2)
	a, b = js.fetch(2)
	inbox = js.pull(3)
	js.ack(a)
	equal(inbox.next().seq, 2)
	js.ack(b)
	equal((inbox.next().seq, inbox.rest()), (5, []))


@scenario(natsd_only=True)
def exhausted_message_releases_its_key(js):
	prepare(js, "aa", {"retention": "workqueue"}, max_deliver=2, ack_wait=100 * MS)
	equal([(m.seq, m.attempt) for m in js.fetch(4)], [(1, 1), (1, 2), (2, 1), (2, 2)])
	js.settles(num_ack_pending=0, num_pending=0)
	equal(js.state()["messages"], 2)


@scenario(natsd_only=True)
def removals_under_held_messages(js):
	prepare(js, "ab" * 6)
	a, b = available(js)
	js.remove(3, 7)
	js.ack(a)
	js.ack(b)
	js.settles(num_pending=8, ack_floor=(2, 2))
	a, b = sorted(available(js), key=lambda m: m.subject)
	equal((a.seq, b.seq), (5, 4))
	js.api("STREAM.PURGE.S", {"seq": 7})
	js.settles(num_pending=5, num_ack_pending=0, ack_floor=(4, 7))
	js.stream(verb="UPDATE", max_msgs=4)
	js.settles(num_pending=4, ack_floor=(4, 8))
	js.api("STREAM.PURGE.S", {"filter": "s.a"})
	equal(work_off(js), [[10], [12]])


@scenario(natsd_only=True)
def interest_keeps_held_messages(js):
	prepare(js, "", {"retention": "interest"})
	js.consumer("D")
	js.store("s.a", "s.a", "s.b", "s.a", "s.b")
	js.ack(available(js)[1])
	for m in js.fetch(5, "D"):
		js.ack(m)
	becomes(lambda: seqs(js.contents()), [1, 2, 4, 5])
	js.api("CONSUMER.DELETE.S.D")
	equal(seqs(available(js)), [5])


@scenario(natsd_only=True)
def new_filter_and_reset(js):
	prepare(js, ["a.x", "a.x", "a.y", "b.y", "a.x", "a.y"], filter_subject="s.*.x")
	first, = available(js)
	has(js.consumer(filter_subject="s.*.y", **by_key()), num_pending=2)
	js.ack(first)
	equal(seqs(available(js)), [3])
	equal(js.api("CONSUMER.RESET.S.C")["reset_seq"], 3)
	equal(work_off(js), [[3, 4], [6]])


@scenario(natsd_only=True)
def queue_group_of_a_push_consumer(js):
	js.stream()
	js.store("s.a", "s.a", "s.b")
	inboxes = [js.listen("unused"), js.listen("unused")]
	for inbox in inboxes:
		inbox.queue = inboxes[0].queue
		js.send(f"UNSUB {inbox.sid}\r\nSUB work workers {inbox.sid}\r\n")
	js.consumer(deliver_subject="work", deliver_group="workers", **by_key())
	got = inbox.take(2)
	equal((seqs(got), inbox.rest()), ([1, 3], []))
	js.ack(got[0])
	equal(inbox.next().seq, 2)


class Crew:
	"""Workers that join, acknowledge, refuse, leave and die.  The messages of a dead one time out."""

	def __init__(self, js, seed, count):
		self.js, self.chance, self.workers = js, random.Random(seed), []
		keys = self.chance.choices("abcdefghij", (30, 15, *[3] * 8), k=count)
		js.stream(retention="workqueue")
		js.consumer(ack_wait=SECOND // 4, max_ack_pending=8, **by_key())
		js.send("".join(f"PUB s.{key}.{seq % 3} 0\r\n\r\n" for seq, key in enumerate(keys)))
		js.reaches("S", count)
		self.due = collections.defaultdict(collections.deque)
		for seq, key in enumerate(keys, 1):
			self.due[key].append(seq)

	def is_due(self, m):
		"""It is the first unacknowledged message of its key."""
		due = self.due[m.subject.split(".")[1]]
		return bool(due) and m.seq == due[0]

	def step(self):
		if not self.workers or self.chance.random() < 0.2:
			self.workers.append([])
		worker, fate = self.chance.choice(self.workers), self.chance.random()
		for m in available(self.js, self.chance.randint(1, 4)):
			true(self.is_due(m), f"{m.seq} of {m.subject} is out of order")
			worker.append(m)
		if fate < 0.1:
			self.workers.remove(worker)
		for m in [] if fate < 0.01 else worker[:]:
			if fate < 0.1 or self.chance.random() < 0.8:
				worker.remove(m)
				self.finish(m, "-NAK" if fate < 0.1 or self.chance.random() < 0.1 else "+ACK")

	def finish(self, m, verb):
		if self.is_due(m):  # else it has timed out, and another worker has done it
			self.js.ack(m, verb)
			if verb == "+ACK":
				self.due[m.subject.split(".")[1]].popleft()

	def run(self, events=()):
		events, start = list(events), self.left()
		gap = start // (len(events) + 1)
		while left := self.left():
			self.step()
			if events and left < gap * len(events):
				self.js.progress()  # makes the deliveries durable
				events.pop()()
				info = self.js.progress()
				equal(info["num_pending"] + info["num_ack_pending"], self.left())
		has(self.js.progress(), num_pending=0, num_ack_pending=0)
		self.js.reaches("S", 0)

	def left(self):
		return sum(map(len, self.due.values()))


@scenario(natsd_only=True)
def workers_come_and_go(js):
	Crew(js, 1, 2000 if LONG else 120).run()


@scenario(settings(), natsd_only=True)
def workers_and_restarts(js):
	def crash():
		pids = tree(js.server.pid)
		js.server.kill()
		for pid in pids[1:]:
			kill_quietly(pid)
		wait_until(lambda: all(map(gone, pids)), "the end of all processes")
		js.close()
		js.server.start()
		js.open()
	Crew(js, 2, 2000 if LONG else 200).run([js.kill_js, js.restart, crash])


@scenario(settings(), natsd_only=True)
def stuck_key_takes_no_memory(js):
	"""Several consumers pass the same messages.  The median leaves out what caches and checkpoints take meanwhile."""
	def resident():
		return int(proc_stat(js.server.role("js"))[21]) * os.sysconf("SC_PAGE_SIZE")
	count, growth = 1_000_000 if LONG else 50_000, []
	js.stream()
	js.fill(count)
	js.store("s.b")
	for name in "GFEDC":
		js.consumer(name, ack_wait=3600 * SECOND, **by_key())
		stuck, = js.fetch(1, name)
		before = resident()
		equal(seqs(js.fetch(1, name)), [count + 1])
		growth.append(resident() - before)
	true(SANITIZED or statistics.median(growth) < 4 * count, f"it grows by {growth} bytes")
	js.restart()
	has(js.progress(), num_pending=count - 1, num_ack_pending=2)
	js.ack(stuck)
	equal(seqs(available(js)), [2])


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
