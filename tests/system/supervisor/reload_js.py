#!/usr/bin/env python3
"""Reloads that restart JetStream: its options, lower limits and the encryption key."""

import contextlib
import itertools
import os
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Server, becomes, build_dir, equal, main, test, true
from harness.cluster import PATIENCE, Cluster
from harness.deaths import FATAL
from harness.files import holding, matching
from harness.jetstream import JetStream, code, settings
from harness.operate import contains, reload, run
from harness.web import metric, page

PAYLOAD = "readable payload " * 60


@contextlib.contextmanager
def publisher(js, *subjects):
	"""Publishes meanwhile; every publish must be acknowledged, in order."""
	stop = threading.Event()

	def publish():
		for seq in itertools.count(1):
			equal([js.publish(subject, PAYLOAD)["seq"] for subject in subjects], [seq] * len(subjects))
			if stop.is_set():
				return
	with ThreadPoolExecutor(1) as pool:
		running = pool.submit(publish)
		try:
			yield
		finally:
			stop.set()
		running.result()


def rotation(server):
	return page(server, "jsz?natsd=true").get("key_rotation", {}).get("state")


def readable_files(server):
	return [path.name for path in holding(server.dir, "data/**/*", b"readable payload")]


@test(config=settings(), natsd_only=True, workers=(2, 8))
def options_change_behind_the_clients(server):
	with JetStream(server) as js, JetStream(server) as other:
		js.stream("F", subjects=["F"])
		js.stream("M", subjects=["M"], storage="memory")
		with publisher(js, "F", "M"):
			for own, more in (("", "js_threads: 4"), ("request_queue_limit: 99", "js_threads: 1, write_cache: 1MB"),
			                  ("domain: d", "subject_cache: 2MB, js_threads: 3")):
				before = server.role("js")
				reload(server, settings(own, f"natsd {{ {more} }}"))
				true(server.role("js") != before, "natsd-js was not restarted")
			equal(other.request("$JS.d.API.INFO").json["domain"], "d")
			before = server.role("js")
			reload(server)
			equal(server.role("js"), before)
			reload(server, settings())
			equal(other.request("$JS.d.API.INFO").status, "503")
		equal(js.state("M")["messages"], js.state("F")["messages"])


@test(config=settings("max_file_store: 100MB"), natsd_only=True)
def limits_fall_while_the_streams_fit(server):
	with JetStream(server) as js:
		js.stream(max_bytes=10 << 20)
		reload(server, settings("max_file_store: 9MB"), "below the 10485760 that streams hold or have reserved")
		reload(server, settings("max_file_store: 11MB"))
		equal(code(js.try_stream("T", subjects=["t"], max_bytes=2 << 20)), 10047)
		reload(server, settings())
		js.stream("T", subjects=["t"], max_bytes=2 << 20)


@contextlib.contextmanager
def unreadable_store(server):
	"""natsd-js cannot open the store while a link to a directory stands for one of its files.  The file is never missing."""
	marker, kept, link = min(matching(server.dir, "data/**/keys")), Path(server.dir, "keys"), Path(server.dir, "link")
	os.link(marker, kept)
	link.symlink_to(".")
	link.replace(marker)
	server.may_die("js", FATAL, times=100)
	yield
	kept.replace(marker)


@test(config=settings("key: one"), natsd_only=True)
def the_old_settings_return_if_the_start_fails(server):
	with JetStream(server) as js:
		js.stream(storage="memory")
		js.fill(3)
		with unreadable_store(server):
			reload(server, settings("key: one, domain: d"), "Failed to reload server configuration: Can't start JetStream")
		becomes(lambda: js.request("$JS.API.INFO").status, "", 60)
		equal((js.api("INFO").get("domain"), js.state()["messages"]), (None, 3))


@test(config=settings("key: one"), natsd_only=True, http=True)
def a_new_key_stays_if_the_start_fails(server):
	with JetStream(server) as js:
		js.stream()
		js.fill(3)
		with unreadable_store(server):
			server.configure(settings("key: two, prev_key: one"))
			status, output = run(server, "--signal", f"reload-wait={server.pid}")
			equal(status, 1)
			contains(output, "the new key stays in effect")
		becomes(lambda: js.request("$JS.API.INFO").status, "", 60)
		becomes(lambda: rotation(server), "done", 60)
		equal((len(js.texts()), metric(server, "natsd_reload_failed")), (3, 1))


@test(config=settings(), natsd_only=True, http=True)
def the_key_rotates(server):
	with JetStream(server) as js:
		js.stream(subjects=["s"])
		with publisher(js, "s"):
			for keys in ("key: one", "key: two, prev_key: one", "key: two, prev_key: two, cipher: aes"):
				reload(server, settings(keys), "Reloaded: JetStream encryption key")
				becomes(lambda: rotation(server), "done", 60)
			for keys in ("key: three", "key: three, prev_key: one", ""):
				reload(server, settings(keys), "config reload not supported for JetStreamKey")
			reload(server, settings("key: two, cipher: aes"))
		count = js.state()["messages"]
	equal((metric(server, "natsd_jetstream_key_rotation_running"), readable_files(server)), (0, []))
	equal(server.stop(), 0)
	server.start()
	with JetStream(server) as js:
		equal(js.texts(), [PAYLOAD] * count)


@test(config=settings("key: one"), natsd_only=True, http=True)
def only_a_start_decrypts_and_it_warns(server):
	with JetStream(server) as js:
		js.stream()
		js.publish("s.a", PAYLOAD)
	reload(server, settings("prev_key: one"), "a reload does not turn encryption off")
	equal(run(server, "--signal", f"reload-plan={server.pid}")[0], 3)
	equal((server.stop(), readable_files(server)), (0, []))
	server.start()
	server.wait_log("[WRN] JetStream has a previous key but no key")
	becomes(lambda: rotation(server), "done", 60)
	reload(server, settings())
	true(readable_files(server), "the store is still encrypted")


@test(config=settings(), natsd_only=True, http=True, workers=(2,))
def an_index_that_cannot_be_removed_holds_up_the_encryption(server):
	def readable():
		return holding(server.dir, "data/**/*", b"readable_subject")

	with JetStream(server) as js:
		js.stream()
		js.publish("s.readable_subject", PAYLOAD)
	equal(server.stop(), 0)
	indexes = list(Path(server.dir, "data/natsd").glob("index*"))
	for index in indexes:
		index.chmod(0o500)
	server.configure(settings("key: one"))
	server.start()
	server.wait_log("key rotation has rewritten", 60) # the first report of progress, after 10 s
	true(readable(), "the index was removed")
	equal(rotation(server), "running")
	for index in indexes:
		index.chmod(0o700)
	server.restart_role("js")
	becomes(lambda: rotation(server), "done", 60)
	equal(list(readable()), [])


@test(server=False, natsd_only=True)
def keys_come_from_files():
	with Server(settings(other="natsd { key_file: k }"), start=False, http=True) as server:
		key, previous = Path(server.dir, "k"), Path(server.dir, "p")
		key.write_bytes(b"\xef\xbb\xbfone\r\n")
		server.start()
		with JetStream(server) as js:
			js.stream()
			js.fill(3)
		key.write_text("two\n")
		reload(server, expected="JetStreamKey")
		for text, error in ((None, "key file"), ("", "one line"), ("a\nb", "one line"), ("one", "Reloaded server")):
			if text is not None:
				previous.write_text(text)
			reload(server, settings(other="natsd { key_file: k, prev_key_file: p }"), error)
		becomes(lambda: rotation(server), "done", 60)
		reload(server, settings("key: two", "natsd { key_file: k }"), "jetstream.key is set too")
		equal(server.stop(), 0)
		for text, status in (b"\xef\xbb\xbftwo\r\n", 0), (b"two", 0), ("two".encode("utf-16"), 1):
			key.write_bytes(text)
			done = subprocess.run([Path(build_dir(), "natsd-js/store/natsd-store"), "-k", key, "verify", Path(server.dir, "data")],
			                      capture_output=True, text=True, check=False)
			equal((done.returncode, "UTF-8" in done.stderr), (status, status != 0), done.stderr)
		server.configure(settings("key: two"))
		server.start()
		with JetStream(server) as js:
			equal(len(js.texts()), 3)


@test(server=False, natsd_only=True)
def the_key_rotates_in_a_cluster():
	with Cluster() as c:
		c.js.stream(subjects=["s"])
		for keys, old in (("key: one", ""), ("key: two", ", prev_key: one")):
			for node in c.servers:
				c.disturb()
				c.js.publish("s", PAYLOAD)
				node.configure(node.text.replace("store_dir: data", f"store_dir: data, {keys}{old}"))
				# Until natsd-raft has named its key, natsd-js refuses another.
				becomes(lambda node=node: run(node, "--signal", f"reload-plan={node.pid}")[0], 2, PATIENCE)
				reload(node)
				becomes(lambda node=node: rotation(node), "done", PATIENCE)
				equal(readable_files(node), [])
				reload(node, node.text.replace("store_dir: data", f"store_dir: data, {keys}"))
				c.recover()
		for node in c.servers:
			node.crash()
		c.start(*c.servers)
		equal(len(c.agreed_messages()), 6)


@test(config=settings("key: one"), natsd_only=True, http=True)
def a_kill_during_the_rotation_loses_nothing(server):
	with JetStream(server) as js:
		js.stream(subjects=["s"])
		for _ in range(40):
			js.publish("s", PAYLOAD * 500)
	for old, new, whole in (("one", "two", False), ("two", "three", True)):
		reload(server, settings(f"key: {new}, prev_key: {old}"))
		if whole:
			server.kill()
			server.start()
		else:
			server.signal_role("js", signal.SIGKILL)
			server.wait_log("natsd-js is back")
		becomes(lambda: rotation(server), "done", 60)
		server.configure(settings(f"key: {new}"))
		equal(run(server, "--signal", f"reload-wait={server.pid}"), (0, ""))
		server.restart_role("js")
		with JetStream(server) as js:
			equal([js.get("S", seq) for seq in range(1, 41)], [PAYLOAD.encode() * 500] * 40)
	contains(server.log(), "key rotation is complete")


main()
