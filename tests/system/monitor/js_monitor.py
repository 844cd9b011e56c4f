#!/usr/bin/env python3
"""JetStream on the monitoring pages and in the requests of the system account."""

import os
import re
import signal
import time
from collections import Counter
from pathlib import Path

from harness import becomes, equal, main, proc_stat, test, true
from harness.cluster import Cluster
from harness.jetstream import JetStream
from harness.operate import JS, contains
from harness.web import get, page

CONFIG = """
server_name: N
jetstream { store_dir: data, max_mem: 8MB, max_file: 1GB, domain: hub, sync: always, limits { max_ack_pending: 50 } }
accounts {
	B { users: [{user: B, pass: B}], jetstream { mem: 1MB, disk: 2MB } }
	A { users: [{user: A, pass: A}], jetstream: on }
	OFF {}
	SYS { users: [{user: SYS, pass: SYS}] }
}
system_account: SYS
"""
STATS = {"memory": 22, "storage": 72, "reserved_memory": 0, "reserved_storage": 4096, "accounts": 2, "ha_assets": 0,
         "api": {"level": 5, "total": 3, "errors": 0}}
# What the Grafana dashboards of prometheus-nats-exporter query.
DASHBOARD_VARZ = ("connections", "cpu", "in_bytes", "in_msgs", "mem", "out_bytes", "out_msgs", "slow_consumers",
                  "subscriptions", "jetstream_config_max_memory", "jetstream_config_max_storage",
                  "jetstream_stats_memory", "jetstream_stats_storage")
DASHBOARD_JETSTREAM = ("consumer_delivered_consumer_seq", "consumer_num_ack_pending", "consumer_num_pending",
                       "server_total_consumers", "server_total_streams", "stream_last_seq", "stream_total_bytes",
                       "stream_total_messages")


def fill(server):
	with JetStream(server, "A") as a, JetStream(server, "B") as b:
		a.stream("S", subjects=["S"], max_bytes=4096)
		a.consumer(description='a "b"')
		b.stream("M", subjects=["M"], storage="memory")
		for session, subject in ((a, "S"), (a, "S"), (b, "M")):
			session.publish(subject, "hello")


@test(config=CONFIG, http=True)
def varz_and_accountz(server):
	fill(server)
	js = page(server, "/varz")["jetstream"]
	contains(js["config"].pop("store_dir"), "data/")
	equal(js, {"config": {"max_memory": 8 << 20, "max_storage": 1 << 30, "sync_interval": 120 * 10**9,
	                      "sync_always": True, "domain": "hub", "compress_ok": True, "strict": True},
	           "stats": STATS, "limits": {"max_ack_pending": 50, "default_max_consumers": 1000}})
	equal(len(page(server, "/varz")["feature_flags"]), 4)
	equal([page(server, "/accountz?acc=" + name)["account_detail"]["jetstream_enabled"] for name in ("A", "OFF")],
	      [True, False])


@test(config=CONFIG, http=True)
def jsz(server):
	def details(query):
		return page(server, "/jsz?" + query).get("account_details", [])

	fill(server)
	top = page(server, "/jsz?leader-only=1&raft=1")
	totals = {"streams": 2, "streams_leader": 2, "consumers": 1, "consumers_leader": 1, "messages": 3, "bytes": 94,
	          "total": 2}
	equal(list(top), [*STATS, "server_id", "now", "config", "limits", *totals])
	equal({key: top[key] for key in STATS | totals}, STATS | totals)
	for query, names in (("accounts=1", "AB"), ("streams=1", "AB"), ("acc=B", "B"), ("acc=OFF", ""),
	                     ("acc=X&streams=1", ""), ("acc=X&accounts=1", "AB"), ("accounts=1&limit=1", "A"),
	                     ("accounts=1&offset=1", "B"), ("accounts=1&offset=9", "")):
		equal("".join(account["name"] for account in details(query)), names, query)
	equal(details("acc=A"), [{"name": "A", "id": "A", "memory": 0, "storage": 72, "reserved_memory": 2**64 - 1,
	                          "reserved_storage": 2**64 - 1, "accounts": 0, "ha_assets": 0,
	                          "api": {"level": 0, "total": 2, "errors": 0}}])
	stream = details("consumers=1&stream-leader-only=1")[0]["stream_detail"][0]
	equal(list(stream), ["name", "created", "cluster", "state", "consumer_detail"])
	equal(list(stream["state"]), ["messages", "bytes", "first_seq", "first_ts", "last_seq", "last_ts", "num_subjects",
	                              "consumer_count"])
	equal((stream["cluster"], "config" in stream["consumer_detail"][0]), ({"leader": "N"}, False))
	stream = details("consumers=1&config=1")[0]["stream_detail"][0]
	equal((stream["config"]["max_bytes"], stream["consumer_detail"][0]["config"]["description"]), (4096, 'a "b"'))


@test(config=JS + "natsd { ring_bytes: 4MiB }", http=True, natsd_only=True)
def large_jsz(server):
	with JetStream(server) as s:
		for n in range(100):
			s.stream(f"S{n}", subjects=[f"S{n}"], storage="memory", metadata={"text": "x" * 30000})
	streams = page(server, "/jsz?streams=1&config=1")["account_details"][0]["stream_detail"]
	equal(sum(len(stream["config"]["metadata"]["text"]) for stream in streams), 3000000)
	with JetStream(server) as s:
		for n in range(50):
			s.stream(f"T{n}", subjects=[f"T{n}"], storage="memory", metadata={"text": "x" * 30000})
	contains(get(server, "/jsz?streams=1&config=1").body, "ask for fewer accounts or details")
	true(re.search(r"jetstream_server_total_streams{.*} 150\n", get(server, "/metrics").body), "the totals")


@test(config=CONFIG, http=True)
def healthz(server):
	fill(server)
	for query in ("", "account=A&stream=S&consumer=C", "account=X&js-enabled-only=1", "account=X&js-server-only=1"):
		equal(page(server, "/healthz?" + query), {"status": "ok"})
	for names, error in (
		({"account": "OFF"}, 'account "OFF" not found'),
		({"account": "A", "stream": "M"}, 'stream "M" not found on account "A"'),
		({"account": "A", "stream": "S", "consumer": "X"}, 'consumer "X" not found for stream "S" on account "A"'),
	):
		target = "/healthz?" + "&".join(f"{key}={name}" for key, name in names.items())
		answer = get(server, target)
		equal((answer.status, answer.json()), (404, {"status": "unavailable", "error": "JetStream " + error}))
		equal(get(server, target + "&details=1").json(),
		      {"status": "error", "errors": [{"type": list(names)[-1].upper(), **names, "error": "JetStream " + error}]})


@test(config=JS, http=True, natsd_only=True)
def healthz_while_js_hangs(server):
	js = server.role("js")
	os.kill(js, signal.SIGSTOP)
	becomes(lambda: proc_stat(js)[0], "T", 10, what="natsd-js to halt")
	equal([get(server, target).status for target in ("/healthz", "/jsz", "/varz", "/healthz?js-server-only=1")],
	      [503, 503, 200, 200])
	os.kill(js, signal.SIGCONT)
	becomes(lambda: get(server, "/healthz").status, 200, 10, every=0.1, what="health")


@test(config=JS, http=True, natsd_only=True)
def damaged_stream_is_named(server):
	with JetStream(server) as s:
		for name in ("GOOD", "BAD"):
			s.stream(name, subjects=[name])
			for n in range(3):
				s.publish(name, f"payload {n} of {name}" + "." * 100000)
	equal(server.stop(), 0)
	for path in Path(server.dir, "data").rglob("*"):
		if path.is_file() and b"payload 1 of BAD" in (data := path.read_bytes()):
			path.write_bytes(data.replace(b"payload 1 of BAD", b"PAYLOAD 1 of BAD"))
	server.start()
	with JetStream(server) as s:
		contains(s.ask("STREAM.MSG.GET.BAD", {"seq": 2}), "error")
	becomes(lambda: get(server, "/healthz").status, 503, 10, what="the fault")
	contains(get(server, "/healthz").json()["error"], "'$G > BAD'")
	equal([fault["stream"] for fault in page(server, "/jsz")["faults"]], ["BAD"])
	equal(page(server, "/healthz?account=$G&stream=GOOD"), {"status": "ok"})
	with JetStream(server) as s:
		s.api("STREAM.PURGE.BAD", {"keep": 1})
	equal(page(server, "/healthz"), {"status": "ok"})


@test(config=CONFIG)
def system_requests(server):
	fill(server)
	with JetStream(server, "SYS") as s:
		reply = s.request("$SYS.REQ.SERVER.PING", {"domain": "hub"}).json
		equal([reply["server"][key] for key in ("domain", "jetstream", "flags")], ["hub", True, 7 if server.peer else 7 | 31 << 32])
		js = reply["statsz"]["jetstream"]
		equal((list(js), js["stats"], "store_dir" in js["config"]), (["config", "stats", "limits"], STATS, False))
		data = s.request("$SYS.REQ.SERVER.PING.JSZ", {"account": "A", "consumer": True, "leader_only": True}).json["data"]
		equal(data["account_details"][0]["stream_detail"][0]["consumer_detail"][0]["name"], "C")
		equal(s.request("$SYS.REQ.ACCOUNT.B.JSZ", {"streams": True}).json["data"]["stream_detail"][0]["name"], "M")
		equal(s.request("$SYS.REQ.ACCOUNT.OFF.JSZ").json["error"]["description"], 'account "OFF" not jetstream enabled')
		for options, code in (({"account": "X"}, 404), ({"account": "X", "js-enabled-only": True}, 200)):
			equal(s.request("$SYS.REQ.SERVER.PING.HEALTHZ", options).json["data"]["status_code"], code)


@test(config=CONFIG, http=True, natsd_only=True)
def metrics(server):
	fill(server)
	for query, core, js in (("", "gnatsd", "jetstream"), ("prefix=nats", "nats", "nats")):
		text = get(server, "/metrics?" + query).body
		for name, label, value in (
			(f"{core}_varz_jetstream_stats_storage", "", 72),
			(f"{core}_healthz_status_value", 'value="ok"', 1),
			(f"{core}_routez_num_routes", "", 0),
			(f"{core}_routez_server_name", "value=", 1),
			(f"{core}_leafz_conn_nodes_total", "", 0),
			(f"{core}_accountz_jetstream_enabled", 'account_id="A"', 1),
			(f"{core}_accountz_limit_conn", 'account_id="A"', 0),
			(f"{js}_consumer_num_pending", 'stream_raft_group=""', 2),
			(f"{js}_server_total_messages", 'domain="hub"', 3),
			(f"{js}_account_max_memory", 'account="B"', 1 << 20),
			(f"{js}_stream_limit_bytes", 'stream_name="S"', 4096),
			(f"{js}_stream_last_seq", 'is_stream_leader="true"', 2),
			(f"{js}_consumer_num_pending", r'consumer_desc="a \"b\""', 2),
		):
			true(re.search(f"(?m)^{name}{{.*{re.escape(label)}.*}} {value}$", text), f"{name} in:\n{text}")
		wanted = {f"{core}_varz_{name}" for name in DASHBOARD_VARZ} | {f"{js}_{name}" for name in DASHBOARD_JETSTREAM}
		equal(wanted - set(re.findall(r"(?m)^\w+", text)), set(), "missing for the dashboards")
	true(re.search(r"(?m)^natsd_disk_free_bytes [1-9]", text), "the free space is missing")
	true("_accountz_" not in get(server, "/metrics?no-accountz=1").body, "accounts were not asked for")
	true("consumer_name" not in get(server, "/metrics?jsz=streams").body, "consumers were not asked for")
	equal([get(server, "/metrics?" + query).status for query in ("jsz=x", "prefix=a%0Ab")], [400, 400])


@test(config=JS, http=True, natsd_only=True)
def delivery_latency(server):
	def consumer(query):
		return page(server, "/jsz?consumers=1" + query)["account_details"][0]["stream_detail"][0]["consumer_detail"][0]

	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
		before_store = time.time_ns()
		s.publish("S")
		after_store = time.time_ns()
		s.consumer(sample_freq="100%")
		true("p50_ns{" not in get(server, "/metrics").body, "a latency without a delivery")
		least = time.time_ns() - after_store
		s.fetch()
		most = time.time_ns() - before_store
	true("delivery_latency" not in consumer(""), "natsd's own key was not asked for")
	text = get(server, "/metrics").body
	for name in ("p50", "p90", "p99"):
		ns = consumer("&natsd=1")["delivery_latency"][name]
		true(0.9 * least <= ns <= 1.1 * most, f"{name}: {ns} is not between {least} and {most}")
		true(re.search(f"(?m)^jetstream_consumer_delivery_latency_{name}_ns{{.*}} {ns}$", text), text)


@test(config=JS, http=True, natsd_only=True)
def mirrors_and_sources(server):
	with JetStream(server) as s:
		s.stream("A", subjects=["A"])
		s.stream("B", mirror={"name": "A"})
		s.stream("C", sources=[{"name": "A"}])
	_, b, c = page(server, "/jsz?streams=1")["account_details"][0]["stream_detail"]
	equal((b["mirror"]["name"], c["sources"][0]["name"]), ("A", "A"))
	text = get(server, "/metrics").body
	for kind, name in (("mirror", "B"), ("source", "C")):
		true(re.search(f'(?m)^jetstream_stream_{kind}_lag{{.*stream_name="{name}".*{kind}_name="A".*}} 0$', text), text)


@test(server=False, natsd_only=True)
def the_backlogs_of_all_servers_add_up_to_that_of_the_consumer():
	def consumers(query=""):
		return [consumer for node in c.servers for account in page(node, "/jsz?consumers=1" + query)["account_details"]
		        for stream in account.get("stream_detail", []) for consumer in stream.get("consumer_detail", [])]
	with Cluster() as c:
		c.js.stream()
		c.js.consumer()
		c.js.store(*["s.a"] * 50)
		c.js.fetch(10)
		c.agreed_state()
		becomes(lambda: sorted((x["delivered"]["stream_seq"], x["num_pending"]) for x in consumers()), [(10, 0), (10, 0), (10, 40)])
		becomes(lambda: [x.get("follower_pending", x["num_pending"]) for x in consumers("&natsd=1")], [40] * 3)


@test(config=JS, http=True, natsd_only=True)
def no_two_series_have_the_same_labels(server):
	"""One stream has the same origin in every way in which two sources can differ."""
	ways = [{}, {"filter_subject": "a.1"}, {"filter_subject": "a.2"}, {"external": {"api": "$JS.x.API"}}]
	ways += [{"consumer": {"name": name, "deliver_subject": "to." + name}} for name in ("p", "q")]
	ways += [{"subject_transforms": [{"src": src, "dest": dest} for src, dest in pairs]} for pairs in (
		[("a.3", "x")], [("a.3", "y")], [("a.4", "x")], [("a.3", "x"), ("a.4", "x")])]
	with JetStream(server) as s:
		s.stream("A")
		s.stream("C", sources=[{"name": "A", **way} for way in ways])
		s.consumer("one", "C")
		s.consumer("two", "C")
		lines = get(server, "/metrics?connz=detailed").body.splitlines()
	series = Counter(line.rsplit(" ", 1)[0] for line in lines if not line.startswith("#"))
	equal([name for name, count in series.items() if count > 1], [])
	equal(sum(name.startswith("jetstream_stream_source_lag{") for name in series), len(ways))


main()
