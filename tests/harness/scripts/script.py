"""Random scripts of client requests and of events that clients must not notice.

A script is a list of steps, each a tuple (verb, arguments...).  Any part of a script is a script too, since
a request that has lost its meaning fails alike everywhere.  The streams are S, with limits; Q, of any
retention and perhaps with S as its source; M, a mirror of S; and L, which takes dead letters.
"""

import itertools
import random

KEYS = "abc"
POLICIES = ("all", "all", "last", "new", "last_per_subject", "last_per_subject", "by_start_sequence", "by_start_time")
LIMITS = {"max_msgs": (-1, 3, 8), "max_msgs_per_subject": (-1, 1, 2, 64), "discard": ("old", "old", "new")}
EVENTS = ("restart_js", "crash", "restart", "backup", "wipe", "elect", "scale", "scale_consumer", "move", "pause", "stop",
          "resume")


class Author:
	"""Concentrates on few assets and keys, so that features meet within a short script."""

	def __init__(self, seed):
		self.chance, self.texts = random.Random(seed), map(str, itertools.count())
		pick = self.pick = lambda *choices: self.chance.choice(choices)
		self.replicas = pick(0, 1, 3, 3)  # 0: a single server
		self.retention = pick("workqueue", "workqueue", "interest", "limits")
		self.streams = pick("S", "S", "Q", "Q", "SQ", "SQ", "SM")
		self.consumed = self.streams[-1]
		self.consumers = pick("C", "C", "CD")
		self.pushed = pick("", "", "", "C", "D")
		self.storage = pick(*["file"] * 6, "memory")
		self.target = "L" if seed % 6 == 4 or seed % 12 == 6 else ""
		self.order_key = {0: "2", 3: "1"}.get(seed % 6)

	def script(self, length):
		steps = [("begin", self.replicas), *map(self.create, self.streams + self.target), self.consumer()]
		while len(steps) < length:
			steps += self.request() if self.chance.random() < 0.78 else self.event()
			if self.target and self.chance.random() < 0.3:
				steps += self.nak((self.consumed, self.pick(*self.consumers)), self.chance.randrange(100))
		steps += [("resume",), *(("elect", name, 1) for name in self.assets() if self.replicas)]
		steps += [("publish", name.lower() + ".a", next(self.texts)) for name in self.streams if name != "M"]
		return steps + [("fetch", self.consumed, name, 100) for name in self.consumers] + [
			("read", name) for name in self.streams + self.target]

	def assets(self):
		return [*self.streams, *self.target, *(f"{self.consumed}.{name}" for name in self.consumers)]

	# ---- requests ----

	def create(self, name):
		if name == "M":
			return "stream", name, {"mirror": {"name": "S"}, "storage": self.storage}
		if name == "L":
			return "stream", name, {"subjects": ["l.>"], "storage": self.storage}
		config = {"subjects": [name.lower() + ".>"], "allow_atomic": True, "allow_msg_ttl": True, "allow_rollup_hdrs": True,
		          "storage": self.storage}
		if name == "S":
			config |= self.pick({}, {"allow_msg_schedules": True}, self.limit())
		else:
			config |= {"retention": self.retention} | ({"sources": [{"name": "S"}]} if "S" in self.streams else {})
		return "stream", name, config

	def limit(self):
		name = self.pick(*LIMITS)
		return {name: self.pick(*LIMITS[name])}

	def update(self):
		name = self.pick(*self.streams.replace("M", ""))
		changes = [self.limit(), self.limit(), {"subject_transform": self.pick(None, {"src": "*.a", "dest": "{{wildcard(1)}}.b"})}]
		if self.streams == "SQ":
			changes += [{"sources": [{"name": "S", "filter_subject": self.pick("s.>", "s.*", "s.a")}]}] * 2
		if name == "S" and self.chance.random() < 0.15:
			changes = [{"sealed": True}]
		change = self.pick(*changes)
		if self.streams == "SQ" and "sealed" not in change:
			name = "Q" if "sources" in change else "S"  # a full stream asks its source again after a delay
		return "stream", name, change

	def subject(self):
		return self.pick(*self.streams.replace("M", "").lower(), self.streams[0].lower()) + "." + self.pick(*KEYS)

	def filter(self):
		return self.pick("*.>", "*.a", "*.b")

	def consumer(self):
		config = {"filter_subject": self.filter(), "max_deliver": self.pick(-1, -1, 1, 2)}
		if self.consumed != "Q" or self.retention != "workqueue":
			config |= {"deliver_policy": self.pick(*POLICIES), "ack_policy": self.pick("explicit", "explicit", "all", "none")}
		if self.order_key:
			config |= {"ack_policy": "explicit", "metadata": {"natsd.order_key": self.order_key}}
			if config.get("deliver_policy") == "last_per_subject":
				config["deliver_policy"] = "all"
		if config.get("deliver_policy") == "by_start_sequence":
			config["opt_start_seq"] = self.pick(2, 5)
		if config.get("deliver_policy") == "by_start_time":
			config["opt_start_time"] = self.pick(2, 5)  # the time of that message
		if self.target and config.get("ack_policy") != "none":
			config |= {"max_deliver": self.pick(1, 1, 2), "metadata": config.get("metadata", {}) | {
				"natsd.max_deliver_policy": "dead_letter", "natsd.dead_letter": self.pick("l.a", "l.a", "l.b", "nowhere")}}
		if (name := self.pick(*self.consumers)) == self.pushed:
			config |= {"deliver_subject": "pushed." + name, "idle_heartbeat": 100_000_000}
		return "consumer", self.consumed, name, config

	def nak(self, consumer, number):
		"""In a cluster the next delivery would overtake a dead letter's acknowledgement, so none is left."""
		if self.target and self.order_key:  # the letter keeps its key: it is exhausted by time, before the pull
			return [("fetch", *consumer, 100), ("ack", *consumer, number, "-NAK 1ns"), ("fetch", *consumer, 1)]
		return [*([("fetch", *consumer, 100)] if self.target else []), ("nak", *consumer, number)]

	def purge(self):
		name = self.pick(*self.streams)
		ahead = [{"seq": self.chance.randrange(2, 12)}] * 2 if name == self.streams[-1] else []
		return "purge", name, self.pick({}, {"keep": 2}, {"keep": 1, "filter": "*.a"}, {"filter": "*." + self.pick(*KEYS)}, *ahead)

	def request(self):
		text, consumer = next(self.texts), (self.consumed, self.pick(*self.consumers))
		number = self.chance.randrange(100)
		weights, choices = zip(
			(10, lambda: [("publish", self.subject(), f"{text}.{n}") for n in range(self.pick(1, 2, 4))]),
			(1, lambda: [("publish", self.subject(), text, {"Nats-Rollup": self.pick("sub", "sub", "all")})]),
			(1, lambda: [("put", self.subject(), text, self.pick(0, 0, 1))]),
			(1, lambda: [("repeat", self.subject())]),
			(1, lambda: [("batch", self.streams[0].lower(), text)]),
			(0.5, lambda: [("schedule", text)]),
			(0.2, lambda: [("expire", self.subject(), text)]),
			(4, lambda: [("fetch", *consumer, self.pick(1, 2, 100))]),
			(4, lambda: [("work", *consumer)]),
			(3, lambda: [("ack", *consumer, number, self.pick("+ACK", "+ACK", "+TERM"))]),
			(2, lambda: self.nak(consumer, self.pick(0, number))),
			(2, lambda: [self.consumer()]),
			(3, lambda: [("consumer", *consumer, {"filter_subject": self.filter()})]),
			(0.3, lambda: [("consumer", *consumer, {"max_deliver": self.pick(-1, 1, 3)})]),
			(0.7, lambda: [("reset", *consumer, self.pick(0, 1, 6))]),
			(0.5, lambda: [("delete_consumer", *consumer), self.consumer()]),
			(3, lambda: [self.update()]),
			(1.5, lambda: [self.purge()]),
			(1, lambda: [("remove", self.pick(*self.streams), number)]))
		return self.chance.choices(choices, weights)[0]()

	# ---- events ----

	def event(self):
		node, stream = self.chance.randrange(3), self.pick(self.consumed, *self.streams, *self.target)
		consumer = f"{self.consumed}.{self.pick(*self.consumers)}"
		anywhere = [[("restart_js", node)], [("crash", node)], [("restart", node)], [("backup", self.consumed)]]
		if self.storage == "memory":  # its last copy must stay
			return self.pick(anywhere[0], *([] if self.replicas < 3 else [
				*anywhere[1:3], [("elect", stream, 1)], [("elect", consumer, 1)], *self.absences(node)]))
		if not self.replicas:
			return self.pick(*anywhere)
		return self.pick(
			*anywhere, [("wipe", node)], [("move", stream, node)],
			[("elect", stream, 1)], [("elect", consumer, 1)], [("elect", self.pick(*self.assets()), 2)],
			[("scale", stream, 1)], [("scale", stream, 1), ("scale", stream, 3), ("elect", stream, 1)],
			[("scale", stream, 3), ("elect", consumer, 1)],
			[("scale_consumer", consumer, 1), ("elect", self.consumed, 1), ("backup", self.consumed)],
			[("scale_consumer", consumer, 1), ("scale_consumer", consumer, 3), ("elect", consumer, 1)],
			*self.absences(node))

	def absences(self, node):
		return ([(absence, node), self.update(), *self.request(), *self.request(), *self.request(), ("resume",)]
		        for absence in ("pause", "stop"))


def random_script(seed, length):
	return Author(seed).script(length)


def shrink(script, fails):
	"""A part of the script that still fails, and of which no single step can be left out."""
	size = len(script) // 2
	while size > 0:
		at = len(script)
		while at > 1:
			start = max(1, at - size)
			if shorter := fails(script[:start] + script[at:]):
				script = shorter
			at = min(start, len(script))
		size //= 2
	return script
