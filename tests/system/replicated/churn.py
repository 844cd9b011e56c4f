#!/usr/bin/env python3
"""Servers fail while streams and consumers are scaled, moved, deleted and created again.

A round requests random changes, inflicts one fault, heals it and checks the cluster.  NATSD_FAULT_MINUTES
adds rounds for so long.  The consumer C lasts as long as its stream; D comes and goes.
"""

import collections
import contextlib
import itertools
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import SEED, Failure, Unmet, equal, main, test, true
from harness.cluster import LOST_SERVER, META, PATIENCE, Cluster, Session, chance, eventually, text_of, verb_for
from harness.jetstream import SECOND, becomes, code
from harness.web import page, raftz

MINUTES = float(os.environ.get("NATSD_FAULT_MINUTES", "0"))
SERVERS, REPLICAS = 5, (1, 1, 2, 3, 3, 5)
RETENTIONS = ("limits", "limits", "interest", "workqueue") * (2 if MINUTES else 1)
FAULTS = ("kill js", "kill raft", "kill front", "restart js", "restart raft", "stop", "crash", "power", "partition")
PACES = ((3, 0.05), (9, 0.01), (9, 0.1), (9, 0.3))[:None if MINUTES else 2]  # changes of a stream, mean pause
NO_STREAM, NO_CONSUMER = 10059, 10014
numbers = itertools.count()


class Stream:
	"""What clients know of a stream.  One that is created again under its name has another subject."""

	def __init__(self, name, retention):
		self.name, self.retention, self.subject = name, retention, f"{name}.{next(numbers)}"
		self.config = {"name": name, "subjects": [self.subject], "retention": retention,
		               "num_replicas": chance.choice(REPLICAS)}
		self.consumers = {}  # name: replicas, as of the last check
		self.successor, self.active = None, False
		self.stored, self.delivered = {}, {}  # message: sequence
		self.confirmed, self.objections = {}, []

	def consumer(self, name, replicas=0):
		return f"CONSUMER.CREATE.{self.name}.{name}", {"stream_name": self.name, "config": {
			"durable_name": name, "ack_policy": "explicit", "ack_wait": SECOND, "num_replicas": replicas,
			"filter_subject": self.subject if name == "C" else "none"}}

	def update(self, **changes):
		self.config = self.config | changes
		return "STREAM.UPDATE." + self.name, self.config

	def changes(self, c, most):
		"""Random requests.  Removing a peer gives up its copies, so it is only done where there are enough."""
		kinds = chance.choices(("scale", "move", "cancel", "evacuate", "step down", "consumer", "delete D"),
		                       (5, 3, 1, 1, 2, 3, 1), k=chance.randint(1, most))
		if self.consumers["C"] >= 3 and chance.random() < 0.2:
			yield "STREAM.PEER.REMOVE." + self.name, {"peer": chance.choice(c.servers).name}
		for kind in kinds:
			node = chance.choice(c.servers).name
			if kind == "scale":
				yield self.update(num_replicas=chance.choice(REPLICAS), placement=None)
			elif kind in ("move", "cancel"):
				yield self.update(placement={"tags": [node if self.config["num_replicas"] == 1 else "!" + node]})
				if kind == "cancel":
					yield "STREAM.CANCEL_MOVE." + self.name, ""
			elif kind == "evacuate":
				yield "STREAM.PEER.EVACUATE." + self.name, {"peer": node}
			elif kind == "step down":
				yield verb_for(self.name + chance.choice(("", ".C")), "LEADER.STEPDOWN"), ""
			elif kind == "consumer":
				yield self.consumer(chance.choice("CD"), chance.choice((0, 0, 1, 2, 3)))
			else:
				yield f"CONSUMER.DELETE.{self.name}.D", ""
				if chance.random() < 0.5:
					yield self.consumer("D")
		if chance.random() < 0.15:
			self.successor = Stream(self.name, self.retention)
			yield "STREAM.DELETE." + self.name, ""
			if chance.random() < 0.7:
				yield "STREAM.CREATE." + self.name, self.successor.config


class Traffic:
	"""One client that moves between the servers.  Each message has a number, and is sent once."""

	def __init__(self, cluster, streams):
		self.cluster, self.streams, self.chance = cluster, streams, random.Random(SEED)
		self.publishing, self.ending = True, threading.Event()

	def run(self):
		while not self.ending.wait(0.02):
			with contextlib.suppress(*LOST_SERVER), Session(self.chance.choice(self.cluster.servers), "A") as js:
				self.visit(js, {s.subject: s for s in self.streams if s.active}, next(numbers))

	def visit(self, js, streams, visit):
		inbox = js.listen(f"{visit}.>")
		for _ in range(5):
			for subject, s in streams.items():
				if self.publishing:
					js.post(subject, text := str(next(numbers)), reply=f"{visit}.stored.{text}.{subject}")
				js.post(f"$JS.API.CONSUMER.MSG.NEXT.{s.name}.C", {"batch": 50, "no_wait": True}, reply=f"{visit}.pull")
			while m := js.poll(inbox, 0.05):
				if s := streams.get(m.subject):
					if s.delivered.setdefault(m.text, m.seq) != m.seq or s.confirmed.get(m.text, visit) < visit:
						s.objections.append(f"{m.text} is delivered again: {m.reply}")
					js.post(m.reply, "+ACK", reply=f"{visit}.confirmed.{m.text}.{m.subject}")
				elif not m.status and not m.reply:
					_, kind, text, subject = m.subject.split(".", 3)
					if kind == "confirmed":
						streams[subject].confirmed.setdefault(text, visit)
					elif not code(m.json):
						streams[subject].stored[text] = m.json["seq"]


class Compacting(Cluster):
	"""Some servers cut their logs early, so others need snapshots when they return."""

	def create(self):
		super().create()
		for node in chance.sample(self.servers, 3):
			node.configure(node.text + "natsd { raft_compact { count: 20 } }\n")


def inflict(c, node, fault):
	verb, _, role = fault.partition(" ")
	{"kill": lambda: node.kill_role(role), "restart": lambda: node.restart_role(role), "stop": node.finish,
	 "crash": node.crash, "power": lambda: c.cut_power(node), "partition": lambda: c.split([node])}[verb]()


def administer(c, streams, fault):
	"""Returns the assets whose last request was a confirmed deletion.  The pauses only vary the timing."""
	node = c.leader(META) if chance.random() < 0.3 else chance.choice(c.servers)
	most, pause = chance.choice(PACES)
	plans = [list(s.changes(c, most)) for s in streams]
	turns = [plan for plan in plans for _ in plan]
	requests = [plan.pop(0) for plan in chance.sample(turns, len(turns))]
	moment = chance.randrange(len(requests))
	with Session(chance.choice(c.others(node)), "A") as js:
		inbox = js.listen(f"admin.{next(numbers)}.*")
		for i, (verb, body) in enumerate(requests):
			print(f"# {verb} {body}")
			js.post("$JS.API." + verb, body, reply=inbox.subject[:-1] + str(i))
			time.sleep(chance.expovariate(1 / pause))
			if i == moment:
				time.sleep(chance.expovariate(3))
				print(f"# {time.strftime('%T')} {fault} of {node}", flush=True)
				inflict(c, node, fault)
		time.sleep(chance.uniform(0, 3 if MINUTES else 1))
		c.recover()
		done = {int(m.subject.split(".")[-1]) for m in iter(lambda: js.poll(inbox, 0.1), None) if '"success":true' in m.text}
	last = {verb.split(".", 2)[2]: i for i, (verb, _) in enumerate(requests)}
	return [asset for asset, i in last.items() if i in done and ".DELETE." in requests[i][0]]


def establish(c, s):
	"""In place of its predecessor, whether or not the requests for that have arrived."""
	if c.js.ask("STREAM.INFO." + s.name).get("config", s.config)["subjects"] != [s.subject]:
		c.js.ask("STREAM.DELETE." + s.name)
	equal(c.js.api("STREAM.CREATE." + s.name, s.config)["state"]["last_seq"], 0, "messages in the new " + s.name)
	c.js.api(*s.consumer("C"))
	s.active = True
	return s


def holdings(node):
	"""The names of its copies and of its Raft groups."""
	for account in page(node, "jsz?acc=A&consumers=1").get("account_details", []):
		for stream in account.get("stream_detail", []):
			yield stream["name"]
			yield from (f"{stream['name']}.{consumer['name']}" for consumer in stream.get("consumer_detail", []))
	yield from raftz(node, "acc=A").get("A", {})


def disorder(c, streams):
	"""An unfinished change, or the copies and groups that are missing or left behind."""
	wanted = set()
	for s, consumer in itertools.product(streams, ("", "C", "D")):
		info = c.js.ask(verb_for(asset := f"{s.name}.{consumer}".rstrip("."), "INFO"))
		if consumer == "D" and code(info) == NO_CONSUMER:
			continue
		if "leader" not in (group := info.get("cluster", {})) or "desired" in group:
			return asset, group or info
		hosts = [group["leader"], *(r["name"] for r in group.get("replicas", []))]
		if consumer:
			s.consumers[consumer] = len(hosts)
		else:
			s.update(**{key: info["config"].get(key) for key in ("num_replicas", "placement")})
		own = s.retention == "limits" and info["config"]["num_replicas"]
		if len(hosts) != min(own or SERVERS, s.config["num_replicas"]):
			return asset, info["config"]["num_replicas"], group
		wanted.update(itertools.product(hosts, [asset, group["raft_group"]] if hosts[1:] else [asset]))
	found = {(node.name, name) for node in c.servers for name in holdings(node)}
	return None if found == wanted else {"missing": wanted - found, "left behind": found - wanted}


def settle(c, streams):
	def unsettled():
		return disorder(c, streams)
	try:
		eventually(lambda: not unsettled(), "the end of all changes")
	except Unmet as failure:
		for node in c.servers:
			print(f"# {node}: {raftz(node, 'acc=A')}")
		raise Failure(f"{failure}: {unsettled()}") from None


def check_traffic(s, before):
	eventually(lambda: len(s.stored) > before, "a new message in " + s.name)
	stored = dict(s.stored)
	equal([seq for seq, count in collections.Counter(stored.values()).items() if count > 1], [],
	      f"sequences that {s.name} gave out twice")
	becomes(lambda: [(s.name, text, seq) for text, seq in stored.items() if s.delivered.get(text) != seq], [], PATIENCE)
	equal(s.objections, [])


def play_round(c, streams, fault):
	for asset in administer(c, streams, fault):
		true(code(c.js.ask(verb_for(asset, "INFO"))) in (NO_STREAM, NO_CONSUMER), f"the deleted {asset} is back")
	streams[:] = [establish(c, s.successor) if s.successor else s for s in streams]
	settle(c, streams)
	for s, before in [(s, len(s.stored)) for s in streams]:
		check_traffic(s, before)
	for node in c.servers:
		becomes(node.health, "ok", PATIENCE)
	equal([line for node in c.servers for line in node.complaints()], [])


def check_contents(c, s):
	if s.retention == "limits":
		stored = dict(s.stored)
		found = {text_of(message): seq for seq, message in c.js.messages(s.name).items()}
		equal(list(found.values()), list(range(1, len(found) + 1)), "gaps or doubles in " + s.name)
		equal(stored.items() - found.items(), set(), "lost by " + s.name)
	else:
		becomes(lambda: c.js.state(s.name)["messages"], 0, what=f"{s.name} to become empty")
	c.agreed_state(s.name, s.config["num_replicas"])


@test(server=False, natsd_only=True)
def changes_survive_faults():
	end = time.monotonic() + 60 * MINUTES
	with Compacting(SERVERS, relayed=True, volatile=True) as c, ThreadPoolExecutor() as pool:
		streams = [establish(c, Stream(f"S{i}", retention)) for i, retention in enumerate(RETENTIONS)]
		settle(c, streams)
		traffic = Traffic(c, streams)
		client = pool.submit(traffic.run)
		try:
			for fault in chance.sample(FAULTS, 2):
				play_round(c, streams, fault)
			while time.monotonic() < end:
				play_round(c, streams, chance.choice(FAULTS))
			traffic.publishing = False
			settle(c, streams)
			for s in streams:
				check_contents(c, s)
		finally:
			traffic.ending.set()
			client.result()


main()
