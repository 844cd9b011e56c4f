#!/usr/bin/env python3
"""The server and its surroundings: syslog, capabilities, descriptors, the service manager."""

import contextlib
import itertools
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from harness import Server, Skip, becomes, build_dir, equal, main, seconds, test, true, wait_until
from harness.build import need_linux
from harness.certs import Authority
from harness.cluster import Cluster
from harness.jetstream import JetStream, code, schedule
from harness.operate import JS, contains, memory_limit, refuses_to_start, reload, run, under, with_mounts
from harness.web import Web, page, raftz
from harness.wire import QUIET, Client

UNIT = Path(__file__).resolve().parents[3] / "contrib/separate-users.conf"
SMALL_MACHINE = memory_limit(32 << 20)


def receive_until(receiver, mark):
	receiver.settimeout(seconds(20))
	text = ""
	while mark not in text:
		data = receiver.recv(65536)
		true(data, f"closed before {mark!r}: {text}")
		text += data.decode()
	return text


def log_to_syslog(server, url):
	server.command = lambda: [server.binary, "-a", "127.0.0.1", "-p", "-1", "-r", url]


@test(server=False)
def remote_syslog():
	for scheme, family, kind, stamp in (("udp", socket.AF_INET, socket.SOCK_DGRAM, r"\d{4}-\S+ \S+"),
	                                   ("tcp", socket.AF_INET, socket.SOCK_STREAM, r"\d{4}-\S+ \S+"),
	                                   ("unix", socket.AF_UNIX, socket.SOCK_STREAM, r"\w{3} [ \d]\d [\d:]{8}")):
		with socket.socket(family, kind) as daemon, Server(start=False) as server:
			daemon.settimeout(seconds(20))
			daemon.bind(server.dir + "/syslog" if scheme == "unix" else ("127.0.0.1", 0))
			address = daemon.getsockname()
			log_to_syslog(server, f"unix://{address}" if scheme == "unix" else f"{scheme}://127.0.0.1:{address[1]}")
			if kind == socket.SOCK_STREAM:
				daemon.listen()
			server.start(wait=False)
			with daemon.accept()[0] if kind == socket.SOCK_STREAM else daemon.dup() as receiver:
				text = receive_until(receiver, "Server is ready\n")
			true(re.search(rf"(?m)^<5>{stamp} {Path(server.binary).name}\[{server.pid}\]: Server is ready$", text), text)


@test(start=False)
def syslog_of_an_unknown_kind(server):
	log_to_syslog(server, "ftp://127.0.0.1")
	refuses_to_start(server, 'invalid network type: "ftp"')


@test(server=False, natsd_only=True)
def root_with_few_capabilities():
	need_linux("capabilities")
	if os.geteuid() != 0 or not shutil.which("setpriv"):
		raise Skip("needs root and setpriv")
	of_unit = re.findall(r"CAP_(\w+)", UNIT.read_text())
	for names in ([], ["setuid", "setgid", "chown", "kill"], of_unit):
		with Server(JS, start=False) as server:
			under(server, "setpriv", "--inh-caps=-all", "--bounding-set=" + ",+".join(["-all", *names]).lower())
			for count in (1, 2):
				server.start()
				with JetStream(server) as s:
					s.stream("S", subjects=["S"])
					server.restart_role("js")
					equal(s.publish("S")["seq"], count)
				server.finish()
			equal("All programs stay root" in server.log(), names is not of_unit)


@test(natsd_only=True)
def no_core_file(server):
	equal(resource.prlimit(server.pid, resource.RLIMIT_CORE), (0, 0))


@test(config=JS, start=False, natsd_only=True)
def read_only_file_system(server):
	with_mounts(server, "mkdir -p data/natsd; mount --bind -o ro data data")
	refuses_to_start(server, "make it writable or choose another store_dir")


@test(config=JS, start=False, http=True, natsd_only=True, args=("-D",), on_disk=True)
def small_shared_memory(server):
	"""Docker's default: memory streams are not confined to /dev/shm."""
	need_linux("shared memory outside a file system")
	with_mounts(server, "mount -t tmpfs -o size=64m none /dev/shm", "setpriv", "--inh-caps=-all", "--bounding-set=-sys_admin")
	server.start()
	with JetStream(server) as s:
		s.stream("M", subjects=["M"], storage="memory")
		for _ in range(160):
			true("error" not in (reply := s.publish("M", "x" * 500000)), reply)


@test(config=JS, start=False, http=True, natsd_only=True, args=("-D",))
def memory_streams_in_chunks(server):
	"""A limit on file sizes rules out a sparse object, as OpenBSD does.  The streams still have no file with a
	name, and survive natsd-js."""
	under(server, "prlimit", f"--fsize={2 << 30}")
	server.start()
	limit = page(server, "/jsz")["config"]["max_memory"]
	true(limit < 1536 << 20, f"a limit of {limit}")
	with JetStream(server) as s:
		s.stream("M", storage="memory", max_bytes=10 << 20)
		s.store(*["m.a"] * 1000, body="x" * 30000)
		server.restart_role("js")
		equal(s.get("M", 1000), b"x" * 30000)
	held = {fd.resolve() for fd in Path(f"/proc/{server.pid}/fd").iterdir() if fd.is_dir()}
	equal(held, {Path(server.dir, "data/natsd").resolve()})


@test(server=False, natsd_only=True)
def memory_streams_reach_their_limit_before_their_store_is_full():
	"""In both layouts, on a machine that seems to have 32 MiB."""
	for wrapper in (), ("prlimit", f"--fsize={2 << 30}"):
		with Server(JS, http=True, start=False) as server:
			with_mounts(server, SMALL_MACHINE, *wrapper)
			server.start()
			equal(limit := page(server, "/jsz")["config"]["max_memory"], 12 << 20)
			with JetStream(server) as s:
				s.stream("M", storage="memory")
				while "error" not in (reply := s.publish("m.a", "x" * 100000)):
					pass
				used = page(server, "/jsz")["memory"]
				true(0.99 * limit < used < 1.01 * limit, f"{reply} at {used} of {limit} bytes")
				s.api("STREAM.PURGE.M")
				s.store("m.a")


@test(server=False, natsd_only=True)
def subjects_count_as_memory_and_repeated_kills_give_up_memory_streams():
	with Server(JS, http=True, start=False) as server:
		with_mounts(server, SMALL_MACHINE)
		server.start()
		with JetStream(server) as s:
			s.stream("M", storage="memory")
			for n in range(6000):
				if "error" in s.publish(f"m.{n:02000}"):
					break
			true(s.state("M")["bytes"] < 11 << 20, "a subject is in its block and on the heap")
			s.api("STREAM.PURGE.M")
			while s.state("M")["bytes"] < 10 << 20:
				s.store("m.a", body="x" * 100000)
			s.stream("F")
			s.store("f.a")
			server.restart_role("js")
			for _ in range(5):
				wait_until(lambda: s.state("M"), "natsd-js")
				os.kill(server.role("js"), signal.SIGKILL)
			server.wait_log("All memory streams are given up")
			equal(s.api("STREAM.NAMES")["streams"], ["F"])
			equal(s.publish("f.a")["seq"], 2)
			s.stream("M", storage="memory")
			equal(s.publish("m.a")["seq"], 1)
			true(page(server, "/jsz")["memory"] < 1000, "the memory is still counted")


@test(server=False, natsd_only=True)
def a_member_that_gives_up_its_memory_streams_fetches_its_replicas_again():
	with Cluster() as c:
		leader, small, _ = c.servers
		small.finish()
		with_mounts(small, SMALL_MACHINE)
		c.recover()
		c.js.stream(storage="memory")
		c.elect(leader)
		js = c.connect(leader)
		js.store(*["s.a"] * 100, body="x" * 100000)
		becomes(lambda: (small.copy_of() or {}).get("messages"), 100, 30)
		for _ in range(20):  # a life that has lasted does not count
			if "All memory streams are given up" in small.log():
				break
			restarts = small.log().count("natsd-js is back")
			small.disturb()
			os.kill(small.role("js"), signal.SIGKILL)
			small.wait_log("natsd-js is back", timeout=30, count=restarts + 1)
		small.wait_log("All memory streams are given up")
		js.store("s.a")
		becomes(lambda: (small.copy_of() or {}).get("messages"), 101, 30)


@test(config=JS, start=False, http=True, natsd_only=True)
def schedules_and_pending_output_follow_the_memory_limit(server):
	def plan(n):
		return code(s.publish(f"s.{n:02000}", headers=schedule("@every 1h")))
	with_mounts(server, SMALL_MACHINE)
	server.start()
	for more, most in ("", 4 << 20), ("max_payload: 5MB", 8 << 20), ("", 4 << 20):
		reload(server, f"{JS}\n{more}")
		equal(page(server, "/varz")["max_pending"], most)
	with JetStream(server) as s:
		s.stream(allow_msg_schedules=True)
		codes = [plan(n) for n in range(600)]
		equal((set(codes[:400]), codes[-1]), ({None}, 10028))
		server.restart_role("js")
		equal((plan(600), plan(0)), (10028, None), "a new schedule, and a replaced one")
		s.store("s.plain")
		s.api("STREAM.PURGE.S")
		wait_until(lambda: plan(600) is None, "room for a schedule")


@test(config=JS, start=False, http=True, natsd_only=True)
def subscriptions_of_closed_connections_follow_the_memory_limit(server):
	"""Each connection has 400 kB of them, and 1 MiB is kept."""
	with_mounts(server, SMALL_MACHINE)
	server.start()
	for count in range(1, 5):
		with Client(server, QUIET) as c:
			for n in range(200):
				c.sub(f"s.{n:02000}")
			c.silent()
		becomes(lambda: page(server, "/connz?state=closed")["total"], count)
	closed = page(server, "/connz?state=closed&subs=1")["connections"]
	equal([(c["subscriptions"], "subscriptions_list" in c) for c in closed], 2 * [(200, False)] + 2 * [(200, True)])


@test(server=False, natsd_only=True)
def raft_logs_follow_the_memory_limit():
	"""A log that must be kept for a member's catch-up ends at 8 MiB."""
	def log_bytes():
		return next(iter(raftz(leader, "acc=A")["A"].values()))["wal"]["bytes"]
	with Cluster() as c:
		leader, late, absent = c.servers
		leader.finish()
		with_mounts(leader, SMALL_MACHINE)
		c.recover()
		c.js.stream()
		c.elect(leader)
		late.finish()
		c.js.store("s.kept")
		c.compact("S")
		late.configure(late.text.replace("pool_size: 1", 'pool_size: 1, permissions { export { deny: "$JSC.SYNC.*" } }'))
		c.start(late)
		late.wait_log("Catchup for")
		absent.finish()
		js = c.connect(leader)
		replies = (js.publish("s.a", "x" * 200000) for _ in range(60))
		equal(next((r["error"]["err_code"] for r in replies if "error" in r), None), 10023)
		true(log_bytes() > 8 << 20, f"refused too early, at {log_bytes()} bytes")
		reload(late, late.text)
		wait_until(lambda: "error" not in js.publish("s.a"), "publishing again", 30, 0.1)
		wait_until(lambda: log_bytes() < 1 << 20, "a compaction")


@contextlib.contextmanager
def health_awaits_the_backlog(small):
	"""Yields a client, and a member whose catch-up has been blocked during many publishes."""
	with Cluster() as c:
		leader, _, late = c.servers
		c.js.stream()
		c.elect(leader)
		late.finish()
		if small:
			with_mounts(late, SMALL_MACHINE)
		c.js.store("s.kept")
		c.compact("S")
		late.configure(late.text.replace("pool_size: 1", 'pool_size: 1, permissions { export { deny: "$JSC.SYNC.*" } }'))
		c.start(late)
		late.wait_log("Catchup for")
		js = c.connect(leader)
		JetStream.fill(js, 200000, "s.{}")
		yield js, late
		goal, = raftz(leader, "acc=A")["A"].values()
		wait_until(lambda: any(log["committed"] >= goal["committed"] for log in raftz(late, "acc=A")["A"].values()), "the log", 30)
		time.sleep(seconds(0.3))  # natsd-js learns the commit index every 100 ms, and does not show it
		reload(late, late.text)
		becomes(lambda: late.health(), "ok", 60, every=0.001, what="health")
		true((held := late.copy_of()["messages"]) > 200000, f"healthy with {held} messages")


@test(server=False, natsd_only=True)
def a_member_is_not_healthy_between_its_catch_up_and_its_log():
	with health_awaits_the_backlog(small=False) as (_, late):
		true(late.health() != "ok", "healthy during its catch-up")


@test(server=False, natsd_only=True)
def a_member_is_not_healthy_between_two_catch_ups():
	"""Its log outgrows 8 MiB during the first, and a snapshot replaces it.  Small messages prolong the time between."""
	def has_discarded_entries():
		js.store("s.a", body="x" * 500000)
		log, = raftz(late, "acc=A")["A"].values()
		return log["wal"]["first_seq"] > log["applied"] + 1
	with health_awaits_the_backlog(small=True) as (js, late):
		wait_until(has_discarded_entries, "a second snapshot", 30, 0.1)


@test(config=JS + "\nmax_pending: 64MB", start=False, http=True, natsd_only=True)
def a_size_that_is_set_to_its_default_ignores_the_memory_limit(server):
	with_mounts(server, SMALL_MACHINE)
	server.start()
	equal(page(server, "/varz")["max_pending"], 64 << 20)


@test(config=JS, start=False, natsd_only=True)
def a_small_memory_limit_rules_out_huge_pages(server):
	with_mounts(server, SMALL_MACHINE)
	server.start()
	for role in "front", "js":
		true("THP_enabled:\t1" not in Path(f"/proc/{server.role(role)}/status").read_text(), f"natsd-{role} may get huge pages")


@test(start=False, natsd_only=True)
def no_program_reads_the_configuration_of_openssl(server):
	"""This one demands FIPS algorithms, and no provider has them."""
	cnf = Path(server.dir, "openssl.cnf")
	cnf.write_text("openssl_conf = init\n[init]\nalg_section = algorithms\n[algorithms]\ndefault_properties = fips=yes\n")
	Path(server.dir, "key").write_text("secret")
	cert = Authority().issue("server")
	server.configure(f'jetstream {{ store_dir: data, key: secret }}\ntls {{ cert_file: "{cert.cert}", key_file: "{cert.key}" }}\n'
	                 "allow_non_tls: true")
	under(server, "env", f"OPENSSL_CONF={cnf}")
	server.start()
	with JetStream(server) as s:
		s.stream(compression="s2")
		s.store("s.a")
	server.stop()
	verify = [Path(build_dir(), "natsd-js/store/natsd-store"), "-k", "key", "verify", "data"]
	equal(subprocess.run(["env", f"OPENSSL_CONF={cnf}", *verify], cwd=server.dir, capture_output=True, check=False).returncode, 0)


@test(config=JS, start=False, natsd_only=True)
def a_small_limit_on_file_sizes_is_reported(server):
	under(server, "prlimit", f"--fsize={40 << 20}")
	refuses_to_start(server, "the limit on file sizes (ulimit -f, LimitFSIZE) is 40 MB, and must be at least 64 MB")


@test(server=False, natsd_only=True)
def a_limit_on_file_sizes_shrinks_all_shared_memory():
	body = "x" * 1000000
	for limit in 64 << 20, (200 << 20) + 512, 1 << 30:
		with Server(JS, start=False) as server:
			under(server, "prlimit", f"--fsize={limit}")
			server.start()
			with JetStream(server) as s:
				for name, storage in ("F", "file"), ("M", "memory"):
					s.stream(name, storage=storage)
					s.store(*[name.lower() + ".a"] * 20, body=body)
					s.consumer("C", name)
				server.restart_role("js")
				for name in "FM":
					equal([len(m.payload) for m in s.fetch(20, "C", name)], [len(body)] * 20)


@test(config=JS, start=False, natsd_only=True)
def a_reservation_gets_the_default_of_earlier_releases(server):
	"""Of 32 MiB, the default is 12 MiB and was 24 MiB."""
	with_mounts(server, SMALL_MACHINE)
	server.start()
	with JetStream(server) as s:
		equal(code(s.ask("STREAM.CREATE.X", {"name": "X", "storage": "memory", "max_bytes": 25 << 20})), 10028)
		s.stream("M", storage="memory", max_bytes=20 << 20)
		server.wait_log("default max_memory_store of 12 MB, and now get up to 24 MB")
		s.store(*["m.a"] * 300, body="x" * 100000)
		server.restart_role("js")
		s.store(*["m.a"] * 300, body="x" * 100000)


@test(config="jetstream { store_dir: data, max_memory_store: 12MB }", start=False, natsd_only=True)
def a_reservation_does_not_raise_a_limit_that_is_set(server):
	with_mounts(server, SMALL_MACHINE)
	server.start()
	with JetStream(server) as s:
		equal(code(s.ask("STREAM.CREATE.X", {"name": "X", "storage": "memory", "max_bytes": 13 << 20})), 10028)


@test(workers=(2,), start=False, http=True, natsd_only=True)
def reload_without_descriptors(server):
	under(server, "sh", "-c", 'ulimit -n 100 && exec "$@"', "sh")
	server.start()
	with JetStream(server) as s, contextlib.ExitStack() as crowd:
		for _ in range(100):
			crowd.enter_context(Client(server, info=False))
		server.wait_log("Accept Error")
		reload(server, JS)
		s.stream("S", subjects=["S"])
		equal(page(server, "/healthz"), {"status": "ok"})


@test(workers=(2,), start=False, natsd_only=True)
def the_descriptor_table_is_grown_before_any_thread(server):
	if not Path("/proc/self/status").exists():
		raise Skip("needs Linux")
	under(server, "sh", "-c", 'ulimit -n 1000 && exec "$@"', "sh")
	server.start()
	status = Path(f"/proc/{server.role('front')}/status").read_text()
	true(int(re.search(r"FDSize:\s*(\d+)", status)[1]) >= 1000, status)


@test(http=True)
def cpu_is_measured_over_a_second(server):
	begin = time.monotonic()
	figures = [page(server, "/varz")["cpu"] for _ in range(100)]
	changes = sum(a != b for a, b in itertools.pairwise(figures))
	true(changes <= time.monotonic() - begin + 1, f"{changes} changes: {figures}")


@test(http=True)
def bad_first_line_is_refused_at_once(server):
	with Web(server) as web:
		web.socket.settimeout(4)  # an incomplete head is refused after five seconds
		web.send("CONNECT {}\r\nPING\r\n")
		equal(web.answer().status, 400)


@test(http=True, natsd_only=True)
def reload_wait_reports_the_outcome(server):
	for config, status, reason, max_payload in (("max_payload: 1000", 0, "", 1000),
	                                            ("no_such_option: 1", 1, "no_such_option", 1000),
	                                            ("server_name: other", 1, "not supported", 1000),
	                                            ("max_payload: 2000", 0, "", 2000)):
		server.configure(config)
		exit_code, output = run(server, "--signal", f"reload-wait={server.pid}")
		equal((exit_code, page(server, "/varz")["max_payload"]), (status, max_payload), output)
		contains(output, reason)


@test(server=False, natsd_only=True)
def restarts_of_the_keeper_are_shown():
	def keeper():
		role = page(server, "/varz?natsd=1")["natsd"]["roles"].get("keeper", {})
		return role.get("state"), role.get("restarts")

	cert = Authority().issue("server")
	with Server(f"tls {{ cert_file: '{cert.cert}', key_file: '{cert.key}' }}", http=True) as server:
		becomes(keeper, ("up", 0), 10, what="the first keeper")
		os.kill(server.role("keeper"), signal.SIGKILL)
		becomes(keeper, ("up", 1), 10, what="the second keeper")


@test(config='lame_duck_duration: "10m"', start=False, natsd_only=True)
def lame_duck_asks_systemd_for_time(server):
	with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
		manager.bind(server.dir + "/notify")
		under(server, "env", f"NOTIFY_SOCKET={server.dir}/notify")
		server.start()
		server.signal(signal.SIGUSR2)
		contains(receive_until(manager, "EXTEND_"), "EXTEND_TIMEOUT_USEC=630000000")
		equal(server.process.wait(seconds(20)), 0)


@test(start=False, natsd_only=True, args=("-D",))
def a_low_cpu_quota_forbids_polling(server):
	"""The quota is one and a half processors, which counts as two for the number of threads."""
	with_mounts(server, "mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir cpu; "
	            "echo 150000 100000 >cpu.max; echo 150000 >cpu/cpu.cfs_quota_us; "
	            "echo 100000 >cpu/cpu.cfs_period_us; cd - >/dev/null")
	server.start()
	server.wait_log(f"Usable processors: {min(2, len(os.sched_getaffinity(0)))}\n")
	server.wait_log("Threads do not poll")


main()
