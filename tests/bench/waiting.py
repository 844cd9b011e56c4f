"""The rows of `tests/bench/run waiting`: what polling before a sleep gains, and what it costs.

Each row measures natsd, natsd with `busy_poll: false` (called sleeping), and nats-server, in turns.
Rates are compared with nats-server's, and CPU with that of the sleeping natsd.  --beside adds other
builds of natsd to the turns.  natsd syncs before it acknowledges, and nats-server does not.

	wake      what it costs to wake an idle processor: natsd answers one request after the other,
	          on the generator's processor and on another; a round trip wakes a thread four times
	few       requests, publishes and pulls with one or 16 in flight
	full      1,000 in flight, and core throughput
	paced     100 and 1,000 messages a second
	idle      how often the threads of a server without traffic wake
	busy      one in flight beside busy loops
	gather    natsd with and without `gather`
"""

import contextlib
import os
import statistics
import time
from collections import namedtuple
from functools import partial

from js_client import Client
from large import BUSY_LOOPS, busy_loops
from replicated import cpu_ns, insist
from server import Kind, Load, Server
from workloads import COMPARISONS, PULLED, WORKLOADS, Workloads, context_switches

# `load` is a row of WORKLOADS or the generator's words for core NATS.  `rate` is the least ratio to
# nats-server, and `cpu` the greatest to the sleeping natsd.
Row = namedtuple("Row", "title load rate cpu pace", defaults=(None, None, None))
REQUEST = ("request", "-F", "1")
REQUESTS = ("request", "-P", "10", "-F", "10")
FLOW = ("flow", "-K", "1")
ROWS = {
	"few-request": Row("core request, one in flight", REQUEST, 2, 1.4),
	"few-r1-1": Row("R1 publish, one in flight", "r1-1", None, 1.4),
	"few-r1-16": Row("R1 publish, 16 in flight", "r1-16", 0.8, 1.4),
	"few-pull": Row("pull and ack, one a batch", "pull-1", 1.3, 1.4),
	"few-r3-1": Row("R3 publish, one in flight", "r3-1", 1, 1.4),
	"few-r3-16": Row("R3 publish, 16 in flight", "r3-16", 1, 1.4),
	"full-r1": Row("R1 publish, 1,000 in flight", "r1-1000", None, 1.05),
	"full-r3": Row("R3 publish, 1,000 in flight", "r3-1000", None, 1.05),
	"full-flow": Row("core 1:1", FLOW, None, 1.05),
	"full-requests": Row("core request, 100 in flight", REQUESTS, None, 1.05),
	**{f"paced-{name}-{pace}": Row(f"{title}, {pace:,} a second", load, None, 1.1, pace)
	   for name, title, load in (("request", "core request", REQUEST), ("r1", "R1 publish", "r1-1"),
	                             ("r3", "R3 publish", "r3-1")) for pace in (100, 1000)},
}
BUSY_ROWS = {"busy-request": ROWS["few-request"], "busy-r1": ROWS["few-r1-1"]}
GATHER_ROWS = {"gather-1": ROWS["few-request"], "gather-100": ROWS["full-requests"],
               "gather-flow": ROWS["full-flow"], "gather-r1": ROWS["few-r1-1"]}
FLOOR_ROUNDS = 1.25  # the longest median publish, in syncs and core round trips
BUSY_RATE = 0.9  # of the sleeping natsd's
WAKE_UPS_A_TRIP = 4
SETTLE_S, IDLE_S = 4, 3  # a server gives memory back for three seconds after its last work


@contextlib.contextmanager
def on_processor(number):
	"""For this process and those that it starts."""
	usable = os.sched_getaffinity(0)
	os.sched_setaffinity(0, {number})
	try:
		yield
	finally:
		os.sched_setaffinity(0, usable)


class Waiting(Workloads):
	def __init__(self, bench, quick, beside):
		super().__init__(bench, quick, ["default"])
		self.natsd = bench.kinds[0]
		self.sleeping = self.tuned("sleeping", "busy_poll: false")
		self.kinds = [*bench.kinds, self.sleeping, *(Kind(*pair.split("=", 1)) for pair in beside)]

	def tuned(self, name, option):
		return Kind(name, self.natsd.program, tuning=option + "\n")

	def rows(self):
		tables = ((ROWS, self.plain), (BUSY_ROWS, self.busy), (GATHER_ROWS, self.gather))
		return {"wake": self.wake, "idle": self.idle,
		        **{name: partial(run, row) for rows, run in tables for name, row in rows.items()}}

	def method(self):
		return f"each sample takes {self.ms} ms"

	@contextlib.contextmanager
	def prepared(self, row, kind):
		"""The servers, and the generator's words."""
		timed = ("-t", self.ms, "-w", self.warm_ms, *(("-R", row.pace) if row.pace else ()))
		if row.load not in WORKLOADS:
			with Server(kind) as server:
				yield [server], (*row.load, *timed)
			return
		work = WORKLOADS[row.load]
		sync = COMPARISONS["default"]["natsd" if kind.natsd else "peer"]
		with self.servers(work, kind, sync) as servers:
			for server in servers if work.verb == "put" else ():
				with Client(server.port) as client:
					insist(client, "S.first")
			extent = timed if work.verb == "put" else ("-n", PULLED[work.window])
			yield servers, (work.verb, "-F", work.window, *extent)

	def once(self, row, kind, number, around):
		with self.prepared(row, kind) as (servers, words), around(), \
		     Load(self.bench.load, servers[number % len(servers)], list(map(str, words))) as load:
			before = cpu_ns(servers)
			got = load.go()
			return {**got, "cpu_ns": (cpu_ns(servers) - before) / got["ops"]}

	def in_turns(self, row, kinds, around=contextlib.nullcontext):
		"""{kind's name: {figure: median}}, which it also prints."""
		turns = [[self.once(row, kind, number, around) for kind in kinds]
		         for number in range(self.bench.samples)]
		medians = {}
		for kind, samples in zip(kinds, zip(*turns)):
			mid = {figure: statistics.median(s[figure] for s in samples) for figure in samples[0]}
			rates = [s["ops_per_s"] for s in samples]
			latency = ""
			if "p50_us" in mid:
				latency = f", p50 {mid['p50_us']:.0f} us, p99 {mid['p99_us']:.0f} us"
			self.table.note(f"{row.title}, {kind.name}: {mid['ops_per_s']:.0f}/s ({min(rates):.0f} "
			                f"to {max(rates):.0f}), CPU {mid['cpu_ns']:.0f} ns{latency}")
			medians[kind.name] = mid
		return medians

	def plain(self, row):
		mid = self.in_turns(row, [k for k in self.kinds if k.natsd or not row.pace])
		natsd, peer = mid["natsd"], mid.get("peer", {})
		if not row.pace:
			self.ratio_row(f"{row.title}, per second", natsd["ops_per_s"], peer.get("ops_per_s"),
			               least=row.rate)
		self.ratio_row(f"{row.title}, CPU ns/op against sleeping", natsd["cpu_ns"],
		               mid["sleeping"]["cpu_ns"], most=row.cpu)
		if row is ROWS["few-r1-1"]:
			floors = [sum(self.floor_us(WORKLOADS[row.load])) for _ in range(self.bench.samples)]
			self.ratio_row(f"{row.title}, p50 us against a sync and a core round trip",
			               natsd["p50_us"], statistics.median(floors), most=FLOOR_ROUNDS)

	def busy(self, row):
		row = row._replace(title=f"{row.title}, beside {BUSY_LOOPS} busy loops")
		mid = self.in_turns(row, self.kinds, busy_loops)
		self.ratio_row(f"{row.title}, per second against sleeping", mid["natsd"]["ops_per_s"],
		               mid["sleeping"]["ops_per_s"], least=BUSY_RATE)

	def gather(self, row):
		mid = self.in_turns(row, [self.natsd, self.tuned("apart", "gather: false")])
		for unit, figure in (("per second", "ops_per_s"), ("CPU ns/op", "cpu_ns")):
			self.ratio_row(f"{row.title}, {unit} against gather: false", mid["natsd"][figure],
			               mid["apart"][figure])

	def wake(self):
		usable, p50_us = sorted(os.sched_getaffinity(0)), []
		if len(usable) < 2:
			self.table.note("waking a processor: there is only one; not measured")
			return
		for where, generator in (("one processor", usable[0]), ("two processors", usable[1])):
			row = Row(f"core request, one in flight, on {where}", REQUEST)
			with on_processor(usable[0]):
				mid = self.in_turns(row, [self.sleeping], partial(on_processor, generator))
			p50_us.append(mid["sleeping"]["p50_us"])
		self.ratio_row("waking an idle processor, us", (p50_us[1] - p50_us[0]) / WAKE_UPS_A_TRIP, None)

	def idle(self):
		"""The servers run side by side, each after a burst of publishes."""
		with contextlib.ExitStack() as stack:
			running = {}
			for kind in self.kinds:
				servers, words = stack.enter_context(self.prepared(ROWS["few-r1-1"], kind))
				with Load(self.bench.load, servers[0], list(map(str, words))) as load:
					load.go()
				running[kind.name] = servers
			time.sleep(SETTLE_S)
			before = {name: context_switches(servers) for name, servers in running.items()}
			time.sleep(IDLE_S)
			woken = {name: (context_switches(servers) - before[name]) / IDLE_S
			         for name, servers in running.items()}
		for name, count in woken.items():
			self.table.note(f"idle, {name}: {count:.1f} wake-ups a second")
		self.ratio_row("idle, wake-ups a second against sleeping", woken["natsd"], woken["sleeping"],
		               most=1)
