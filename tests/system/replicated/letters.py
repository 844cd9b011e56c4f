#!/usr/bin/env python3
"""Dead letters in a cluster: each exhausted message of S arrives once in D."""


from harness import LONG, equal, seconds, true
from harness.build import need_kill_points
from harness.cluster import META, PATIENCE, Node, Shared, eventually, frozen
from harness.deaths import KILLED
from harness.jetstream import MS, SECOND, becomes, dead_letters, has, seqs
from harness.letter_rounds import send_round, store_letter

shared = Shared()
case = shared.case


def prepare(c, origin=None, target=None, **consumer):
	c.js.stream(retention="workqueue", **origin or {})
	c.js.stream("D", retention="workqueue", duplicate_window=100 * MS, **target or {})
	c.js.consumer(**{"max_deliver": 1, "ack_wait": MS, "metadata": dead_letters("d.a")} | consumer)
	c.js.consumer("C", "D", ack_wait=3600 * SECOND, max_ack_pending=-1)


def alone_on(node, **config):
	return {"num_replicas": 1, "placement": {"tags": [node.name]}, **config}


def exhaust_all(c):
	"""A pull request ends with its leader, so it is repeated.  Deliveries to a closed connection need one too."""
	def is_empty():
		info = c.js.progress()
		if info["num_pending"] + info["num_ack_pending"] > 0:
			c.js.pull(100000, no_wait=True)
		return c.js.state()["messages"] == 0
	eventually(is_empty, "the end of all messages")


def take_letters(c):
	"""Their numbers.  The work queue removes them."""
	letters = c.js.fetch(count, "C", "D") if (count := c.js.progress("C", "D")["num_pending"]) else []
	for m in letters:
		c.js.post(m.reply)
	return [int(m.text) for m in letters]


def expect_once(c, total, taken=()):
	exhaust_all(c)
	equal(c.js.state("D")["last_seq"], total)
	becomes(lambda: c.js.progress("C", "D")["num_pending"], total - len(taken))
	equal(sorted([*taken, *take_letters(c)]), list(range(total)))


def disturb(c, faults, count=400):
	"""Each fault comes while letters are on their way."""
	taken = []
	for n, fault in enumerate(faults):
		leaders = {asset: c.leader(asset) for asset in ("S.C", "D")}
		c.js.fill(count, first=n * count)
		c.js.poll(c.js.pull(count, no_wait=True), seconds(1))
		fault(leaders)
		c.close_sessions()
		c.recover()
		exhaust_all(c)
		taken += take_letters(c)
	expect_once(c, len(faults) * count, taken)


def process_faults(*actions):
	return [lambda leaders, asset=asset, action=action: action(leaders[asset]) for asset in ("S.C", "D") for action in actions]


def kill_js(node):
	node.kill_role("js")


def restart_js(node):
	node.restart_role("js")


@case(natsd_only=True)
def through_kills_and_new_leaders(c):
	prepare(c)
	step_downs = [lambda _, asset=asset: c.change_leader(asset) for asset in ("S.C", "D")]
	disturb(c, (step_downs + process_faults(kill_js, restart_js, Node.crash)) * (5 if LONG else 1))


@case(natsd_only=True)
def between_single_replicas(c):
	prepare(c, alone_on(c.servers[1]), alone_on(c.servers[2]))
	disturb(c, process_faults(kill_js, Node.crash))


@case(natsd_only=True)
def through_scaling(c):
	def scale(name, replicas):
		c.js.stream(name, "UPDATE", retention="workqueue", num_replicas=replicas)
		c.hosts(name + ".C", replicas)
		c.hosts(name, replicas)
	prepare(c, {"num_replicas": 1}, {"num_replicas": 1})
	disturb(c, [lambda _, name=name, replicas=replicas: scale(name, replicas) for replicas in (3, 1) for name in "SD"])


@case(natsd_only=True)
def through_kill_points(c):
	need_kill_points()
	prepare(c)
	points = {"S.C": (c.servers[1], "js: letter settled@5"), "D": (c.servers[2], "js: letters stored@2")}
	for node, point in points.values():
		node.finish()
		node._env["NATSD_KILL"] = point
		node.may_die("js", KILLED)
		c.recover()
		del node._env["NATSD_KILL"]
	lives = {node: node.role("js") for node, _ in points.values()}
	for asset, (node, _) in points.items():
		c.elect(node, asset)
	c.js.fill(300)
	expect_once(c, 300)
	for node, pid in lives.items():
		node.role("js", other_than=pid)


@case(natsd_only=True)
def the_letters_of_a_key_keep_their_order(c):
	keys, total = 20, 200
	prepare(c, metadata=dead_letters("d.a") | {"natsd.order_key": "2"})
	for n in range(total):
		c.js.store(f"s.{n % keys}", body=str(n))
	for asset in "S.C", "D":
		c.js.poll(c.js.pull(total // 4), seconds(1))
		c.change_leader(asset)
	exhaust_all(c)
	becomes(lambda: c.js.progress("C", "D")["num_pending"], total)
	equal(sorted(take_letters(c), key=lambda n: n % keys), sorted(range(total), key=lambda n: n % keys))


@case(natsd_only=True)
def many_share_a_round_and_large_ones_fit(c):
	prepare(c, target={"storage": "memory"}, max_ack_pending=-1)
	rounds = c.watch("$JSC.LETTERS.A.D", "SYS")
	c.js.fill(2000)
	c.js.store("s.a", body="2000".ljust(1 << 20))
	expect_once(c, 2001)
	true(len(rounds.rest()) < 500, "several letters in a round")


@case(natsd_only=True)
def letters_wait_for_their_target(c):
	"""They do not count against max_ack_pending, and only their own acknowledgement withdraws them."""
	js, (origin, target) = c.js, c.servers[:2]
	c.elect(origin, META)
	js.stream(**alone_on(origin))
	js.stream("D", **alone_on(target))
	js.consumer(ack_policy="all", max_deliver=1, max_ack_pending=1, metadata=dead_letters("d.a"))
	js.fill(5)
	exhausted = js.advisories("CONSUMER.MAX_DELIVERIES")
	with frozen(target, "js"):
		first, second, third = (js.ack(m, "-NAK") or m for _ in range(3) for m in js.fetch())
		js.consumer(ack_policy="all", max_deliver=1, max_ack_pending=2, metadata=dead_letters("d.a"))
		js.ack(js.fetch(2)[1])
		js.ack(second)
		js.ack(first, "+WPI")
		js.ack(third, "-NAK")
		has(js.progress(), num_ack_pending=2)
		equal(exhausted.rest(), [])
		origin.restart_role("js")
	js.settles(num_ack_pending=0, ack_floor=(5, 5))
	equal((js.texts("D"), [m.json["stream_seq"] for m in exhausted.take(2)]), (["0", "2"], [1, 3]))


@case(natsd_only=True)
def a_message_stays_if_its_letter_is_refused(c):
	js = c.js
	js.stream(retention="workqueue")
	js.stream("SMALL", max_msg_size=1)
	js.stream("FULL", max_msgs=2, discard="new")
	exhausted = c.watch("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>")
	for subject, left, why in (("nowhere", 3, "no other stream takes"), ("s.own", 6, "no other stream takes"),
	                           ("small.a", 9, "exceeds maximum allowed"), ("full.a", 10, "maximum messages exceeded")):
		js.consumer(max_deliver=1, ack_wait=MS, metadata=dead_letters(subject))
		js.fill(3)
		js.fetch(3)
		js.awaits_letters(why)
		js.reaches("S", left)
	becomes(lambda: any("no other stream takes" in node.log() for node in c.servers), True)
	exhausted.take(2)
	c.change_leader("S.C")
	js.stream("FULL", "UPDATE")
	js.reaches("S", 0)
	equal(sorted(int(m.headers["Nats-Sequence"]) for m in js.contents("FULL")), list(range(1, 13)))


@case(natsd_only=True)
def a_reset_or_new_consumer_sends_the_letter_again(c):
	js, settings = c.js, {"max_deliver": 1, "ack_wait": MS, "metadata": dead_letters("d.a")}
	js.stream()
	js.stream("D")
	js.store("s.a")
	for n, begin_again in enumerate((lambda: None, lambda: js.api("CONSUMER.RESET.S.C", {"seq": 1}),
	                                 lambda: js.api("CONSUMER.DELETE.S.C")), 1):
		begin_again()
		js.consumer(**settings)
		equal(seqs(js.fetch()), [1])
		js.reaches("D", n)


# ---- the target alone, with the test as the consumer's leader ----


@case(natsd_only=True)
def receipts_outlive_letters_snapshots_and_restarts(c):
	def remembers(*receipts):
		last_seq = c.js.state("D")["last_seq"]
		equal((send_round(c, used, [7])[1], c.js.state("D")["last_seq"]), (list(receipts), last_seq))
	absent = c.servers[2]
	c.js.stream("D")
	c.elect(c.servers[0], "D")
	store_letter(c, 5)
	c.agreed_state("D")
	absent.finish()
	used = store_letter(c, 7)
	c.js.api("STREAM.PURGE.D")
	remembers(7)
	c.compact("D")
	c.recover()
	c.elect(absent, "D")
	remembers(7)
	c.js.stream("D", "UPDATE", num_replicas=1)
	host, = c.hosts("D", 1)
	host.finish()
	c.recover()
	remembers(7)
	c.js.stream("D", "UPDATE")
	c.change_leader("D")
	remembers(7)
	becomes(lambda: send_round(c, send_round(c)[0])[1], [], PATIENCE)
	remembers()


@case(natsd_only=True)
def the_receipts_of_a_deleted_consumer_are_forgotten(c):
	c.js.stream("D")
	store_letter(c, 1)
	store_letter(c, 2, meta_index=1)
	for body in b"", b"\xff" * 40:
		c.system.pub("$JSC.LETTERS.A.D", body, "nobody")
	becomes(lambda: send_round(c, meta_index=1)[1], [], PATIENCE)
	equal(send_round(c)[1], [1])


shared.main()
