#!/usr/bin/env python3
"""--signal reset-front, the steps that it shares with restart-front, and when --signal upgrade replaces the front."""

import contextlib
import json
import os
import signal
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import (
	LONG,
	Closed,
	Server,
	Skip,
	becomes,
	equal,
	leaves,
	main,
	mqtt,
	need_long,
	seconds,
	test,
	true,
	wait_until,
)
from harness.build import SANITIZED, need_kill_points, need_linux
from harness.cluster import Cluster, frozen
from harness.deaths import KILLED
from harness.installation import OLD, command, installed, program, replaced, restart_front, stamp, version
from harness.jetstream import JetStream
from harness.operate import JS, contains, reload
from harness.processes import gone, kill_quietly
from harness.runner import add
from harness.web import page
from harness.wire import QUIET, Client, parse_msgs
from harness.workload import Workload

WAITING = "Waiting for a reload"
COMMITTED = "Stopping natsd-front"
FRONT_VERSION = version("message/ctl.h", "CTL_FRONT_VERSION")


def restart(server):
	return restart_front(server, "reset-front")


def login(server, **options):
	client = Client(server, QUIET, **options)
	client.flush()
	return client


@contextlib.contextmanager
def meanwhile(function, *args):
	with ThreadPoolExecutor(1) as pool:
		yield pool.submit(function, *args)


@contextlib.contextmanager
def memory_stream(server):
	"""It must survive, and the server's id too."""
	with JetStream(server) as s:
		s.stream("M", subjects=["M"], storage="memory")
		s.store("M", body="first")
		yield s
		with JetStream(server) as after:
			equal((after.get("M", 1), after.info["server_id"]), (b"first", s.info["server_id"]))


@contextlib.contextmanager
def old_front_waiting(server, s):
	"""reset-front has passed its commit point, and the old front waits for natsd-js to answer 100 publishes."""
	with ThreadPoolExecutor(1) as pool, frozen(server, "js"):
		for _ in range(100):
			s.post("M", reply=s.replies.subject)
		s.flush()
		outcome = pool.submit(command, server, "reset-front")
		server.wait_log(COMMITTED, timeout=30)
		yield outcome


# ---- reset-front ----

@test(workers=(1, 4), server=False, natsd_only=True)
def runs_the_new_executable_and_counts(workers):
	with installed(JS + leaves.listener(), workers=workers, http=True) as (server, files), memory_stream(server) as s:
		others = [login(server), Client(server), leaves.raw_leaf(server)]
		leaves.leafs(server, 1)
		before = server.roles()
		files.replace("front", program("front"))
		equal(restart(server), "closed 3 client connections and 1 connection to another server")
		equal((replaced(server, before), files.outdated(server)), (["front"], []))
		for client in (s, *others):
			client.until_eof()
		true(login(server).info["client_id"] > others[1].info["client_id"], "a connection id is used again")
		leaves.leafs(server, 0)
		true("[ERR]" not in server.settled_log(), "an error in the log")


@test(natsd_only=True)
def works_without_jetstream_and_clients(server):
	equal(restart(server), "closed no connection")
	login(server)


@test(workers=(1, 4), config=JS, natsd_only=True)
def answers_the_requests_that_it_has_read(server):
	with memory_stream(server), JetStream(server) as s:
		with old_front_waiting(server, s) as outcome:
			late = Client(server, QUIET, info=False)
		equal([json.loads(m.payload)["seq"] for m in parse_msgs(s.until_eof())], list(range(2, 102)))
		equal(outcome.result(), (0, "closed 2 client connections"))
		late.read_info()
		late.flush()


@test(workers=(1, 4), config=JS, natsd_only=True)
def acknowledges_all_that_it_stores(server):
	"""A publisher keeps 200 messages under way, so the restart cuts its input somewhere."""
	with JetStream(server) as s:
		s.stream("M", subjects=["M"], storage="memory")
	client, acknowledged = login(server, auto_pong=False, timeout=60), 0
	client.sub("ack")
	client.send(b"PUB M ack 0\r\n\r\n" * 200)
	with meanwhile(restart, server) as outcome, contextlib.suppress(Closed):
		while client.until(b'"seq"'):
			acknowledged += 1
			with contextlib.suppress(ConnectionError):
				client.pub("M", reply="ack")
	outcome.result()
	equal(JetStream(server).state("M")["messages"], acknowledged)


@test(config=mqtt.config(), natsd_only=True)
def publishes_wills(server):
	watcher = login(server)
	watcher.sub("will")
	watcher.flush()
	device = mqtt.Device(server, "d", will=mqtt.Message("will", "gone", qos=1, retain=True))
	equal(restart(server), "closed 2 client connections")
	device.link.until_eof()
	equal([m.payload for m in parse_msgs(watcher.until_eof())], [b"gone"])
	contains(repr(mqtt.Device(server, "later").subscribe("will").read()), "gone")


@test(server=False, natsd_only=True)
def brings_jetstream_up_to_date_first():
	with installed(JS) as (server, files), memory_stream(server):
		before = server.roles()
		files.install()
		equal(restart(server), "closed 1 client connection; replaced natsd-js first")
		equal((replaced(server, before), files.outdated(server)), (["front", "js"], ["supervisor", "lookup"]))


@test(server=False, natsd_only=True)
def keeps_the_process_if_the_new_one_fails_its_trial():
	with installed('max_payload: 1000') as (server, files), login(server) as client:
		before = server.roles()
		for content, reason in ((b"garbage", "format error"), (Path("/bin/true").read_bytes(), "cannot be used"),
		                        (program("js"), "another build"),
		                        (program("front").replace(b"max_payload\0", b"max_PAYLOAD\0"), "option max_payload is set")):
			files.replace("front", content)
			status, output = command(server, "reset-front")
			equal((status, replaced(server, before)), (1, []), output)
			contains(output, reason)
			client.flush()


@test(server=False, natsd_only=True)
def a_front_serves_earlier_supervisors_only():
	ours = stamp(FRONT_VERSION << 24)
	if ours not in program("supervisor"):
		raise Skip("the compiler has split the stamp")
	for theirs, reason in ((stamp(), None),
	                       (stamp(FRONT_VERSION + 1 << 24), f"version {FRONT_VERSION + 1} of their messages, and this program knows 0 to"),
	                       (stamp((FRONT_VERSION << 24) + 1), "the supervisor is of another build")):
		with installed("", start=False) as (server, files):
			files.replace("supervisor", program("supervisor").replace(ours, theirs))
			server.start(wait=reason is None)
			if reason is None:
				login(server)
			else:
				server.gives_up(30)
				contains(server.log(), reason)


@test(config=JS, natsd_only=True)
def leaves_nothing_behind_and_refuses_nobody(server):
	def holdings():
		maps = Path(f"/proc/{server.pid}/maps").read_text()
		return len(os.listdir(f"/proc/{server.pid}/fd")), maps.count("memfd:")

	def private_kb():
		return int(Path(f"/proc/{server.pid}/status").read_text().split("RssAnon:")[1].split()[0])

	def connect():
		while not over.wait(0.002):
			Client(server, timeout=60).close()

	over = threading.Event()
	with memory_stream(server):
		held = holdings()
		restart(server)
		memory = private_kb()
		with meanwhile(connect) as connecting:
			try:
				for _ in range(50 if LONG else 5):
					restart(server)
			finally:
				over.set()
		connecting.result()
	becomes(holdings, held)
	true(SANITIZED or private_kb() <= memory + 256, f"the supervisor has grown from {memory} to {private_kb()} kB")


# ---- beside other events ----

@test(config=JS, natsd_only=True)
def a_reload_waits_for_the_new_front(server):
	with memory_stream(server) as s:
		with old_front_waiting(server, s) as outcome:
			server.configure(JS + "max_payload: 1000")
			server.signal(signal.SIGHUP)
		equal(outcome.result()[0], 0)
		server.wait_log("Reloaded server configuration")
		equal(login(server).info["max_payload"], 1000)


@test(server=False, natsd_only=True)
def the_old_front_dies_while_a_reload_waits_for_it():
	"""If the restart overtakes the reload, the watchdog ends the old front."""
	with installed("") as (server, files):
		files.replace("front", program("front"))
		old = server.signal_role("front", signal.SIGSTOP)
		server.signal(signal.SIGHUP)
		with meanwhile(restart, server) as outcome:
			wait_until(lambda: WAITING in server.log() or outcome.done(), "the restart's turn", 60)
			if not gone(old):
				kill_quietly(old)
		contains(outcome.result(), "before it had counted")
		equal(files.outdated(server), [])
		login(server)


@test(config=JS, natsd_only=True)
def several_at_once_with_reloads_and_restarts_of_js(server):
	def one(request):
		server.signal(signal.SIGHUP)
		return command(server, request)[0]

	with memory_stream(server), ThreadPoolExecutor(2) as pool:
		equal(list(pool.map(one, ["restart-front", "restart-js", "reset-front"] * 2)), [0] * 6)
	server.wait_log("Reloaded server configuration")
	true("[ERR]" not in server.settled_log(), "an error in the log")


def ends_the_server(number):
	def case(server):
		with JetStream(server) as s:
			s.stream("M", subjects=["M"], storage="memory")
			with old_front_waiting(server, s):
				server.signal(number)
			equal(server.process.wait(seconds(60)), 0)
	return case


add("a_stop_ends_it", ends_the_server(signal.SIGTERM), config=JS, natsd_only=True)
add("lame_duck_mode_ends_it", ends_the_server(signal.SIGUSR2), config=JS, natsd_only=True)


@test(config='lame_duck_grace_period: "100s"\nlame_duck_duration: "200s"', natsd_only=True)
def is_refused_in_lame_duck_mode(server):
	with login(server) as client:
		server.signal(signal.SIGUSR2)
		server.wait_log("Entering lame duck mode")
		status, output = command(server, "reset-front")
		equal(status, 1, output)
		contains(output, "the server is shutting down")
		client.flush()
		server.signal(signal.SIGINT)
		server.process.wait(seconds(60))


def old_front_dies(place):
	def case():
		need_kill_points()
		with Server(JS, env={"NATSD_KILL": f"front: {place}"}) as server, memory_stream(server):
			server.may_die("front", KILLED)
			contains(restart(server), "the old natsd-front ended before it had")
	return case


for point in ("retire asked@1", "retire counted@1", *(f"retire step@{n}" for n in range(1, 5))):
	add("the_old_front_dies_at_" + point.replace(" ", "_").replace("@", "_"), old_front_dies(point), server=False, natsd_only=True)


def new_front_dies(place, reason, keeps_clients):
	def case():
		"""Only the new executable has a kill point of that name."""
		need_kill_points()
		with installed(JS, env={"NATSD_KILL": f"front: {place.upper()}@1*"}) as (server, files), memory_stream(server) as s:
			server.may_die("front", KILLED)
			files.replace("front", program("front").replace(f"front: {place}\0".encode(), f"front: {place.upper()}\0".encode()))
			status, output = command(server, "reset-front")
			equal((status, files.outdated(server)), (1, ["front"]), output)
			contains(output, reason)
			if keeps_clients:
				s.round_trip()
	return case


add("the_new_front_dies_in_its_trial", new_front_dies("trial", "cannot be used", True), server=False, natsd_only=True)
for point in ("attached", "opening"):
	add(f"the_new_front_dies_when_{point}", new_front_dies(point, "back to the previous executable", False), server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def a_cluster_loses_nothing():
	with Cluster() as c:
		with Workload(c) as load:
			for node in c.servers if LONG else [c.leader()]:
				node.disturb()
				c.close_sessions()
				contains(restart(node), "connections to other servers")
				c.recover()
				load.advance()
		load.check()


# ---- upgrade ----

@test(server=False, natsd_only=True)
def an_upgrade_replaces_an_unused_front():
	with installed(JS) as (server, files):
		before = server.roles()
		equal(command(server, "upgrade"), (0, "all programs are the installed ones"))
		equal(replaced(server, before), ["js"])
		files.install()
		equal(command(server, "upgrade"), (0, OLD + "natsd-supervisor"))
		equal(replaced(server, before), ["front", "js"])
		JetStream(server).round_trip()


@test(server=False, natsd_only=True)
def a_link_that_is_opening_holds_up_no_upgrade():
	hub = leaves.RawHub()
	with installed(leaves.block(leaves.remote(hub))) as (server, files), hub.accept() as link:
		before = server.roles()
		files.install()
		with Client(server) as not_logged_in:
			status, output = command(server, "upgrade")
			equal((status, replaced(server, before)), (0, ["front"]), output)
			link.until_eof()
			not_logged_in.connect(**QUIET)
			not_logged_in.flush()
		login(server)


@test(server=False, natsd_only=True)
def an_upgrade_closes_no_client_that_arrives():
	"""Each round's client arrives later, so that some come before the count and others after it."""
	with installed("") as (server, files):
		begin = time.monotonic()
		files.install()
		command(server, "upgrade")
		took, rounds = time.monotonic() - begin, 60 if LONG else 6
		for n in range(rounds):
			files.replace("front", program("front"))
			with meanwhile(command, server, "upgrade") as outcome:
				time.sleep(took * n / rounds)
				with login(server, timeout=60) as client:
					equal(outcome.result()[0], 0)
					client.flush()


@test(server=False, natsd_only=True)
def an_option_keeps_the_front():
	with installed("natsd { upgrade_front: false }") as (server, files):
		before = server.roles()
		files.install()
		equal((command(server, "upgrade"), replaced(server, before)), ((0, OLD + "natsd-supervisor, natsd-front"), []))
		reload(server, "natsd { upgrade_front: true }")
		equal((command(server, "upgrade"), replaced(server, before)), ((0, OLD + "natsd-supervisor"), ["front"]))


@test(server=False, natsd_only=True)
def a_front_that_does_not_fit_holds_up_no_upgrade():
	with installed(JS) as (server, files):
		before = server.roles()
		files.install(front=Path("/bin/true").read_bytes())
		status, output = command(server, "upgrade")
		equal((status, replaced(server, before)), (1, ["js"]), output)
		contains(output, "natsd-front was not replaced, since")


# ---- times, which a loaded machine cannot keep ----

@test(config=JS, natsd_only=True)
def a_client_is_back_within_200_ms(server):
	"""Every second time beside a subscriber that reads nothing."""
	need_long()
	gaps = []
	for n in range(20):
		client, stuck = login(server), login(server)
		stuck.sub("big")
		stuck.flush()
		for _ in range(100 * (n % 2)):
			client.pub("big", b"x" * 100_000)
		client.flush()
		with meanwhile(restart, server):
			client.until_eof()
			closed = time.monotonic()
			JetStream(server).round_trip()
			gaps.append(time.monotonic() - closed)
	for kind, times in (("alone", gaps[::2]), ("beside that subscriber", gaps[1::2])):
		print(f"# back after {sorted(round(t * 1000) for t in times)} ms, {kind}")
	true(max(gaps) < seconds(0.2), f"{max(gaps)} s")


@test(server=False, natsd_only=True)
def a_cluster_has_no_election():
	need_long()
	with Cluster() as c:
		c.js.stream()
		c.js.consumer()
		c.hosts("S.C")
		terms = [node.terms() for node in c.servers]
		for node in c.servers * 2:
			node.disturb()
			c.close_sessions()
			restart_front(node)
			c.recover()
			c.js.store("s.a")
		equal([node.terms() for node in c.servers], terms)


@test(workers=(1, 4), natsd_only=True)
def a_backlog_gets_out_and_a_stuck_subscriber_holds_up_nothing(server):
	need_long()
	reader, stuck, publisher = login(server), login(server), login(server)
	for client in (reader, stuck):
		client.sub("big")
		client.flush()
	for _ in range(300):
		publisher.pub("big", b"x" * 100_000)
	publisher.flush()
	with meanwhile(restart, server):
		server.wait_log(COMMITTED)
		equal(len(parse_msgs(reader.until_eof())), 300)
	server.wait_log("before they had taken all their output: 1")


@test(natsd_only=True)
def output_in_the_kernel_reaches_a_client_that_goes_on_sending(server):
	"""Input to a closed socket resets the connection."""
	need_long()
	need_linux("the unsent bytes of a socket")
	reader, publisher, count = login(server, rcvbuf=16384, auto_pong=False), login(server), 0
	reader.sub("big")
	reader.flush()
	for _ in range(100):
		publisher.pub("big", b"x" * 10_000)
	publisher.flush()
	with meanwhile(restart, server), contextlib.suppress(Closed):
		server.wait_log(COMMITTED)
		while reader.until(b"x\r\n"):
			count += 1
			time.sleep(0.002)
			with contextlib.suppress(ConnectionError):
				reader.pub("other")
	equal(count, 100)


@test(server=False, natsd_only=True)
def an_upgrade_leaves_a_silent_front_alone():
	need_long()
	with installed("") as (server, files):
		before = server.roles()
		files.install()
		with frozen(server, "front"):
			status, output = command(server, "upgrade")
		equal(status, 1, output)
		contains(output, "did not count its connections in time")
		login(server).close()
		equal(replaced(server, before), [])
		restart(server)


@test(http=True, natsd_only=True)
def no_page_is_cut_off(server):
	need_long()
	with meanwhile(lambda: [restart(server) for _ in range(30)]) as restarts:
		while not restarts.done():
			page(server, "varz")
	equal(set(restarts.result()), {"closed no connection"})


@test(natsd_only=True)
def an_old_front_that_hangs_is_killed(server):
	need_long()
	old = server.signal_role("front", signal.SIGSTOP)
	contains(restart(server), "before it had counted")
	wait_until(lambda: gone(old), "the end of the old front")
	login(server)


# Runs the front behind a relay of its control socket, which drops CONFIG_VALID.
NEVER_RELOADS = """
import os, select, socket, sys
outer = socket.socket(fileno=os.dup(3))
inner, front = socket.socketpair(type=socket.SOCK_SEQPACKET)
if os.fork():
	os.dup2(front.fileno(), 3)
	os.execv(sys.argv[1], sys.argv[1:])
front.close()
try:
	while True:
		source = select.select([outer, inner], [], [])[0][0]
		data, fds, _, _ = socket.recv_fds(source, 1 << 20, 8)
		if not data:
			break
		if int.from_bytes(data[:2], "little") != 12:
			socket.send_fds(inner if source is outer else outer, [data], fds)
finally:
	os._exit(0)
"""


@test(server=False, natsd_only=True)
def an_old_front_that_holds_up_a_reload_is_killed():
	"""It answers the watchdog.  An upgrade must leave it alone."""
	need_long()
	need_kill_points()
	with tempfile.NamedTemporaryFile("w") as relay:
		print(NEVER_RELOADS, file=relay, flush=True)
		with installed("", env={"NATSD_FRONT_WRAPPER": f"{sys.executable} {relay.name}"}) as (server, files), login(server) as client:
			files.install()
			server.signal(signal.SIGHUP)
			status, output = command(server, "upgrade")
			equal(status, 1, output)
			contains(output, "did not count its connections in time")
			client.flush()
			server.may_die("front", "slow to stop")
			contains(restart(server), "before it had counted")
			login(server)


main()
