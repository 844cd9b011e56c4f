#!/usr/bin/env python3
"""natsd-store import, on directories that nats-server wrote (make_data.py)."""

import os
import shutil
import struct
import subprocess
import tarfile
import time
from pathlib import Path

from harness import Unmet, add, becomes, equal, history, main, test, true, wait_until
from harness.build import STAND_INS
from harness.jetstream import JetStream
from harness.operate import contains, refuses_to_start
from harness.storage import DATA, check_sample, check_sample_goes_on, contents, file_server, store_of, tool, unpack


def key_flag(server, key):
	path = Path(server.dir) / f"{key}.key"
	path.write_text(key + "\n")
	return ["-k", path]


def run_import(status, *args):
	done = tool("import", *args)
	equal(done.returncode, status, done.stderr)
	return done.stderr


def imported(name, cipher):
	def case():
		with file_server(f"key: secret, cipher: {cipher}" if cipher else "", start=False) as server:
			expected, top = unpack(name, server.dir), store_of(server).parent
			before = contents(top / "jetstream")
			flags = [*key_flag(server, "secret"), "--cipher", cipher] if cipher else []
			true("$G > S: " in run_import(0, top, *flags), "no progress is shown")
			true(contents(top / "jetstream") == before, "the source was changed")
			equal(any(b"S.hot" in data for data in contents(store_of(server)).values()), not cipher, "readable")
			server.start()
			with JetStream(server) as js:
				check_sample(js, expected)
				equal(js.api("STREAM.INFO.S")["created"], expected["created"])
				check_sample_goes_on(js)
	return case


for version in ("2.14", "2.15"):
	for variant in ("plain", "compressed", "aes", "chacha", "killed"):
		add(f"{variant}_{version}", imported(f"nats-{version}-{variant}", variant if variant in ("aes", "chacha") else None),
		    server=False, natsd_only=True)


@test(server=False, natsd_only=True)
def an_import_stays_inside_a_linked_volume():
	with file_server(start=False) as server:
		expected, top, volume = unpack("nats-2.15-plain", server.dir), store_of(server).parent, Path(server.dir, "volume")
		(top / "jetstream").rename(volume)
		(top / "jetstream").symlink_to(volume)
		refuses_to_start(server, "natsd-store import")
		run_import(0, top)
		equal([tool(verb, top).returncode for verb in ("verify", "origin")], [0, 0])
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)
		equal(os.listdir(top), ["jetstream"])
		server.stop()
		(volume / "$G/streams/S/msgs/99.blk").write_text("nats-server has run")
		refuses_to_start(server, "has changed since natsd took over")


@test(server=False, natsd_only=True)
def an_unfinished_import_is_continued():
	with file_server("key: new", start=False) as server:
		old, other = Path(server.dir) / "old", Path(server.dir) / "other"
		expected = unpack("nats-2.15-aes", old)
		unpack("nats-2.15-plain", other)
		shutil.move(other / "store/jetstream/$G", old / "store/jetstream/B")
		args = [old / "store", "--into", store_of(server).parent, *key_flag(server, "new")]
		true("$G > S: NOT IMPORTED: it is encrypted" in run_import(1, *args), "the missing key is not named")
		true(not store_of(server).exists(), "a server could start on half an import")
		contains(run_import(1, *args[:3], *key_flag(server, "secret")), "an earlier run used another key; remove ")
		true("B > S: imported by an earlier run" in run_import(0, *args, *key_flag(server, "secret")), "started anew")
		true("exists already" in run_import(1, *args), "an existing store is not refused")
		server.start()
		with JetStream(server) as js:
			check_sample(js, expected)


@test(server=False, natsd_only=True)
def damage_is_named_and_the_rest_is_taken():
	with file_server(start=False) as server:
		expected, top = unpack("nats-2.15-plain", server.dir), store_of(server).parent
		stream = top / "jetstream/$G/streams/S"
		block = stream / "msgs/1.blk"
		block.write_bytes(block.read_bytes().replace(b"payload 49", b"payload XX"))
		(stream / "obs/busy/o.dat").write_bytes(b"rubbish")
		report = run_import(2, top)
		for text in ("LEFT OUT: block 1: ", "after sequence 48", "LEFT OUT: consumer busy: corrupt state file"):
			true(text in report, report)
		server.start()
		with JetStream(server) as js:
			state = js.state("S")
			equal((state["messages"], state["consumer_count"]), (expected["state"]["messages"] - 1, 2))


# ---- stores of each release ----


def serves_as_nats_server(server, expected):
	def served():
		return history.describe(js, expected["stored"])

	server.start()
	with JetStream(server) as js:
		# A source without a position starts at a time, so the new message must not come before it asks.
		wait_until(lambda: js.api("STREAM.INFO.BEHIND")["sources"][0]["active"] >= 0, "the source", 30)
		history.go_on(js)
		try:
			becomes(served, expected["served"], every=0.05, what="the same streams")
		except Unmet:
			for name, found in served().items():
				equal(found, expected["served"][name], name)
			raise


def history_of(name):
	def case():
		cipher = name.rsplit("-", 1)[1] in ("aes", "chacha")
		with file_server("key: secret" if cipher else "", start=False) as server:
			expected = unpack(name, server.dir)
			run_import(0, store_of(server).parent, *(key_flag(server, "secret") if cipher else []))
			serves_as_nats_server(server, expected)
	return case


for archive in sorted(DATA.glob("history-*.tar.xz")):
	stem = archive.name.removesuffix(".tar.xz")
	add(stem.replace("-", "_"), history_of(stem), server=False, natsd_only=True)


def varint(number):
	return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


@test(server=False, natsd_only=True)
def a_schedule_keeps_its_next_time():
	"""By its message, PLANS.soon is overdue; sched.db says that it is not, and that PLANS.far is."""
	with file_server(start=False) as server:
		stored, top = unpack("history-2.15-plain", server.dir)["stored"]["PLANS"], store_of(server).parent
		plans = top / "jetstream/$G/streams/PLANS/msgs"
		block, schedules = (plans / "1.blk").read_bytes(), struct.pack("<BQQ", 1, 2, stored + 1)
		for subject, at in ((b"PLANS.soon", 2 * history.CENTURY), (b"PLANS.far", 1)):
			(seq,) = struct.unpack_from("<Q", block, block.index(subject) - 18)
			schedules += struct.pack("<H", len(subject)) + subject + varint(2 * at) + varint(seq)
		(plans / "sched.db").write_bytes(schedules)
		run_import(0, top)
		server.start()
		with JetStream(server) as js:
			wait_until(lambda: js.state("PLANS")["last_seq"] > stored, "a scheduled message")
			equal(sorted(js.state("PLANS", subjects_filter="PLANS.run.>")["subjects"]), ["PLANS.run.far", "PLANS.run.past"])


@test(server=False, natsd_only=True)
def deliveries_of_removed_messages_are_dropped():
	"""In DELETED, message 3 was purged and 9 deleted, but 11 is there."""
	with file_server(start=False) as server:
		unpack("history-2.15-plain", server.dir)
		top, now = store_of(server).parent, varint(2 * int(time.time()))
		pending = b"".join(bytes([seq, number, 0]) for number, seq in enumerate((3, 9, 11), 1))
		(top / "jetstream/$G/streams/DELETED/obs/busy/o.dat").write_bytes(bytes([22, 2, 0, 0, 3, 11, 3]) + now + pending + b"\0")
		run_import(0, top)
		server.start()
		with JetStream(server) as js:
			info = js.api("CONSUMER.INFO.DELETED.busy")
			equal((info["num_ack_pending"], info["ack_floor"]["stream_seq"]), (1, 10))


@test(server=False, natsd_only=True)
def a_backup_of_2_9_keeps_its_deletions():
	with file_server() as server, JetStream(server) as js:
		expected = unpack("history-2.9-plain", Path(server.dir) / "old")["served"]["LAST"]
		stream = Path(server.dir) / "old/store/jetstream/$G/streams/LAST"
		with tarfile.open(Path(server.dir) / "backup.tar", "w", format=tarfile.USTAR_FORMAT) as backup:
			for name in ("meta.inf", "msgs/1.idx", "msgs/1.blk"):
				backup.add(stream / name, name)
		reply = js.restore({"config": {"name": "LAST", "subjects": ["LAST.>"]}, "state": {}},
		                   s2_frames((Path(server.dir) / "backup.tar").read_bytes()))
		equal([reply["state"][key] for key in ("messages", "first_seq", "last_seq")], expected["state"])


def s2_frames(data):
	"""One uncompressed chunk, with its masked CRC-32C."""
	crc = 0xffffffff
	for byte in data:
		crc ^= byte
		for _ in range(8):
			crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
	crc ^= 0xffffffff
	masked = ((crc >> 15 | crc << 17) + 0xa282ead8) & 0xffffffff
	return b"\xff\x06\x00\x00S2sTwO\x01" + (len(data) + 4).to_bytes(3, "little") + struct.pack("<I", masked) + data


# ---- what is refused ----


@test(server=False, natsd_only=True)
def what_is_not_understood_is_named():
	for name, data, text in (
		("streams/PLANS/msgs/future.db", b"", "PLANS: NOT IMPORTED: msgs/future.db is no file of nats-server"),
		("streams/QUEUE/obs/worker/o.more", b"", "QUEUE: NOT IMPORTED: obs/worker/o.more is no file"),
		("future", b"", "$G/future is no file"),
		("streams/COPY/sources.db", b"\x02" + bytes(16), "COPY: NOT IMPORTED: sources.db: its version 2 is not known"),
		("streams/PLANS/msgs/sched.db", b"\x01\x01", "PLANS: NOT IMPORTED: sched.db: it is damaged"),
	):
		with file_server(start=False) as server:
			unpack("history-2.15-plain", server.dir)
			(store_of(server).parent / "jetstream/$G" / name).write_bytes(data)
			contains(run_import(1, store_of(server).parent), text)
			true(not store_of(server).exists(), "a server could start on half an import")


@test(server=False, natsd_only=True)
def a_damaged_idx_is_reported():
	with file_server(start=False) as server:
		unpack("history-2.9-plain", server.dir)
		(store_of(server).parent / "jetstream/$G/streams/QUEUE/msgs/1.idx").write_bytes(b"rubbish")
		contains(run_import(2, store_of(server).parent), "QUEUE: LEFT OUT: 1.idx is damaged")


@test(server=False, natsd_only=True)
def a_store_in_use_is_refused():
	with file_server(start=False) as server:
		unpack("nats-2.15-plain", server.dir)
		top = store_of(server).parent
		if not STAND_INS:  # OpenBSD does not know the paths of open files
			with open(top / "jetstream/$G/streams/S/msgs/1.blk", "ab"):
				contains(run_import(1, top), f"is in use by process {os.getpid()}")
		# An idle nats-server has no file open.  A shell under its name stands in for it.
		stand_in = shutil.copy("/bin/sh", Path(server.dir) / "nats-server")
		for flags in (["-js", "-sd", "store"], [f"--config={server.conf_path}"]):
			with subprocess.Popen([stand_in, "-c", "read line", "sh", *flags], stdin=subprocess.PIPE, cwd=server.dir) as idle:
				contains(run_import(1, top), f"is in use by process {idle.pid}")
		run_import(0, top)


def append_to_block(top):
	with open(top / "jetstream/$G/streams/S/msgs/1.blk", "ab") as block:
		block.write(b"a newer message")


@test(server=False, natsd_only=True)
def a_source_that_changed_after_its_import_is_noticed():
	for source in ("store", "old/store"):
		with file_server(start=False) as server:
			source, top = Path(server.dir) / source, store_of(server).parent
			unpack("nats-2.15-plain", source.parent)
			run_import(0, source, "--into", top)
			shutil.move(source / "jetstream", source / "moved")
			shutil.copytree(source / "moved", source / "jetstream", copy_function=shutil.copyfile)
			server.start()  # a copy is no change
			equal(server.stop(), 0)
			equal(tool("origin", top).returncode, 0)
			append_to_block(source)
			refuses_to_start(server, "has changed since natsd took over from it")
			checked = tool("origin", top)
			equal((checked.returncode, "has changed since" in checked.stderr), (1, True))
			(top / "natsd.origin").unlink()
			equal(tool("origin", top).returncode, 0)
			server.start()


@test(server=False, natsd_only=True)
def an_import_is_not_continued_from_a_changed_source():
	with file_server(start=False) as server:
		unpack("nats-2.15-aes", server.dir)
		top = store_of(server).parent
		run_import(1, top)
		append_to_block(top)
		contains(run_import(1, top, *key_flag(server, "secret")), "has changed since an earlier run")


@test(server=False, natsd_only=True)
def help_is_no_error():
	done = tool("--help")
	equal((done.returncode, done.stdout.startswith("usage: ")), (0, True))


@test(natsd_only=True)
def names_the_release_and_commit_as_the_server_does(server):
	shown = subprocess.check_output([server.binary, "-v"], text=True)
	wanted = [line for line in shown.splitlines() if line.startswith(("natsd: v", "commit: "))]
	true(wanted, "the server names no release")
	equal(tool("-v").stdout.splitlines(), wanted)


main()
