#!/usr/bin/env python3
"""A disk that is really full: a small tmpfs in a mount namespace of the test's own."""

import contextlib
import ctypes
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicated"))

from natsd import Skip, equal, main, seconds, test, true, wait_until
from rig import Cluster
from storage_client import JetStream, crash, file_server, page, store_of

LIBC = ctypes.CDLL(None, use_errno=True)
NEW_MOUNTS, NEW_USER, PRIVATE_TREE, DETACH = 0x20000, 0x10000000, 0x44000, 2


def enter_namespace():
	"""Before the first thread is started."""
	uid, gid = os.getuid(), os.getgid()
	if LIBC.unshare(NEW_MOUNTS) != 0:
		if LIBC.unshare(NEW_USER | NEW_MOUNTS) != 0:
			return False
		for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
			Path("/proc/self", name).write_text(text)
	return LIBC.mount(None, b"/", None, PRIVATE_TREE, None) == 0


CAN_MOUNT = enter_namespace()


@contextlib.contextmanager
def small_server():
	with file_server("max_file_store: 10G", start=False, http=True) as server:
		top = store_of(server).parent
		top.mkdir()
		if not CAN_MOUNT or LIBC.mount(b"natsd", bytes(top), b"tmpfs", 0, b"size=160m") != 0:
			raise Skip("no tmpfs can be mounted")
		try:
			server.start()
			yield server
		finally:
			LIBC.umount2(bytes(top), DETACH)


def publish_until_refused(js, subject, payload):
	"""The last sequence that was acknowledged.  A checkpoint can bring room back after a refusal."""
	last = refusals = 0
	while refusals < 10:
		reply = js.store(subject, payload)
		last, refusals = (last, refusals + 1) if "error" in reply else (reply["seq"], 0)
		time.sleep(0.02 if refusals else 0)
	return last


def within(limit, action, what):
	begin = time.monotonic()
	wait_until(action, what)
	took = time.monotonic() - begin
	print(f"# {what}: {took * 1e3:.0f} ms")
	true(took < seconds(limit), f"{what} took {took:.3f} s")


def fill(server):
	return fill_folder(store_of(server).parent)


def fill_folder(folder):
	path = folder / "filler"
	with open(path, "ab", buffering=0) as filler, contextlib.suppress(OSError):
		while filler.write(bytes(1 << 20)):
			pass
	return path


@test(server=False, natsd_only=True)
def filled_by_another_program():
	with small_server() as server, JetStream(server) as js:
		for name in ("S", "T", "U"):
			js.create(name)
			js.pipeline([(f"{name}.x", b"before")] * 10)
		js.create("M", storage="memory")
		js.must("CONSUMER.CREATE.S.C", stream_name="S", config={"durable_name": "C", "ack_policy": "explicit"})
		wait_until((store_of(server) / "reserve").exists, "the reserve")
		filler = fill(server)
		last = publish_until_refused(js, "S.x", b"during") or 10
		within(10 * 0.1, lambda: all("error" in js.store("S.x") for _ in range(10)), "ten refusals")
		true("write error" in page(server, "/healthz").get("error", ""), "/healthz is silent")
		equal(js.get("S", 1), b"before")
		equal(js.request(js.pull("S", "C").reply, b"+ACK").header, b"")
		equal(js.must("STREAM.PURGE.T")["purged"], 10)
		js.must("STREAM.MSG.DELETE.S", seq=2)
		js.must("STREAM.DELETE.U")
		equal(js.store("M.x")["seq"], 1)
		filler.unlink()
		within(1, lambda: "error" not in js.store("S.x", b"after"), "publishing again")
		equal(server.complaints(), [])
		fill(server)
		crash(server)
		server.start()
		with JetStream(server) as again:
			equal((again.state("S")["messages"], again.get("S", last + 1)), (last, b"after"))
			again.must("STREAM.DELETE.T")
		filler.unlink()


@test(server=False, natsd_only=True)
def filled_by_a_stream():
	for size in (60000, 500000):
		with small_server() as server, JetStream(server) as js:
			js.create("S")
			last = publish_until_refused(js, "S.x", b"x" * size)
			print(f"# {last * size >> 20} MiB stored in messages of {size} bytes")
			equal(js.get("S", last), b"x" * size)
			equal(js.must("STREAM.PURGE.S")["purged"], last)
			within(1, lambda: "error" not in js.store("S.x"), "publishing after a purge")


class SmallCluster(Cluster):
	def create(self):
		super().create()
		for node in self.servers:
			node.data.mkdir(exist_ok=True)
			if not CAN_MOUNT or LIBC.mount(b"natsd", bytes(node.data), b"tmpfs", 0, b"size=100m") != 0:
				raise Skip("no tmpfs can be mounted")
			self.callback(LIBC.umount2, bytes(node.data), DETACH)


@test(server=False, natsd_only=True)
def a_purge_cures_the_full_disks_of_all_replicas():
	with SmallCluster() as cluster:
		js = cluster.js
		js.stream()
		for _ in range(60):
			js.store("s.a", body="x" * 400000)
		for node in cluster.servers:
			wait_until(lambda node=node: sum(f.stat().st_size for f in node.data.rglob("*.blk")) > 23e6, "the blocks")
			fill_folder(node.data)
		leader = cluster.leader()
		wait_until(lambda: "write error" in str(page(leader, "/healthz")), "a full leader")
		equal(js.publish("s.a", "refused")["error"]["err_code"], 10023)
		equal(js.api("STREAM.PURGE.S", {"keep": 1})["purged"], 59)
		wait_until(lambda: "error" not in js.publish("s.a", "after"), "publishing again")


main()
