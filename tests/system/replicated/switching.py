#!/usr/bin/env python3
"""A member of a cluster starts on the volume that a nats-server has left.

usage: switching.py --capture NATS_SERVER	makes data/member.tar.xz
"""

import shutil
import subprocess
import sys
import tarfile
import time
from pathlib import Path

from harness import build_dir, equal, main, seconds, test, true
from harness.cluster import META, Cluster
from harness.jetstream import becomes
from harness.operate import contains, refuses_to_start
from harness.storage import tool
from harness.web import raftz

VOLUME = Path(__file__).parent / "data/member.tar.xz"
case = test(server=False, natsd_only=True)


def create_streams(c):
	"""S has three replicas, and ONE is on the last server only."""
	c.js.stream()
	c.js.stream("ONE", num_replicas=1, placement={"tags": ["n2"]})
	c.js.fill(5)
	c.agreed_state()


def capture(binary):
	with Cluster(binaries=[binary] * 3) as c:
		create_streams(c)
		c.js.fill(3, "one.a")
		c.js.consumer("C", "ONE")
		for n in range(100):  # until one is placed on the last server
			if c.js.consumer(f"single{n}", num_replicas=1)["cluster"]["leader"] == "n2":
				break
		time.sleep(1)
		c.servers[2].stop()
		with tarfile.open(VOLUME, "w:xz") as archive:
			archive.add(c.servers[2].data / "jetstream", "jetstream")


def put_old_volume(node, without=None):
	node.finish()
	node.wipe()
	with tarfile.open(VOLUME) as archive:
		archive.extractall(node.data)
	if without:
		shutil.rmtree(node.data / "jetstream/A/streams" / without)


def run_import(node, *flags):
	return subprocess.run([Path(build_dir(), "natsd-js/store/natsd-store"), "import", node.data, *flags],
	                      capture_output=True, text=True, timeout=seconds(60), check=False)


@case
def replicated_streams_come_from_the_peers_and_the_others_from_the_import():
	with Cluster() as c:
		create_streams(c)
		member = c.servers[2]
		put_old_volume(member)
		refuses_to_start(member, 'have one replica or are encrypted ("A > ONE"); run "natsd-store import"')
		done = run_import(member)
		equal(done.returncode, 2, done.stderr)
		for text in ("A > S: replicated, and left to", "A > S: LEFT OUT: the position of consumer single", "A > ONE: 3 mess"):
			contains(done.stderr, text)
		c.recover()
		equal((c.agreed_state()["messages"], c.js.state("ONE")["messages"]), (5, 3))
		c.hosts("ONE.C", 1)

		c.js.api("STREAM.DELETE.ONE")
		put_old_volume(member, without="ONE")
		c.recover()
		contains(member.log(), 'Consumers with one replica lose their positions in the switch: "A > S > single')
		equal(c.agreed_state()["messages"], 5)
		c.elect(member, META)


@case
def the_source_goes_only_when_the_member_has_its_streams():
	with Cluster() as c:
		c.js.stream()
		c.js.fill(5)
		c.agreed_state()
		member = c.servers[2]
		put_old_volume(member, without="ONE")
		(member.data / "jetstream").rename(volume := Path(member.dir, "volume"))
		(member.data / "jetstream").symlink_to(volume)
		for node in c.servers[:2]:
			node.finish()
		c.start(member)
		member.wait_log("natsd-store remove-source")
		contains(tool("remove-source", member.data).stderr, "nothing was removed: natsd has not fetched")
		c.recover()
		member.wait_log("has fetched the streams")
		done = tool("remove-source", member.data)
		equal((done.returncode, [path.name for path in volume.iterdir()]), (0, ["natsd.store"]), done.stderr)
		member.finish()
		c.recover()
		equal(c.agreed_state()["messages"], 5)
		equal(tool("remove-source", member.data).stdout, "0 files of nats-server removed\n")


@case
def members_that_switch_together_do_not_found_an_empty_cluster():
	with Cluster() as c:
		for node in c.servers:
			put_old_volume(node, without="ONE")
		c.start(*c.servers)
		for node in c.servers:
			becomes(lambda node=node: c.is_linked(node), True)
			becomes(lambda node=node: raftz(node).get("SYS", {}).get(META, {}).get("observer"), True)
			true(node.health() != "ok", "it is healthy without its streams")
			contains(tool("remove-source", node.data).stderr, "natsd has not fetched")


@case
def a_member_without_streams_does_not_found_an_empty_cluster():
	"""Nothing on the volume of n0 says that the cluster has streams, so it asks the others for their votes."""
	with Cluster() as c:
		for node in c.servers:
			put_old_volume(node, without="ONE")
		shutil.rmtree(c.servers[0].data / "jetstream/A")
		c.start(*c.servers)
		for node in c.servers:
			becomes(lambda node=node: c.is_linked(node), True)
		until = time.monotonic() + 3  # an election takes a fraction of that
		while time.monotonic() < until:
			equal([raftz(node).get("SYS", {}).get(META, {}).get("leader") for node in c.servers], [None] * 3)
			time.sleep(0.1)


@case
def a_member_s_store_needs_a_flag_to_stand_alone():
	with Cluster() as c:
		node = c.servers[2]
		put_old_volume(node)
		run_import(node)
		node.configure(node.text.split("cluster {")[0])
		refuses_to_start(node, "this server has no cluster to fetch them from")
		shutil.rmtree(node.data / "natsd")
		refuses_to_start(node, "natsd-store import --replicated")
		equal(run_import(node, "--replicated").returncode, 0)
		c.start(node)
		equal(c.connect(node).state("S")["messages"], 5)


if sys.argv[1:2] == ["--capture"]:
	capture(sys.argv[2])
else:
	main()
