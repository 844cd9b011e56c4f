#!/usr/bin/env python3
"""What an earlier release has stored opens whole, and an operator can go back to it.  NATSD_OLD names its natsd-supervisor."""

import functools
import itertools
import os
import subprocess
import tempfile
from pathlib import Path

from harness import Server, add, build_dir, equal, main, server_binary, test, true
from harness.cluster import META, Cluster
from harness.installation import install_build
from harness.jetstream import JetStream
from harness.storage import check_sample, check_sample_goes_on, crash, describe, file_server, fill_sample
from harness.workload import Workload

OLD = os.environ["NATSD_OLD"]
KEYS = 200000  # They fill several blocks, and the subject index on the disk.
STORES = {"plain": ("", "none"), "encrypted_and_compressed": ("key: secret", "s2")}


def check_keys(js):
	state = js.state("KEYS")
	equal((state["messages"], state["num_subjects"]), (KEYS, KEYS))
	for key in range(0, KEYS, 997):
		equal(js.api("STREAM.MSG.GET.KEYS", {"last_by_subj": f"keys.{key}"})["message"]["seq"], key + 1)


def store_opens(settings, compression, end, back=False):
	with file_server(settings, binary=server_binary() if back else OLD) as server:
		with JetStream(server) as js:
			fill_sample(js, compression=compression)
			js.stream("KEYS", max_msgs_per_subject=1, compression=compression)
			js.fill(KEYS, "keys.{}")
			expected = describe(js)
		end(server)
		server.binary = OLD if back else server_binary()
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)
			check_sample_goes_on(js)
			check_keys(js)


for kind, ending in itertools.product(STORES, (Server.stop, crash)):
	add(f"{kind}_store_opens_after_{ending.__name__}", functools.partial(store_opens, *STORES[kind], ending), server=False)
for kind, store in STORES.items():
	add(f"{kind}_store_opens_after_going_back", functools.partial(store_opens, *store, Server.stop, back=True), server=False)


@test(server=False)
def a_cluster_is_upgraded_server_by_server_and_goes_back():
	with Cluster(binaries=[OLD] * 3) as c:
		with Workload(c, keys=2) as load:
			for binary, node in itertools.product((server_binary(), OLD), c.servers):
				node.replace(binary, wipe=False)
				c.recover()
				for leader in node, c.servers[2]:
					c.elect(leader, META, "S", "S.C", "KV")
					load.advance()
		load.check()


@test(server=False)
def a_crashed_cluster_is_upgraded_at_once():
	with Cluster(binaries=[OLD] * 3) as c:
		with Workload(c, keys=2) as load:
			load.advance(100)
			for node in c.servers:
				node.crash()
				node.binary = server_binary()
			c.recover()
		load.check()


def a_running_cluster_is_upgraded_by_a_signal():
	"""natsd-js and natsd-raft of two releases meet, and then run under the earlier supervisor."""
	with tempfile.TemporaryDirectory(dir=build_dir()) as root, Cluster(binaries=[install_build(OLD, root)] * 3) as c:
		with Workload(c) as load:
			supervisor = install_build(server_binary(), root)
			for node in c.servers:
				load.advance()
				node.disturb()
				subprocess.run([supervisor, "--signal", f"upgrade={node.pid}"], check=True, capture_output=True)
				for role in ("js", "raft"):
					true(Path(root, f"natsd-{role}/natsd-{role}").samefile(f"/proc/{node.role(role)}/exe"), f"natsd-{role} was not replaced")
			c.change_leader()
			load.advance()
		load.check()


if "upgrade" in subprocess.run([OLD, "--help"], capture_output=True, text=True, check=False).stdout:
	add("a_running_cluster_is_upgraded_by_a_signal", a_running_cluster_is_upgraded_by_a_signal, server=False)

main()
