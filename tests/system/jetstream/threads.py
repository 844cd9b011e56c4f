#!/usr/bin/env python3
"""Streams that are spread over several threads behave like streams of one.

With NATSD_JS_THREADS=4 in the environment, the other system tests run on four threads too.
"""

import random
import time

from harness import LONG, SEED, equal, main, true
from harness.jetstream import MS, STORAGES, becomes, code, dead_letters, has, settings
from harness.scenario import scenario
from harness.web import page

NAMES = [f"S{n}" for n in range(8)]


def threads(count, jetstream=""):
	return settings(jetstream, f"natsd {{ js_threads: {count}, js_parallel_work: 0 }}")


def jsz(js):
	return page(js.server, "/jsz?natsd=1")


def burst(js, numbers, reply=""):
	js.send("".join(f"PUB {name.lower()}.{n % 7} {reply} 6\r\n{n:06}\r\n" for n in numbers for name in NAMES))


@scenario(threads(4), natsd_only=True)
def once_and_in_order_across_kills(js):
	chance, acks, pushed = random.Random(SEED), js.listen(), {}
	for n, name in enumerate(NAMES):
		js.stream(name, storage=STORAGES[n % 2], retention="interest")
		js.consumer(stream=name)
		pushed[name] = js.push("P", name, ack_policy="none")
	for turn in range(101 if LONG else 5):
		numbers = range(turn * 100 + 1, turn * 100 + 101)
		pulls = {name: js.pull(100, stream=name) for name in NAMES}
		burst(js, numbers, acks.subject)
		if turn % 2:
			time.sleep(chance.random() * 0.005)
			js.kill_js()
		stored = [m.json for m in acks.take(100 * len(NAMES))]
		for name in NAMES:
			equal([ack["seq"] for ack in stored if ack["stream"] == name], list(numbers))
			for found in (pushed[name].take(100), pulled := pulls[name].take(100)):
				equal([(m.seq, int(m.text)) for m in found], [(n, n) for n in numbers])
			js.send("".join(f"PUB {m.reply} 0\r\n\r\n" for m in pulled))
	becomes(lambda: [js.api("INFO")[used] for used in ("memory", "storage")], [0, 0])
	becomes(lambda: js.store("s0.a") or jsz(js)["parallel_runs"] > 0, True)


@scenario(threads(4), natsd_only=True)
def another_number_of_threads(js):
	for name in NAMES:
		js.stream(name, max_msgs_per_subject=1, allow_direct=True)
	for turn, count in enumerate((1, 3, 4), 1):
		burst(js, range(turn * 7, turn * 7 + 7))
		js.api("INFO")
		js.server.configure(threads(count))
		js.restart()
		has(jsz(js), threads=count, messages=7 * len(NAMES))
		for name in NAMES:
			equal(int(js.request(f"$JS.API.DIRECT.GET.{name}.{name.lower()}.0").text), turn * 7)


@scenario(threads(4), natsd_only=True)
def work_that_crosses_threads(js):
	js.stream("DEAD")
	js.stream("ALL", sources=[{"name": name} for name in NAMES])
	for name in NAMES:
		js.stream(name)
		js.push(stream=name, max_deliver=1, ack_wait=20 * MS, metadata=dead_letters("dead.a"))
		js.consumer("IDLE", name, inactive_threshold=20 * MS)
	burst(js, range(20))
	for name in ("DEAD", "ALL"):
		js.reaches(name, 20 * len(NAMES))
	becomes(lambda: {code(js.ask(f"CONSUMER.INFO.{name}.IDLE")) for name in NAMES}, {10014})


@scenario(threads(4, "max_mem: 10000"), natsd_only=True)
def a_shared_limit_is_exact(js):
	for name in NAMES:
		js.stream(name, storage="memory")
	burst(js, range(200))
	used = js.api("INFO")["memory"]
	true(abs(used - 10000) <= 26, f"{used} bytes in messages of 26")


@scenario(settings(other="natsd { js_threads: 4, js_slice_steps: 10000 }"), natsd_only=True)
def only_spread_load_wakes_the_threads(js):
	for name in NAMES:
		js.stream(name, storage="memory")
	js.fill(2000, "s0.a")
	has(jsz(js), parallel_runs=0)
	becomes(lambda: burst(js, range(300), "nobody") or jsz(js)["parallel_runs"] > 0, True)


main()
