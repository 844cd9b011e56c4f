#!/usr/bin/env python3
"""A replica that is not current removes nothing and starts nothing; restores, backups and orphans follow the
assignments; two of three servers are enough."""

import base64
import os
import signal
import time

from harness import LONG, equal, seconds, storage, test, true, wait_until
from harness.cluster import (
	ACCOUNTS,
	META,
	PATIENCE,
	Cluster,
	Node,
	Session,
	Shared,
	chance,
	eventually,
	frozen,
	text_of,
)
from harness.files import holding
from harness.jetstream import SECOND, becomes, code, has, schedule, seqs
from harness.operate import reload
from harness.web import page, raftz

shared = Shared()
case = shared.case


def withholding(node, subject):
	return node.text.replace("pool_size: 1", f'pool_size: 1, permissions {{ export {{ deny: "{subject}" }} }}')


def run_alone(node, work):
	"""Changes the server's store while it is outside the cluster."""
	node.finish()
	node.configure(ACCOUNTS + "jetstream { store_dir: data }")
	node.start()
	with Session(node, "A") as js:
		work(js)
	node.finish()
	node.configure(node.text)


@case(natsd_only=True)
def an_absent_replica_does_not_expire_by_an_old_limit(c):
	js, (leader, _, absent), age = c.js, c.servers, seconds(1)
	js.stream(max_age=int(age * SECOND))
	c.elect(leader, META, "S")
	js.fill(3)
	due = time.monotonic() + age
	c.agreed_state()
	absent.finish()
	js.stream(verb="UPDATE")
	kept = js.state()["messages"]
	time.sleep(max(0, due - time.monotonic()))
	c.recover()
	has(c.agreed_state(), messages=kept)


@case(natsd_only=True)
def the_audit_restores_lost_first_messages(c):
	"""Acknowledgements remove them from one copy of a work queue, which stays a replica."""
	def work_off(alone):
		for name, count in ("S", 2), ("T", 5):
			for message in alone.fetch(count, stream=name):
				alone.ack(message)
			becomes(lambda name=name: alone.state(name)["messages"], 5 - count)
	js, node = c.js, c.servers[2]
	for name in "ST":
		js.stream(name, retention="workqueue")
		js.fill(5, name.lower() + ".a")
		js.consumer(stream=name)
		c.elect(c.servers[0], name)
		c.agreed_state(name)
		c.hosts(name + ".C")
	run_alone(node, work_off)
	c.recover()
	for name in "ST":
		has(c.agreed_state(name), messages=5, first_seq=1)


@case(natsd_only=True)
def a_leader_with_an_unreadable_block_hands_over(c):
	js, node = c.js, c.servers[0]
	js.stream()
	js.fill(1, "s.unreadable")
	js.consumer()
	c.elect(node, "S", "S.C")

	def blocks():
		return holding(node.data, "**/*.blk", b"s.unreadable")
	block = wait_until(blocks, "a checkpoint", PATIENCE, every=0.1)[0]
	os.link(block, away := block.with_name("away"))
	(loop := block.with_name("loop")).symlink_to(block.name)
	loop.replace(block)
	node.disturb()
	node.restart_role("js")  # which may have the file open

	def has_noticed():
		"""If it handed over before its restart, it has to lead again to read the block."""
		if node.health() == "ok" and c.leader() is not node:
			js.attempt("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": node.name}}, timeout=2)
		js.attempt("$JS.API.STREAM.MSG.GET.S", {"seq": 1})
		return "read error" in node.health()
	eventually(has_noticed, "the read error")
	eventually(lambda: "message" in js.request("$JS.API.STREAM.MSG.GET.S", {"seq": 1}).json, "another leader")
	equal(js.fetch()[0].subject, "s.unreadable")
	true("read error" in node.health(), node.health())
	away.replace(block)
	becomes(lambda: node.health(), "ok", what="health")


@case(natsd_only=True)
def an_only_copy_that_cannot_be_loaded_says_why(c):
	js = c.js
	js.stream(num_replicas=1)
	js.consumer()
	js.fill(1)
	node, = c.hosts("S", 1)
	node.finish()
	state, = node.data.glob("natsd/streams/*/state")
	state.rename(away := state.with_name("away"))
	state.symlink_to(state.name)
	c.start(node)
	node.wait_log("cannot host 'A > S': state: too many levels of symbolic links")
	for verb in "STREAM.INFO.S", "CONSUMER.INFO.S.C":
		eventually(lambda verb=verb: (m := c.js.attempt("$JS.API." + verb, timeout=2)) and b"symbolic links" in m.payload, verb)
	away.replace(state)
	becomes(lambda: node.health(), "ok", what="health")
	equal(c.js.texts(), ["0"])


@case(natsd_only=True)
def a_consumer_does_not_start_on_a_copy_that_is_behind(c):
	js, late = c.js, c.servers[2]
	js.stream()
	c.elect(c.servers[0], META, "S")
	late.finish()
	js.fill(3)
	c.compact("S")
	late.configure(withholding(late, "$JSC.SYNC.*"))
	reports = c.watch("$SYS.JSC.STREAM.ASSIGNMENT.BEHIND", "SYS", on=c.servers[0])
	c.start(late)
	reports.take(2)
	last = js.state()["last_seq"]
	for number in range(8):
		info = js.consumer(f"C{number}", deliver_policy="new", num_replicas=number % 2 * 2 + 1)
		equal(info["delivered"]["stream_seq"], last)
	reload(late, late.text)


@case(natsd_only=True)
def a_push_consumer_stays_with_its_subscriber(c):
	js = c.js
	js.stream()
	inbox = c.watch("first")
	js.consumer(deliver_subject="first")
	equal(code(js.try_consumer(deliver_subject="second")), 10013)
	inbox.js.unsub(inbox.sid)
	inbox.js.ask("INFO")
	becomes(lambda: code(js.try_consumer(deliver_subject="second")), None)


@case(natsd_only=True)
def a_backup_fails_without_one_of_its_consumers(c):
	js = c.js
	js.stream()
	js.consumer(num_replicas=1)
	host = c.leader("S.C")
	c.elect(other := c.others(host)[0], META, "S")
	js = c.connect(other)
	host.crash()
	true('"C" does not answer' in js.ask("STREAM.SNAPSHOT.S", {"deliver_subject": "x"})["error"]["description"], "the reason")
	js.api("STREAM.SNAPSHOT.S", {"deliver_subject": "x", "natsd_exclude": ["C"]})


def ask_for_backup(js, **options):
	"""The inboxes of its chunks and of its reply."""
	chunks, reply = js.listen(), js.listen()
	js.post("$JS.API.STREAM.SNAPSHOT.S", {"deliver_subject": chunks.subject, **options}, reply=reply.subject)
	return chunks, reply


def step_down(js, successor):
	js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": successor.name}}, reply="unused")


def has_given_way(js, successor):
	"""Whether another server than the session's leads.  If a transfer has failed, it is asked for again."""
	info = js.attempt("$JS.API.STREAM.INFO.S")
	leader = info and info.text and info.json.get("cluster", {}).get("leader")
	if leader == js.server.name:
		step_down(js, successor)
	return leader and leader != js.server.name


def leads_and_stores_again(c, node):
	c.elect(node)
	c.js.store("s.a")
	c.agreed_state()


@case(natsd_only=True)
def a_backup_goes_on_when_its_server_steps_down(c):
	"""The step-down arrives while the consumer is saved, and the chunks last until another server leads."""
	count = 2000
	c.js.stream()
	c.js.consumer(max_ack_pending=-1, ack_wait=3600 * SECOND)
	c.js.fill(count)
	c.js.fetch(count)
	c.js.store("s.a", body=(text := chance.randbytes(150000).hex()))
	becomes(lambda: c.agreed_state("S.C"), {"delivered": count, "pending": count}, PATIENCE)
	old, new, _ = c.hosts()
	c.elect(old, "S.C")
	js = c.connect(old)
	chunks, reply = ask_for_backup(js, chunk_size=1024, window_size=4096)
	step_down(js, new)
	begun, taken = js.checked(reply.next().json), []

	def has_moved():
		"""One chunk is acknowledged each time, or the server would give the client up."""
		taken.append(m := chunks.next())
		true(m.reply, f"an early end: {m.status}")
		js.pub(m.reply)
		return has_given_way(js, new)
	wait_until(has_moved, "another leader", PATIENCE, every=0.1)
	request, rest = js.download(chunks, begun)
	leads_and_stores_again(c, old)
	c.js.api("STREAM.DELETE.S")
	await_no_stream(c)
	c.js.checked(c.js.restore(request, b"".join(m.payload for m in taken) + rest))
	has(c.agreed_state(), messages=count + 1)
	equal(text_of(c.js.api("STREAM.MSG.GET.S", {"seq": count + 1})["message"]), text)
	equal(c.agreed_state("S.C"), {"delivered": count, "pending": count})


@case(natsd_only=True)
def a_backup_is_refused_if_its_server_steps_down_while_it_asks_for_consumers(c):
	c.js.stream()
	c.js.consumer(num_replicas=1)
	host = c.leader("S.C")
	old, new = c.others(host)
	c.elect(old, META, "S")
	js = c.connect(old)
	with frozen(host, "js"):
		_, reply = ask_for_backup(js)
		eventually(lambda: has_given_way(js, new), "another leader")
	error = reply.next().json["error"]
	true(error["err_code"] == 10009 or "does not answer" in error["description"], error)  # the latter on a slow machine
	leads_and_stores_again(c, old)
	c.js.backup()


@case(natsd_only=True)
def a_backup_omits_a_consumer_that_is_deleted_before_it_answers(c):
	c.js.stream()
	c.js.consumer(num_replicas=1)
	c.js.api("CONSUMER.CREATE.S.D", {"stream_name": "S", "config": {"durable_name": "D"}})
	host = c.leader("S.C")
	leader, other = c.others(host)
	c.elect(leader, META, "S")
	c.elect(other, "S.D")
	js = c.connect(leader)
	with frozen(host, "js"):
		chunks, reply = ask_for_backup(js)
		js.api("STREAM.INFO.S")  # the backup has now listed the consumers
		js.post("$JS.API.CONSUMER.DELETE.S.C", reply="unused")
		backup = js.download(chunks, js.checked(reply.next().json))
	js.api("STREAM.DELETE.S")
	await_no_stream(c)
	js.checked(js.restore(*backup))
	becomes(lambda: js.api("CONSUMER.NAMES.S")["consumers"], ["D"])


def backup_and_delete(c):
	c.js.stream()
	c.js.fill(5)
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	await_no_stream(c)
	return backup


def await_no_stream(c):
	becomes(lambda: c.js.api("STREAM.NAMES")["streams"], None)
	for node in c.servers:
		becomes(node.copy_of, None)


@case(natsd_only=True)
def a_restore_follows_its_assignment(c):
	js, (request, archive), inbox = c.js, backup_and_delete(c), c.js.listen()
	end = js.upload(request, archive)
	js.post("$JS.API.STREAM.DELETE.S", reply="unused")
	await_no_stream(c)
	js.request(end)  # the host may learn of the deletion before or after this
	await_no_stream(c)
	equal(code(js.restore(request, archive[:-20])), 10062)
	await_no_stream(c)
	end = js.upload(request, archive)
	js.post("$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}}, reply=inbox.subject)
	becomes(lambda: js.api("CONSUMER.NAMES.S")["consumers"], ["C"])
	js.checked(js.request(end).json)
	equal(seqs(js.fetch(5)), [1, 2, 3, 4, 5])


@case(natsd_only=True)
def replicas_agree_on_the_first_sequence_of_a_restored_empty_stream(c):
	request = backup_and_delete(c)[0]
	request["config"]["num_replicas"] = 3
	c.js.checked(c.js.restore(request, storage.archive(first_seq=1, last_seq=0)))
	equal(c.agreed_state(), {"messages": 0, "bytes": 0, "first_seq": 1, "last_seq": 0})
	c.js.store("s.a")
	equal([c.agreed_state()[key] for key in ("first_seq", "last_seq")], [1, 1])


@case(natsd_only=True)
def a_restore_that_its_server_does_not_survive_leaves_nothing(c):
	request, archive = backup_and_delete(c)
	for replicas, end in (3, "kill_role"), (3, "finish"), (1, "finish"):
		request["config"]["num_replicas"] = replicas
		c.js.upload(request, archive)
		for node in c.servers:
			getattr(node, end)(*["js"] * (end == "kill_role"))
		c.close_sessions()
		c.start(*(node for node in c.servers if not node.up))
		await_no_stream(c)
	c.js.checked(c.js.restore(request, archive))


@case(natsd_only=True)
def no_update_lets_an_empty_member_lead_a_restored_stream(c):
	def groups():
		return [group for node in c.others(founder) for group in raftz(node, "acc=A").get("A", {}).values()]

	request, archive = backup_and_delete(c)
	config = request["config"]
	config["num_replicas"] = 3
	end = c.js.upload(request, archive)
	founder, = eventually(lambda: len(found := [n for n in c.servers if not n.copy_of()]) == 1 and found, "the other members")
	other = c.others(founder)[0]
	c.elect(other, META)
	js = c.connect(other)
	js.stream("F", num_replicas=1, placement={"tags": [founder.name]})
	with frozen(founder, "raft") as resume_raft:
		js.checked(js.request(end).json)
		for _ in range(3):  # natsd-js asks for the group after a commit and a pause of 5 ms
			time.sleep(0.01)
			js.store("f.a")
		with frozen(founder, "js"):
			resume_raft()
			eventually(lambda: all(g["committed"] and g.get("leader") and not g.get("catching_up") for g in groups()), "a log")
			founder.crash()
	eventually(lambda: any(g["state"] == "LEADER" for g in groups()), "an empty leader")
	for change in {"description": "new"}, {"num_replicas": 2}, {"num_replicas": 3}:
		js.attempt("$JS.API.STREAM.UPDATE.S", config | change, timeout=0.3)
	c.recover()
	equal(len(c.agreed_messages()), 5)


@case(natsd_only=True)
def orphans_are_listed_and_deleted(c):
	node, named = c.servers[2], {"server": "n2", "account": "A"}
	c.js.stream()
	c.agreed_state()
	run_alone(node, lambda alone: (alone.stream("O", num_replicas=1, max_bytes=1000), alone.store("o.a")))
	c.recover()

	def orphans():
		inbox = c.system.listen()
		c.system.post("$JS.API.NATSD.ORPHAN.LIST", reply=inbox.subject)
		return [(m.json["server"], o["stream"], o["messages"], o["reserved_bytes"]) for m in inbox.take(3) for o in m.json["orphans"]]
	equal(orphans(), [("n2", "O", 1, 1000)])
	equal(code(c.system.ask("NATSD.ORPHAN.DELETE", named | {"stream": "S"})), 10050)
	equal(c.js.attempt("$JS.API.NATSD.ORPHAN.DELETE", named | {"stream": "O"}, timeout=0.2), None, "for an ordinary account")
	c.system.api("NATSD.ORPHAN.DELETE", named | {"stream": "O"})
	equal(orphans(), [])
	equal(page(node, "jsz")["reserved_storage"], 0)


@case(natsd_only=True)
def a_lone_stream_waits_for_the_meta_leader_after_a_start(c):
	host = c.servers[2]
	c.js.stream(num_replicas=1, placement={"tags": [host.name]})
	c.js.store("s.a")
	for node in c.servers:
		node.finish()
	c.start(host)
	becomes(host.health, "JetStream has not established contact with a meta leader")
	equal(c.connect(host).attempt("s.a", timeout=seconds(5)).status, "503")
	c.recover()
	has(c.js.publish("s.a"), seq=2)


@case(natsd_only=True)
def what_was_created_during_an_outage_needs_only_two_servers(c):
	js, (survivor, second, first) = c.js, c.servers
	js.stream()
	c.elect(survivor, META, "S")
	c.agreed_state()
	first.finish()
	js.consumer()
	js.stream("T")
	second.crash()
	c.start(first)
	js.store("s.a", "t.a")
	equal(seqs(js.fetch()), [1])


@case(natsd_only=True)
def a_restarted_member_of_a_memory_stream_counts_again(c):
	js, (leader, restarted, dead) = c.js, c.servers
	js.stream(storage="memory")
	c.elect(leader, META, "S")
	c.agreed_state()
	dead.crash()
	js.store("s.a")
	restarted.finish()
	c.start(restarted)
	has(js.publish("s.a", headers={"Nats-Msg-Id": "2"}), seq=2)


@case(natsd_only=True)
def a_memory_stream_outlives_the_loss_of_all_its_logs(c):
	c.js.stream(storage="memory")
	c.js.consumer(ack_wait=3600 * SECOND)
	c.js.fill(5)
	c.js.fetch(2)
	c.agreed_state()
	c.agreed_state("S.C")
	for node in c.servers:
		node.signal_role("raft", signal.SIGSTOP)
	for node in c.servers:
		node.kill_role("raft")
	for node in c.servers:
		c.recover()
		c.hosts("S")
		c.hosts("S.C")
		c.agreed_state()
		node.finish()
	c.recover()
	has(c.agreed_state(), messages=5)
	equal(c.agreed_state("S.C"), {"delivered": 2, "pending": 2})


@case(natsd_only=True)
def a_restored_schedule_does_not_repeat_its_last_firing(c):
	js = c.js
	js.stream(allow_msg_schedules=True)
	js.store("s.plan", headers=schedule("@every 2s"))
	last = eventually(lambda: js.contents(subject="s.out"), "a firing")[-1]
	js.api("STREAM.PURGE.S", {"filter": "s.out"})
	backup = js.backup()
	js.api("STREAM.DELETE.S")
	await_no_stream(c)
	js.checked(js.restore(*backup))
	first = eventually(lambda: js.contents(subject="s.out"), "the next firing")[0]
	true(first.time[:19] >= last.headers["Nats-Schedule-Next"][:19], f"{first.time} is not before {last.headers}")


@case(natsd_only=True)
def replicas_store_the_same_random_subjects(c):
	c.js.stream(subject_transform={"src": "s.a", "dest": "s.{{random(1000000)}}"})
	c.js.fill(3)
	equal(len(c.agreed_messages()), 3)


@case(natsd_only=True)
def many_open_deliveries_outlast_leaders_and_the_log(c):
	"""A new leader copies and stores them in slices."""
	count, config = 18000, {"ack_policy": "all", "max_ack_pending": -1, "ack_wait": 3600 * SECOND}
	c.js.stream()
	c.js.consumer(**config)
	for first in range(0, count, 3000):
		c.js.fill(3000, first=first)
	deliveries = c.js.fetch(count)
	former = c.leader("S.C")
	c.change_leader("S.C")
	c.js.ack(deliveries[5999])
	c.elect(former, "S.C")
	equal(c.agreed_state("S.C"), {"delivered": count, "pending": count - 6000})
	c.js.consumer(**config, num_replicas=1)
	host, = c.hosts("S.C", 1)
	host.restart_role("js")
	becomes(lambda: c.js.ask("CONSUMER.INFO.S.C").get("num_ack_pending"), count - 6000, what="the stored deliveries")


@case(natsd_only=True)
def many_consumers_are_backed_up_deleted_and_restored(c):
	names = sorted(f"C{n}" for n in range(300))
	c.js.stream()
	for name in names:
		c.js.consumer(name, num_replicas=1)
	backup = c.js.backup()
	c.js.api("STREAM.DELETE.S")
	await_no_stream(c)
	c.js.checked(c.js.restore(*backup))
	becomes(lambda: c.js.ask("CONSUMER.NAMES.S").get("consumers"), names, what="the consumers")


@test(server=False, natsd_only=True)
def a_reload_unloads_and_loads_many_consumers():
	"""The messages of an interest stream stay, although the consumer that needs them comes last."""
	with Cluster() as c:
		c.js.stream(num_replicas=1, retention="interest")
		for n in range(300):
			c.js.consumer(f"C{n}", filter_subject="s.other")
		c.js.consumer("Z", ack_wait=3600 * SECOND)
		c.js.store("s.a", "s.b")
		c.js.fetch(1, "Z")
		host = c.leader()
		for _ in range(2):
			reload(host, host.text.replace("jetstream: on", "jetstream: off"))
			becomes(lambda: page(host, "jsz")["streams"], 0, what="the stream to go")
			reload(host, host.text)
			becomes(lambda: c.js.ask("CONSUMER.INFO.S.Z").get("num_ack_pending"), 1, what="the consumer")
		has(c.js.state(), consumer_count=301, messages=2)
		second, = c.js.fetch(1, "Z")
		c.js.ack(second)
		becomes(lambda: c.js.state()["messages"], 1, what="the removal")


class Narrow(Cluster):
	"""Its small ring_bytes makes small pieces."""

	def create(self):
		super().create()
		for node in self.servers:
			node.text += "max_payload: 256KB\nnatsd { ring_bytes: 128KB }\n"
			node.configure(node.text)


@test(server=False, natsd_only=True)
def snapshots_travel_in_pieces():
	"""In the long form the meta group's is larger than the rings."""
	count, streams, absent = 4000, 48 if LONG else 8, 2
	with Narrow(jetstream="meta_compact: 8192") as c:
		c.js.stream(num_replicas=1)
		js = c.connect(c.leader())
		js.consumer(max_ack_pending=-1, ack_wait=3600 * SECOND)
		for first in range(0, count, 500):
			js.fill(500, first=first)
			js.fetch(500)
		js.stream(verb="UPDATE")
		c.agreed_state()  # the consumer may have its replicas before the stream has
		equal(c.agreed_state("S.C"), {"delivered": count, "pending": count})
		c.elect(c.servers[0], META)
		c.servers[absent].finish()
		c.servers[absent].wipe()
		for number in range(streams):
			c.js.stream(f"T{number}", num_replicas=1, metadata={"text": base64.b64encode(os.urandom(96000)).decode()})
		for node in c.others():
			end = raftz(node)["SYS"][META]["wal"]["last_seq"]
			reload(node, node.text.replace("meta_compact: 8192", "meta_compact: 1"))
			c.js.stream(verb="UPDATE")
			eventually(lambda node=node, end=end: raftz(node)["SYS"][META]["wal"]["first_seq"] > end, "a snapshot")
		c.recover()
		c.elect(c.servers[absent], META)
		equal(c.js.api("STREAM.NAMES")["total"], streams + 1)


class Seeded(Cluster):
	"""Each server has a route to one other, and so expects a meta group of two."""

	def create(self):
		self.ports = [self.reserve_port() for _ in range(5)]
		for number in range(3):
			self.add_node(number)
		self.push(self.finish)

	def add_node(self, number):
		config = f"""{ACCOUNTS}server_name: n{number}, jetstream {{ store_dir: data }}
			cluster {{ name: c, listen: "127.0.0.1:{self.ports[number]}", pool_size: 1
				routes: ["nats://127.0.0.1:{self.ports[0 if number else 1]}"] }}\n"""
		self.servers.append(self.enter_context(Node(f"n{number}", config, self.reserve_port(), None, None)))
		return self.servers[-1]


@test(server=False, natsd_only=True)
def empty_servers_found_no_cluster_beside_an_old_one():
	with Seeded() as c:
		c.js.stream()
		c.js.store("s.a")
		for node in c.servers:
			node.finish()
		c.start(c.servers[0])
		becomes(c.servers[0].health, "JetStream has not established contact with a meta leader")
		c.start(*(new := [c.add_node(3), c.add_node(4)]))
		for node in new:
			eventually(lambda node=node: raftz(node, "acc=SYS").get("SYS", {}).get(META, {}).get("observer"), "its waiting")
		c.recover()
		has(c.js.state(), messages=1)


shared.main()
