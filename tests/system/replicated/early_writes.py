#!/usr/bin/env python3
"""The payloads of a busy replicated stream skip the store's journal, and faults lose none of them."""

import itertools

from harness import equal, true
from harness.cluster import Shared, chance, eventually
from harness.files import read

# With this cache, payloads go to their block first from 9 KiB in a commit.
shared = Shared(volatile=True, jetstream="}\nnatsd { write_cache: 2MB")
case = shared.case(natsd_only=True)
BURST = 40
numbers = itertools.count()


def burst(js, acknowledged, fault=None):
	"""The fault strikes behind a random acknowledgement; later ones are not awaited."""
	inbox = js.listen(f"_INBOX.{next(numbers)}.*")
	texts = [f"<{next(numbers)}>".ljust(chance.choice((20, 2000, 5000)), ".") for _ in range(BURST)]
	for i, text in enumerate(texts):
		js.pub("s.a", text, inbox.subject[:-1] + str(i))
	for _ in range(chance.randint(1, BURST) if fault else BURST):
		if not (m := js.poll(inbox, 1)) or m.status:
			break
		if "error" not in m.json:
			text = texts[int(m.subject.rsplit(".", 1)[1])]
			true(acknowledged.setdefault(m.json["seq"], text) == text, "a sequence was given out twice")
	if fault:
		fault()
	return texts


def skips_the_journal(c, node, acknowledged):
	def find(pattern):
		files = read(node.data, pattern).values()
		return {mark for mark in marks if any(mark in data for data in files)}
	marks = [text[:12].encode() for text in burst(c.js, acknowledged)]
	in_blocks = find("natsd/streams/*/*.blk")
	c.connect(node).stream("LOCAL", num_replicas=1, placement={"tags": [node.name]})  # commits the journal
	c.js.api("STREAM.DELETE.LOCAL")
	return in_blocks - find("natsd/journal/*.jnl")


def survives(c, fault):
	acknowledged = {}
	c.js.stream()
	leader = c.hosts()[0]
	eventually(lambda: skips_the_journal(c, leader, acknowledged), "an early write")
	burst(c.js, acknowledged, lambda: fault(leader))
	c.recover()
	stored = c.agreed_messages()
	equal([seq for seq, text in acknowledged.items() if stored.get(seq) != text], [], "acknowledged messages that differ")
	equal([line for node in c.servers for line in node.settled_log().splitlines() if " lost" in line and "store:" in line], [])


@case
def a_power_cut_of_all_servers(c):
	survives(c, lambda _: c.cut_power(*c.servers))


@case
def a_crash_of_every_natsd_js(c):
	survives(c, lambda _: [node.kill_role("js") for node in c.servers])


shared.main()
