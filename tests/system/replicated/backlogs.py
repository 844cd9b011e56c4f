#!/usr/bin/env python3
"""A deleted consumer's long backlog is removed in the background, and no limit evicts a needed message meanwhile.

The stream holds one unneeded message, many needed ones, and then the rest of the backlog.  So the sweep has begun
when the first message is gone, and makes almost no room before its end.
"""

import signal

from harness import equal
from harness.cluster import PATIENCE, Shared, frozen
from harness.jetstream import becomes, has, in_batch, settings
from harness.operate import reload
from harness.scenario import Scenario, Troupe, single_servers

NEEDED, UNNEEDED, MORE = 110000, 100, 20
ALL = 1 + NEEDED + UNNEEDED
shared = Shared()
troupe = Troupe(single_servers, at_once=1)


def everywhere(function):
	"""The function gets a client and a base for the stream's configuration."""
	name, base = function.__name__, {"retention": "interest", "allow_atomic": True}
	troupe.add(Scenario(f"{name}_on_a_single_server", lambda js: function(js, base), settings(), limits=None, natsd_only=True))
	for replicas in 1, 3:
		def in_cluster(c, replicas=replicas):
			function(c.js, base | {"num_replicas": replicas})
		in_cluster.__name__ = f"{name}_with_{replicas}_replicas"
		shared.case(natsd_only=True)(in_cluster)


def fill(js, config, idle_filters=("s.0", "s.1")):
	"""The idle consumers make the sweep slow: it asks them about each message."""
	js.stream(**config)
	js.consumer("GONE")
	for n in range(2):
		js.consumer(f"HOLDS{n}", filter_subject=f"s.{n}")
	js.store("s.first")
	for _ in range(NEEDED // 10000):
		js.send("PUB s.0 0\r\n\r\nPUB s.1 0\r\n\r\n" * 4999)
		js.store("s.0", "s.1")
	js.store(*["s.last"] * UNNEEDED)
	for n in range(100):
		js.consumer(f"C{n}", deliver_policy="new", filter_subjects=list(idle_filters))


def begin_sweep(js):
	js.post("$JS.API.CONSUMER.DELETE.S.GONE", reply=js.listen().subject)
	becomes(lambda: js.get("S", 1), None, PATIENCE, every=0.001, what="the first message")


def keeps_the_needed(js, more):
	becomes(lambda: js.get("S", ALL), None, PATIENCE, what="the last message of the backlog")
	equal(js.get("S", 2), b"", "the first needed message")
	js.reaches("S", NEEDED + more)


def publish_during_the_sweep(js, config):
	"""The publish expects a message that is still to be swept."""
	fill(js, config)
	begin_sweep(js)
	js.store("s.0", headers={"Nats-Expected-Last-Subject-Sequence-Subject": "s.last",
	                         "Nats-Expected-Last-Subject-Sequence": str(ALL)})


@everywhere
def publishes_below_the_limits_pass(js, config):
	publish_during_the_sweep(js, config | {"max_msgs": 2 * ALL, "max_bytes": 100 * ALL, "max_msgs_per_subject": ALL})
	keeps_the_needed(js, 1)


@everywhere
def publishes_wait_at_max_msgs(js, config):
	fill(js, config | {"max_msgs": ALL})
	begin_sweep(js)
	js.pipeline([("s.0", b"")] * MORE)
	keeps_the_needed(js, MORE)


@everywhere
def publishes_wait_at_max_bytes(js, config):
	fill(js, config)
	js.stream(verb="UPDATE", max_bytes=js.state()["bytes"], **config)
	begin_sweep(js)
	js.pipeline([("s.0", b"")] * MORE)
	keeps_the_needed(js, MORE)


@everywhere
def publishes_are_not_refused_with_discard_new(js, config):
	fill(js, config | {"max_msgs": ALL, "discard": "new"})
	begin_sweep(js)
	js.pipeline([("s.0", b"")] * MORE)
	keeps_the_needed(js, MORE)


@everywhere
def publishes_wait_at_the_limit_of_their_subject(js, config):
	"""Only the subject's oldest message is needed."""
	fill(js, config | {"max_msgs_per_subject": NEEDED // 2})
	js.consumer("SLOW", filter_subject="s.last", max_ack_pending=-1, ack_wait=3600 * 10**9)
	js.fill(NEEDED // 2 - UNNEEDED, "s.last")
	*acked, last = js.fetch(NEEDED // 2, "SLOW")[1:]
	js.send("".join(f"PUB {m.reply} 0\r\n\r\n" for m in acked))
	js.ack(last)
	begin_sweep(js)
	js.store("s.last")
	keeps_the_needed(js, 2)
	equal(js.get("S", NEEDED + 2), b"")


@everywhere
def an_atomic_batch_waits_at_the_limit(js, config):
	"""Its commit holds the stream for several slices before it reaches the limit."""
	count = 1000
	fill(js, config | {"max_msgs": ALL + count - MORE})
	for n in range(1, count):
		js.request("s.0", headers=in_batch("b", n))
	begin_sweep(js)
	js.store("s.0", headers=in_batch("b", count, "1"))
	keeps_the_needed(js, count)


@everywhere
def a_lower_limit_waits(js, config):
	fill(js, config)
	begin_sweep(js)
	js.stream(verb="UPDATE", max_msgs=NEEDED, **config)
	keeps_the_needed(js, 0)


@everywhere
def a_change_of_retention_waits(js, config):
	fill(js, config)
	begin_sweep(js)
	js.stream(verb="UPDATE", **config | {"retention": "limits"})
	keeps_the_needed(js, 0)


@everywhere
def publishes_go_on_waiting_while_consumers_are_created(js, config):
	fill(js, config | {"max_msgs": ALL})
	begin_sweep(js)
	replies = js.listen()
	for _ in range(MORE):
		js.post("s.0", reply=replies.subject)
	for n in range(10):
		js.post(f"$JS.API.CONSUMER.CREATE.S.N{n}", {"stream_name": "S", "config": {"durable_name": f"N{n}", "deliver_policy": "new"}},
		        reply=replies.subject)
	equal([m.text for m in replies.take(MORE + 10) if "error" in m.json], [])
	keeps_the_needed(js, MORE)


@everywhere
def a_sweep_ends_where_a_consumer_without_a_filter_needs_the_rest(js, config):
	js.stream(**config)
	for name in "GONE", "C":
		js.consumer(name)
	js.fill(6)
	first, _, third = js.fetch(3)
	js.ack(first)
	js.ack(third)
	js.api("CONSUMER.DELETE.S.GONE")
	becomes(lambda: [m.seq for m in js.contents()], [2, 4, 5, 6])


@everywhere
def a_purge_that_keeps_messages_waits(js, config):
	fill(js, config)
	begin_sweep(js)
	has(js.api("STREAM.PURGE.S", {"keep": NEEDED}), purged=0)
	keeps_the_needed(js, 0)


def the_sweep_outlives_a_crash(js):
	publish_during_the_sweep(js, {"retention": "interest", "max_msgs": ALL})
	js.kill_js()
	js.pipeline([("s.0", b"")] * MORE)
	keeps_the_needed(js, 1 + MORE)


def publishes_that_wait_for_a_restart_wait_for_the_sweep(js):
	"""They are already there when the stored sweep runs its first slice."""
	publish_during_the_sweep(js, {"retention": "interest", "max_msgs": ALL})
	with frozen(js.server, "js") as thaw:
		inbox = js.listen()
		for _ in range(MORE):
			js.post("s.0", reply=inbox.subject)
		js.flush()
		js.server.signal_role("js", signal.SIGKILL)
		thaw()
	for ack in inbox.take(MORE):
		js.checked(ack.json)
	keeps_the_needed(js, 1 + MORE)


def publish_until_stored(js):
	"""One at a time from the moment of a fault on.  The id makes a repetition harmless."""
	def is_stored(n):
		ack = js.attempt("s.0", headers={"Nats-Msg-Id": str(n)}, timeout=0.05)
		return ack is not None and not ack.status and "seq" in ack.json

	for n in range(MORE):
		becomes(lambda n=n: is_stored(n), True, PATIENCE, every=0.001, what=f"publish {n}")


def during_the_sweep(fault, suffix="", **options):
	"""The function gets the cluster and the stream's leader, and returns the server to publish on."""
	def case(c):
		fill(c.js, {"retention": "interest", "max_msgs": ALL, "num_replicas": 3}, **options)
		leader = c.leader("S")
		js = c.connect(leader)
		c.disturb()
		js.post("$JS.API.CONSUMER.DELETE.S.GONE", reply=js.listen().subject)
		for node in c.servers:
			becomes(lambda node=node: node.copy_of("S.GONE"), None, PATIENCE, every=0.001, what=f"the consumer on {node}")
		js = c.connect(fault(c, leader))
		publish_until_stored(js)
		c.recover()
		keeps_the_needed(js, MORE)
	case.__name__ = f"publishes_wait_for_the_sweep_after_{fault.__name__}{suffix}"
	shared.case(natsd_only=True)(case)
	return fault


@during_the_sweep
def a_restart_of_all_servers(c, leader):
	for node in c.servers:
		node.signal(signal.SIGTERM)
	for node in c.servers:
		node.stop()
	c.start(*c.servers)
	return leader


# While such a consumer replays its log, it seems to need the rest of the stream.
during_the_sweep(a_restart_of_all_servers, "_with_unfiltered_consumers", idle_filters=())


@during_the_sweep
def a_crash_of_the_leaders_js(_, leader):
	leader.kill_role("js")
	return leader


@during_the_sweep
def a_crash_of_the_leaders_raft(_, leader):
	leader.kill_role("raft")
	return leader


@during_the_sweep
def a_step_down(c, leader):
	js = c.connect(leader)
	js.post("$JS.API.STREAM.LEADER.STEPDOWN.S", reply=js.listen().subject)
	return leader


@during_the_sweep
def a_crash_of_the_leader_and_of_the_others_js(c, leader):
	leader.crash()
	for node in c.others(leader):
		node.kill_role("js")
	return c.others(leader)[0]


@shared.case(natsd_only=True)
def a_lower_limit_waits_for_the_sweep_after_a_step_down(c):
	config = {"retention": "interest", "num_replicas": 3}
	fill(c.js, config)
	leader = c.leader("S")
	js, meta = c.connect(leader), c.watch("$NRG.AE._meta_", "SYS")
	c.disturb()
	begin_sweep(js)
	meta.rest()
	js.post("$JS.API.STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "max_msgs": NEEDED} | config, reply=js.listen().subject)
	meta.take(2)  # the update, and its commit
	a_step_down(c, leader)
	c.recover()
	becomes(lambda: js.api("STREAM.INFO.S")["config"]["max_msgs"], NEEDED, PATIENCE)
	keeps_the_needed(js, 0)


def publishes_wait_at_the_limit_of_their_account(js):
	fill(js, {"retention": "interest"})
	reload(js.server, LIMITED.replace("max_file: 1GB", f"max_file: {js.state()['bytes'] + 1}"))
	begin_sweep(js)
	js.pipeline([("s.0", b"")] * MORE)
	keeps_the_needed(js, MORE)


LIMITED = settings(other="accounts { A { users: [{user: a, pass: a}], jetstream { max_file: 1GB } } }\nno_auth_user: a")
for single, text in ((the_sweep_outlives_a_crash, settings()), (publishes_that_wait_for_a_restart_wait_for_the_sweep, settings()),
                     (publishes_wait_at_the_limit_of_their_account, LIMITED)):
	troupe.add(Scenario(single.__name__, single, text, limits=None, natsd_only=True))
shared.main()
