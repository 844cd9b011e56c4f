#!/usr/bin/env python3
"""natsd-raft among real processes.  The mixed case needs a nats-server, named by $NATSD_PEER."""

import contextlib
import json
import os
import shutil
import signal
import socket

from harness import LONG, Server, Skip, becomes, equal, main, test, true, wait_until
from harness.jetstream import STARTING, JetStream, code
from harness.operate import JS, contains, run
from harness.web import get

ACCOUNTS = """accounts { A { jetstream: on, users: [{user: A, password: A}] }, S { users: [{user: S, password: S}] } }
system_account: S
"""


def group(server, account="A"):
	"""The account's only group in /raftz; empty while there is none."""
	answer = get(server, f"/raftz?acc={account}")
	return next(iter(answer.json().get(account, {}).values()), {}) if answer.status == 200 else {}


def leader_of(servers, account="A"):
	"""Waits until these servers agree on a leader among them and have applied its whole log."""
	def level():
		groups = [group(server, account) for server in servers]
		if len({(g.get("leader"), g.get("term"), g.get("pindex")) for g in groups}) > 1:
			return None
		if any(not g or g["applied"] != g["pindex"] or g.get("catching_up") or len(g["peers"]) != 2 for g in groups):
			return None
		return next((server for server, g in zip(servers, groups) if g["state"] == "LEADER"), None)
	return wait_until(level, "a leader with level followers", timeout=30, every=0.02)


def publish(server):
	"""natsd-js subscribes a moment after natsd-raft has won an election."""
	with JetStream(server, "A") as session:
		reply = wait_until(lambda: (m := session.request("R")).status != "503" and m, "a responder", every=0.02)
		return session.checked(reply.json)["seq"]


@contextlib.contextmanager
def cluster(binaries=(None, None, None)):
	"""Three servers with the stream R on all of them."""
	with contextlib.ExitStack() as stack:
		ports = []
		for _ in binaries:
			reservation = stack.enter_context(socket.socket())
			reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
			reservation.bind(("127.0.0.1", 0))
			ports.append(reservation.getsockname()[1])
		routes = json.dumps([f"nats://127.0.0.1:{port}" for port in ports])
		servers = [stack.enter_context(Server(
			f'{JS}{ACCOUNTS}server_name: n{i + 1}\ncluster {{ name: c, listen: "127.0.0.1:{port}", routes: {routes} }}\n',
			binary=binary, http=True)) for i, (port, binary) in enumerate(zip(ports, binaries))]
		leader = leader_of(servers, "S")
		becomes(lambda: get(leader, "/healthz").status, 200, every=0.02, what="natsd-js to learn of the election")
		with JetStream(leader, "A") as session:
			reply = wait_until(lambda: code(r := session.try_stream("R", subjects=["R"], num_replicas=3)) not in STARTING and r,
			                   "a meta leader that knows all servers", every=0.1)
			session.checked(reply)
		yield servers


def others(servers, server):
	return [other for other in servers if other is not server]


@test(server=False, natsd_only=True)
def restarts_and_handovers():
	with cluster() as servers:
		leader = leader_of(servers)
		equal([(g["id"], g["size"], g["quorum_needed"]) for g in (group(server, "S") for server in servers)],
		      [("fjFyEjc1", 3, 2), ("44jzkV9D", 3, 2), ("BXScrY9i", 3, 2)])
		equal(group(leader)["traffic_account"], "S")
		equal(publish(leader), 1)
		term, process = group(leader)["term"], leader.role("raft")
		leader.restart_role("raft")
		process = leader.role("raft", other_than=process)
		equal(publish(leader_of(servers)), 2)
		equal(group(leader)["term"], term, "the term after restart-raft")

		os.kill(process, signal.SIGKILL)
		wait_until(lambda: group(leader).get("term", 0) > term, "a new term", every=0.02)
		leader = leader_of(servers)
		equal(publish(leader), 3)

		with JetStream(leader, "A"):
			leader.signal(signal.SIGUSR2)
			equal(publish(leader_of(others(servers, leader))), 4)
			true(group(leader)["observer"], "a lame duck observes")
			leader.kill()
		leader.start()
		equal(publish(leader_of(servers)), 5)


def replace_each_disk(servers):
	for count, server in enumerate(servers):
		equal(publish(leader_of(servers)), 2 * count + 1)
		server.kill()
		equal(publish(leader_of(others(servers, server))), 2 * count + 2)
		shutil.rmtree(os.path.join(server.dir, "data"))
		server.start()
		leader_of(servers, "S")
	with JetStream(leader_of(servers), "A") as session:
		equal(session.api("STREAM.INFO.R")["state"]["messages"], 6)


@test(server=False, natsd_only=True)
def every_disk_is_replaced_in_turn():
	with cluster() as servers:
		replace_each_disk(servers)


@test(server=False, natsd_only=True)
def every_disk_of_a_mixed_cluster_is_replaced_in_turn():
	peer = os.environ.get("NATSD_PEER")
	if not peer or not LONG:
		raise Skip("needs NATSD_PEER and NATSD_LONG")
	for binaries in (None, peer, None), (peer, None, peer):
		with cluster(binaries) as servers:
			replace_each_disk(servers)


@test(natsd_only=True, config=JS)
def restart_raft_needs_a_cluster(server):
	status, output = run(server, "--signal", f"restart-raft={server.pid}")
	equal(status, 1)
	contains(output, "JetStream is not clustered")


main()
