#!/usr/bin/env python3
"""What operators do after an outage lets two histories meet.  No copy is deleted or overwritten for that."""

import shutil
import subprocess

from harness import equal, main, test
from harness.cluster import ACCOUNTS, META, PATIENCE, Cluster, Session, eventually, text_of
from harness.jetstream import becomes, code
from harness.web import metrics, page

case = test(server=False, natsd_only=True)


def problems(node, cause):
	sample = f'natsd_problems{{cause="{cause}"}} '
	return next(int(line[len(sample):]) for line in metrics(node).splitlines() if line.startswith(sample))


def texts(c):
	return [text_of(message) for message in c.js.messages().values()]


def group_on(node):
	return page(node, "jsz?acc=A&streams=1")["account_details"][0]["stream_detail"][0]["cluster"]


def stop_all(c):
	c.close_sessions()
	for node in c.servers:
		node.finish()


def begin(c):
	c.js.stream()
	c.js.consumer()
	c.js.fill(3)
	c.agreed_state()
	c.agreed_state("S.C")


def adopt(c, node, **config):
	eventually(lambda: "error" not in c.js.try_stream(num_replicas=1, placement={"tags": [node.name]}, **config), "the adoption")


def delete_orphan(c, node):
	c.system.api("NATSD.ORPHAN.DELETE", {"server": node.name, "account": "A", "stream": "S"})


@case
def a_replica_is_adopted_after_all_raft_state_is_lost():
	with Cluster() as c:
		begin(c)
		stop_all(c)
		for node in c.servers:
			shutil.rmtree(node.data / "natsd-raft")
		c.start(*c.servers)
		for node in c.servers:
			node.wait_log("Detected orphaned stream", timeout=PATIENCE)
		host, *others = c.servers
		adopt(c, host)
		equal(texts(c), ["0", "1", "2"])
		becomes(lambda: c.js.ask("CONSUMER.INFO.S.C").get("num_pending"), 3, PATIENCE)
		for node in others:
			becomes(lambda node=node: problems(node, "orphan"), 1, PATIENCE)
			equal(node.copy_of()["messages"], 3)
			delete_orphan(c, node)
		c.js.stream(verb="UPDATE")
		equal(c.agreed_state()["messages"], 3)


@case
def the_newest_of_three_restored_disks_is_set_aside():
	with Cluster(jetstream="meta_compact: 1") as c:
		begin(c)
		*older, newest = c.servers
		stop_all(c)
		for node in older:
			subprocess.run(["cp", "-a", node.data, node.data.with_name("image")], check=True)
		c.recover()
		c.js.store("s.a", body="only on the newest")
		c.compact("S")
		stop_all(c)
		for node in older:
			node.wipe()
			node.data.with_name("image").rename(node.data)
		c.start(*older)
		c.js.store("s.a", body="after the restore")
		c.start(newest)
		newest.wait_log("is set aside as an orphan", timeout=PATIENCE)
		eventually(lambda: newest.health() != "ok", "a failing health check")
		equal(texts(c), ["0", "1", "2", "after the restore"])
		newest.finish()
		newest.configure(ACCOUNTS + "jetstream { store_dir: data }")
		newest.start()
		with Session(newest, "A") as alone:
			equal(text_of(alone.api("STREAM.MSG.GET.S", {"seq": 4})["message"]), "only on the newest")


@case
def a_fork_is_found_after_the_leader_has_removed_and_compacted_all_of_it():
	with Cluster() as c:
		begin(c)
		*older, newest = c.servers
		stop_all(c)
		for node in older:
			subprocess.run(["cp", "-a", node.data, node.data.with_name("image")], check=True)
		c.recover()
		c.js.store("s.a", body="only on the newest")
		c.agreed_state()
		stop_all(c)
		for node in older:
			node.wipe()
			node.data.with_name("image").rename(node.data)
		c.start(*older)
		for _ in range(30):
			c.js.store("s.a")
		c.js.api("STREAM.PURGE.S")
		c.compact("S")
		c.start(newest)
		newest.wait_log("is set aside as an orphan", timeout=PATIENCE)
		equal(newest.copy_of()["messages"], 4)


def rejoin_after_running_alone(c, work, node=None):
	node = node or c.servers[2]
	node.finish()
	node.configure(ACCOUNTS + "jetstream { store_dir: data }")
	node.start()
	node.wait_log("is a replica of a cluster")
	with Session(node, "A") as alone:
		work(alone)
	node.finish()
	node.configure(node.text)
	c.start(node)
	return node


def leave_a_sweep_to_the_followers(c):
	"""Returns a follower.  Only a consumer that a restart forgets needs the stream's three messages."""
	c.js.stream(retention="interest")
	c.js.consumer("GONE")
	c.js.consumer(mem_storage=True)
	c.js.api("CONSUMER.DELETE.S.GONE")
	c.js.fill(3)
	c.agreed_state()
	return c.hosts()[1]


def keeps_its_messages(js):
	equal(js.api("STREAM.PURGE.S", {"keep": 3})["purged"], 0)  # It waits for sweeps.
	equal(js.state()["messages"], 3)


@case
def a_member_that_runs_alone_leaves_out_the_clusters_sweep():
	with Cluster() as c:
		rejoin_after_running_alone(c, keeps_its_messages, leave_a_sweep_to_the_followers(c))


@case
def an_adopted_replica_leaves_out_the_clusters_sweep():
	with Cluster() as c:
		follower = leave_a_sweep_to_the_followers(c)
		stop_all(c)
		for node in c.servers:
			shutil.rmtree(node.data / "natsd-raft")
		c.start(*c.servers)
		follower.wait_log("Detected orphaned stream", timeout=PATIENCE)
		adopt(c, follower, retention="interest")
		keeps_its_messages(c.js)


@case
def a_member_that_took_messages_alone_waits_for_the_operators_choice():
	with Cluster() as c:
		begin(c)
		rejoin_after_running_alone(c, lambda alone: alone.state())
		c.recover()

		node = rejoin_after_running_alone(c, lambda alone: alone.store("s.a", body="dropped"))
		eventually(lambda: "holds an orphan" in node.health(), "a failing health check")
		c.js.store("s.a", body="together")
		delete_orphan(c, node)
		c.recover()
		equal(list(c.agreed_messages().values()), ["0", "1", "2", "together"])

		rejoin_after_running_alone(c, lambda alone: alone.store("s.a", body="kept"))
		eventually(lambda: "holds an orphan" in node.health(), "a failing health check")
		c.js.ask("STREAM.DELETE.S")
		adopt(c, node)
		equal(texts(c), ["0", "1", "2", "together", "kept"])
		eventually(lambda: "error" not in c.js.ask("CONSUMER.INFO.S.C"), "the consumer")


@case
def each_survivor_shows_which_copy_is_the_fullest():
	with Cluster(5) as c:
		fullest, behind, *lost = c.servers
		c.js.stream(num_replicas=5)
		c.js.fill(3)
		equal(c.agreed_state(count=5)["messages"], 3)
		behind.finish()
		for _ in range(20):
			c.js.store("s.a")
		becomes(lambda: fullest.copy_of()["messages"], 23, PATIENCE)
		for node in lost:
			node.crash()
		becomes(lambda: group_on(fullest).get("leader"), None, PATIENCE)
		c.start(behind)
		for node in fullest, behind:
			becomes(lambda node=node: {r["name"]: r["lag"] for r in group_on(node)["replicas"] if "lag" in r}, {behind.name: 20}, PATIENCE)


@case
def a_disk_from_before_the_cluster_was_founded_anew_takes_nothing_over():
	"""The names are the same, and the old log has the later term."""
	with Cluster() as c:
		begin(c)
		for node in c.servers:
			c.elect(node, META)
		*others, restored = c.servers
		stop_all(c)
		restored.data.rename(restored.data.with_name("image"))
		for node in others:
			node.wipe()
		c.recover()
		c.js.stream("T")
		c.js.store("t.a")
		restored.finish()
		restored.wipe()
		restored.data.with_name("image").rename(restored.data)
		c.start(restored)
		restored.wait_log("does not merge with the cluster", timeout=PATIENCE)
		equal((problems(restored, "foreign_cluster"), restored.copy_of()["messages"]), (1, 3))
		c.js.store("t.a")
		equal(c.js.api("STREAM.NAMES")["streams"], ["T"])

		restored.finish()
		shutil.rmtree(restored.data / "natsd-raft")
		c.start(restored)
		restored.wait_log("Detected orphaned stream", timeout=PATIENCE)
		equal(c.agreed_state("T")["messages"], 2)


@case
def an_evacuated_server_gets_its_replica_back_after_a_restart():
	with Cluster() as c:
		begin(c)
		other, _, evacuated = c.servers
		c.system.api("SERVER.EVACUATE", {"peer": evacuated.name})
		becomes(evacuated.copy_of, None, PATIENCE)
		becomes(lambda: problems(other, "too_few_replicas"), 1, PATIENCE)
		evacuated.finish()
		c.recover()
		equal(c.agreed_state()["messages"], 3)
		c.hosts("S.C")
		becomes(lambda: problems(other, "too_few_replicas"), 0, PATIENCE)


@case
def a_leader_whose_majority_has_shut_down_refuses_a_second_removal():
	"""No other leader can run the request, so the refusal needs no confirmation."""
	with Cluster(4) as c:
		leader, _, *stopped = c.hosts(META, 4)
		system = c.connect(leader, "SYS")
		for node in c.others(leader):
			node.finish()
		system.post("$JS.API.SERVER.REMOVE", {"peer": stopped[0].name}, reply="unused")
		equal(code(system.attempt("$JS.API.SERVER.REMOVE", {"peer": stopped[1].name}, timeout=PATIENCE).json), 10202)


@case
def a_leader_whose_majority_has_shut_down_refuses_an_oversized_message():
	with Cluster(3) as c:
		c.js.stream(max_msg_size=200)
		leader = c.hosts()[0]
		js = c.connect(leader)
		for node in c.others(leader):
			node.finish()
		equal(code(js.publish("s.a", "x" * 201)), 10054)


main()
