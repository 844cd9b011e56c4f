#!/usr/bin/env python3
"""Makes the archives in data/ that are missing.  Those of a released format are never replaced.

usage: make_data.py format1 NATSD_SUPERVISOR | make_data.py nats-VERSION NATS_SERVER
       make_data.py history-VERSION NATS_SERVER CURRENT_NATS_SERVER
       make_data.py overflow NATSD_SUPERVISOR

A history holds a store that one release wrote, and what the current release serves from it.
"""

import json
import os
import shutil
import sys
import tarfile
import time
from pathlib import Path

from harness import history, true
from harness.jetstream import JetStream
from harness.storage import DATA, crash, describe, file_server, fill_sample, settings, store_of
from harness.volumes import fill_folder, volume

VARIANTS = {
	"plain": ("", {}),
	"compressed": ("", {"compression": "s2"}),
	"aes": ("key: secret, cipher: aes", {"compression": "s2"}),
	"chacha": ("key: secret, cipher: chacha", {"compression": "s2"}),
	"killed": ("", {}),
}
HISTORIES = {(2, 9): ("plain", "killed", "aes", "chacha"), (2, 10): ("plain", "killed"), (2, 15): ("plain", "killed")}


def tidy(member):
	member.uid = member.gid = member.mtime = 0
	member.uname = member.gname = ""
	return None if Path(member.name).name.startswith("reserve") else member


def make(path, binary, variant):
	more, config = VARIANTS[variant]
	with file_server(more, binary=binary) as server:
		folder = Path(server.dir)
		with JetStream(server) as js:
			fill_sample(js, **config)
			if server.peer:
				time.sleep(1)  # it writes the state of consumers in the background
			if server.peer and variant == "compressed":
				request, data = js.backup("S")
				(folder / "backup.json").write_text(json.dumps(request))
				(folder / "backup.s2").write_bytes(data)
		if not server.peer:
			server.stop()
			server.start()
		with JetStream(server) as js:
			if not server.peer:
				js.api("STREAM.MSG.DELETE.S", {"seq": 99, "no_erase": True})  # stays in the journal
			expected = {**describe(js), "created": js.api("STREAM.INFO.S")["created"]}
		(folder / "expected.json").write_text(json.dumps(expected))
		if variant == "killed" or not server.peer:
			crash(server)
		server.stop()
		with tarfile.open(path, "w:xz") as archive:
			for member in (folder / "store", folder / "expected.json", *folder.glob("backup.*")):
				archive.add(member, member.name, filter=tidy)


def move_journal_to_overflow(js, overflow):
	"""Updates the stream until the journal has had to begin a segment in the reserve."""
	config = js.api("STREAM.INFO.S")["config"]
	for number in range(2000):
		text = f"update {number} " + "." * 4000
		js.api("STREAM.UPDATE.S", config | {"description": text})
		if (data := overflow.read_bytes()).count(b"journal/") and text.encode() in data:
			return
	true(False, "the journal stays out of the reserve")


def make_overflow(path, binary):
	"""The files of stream T are first written after the disk has filled, and the last removal from S stays in the journal."""
	with file_server(binary=binary, start=False) as server, volume(Path(server.dir, "store"), 32) as store:
		server.configure(settings() + "\nnatsd { write_cache_age: 1h }")
		server.start()
		with JetStream(server) as js:
			fill_sample(js)
			js.stream("T")
			js.fill(20, "t.a")
		fill_folder(store)
		server.stop()
		fill_folder(store)
		server.start()
		with JetStream(server) as js:
			move_journal_to_overflow(js, store_of(server) / "overflow")
			js.api("STREAM.MSG.DELETE.S", {"seq": 99, "no_erase": True})
			expected = {**describe(js), "T": describe(js, "T")}
		crash(server)
		(store / "filler").unlink()
		Path(server.dir, "expected.json").write_text(json.dumps(expected))
		with tarfile.open(path, "w:xz") as archive:
			for name in ("store", "expected.json"):
				archive.add(Path(server.dir, name), name, filter=tidy)


def make_history(path, version, binary, current, variant):
	with file_server(VARIANTS[variant][0], binary=binary) as server:
		folder = Path(server.dir)
		with JetStream(server) as js:
			stored = history.fill(js, version, variant in ("aes", "chacha"))
		if variant == "killed":
			crash(server)
		server.stop()
		shutil.copytree(folder / "store", folder / "kept")
		time.sleep(4)  # until its timers are due
		server.binary = current
		server.start()
		with JetStream(server) as js:
			time.sleep(3)
			history.go_on(js)
			time.sleep(3)
			expected = {"stored": stored, "served": history.describe(js, stored)}
		(folder / "expected.json").write_text(json.dumps(expected))
		with tarfile.open(path, "w:xz") as archive:
			archive.add(folder / "kept", "store", filter=tidy)
			archive.add(folder / "expected.json", "expected.json", filter=tidy)


def make_histories(prefix, binary, current):
	version = tuple(int(part) for part in prefix.split("-")[1].split("."))
	for variant in HISTORIES.get(version, ("plain",)):
		path = DATA / f"{prefix}-{variant}.tar.xz"
		if not path.exists():
			make_history(path, version, os.path.abspath(binary), os.path.abspath(current), variant)


def main():
	if sys.argv[1].startswith("history-"):
		make_histories(*sys.argv[1:])
		return
	prefix, binary = sys.argv[1:]
	if prefix == "overflow":
		if not (path := DATA / "overflow.tar.xz").exists():
			make_overflow(path, os.path.abspath(binary))
		return
	for variant in VARIANTS:
		path = DATA / f"{prefix}-{variant}.tar.xz"
		if not path.exists() and (variant != "killed" or prefix.startswith("nats-")):
			make(path, os.path.abspath(binary), variant)


main()
