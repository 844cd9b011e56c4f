#!/usr/bin/env python3
"""natsd and nats-server in one cluster.  These cases need a nats-server and NATSD_LONG.

Some need NATSD_OLD instead, the natsd-supervisor of an earlier release.
"""

import contextlib
import itertools
import os
import shutil

from harness import Skip, equal, main, need_long, server_binary, test, true
from harness.cluster import META, Cluster, Session, eventually, frozen
from harness.jetstream import SECOND, becomes, code, dead_letters, has, in_batch, seqs
from harness.operate import reload
from harness.scripts.stage import copies_on
from harness.topology import nats_server
from harness.workload import Workload

ASSETS = ("S", "S.C", "KV")
case = test(server=False, natsd_only=True)


class MixedCluster(Cluster):
	def __enter__(self):
		"""A nats-server places nothing on a server before that one's first report, and no page shows whether it has that."""
		super().__enter__()
		with contextlib.ExitStack() as on_failure:
			on_failure.push(self)
			if self.leader(META).peer:
				eventually(lambda: "error" not in self.js.try_stream("PROBE", num_replicas=len(self.servers)), "a placement")
				self.js.api("STREAM.DELETE.PROBE")
			on_failure.pop_all()
		return self


def cluster(kinds, **options):
	"""One letter for each node: d is natsd, s is nats-server."""
	need_long()
	return MixedCluster(binaries=[nats_server() if kind == "s" else None for kind in kinds], **options)


@case
def nats_server_is_replaced_node_by_node_and_back():
	with cluster("sss") as c:
		with Workload(c, keys=2, pause=0.1) as load:
			for binary in server_binary(), nats_server():
				for node in c.servers:
					node.replace(binary)
					c.recover()
					for asset in ASSETS:
						c.hosts(asset)
					c.elect(node, META, *ASSETS)
					load.advance()
		load.check(linearizable=False)


def roll_ups_of_wildcard_tokens_leave_the_replicas_equal(c):
	"""The first server is the one that takes them for wildcards."""
	other, ours, _ = c.servers
	c.js.stream(allow_rollup_hdrs=True)
	c.js.store("s.a", "s.*")
	c.elect(ours, "S")
	equal(code(c.js.publish("s.*", "", {"Nats-Rollup": "sub"})), 10111)
	c.elect(other, "S")
	c.js.store("s.*", headers={"Nats-Rollup": "sub"})
	for node in ours, other:
		c.elect(node, "S")
		equal(list(c.js.messages()), [3])
	c.elect(ours, "S")
	c.js.store("s.a")
	c.js.store("s.*", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub", "Natsd-Literal-Subject": "1"})
	for node in ours, other:
		c.elect(node, "S")
		equal(list(c.js.messages()), [5])


@case
def roll_ups_of_wildcard_tokens_beside_nats_server():
	with cluster("sdd") as c:
		roll_ups_of_wildcard_tokens_leave_the_replicas_equal(c)


@case
def roll_ups_of_wildcard_tokens_beside_an_earlier_release():
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("no NATSD_OLD")
	with Cluster(binaries=[old, None, None]) as c:
		roll_ups_of_wildcard_tokens_leave_the_replicas_equal(c)


def a_purge_with_keep_ends_at_the_same_message(c):
	"""The first server cannot reconcile its copy, and fetches too few messages to keep."""
	absent, leader, _ = c.servers
	c.js.stream()
	c.elect(leader, "S")
	c.js.fill(4)
	c.agreed_state()
	absent.finish()
	c.js.fill(4)
	c.compact("S")
	c.js.api("STREAM.PURGE.S", {"keep": 3})
	c.js.remove(7)
	c.recover()
	equal(list(c.agreed_messages()), [6, 8])


@case
def a_purge_with_keep_during_the_catch_up_of_nats_server():
	with cluster("sdd") as c:
		a_purge_with_keep_ends_at_the_same_message(c)


@case
def a_purge_with_keep_during_the_catch_up_of_an_earlier_release():
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("no NATSD_OLD")
	with Cluster(binaries=[old, None, None]) as c:
		a_purge_with_keep_ends_at_the_same_message(c)


@case
def a_deletion_that_nats_server_refused_stays_refused_in_a_replay():
	with cluster("sdd") as c:
		leader, _, follower = c.servers
		c.js.stream(storage="memory")
		c.elect(leader, "S")
		c.js.store("s.a", "s.a")
		true("error" in c.js.ask("STREAM.MSG.DELETE.S", {"seq": 3, "no_erase": True}), "a refusal")
		c.js.store("s.a", "s.a")
		c.agreed_state()
		follower.kill_role("raft")
		c.recover()
		c.js.store("s.a")
		c.elect(follower, "S")
		equal(list(c.js.messages()), [1, 2, 3, 4, 5])


@case
def a_damaged_copy_is_repaired_from_nats_server():
	with cluster("ssd") as c:
		victim = c.servers[2]
		c.js.stream()
		for text in "the damaged one", "b":
			c.js.store("s.a", body=text)
		c.agreed_state()
		victim.finish()
		true(victim.damage("natsd/streams/*/*.blk", b"the damaged one"), "the message is in a block")
		c.start(victim)
		becomes(lambda: victim.copy_of() and "is fetched again from sequence 1" in victim.log(), True)
		c.recover()
		victim.finish()
		os.truncate(next(victim.data.glob("natsd/streams/*/state")), 0)
		c.recover()
		equal(c.agreed_messages(), {1: "the damaged one", 2: "b"})


@case
def a_repair_begins_before_the_leader_is_known_to_be_nats_server():
	with cluster("ssd") as c:
		victim = c.servers[2]
		c.js.stream()
		c.js.store("s.a", body="a")
		c.agreed_state()
		victim.finish()
		os.truncate(next(victim.data.glob("natsd/streams/*/state")), 0)
		questions = c.watch("$JSC.DIGEST.>", "SYS")  # only natsd answers them
		reports = '{ deny: ["$SYS.SERVER.*.STATSZ", "$SYS.REQ.SERVER.PING"] }'
		victim.configure(victim.text.replace("pool_size: 1", f"pool_size: 1, permissions {{ import: {reports}, export: {reports} }}"))
		victim.start()
		questions.next()
		reload(victim, victim.text)
		c.recover()
		equal(c.agreed_messages(), {1: "a"})


def a_loss_is_passed_on(c):
	"""The first server has the only copy, with a loss, and the stream is then scaled up."""
	host = c.servers[0]
	c.js.stream(num_replicas=1, placement={"tags": [host.name]})
	for text in "a", "the damaged one", "c":
		c.js.store("s.a", body=text)
	host.finish()
	true(host.damage("natsd/streams/*/*.blk", b"the damaged one"), "the message is in a block")
	c.start(host)
	c.js.ask("STREAM.MSG.GET.S", {"seq": 2})
	becomes(lambda: "lost" in c.js.ask("STREAM.INFO.S").get("state", {}), True)
	c.await_online(host)
	c.js.stream(verb="UPDATE", num_replicas=3)
	eventually(lambda: any("can only take them for deleted" in node.log() for node in c.servers), "the warning")
	c.recover()
	equal(c.agreed_messages(), {1: "a", 3: "c"})
	c.js.consumer()
	equal(seqs(c.js.fetch(2)), [1, 3])


@case
def nats_server_takes_a_loss_of_the_only_copy_for_a_deletion():
	with cluster("dds") as c:
		a_loss_is_passed_on(c)


@case
def an_earlier_release_takes_a_loss_of_the_only_copy_for_a_deletion():
	"""It has to be older than 1.0.0, which keeps a loss as such."""
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("no NATSD_OLD")
	with Cluster(binaries=[None, old, old]) as c:
		a_loss_is_passed_on(c)


@case
def a_loss_that_nats_server_shares_stops_no_consumer():
	with cluster("dds") as c:
		c.js.stream(allow_direct=True)
		for text in "a", "the damaged one", "c":
			c.js.store("s.a", body=text)
		c.js.consumer()
		c.agreed_state()
		c.compact("S")
		for node in c.servers:
			node.finish()
		for node in c.servers:
			true(node.damage("**/*.blk", b"the damaged one"), "the message is in a block")
		c.start(*c.servers)
		c.leader()

		def has_read_it(node):
			"""Until all have, a copy that knows its damage gives way to one that does not."""
			with Session(node, "A") as js:
				reply = js.attempt("$JS.API.DIRECT.GET.S", {"seq": 2})
			return reply if node is c.servers[2] else "sequence 2 is lost" in node.log()  # nats-server logs nothing
		for node in reversed(c.servers):
			eventually(lambda node=node: has_read_it(node), f"{node} finds the damage")
		c.elect(c.servers[0], "S.C")

		def next_delivery():
			"""A repair from nats-server may still move the lead, which ends the pull with a status."""
			return c.js.fetch()[0].seq
		equal([eventually(next_delivery, "a delivery") for _ in range(2)], [1, 3])


@case
def nats_server_is_replaced_on_its_old_volumes():
	with cluster("sss") as c:
		with Workload(c, keys=2, pause=0.1) as load:
			for node in c.servers:
				node.replace(server_binary(), wipe=False)
				c.recover()
				for asset in ASSETS:
					c.hosts(asset)
				load.advance()
		load.check(linearizable=False)


@case
def each_kind_catches_up_from_the_other_s_snapshots():
	for kinds in "ssd", "dds":
		with cluster(kinds, jetstream="meta_compact: 2") as c:
			js, absent = c.js, c.servers[2]
			js.stream(allow_atomic=True)
			js.consumer(ack_wait=10**12)
			js.stream("T", storage="memory")
			js.consumer("C", "T", ack_wait=10**12)
			c.elect(c.servers[0], META, "S", "S.C", "T", "T.C")
			absent.finish()
			absent.wipe()
			js.fill(20, size=10000)
			js.remove(1, 5, 6, 19)
			js.ack(js.fetch(3)[1])
			js.consumer(ack_wait=10**12, num_replicas=1)  # growing again begins with a snapshot
			c.hosts("S.C", 1)
			c.compact("S")
			js.fill(3, "t.a")
			js.request("s.a", "first", in_batch("b", 1))
			js.store("s.a", body="last", headers=in_batch("b", 2, "1"))
			requests = c.watch("$JSC.SYNC.*", "SYS")
			c.recover()
			has(requests.next().json, delete_ranges=True)
			js.consumer(ack_wait=10**12, num_replicas=3)
			equal((len(c.agreed_messages()), len(c.agreed_messages("T"))), (18, 3))
			equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 2})
			c.elect(absent, META, "S.C")
			equal(seqs(js.fetch()), [7])
			has(js.api("STREAM.NAMES"), streams=["S", "T"])


def change_and_read(c, leader):
	"""Everything that a natsd adds to the logs, with this leader.  No replica may stop at it or differ."""
	js = c.js
	js.stream("O")
	config = {"subjects": ["t.>"], "sources": [{"name": "O"}], "allow_msg_ttl": True}
	js.stream("T", max_msgs_per_subject=1, **config)
	c.elect(leader, "T")
	js.store("t.a", "t.a", "o.a")
	js.reaches("T", 2)
	c.agreed_state("T")
	js.stream("T", "UPDATE", **config)
	for node in c.servers:  # under a nats-server each replica changes at its own time
		becomes(lambda node=node: copies_on(node)["T"]["max_msgs_per_subject"], -1)
	js.store("t.a", "t.b")
	js.store("t.brief", headers={"Nats-TTL": "1s"})
	js.consumer("C", "T", deliver_policy="last_per_subject", filter_subject=">", ack_wait=3600 * SECOND)
	c.elect(leader, "T.C")
	js.ack(js.fetch(2, "C", "T")[0])
	js.reaches("T", 4)
	equal(list(c.agreed_messages("T")), [2, 3, 4, 5])
	has(c.agreed_state("T.C"), pending=1)
	c.elect(c.others(leader)[0], "T")
	backup = js.backup("T")
	js.api("STREAM.DELETE.T")
	for node in c.servers:
		becomes(lambda node=node: node.copy_of("T"), None)
	js.checked(js.restore(*backup))
	becomes(lambda: js.api("CONSUMER.NAMES.T")["consumers"], ["C"])
	equal(list(c.agreed_messages("T")), [2, 3, 4, 5])
	for name in "TO":
		js.api("STREAM.DELETE." + name)
		for node in c.servers:
			becomes(lambda node=node, name=name: node.copy_of(name), None)


@case
def nats_server_as_meta_leader_assigns_the_consumers_that_natsd_restores():
	with cluster("sdd") as c:
		c.elect(c.servers[0], META)
		c.js.stream(num_replicas=1, placement={"tags": ["n1"]})
		c.js.consumer(ack_wait=3600 * SECOND)
		c.js.fill(3)
		c.js.ack(c.js.fetch(3)[1])
		backup = c.js.backup()
		c.js.api("STREAM.DELETE.S")
		becomes(c.servers[1].copy_of, None)
		c.js.checked(c.js.restore(*backup))
		becomes(lambda: c.js.api("CONSUMER.NAMES.S")["consumers"], ["C"])
		equal(c.agreed_state("S.C", 1), {"delivered": 3, "pending": 2})


def backup_with_deliveries(c):
	"""A backup by nats-server has no pending deliveries, so natsd makes it."""
	peer, ours, _ = c.servers
	c.elect(peer, META)
	c.js.stream()
	c.js.consumer(ack_wait=3600 * SECOND)
	c.elect(ours, "S", "S.C")
	c.js.fill(5)
	c.js.ack(c.js.fetch(3)[1])
	return c.js.backup()


def delete_everywhere(c):
	c.js.api("STREAM.DELETE.S")
	for node in c.servers:
		becomes(node.copy_of, None)


def restore_under_nats_server(c):
	"""Chance picks the first leader."""
	backup = backup_with_deliveries(c)

	def is_led_by_peer():
		delete_everywhere(c)
		c.js.checked(c.js.restore(*backup))
		return c.hosts("S.C")[0] is c.servers[0]
	eventually(is_led_by_peer, "a restore that nats-server leads")


@case
def a_restored_consumer_that_nats_server_leads_keeps_its_deliveries_through_a_crash():
	with cluster("sdd") as c:
		restore_under_nats_server(c)
		c.js.fetch()
		c.agreed_state("S.C")
		for node in c.servers[1:]:
			node.kill_role("js")
		c.recover()
		c.elect(c.servers[1], "S.C")
		equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3})


@case
def a_restored_consumer_that_nats_server_leads_keeps_its_deliveries_through_the_loss_of_a_log():
	with cluster("sdd") as c:
		restore_under_nats_server(c)
		c.js.fetch()
		c.agreed_state("S.C")
		c.servers[1].finish()
		shutil.rmtree(c.servers[1].data / "natsd-raft")
		c.recover()
		c.elect(c.servers[1], "S.C")
		equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3})


@case
def a_restored_consumer_that_nats_server_leads_keeps_its_deliveries_through_an_update():
	with cluster("sdd") as c:
		restore_under_nats_server(c)
		c.js.consumer(ack_wait=3600 * SECOND, description="updated")
		c.js.fetch()
		equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3})


@case
def a_restored_consumer_that_nats_server_leads_keeps_its_deliveries_in_any_order():
	"""An update drops the state from the assignment, and the leader's log does not have it."""
	def update():
		c.js.consumer(ack_wait=3600 * SECOND, description="updated")

	def deliver():
		c.js.fetch()
		c.agreed_state("S.C")

	def lose_log():
		ours.kill_role("js")  # it replays its own snapshot, which must not replace the stored state
		c.recover()
		ours.finish()
		shutil.rmtree(ours.data / "natsd-raft")
		c.recover()
		c.elect(peer, "S.C")

	for events in itertools.permutations((update, deliver, lose_log)):
		with cluster("sdd") as c:
			peer, ours, _ = c.servers
			restore_under_nats_server(c)
			for event in events:
				event()
			c.agreed_state("S.C")
			c.elect(ours, "S.C")
			equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3}, ", ".join(event.__name__ for event in events))


@case
def a_restored_consumer_that_nats_server_leads_keeps_its_deliveries_on_a_late_member():
	"""That member applies the restore and an update before it creates the consumer."""
	def is_led_by_peer():  # Chance picks the leader.  An unfinished restore would disturb the next, so each has new servers.
		with cluster("sdd") as c:
			peer, _, late = c.servers
			backup = backup_with_deliveries(c)
			delete_everywhere(c)
			end = c.js.upload(*backup)
			with frozen(late, "js"):
				if not c.js.attempt(end, timeout=2) or c.leader("S.C") is not peer:
					return False
				c.js.consumer(ack_wait=3600 * SECOND, description="updated")
				c.js.fetch()
			c.recover()
			equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 3})
			return True
	true(any(is_led_by_peer() for _ in range(30)), "a restore that nats-server leads")


@case
def nats_server_passes_over_what_natsd_adds_to_the_logs():
	with cluster("sdd") as c:
		for leader in c.servers[:2]:
			change_and_read(c, leader)


@case
def an_earlier_natsd_is_upgraded_server_by_server():
	if not (old := os.environ.get("NATSD_OLD")):
		raise Skip("no NATSD_OLD")
	with Cluster(binaries=[old] * 3) as c:
		with Workload(c, keys=2, pause=0.1) as load:
			for node in c.servers:
				node.replace(server_binary(), wipe=False)
				c.recover()
				for leader in node, c.servers[2]:
					c.elect(leader, META, *ASSETS)
					change_and_read(c, leader)
					load.advance()
		load.check()


@case
def scaling_and_moving_under_each_kind_of_leader():
	with cluster("dsds") as c:
		for meta_leader in c.servers[:2]:
			for host, target in c.servers[:2], c.servers[1::-1]:
				print(f"# meta leader {meta_leader}, host {host}")
				c.elect(meta_leader, META)
				with Workload(c, 1, c.servers[:2], pause=0.1, placement={"tags": [host.name]}) as load:
					for replicas, placement in (3, None), (1, None), (1, {"tags": [target.name]}), (4, None):
						c.js.stream(verb="UPDATE", num_replicas=replicas, placement=placement)
						equal(set(c.hosts("S", replicas)), set(c.hosts("S.C", replicas)))
						load.advance()
				load.check(4)
				c.js.api("STREAM.DELETE.S")
				for node in c.servers:
					becomes(node.copy_of, None)


@case
def natsd_settings_keep_away_from_nats_server():
	with cluster("dds") as c:
		js, (first, second, plain) = c.js, c.servers
		settings = {"max_deliver": 1, "metadata": dead_letters("d.a")}

		def refusal(reply):
			return code(reply), reply["error"]["description"]
		c.elect(first, META)
		js.stream()
		js.stream("T", num_replicas=1, placement={"tags": [first.name]})
		js.stream("D", num_replicas=1, placement={"tags": [plain.name]})
		equal(refusal(js.try_consumer(**settings)), (10012, "natsd.dead_letter is not supported by server n2 of stream S"))
		equal(refusal(js.try_consumer("C", "T", **settings)), (10012, "natsd.dead_letter is not supported by server n2 of stream D"))
		js.consumer(max_deliver=1, metadata={"natsd.max_deliver_policy": "drop"})
		equal(code(js.try_consumer(**settings)), 10012)
		js.api("STREAM.DELETE.D")
		js.consumer("C", "T", **settings)
		for name, verb in ("T", "UPDATE"), ("D", "CREATE"):
			equal(refusal(js.try_stream(name, verb)),
			      (10005, "no suitable peers for placement, server does not support the natsd.* settings of a consumer"))
		js.stream("D", num_replicas=2)
		equal(set(c.hosts("D", 2)), {first, second})

		c.elect(plain, META)
		js.consumer(**settings)
		c.elect(first, "S.C")
		js.store("s.a")
		becomes(lambda: "does not support its natsd.* settings" in first.health(), True)
		inbox = js.pull()
		becomes(lambda: "natsd.dead_letter is not supported by its server n2" in first.log(), True)
		has(first.copy_of("S.C"), delivered=0)
		js.consumer(max_deliver=1)
		equal(inbox.next().seq, 1)
		becomes(first.health, "ok")

		js.api("STREAM.DELETE.D")
		js.stream("D", num_replicas=1, placement={"tags": [plain.name]})
		js.consumer("C", "T", ack_wait=10**6, **settings)
		js.store("t.a", body="held")
		js.fetch(1, "C", "T")
		becomes(lambda: "holds its dead letters back" in first.log(), True)
		js.stream("D", "UPDATE", num_replicas=1, placement={"tags": [second.name]})
		js.reaches("D", 1)
		equal(js.texts("D"), ["held"])


@case
def order_key_beside_nats_server():
	with cluster("dds") as c:
		js, (first, _, plain) = c.js, c.servers
		c.elect(first, META)
		js.stream("T")
		equal(js.try_consumer("C", "T", metadata={"natsd.order_key": "2"})["error"]["description"],
		      "natsd.order_key is not supported by server n2 of stream T")
		js.api("STREAM.DELETE.T")
		js.stream(num_replicas=1, placement={"tags": [first.name]})
		js.consumer(metadata={"natsd.order_key": "2"})
		js.store("s.a.x", "s.a.y", "s.b.x")
		equal(seqs(js.fetch(2)), [1, 3])
		request, archive = js.backup()
		js.api("STREAM.DELETE.S")
		refusal = str(js.restore({"config": {"name": "S", "subjects": ["s.>"], "num_replicas": 3}}, archive).get("error"))
		true("natsd.order_key is not supported by server n2 of stream S" in refusal, refusal)
		becomes(lambda: js.api("STREAM.NAMES")["streams"] or [], [])
		js.checked(js.restore(request, archive))
		c.hosts("S.C", 1)
		c.elect(plain, META)
		for metadata, again in ({"natsd.order_key": "3"}, [1, 2]), ({}, [1, 2, 3]), ({"natsd.order_key": "2"}, [1, 3]):
			js.consumer(metadata=metadata)
			equal(seqs(js.fetch(len(again))), again)


@case
def a_memory_stream_that_is_taken_over_from_nats_server_skips_no_sequence():
	with cluster("dds") as c:
		c.js.stream(storage="memory")
		c.js.consumer()
		c.elect(c.servers[2])
		c.js.fill(3)
		c.js.api("CONSUMER.RESET.S.C", {"seq": 1000})
		c.agreed_state("S.C")
		c.elect(c.servers[0])
		equal(c.js.publish("s.a")["seq"], 4)


@case
def each_leader_is_killed_and_cut_off():
	for kinds in "dss", "dds":
		with cluster(kinds, relayed=True) as c:
			with Workload(c, keys=2, pause=0.1) as load:
				for node in c.servers:
					for fault in node.crash, lambda node=node: c.split([node]):
						c.elect(node, *ASSETS)
						fault()
						load.advance()
						c.recover()
			load.check(linearizable=False)


main()
