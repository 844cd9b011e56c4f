"""A JetStream cluster on loopback, of which any node may be a nats-server.

An asset is named "S" (a stream), "S.C" (a consumer) or META.

A calm cluster must answer each request at the first attempt.  Requests are repeated only while the test has disturbed
it, since an election or a lost server may lose them (docs/internals/replication-rules.md).  Nodes and sessions report the faults and
moves that they cause; for any other fault a test calls Node.disturb() or Cluster.disturb().

The harness vouches for each node that the test has not disturbed since recover().  Such nodes never take each other for dead,
however slow the machine is; a disturbed one is judged by natsd's own time limits.
"""

import base64
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import socket
import struct
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import (
	LONG,
	SEED,
	Closed,
	Failure,
	Server,
	Timeout,
	Unmet,
	add,
	becomes,
	before,
	build_dir,
	equal,
	files,
	gone,
	is_peer,
	kill_quietly,
	main,
	need_long,
	seconds,
	topology,
	tree,
	volatile_disk,
	wait_until,
)
from harness.jetstream import JetStream, code
from harness.web import get, health, page, raftz
from harness.wire import QUIET, Client

META = "_meta_"
PATIENCE = 30
LOAD_STORAGES = ("file", "memory") if LONG else ("file",)
ACCOUNTS = """accounts {
	A { users: [{user: A, pass: A}], jetstream: on }
	LIMITED { users: [{user: LIMITED, pass: LIMITED}], jetstream: {max_file: 100000, max_streams: 2, max_consumers: 1} }
	SYS { users: [{user: SYS, pass: SYS}] }
}
system_account: SYS
"""
# How a client notices that its server is stopped or killed.
LOST_SERVER = (OSError, Closed, Timeout, Unmet)
# Requests that change subscriptions, those that may configure other replicas, and those that move a leader.
SUBSCRIBING = re.compile(r"\$JS\.API\.(STREAM\.(CREATE|UPDATE|RESTORE|DELETE)|CONSUMER\.(DURABLE\.)?CREATE)\.")
CONFIGURING = re.compile(r"\$JS\.API\.(?:STREAM\.(?:CREATE|UPDATE)|CONSUMER\.(?:DURABLE\.)?CREATE)\.(.+)")
STEPPING_DOWN = re.compile(r"\$JS\.API\.\w+\.LEADER\.STEPDOWN")
MOVING = re.compile(r"\$JS\.API\.(\w+\.PEER|SERVER|ACCOUNT\.STREAM|STREAM\.CANCEL_MOVE)\.|\$JS\.SNAPSHOT\.RESTORE\.|\$NRG\.")
chance = random.Random(SEED)


def eventually(predicate, what):
	return wait_until(predicate, what, PATIENCE, every=0.03)


def verb_for(asset, verb):
	return f"META.{verb}" if asset == META else f"{'CONSUMER' if '.' in asset else 'STREAM'}.{verb}.{asset}"


def is_unserved(m):
	"""There is no responder, or no leader."""
	return m.status == "503" or '"err_code":10008' in m.text


class Session(JetStream):
	"""In a cluster a request may get several replies or none, so each has a reply subject of its own."""

	chunk_size = 1 << 16

	def __init__(self, server, user=None):
		self.cluster = getattr(server, "cluster", None)
		super().__init__(server, user)

	def open(self):
		super().open()
		self.prefix, self.numbers = self.replies.subject, itertools.count()
		self.replies = self.listen(self.prefix + ".*")

	def post(self, subject, body="", headers=None, reply=None):
		if self.cluster:
			self.cluster.notice(self.user, subject, body)
		super().post(subject, body, headers, reply)

	def msg(self, timeout=None):
		if not self.has_message(time.monotonic() + seconds(PATIENCE)):
			raise Timeout("no message")
		return super().msg(timeout)

	def send_request(self, subject, body="", headers=None):
		"""Returns a function that waits so many seconds for the first reply, and gives that or None."""
		def wait(timeout):
			while (m := self.poll(self.replies, timeout)) and m.subject != reply:
				pass
			return m
		reply = f"{self.prefix}.{next(self.numbers)}"
		self.post(subject, body, headers, reply)
		return wait

	def attempt(self, subject, body="", headers=None, timeout=1):
		"""The first reply, or None."""
		return self.send_request(subject, body, headers)(timeout)

	def is_excused(self, since):
		return self.cluster is not None and self.cluster.was_disturbed(since)

	def answer(self, what, send, is_refusal, patience):
		"""The reply to send(), which is like send_request().  Only a disturbed cluster is asked again: after a
		refusal, or `patience` seconds without a reply."""
		end = time.monotonic() + seconds(PATIENCE)
		while True:
			since = self.cluster and self.cluster.calm_since
			wait = send()
			while (m := wait(patience)) is None and not self.is_excused(since):
				if self.cluster and time.monotonic() > end:
					self.cluster.check_elections(self.user, what)
				before(end, f"no reply to {what}")
			if m and not is_refusal(m):
				return m
			if not self.is_excused(since):
				if self.cluster:
					self.cluster.check_elections(self.user, what)
				raise Failure(f"a calm cluster refuses {what}: {m.status} {m.text}")
			before(end, f"no answer to {what}; at last {m and (m.status, m.text)}")
			if m is None and patience > 1:
				print(f"# no reply to {what}")
			time.sleep(0.03)

	def request(self, subject, body="", headers=None):
		"""The reply is neither 503 nor error 10008; attempt() gives those."""
		reads = ".INFO" in subject or ".GET." in subject
		m = self.answer(subject, lambda: self.send_request(subject, body, headers), is_unserved, 1 if reads else seconds(6))
		if self.cluster and SUBSCRIBING.match(subject):
			self.cluster.await_routes(self)
		return m

	def round_trip(self):
		if self.cluster:
			self.cluster.await_routes(self)
		super().round_trip()

	def try_stream(self, name="S", verb="CREATE", **config):
		return super().try_stream(name, verb, **{"num_replicas": 3} | config)

	def fill(self, count, subject="s.a", first=0, size=0):
		self.store(subject.format(first), body=str(first).ljust(size))
		acks = self.listen()
		for n in range(first + 1, first + count):
			self.pub(subject.format(n), str(n).ljust(size), acks.subject)
		for ack in acks.take(count - 1):
			self.checked(ack.json)

	def messages(self, stream="S"):
		"""{sequence: stored message}, as the leader has them."""
		state, found, subject = self.state(stream), {}, "$JS.API.STREAM.MSG.GET." + stream
		inbox = self.listen(f"_INBOX.{os.urandom(6).hex()}.*")
		wanted = range(max(1, state["first_seq"]), state["last_seq"] + 1)
		for at in range(0, len(wanted), 200):
			window, since, replies = wanted[at:at + 200], self.cluster and self.cluster.calm_since, {}
			for seq in window:
				self.post(subject, {"seq": seq}, reply=inbox.subject[:-1] + str(seq))
			for _ in window:
				if not (m := self.poll(inbox, 1) if self.is_excused(since) else inbox.next()):
					break
				replies[int(m.subject.rsplit(".", 1)[1])] = m
			for seq in window:
				m = replies.get(seq)
				if self.is_excused(since) and (m is None or is_unserved(m)):
					m = self.request(subject, {"seq": seq})
				if code(m.json) != 10037:
					found[seq] = self.checked(m.json)["message"]
		return found

	def begin_pull(self, is_refusal, batch, name, stream, **more):
		"""The inbox of a pull request that is served, and its first message."""
		def send():
			nonlocal inbox
			inbox = self.pull(batch, name, stream, **more)
			return lambda timeout: self.poll(inbox, timeout)
		inbox = None
		first = self.answer(f"a pull from {stream}.{name}", send, is_refusal, seconds(6))
		return inbox, first

	def fetch(self, batch=1, name="C", stream="S"):
		inbox, first = self.begin_pull(lambda m: m.status, batch, name, stream)
		return [first, *inbox.take(batch - 1)]

	def restore(self, request, archive):
		"""The last request is not repeated: its reply may wait for consumers to gain their replicas."""
		reply = self.attempt(self.upload(request, archive), timeout=seconds(PATIENCE))
		if reply is None:
			raise Timeout("no reply to the end of the restore")
		return reply.json

	def group(self, asset="S"):
		return self.ask(verb_for(asset, "INFO")).get("cluster", {})


def text_of(message):
	return base64.b64decode(message.get("data", "")).decode()


def entry_items(entry):
	"""(type, bytes) of each item in an append of the Raft protocol."""
	at = 42
	for _ in range(struct.unpack_from("<H", entry, 40)[0]):
		length, kind = struct.unpack_from("<IB", entry, at)
		yield kind, entry[at + 5:at + 4 + length]
		at += 4 + length


def next_item(inbox, op):
	"""The body of the next item with that operation that is appended to a log."""
	def find():
		for m in iter(lambda: inbox.js.poll(inbox, 1), None):
			for kind, item in entry_items(m.payload):
				if kind == 0 and item[0] == op:
					return item[1:]
		return None
	return eventually(find, f"an item with operation {op}")


@contextlib.contextmanager
def frozen(node, role):
	"""One program stands still.  Yields a function that ends this early."""
	pid = node.signal_role(role, signal.SIGSTOP)
	with contextlib.ExitStack() as stack:
		stack.callback(kill_quietly, pid, signal.SIGCONT)
		yield stack.close


class Node(Server):
	cluster = None

	def __init__(self, name, config, port, binary, relay):
		self.name, self.text, self.relay, self.id, self.disk = name, config, relay, None, None
		super().__init__(config, workers=1, port=port, http=True, binary=binary, start=False)
		self.data, self.kills = Path(self.dir, "data"), 0

	def __repr__(self):
		return self.name

	@property
	def up(self):
		return self.process is not None and self.process.poll() is None

	def wait_ready(self):
		super().wait_ready()
		self.id = page(self, "varz")["server_id"]

	def report(self):
		return f"==== {self.name}\n{super().report()}"

	def disturb(self):
		if self.cluster:
			self.cluster.disturb(nodes=[self])

	def start(self, wait=True):
		self.disturb()
		super().start(wait)

	def stop(self, timeout=20):
		self.disturb()
		return super().stop(timeout)

	def kill(self):
		self.disturb()
		super().kill()

	def signal(self, sig):
		"""A reload counts too: those of the tests cut routes, or take JetStream away."""
		self.disturb()
		super().signal(sig)

	def signal_role(self, role, number):
		self.disturb()
		return super().signal_role(role, number)

	def signal_all(self, number):
		self.disturb()
		for pid in (pids := tree(self.pid)):
			kill_quietly(pid, number)
		return pids

	def crash(self, alone=False):
		"""alone: only the supervisor is killed."""
		pids = tree(self.pid) if alone else self.signal_all(signal.SIGKILL)
		self.kill()
		wait_until(lambda: all(map(gone, pids)), "the end of all processes")

	def kill_role(self, role):
		self.kills += 1
		self.role(role, other_than=self.signal_role(role, signal.SIGKILL))

	def stall_disk(self, how):
		self.disturb()
		self.disk.set_stalled(how)

	def wipe(self):
		shutil.rmtree(self.data)
		if self.disk:
			self.disk.reset()

	def replace(self, binary, wipe=True):
		"""By a server of another kind with the same name."""
		self.finish()
		if wipe:
			self.wipe()
		self.binary, self.peer = binary, is_peer(binary)
		self.workers = None if self.peer else 1
		self.configure(self.text)

	def damage(self, pattern, text):
		"""Flips a bit wherever the text stands in these files.  Returns how often."""
		count = 0
		for path in files.matching(self.data, pattern):
			with contextlib.suppress(FileNotFoundError), path.open("r+b") as file:  # of a stream that is being deleted
				content, at = file.read(), -1
				while (at := content.find(text, at + 1)) >= 0:
					count += os.pwrite(file.fileno(), bytes([text[0] ^ 1]), at)
		return count

	def health(self):
		report = health(self)
		return report.get("error", report["status"])

	def meta(self):
		return page(self, "jsz").get("meta_cluster", {})

	def terms(self):
		return {name: group["term"] for account in ("SYS", "A")
		        for name, group in raftz(self, f"acc={account}")[account].items()}

	def copy_of(self, asset="S"):
		"""The state of this server's own replica, or None."""
		name, _, consumer = asset.partition(".")
		accounts = page(self, "jsz?acc=A&consumers=1").get("account_details", [])
		stream = next((s for a in accounts for s in a.get("stream_detail", []) if s["name"] == name), None)
		if not stream or not consumer:
			return stream and {key: stream["state"][key] for key in ("messages", "bytes", "first_seq", "last_seq")}
		return next(({"delivered": c["delivered"]["stream_seq"], "pending": c["num_ack_pending"]}
		             for c in stream.get("consumer_detail", []) if c["name"] == consumer), None)


class Vouched:
	"""The list of natsd-raft/group/vouch.h."""

	def __init__(self, file):
		self.file, self.nodes, self.lock = file, set(), threading.Lock()
		os.fchmod(file.fileno(), 0o644)

	def change(self, add=(), remove=()):
		with self.lock:
			if (nodes := self.nodes.union(add).difference(remove)) != self.nodes:
				self.nodes = nodes
				os.pwrite(self.file.fileno(), "".join(f"\n{node.name}\n" for node in nodes).encode() + bytes(1), 0)


class Cluster(topology.Cluster):
	"""Node i is called n<i>, and has the tags n<i> and zone:<i modulo 3>."""

	accounts = ACCOUNTS

	def __init__(self, size=3, binaries=None, relayed=False, volatile=False, jetstream=""):
		super().__init__(relayed=relayed)
		self.binaries, self.volatile, self.jetstream = binaries or [None] * size, volatile, jetstream
		self.sessions, self.admins = [], {}
		self.calm_since, self.disturbances, self.layouts, self.calm_terms = None, {"fault"}, {}, {}
		self.probes, self.probing = {}, threading.Lock()
		self.vouched = Vouched(self.enter_context(tempfile.NamedTemporaryFile(prefix="natsd-vouched-")))  # noqa: SIM115

	def __enter__(self):
		with contextlib.ExitStack() as on_failure:
			on_failure.push(self)
			self.create()
			self.recover()
			on_failure.pop_all()
		return self

	def reserve_port(self):
		"""No other program gets it while its server is down."""
		reservation = self.enter_context(socket.socket())
		reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
		reservation.bind(("127.0.0.1", 0))
		return reservation.getsockname()[1]

	def create(self):
		own = self.volatile and volatile_disk.install(build_dir(), self.enter_context(tempfile.TemporaryDirectory()))
		ports = [self.reserve_port() for _ in self.binaries]
		relays = [self.relayed and self.enter_context(contextlib.closing(self.make_relay())) for _ in ports]
		addresses = [f"127.0.0.1:{relay.port if relay else port}" for relay, port in zip(relays, ports)]
		for i, binary in enumerate(self.binaries):
			config = f"""{self.accounts}server_name: n{i}, server_tags: [n{i}, "zone:{i % 3}"]
				jetstream {{ store_dir: data, max_file_store: 1GB, max_memory_store: 256MB\n{self.jetstream} }}
				cluster {{ name: c, listen: "127.0.0.1:{ports[i]}", advertise: "{addresses[i]}", pool_size: 1
					routes: {json.dumps(["nats://" + address for address in addresses])} }}\n"""
			node = self.enter_context(Node(f"n{i}", config, self.reserve_port(), binary or own, relays[i]))
			if self.relayed:
				node.relay.target = ports[i]
			if self.volatile:
				node.disk = volatile_disk.VolatileDisk(node.dir)
			self.servers.append(node)
		self.push(self.finish)

	def finish(self, failure, *_):
		self.close_sessions()
		if failure is None:
			with ThreadPoolExecutor() as pool:
				list(pool.map(Node.finish, self.servers))

	def close_sessions(self):
		self.admins.clear()
		self.close_probes()
		while self.sessions:
			self.sessions.pop().close()

	# ---- disturbances ----

	def disturb(self, kind="fault", nodes=()):
		"""From now on requests may be lost.  A "fault" strikes these nodes or all, and lasts until recover().  A "move"
		lasts until the case ends."""
		self.disturbances.add(kind)
		self.calm_since = None
		if kind == "fault":
			self.use_default_timing(*nodes)

	def use_default_timing(self, *nodes):
		"""Until recover(), these nodes or all count as down when their pulses are late, as they do for users."""
		self.vouched.change(remove=nodes or self.servers)

	def was_disturbed(self, since):
		"""since: an earlier calm_since."""
		return since is None or since != self.calm_since

	def notice(self, user, subject, body):
		if STEPPING_DOWN.match(subject):
			self.disturb("step-down")
		elif MOVING.match(subject):
			self.disturb("move")
		elif isinstance(body, dict) and (found := CONFIGURING.match(subject)):
			config = body.get("config", body)
			layout = isinstance(config, dict) and (config.get("num_replicas"), config.get("placement"))
			if self.layouts.setdefault((user, found[1]), layout) != layout:
				self.disturb("move")
		elif subject.startswith("$JS.API.STREAM.DELETE."):
			self.layouts.pop((user, subject.rsplit(".", 1)[1]), None)

	def calm(self, *kinds):
		"""These disturbances are over.  If they were the last, waits until all leaders can be reached from everywhere.
		The promises are natsd's, so a cluster with a nats-server is never calm."""
		self.disturbances -= set(kinds)
		if self.disturbances or self.calm_since or any(node.peer for node in self.servers):
			return
		becomes(self.leaderless, set(), PATIENCE)
		self.close_probes()
		for js in {js.user: js for js in (self.js, *self.sessions) if js.cluster}.values():
			self.exchange_fresh_marks(js)
		self.calm_terms = {name: group["term"] for name, group in self.raft_groups("A")}
		self.calm_since = None if self.disturbances else time.monotonic()

	def leaderless(self):
		"""A server names itself as a leader only once it has subscribed."""
		assets, led = {META}, set()
		for node in self.others():
			if (answer := get(node, "jsz?accounts=1&consumers=1")).status != 200:
				return {f"{node}: {answer.body}"}
			report = answer.json()
			copies = [(META, report.get("meta_cluster", {}))]
			for account in report.get("account_details", []):
				for s in account.get("stream_detail", []):
					copies.append(((account["id"], s["name"]), s.get("cluster", {})))
					copies += [((account["id"], s["name"], c["name"]), c.get("cluster", {}))
					           for c in s.get("consumer_detail", [])]
			assets |= {asset for asset, _ in copies}
			led |= {asset for asset, group in copies if group.get("leader") == node.name}
		return assets - led

	def await_routes(self, js):
		"""Replies of the API travel in the system account, which has routes of its own.  So a reply can overtake
		what was sent before it in the client's account: the subscriptions of a new stream or consumer, and events."""
		if self.calm_since:
			self.exchange_fresh_marks(js)

	def exchange_fresh_marks(self, js):
		with self.probing:
			if js.user not in self.probes:
				self.probes[js.user] = [Client(node, {**QUIET, **js.credentials()}, PATIENCE) for node in self.others()]
			self.exchange_marks(self.probes[js.user], every=0.001)

	def close_probes(self):
		with self.probing:
			while self.probes:
				for probe in self.probes.popitem()[1]:
					probe.close()

	def raft_groups(self, account):
		return [pair for node in self.others() for query in ("", f"acc={account}")
		        for groups in raftz(node, query).values() for pair in groups.items()]

	def check_elections(self, account, what):
		"""Names the cause, if an election has cost a request to a calm cluster its answer."""
		if names := {name for name, group in self.raft_groups(account)
		             if group["term"] > self.calm_terms.get(name, 1) or not group.get("leader")}:
			raise Failure(f"no answer to {what}, beside an election of {', '.join(sorted(names))} that the test did not ask for")

	# ---- nodes and clients ----

	def split(self, some):
		self.disturb()
		return super().split(some)

	def others(self, *nodes):
		"""Those that run."""
		return [node for node in self.servers if node.up and node not in nodes]

	def named(self, name):
		return next((node for node in self.servers if node.name == name), None)

	def connect(self, node=None, user="A"):
		self.sessions.append(Session(node or chance.choice(self.others()), user))
		return self.sessions[-1]

	def admin(self, user):
		node = self.others()[0]
		key = (user, node.pid, node.kills)
		if key not in self.admins:
			self.admins[key] = self.connect(node, user)
		return self.admins[key]

	@property
	def js(self):
		return self.admin("A")

	@property
	def system(self):
		return self.admin("SYS")

	def watch(self, subject, user="A", on=None):
		"""An inbox whose interest has reached all servers."""
		inbox = self.connect(on, user).listen(subject)
		mark = inbox.js.listen()
		for node in self.others():
			with Session(node, user) as js:
				eventually(lambda js=js: js.post(mark.subject, js.server.name) or
				           (m := inbox.js.poll(mark, 0.05)) and m.text == js.server.name, "interest")
		return inbox

	def start(self, *nodes):
		for node in nodes:
			for stale in Path(node.dir).glob("*.ports"):  # of a killed server, whose pid may come again
				stale.unlink()
			node.cluster, node._env["NATSD_TEST_VOUCHED"] = self, self.vouched.file.name
			node.start(wait=False)
		for node in nodes:
			node.wait_ready()

	def await_online(self, node):
		"""A restarted server can serve before the meta leader has its first report, and counts it as online."""
		def is_online():
			meta = self.group(META)
			return node.name in (meta.get("leader"), *(r["name"] for r in meta.get("replicas", []) if not r.get("offline")))
		eventually(is_online, f"the meta leader to see {node}")

	def is_linked(self, node):
		return page(node, "routez")["num_routes"] == 2 * (len(self.servers) - 1)

	def recover(self):
		"""Until all servers run, and are connected and healthy."""
		self.start(*[node for node in self.servers if not node.up])
		if self.relayed:
			self.heal()
		eventually(lambda: all(map(self.is_linked, self.servers)), "all routes")
		for node in self.servers:
			becomes(node.health, "ok", PATIENCE)
		self.hosts(META, len(self.servers))
		self.vouched.change(add=self.servers)
		self.calm("fault")

	def cut_power(self, *nodes):
		"""Returns the number of lost writes."""
		for node in nodes:
			node.signal_all(signal.SIGSTOP)
		for node in nodes:
			node.crash()
		return sum(node.disk.lose_unsynced(chance) for node in nodes)

	# ---- assets ----

	def group(self, asset):
		if asset != META:
			return self.js.group(asset)
		return next((meta for node in self.others() if (meta := node.meta()).get("leader") == node.name), {})

	def peek(self, asset):
		"""group(), for those that wait for a leader: empty without an answer."""
		if asset == META:
			return self.group(asset)
		m = self.js.attempt("$JS.API." + verb_for(asset, "INFO"), timeout=seconds(1))
		return m.json.get("cluster", {}) if m and not m.status else {}

	def leader(self, asset="S"):
		return eventually(lambda: (node := self.named(self.peek(asset).get("leader"))) and node.up and node,
		                  f"a leader of {asset}")

	def hosts(self, asset="S", count=3):
		"""Waits until the asset rests on so many current replicas.  The leader comes first."""
		group = {}

		def rests():
			nonlocal group
			group = self.peek(asset)
			followers = group.get("replicas", [])
			nodes = [self.named(name) for name in (group.get("leader"), *(r["name"] for r in followers))]
			return (len(nodes) == count and all(nodes) and "desired" not in group and
			        all(r["current"] or not self.named(r["name"]).up for r in followers) and nodes)
		try:
			return eventually(rests, f"{count} replicas of {asset}")
		except Unmet as failure:
			raise Unmet(f"{failure}: {group}") from None

	def elect(self, node, *assets):
		asked = set()

		def must_catch_up(asset):
			"""For that the node needs a leader that is not deposed at once."""
			return asset in asked and f"> {asset}' is not current: stream catching up" in node.health()

		def leads(asset):
			if self.leader(asset) is not node and not must_catch_up(asset):
				asked.add(asset)
				(self.system if asset == META else self.js).attempt(
					"$JS.API." + verb_for(asset, "LEADER.STEPDOWN"), {"placement": {"preferred": node.name}}, timeout=2)
			return self.leader(asset) is node
		for asset in assets or ["S"]:
			eventually(lambda asset=asset: leads(asset), f"{node} as the leader of {asset}")
		self.calm("step-down")

	def change_leader(self, asset="S"):
		self.elect(self.hosts(asset)[1], asset)

	def compact(self, stream):
		"""Passes so many bytes through the stream that its log is replaced by a snapshot."""
		name, subject = self.group(stream)["raft_group"], stream.lower() + ".ballast"

		def log_starts():
			return [raftz(node, "acc=A")["A"][name]["wal"]["first_seq"] for node in self.others()]

		def is_cut():
			self.js.store(subject, body=chance.randbytes(500000).hex())
			self.js.api("STREAM.PURGE." + stream, {"filter": subject})
			return all(now > then + 1 for now, then in zip(log_starts(), earlier))
		earlier = log_starts()
		eventually(is_cut, "a snapshot")

	def agreed_state(self, asset="S", count=3):
		hosts = self.hosts(asset, count)

		def differences():
			states = {node: node.copy_of(asset) for node in hosts}
			return states if any(state != states[hosts[0]] for state in states.values()) else None
		becomes(differences, None, PATIENCE)
		return hosts[0].copy_of(asset)

	def agreed_messages(self, stream="S", count=3):
		"""Each replica is read as the leader, and all must be equal.  {sequence: text}"""
		self.agreed_state(stream, count)
		first, *rest = self.hosts(stream, count)
		wanted = self.js.messages(stream)
		for node in rest:
			self.elect(node, stream)
			found = self.js.messages(stream)
			equal([(found.get(seq), wanted.get(seq)) for seq in found | wanted if found.get(seq) != wanted.get(seq)][:3],
			      [], f"differences between {node} and {first}")
		return {seq: text_of(message) for seq, message in wanted.items()}


class Shared(contextlib.ExitStack):
	"""The cases of a file run on one cluster, which is replaced only after a failure, or when it holds an orphan.

	An orphan outlasts the deletion of its stream, and would block the next case's stream of that name.
	"""

	def __init__(self, kind=Cluster, **options):
		super().__init__()
		self.kind, self.options, self.cluster = kind, options, None

	def play(self, function):
		with self:
			cluster, self.cluster = self.cluster or self.enter_context(self.kind(**self.options)), None
			function(cluster)
			cluster.recover()
			for js in map(cluster.admin, ("A", "LIMITED")):
				for name in js.api("STREAM.NAMES")["streams"] or []:
					js.ask("STREAM.DELETE." + name)
			cluster.layouts.clear()
			cluster.calm("move", "step-down")
			cluster.close_sessions()
			equal([line for node in cluster.servers for line in node.complaints()], [])
			if any("Detected orphaned" in node.log() for node in cluster.servers):
				return
			self.cluster, kept = cluster, self.pop_all()
		self.push(kept)

	def case(self, natsd_only=False, long=False):
		def declare(function):
			def run():
				if long:
					need_long()
				chance.seed(SEED)
				self.play(function)
			add(function.__name__, run, server=False, natsd_only=natsd_only)
			return function
		return declare

	def main(self):
		try:
			main()
		finally:
			self.close()
