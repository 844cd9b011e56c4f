"""The rows of `run large`: one account works on a large stream, and a second one must not notice.

operate  Loads the data of large_data.py, then runs each step of OPERATIONS once, while the second account sends
         requests (large_probe.py).  Its errors count from the first message on, and its p99 over the operations.
         It pauses only from the SIGKILL of all servers until /healthz passes and its stream takes a message.  The CPU
         of that start is counted until /jsz lists every consumer, and includes the second account's requests.
         The longest turn is read from /metrics after each step.  nats-server keeps its default of not syncing,
         and has no process to restart, so that step only scrapes its pages.
growth   The CPU of single requests (large_growth.py), at a tenth of the size and at the size; natsd only.
broad    The CPU of those requests whose wildcard has to visit nearly all subjects, beside nats-server.
limits   The CPU of lowering max_msgs on a million messages, with the upkeep of the next seconds.
busy     Like operate, at no more than a tenth of the full size, beside eight busy loops; natsd only.

With three servers every stream has three replicas, and CPU is the sum of all three.  A step that fails is
reported, and the run goes on.
"""

import contextlib
import itertools
import json
import math
import subprocess
import time
from collections import Counter, namedtuple

import large_growth
from js_client import API, stream
from large_data import PAYLOAD, STRIDE, Data, Publisher
from large_probe import PROBES, Bystander
from large_site import FAILURES, Site, until
from replicated import insist
from server import BenchError

DIVISORS = {"full": 1, "tenth": 10, "hundredth": 100}
TURN_MAX_MS = 20
GROWTH_MAX = 2.5
BUSY_LOOPS = 8
LIMITED_MESSAGES = 1_000_000
FULL_JSZ = "/jsz?consumers=1"
PAGES = (FULL_JSZ, "/jsz", "/jsz?consumers=1&config=1&raft=1", "/healthz", "/healthz?details=1", "/", "/varz",
         "/connz?subs=1", "/subsz?subs=1", "/accountz?acc=A", "/accstatz", "/routez?subs=1", "/gatewayz", "/leafz",
         "/ipqueuesz", "/debug/vars")

Step = namedtuple("Step", "name begin end cpu_s turn_ms failure")


def p99_ms(samples):
	times = sorted(sample.seconds for sample in samples)
	return times[math.ceil(0.99 * len(times)) - 1] * 1e3 if times else None


def scrape(run):
	site = run.site
	pages = ("/metrics",) * site.kind.natsd + PAGES + ("/raftz",) * (len(site.nodes) > 1)
	failed = [f"{page}: status {status}" for node in site.nodes for page in pages if (status := node.get(page)[0]) != 200]
	if failed:
		raise BenchError(", ".join(failed))


def restart_js(run):
	if run.site.kind.natsd:
		for node in run.site.nodes:
			node.restart_js()
	scrape(run)


def kill_and_start(run):
	def lists_everything(node):
		status, body = node.get(FULL_JSZ)
		accounts = json.loads(body).get("account_details", []) if status == 200 else []
		streams = [s for account in accounts if account["name"] == "A" for s in account.get("stream_detail", [])]
		consumers = sum(len(s.get("consumer_detail", [])) for s in streams)
		return (len(streams), consumers) == (run.data.streams + 1, run.data.consumers + 1)

	run.bystander.stop()
	run.site.kill_and_start()
	run.bystander.start()
	for node in run.site.nodes:
		until(f"a complete {FULL_JSZ}", lists_everything, node)
	run.start_cpu_s = run.site.cpu_ns() / 1e9
	run.data.check_count()


def list_all(run):
	with run.site.client() as client:
		for verb, member in (("STREAM.NAMES", "streams"), ("STREAM.LIST", "streams"),
		                     ("CONSUMER.NAMES.S", "consumers"), ("CONSUMER.LIST.S", "consumers")):
			offset, total = 0, 1
			while offset < total:
				page = json.loads(client.ask(f"{API}.{verb}", {"offset": offset}))
				if not page[member] or page.get("missing"):
					raise BenchError(f"{verb} is incomplete at offset {offset}")
				offset, total = offset + len(page[member]), page["total"]
		for subjects in "S.*.1.v", "S.1.>", ">":
			client.ask(f"{API}.STREAM.INFO.S", {"subjects_filter": subjects})


def pull(run):
	with run.site.client() as client:
		for name in run.data.filters():
			client.send([(f"{API}.CONSUMER.MSG.NEXT.S.{name}", {"batch": 10})])
			for _ in range(10):
				client.result()


def back_up(run):
	with run.site.client() as client, run.site.client() as reader:
		reader.ask(reader.inbox)
		client.ask(f"{API}.STREAM.SNAPSHOT.S", {"deliver_subject": reader.inbox})
		while (chunk := reader.receive()).payload:
			if chunk.reply:
				reader.send([(chunk.reply, "")], with_reply=False)
		if chunk.header and not chunk.header.startswith(b"NATS/1.0 204"):
			raise BenchError(f"the backup ended with {chunk.header}")


def purge(run):
	with run.site.client() as client:
		for request in {"filter": "S.*.1.v"}, {"filter": "S.1.>"}, {"seq": run.data.messages // 2}, "":
			client.ask(f"{API}.STREAM.PURGE.S", request)


SETUP = {"fill": lambda run: run.data.fill(), "create consumers": lambda run: run.data.create_consumers(),
         "create streams": lambda run: run.data.create_streams()}
OPERATIONS = {"scrape": scrape, "pull": pull, "restart natsd-js and scrape": restart_js,
              "kill and start": kill_and_start, "scrape again": scrape, "list": list_all, "back up": back_up,
              "purge": purge, "scrape after the purge": scrape}


class Run:
	"""All steps on one kind of server, and their figures."""

	def __init__(self, kind, servers, divisor, table):
		self.steps = []
		self.start_cpu_s = None
		with Site(kind, servers) as self.site:
			self.data = Data(self.site, divisor)
			with Bystander(self.site) as self.bystander:
				for name, action in (SETUP | OPERATIONS).items():
					self.step(name, action)
			self.restarts = self.site.restarts()
		self.samples = self.bystander.samples
		self.errors = Counter(f"{s.probe}: {s.error}" for s in self.samples if s.error)
		self.failures = sum(step.failure is not None for step in self.steps)
		self.turn_ms = max((step.turn_ms for step in self.steps if step.turn_ms is not None), default=None)
		self.describe(kind.name, table)

	def step(self, name, action):
		begin, before, failure = time.monotonic(), self.site.lifetime_cpu_ns(), None
		try:
			action(self)
		except FAILURES as e:
			failure = " ".join(str(e).split())[:300] or repr(e)
		end, cpu_s = time.monotonic(), (self.site.lifetime_cpu_ns() - before) / 1e9
		self.steps.append(Step(name, begin, end, cpu_s, self.site.longest_turn_ms(), failure))

	def sent(self, probe, begin, end=math.inf):
		return [s for s in self.samples if s.probe == probe and begin <= s.sent < end]

	def p99_ms(self, probe):
		return p99_ms(self.sent(probe, self.steps[len(SETUP)].begin))

	def describe(self, name, table):
		for step in self.steps:
			parts = [f"{step.end - step.begin:.2f} s, CPU {step.cpu_s:.2f} s"]
			if step.turn_ms is not None:
				parts.append(f"longest turn of this natsd-js {step.turn_ms:.1f} ms")
			for probe in PROBES:
				if samples := self.sent(probe, step.begin, step.end):
					parts.append(f"{probe} p99 {p99_ms(samples):.1f} ms, "
					             f"{sum(s.error is not None for s in samples)} errors in {len(samples)}")
			if step.failure:
				parts.append("FAILED: " + step.failure)
			table.note(f"{name}, {step.name}: {'; '.join(parts)}")
		for error, count in self.errors.most_common(5):
			table.note(f"{name}, second account: {count} times {error}")


def lowering_ms(kind, servers, messages, subjects, limit):
	with Site(kind, servers) as site:
		create, config = stream("S", "file", num_replicas=servers)
		with site.client() as client:
			insist(client, create, config)
		with site.client() as client:
			heads = [f"PUB S.{n * STRIDE % subjects} {client.inbox} {len(PAYLOAD)}\r\n".encode() for n in range(messages)]
			Publisher(client).send(heads, PAYLOAD + b"\r\n")
		time.sleep(large_growth.SETTLE_S)
		with site.client() as client:
			before = site.cpu_ns()
			client.ask(f"{API}.STREAM.UPDATE.S", config | {"max_msgs": limit})
			until("the limit", lambda: json.loads(client.ask(f"{API}.STREAM.INFO.S"))["state"]["messages"] == limit)
			time.sleep(large_growth.SETTLE_S)
			return (site.cpu_ns() - before) / 1e6


@contextlib.contextmanager
def busy_loops():
	"""Each has its own session, like a server, since Linux may share the CPU by session.  They end with this process."""
	with contextlib.ExitStack() as stack:
		for _ in range(BUSY_LOOPS):
			loop = subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"], start_new_session=True)
			stack.enter_context(loop)
			stack.callback(loop.kill)
		yield


class Large:
	def __init__(self, bench, size, servers):
		self.kinds = bench.kinds
		self.table = bench.table
		self.divisor = DIVISORS[size]
		self.servers = servers

	def rows(self):
		return {name: lambda row=row: [row(n) for n in self.servers]
		        for name, row in (("operate", self.operate), ("growth", self.growth), ("broad", self.broad),
		                          ("limits", self.limits), ("busy", self.busy))}

	def begin(self, what, servers, divisor):
		"""Announces a run, and returns the start of its rows' names."""
		label = f"{'one server' if servers == 1 else 'three servers'}, {what}"
		self.table.note(f"{label}: {Data.describe(divisor)}")
		return label

	def row(self, name, form, natsd, peer, need, good):
		"""good(natsd, peer) is asked only if natsd has a figure; a missing figure never passes."""
		if natsd is None:
			self.table.row(name, "%s", "not available", None, need, False)
		else:
			self.table.row(name, form, natsd, peer, need, good(natsd, peer))

	def operate(self, servers):
		label = self.begin("operate", servers, self.divisor)
		runs = [Run(kind, servers, self.divisor, self.table) for kind in self.kinds]

		def compare(name, form, figure, need, good):
			self.row(f"{label}: {name}", form, figure(runs[0]), figure(runs[1]) if runs[1:] else None, need, good)

		for name, figure in (("steps that failed", lambda run: run.failures),
		                     ("restarts that nobody asked for", lambda run: run.restarts),
		                     ("errors for the second account", lambda run: run.errors.total())):
			compare(name, "%d", figure, "0", lambda natsd, _: natsd == 0)
		compare("longest turn of natsd-js, CPU ms", "%.1f", lambda run: run.turn_ms,
		        f"<={TURN_MAX_MS}", lambda natsd, _: natsd <= TURN_MAX_MS)
		for probe in PROBES:
			compare(f"second account, {probe} p99 ms", "%.2f", lambda run, probe=probe: run.p99_ms(probe),
			        "ratio<1", lambda natsd, peer: peer and natsd < peer)
		compare(f"start and first {FULL_JSZ}, CPU s", "%.2f", lambda run: run.start_cpu_s,
		        "ratio<=1", lambda natsd, peer: peer and natsd <= peer)

	def growth(self, servers):
		label = self.begin("growth", servers, self.divisor)
		for name, costs in large_growth.measure(self.kinds[0], servers, (10 * self.divisor, self.divisor), self.table):
			figures = f" ({costs[0]:.0f} to {costs[1]:.0f} us)" if costs else ""
			self.row(f"{label}: {name}{figures}", "%.2f", costs and costs[1] / costs[0], None,
			         f"<={GROWTH_MAX}", lambda factor, _: factor <= GROWTH_MAX)

	def cpu_row(self, name, natsd, peer=None):
		self.table.row(f"{name}, CPU ms", "%.1f", natsd, peer, "ratio<=1", peer and natsd <= peer)

	def broad(self, servers):
		label = self.begin("broad", servers, self.divisor)
		costs = [large_growth.measure_broad(kind, servers, self.divisor) for kind in self.kinds]
		for name in costs[0]:
			self.cpu_row(f"{label}: {name}", *(us[name] / 1e3 for us in costs))

	def limits(self, servers):
		messages = LIMITED_MESSAGES // self.divisor
		for subjects, limit in itertools.product((1, messages), (1000, messages // 2)):
			self.cpu_row(f"R{servers}, lowering max_msgs from {messages:,} to {limit:,} on {subjects:,} subjects",
			             *(lowering_ms(kind, servers, messages, subjects, limit) for kind in self.kinds))

	def busy(self, servers):
		divisor = max(self.divisor, DIVISORS["tenth"])
		label = self.begin(f"beside {BUSY_LOOPS} busy loops", servers, divisor)
		with busy_loops():
			run = Run(self.kinds[0], servers, divisor, self.table)
		for name, count in ("steps that failed", run.failures), ("restarts that nobody asked for", run.restarts):
			self.table.row(f"{label}: {name}", "%d", count, None, "0", count == 0)
