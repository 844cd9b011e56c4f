#!/usr/bin/env python3
"""/healthz and "current" tell operators that the next server may be restarted, so a copy that is behind shows neither."""

import json
import re
import shutil
import time

from harness import LONG, equal, main, test, true, wait_until
from harness.cluster import META, PATIENCE, Cluster, eventually, frozen
from harness.jetstream import becomes
from harness.operate import reload
from harness.volumes import SmallCluster
from harness.web import health, raftz

case = test(server=False, natsd_only=True)
BEHIND = "JetStream stream 'A > S' is not current: group node unhealthy"


def withholding(node, *subjects):
	"""A configuration in which these messages do not leave the server."""
	return node.text.replace("pool_size: 1", f"pool_size: 1, permissions {{ export {{ deny: {json.dumps(subjects)} }} }}")


def log_of(node):
	"""Empty after a start, until natsd-js has opened the group."""
	log, = raftz(node, "acc=A").get("A", {}).values() or [{}]
	return log


def leave_free(node, size):
	node.disturb()
	with open(node.data / "filler", "ab") as filler:
		filler.write(bytes(shutil.disk_usage(node.data).free - size))


def shown(c, node):
	"""(current, lag) in the stream's info."""
	return next(((r["current"], r.get("lag", 0)) for r in c.peek("S").get("replicas", []) if r["name"] == node.name), None)


def await_whole_log(leader, follower):
	def has_all():
		log = log_of(leader)
		return all(peer.get("last_replicated_index") == log["pindex"] for peer in log["peers"].values()
		           if peer["name"] == follower.name)
	eventually(has_all, "the log")


def begin(c, **config):
	"""The leader of everything, and two followers."""
	c.js.stream(**config)
	c.elect(c.servers[0], META, "S")
	c.js.store("s.kept", body="first")
	c.agreed_state()
	return c.servers


@case
def a_member_is_not_current_until_it_has_fetched_and_is_reconciled():
	with Cluster() as c:
		leader, _, late = begin(c)
		late.finish()
		c.js.fill(3)
		c.compact("S")
		missing = c.js.state()["last_seq"] - 1
		late.configure(withholding(late, "$JSC.SYNC.*"))
		c.start(late)
		late.wait_log("Catchup for", PATIENCE)
		await_whole_log(leader, late)
		becomes(lambda: shown(c, late), (False, missing))
		late.finish()
		late.configure(withholding(late, "$JSC.RECONCILE.*"))
		c.start(late)
		eventually(lambda: (late.copy_of() or {}).get("messages", 0) >= 4, "the fetched messages")
		await_whole_log(leader, late)
		becomes(lambda: shown(c, late), (False, max(missing + 1 - late.copy_of()["last_seq"], 1)))
		reload(late, late.text)
		becomes(lambda: shown(c, late), (True, 0), PATIENCE)


@case
def a_member_that_a_full_disk_has_stopped_is_not_current():
	with SmallCluster() as c:
		leader, _, full = begin(c)
		leave_free(full, 2 << 20)
		full.wait_log("the disk is full")
		c.js.store("s.a", "s.a")
		full.wait_log("insufficient resources")
		await_whole_log(leader, full)
		becomes(lambda: shown(c, full), (False, 2))
		(full.data / "filler").unlink()
		becomes(lambda: shown(c, full), (True, 0), PATIENCE)


@case
def a_member_is_current_again_after_passing_over_the_message_that_stopped_it():
	"""The message expires meanwhile, so the member needs room only for its sequence and its id."""
	with SmallCluster() as c:
		full = begin(c, allow_msg_ttl=True)[2]
		leave_free(full, 2 << 20)
		full.wait_log("the disk is full")
		c.js.store("s.a", headers={"Nats-Msg-Id": "1", "Nats-TTL": "1s"})
		full.wait_log("insufficient resources")
		becomes(lambda: full.copy_of()["last_seq"], 2, PATIENCE)
		(full.data / "filler").unlink()
		becomes(full.health, "ok", 10)
		becomes(lambda: shown(c, full), (True, 0))
		c.elect(full)
		equal(c.js.publish("s.a", headers={"Nats-Msg-Id": "1"}), {"stream": "S", "seq": 2, "duplicate": True})


@case
def a_follower_that_is_behind_does_not_become_healthy_by_losing_its_leader():
	with Cluster() as c:
		leader, other, late = begin(c)
		c.elect(other, META)
		late.finish()
		c.js.fill(3)
		late.configure(withholding(late, "$NRG.R.>", "$NRG.PV.>", "$NRG.VR.>"))  # so it neither catches up nor votes
		c.start(late)
		eventually(lambda: log_of(late).get("catching_up"), "a catch-up")
		becomes(late.health, BEHIND)
		leader.crash()

		def has_no_leader():
			lost = not log_of(late).get("leader")
			true(late.health() != "ok", "/healthz passes")
			return lost
		eventually(has_no_leader, "the loss of the leader")
		true(late.health() != "ok", "/healthz passes")


@case
def a_restarted_follower_that_skips_entries_is_not_healthy():
	"""Its log is too large for its disk, and cannot be compacted, since the entries are not known to be committed."""
	with SmallCluster() as c:
		leader, other, short = begin(c)
		group, size = c.group("S")["raft_group"], 2000000
		with frozen(other, "raft"), frozen(short, "raft") as thaw_short:
			for _ in range(5):
				c.js.post("s.a", "x" * (size // 5))
			eventually(lambda: log_of(leader)["wal"]["bytes"] > size, "the leader's entries")
			with frozen(leader, "raft"):
				thaw_short()
				eventually(lambda: log_of(short)["wal"]["bytes"] > size, "the follower's entries")
				short.finish()
		c.elect(other)
		c.js.store("s.a")
		leave_free(short, 4 << 20)
		short.configure(withholding(short, f"$NRG.R.*.{group}.>"))  # so it gets no snapshot
		c.start(short)
		eventually(lambda: "meta" not in short.health() and log_of(short).get("leader"), "both leaders")
		faults = [fault["error"] for fault in health(short, "details=1").get("errors", [])]
		true(BEHIND in faults, faults)  # the store may not have noticed yet that its disk is full
		(short.data / "filler").unlink()
		reload(short, short.text)
		becomes(short.health, "ok", PATIENCE)
		equal(short.copy_of(), other.copy_of())


@case
def followers_that_only_asked_for_room_elect_a_leader_at_once():
	def misdirect_requests_for_gaps(sink, data):
		if b"$JSC.RECONCILE." in data and b'"gaps":true' in data:
			routes.add(sink)
			data = data.replace(b"$JSC.RECONCILE.", b"$JSC.ELSEWHERE.")
		sink.sendall(data)
	routes = set()
	with SmallCluster(relayed=True) as c:
		leader, *followers = begin(c)
		c.js.fill(10)
		c.agreed_state()
		for node in followers:
			leave_free(node, 2 << 20)
			node.wait_log("the disk is full")
		c.js.store("s.kept", body="last")
		for node in followers:
			node.wait_log("insufficient resources")
		for node in c.servers:
			node.relay.forward = misdirect_requests_for_gaps
		c.js.api("STREAM.PURGE.S", {"filter": "s.a"})
		becomes(lambda: len(routes), 2, 10, what="both followers to ask for the gaps")
		leader.crash()
		for node in c.servers:
			del node.relay.forward
		for node in followers:
			(node.data / "filler").unlink()
		wait_until(lambda: c.named(c.peek("S").get("leader")) in followers, "an election", 10, 0.1)
		c.js.store("s.a", body="after")
		c.recover()
		equal(list(c.agreed_messages().values()), ["first", "last", "after"])


@case
def a_follower_is_reconciled_by_replies_that_come_after_its_next_request():
	def answer_the_request_before(sink, data):
		def exchange(request):
			inboxes.append(request[2])
			return request[1] + inboxes[-2]
		sink.sendall(re.sub(rb"(\$JSC\.RECONCILE\.\S+ (?:\+ )?)(\$JSC\.R\.\S+)", exchange, data))
	inboxes = [b"nobody"]
	with Cluster(relayed=True) as c:
		leader, _, late = begin(c)
		late.finish()
		c.js.store("s.a", body="missed")
		c.compact("S")
		for node in c.servers:
			node.relay.forward = answer_the_request_before
		c.start(late)
		becomes(late.health, "ok", PATIENCE)
		true(len(inboxes) > 4, inboxes)
		equal(late.copy_of(), leader.copy_of())


@case
def an_unreconciled_follower_with_the_longest_log_passes_it_on():
	with Cluster() as c:
		leader, other, late = begin(c)
		late.finish()
		c.js.store("s.gone", headers={"Nats-Msg-Id": "1"})
		c.js.api("STREAM.PURGE.S", {"filter": "s.gone"})
		c.js.store("s.kept", body="fetched")
		c.compact("S")
		late.configure(withholding(late, "$JSC.RECONCILE.*"))
		c.start(late)
		eventually(lambda: (late.copy_of() or {}).get("messages", 0) >= 2, "the fetched message")
		await_whole_log(leader, late)
		other.finish()
		c.connect(leader).store("s.kept", body="last")
		leader.crash()
		time.sleep(12 if LONG else 0)  # also late in its wait for a better leader
		c.start(other)
		js = c.connect(other)
		becomes(lambda: log_of(other).get("state"), "LEADER", 15, every=0.1, what="the election of the fit copy")
		equal(js.publish("s.gone", headers={"Nats-Msg-Id": "1"}).get("duplicate"), True)
		reload(late, late.text)
		c.recover()
		equal(list(c.agreed_messages().values()), ["first", "fetched", "last"])


@case
def two_unreconciled_followers_elect_a_leader_within_ten_seconds():
	"""Only the followers of a restored stream can both be members without being reconciled."""
	with Cluster() as c:
		for node in c.servers:
			reload(node, withholding(node, "$JSC.RECONCILE.*"))
		c.js.stream()
		c.js.fill(20)
		backup = c.js.backup()
		c.js.api("STREAM.DELETE.S")
		for node in c.servers:
			becomes(node.copy_of, None)
		true("error" not in c.js.restore(*backup), "the restore")
		leader = c.leader()
		shorter, longer = c.others(leader)
		for node in shorter, longer:
			becomes(lambda node=node: (node.copy_of() or {}).get("messages"), 20, what="the fetched messages")
		shorter.finish()
		c.connect(leader).store("s.a")
		await_whole_log(leader, longer)
		equal(longer.copy_of()["messages"], 20)
		leader.crash()
		c.start(shorter)
		eventually(lambda: longer.meta().get("leader") in (shorter.name, longer.name), "a meta leader")
		becomes(lambda: longer.copy_of()["messages"], 21, 10, every=0.1, what="a leader that applies its log")


main()
