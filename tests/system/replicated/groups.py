#!/usr/bin/env python3
"""The groups of streams and consumers: their creation, entries, catch-ups and monitoring."""

import json
import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import equal, test, true
from harness.cluster import META, Cluster, Node, Shared, entry_items, eventually, frozen, next_item
from harness.jetstream import becomes, code, has
from harness.operate import reload
from harness.web import get, page, raftz

shared = Shared()
case = shared.case
ASSIGN_STREAM, DELIVERED, UPDATE_STREAM = 0, 7, 11
ADD_PEER, SNAPSHOT = 3, 6


def groups_are(c, *names):
	for node in c.servers:
		becomes(lambda node=node: set(raftz(node, "acc=A").get("A", [])), set(names))


def varints(data):
	value = shift = 0
	for byte in data:
		value, shift = value | (byte & 127) << shift, shift + 7
		if byte < 128:
			yield value
			value = shift = 0


def propose(c, op, assignment):
	c.system.request("$NRG.P._meta_", bytes([op]) + json.dumps(assignment | {"reply": ""}).encode())


def create_stream(c, **config):
	"""Returns its assignment."""
	log = c.watch("$NRG.AE._meta_", "SYS")
	c.js.stream(**config)
	return json.loads(next_item(log, ASSIGN_STREAM))


# ---- assignments ----


@case()
def a_group_lives_and_dies_with_its_asset(c):
	js, group = c.js, create_stream(c)["group"]
	equal({r["peer"] for r in c.group("S")["replicas"]}, set(group["peers"]) - {group["preferred"]})
	groups_are(c, group["name"], js.consumer()["cluster"]["raft_group"])
	js.api("CONSUMER.DELETE.S.C")
	groups_are(c, group["name"])
	js.stream(verb="UPDATE", num_replicas=1)
	groups_are(c)
	js.stream(verb="UPDATE")
	c.hosts()
	true((name := c.group("S")["raft_group"]) != group["name"] and name.startswith("S-R3F-"), name)
	groups_are(c, name)
	js.api("STREAM.DELETE.S")
	groups_are(c)


@case()
def a_member_s_refusal_reaches_the_client(c):
	js, host = c.admin("LIMITED"), c.servers[1]
	c.elect(c.servers[0], META)
	reload(host, re.sub(r", jetstream: \{max_file: .*?\}", "", host.text))
	results = c.watch("$SYS.JSC.STREAM.ASSIGNMENT.RESULT", "SYS")
	error = js.try_stream(num_replicas=1, placement={"tags": [host.name]})["error"]
	has(results.next().json["create_response"], error=error)
	becomes(lambda: js.api("STREAM.NAMES")["streams"], None)
	reload(host, host.text)


@case()
def subjects_and_reservations_follow_updates_and_deletions(c):
	js = c.js
	js.stream(subjects=["a.*"], max_bytes=600 << 20)
	js.consumer()
	equal(code(js.try_stream(verb="UPDATE", subjects=["a.*"], max_bytes=1 << 40)), 10047)
	for _ in range(2):
		equal([code(js.try_stream("T", **config)) for config in ({"subjects": ["a.b"]}, {"max_bytes": 600 << 20})],
		      [10065, 10005])
		has(js.api("INFO"), streams=1, consumers=1, reserved_storage=600 << 20)
		c.change_leader(META)
	js.stream(verb="UPDATE", subjects=["a.a"], max_bytes=1)
	js.stream("T", subjects=["a.b"], max_bytes=600 << 20)
	js.api("STREAM.DELETE.S")
	js.stream("U", subjects=["a.a"])
	has(js.api("INFO"), streams=2, consumers=0, reserved_storage=600 << 20)


@case(natsd_only=True)
def a_member_that_lags_does_not_take_a_new_stream_back(c):
	"""It hears of the new stream before its copy of the old one has the lower limit."""
	c.js.stream(max_bytes=600 << 20)
	leader, lagging, _ = c.hosts()
	c.elect(leader, META)
	js, results = c.connect(leader), c.watch("$SYS.JSC.STREAM.ASSIGNMENT.RESULT", "SYS", leader)
	lagging.signal_all(signal.SIGSTOP)
	try:
		js.fill(2000)
		js.stream(verb="UPDATE", max_bytes=1 << 20)
		js.post("$JS.API.STREAM.CREATE.T", {"name": "T", "num_replicas": 3, "max_bytes": 600 << 20}, reply="unheard")
		becomes(lambda: js.api("STREAM.NAMES")["streams"], ["S", "T"])
	finally:
		lagging.signal_all(signal.SIGCONT)
	c.hosts("T")
	equal(results.js.poll(results, 0), None)


@case()
def scaling_up_takes_the_steps_of_nats_server(c):
	c.js.stream(num_replicas=1)
	c.js.fill(3)
	meta, all_logs = c.watch("$NRG.AE._meta_", "SYS"), c.watch("$NRG.AE.*", "SYS")
	c.js.stream(verb="UPDATE")
	steps = []
	while desired := (group := json.loads(next_item(meta, UPDATE_STREAM))["group"]).get("desired"):
		steps.append((len(group["peers"]), desired.get("term"), len(desired["members"])))
	equal(steps[:3], [(1, None, 1), (1, 1, 1), (3, 1, 1)], "peers, term and members")
	all_logs.js.ask("INFO")
	kinds = [kind for m in iter(lambda: all_logs.js.poll(all_logs, 0), None) if m.subject.endswith(group["name"])
	         for kind, _ in entry_items(m.payload)]
	equal([kind for kind in kinds if kind in (SNAPSHOT, ADD_PEER)], [SNAPSHOT, ADD_PEER, ADD_PEER])
	equal(len(c.agreed_messages()), 3)


@case()
def scaling_up_ends_while_a_publisher_floods(c):
	c.js.stream(num_replicas=1, max_msgs=1000)
	publisher, done = c.connect(c.leader()), threading.Event()

	def flood():
		while not done.is_set():
			publisher.send("PUB s.a 1\r\nx\r\n" * 2000)
			publisher.store("s.a")
	with ThreadPoolExecutor() as pool:
		flooding = pool.submit(flood)
		try:
			c.js.reaches("S", 1000)
			c.js.stream(verb="UPDATE", max_msgs=1000)
			eventually(lambda: len((g := c.group("S")).get("replicas", [])) == 2 and "desired" not in g, "three replicas")
		finally:
			done.set()
	flooding.result()
	equal(c.agreed_state()["last_seq"] % 2001, 0, "all messages are stored once")


@case()
def a_move_in_the_form_of_version_2_14_is_finished(c):
	"""It appends the new servers to the peers, and has no desired state."""
	for replicas in 2, 1:
		assignment = create_stream(c, num_replicas=replicas)
		c.js.consumer()
		c.js.fill(3)
		c.js.ack(c.js.fetch()[0])
		hosts = c.hosts("S", replicas)
		new = c.others(*hosts)[0]
		c.elect(hosts[0], META)  # another could get the stream leader's report before it has applied the entry
		assignment["group"]["peers"].append(raftz(new)["SYS"][META]["id"])
		propose(c, UPDATE_STREAM, assignment)
		eventually(lambda new=new, replicas=replicas: new in c.hosts("S", replicas), "the new server")
		equal(len(c.agreed_messages("S", replicas)), 3)
		equal(c.agreed_state("S.C", replicas), {"delivered": 1, "pending": 0})
		c.js.api("STREAM.DELETE.S")


@case()
def a_consumer_s_peer_is_replaced(c):
	js = c.js
	js.stream()
	js.consumer(num_replicas=2)
	js.consumer("ALL")
	for verb in "REMOVE", "EVACUATE":
		leader, follower = c.hosts("S.C", 2)
		(spare,) = c.others(leader, follower)
		equal(code(js.ask(f"CONSUMER.PEER.{verb}.S.C", {"peer": spare.name})), 10040)
		equal(code(js.ask(f"CONSUMER.PEER.{verb}.S.ALL", {"peer": spare.name})), 10075)
		c.elect(leader, META)
		with frozen(spare, "js"):
			js.api(f"CONSUMER.PEER.{verb}.S.C", {"peer": follower.name})
			desired = eventually(lambda: c.group("S.C").get("desired"), "the desired state")
		equal({r["name"] for r in desired["replicas"]}, {leader.name, spare.name})
		equal(set(c.hosts("S.C", 2)), {leader, spare})


@case(natsd_only=True)
def a_delivery_is_logged_with_its_own_time(c):
	c.js.stream()
	log = c.watch("$NRG.AE." + c.js.consumer()["cluster"]["raft_group"], "SYS")
	c.js.fill(2)
	for seq in 1, 2:
		before = time.time_ns()
		c.js.fetch()
		*numbers, zigzag = varints(next_item(log, DELIVERED))
		equal(numbers, [seq, seq, 1])
		true(before <= zigzag // 2 <= time.time_ns(), "the time of the delivery")


# ---- the leader's end of a catch-up ----


def begin_catch_up(c):
	"""In the name of a follower, and of more than one window.  Returns the first message."""
	sync = create_stream(c)["sync"]
	c.js.fill(8, size=500000)
	c.agreed_state()
	inbox = c.watch("$JSC.R.test", "SYS")
	inbox.js.post(sync, {"peer": c.group("S")["replicas"][0]["peer"], "first_seq": 1, "last_seq": 8}, reply=inbox.subject)
	first = inbox.next()
	becomes(lambda: lag(c), 3)
	return first


def lag(c):
	return c.group("S")["replicas"][0].get("lag")


@case(natsd_only=True)
def text_in_an_acknowledgement_stops_a_catch_up(c):
	first = begin_catch_up(c)
	c.system.post(first.reply)
	becomes(lambda: lag(c), 2)
	c.system.post(first.reply, "enough")
	becomes(lambda: lag(c), None, timeout=4)


@case(natsd_only=True)
def a_catch_up_without_acknowledgements_is_given_up(c):
	began = time.monotonic()
	begin_catch_up(c)
	becomes(lambda: lag(c), None, timeout=15)
	true(time.monotonic() - began >= 10, "not before ten seconds")


# ---- monitoring ----


@case()
def the_meta_group_on_monitoring_pages(c):
	leader = c.hosts(META)[0]
	for node in c.servers:
		for meta in node.meta(), page(node, "varz")["jetstream"]["meta"]:
			equal([r["name"] for r in meta["replicas"]], [other.name for other in c.others(node)])
			true(all(r["current"] for r in meta["replicas"] if r["name"] == leader.name), str(meta))
		event = c.system.request(f"$SYS.REQ.SERVER.{node.id}.STATSZ").json
		equal("replicas" in event["statsz"]["jetstream"]["meta"], node is leader)
	equal(raftz(leader, "group=x"), {})
	equal(get(leader, "/raftz").body.splitlines()[1], '   "SYS": {')


@case()
def servers_stay_healthy_while_assets_are_created(c):
	inbox = c.js.listen()
	for name in "STUVW":
		for verb, body in ((f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3}),
		                   (f"CONSUMER.CREATE.{name}.C", {"stream_name": name, "config": {"durable_name": "C"}})):
			c.js.post("$JS.API." + verb, body, reply=inbox.subject)
			eventually(lambda: equal({node.health() for node in c.servers}, {"ok"}) or c.js.poll(inbox, 0), "the reply")


@test(server=False)
def a_second_server_of_one_name_is_no_other_member():
	with Cluster() as c:
		original = c.servers[2]
		address = original.text.split('listen: "')[1].split('"')[0]
		text = original.text.replace(f'"{address}"', f'"127.0.0.1:{c.reserve_port()}"')
		c.elect(c.servers[0], META)
		with Node(original.name, text, c.reserve_port(), None, None) as twin:
			twin.start()
			eventually(lambda: 'duplicate name: "n2"' in original.log() + twin.log(), "the refusal")
			eventually(lambda: twin.meta().get("leader"), "its contact with the meta leader")
			has(c.leader(META).meta(), cluster_size=3)


shared.main()
