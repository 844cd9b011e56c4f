"""Plays the steps of script.py on a single server or on a cluster."""

import base64
import collections
import signal

from harness import Failure, about, becomes, seconds
from harness.cluster import ACCOUNTS, META, Cluster, Node, Session, eventually
from harness.jetstream import SECOND, code, in_batch, schedule
from harness.web import page

HOUR = 3600 * SECOND
CONFIGURED = ("max_msgs", "max_msgs_per_subject", "discard", "subject_transform", "sealed", "deny_purge", "sources")


def outcome(reply):
	return code(reply) or {key: reply[key] for key in ("seq", "duplicate", "count", "purged", "reset_seq") if key in reply}


def progress(info):
	return {key: (info[key]["consumer_seq"], info[key]["stream_seq"]) for key in ("delivered", "ack_floor")} | {
		key: info[key] for key in ("num_ack_pending", "num_redelivered")} | {
		"num_pending": info.get("follower_pending", info["num_pending"])}


def copies_on(node):
	"""{asset: state} of one server's own copies."""
	found = {}
	for account in page(node, "jsz?acc=A&consumers=1&config=1&natsd=1").get("account_details", []):
		for stream in account.get("stream_detail", []):
			state = stream["state"]
			found[stream["name"]] = {"messages": state["messages"], "last_seq": state["last_seq"],
			                         "first_seq": state["last_seq"] and state["first_seq"]} | {
				key: stream["config"].get(key) for key in CONFIGURED}
			found |= {f"{stream['name']}.{c['name']}": progress(c) for c in stream.get("consumer_detail", [])}
	return found


class Requests:
	"""Each method is a step, and returns what the client sees of it."""

	def begin(self, replicas):
		self.replicas = replicas
		self.configs, self.layouts, self.held = {}, collections.defaultdict(dict), collections.defaultdict(list)
		self.copied_after = 0  # in S: earlier messages may be older than the present source of Q

	def end(self):
		self.resume()
		for name in reversed(self.configs):
			if "." not in name:
				self.js.api("STREAM.DELETE." + name)

	def sync_deliveries(self):
		"""A server that is killed as a whole takes back deliveries that are not synced yet.  Consumer info syncs them."""
		for name in self.configs:
			if "." in name:
				self.js.api("CONSUMER.INFO." + name)

	def stream(self, name, changes):
		before = self.configs.get(name)
		if before is None and not {"subjects", "mirror"} & set(changes):
			return None
		config = (before or {}) | changes
		reply = self.js.ask(f"STREAM.{'UPDATE' if before else 'CREATE'}.{name}",
		                    {"name": name, "num_replicas": self.replicas or 1} | config | self.layouts[name])
		if not code(reply):
			self.configs[name] = config
			if "S" in self.configs and config.get("sources") != (before or {}).get("sources"):
				self.copied_after = self.js.state()["last_seq"]
			self.await_origin(name)
		return outcome(reply)

	def await_origin(self, name):
		def is_connected():
			info = self.js.api("STREAM.INFO." + name)
			return all(origin["active"] >= 0 for origin in info.get("sources") or [info["mirror"]])
		if "S" in self.configs and {"sources", "mirror"} & set(self.configs[name]):
			eventually(is_connected, f"the origin of {name}")

	def publish(self, subject, text, headers=None):
		if subject[0].upper() not in self.configs:
			return None
		return outcome(self.js.publish(subject, text, {"Nats-Msg-Id": text} if headers is None else headers))

	def last(self, subject, stream=None):
		return self.js.ask("STREAM.MSG.GET." + (stream or subject[0].upper()), {"last_by_subj": subject}).get("message")

	def put(self, subject, text, error):
		revision = (self.last(subject) or {}).get("seq", 0)
		return self.publish(subject, text, {"Nats-Expected-Last-Subject-Sequence": revision + error})

	def repeat(self, subject):
		"""Only a message that is still stored: the ids of others are not part of backups."""
		message = self.last(subject)
		if not message or b"Nats-Msg-Id" not in base64.b64decode(message.get("hdrs", "")):
			return None
		return self.publish(subject, base64.b64decode(message["data"]).decode())

	def batch(self, prefix, text):
		if prefix.upper() not in self.configs:
			return None
		self.js.request(prefix + ".a", text, in_batch(text, 1))
		return self.publish(prefix + ".b", text, in_batch(text, 2, "1"))

	def vanishing(self, subject, text, headers):
		"""Publishes a message that removes itself, and waits for that."""
		result = self.publish(subject, text, headers)
		if isinstance(result, dict):
			eventually(lambda: code(self.js.ask("STREAM.MSG.GET." + subject[0].upper(), {"seq": result["seq"]})),
			           "the end of the message")
		return result

	def schedule(self, text):
		"""Not in an origin, since its copy would race with its removal."""
		return len([name for name in self.configs if "." not in name]) == 1 and self.vanishing(
			"s.plan", text, schedule("@at 2000-01-01T00:00:00Z", "s.a"))

	def expire(self, subject, text):
		"""Likewise, and with a subject of its own."""
		return len([name for name in self.configs if "." not in name]) == 1 and self.vanishing(
			subject + ".brief", text, {"Nats-TTL": "1s"})

	def purge(self, name, request):
		return outcome(self.js.ask("STREAM.PURGE." + name, request))

	def remove(self, name, number):
		seqs = name in self.configs and [seq for seq, *_ in self.read(name)]
		return seqs and outcome(self.js.ask("STREAM.MSG.DELETE." + name, {"seq": seqs[number % len(seqs)], "no_erase": True}))

	def read(self, name):
		return name in self.configs and [(m.seq, m.subject, m.text) for m in self.js.contents(name)]

	def consumer(self, stream, name, changes):
		asset = f"{stream}.{name}"
		config = self.configs.get(asset, {"ack_wait": HOUR}) | changes
		if isinstance(seq := config.get("opt_start_time"), int):
			message = self.js.ask("STREAM.MSG.GET." + stream, {"seq": seq, "next_by_subj": ">"}).get("message", {})
			config["opt_start_time"] = message.get("time", "2000-01-01T00:00:00Z")
		reply = self.js.try_consumer(name, stream, **config, **self.layouts[asset])
		if not code(reply):
			self.configs[asset] = config
		return code(reply) or progress(reply)

	def delete_consumer(self, stream, name):
		for table in self.configs, self.layouts, self.held:
			table.pop(f"{stream}.{name}", None)
		return outcome(self.js.ask(f"CONSUMER.DELETE.{stream}.{name}"))

	def reset(self, stream, name, seq):
		if f"{stream}.{name}" not in self.configs:
			return None
		reply = self.js.ask(f"CONSUMER.RESET.{stream}.{name}", {"seq": seq})
		if not code(reply):
			self.held[f"{stream}.{name}"].clear()
		return outcome(reply)

	def drain(self, stream, name):
		"""Subscribes to a push consumer until it has nothing more to send."""
		def sends_heartbeat():
			while (message := self.js.poll(inbox, seconds(0.3))) and not message.status:
				got.append(message)
			if message and "natsd.order_key" in self.configs[f"{stream}.{name}"].get("metadata", {}):
				return int(message.headers["Nats-Last-Stream"]) >= self.js.state(stream)["last_seq"]  # held messages stay pending
			return message and self.js.progress(name, stream)["num_pending"] == 0
		inbox, got = self.js.listen("pushed." + name), []
		eventually(sends_heartbeat, "a heartbeat behind the last message")
		eventually(sends_heartbeat, "a heartbeat after that was seen")
		inbox.close()
		eventually(lambda: not self.js.progress(name, stream).get("push_bound"), "the end of the subscription")
		return got

	def pull(self, stream, name, batch):
		inbox, first = self.js.begin_pull(lambda m: m.status == "503", batch, name, stream, no_wait=True)
		got = [first]
		while len(got) < batch and not got[-1].status:
			got.append(inbox.next())
		inbox.close()
		return [m for m in got if not m.status]

	def fetch(self, stream, name, batch):
		if (asset := f"{stream}.{name}") not in self.configs:
			return None
		got = self.drain(stream, name) if "deliver_subject" in self.configs[asset] else self.pull(stream, name, batch)
		if self.configs[asset].get("ack_policy") != "none":
			self.held[asset] += got
		return [(m.seq, m.number, m.attempt, m.subject, m.text) for m in got]

	def ack(self, stream, name, number, verb):
		if held := self.held[f"{stream}.{name}"]:
			self.js.ack(held.pop(number % len(held)), verb)

	def nak(self, stream, name, number):
		"""With the next pull: the order of several waiting redeliveries is not replicated."""
		self.ack(stream, name, number, "-NAK")
		return self.fetch(stream, name, 1)

	def work(self, stream, name):
		got = self.fetch(stream, name, 100)
		for _ in got or []:
			self.ack(stream, name, -1, "+ACK")
		return got

	def backup(self, name):
		"""Not of an origin, which would be a new stream to those that copy from it."""
		if name not in self.configs or (name == "S" and {"Q", "M"} & set(self.configs)):
			return
		self.resume()
		consumers = self.js.api("CONSUMER.NAMES." + name)["consumers"]
		request, archive = self.js.backup(name)
		self.js.api("STREAM.DELETE." + name)
		eventually(lambda: not any(name in copies_on(node) for node in self.nodes()), "the deletion")
		self.js.checked(self.js.restore(request, archive))
		becomes(lambda: self.js.api("CONSUMER.NAMES." + name)["consumers"], consumers, what="the restored consumers")
		self.rest()


class Single(Requests):
	"""A server without a cluster.  It ignores the events that need one."""

	def __init__(self, stack):
		self.node = stack.enter_context(Node("single", ACCOUNTS + "jetstream { store_dir: data }", -1, None, None))
		self.node.start()
		self.js = Session(self.node, "A")
		stack.callback(lambda: self.js.close())

	def begin(self, _):
		self.js.close()  # it has answered no ping while other stages played
		self.js = Session(self.node, "A")
		super().begin(0)

	def nodes(self):
		return [self.node]

	def await_copies(self):
		"""Until Q and M have the last message of S that is meant for them."""
		def has_reached(name, wanted):
			info = self.js.api("STREAM.INFO." + name)
			return wanted <= (info["state"]["last_seq"] if name == "M" else info["sources"][0].get("seq", 0))
		for name in {"Q", "M"} & set(self.configs) if "S" in self.configs else ():
			if name == "M" or self.configs[name].get("sources"):
				subject = ">" if name == "M" else self.configs[name]["sources"][0].get("filter_subject", ">")
				wanted = (self.last(subject, "S") or {}).get("seq", 0)
				if name == "M" or wanted > self.copied_after:
					eventually(lambda name=name, wanted=wanted: has_reached(name, wanted), f"the copies in {name}")

	def reconnect(self):
		self.js.close()
		self.node.start()
		self.js = Session(self.node, "A")

	def restart_js(self, _):
		self.node.restart_role("js")

	def crash(self, _):
		self.sync_deliveries()
		self.node.crash()
		self.reconnect()

	def restart(self, _):
		self.node.finish()
		self.reconnect()

	def ignore(self, *_):
		pass

	wipe = elect = scale = scale_consumer = move = pause = stop = resume = rest = ignore


class Attended(Cluster):
	"""Its logs are compacted after a few entries, so that a short absence needs a snapshot."""

	away = None

	def create(self):
		super().create()
		for node in self.servers:
			node.text += "natsd { raft_compact { count: 12 } }\n"
			node.configure(node.text)

	def others(self, *nodes):
		return super().others(self.away, *nodes)


class Replicated(Requests):
	"""Three servers.  An event that would lose data, or has no meaning at present, is left out."""

	def __init__(self, stack):
		self.cluster = stack.enter_context(Attended())
		stack.callback(lambda: self.cluster.away and self.cluster.away.up and self.cluster.away.signal_all(signal.SIGCONT))

	def begin(self, replicas):
		self.cluster.close_sessions()
		super().begin(replicas)

	@property
	def js(self):
		return self.cluster.js

	def nodes(self):
		return self.cluster.others()

	def count(self, asset):
		of_stream = self.layouts[asset[0]].get("num_replicas", self.replicas)
		return self.layouts[asset].get("num_replicas", of_stream)

	def is_redundant(self):
		return all(self.count(asset) == 3 for asset in self.configs)

	def rest(self):
		for asset in self.configs:
			self.cluster.hosts(asset, self.count(asset))
		self.cluster.calm("move")

	def resume(self):
		away, self.cluster.away = self.cluster.away, None
		if away:
			if away.up:
				away.signal_all(signal.SIGCONT)
			self.cluster.recover()
			self.rest()

	def disturb(self, number, *actions):
		self.resume()
		for action in actions:
			action(self.cluster.servers[number])
		self.cluster.close_sessions()
		self.cluster.recover()
		self.rest()

	def restart_js(self, number):
		self.disturb(number, lambda node: node.restart_role("js"))

	def crash(self, number):
		self.resume()
		self.sync_deliveries()
		self.disturb(number, Node.crash)

	def restart(self, number):
		self.disturb(number, Node.finish)

	def wipe(self, number):
		if self.is_redundant():
			self.disturb(number, Node.finish, Node.wipe)

	def leave(self, number, action):
		"""The server first gives up what it leads, since requests to a silent leader are lost."""
		self.resume()
		if self.is_redundant():
			node = self.cluster.servers[number]
			for asset in META, *self.configs:
				if self.cluster.leader(asset) is node:
					self.cluster.elect(self.cluster.others(node)[0], asset)
			action(node)
			self.cluster.away = node

	def pause(self, number):
		self.leave(number, lambda node: node.signal_all(signal.SIGSTOP))

	def stop(self, number):
		self.leave(number, Node.finish)

	def elect(self, asset, follower):
		self.resume()
		if asset in self.configs and self.count(asset) == 3:
			self.cluster.elect(self.cluster.hosts(asset)[follower], asset)

	def lay_out(self, asset, **layout):
		self.resume()
		if asset in self.configs and not self.configs[asset].get("sealed"):
			self.layouts[asset] = layout
			result = self.consumer(*asset.split("."), {}) if "." in asset else self.stream(asset, {})
			if isinstance(result, int):
				raise Failure(f"{layout} for {asset} is refused with {result}")
			self.rest()

	def scale(self, name, replicas):
		for asset in self.configs:
			if asset.startswith(name + ".") and self.layouts[asset]:
				self.lay_out(asset)
		self.lay_out(name, num_replicas=replicas)

	def scale_consumer(self, asset, replicas):
		if self.count(asset[0]) == 3 and self.configs.get(asset[0], {}).get("retention", "limits") == "limits":
			self.lay_out(asset, num_replicas=replicas)

	def move(self, name, number):
		self.scale(name, 1)
		self.lay_out(name, num_replicas=1, placement={"tags": [f"n{number}"]})


def expect_copies(stage, wanted, patience):
	"""Every server's copies come to equal those of the undisturbed server."""
	def differences():
		held = {node: copies_on(node) for node in stage.nodes()}
		missing = set(wanted).difference(*held.values())
		return [f"no server has {asset}" for asset in missing] + [
			f"{asset} on {node}: " + str({key: (value, "instead of", wanted.get(asset, {}).get(key))
			                               for key, value in state.items() if value != wanted.get(asset, {}).get(key)})
			for node, copies in held.items() for asset, state in copies.items() if state != wanted.get(asset)]
	with about("differences from the undisturbed server"):
		becomes(differences, [], patience, every=0.01)
