"""What the storage tests share: a server on files, and a sample stream."""

import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import zlib
from pathlib import Path

from harness import SOURCE, Server, build_dir, equal, gone, kill_quietly, tree, wait_until

DATA = SOURCE / "tests/system/storage/data"
CENTURY = 100 * 365 * 86400 * 10**9


def settings(more=""):
	return f"jetstream {{ store_dir: store\n{more} }}"


def file_server(more="", **options):
	return Server(settings(more), workers=1, **options)


def store_of(server):
	return Path(server.dir) / "store" / "natsd"


def s2(data):
	"""An S2 stream of one uncompressed chunk."""
	crc = 0xFFFFFFFF
	for byte in data:
		crc ^= byte
		for _ in range(8):
			crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
	crc ^= 0xFFFFFFFF
	masked = ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF
	return b"\xff\6\0\0S2sTwO\1" + (len(data) + 4).to_bytes(3, "little") + masked.to_bytes(4, "little") + data


def entry(name, payload, seq=0):
	return bytes([len(name), 0, seq, 0, len(payload)]) + name + payload


def archive(rest=b"\0" * 5, **state):
	return s2(b"NATSARC1" + entry(b"state.json", json.dumps(state).encode()) + rest)


def contents(folder):
	"""{path: bytes} of the files below a folder, in which a server may be at work."""
	found = {}
	for parent, _, names in os.walk(folder):
		for name in names:
			try:
				if not name.startswith("reserve"):
					found[Path(parent, name)] = Path(parent, name).read_bytes()
			except FileNotFoundError:
				pass
	return found


def crash(server):
	pids = tree(server.pid)
	for pid in pids:
		kill_quietly(pid)
	server.kill()
	wait_until(lambda: all(gone(pid) for pid in pids), "all processes to end")


def tool(*args):
	command = [Path(build_dir()) / "natsd-js/store/natsd-store", *args]
	return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


def marks(folder, account="$G", stream="S"):
	"""The sorted "consumer feature" of each mark, in the store_dir of a stopped server.  Consumer ids become ID."""
	with tempfile.TemporaryDirectory() as copy:
		shutil.copytree(Path(folder, "natsd"), Path(copy, "natsd"), ignore=shutil.ignore_patterns("reserve*"))
		command = [Path(build_dir(), "tests/system/storage/list_marks"), copy, account, stream]
		text = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout
	return sorted(re.sub(r"(?<=natsd\.features\.)\w+", "ID", text).splitlines())


def unpack(name, folder):
	"""Extracts a kept archive; returns the description of the sample that it holds."""
	with tarfile.open(DATA / f"{name}.tar.xz") as archive:
		archive.extractall(folder)
	return json.loads((Path(folder) / "expected.json").read_text())


def create(js, name, **config):
	"""The subjects of these streams, and of the stored samples, begin with the stream's name."""
	return js.stream(name, subjects=[f"{name}.>"], **config)


def fill_sample(js, **config):
	"""Stream S: gaps of every kind, headers, ids, a large message, and consumers in mid-work."""
	create(js, "S", max_bytes=120000, max_msgs_per_subject=20, duplicate_window=CENTURY, allow_msg_ttl=True, **config)
	for i in range(1, 101):
		headers = {"Nats-Msg-Id": f"id{i}", "Nats-TTL": "never"} if i % 2 == 0 else None
		js.publish("S.hot" if i % 4 == 0 else f"S.k.{i % 7}", b"payload %d " % i * (6000 if i == 50 else i % 9), headers)
	js.api("STREAM.PURGE.S", {"seq": 3})
	js.api("STREAM.PURGE.S", {"filter": "S.k.5"})
	js.api("STREAM.MSG.DELETE.S", {"seq": 30, "no_erase": True})
	js.api("STREAM.MSG.DELETE.S", {"seq": 31})
	js.publish("S.last")
	js.api("STREAM.MSG.DELETE.S", {"seq": 101, "no_erase": True})
	for name, more in {"busy": {}, "idle": {"filter_subject": "S.k.*"}, "n" * 150: {"deliver_policy": "new"}}.items():
		consumer = {"durable_name": name, "ack_policy": "explicit", "ack_wait": CENTURY, **more}
		js.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": consumer})
	acks = [js.fetch(1, "busy", "S")[0].reply for _ in range(6)]
	for at, verb in ((0, b"+ACK"), (3, b"+ACK"), (2, b"-NAK")):
		js.request(acks[at], verb)
	js.fetch(1, "busy", "S")


def describe(js, name="S"):
	"""What must be the same in every copy of a stream."""
	state = js.state(name, deleted_details=True, subjects_filter=">")
	messages = (js.ask(f"STREAM.MSG.GET.{name}", {"seq": i + 1}).get("message") for i in range(state["last_seq"]))
	return {
		"state": {key: state.get(key) for key in ("messages", "first_seq", "last_seq", "deleted", "subjects")},
		"messages": [zlib.crc32(json.dumps(m, sort_keys=True).encode()) for m in messages if m],
		"consumers": {
			c["name"]: [
				[c[part][seq] for part in ("delivered", "ack_floor") for seq in ("consumer_seq", "stream_seq")],
				c["num_ack_pending"], c["num_redelivered"], c["num_pending"], c["config"].get("filter_subject"),
			] for c in js.api(f"CONSUMER.LIST.{name}")["consumers"]
		},
	}


def check_sample(js, expected, name="S"):
	for part, found in describe(js, name).items():
		equal(found, expected[part], part)
	reply = js.publish(f"{name}.again", b"", {"Nats-Msg-Id": "id98"})
	equal((reply["seq"], reply.get("duplicate")), (98, True), "a known message id")


def check_sample_goes_on(js):
	equal(js.publish("S.next")["seq"], 102)
	equal(js.fetch(1, "busy", "S")[0].reply.split(".")[-5:-2], ["1", "13", "8"], "attempt and sequences")
