#!/usr/bin/env python3
"""Power cuts under the real JetStream layer: the request mix and the model of kills/model.py, on a
natsd-js whose unsynced writes are lost, kept or torn at random (power_cut_disk.c).

The model knows every reply and delivery, so a missing acknowledged change and a reused sequence
number both fail.  NATSD_SEED repeats the requests; NATSD_CUTS sets the number of cuts.
"""

import contextlib
import os
import random
import shutil
import signal
import sys
import tempfile
import types
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
sys.path.insert(0, os.path.join(sys.path[0], "kills"))

from model_driver import Driver
from model_requests import KINDS
from natsd import build_dir, equal, gone, main, test, wait_until
from storage_client import JetStream, crash, file_server, store_of

SEED = int(os.environ.get("NATSD_SEED") or random.randrange(1 << 32))
CUTS = int(os.environ.get("NATSD_CUTS") or 15)


@contextlib.contextmanager
def programs():
	"""The supervisor looks for the other programs beside its own folder."""
	build = Path(build_dir())
	with tempfile.TemporaryDirectory() as top:
		for name in ("natsd-supervisor", "natsd-front", "natsd-raft", "natsd-js"):
			source = "tests/system/storage/natsd-js" if name == "natsd-js" else f"{name}/{name}"
			Path(top, name).mkdir()
			shutil.copy(build / source, Path(top, name))
		yield f"{top}/natsd-supervisor/natsd-supervisor"


def order_cut(driver, changes):
	draft = Path(driver.server.dir) / "cut"
	draft.write_text(f"{changes} {driver.rng.getrandbits(60)}")
	draft.chmod(0o644)
	draft.rename(store_of(driver.server) / "cut")
	driver.note("a power cut is ordered")


def cut_at_work(driver):
	"""The front survives, so that the requests in flight can be checked too."""
	pid = driver.server.role("js")
	order_cut(driver, int(200 ** driver.rng.random()))
	wait_until(lambda: driver.round() or gone(pid), "the power cut", 60)
	driver.server.role("js", other_than=pid)


def cut_everything(driver):
	"""Nothing survives but the files.  A publish outside the model makes the disk notice."""
	server, pid = driver.server, driver.server.role("js")
	with JetStream(server) as js:
		server.signal(signal.SIGSTOP)
		order_cut(driver, 1)
		js.pub("TRIGGER.x")
		wait_until(lambda: gone(pid), "the power cut")
	crash(server)
	server.start()
	driver.reconnect()


@test(server=False, natsd_only=True)
def nothing_acknowledged_is_lost():
	print(f"# NATSD_SEED={SEED}", flush=True)
	with programs() as binary, file_server(binary=binary) as server, contextlib.closing(Driver(server, SEED, KINDS)) as driver:
		server.tolerant = True
		with JetStream(server) as js:
			js.create("TRIGGER")
		for cut in range(1, CUTS + 1):
			driver.round()
			(cut_at_work if cut % 5 else cut_everything)(driver)
			driver.compare_state()
		errors = [line for line in server.log().splitlines() if "[ERR]" in line or "[FTL]" in line]
		equal([line for line in errors if signal.strsignal(signal.SIGKILL) not in line], [], "errors in the log")
		print(f"# {driver.sent.total()} requests, {CUTS} cuts")


@test(server=False, natsd_only=True)
def overwritten_keys_survive_cuts_during_compaction():
	"""A small write cache makes every batch begin a checkpoint, with its compaction."""
	print(f"# NATSD_SEED={SEED}", flush=True)
	rng, values = random.Random(SEED), {}
	with programs() as binary, file_server("}\nnatsd { write_cache: 2MB", binary=binary) as server, JetStream(server) as js:
		server.tolerant = True
		js.create("KV", max_msgs_per_subject=1)
		for _ in range(CUTS // 3):
			pid = server.role("js")
			order_cut(types.SimpleNamespace(server=server, rng=rng, note=lambda _: None), rng.randrange(20, 200))
			while not gone(pid):
				puts = [(f"KV.{rng.randrange(5 if i else 50)}", rng.randbytes(20000)) for i in range(60)]
				for key, value in puts:
					wait_until(lambda key=key, value=value: b"seq" in js.request(key, value).payload, "a put")
				values.update(puts)
			for key, value in values.items():
				seq = js.must("STREAM.MSG.GET.KV", last_by_subj=key)["message"]["seq"]
				equal(js.get("KV", seq) == value, True, key)
			equal(js.state("KV")["messages"], len(values))


main()
