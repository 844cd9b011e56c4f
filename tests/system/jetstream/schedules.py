#!/usr/bin/env python3
"""Scheduled messages."""

import os
import time
from datetime import datetime
from zoneinfo import ZoneInfo

from harness import Skip, equal, main, seconds, true
from harness.jetstream import becomes, code, from_now, has, schedule, settings
from harness.scenario import scenario

PAST = "@at 2020-01-01T00:00:00Z"


def scheduler(js, **config):
	"""Makes the stream; an inbox with what is stored on s.out."""
	js.stream(allow_msg_schedules=True, allow_msg_ttl=True, **config)
	return js.push(filter_subject="s.out", ack_policy="none")


def next_time(m):
	return datetime.fromisoformat(m.headers["Nats-Schedule-Next"])


@scenario()
def fires_once(js):
	out, at = scheduler(js), from_now(1)
	js.store("s.job", body="x", headers=schedule("@at " + at, TTL="1h") | {
		"Own": "1", "Nats-Msg-Id": "x", "Nats-Expected-Stream": "S", "Nats-TTL": "2h"})
	m = out.next()
	true(time.time() >= datetime.fromisoformat(at).timestamp(), "it fired early")
	equal((m.text, m.headers), ("x", {"Own": "1", "Nats-Scheduler": "s.job", "Nats-Schedule-Next": "purge", "Nats-TTL": "1h"}))
	becomes(lambda: [m.subject for m in js.contents()], ["s.out"])


@scenario()
def fires_in_order(js):
	out, at = scheduler(js, storage="memory"), "@at " + from_now(seconds(1))
	for n in range(300):
		js.post(f"s.job.{n}", str(n), schedule(at))
	equal([int(m.text) for m in out.take(300)], list(range(300)))
	js.reaches("S", 300)


@scenario()
def repeats(js):
	out = scheduler(js, storage="memory")
	js.store("s.job", headers=schedule("@every 1s", Rollup="sub"))
	times = [next_time(m).timestamp() for m in out.take(3)]
	equal([t - times[0] for t in times], [0, 1, 2])
	js.reaches("S", 2)
	equal(js.contents()[0].headers["Nats-Rollup"], "sub")


@scenario()
def cron_in_a_zone(js):
	if not os.path.exists("/usr/share/zoneinfo/Asia/Kathmandu"):
		raise Skip("no time zones are installed")
	out, hour = scheduler(js), datetime.now(ZoneInfo("Asia/Kathmandu")).hour
	js.store("s.job", headers=schedule(f"*/2 * {hour},{(hour + 1) % 24} ? jan-dec sun-sat", Time_Zone="Asia/Kathmandu"))
	first, second = (next_time(m) for m in out.take(2))
	equal((first.second % 2, (second - first).seconds), (0, 2))


@scenario()
def samples_a_subject(js):
	out = scheduler(js)
	js.store("s.job", body="fallback", headers=schedule(PAST, Source="s.in"))
	equal(out.next().text, "fallback")
	js.store("s.in", body="old")
	js.store("s.in", body="new", headers={"Own": "1"})
	js.store("s.job2", body="fallback", headers=schedule(PAST, Source="s.in"))
	m = out.next()
	equal((m.text, m.headers["Own"]), ("new", "1"))


@scenario()
def cancellations(js):
	out, due = scheduler(js, storage="memory"), schedule("@every 1s")
	js.store("s.deleted", "s.purged", "s.overwritten", "s.moved", "s.ended", "s.target", "s.kept", headers=due)
	js.remove(1)
	js.api("STREAM.PURGE.S", {"filter": "s.purged"})
	js.store("s.overwritten")
	js.store("s.moved", headers=schedule("@every 1h"))
	js.store("s.note", headers={"Nats-Schedule-Next": "purge", "Nats-Scheduler": "s.ended"})
	js.store("s.job", headers=schedule(PAST, "s.target"))
	becomes(lambda: js.contents(subject="s.job"), [])
	cancelled = js.state()["last_seq"]
	later = (m.headers["Nats-Scheduler"] for m in iter(out.next, None) if m.seq > cancelled)
	equal([next(later) for _ in range(2)], ["s.kept"] * 2, "what fires within a whole period")
	equal(js.texts(subject="s.ended"), [])


@scenario()
def refusals(js):
	js.stream()
	js.store("s.plain")
	for pattern in (PAST, "nonsense"):
		equal(code(js.publish("s.job", "", schedule(pattern))), 10188)
	js.stream(verb="UPDATE", allow_msg_schedules=True)
	patterns = ("x", "@at", "@at today", "@every 999ms", "@every -1s", "* * * * *", "* * * * * * *", "60 * * * * *",
	            "* * * * * 7", "*/0 * * * * *", "5-1 * * * * *", "0 0 0 30 2 *", "1-2-3 * * * * *", "1/2/3 * * * * *")
	for error, cases in {
		10189: [*map(schedule, patterns), schedule(PAST, Time_Zone="UTC")],
		10223: [schedule("@daily", Time_Zone=zone) for zone in ("", "Mars/Olympus", "../UTC")],
		10191: [schedule(PAST, TTL="x")],
		10166: [schedule(PAST, TTL="1s")],
		10192: [schedule(PAST, Rollup="all"), schedule(PAST) | {"Nats-Rollup": "all"}],
		10190: [schedule(PAST, target) for target in ("", "s.*", "s.job", "outside")],
		10203: [schedule(PAST, Source=source) for source in ("s.*", "s.job", "s.out", "outside")],
		10212: [{"Nats-Scheduler": "s.x"}, {"Nats-Schedule-Next": "x", "Nats-Scheduler": "s.x"},
		        *({"Nats-Schedule-Next": "purge", "Nats-Scheduler": s} for s in ("", "s.job", "s.>", "s.plain"))],
		None: map(schedule, ("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly",
		                     "0 5/15 1-3,7 29 FEB ?", "0  0 0 1 1 mon")),
	}.items():
		for headers in cases:
			equal(code(js.publish("s.job", "", headers)), error, str(headers))


@scenario(settings())
def survive_a_restart(js):
	out = scheduler(js)
	js.store("s.fired", body="fired", headers=schedule(PAST))
	out.next()
	js.store("s.missed", body="missed", headers=schedule("@at " + from_now(1)))
	js.store("s.later", body="later", headers=schedule("@at " + from_now(3)))
	js.store("s.far", body="far", headers=schedule("@every 1h"))
	js.store("s.often", headers=schedule("@every 1s", "s.tick"))
	js.restart(down=1.2)
	becomes(lambda: js.texts(subject="s.out"), ["fired", "missed", "later"])
	has(js.push("T", filter_subject="s.tick", deliver_policy="new").next().headers, **{"Nats-Scheduler": "s.often"})


@scenario(settings())
def a_restart_repeats_no_firing(js):
	scheduler(js)
	js.store("s.job", headers=schedule("@every 3s"))
	becomes(lambda: len(js.contents(subject="s.out")) > 0, True)
	js.restart()
	becomes(lambda: len(js.contents(subject="s.out")) > 1, True)
	first, second = js.contents(subject="s.out")[:2]
	true(datetime.fromisoformat(second.time) >= next_time(first), f"it fired at {first.time}, and again at {second.time}")


if __name__ == "__main__":  # replicated/scenarios.py borrows the scenarios
	main()
