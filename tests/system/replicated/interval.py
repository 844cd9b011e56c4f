#!/usr/bin/env python3
"""With sync_interval, replicated publishes wait for no sync, and copies are equal after a power cut."""

import shutil
import subprocess

from harness import equal, true
from harness.cluster import Cluster, Shared, eventually

INTERVAL = 'sync_interval: "2m"'
shared = Shared(volatile=True, jetstream=INTERVAL)
case = shared.case(natsd_only=True)


@case
def a_publish_waits_for_no_sync(c):
	def is_acknowledged():
		c.js.request("s.a")  # the first entry after a rest is synced
		for node in c.servers:
			node.stall_disk(True)
		reply = c.js.attempt("s.a")
		for node in c.servers:
			node.stall_disk(False)
		return reply and not reply.status and "error" not in reply.json
	c.js.stream()
	c.hosts()
	eventually(is_acknowledged, "an acknowledgement while all syncs hang")


@case
def a_power_cut_of_all_servers_keeps_what_was_delivered(c):
	c.js.stream()
	c.js.consumer(ack_policy="none")
	c.hosts()
	c.js.fill(5)
	equal(len(c.js.fetch(5)), 5)
	c.js.fill(200, first=5)
	c.cut_power(*c.servers)
	c.recover()
	c.js.fill(5, first=1000)
	texts = [int(text) for _, text in sorted(c.agreed_messages().items())]
	true(len(texts) >= 10, "delivered messages are lost")
	equal(texts, [*range(len(texts) - 5), *range(1000, 1005)])
	equal([int(m.payload) for m in c.js.fetch(len(texts) - 5)], texts[5:])


@case
def an_absent_copy_with_messages_that_all_logs_lost_is_cut_back(c):
	def stop_all():
		for node in c.servers:
			node.stop()
	c.js.stream()
	ahead, *others = c.hosts()
	folders = [ahead.data / "natsd-raft"] + [node.data / name for node in others for name in ("natsd", "natsd-raft")]
	c.js.fill(5)
	c.agreed_state()
	stop_all()
	for folder in folders:
		subprocess.run(["cp", "-a", folder, folder.with_suffix(".old")], check=True)  # with their owners
	c.recover()
	c.js.fill(10, first=5)
	c.agreed_state()
	stop_all()
	for folder in folders:
		shutil.rmtree(folder)
		folder.with_suffix(".old").rename(folder)
	c.start(*others)
	c.connect(others[0]).fill(3, first=1000)
	c.recover()
	equal([int(text) for _, text in sorted(c.agreed_messages().items())], [*range(5), *range(1000, 1003)])


@case
def removing_a_member_that_does_not_return_ends_the_wait(_):
	with Cluster(volatile=True, jetstream=INTERVAL) as c:
		c.js.stream()
		gone, *others = c.hosts()
		c.js.fill(5)
		c.cut_power(*c.servers)
		c.start(*others)
		c.system.request("$JS.API.SERVER.REMOVE", {"peer": gone.name})
		c.connect(others[0]).fill(1)


shared.main()
