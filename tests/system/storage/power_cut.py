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
import tempfile
import types
from pathlib import Path

from harness import SEED, build_dir, equal, gone, main, test, true, wait_until
from harness.deaths import KILLED
from harness.jetstream import JetStream
from harness.model.driver import Driver
from harness.model.requests import KINDS
from harness.storage import crash, create, file_server, store_of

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
	driver.server.may_die("js", KILLED)
	driver.note("a power cut is ordered")


def cut_at_work(driver):
	"""The front survives, so that the requests in flight can be checked too."""
	pid = driver.server.role("js")
	order_cut(driver, int(200 ** driver.rng.random()))
	wait_until(lambda: driver.round() or gone(pid), "the power cut", 60)
	driver.server.role("js", other_than=pid)


def cut_now(driver, js):
	"""Nothing survives but the files.  A publish outside the model makes the disk notice."""
	server, pid = driver.server, driver.server.role("js")
	server.signal(signal.SIGSTOP)
	order_cut(driver, 1)
	js.pub("TRIGGER.x")
	wait_until(lambda: gone(pid), "the power cut")
	crash(server)
	server.start()


def cut_everything(driver):
	"""The model expects no redelivery, so a publish first makes the last deliveries durable."""
	with JetStream(driver.server) as js:
		js.publish("TRIGGER.x")
		cut_now(driver, js)
	driver.reconnect()


@test(server=False, natsd_only=True)
def nothing_acknowledged_is_lost():
	with programs() as binary, file_server(binary=binary) as server, contextlib.closing(Driver(server, SEED, KINDS)) as driver:
		with JetStream(server) as js:
			create(js, "TRIGGER")
		for cut in range(1, CUTS + 1):
			driver.round()
			driver.consume()
			(cut_at_work if cut % 5 else cut_everything)(driver)
			driver.compare_state()
		errors = [line for line in server.log().splitlines() if "[ERR]" in line or "[FTL]" in line]
		equal([line for line in errors if signal.strsignal(signal.SIGKILL) not in line], [], "errors in the log")
		print(f"# {driver.sent.total()} requests, {CUTS} cuts")


@test(server=False, natsd_only=True)
def overwritten_keys_survive_cuts_during_compaction():
	"""A small write cache makes every batch begin a checkpoint, with its compaction."""
	rng, values = random.Random(SEED), {}
	with programs() as binary, file_server("}\nnatsd { write_cache: 2MB", binary=binary) as server, JetStream(server) as js:
		create(js, "KV", max_msgs_per_subject=1)
		for _ in range(CUTS // 3):
			pid = server.role("js")
			order_cut(types.SimpleNamespace(server=server, rng=rng, note=lambda _: None), rng.randrange(20, 200))
			while not gone(pid):
				puts = [(f"KV.{rng.randrange(5 if i else 50)}", rng.randbytes(20000)) for i in range(60)]
				for key, value in puts:
					js.store(key, body=value)
				values.update(puts)
			for key, value in values.items():
				seq = js.api("STREAM.MSG.GET.KV", {"last_by_subj": key})["message"]["seq"]
				equal(js.get("KV", seq) == value, True, key)
			equal(js.state("KV")["messages"], len(values))


def consumer_info(js, name="C"):
	return js.ask(f"CONSUMER.INFO.Q.{name}")


def ack_then(js, delivery, request):
	js.pub(delivery.reply, b"+ACK")
	request()


def is_acknowledged(js):
	return consumer_info(js)["ack_floor"]["stream_seq"] == 1 and js.get("Q", 1) is None


# A request that follows the delivery of message 1, and what must hold of it after a power cut.
PROMISES = {
	"a confirmed acknowledgement": (lambda js, m: js.request(m.reply, b"+ACK"), is_acknowledged),
	"its confirmed repetition": (lambda js, m: ack_then(js, m, lambda: js.request(m.reply, b"+ACK")), is_acknowledged),
	"consumer info": (lambda js, m: ack_then(js, m, lambda: consumer_info(js)), is_acknowledged),
	"stream info": (lambda js, m: ack_then(js, m, lambda: js.state("Q")), is_acknowledged),
	"a deletion": (lambda js, _: js.api("STREAM.MSG.DELETE.Q", {"seq": 2, "no_erase": True}), lambda js: js.get("Q", 2) is None),
	"a purge": (lambda js, _: js.api("STREAM.PURGE.Q"), lambda js: js.state("Q")["messages"] == 0),
	"a deleted consumer": (lambda js, _: js.api("CONSUMER.DELETE.Q.C"), lambda js: "error" in consumer_info(js)),
	# Message 1 is acknowledged, waits for that, or comes again under the same consumer sequence.
	"no promise": (lambda js, m: ack_then(js, m, lambda: js.fetch(1, "C", "Q")[0]), lambda js: is_acknowledged(js) or
	               consumer_info(js)["num_ack_pending"] == 1 or js.fetch(1, "C", "Q")[0].reply.split(".")[-5:-2] == ["1", "1", "1"]),
}


@test(server=False, natsd_only=True)
def only_deliveries_leave_before_their_sync():
	with programs() as binary, file_server(binary=binary) as server:
		driver = types.SimpleNamespace(server=server, rng=random.Random(SEED), note=lambda _: None)
		for name, (request, holds) in PROMISES.items():
			with JetStream(server) as js:
				create(js, "TRIGGER")
				js.ask("STREAM.DELETE.Q")
				create(js, "Q", retention="workqueue")
				js.consumer("C", "Q")
				js.pipeline([("Q.a", b"job")] * 3)
				request(js, js.fetch(1, "C", "Q")[0])
				cut_now(driver, js)
			with JetStream(server) as js:
				true(holds(js), name)


main()
