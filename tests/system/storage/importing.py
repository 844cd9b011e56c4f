#!/usr/bin/env python3
"""natsd-store import, on directories that nats-server wrote (make_data.py)."""

import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))

from natsd import add, equal, main, test, true
from storage_client import JetStream, check_sample, check_sample_goes_on, contents, file_server, store_of, tool, unpack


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
				equal(js.must("STREAM.INFO.S")["created"], expected["created"])
				check_sample_goes_on(js)
	return case


for version in ("2.14", "2.15"):
	for variant in ("plain", "compressed", "aes", "chacha", "killed"):
		add(f"{variant}_{version}", imported(f"nats-{version}-{variant}", variant if variant in ("aes", "chacha") else None),
		    server=False, natsd_only=True)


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


main()
