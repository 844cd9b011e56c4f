#!/usr/bin/env python3
"""Rescues, restores and joins: which server yields, and that no copy goes without proof."""

import shutil
import signal
import subprocess

from harness import equal, main, test, true
from harness.cluster import ACCOUNTS, META, PATIENCE, Cluster, Session, eventually
from harness.jetstream import becomes, code
from harness.web import page

case = test(server=False, natsd_only=True)


def begin(c, **config):
	c.js.stream(**config)
	c.js.fill(3)
	c.agreed_state()


def stop_all(c):
	c.close_sessions()
	for node in c.others():
		node.finish()


def take_image(node):
	"""Of a running server, like a volume snapshot."""
	node.signal_all(signal.SIGSTOP)
	subprocess.run(["cp", "-a", node.data, node.data.with_name("image")], check=True)
	node.signal_all(signal.SIGCONT)


def restore_image(node):
	node.wipe()
	node.data.with_name("image").rename(node.data)


def remove_server(c, node):
	eventually(lambda: c.system.ask("SERVER.REMOVE", {"peer": node.name}).get("success"), "the removal")


def compact_meta_log(c):
	"""It needs meta_compact: 1."""
	c.js.stream("BALLAST", num_replicas=1)
	becomes(lambda: [node.meta()["snapshot"]["pending_entries"] for node in c.others()], [0] * len(c.others()), PATIENCE)


def leave_behind(c, behind, holder):
	behind.finish()
	for _ in range(20):
		c.js.store("s.a")
	becomes(lambda: holder.copy_of()["messages"], 23, PATIENCE)


@case
def no_deletion_applies_to_a_copy_whose_meta_log_is_lost():
	"""Restored members may have stored messages in it after the deletion."""
	with Cluster() as c:
		begin(c)
		node = c.servers[2]
		node.finish()
		c.js.api("STREAM.DELETE.S")
		shutil.rmtree(node.data / "natsd-raft")
		for starts in 1, 2:
			c.start(node)
			node.wait_log("Detected orphaned stream", timeout=PATIENCE, count=starts)
			equal(node.copy_of()["messages"], 3)
			node.finish()


@case
def no_deletion_applies_to_a_copy_whose_account_was_missing_when_the_meta_log_was_lost():
	with Cluster() as c:
		begin(c)
		node = c.servers[2]
		node.finish()
		c.js.api("STREAM.DELETE.S")
		shutil.rmtree(node.data / "natsd-raft")
		node.configure(node.text.replace("pass: A}], jetstream: on", "pass: A}]"))
		node.start()
		eventually(lambda: node.meta().get("leader"), "the meta leader")
		node.finish()
		node.configure(node.text)
		c.start(node)
		node.wait_log("Detected orphaned stream", timeout=PATIENCE)
		equal(node.copy_of()["messages"], 3)


# ---- a server that was given up ----

def remove_without_a_successor(c, group, removed, absent, behind):
	c.close_sessions()
	absent.finish()
	removed.finish()
	c.start(behind)
	remove_server(c, removed)
	# Otherwise it could be elected before it learns of its removal, and then pass its messages on.
	removed.configure(removed.text.replace("pool_size: 1", f'pool_size: 1, permissions {{ export {{ deny: "$NRG.*.{group}" }} }}'))


@case
def a_removed_server_keeps_its_copy_until_the_stream_has_a_leader():
	with Cluster(5) as c:
		begin(c)
		removed, absent, behind = c.hosts()
		group = c.js.group()["raft_group"]
		leave_behind(c, behind, removed)
		remove_without_a_successor(c, group, removed, absent, behind)
		c.start(removed)
		removed.wait_log("Detected orphaned stream", timeout=PATIENCE)
		equal(removed.copy_of()["messages"], 23)
		c.start(absent)
		removed.wait_log("it has moved to other servers", timeout=PATIENCE)
		equal(c.js.state()["messages"], 23)


@case
def only_a_leader_with_all_its_messages_frees_a_removed_servers_copy():
	"""The test answers in place of the replicas."""
	shown = 10_000  # of the lost sequences
	with Cluster(5) as c:
		begin(c, first_seq=shown + 1)
		removed, absent, behind = c.hosts()
		group = c.js.group()["raft_group"]
		leave_behind(c, behind, removed)
		info = c.system.request("$JSC.SI.A.S", {"time_of": shown + 23}).json
		leaderless = info | {"cluster": {"name": info["cluster"]["name"]}}
		forked = info | {"natsd_time": info["natsd_time"] + 1}
		damaged, cut_short = (info | {"state": info["state"] | {"lost": {"msgs": lost, "bytes": 0}}}
		                      for lost in ([shown + 11], list(range(1, shown + 1))))
		remove_without_a_successor(c, group, removed, absent, behind)
		questions = c.watch("$JSC.SI.A.S", "SYS")
		c.start(removed)
		question = eventually(lambda: (m := questions.js.poll(questions, 1)) and '"time_of"' in m.text and m, "its question")
		for answer in leaderless, forked, damaged, cut_short:
			questions.js.post(question.reply, answer)
		eventually(lambda: "Detected orphaned stream" in removed.log() or not removed.copy_of(), "its decision")
		true(removed.copy_of(), "the copy is kept")
		questions.js.post(question.reply, info)
		removed.wait_log("with 23 message(s): it has moved to other servers", timeout=PATIENCE)


@case
def a_removed_server_keeps_messages_that_the_new_leader_lacks():
	with Cluster(5) as c:
		begin(c)
		removed, restored, behind = c.hosts()
		c.disturb()
		take_image(restored)
		leave_behind(c, behind, removed)
		c.close_sessions()
		restored.finish()
		removed.finish()
		restore_image(restored)
		c.start(behind, restored)
		remove_server(c, removed)
		c.hosts()
		for _ in range(30):
			c.js.store("s.a")
		c.start(removed)
		removed.wait_log("orphan", timeout=PATIENCE)
		equal(removed.copy_of()["messages"], 23)


@case
def an_earlier_move_is_no_evidence_against_a_later_copy():
	with Cluster(jetstream="meta_compact: 1") as c:
		begin(c)
		lost, survivor, returning = c.servers
		c.system.api("SERVER.EVACUATE", {"peer": returning.name})
		becomes(returning.copy_of, None, PATIENCE)
		returning.finish()
		c.recover()
		c.agreed_state()
		c.elect(returning, META)  # It stops last.  An election that the survivor has missed would fork the meta log.
		leave_behind(c, survivor, returning)
		stop_all(c)
		c.start(survivor)
		eventually(lambda: "new_quorum" in c.system.ask("META.RESCUE", {"quorum_needed": 1}), "the rescue")
		for node in lost, returning:
			remove_server(c, node)
		c.leader("S")
		compact_meta_log(c)
		c.start(returning)
		returning.wait_log("orphan", timeout=PATIENCE)
		equal(returning.copy_of()["messages"], 23)


@case
def a_member_frees_more_streams_than_the_others_remember():
	names = [f"S{i}" for i in range(600)]

	def ask_for_all(verb, body):
		replies = c.js.listen()
		for at in range(0, len(names), 50):
			for name in names[at:at + 50]:
				c.js.post(f"$JS.API.STREAM.{verb}.{name}", body(name), reply=replies.subject)
			becomes(lambda: c.js.api("STREAM.NAMES")["total"], at + 50 if verb == "CREATE" else len(names) - at - 50, PATIENCE)

	with Cluster(jetstream="meta_compact: 1") as c:
		*others, away = c.servers
		c.elect(others[0], META)  # the requests are sent once, and a change of leader may lose some
		ask_for_all("CREATE", lambda name: {"name": name, "placement": {"tags": [away.name]}})
		becomes(lambda: page(away, "jsz")["streams"], len(names), PATIENCE)
		away.finish()
		ask_for_all("DELETE", lambda name: "")
		compact_meta_log(c)
		stop_all(c)
		c.start(*others)
		c.leader(META)
		c.start(away)
		becomes(lambda: page(away, "jsz")["streams"], 0, PATIENCE)


# ---- restored disks ----

@case
def a_restored_server_with_later_terms_does_not_displace_the_majority():
	with Cluster() as c:
		begin(c)
		*older, newest = c.servers
		c.disturb()
		for node in older:
			take_image(node)
		c.recover()
		for node in c.servers * 2:
			c.elect(node, "S")
		c.js.store("s.a")
		c.agreed_state()
		stop_all(c)
		for node in older:
			restore_image(node)
		c.start(*older)
		c.js.store("s.a")
		stop_all(c)
		c.start(newest, *older)
		newest.wait_log("is set aside as an orphan", timeout=PATIENCE)
		c.js.store("s.a")
		equal((c.js.state()["messages"], newest.copy_of()["messages"]), (5, 4))


@case
def a_fork_of_the_meta_log_within_one_term_is_found():
	with Cluster() as c:
		*older, newest = c.servers
		c.js.stream("K", num_replicas=1, placement={"tags": ["n0"]})
		stop_all(c)
		for node in older:
			subprocess.run(["cp", "-a", node.data, node.data.with_name("image")], check=True)
		c.recover()
		c.js.stream("X", num_replicas=1, placement={"tags": [newest.name]})
		c.js.store("x.a")
		stop_all(c)
		for node in older:
			restore_image(node)
		c.start(*older)
		for name in "YZ":
			eventually(lambda name=name: "error" not in c.js.try_stream(name, num_replicas=2), name)
		c.start(newest)
		eventually(lambda: "different histories" in newest.health(), "a failing health check")
		becomes(lambda: c.js.ask("STREAM.NAMES").get("streams"), ["K", "Y", "Z"], PATIENCE)
		newest.finish()
		shutil.rmtree(newest.data / "natsd-raft")
		c.start(newest)
		newest.wait_log("Detected orphaned stream", timeout=PATIENCE)
		equal(newest.copy_of("X")["messages"], 1)


@case
def a_purge_beyond_the_end_is_no_fork():
	with Cluster() as c:
		begin(c)
		c.js.api("STREAM.PURGE.S", {"seq": 100})
		c.agreed_state()
		node = c.servers[0]
		node.finish()
		shutil.rmtree(node.data / "natsd-raft")
		c.recover()
		c.js.store("s.a")
		equal(c.agreed_state()["messages"], 1)


@case
def a_purge_on_a_member_that_runs_alone_makes_an_orphan():
	with Cluster() as c:
		begin(c)
		node = c.servers[2]
		node.finish()
		node.configure(ACCOUNTS + "jetstream { store_dir: data }")
		node.start()
		with Session(node, "A") as alone:
			alone.api("STREAM.PURGE.S")
		node.finish()
		node.configure(node.text)
		c.start(node)
		eventually(lambda: "holds an orphan" in node.health(), "a failing health check")


# ---- two clusters ----

class NamedCluster(Cluster):
	"""Its servers' names begin with its own."""

	def __init__(self, name):
		super().__init__(2)
		self.name = name

	def create(self):
		super().create()
		for node in self.servers:
			node.text = node.text.replace(f"server_name: {node.name}", f"server_name: {self.name}{node.name}")
			node.text = node.text.replace("name: c,", f"name: {self.name},")
			node.name = self.name + node.name
			node.configure(node.text)

	def restart_with(self, blocks):
		stop_all(self)
		for node, block in zip(self.servers, blocks):
			node.configure(node.text + block + "\n")
		self.start(*self.servers)


def link_by_gateways(east, west):
	ports = [east.reserve_port() for _ in range(4)]
	remote = f'gateways: [{{ name: east, url: "nats://127.0.0.1:{ports[0]}" }}]'
	east.restart_with(f'gateway {{ name: east, listen: "127.0.0.1:{port}" }}' for port in ports[:2])
	west.restart_with(f'gateway {{ name: west, listen: "127.0.0.1:{port}", {remote} }}' for port in ports[2:])


def link_as_leaf(hub, leaf):
	ports = [hub.reserve_port() for _ in hub.servers]

	def remotes(port):
		return ", ".join(f'{{ url: "nats://{name}:{name}@127.0.0.1:{port}", account: {name} }}' for name in ("SYS", "A"))
	hub.restart_with(f'leafnodes {{ listen: "127.0.0.1:{port}" }}' for port in ports)
	leaf.restart_with(f"leafnodes {{ remotes: [{remotes(port)}] }}" for port in ports)


def give_each_a_namesake(*clusters):
	for c in clusters:
		c.js.stream(num_replicas=2)
		c.js.store("s.a")


def await_conflict(*clusters):
	for c in clusters:
		for node in c.servers:
			node.wait_log("does not merge", timeout=PATIENCE)


@case
def a_cluster_without_a_leader_deletes_no_namesake_in_the_other():
	with NamedCluster("east") as east, NamedCluster("west") as west:
		give_each_a_namesake(east, west)
		link_by_gateways(east, west)
		await_conflict(east, west)
		survivor, lost = west.servers
		lost.crash()
		survivor.wait_log("has NO quorum", timeout=PATIENCE)
		becomes(lambda: survivor.meta().get("leader"), None, PATIENCE)
		stop_all(east)
		east.start(*east.servers)
		east.leader(META)
		with Session(survivor, "A") as client:
			eventually(lambda: (m := client.attempt("s.a", "crosses")) and "error" not in m.text, "the gateways")
			# A server is silent until it has run long enough for an election.
			eventually(lambda: (m := client.attempt("$JS.API.STREAM.NAMES")) and "10008" in m.text, "a refusal")
			replies = client.listen()
			for _ in range(4):
				client.post("$JS.API.STREAM.DELETE.S", "", reply=replies.subject)
				equal(code(client.poll(replies, PATIENCE).json), 10008)
		true(all(node.copy_of() for node in east.servers), "east's stream is deleted")


@case
def a_leaf_cluster_with_streams_serves_itself_until_it_has_none():
	with NamedCluster("hub") as hub, NamedCluster("leaf") as leaf:
		give_each_a_namesake(hub, leaf)
		link_as_leaf(hub, leaf)
		await_conflict(hub, leaf)
		with Session(leaf.servers[0], "A") as client:
			eventually(lambda: client.ask("STREAM.DELETE.S").get("success"), "the deletion")
		for node in leaf.servers:
			becomes(node.copy_of, None, PATIENCE)
			becomes(lambda node=node: node.meta().get("cluster_size"), 4, PATIENCE)
		equal([node.copy_of()["messages"] for node in hub.servers], [1, 1])


@case
def a_hub_without_streams_joins_its_leaf_cluster():
	with NamedCluster("hub") as hub, NamedCluster("leaf") as leaf:
		give_each_a_namesake(leaf)
		link_as_leaf(hub, leaf)
		for node in hub.servers + leaf.servers:
			becomes(lambda node=node: (node.meta().get("cluster_size"), node.health()), (4, "ok"), PATIENCE)
		with Session(hub.servers[0], "A") as client:
			equal(client.state()["messages"], 1)


main()
