#!/usr/bin/env python3
"""Placement, scaling and moves among five servers."""

from harness import equal, true
from harness.cluster import LOAD_STORAGES, META, Shared, eventually
from harness.jetstream import SECOND, becomes, code, has
from harness.web import page
from harness.workload import Workload

shared = Shared(size=5, jetstream="limits { max_ha_assets: 4 }")
case = shared.case


def avoiding(*nodes):
	return {"tags": ["!" + node.name for node in nodes]}


def refusal(js, **config):
	error = js.try_stream("T", **config)["error"]
	equal(error["err_code"], 10005)
	return error["description"].removeprefix("no suitable peers for placement")


def scale(c, replicas, **config):
	c.js.stream(verb="UPDATE", num_replicas=replicas, **config)
	hosts = c.hosts("S", replicas)
	equal(set(c.hosts("S.C", replicas)), set(hosts))
	for node in c.others(*hosts):
		becomes(node.copy_of, None)
	return hosts


@case()
def placement_follows_tags_space_and_load(c):
	js = c.js
	equal(refusal(js, placement={"tags": ["zone:0"]}), ", tags not matched ['zone:0']")
	equal(refusal(js, num_replicas=5, placement={"tags": ["!n0"]}), ", tags excluded ['n0']")
	equal(refusal(js, placement={"cluster": "other"}), "")
	equal(refusal(js, max_bytes=1 << 31), ", insufficient storage")
	js.stream(placement={"tags": ["!zone:0"]})
	equal(sorted(node.name for node in c.hosts()), ["n1", "n2", "n4"])
	js.stream("U", num_replicas=2)
	equal(sorted(node.name for node in c.hosts("U", 2)), ["n0", "n3"])


@case()
def max_ha_assets(c):
	js = c.js
	js.stream()
	for name in "CDE":
		js.consumer(name)
	equal(code(js.try_consumer("F")), 10023)
	js.consumer("F", num_replicas=1)
	equal(refusal(js), ", miscellaneous issue")
	placement = avoiding(*c.others(*c.hosts()))
	js.stream("U", num_replicas=1, placement=placement)
	equal(code(js.try_stream("U", "UPDATE", placement=placement)), 10023)


@case()
def scaling_under_load_fails_no_request(c):
	for storage, steps in zip(LOAD_STORAGES, ((3, 5, 3, 1, 3), (3, 1))):
		with Workload(c, replicas=1, nodes=c.servers[:1], strict=True, pause=0.01, storage=storage) as load:
			leader, names = c.leader(), []
			for replicas in steps:
				equal(scale(c, replicas, storage=storage)[0], leader)
				names.append(c.group("S").get("raft_group"))
				load.advance()
		equal([name == names[0] for name in names], [1 not in steps[:i + 1] for i in range(len(steps))], str(names))
		load.check(steps[-1])
		c.js.api("STREAM.DELETE.S")


@case()
def scaling_is_reversed_before_it_ends(c):
	with Workload(c, nodes=c.servers[:1]) as load:
		for replicas in 1, 3, 1, 5:
			c.js.stream(verb="UPDATE", num_replicas=replicas)
		scale(c, 3)
	load.check()


@case()
def a_consumer_scales_alone(c):
	with Workload(c, nodes=c.servers[:1], strict=True) as load:
		for replicas in 1, 3:
			c.js.consumer(num_replicas=replicas)
			c.hosts("S.C", replicas)
			load.advance()
	load.check()


@case()
def streams_move_under_load(c):
	for replicas in 1, 3:
		with Workload(c, replicas, c.servers[:1]) as load:
			vacated = c.hosts("S", replicas)[0]
			c.system.api("ACCOUNT.STREAM.MOVE.A.S", {"server": vacated.name})
			becomes(vacated.copy_of, None)
			avoided = c.hosts("S", replicas)[:2]
			equal(set(scale(c, replicas, placement=avoiding(*avoided))) & set(avoided), set())
		load.check(replicas)
		c.js.api("STREAM.DELETE.S")


@case()
def a_move_that_cannot_end_is_cancelled(c):
	js, origin = c.js, {"tags": ["n0"]}
	c.elect(c.servers[0], META)
	js.stream(num_replicas=1, placement=origin)
	js.fill(3)
	equal(code(js.ask("STREAM.CANCEL_MOVE.S")), 10129)
	equal(code(js.try_stream(verb="UPDATE", placement={"tags": ["n4"]})), 10123)
	c.servers[4].crash()
	js.stream(verb="UPDATE", num_replicas=1, placement={"tags": ["n4"]})
	becomes(lambda: c.group("S").get("desired", {}).get("status", {}).get("type"), "quorum")
	group = c.group("S")
	(shown,) = page(c.servers[0], "jsz?acc=A&streams=1&config=1")["account_details"][0]["stream_detail"]
	has(shown["config"], placement={"tags": ["n4"]})
	has(shown["cluster"], desired=group["desired"])
	has(group["replicas"][0], name="n4", pending=True)
	has(group["desired"]["replicas"][0], name="n4")
	has(group["desired"]["origin"], replicas=1, placement=origin)
	equal(code(js.try_stream(verb="UPDATE", num_replicas=1, placement={"tags": ["n3"]})), 10124)
	js.store("s.a")
	reply = js.api("STREAM.CANCEL_MOVE.S")
	has(reply, type="io.nats.jetstream.api.v1.stream_cancel_move_response")
	has(reply["config"], placement=origin)
	equal(c.hosts("S", 1), c.servers[:1])
	has(js.state(), messages=4)


@case()
def a_scaling_that_cannot_end_is_reversed(c):
	js, dead, placement = c.js, c.servers[3], {"tags": ["zone:0"]}
	c.elect(c.servers[0], META)
	js.stream(num_replicas=1, placement=placement)
	if c.leader() is dead:
		js.api("STREAM.PEER.EVACUATE.S", {"peer": dead.name})
		becomes(lambda: c.hosts("S", 1), c.servers[:1])
	dead.crash()
	js.stream(verb="UPDATE", num_replicas=2, placement=placement)
	becomes(lambda: c.group("S").get("desired", {}).get("status", {}).get("type"), "quorum")
	equal(code(js.try_stream(verb="UPDATE", num_replicas=2, placement={"tags": ["zone:1"]})), 10226)
	js.stream(verb="UPDATE", num_replicas=1, placement=placement)
	equal(c.hosts("S", 1), c.servers[:1])


@case()
def interest_retention_waits_for_the_consumers(c):
	js = c.js
	js.stream()
	js.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {
		"name": "C", "ack_policy": "explicit", "inactive_threshold": 10**12}})
	js.fill(3)
	js.ack(js.fetch()[0])
	c.hosts("S.C", 1)
	has(js.stream(verb="UPDATE", retention="interest")["cluster"]["desired"]["origin"], retention="limits")
	c.hosts("S.C")
	js.reaches("S", 2)
	equal(c.agreed_messages(), {2: "1", 3: "2"})


@case()
def peers_are_replaced(c):
	js = c.js
	with Workload(c, nodes=c.servers[:1]) as load:
		equal(code(js.ask("STREAM.PEER.REMOVE.S", {"peer": "x"})), 10040)
		equal(code(js.ask("CONSUMER.PEER.REMOVE.S.C", {"peer": c.leader().name})), 10075)
		for session, verb in (js, "STREAM.PEER.REMOVE.S"), (c.system, "SERVER.EVACUATE"):
			leader = c.hosts()[0]
			session.api(verb, {"peer": leader.name})
			becomes(leader.copy_of, None)
			true(leader not in c.hosts() + c.hosts("S.C"), f"{leader} has left")
	load.check()
	js.consumer("D", num_replicas=1)
	js.fetch(2, "D")
	host = c.leader("S.D")
	js.api("CONSUMER.PEER.EVACUATE.S.D", {"peer": host.name})
	eventually(lambda: c.hosts("S.D", 1) != [host], "another host")
	has(js.progress("D"), delivered=(2, 2), num_ack_pending=2)
	js.stream("T", num_replicas=5)
	equal(code(js.ask("STREAM.PEER.REMOVE.T", {"peer": "n0"})), 10075)


@case()
def scaling_down_drops_a_dead_member(c):
	c.elect(c.servers[0], META)
	c.js.stream(placement=avoiding(c.servers[0]))
	c.js.consumer()
	leader, follower, dead = c.hosts()
	c.elect(leader, "S.C")
	dead.finish()
	c.js.fill(3)
	equal(scale(c, 2), [leader, follower])
	c.recover()
	becomes(dead.copy_of, None)


@case()
def a_stream_scaled_from_four_to_three_needs_only_two_servers(c):
	c.elect(c.servers[0], META)
	c.js.stream(num_replicas=4, placement=avoiding(c.servers[0]))
	c.js.consumer()
	c.hosts("S", 4)
	scale(c, 3, placement=avoiding(c.servers[0]))[-1].finish()
	has(c.js.publish("s.a", headers={"Nats-Msg-Id": "1"}), seq=1)


@case()
def a_consumer_keeps_its_position_on_new_replicas(c):
	c.js.stream(num_replicas=1)
	c.js.consumer(ack_wait=3600 * SECOND)
	c.js.fill(3)
	c.js.ack(c.js.fetch(2)[0])
	c.js.stream(verb="UPDATE")
	c.change_leader("S.C")
	c.js.settles(delivered=(2, 2), ack_floor=(1, 1), num_ack_pending=1)


shared.main()
