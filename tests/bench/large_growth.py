"""The CPU of single requests beside the data of large_data.py, of which they return nothing or a fixed part.

The requests look for needles: the ten subjects S.needle.<n>.cmd, with a message before each round of the fill.
Both sizes run side by side, and take turns with five batches of each kind, one request at a time.  The cost is that of
the cheapest batch, since a checkpoint or a busy machine only adds to it.  Slow kinds get fewer and smaller batches.
"""

import contextlib
import json
import time
from functools import partial

from js_client import API, consumer
from large_data import ROUNDS, STRIDE, Data
from large_site import FAILURES, Site
from server import BenchError

NEEDLES = 10
BATCHES, BATCH = 5, 20
REPEATS = BATCHES * BATCH
BATCH_S, KIND_S = 0.1, 2
SETTLE_S = 3  # for the checkpoint behind the setup
GET, DIRECT = f"{API}.STREAM.MSG.GET.S", f"{API}.DIRECT.GET.S"

# Each takes the number of the repetition.
NEEDLE_FILTERS = {
	"a literal filter": lambda i: [f"S.needle.{i % NEEDLES}.cmd"],
	"a prefix filter": lambda _: ["S.needle.>"],
	"a wildcard filter": lambda i: [f"S.*.{i % NEEDLES}.cmd"],
	"ten wildcard filters": lambda _: [f"S.*.{n}.cmd" for n in range(NEEDLES)],
}
BROAD_FILTERS = {"no filter": lambda _: [], "a wildcard filter for most messages": lambda _: ["S.*.*.v"]}
BROAD_KINDS = {"direct batch of 5, most messages", "multi-last by wildcard"} | {
	f"consumer create, {policy}, a wildcard filter for most messages"
	for policy in ("all", "last", "by_start_sequence", "by_start_time")}


class Kinds:
	"""Each generator yields names with a function that makes one request.  What it does in between is not measured."""

	def __init__(self, data, client):
		self.site = data.site
		self.data = data
		self.client = client
		self.ask = client.ask
		self.middle = data.messages // 2
		self.middle_time = json.loads(self.ask(GET, {"seq": self.middle}))["message"]["time"]

	def some_sequence(self, i):
		return 1 + (i * STRIDE) % self.middle

	def until_end_of_batch(self, request):
		self.client.send([(DIRECT, request)])
		self.client.result()
		while not (header := self.client.receive().header).startswith(b"NATS/1.0 "):
			pass
		if not header.startswith(b"NATS/1.0 204"):
			raise BenchError(f"a batch ended with {header}")

	def streams(self):
		info = f"{API}.STREAM.INFO.S"
		yield "account info", lambda _: self.ask(f"{API}.INFO")
		yield "stream info", lambda _: self.ask(info)
		for name in "a literal filter", "a prefix filter", "a wildcard filter":
			yield f"stream info, {name}", lambda i, f=NEEDLE_FILTERS[name]: self.ask(info, {"subjects_filter": f(i)[0]})
		for verb in "NAMES", "LIST":
			subject, name = f"{API}.STREAM.{verb}", f"stream {verb.lower()}"
			yield f"{name} by subject", lambda _, s=subject: self.ask(s, {"subject": "T0.x"})
			yield f"{name}, the last one", lambda _, s=subject: self.ask(s, {"offset": self.data.streams})

	def reads(self):
		literal, wildcard = NEEDLE_FILTERS["a literal filter"], NEEDLE_FILTERS["a wildcard filter"]
		for name, subject in ("get", GET), ("direct get", DIRECT):
			for what, request in {
				"by sequence": lambda i: {"seq": self.some_sequence(i)},
				"by time": lambda _: {"start_time": self.middle_time},
				"last by subject": lambda i: {"last_by_subj": literal(i)[0]},
				"last by wildcard": lambda i: {"last_by_subj": wildcard(i)[0]},
				"next by subject": lambda i: {"seq": self.some_sequence(i), "next_by_subj": literal(i)[0]},
				"next by wildcard": lambda i: {"seq": self.some_sequence(i), "next_by_subj": wildcard(i)[0]},
			}.items():
				yield f"{name} {what}", lambda i, s=subject, r=request: self.ask(s, r(i))
		for name, request in {
			"direct batch of 5": lambda i: {"seq": self.some_sequence(i), "batch": 5},
			"direct batch of 5, most messages": lambda i: {"seq": self.some_sequence(i), "batch": 5, "next_by_subj": "S.*.*.v"},
			"direct batch of 5 by wildcard": lambda i: {"seq": 1, "batch": 5, "next_by_subj": wildcard(i)[0]},
			"multi-last by prefix": lambda _: {"multi_last": ["S.needle.>"]},
			"multi-last by wildcard": lambda _: {"multi_last": ["S.*.*.cmd"]},
			"multi-last up to a sequence": lambda _: {"multi_last": ["S.needle.>"], "up_to_seq": self.middle},
		}.items():
			yield name, lambda i, r=request: self.until_end_of_batch(r(i))

	def creations(self):
		def create(filters, start, i):
			self.ask(*consumer(f"X{i}", filter_subjects=filters(i), **start))
			created.append(f"X{i}")

		created = []
		for policy, more in {"all": {}, "last": {}, "new": {}, "by_start_sequence": {"opt_start_seq": self.middle},
		                     "by_start_time": {"opt_start_time": self.middle_time}, "last_per_subject": {}}.items():
			for name, filters in (NEEDLE_FILTERS | ({} if policy == "last_per_subject" else BROAD_FILTERS)).items():
				yield f"consumer create, {policy}, {name}", partial(create, filters, {"deliver_policy": policy, **more})
				self.delete(created)
				created.clear()

	def consumers(self):
		names = [f"X{n}" for n in range(REPEATS // ROUNDS)]
		for name, filters in (NEEDLE_FILTERS | BROAD_FILTERS).items():
			self.client.ask_all((consumer(x, filter_subjects=filters(n)) for n, x in enumerate(names)), window=1)
			yield f"pull, {name}", lambda i: self.ask(f"{API}.CONSUMER.MSG.NEXT.S.X{i // ROUNDS}", {"batch": 1})
			yield f"consumer info, {name}", lambda i: self.ask(f"{API}.CONSUMER.INFO.S.X{i % len(names)}")
			self.delete(names)
		self.ask(*consumer("X", filter_subject="S.needle.>"))
		for verb in "NAMES", "LIST":
			yield f"consumer {verb.lower()}, the last one", \
				lambda _, v=verb: self.ask(f"{API}.CONSUMER.{v}.S", {"offset": self.data.consumers + 1})
		self.delete(["X"])

	def delete(self, names):
		self.client.ask_all(((f"{API}.CONSUMER.DELETE.S.{name}", "") for name in names), window=20)

	def pages(self):
		def get(page, _):
			if (status := self.site.nodes[0].get(page)[0]) != 200:
				raise BenchError(f"status {status}")

		for page in ("/healthz", "/healthz?account=A&stream=S", "/varz", "/jsz", "/jsz?accounts=1") + \
		            ("/metrics?jsz=server",) * self.site.kind.natsd:
			yield page, partial(get, page)

	def writes(self):
		def publish(subject, header):
			self.client.send_with_header(subject, header, "x", self.client.inbox)
			self.client.result()

		yield "publish", lambda i: self.ask(f"S.new.{i}.a", "x")
		yield "publish with an id", lambda i: publish(f"S.new.{i}.b", f"Nats-Msg-Id: new-{i}")
		yield "publish with a duplicate id", lambda i: publish(f"S.new.{i}.b", f"Nats-Msg-Id: {i:08x}-01")
		yield "publish with an expected subject sequence", \
			lambda i: publish(f"S.new.{i}.c", "Nats-Expected-Last-Subject-Sequence: 0")
		purge = f"{API}.STREAM.PURGE.S"
		yield "purge one subject", lambda i: self.ask(purge, {"filter": f"S.old.{i}.a"})
		yield "purge by wildcard", lambda i: self.ask(purge, {"filter": f"S.*.{i}.wild"})


def costs_us(sites, requests):
	"""Of one kind of request, on each site."""
	batches = [[] for _ in sites]
	end = time.monotonic() + KIND_S
	for site in sites:
		site.find_processes()
	for first in range(0, REPEATS, BATCH):
		for site, request, costs in zip(sites, requests, batches):
			done, batch_end, before = 0, time.monotonic() + BATCH_S, site.cpu_ns()
			while done < BATCH and (done == 0 or time.monotonic() < batch_end):
				request(first + done)
				done += 1
			costs.append((site.cpu_ns() - before) / done / 1e3)
		if time.monotonic() > end:
			break
	return [min(costs) for costs in batches]


def load(site, divisor):
	data = Data(site, divisor)

	def publish(subjects):
		with site.client() as client:
			client.ask_all((subject, "x") for subject in subjects)

	publish(f"S.old.{i}.{last}" for i in range(REPEATS) for last in ("a", "wild"))
	data.fill(lambda: publish(f"S.needle.{n}.cmd" for n in range(NEEDLES)))
	data.create_consumers()
	data.create_streams()
	return data


def measure_broad(kind, servers, divisor):
	"""The CPU of each of BROAD_KINDS."""
	with Site(kind, servers) as site:
		data = load(site, divisor)
		time.sleep(SETTLE_S)
		with site.client() as client:
			kinds = Kinds(data, client)
			return {name: costs_us([site], [request])[0]
			        for group in (kinds.reads(), kinds.creations()) for name, request in group if name in BROAD_KINDS}


def measure(kind, servers, divisors, table):
	"""Yields each kind of request with its CPU at each size.  A failure has None, and ends its group of kinds."""
	with contextlib.ExitStack() as stack:
		sites = [stack.enter_context(Site(kind, servers)) for _ in divisors]
		loaded = [load(site, divisor) for site, divisor in zip(sites, divisors)]
		time.sleep(SETTLE_S)
		for group in Kinds.streams, Kinds.reads, Kinds.creations, Kinds.consumers, Kinds.pages, Kinds.writes:
			name = group.__name__
			try:
				groups = [group(Kinds(data, stack.enter_context(data.site.client()))) for data in loaded]
				for kinds in zip(*groups, strict=True):
					name = kinds[0][0]
					yield name, costs_us(sites, [request for _, request in kinds])
			except FAILURES as e:
				table.note(f"{name} FAILED: {e}")
				yield name, None
		if restarts := sum(site.restarts() for site in sites):
			table.note(f"{restarts} restarts that nobody asked for")
			yield "all requests without a restart", None
		if (turn_ms := sites[-1].longest_turn_ms()) is not None:
			table.note(f"longest turn of natsd-js at the larger size: {turn_ms:.1f} ms")
