#!/usr/bin/env python3
"""Turning JetStream on: its options, its directory, reloads, the start and the shutdown."""

import base64
import os
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from harness import Server, Skip, becomes, equal, main, proc_stat, test, true, wait_until
from harness.deaths import FATAL
from harness.jetstream import JetStream, code
from harness.operate import JS, contains, refuses_to_start, reload, run, under, with_mounts
from harness.web import page

ERRORS = (
	("jetstream: 5", "1:0: Expected map, bool or string to define JetStream, got int64"),
	("jetstream: x", "Expected 'enabled' or 'disabled' for string value, got 'x'"),
	("jetstream { x: 1 }", '1:12: unknown field "x"'),
	("jetstream { strict: x }", "Expected 'true' or 'false' for bool value, got 'x'"),
	("store_dir: a, jetstream { store: b }", "Duplicate 'store_dir' configuration"),
	('jetstream { max_mem: "1X" }', "max_mem_store sizes defined as strings must end in K, M, G, T"),
	('jetstream { max_file: "1GB" }', 'max_file_store strconv.ParseInt: parsing "1G": invalid syntax'),
	("jetstream { max_buffered_size: true }", "max_buffered_size must be int64 or string"),
	("jetstream { request_queue_limit: x }", 'Expected a parseable size for "request_queue_limit", got x'),
	("jetstream { cipher: des }", 'Unknown cipher type: "des"'),
	("jetstream { sync: x }", 'error parsing sync: time: invalid duration "x"'),
	("jetstream { limits: 1 }", "Expected a map to define JetStreamLimits, got int64"),
	("jetstream { limits { batch: 1 } }", "Expected a map to define batch limits, got int64"),
	("jetstream { limits { duplicate_window: x } }", 'time: invalid duration "x"'),
	('jetstream { domain: "a.b" }', "invalid domain name: may not contain ., * or >"),
	('jetstream { domain: "a b" }', 'invalid domain name: derived "$JS.a b.API.>" is not a valid subject'),
	*((f"jetstream {{ domain: {name} }}", f'invalid domain name: "{name}" is reserved')
	  for name in ("ACK", "FC", "SNAPSHOT", "EVENT")),
	("accounts { A { jetstream { mem: x } } }", 'Expected a parseable size for "mem", got x'),
	("accounts { A { jetstream { max_bytes: 1 } } }", 'Expected a parseable bool for "max_bytes", got 1'),
	("feature_flags: 1", "error parsing feature flags: unsupported type int64"),
	("feature_flags { a: 1 }", 'error parsing feature flag "a": expected bool, got int64'),
)
CLUSTERED = 'jetstream: on, server_name: n, cluster { name: c, port: -1, routes: ["nats://127.0.0.1:1"] }\n'
OWN_ERRORS = (
	("jetstream: on, cluster { name: c, port: -1 }", "jetstream cluster requires `server_name` to be set"),
	(CLUSTERED + "no_header_support: true", "jetstream cluster requires header support"),
	("jetstream { tpm { pcr: 1 } }", 'option "tpm" needs TPM support'),
)


def accounts(**settings):
	return "accounts {\n" + "".join(f"{name} {{ users: [{{user: {name}, pass: {name}}}], jetstream: {value} }}\n"
	                                for name, value in settings.items()) + "}\n"


def contents(directory):
	return {path: (path.stat().st_mode, path.stat().st_uid, path.is_file() and path.read_bytes())
	        for path in directory.rglob("*")}


@test(start=False)
def option_errors(server):
	for config, error in ERRORS + (() if server.peer else OWN_ERRORS):
		server.configure(config + "\n")
		status, output = run(server, "-t", "-c", server.conf_path)
		equal(status, 1, config)
		contains(output, error)


@test(config='jetstream { max_mem: "64M", max_file: 1GB, domain: hub }', args=("-sd", "a/b"))
def banner_info_and_domain(server):
	for line in ("Starting JetStream", "Max Memory:      64.00 MB", "Max Storage:     1.00 GB", 'Directory: "a/b/'):
		contains(server.log(), line)
	with JetStream(server) as s:
		equal((s.info["jetstream"], s.info["domain"]), (True, "hub"))
		equal(s.request("$JS.hub.API.INFO").json["domain"], "hub")
		equal(s.request("$JS.other.API.INFO").status, "503")


@test(config="jetstream { store_dir: data, max_mem: 8K, max_file: 8KB, limits { default_max_consumers: 1 } }", http=True)
def sizes_and_consumer_limit(server):
	config = page(server, "/jsz")["config"]
	equal((config["max_memory"], config["max_storage"]), (8000, 8192))
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
		s.consumer()
		equal(s.ask("CONSUMER.CREATE.S", {"stream_name": "S", "config": {}})["error"]["err_code"], 10026)


@test(args=("-js",), env={"TMPDIR": "tmp"}, natsd_only=True)
def default_directory(server):
	contains(server.log(), "[WRN] Temporary storage directory used")
	made = Path(server.dir, "tmp/nats/natsd").stat()
	uid = re.search(r"Uid:\s+(\d+)", Path(f"/proc/{server.role('js')}/status").read_text())[1]
	equal((made.st_mode & 0o777, made.st_uid), (0o700, int(uid)))
	equal(sorted(server.roles()), ["front", "js"])


@test(server=False, natsd_only=True)
def servers_side_by_side_get_numbered_directories():
	with tempfile.TemporaryDirectory() as tmp:
		options = {"args": ("-js",), "env": {"TMPDIR": tmp}}
		with Server(**options) as first, Server(**options) as second, Server(**options) as third:
			contains(second.log(), f'"{tmp}/nats" is in use; using "{tmp}/nats-2"')
			contains(third.log(), f'using "{tmp}/nats-3"')
			equal([store_one(server) for server in (first, second, third)], [1, 1, 1])
			second.kill()
			second.start()
			equal(store_one(second), 2, "the sequence after a restart")


@test(server=False, natsd_only=True)
def a_named_server_finds_its_default_directory():
	with tempfile.TemporaryDirectory() as tmp:
		def named(name):
			return Server(args=("-js", "-n", name), env={"TMPDIR": tmp})
		with named("a") as a, named("b") as b:
			equal([store_one(server) for server in (a, a, b)], [1, 2, 1])
		with named("b") as b, named("a") as a:
			equal([store_one(a), store_one(b)], [3, 2])
		with named("renamed") as a:
			equal(store_one(a), 4)


@test(config=JS + accounts(S="on") + "system_account: S", start=False)
def not_on_the_system_account(server):
	refuses_to_start(server, "Not allowed to enable JetStream on the system account")


@test(start=False)
def account_limits_must_fit(server):
	for key, kind in (("max_mem", "memory"), ("max_file", "storage")):
		limit = f"{{ {key}: 2MB }}"
		server.configure(f"jetstream {{ store_dir: data, {key}: 3MB }}\n" + accounts(A=limit, B=limit))
		refuses_to_start(server, f"on configured accounts: insufficient {kind} resources available")


@test(config=JS + accounts(A="on", S="off") + "system_account: S")
def system_account_of_another_name(server):
	with JetStream(server, "A") as a, JetStream(server, "S") as system:
		a.stream("X", subjects=["X"])
		system.api("ACCOUNT.PURGE.A")
		equal(a.api("INFO")["streams"], 0)


@test(server=False, natsd_only=True)
def unusable_directories():
	for make, reason in (
		(lambda data: (data / "jetstream/$G/streams/S").mkdir(parents=True), "natsd-store import"),
		(lambda data: (data / "natsd").mkdir(mode=0o500), "storage directory is not writable"),
		(lambda data: (data / "natsd").touch(), "storage directory is not a directory"),
	):
		with Server(JS, start=False) as server:
			data = Path(server.dir, "data")
			data.mkdir()
			make(data)
			before = contents(data)
			refuses_to_start(server, reason)
			equal(contents(data), before)


@test(config=JS, natsd_only=True)
def locked_directory(server):
	with Server(args=("-js", "-sd", server.dir + "/data"), start=False) as second:
		refuses_to_start(second, "is in use by another process")
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])


def store_one(server):
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
		return s.publish("S", "x")["seq"]


def survives_with_its_volume(server, store_dir, attach):
	"""Only the folder `volume` outlasts a run.  attach(path) makes the jetstream folder lead there."""
	top = Path(server.dir, store_dir)
	Path(server.dir, "volume").mkdir()
	for seq in 1, 2:
		top.mkdir(parents=True)
		attach(top / "jetstream")
		server.start()
		equal(store_one(server), seq)
		true("beside the volume" not in server.settled_log(), server.log())
		server.stop()
		equal([entry.name for entry in top.iterdir()], ["jetstream"])
		shutil.rmtree(top)


@test(config=JS, http=True, natsd_only=True)
def a_missing_subject_index_is_shown(server):
	store_one(server)
	true("index_error" not in page(server, "/jsz?natsd=1"), "an index that works has an error")
	server.stop()
	shutil.rmtree(index := Path(server.dir, "data/natsd/index"))
	index.touch()
	server.start()
	server.wait_log("[WRN] JetStream runs without its subject index")
	contains(page(server, "/jsz?natsd=1")["index_error"], "not a directory")
	equal(store_one(server), 2)


@test(config=JS, start=False, natsd_only=True)
def a_link_named_jetstream_gets_the_store(server):
	survives_with_its_volume(server, "data", lambda path: path.symlink_to("../volume"))


@test(args=("-js",), env={"TMPDIR": "."}, start=False, natsd_only=True)
def a_mount_in_the_default_directory_gets_the_store(server):
	with_mounts(server, "mount --bind volume nats/jetstream")
	survives_with_its_volume(server, "nats", Path.mkdir)


@test(config=JS, natsd_only=True)
def a_store_beside_its_volume_opens_and_can_be_moved(server):
	store_one(server)
	server.stop()
	Path(server.dir, "volume").mkdir()
	Path(server.dir, "data/jetstream").symlink_to("../volume")
	server.start()
	equal(store_one(server), 2)
	server.wait_log("lies beside the volume")
	command = re.search("stop the server and run: (.*)", server.log())[1]
	server.stop()
	subprocess.run(command, shell=True, check=True, cwd=server.dir)
	server.start()
	equal(store_one(server), 3)
	equal(os.listdir(Path(server.dir, "data")), ["jetstream"])


@test(config="jetstream { store_dir: data, key: right }", natsd_only=True)
def wrong_key(server):
	equal((store_one(server), server.stop()), (1, 0))
	before = contents(Path(server.dir, "data"))
	server.may_die("js", FATAL)  # in the reload
	server.configure("jetstream { store_dir: data, key: wrong }")
	refuses_to_start(server, "natsd-js cannot be started")
	server.configure("jetstream { store_dir: data, key: wrong, enabled: false }")
	server.start()
	reload(server, "jetstream { store_dir: data, key: wrong }", "configuration: Can't start JetStream")
	with JetStream(server) as s:
		equal(s.request("$JS.API.INFO").status, "503")
	true(contents(Path(server.dir, "data")) == before, "the store has changed")


@test(config=JS, start=False, natsd_only=True)
def as_an_ordinary_user(server):
	if os.geteuid() == 0:
		if not shutil.which("setpriv") or any(p.stat().st_mode & 1 == 0 for p in Path(server.binary).parents):
			raise Skip("needs setpriv and a build that others can reach")
		os.chown(server.dir, 65534, 65534)
		under(server, "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
	server.start()
	equal(store_one(server), 1)
	server.kill()
	server.start()
	equal(store_one(server), 2)


@test(config="jetstream { store_dir: data, max_mem: 1MB }")
def reload_rules(server):
	for block, error in (
		("store_dir: other, max_mem: 1MB", "jetstream storage directory"),
		("max_mem: 1MB", "jetstream storage dir"),
		("store_dir: data, max_mem: 1MB, strict: false", "NoJetStreamStrict: old=false, new=true"),
		("store_dir: data, max_mem: 1MB, key: secret, prev_key: other", "JetStreamKey"),
	):
		reload(server, f"jetstream {{ {block} }}", "config reload not supported for " + error)
	true(server.peer or "secret" not in server.log(), "the key is in the log")
	stream = {"name": "S", "storage": "memory", "max_bytes": 2 << 20}
	with JetStream(server) as s:
		equal(s.ask("STREAM.CREATE.S", stream)["error"]["err_code"], 10028)
		reload(server, "jetstream { store_dir: data, max_mem: 4MB }", "Reloaded: JetStream max_mem_store = 4.00 MB")
		s.stream(**stream)
		reload(server, "jetstream { store_dir: data, max_mem: 1KB }",
		       "config reload not supported for decreasing jetstream max memory and store")
		reload(server, "jetstream { store_dir: data, max_mem: 4MB, limits { max_ack_pending: 7 } }",
		       "Reloaded: JetStream limits")
		s.consumer()
		equal(s.api("CONSUMER.INFO.S.C")["config"]["max_ack_pending"], 7)


@test(workers=(1, 8), natsd_only=True)
def reload_turns_it_on_and_off(server):
	with JetStream(server) as s:
		for count in (1, 2, 3):
			reload(server, JS, "Reloaded: JetStream")
			s.stream("M", subjects=["M"], storage="memory")
			equal((store_one(server), s.publish("M")["seq"]), (count, 1))
			reload(server, "", "Reloaded: JetStream")
			equal((s.request("$JS.API.INFO").status, s.request("S").status, list(server.roles())), ("503", "503", ["front"]))


@test(workers=(2,), config=JS + accounts(A="off"))
def reload_changes_accounts(server):
	with JetStream(server, "A") as a:
		equal(a.ask("INFO")["error"]["err_code"], 10039)
	reload(server, JS + accounts(A="on", B="{ streams: 3, disk: 1MB }"))
	with JetStream(server, "A") as a, JetStream(server, "B") as b:
		a.stream("S", subjects=["S"])
		info = b.api("INFO")
		equal((info["streams"], info["limits"]["max_streams"], info["limits"]["max_storage"]), (0, 3, 1 << 20))


@test(config=JS + "feature_flags { js_ack_fc_v2: true, js_raft_delete_range: false, other: true }", http=True)
def feature_flags(server):
	contains(server.log(), "Configured:    js_ack_fc_v2 (opt-in), js_raft_delete_range (opt-out)")
	contains(server.log(), "Unsupported:   other")
	true("other" not in page(server, "/varz")["feature_flags"], "an unsupported flag in /varz")
	store_one(server)
	with JetStream(server) as s:
		s.consumer()
		contains(s.fetch()[0].reply, "$JS.ACK._.")
	reload(server, JS + "feature_flags { js_api_reply_v2: true, js_raft_delete_range: true }",
	       "Reloaded: feature_flags js_api_reply_v2 = true")
	equal(list(page(server, "/varz")["feature_flags"].values()), [False, True, True, False])
	server.finish()
	server.start()
	contains(server.log(), "js_raft_delete_range (enabled)")


@test(workers=(1, 8), config=JS, natsd_only=True)
def clients_before_jetstream(server):
	"""A new front beside a halted natsd-js is in the same state as at a slow start."""
	store_one(server)
	js = server.role("js")
	os.kill(js, signal.SIGSTOP)
	becomes(lambda: proc_stat(js)[0], "T", 10, what="natsd-js to halt")
	os.kill(server.role("front"), signal.SIGKILL)
	server.wait_log("natsd-front is back")
	with JetStream(server) as s, JetStream(server) as api:
		api.pub("$JS.API.INFO", "", api.replies.subject)
		s.pub("S", "unheard")
		sid = s.sub("S")
		s.pub("S", "heard")
		equal(s.msg().payload, b"heard")
		s.unsub(sid)
		s.pub("S", "request", s.replies.subject)
		s.wait_taken()
		os.kill(js, signal.SIGCONT)
		equal((s.replies.next().json["seq"], api.replies.next().json["streams"], s.request("nobody").status), (4, 1, "503"))
		equal([base64.b64decode(s.api("STREAM.MSG.GET.S", {"seq": n})["message"]["data"]) for n in (2, 3, 4)],
		      [b"unheard", b"heard", b"request"])


@test(workers=(1, 8), config=JS)
def shutdown_ends_waiting_pulls(server):
	with JetStream(server) as s, JetStream(server) as puller:
		s.stream("S", subjects=["S"])
		s.consumer()
		inbox = puller.pull()
		wait_until(lambda: s.api("CONSUMER.INFO.S.C")["num_waiting"], "the pull")
		server.finish()
		contains(inbox.next().header, b"409 Server Shutdown")


@test(config=JS + 'lame_duck_grace_period: "100s"')
def lame_duck_keeps_jetstream(server):
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
		server.signal(signal.SIGUSR2)
		server.wait_log("Entering lame duck mode")
		equal(s.publish("S")["seq"], 1)
	server.signal(signal.SIGINT)


@test(config="jetstream { store_dir: data, max_file_store: 1MB, max_memory_store: 1MB }", natsd_only=True)
def an_exceeded_limit_is_logged_once(server):
	with JetStream(server) as js:
		for storage in "file", "memory":
			js.stream(storage.upper(), storage=storage)
			equal([code(js.publish(storage + ".a", bytes(600000))) for _ in range(4)][2:], [10023] * 2)
		for storage in "file", "memory":
			server.wait_log(f"[ERR] JetStream {storage} resource limits exceeded for server")
			js.api("STREAM.PURGE." + storage.upper())
	for storage in "file", "memory":
		server.wait_log(f"JetStream is within max_{storage}_store again", 30)
	equal(server.settled_log().count("resource limits exceeded"), 2)


@test(config=JS + "natsd { ring_bytes: 2MiB }", natsd_only=True)
def a_message_that_exceeds_the_ring_is_logged_once(server):
	reload(server, JS + "natsd { ring_bytes: 2MiB }\nmax_payload: 4MB")
	with JetStream(server) as js:
		js.stream()
		equal([js.request("s.a", bytes(3 << 20)).status[:3] for _ in range(3)], ["503"] * 3)
		js.store("s.a")
	server.wait_log('A message of 3145728 bytes on "s.a" in account $G is too large for natsd-js')
	equal(server.settled_log().count("set natsd.ring_bytes above that size and restart"), 1)


main()
