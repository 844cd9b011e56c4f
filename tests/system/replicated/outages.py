#!/usr/bin/env python3
"""Servers that stay away: lost majorities, removal, rescue and lame duck mode."""

import signal

from harness import equal, main, test, true
from harness.cluster import META, Cluster, eventually
from harness.jetstream import becomes, code, has
from harness.operate import reload

NO_META_LEADER = "JetStream has not established contact with a meta leader"


@test(server=False)
def the_survivor_of_a_lost_majority_is_rescued():
	with Cluster() as c:
		js, (survivor, *lost) = c.js, c.servers
		js.stream("ONE", num_replicas=1, placement={"tags": ["n0"]})
		js.stream()
		js.consumer()
		js.fill(2)
		c.elect(survivor, META, "S", "S.C")
		first, advisories = js.fetch()[0], js.advisories("STREAM.QUORUM_LOST")
		has(c.system.ask("META.RESCUE", {"quorum_needed": 1})["error"], err_code=10224)
		for node in lost:
			node.crash()

		replies = js.pull()
		js.post(first.reply, reply=replies.subject)
		js.post("s.a", "2", reply=replies.subject)
		has(advisories.next().json, stream="S")
		becomes(survivor.health, NO_META_LEADER)
		has(meta := survivor.meta(), leader=None, peer=None, quorum_needed=2)
		equal([r["name"] for r in meta["replicas"]], ["n0", "n1", "n2"])
		becomes(lambda: (m := js.attempt("$JS.API.STREAM.CREATE.T", {"name": "T"})) and code(m.json), 10008)
		equal([m.text for m in replies.queue if not m.status and "error" not in m.text], [], "without a majority")
		has(js.group(), leader=None, name="c")
		js.store("one.a")
		has(js.state("ONE"), messages=1)

		has(c.system.api("META.RESCUE", {"quorum_needed": 1}), prev_quorum=2, new_quorum=1)
		has(c.leader(META).meta(), rescue=True, quorum_needed=1)
		for node in lost:
			becomes(lambda node=node: code(c.system.ask("SERVER.REMOVE", {"peer": node.name})), None)
		becomes(lambda: survivor.meta().get("rescue"), None)
		c.hosts("S", 1)
		js.store("s.a")
		equal(js.texts()[:2], ["0", "1"])
		true(js.fetch()[0].seq > 1, "the consumer has kept its position")

		for node in lost:  # a removed name may not return at once
			node.wipe()
			node.configure(node.text.replace("server_name: ", "server_name: new-"))
			node.name = "new-" + node.name
		c.recover()
		equal(c.agreed_messages()[1], "0")
		c.hosts("S.C")


@test(server=False)
def servers_leave_a_cluster_with_unique_zones():
	with Cluster(size=4, jetstream='unique_tag: "zone:"') as c:
		n0, n1, n2, n3 = c.servers
		js, system = c.connect(n1), c.connect(n1, "SYS")
		c.elect(n1, META)
		has(js.try_stream(num_replicas=4)["error"], description="no suitable peers for placement, server tag not unique")
		js.stream("ONE", num_replicas=1, placement={"tags": ["n2"]})
		js.stream()
		js.consumer()
		js.fill(3)
		js.ack(js.fetch()[0])
		(removed,) = set(c.hosts()) - {n1, n2}
		spare = n0 if removed is n3 else n3

		advisories = c.watch("$JS.EVENT.ADVISORY.SERVER.REMOVED", "SYS")
		equal(code(system.ask("SERVER.REMOVE", {"peer": "x"})), 10044)
		system.api("SERVER.REMOVE", {"peer": removed.name})
		has(advisories.next().json, server=removed.name)
		becomes(lambda: set(c.hosts()), {n1, n2, spare})
		has(n1.meta(), cluster_size=3)
		has(c.connect(removed).state(), messages=3)
		equal(len(c.agreed_messages()), 3)
		equal(c.agreed_state("S.C"), {"delivered": 1, "pending": 0})

		c.elect(n2, "S", "S.C")
		client = c.connect(n2)
		n2.signal(signal.SIGUSR2)
		eventually(lambda: n2 not in (c.leader("S"), c.leader("S.C")), "other leaders than the lame duck")
		client.store("one.a")
		has(system.request(f"$SYS.REQ.SERVER.{n2.id}.STATSZ").json["server"], name="n2")
		equal(code(js.try_stream("T", num_replicas=1, placement={"tags": ["n2"]})), 10005)
		n2.crash()
		has(js.api("STREAM.LIST"), missing=["ONE"])
		equal(code(js.ask("STREAM.INFO.ONE")), 10118)
		equal(code(js.try_stream("ONE", "UPDATE", num_replicas=1)), 10118)


@test(server=False)
def a_server_removed_during_a_partition_stays_out():
	with Cluster(relayed=True) as c:
		*rest, removed = c.servers
		c.elect(removed, META)
		c.split([removed])
		eventually(lambda: rest[0].meta().get("leader") in ("n0", "n1"), "another meta leader")
		c.system.api("SERVER.REMOVE", {"peer": removed.name})
		c.heal()
		eventually(lambda: c.is_linked(removed) and removed.meta().get("leader") != removed.name, "its return")
		for node in rest:
			c.elect(node, META)
			c.js.stream(node.name, num_replicas=2)
			equal(set(c.hosts(node.name, 2)), set(rest))
			has(node.meta(), cluster_size=2)
		equal(code(c.js.try_stream()), 10005)


@test(server=False, natsd_only=True)
def a_reload_turns_jetstream_off_on_a_leader():
	with Cluster() as c:
		node = c.servers[2]
		js = c.connect(node)
		js.stream()
		js.store("s.a")
		c.elect(node, META, "S")
		reload(node, node.text.replace("store_dir: data,", "store_dir: data, enabled: false,"))
		equal(set(node.roles()), {"front"})
		becomes(lambda: [r["name"] for r in js.group().get("replicas", []) if r.get("offline")], [node.name])
		js.store("s.a")
		equal(code(js.try_stream("T", num_replicas=1, placement={"tags": [node.name]})), 10005)
		reload(node, node.text, "turning the clustering of JetStream on or off")
		node.finish()
		c.recover()
		has(c.agreed_state(), messages=2)


@test(server=False, natsd_only=True)
def natsd_raft_starts_on_a_full_disk_once_there_is_room():
	with Cluster(volatile=True) as c:
		node = c.servers[2]
		c.elect(c.servers[0], META)
		node.disk.set_full(True)
		node.kill_role("raft")
		node.wait_log("no space left")
		becomes(node.health, "JetStream meta layer write error: its log cannot be written")
		node.disk.set_full(False)
		becomes(node.health, "ok")
		c.js.stream()
		c.js.store("s.a")
		has(c.agreed_state(), messages=1)


main()
