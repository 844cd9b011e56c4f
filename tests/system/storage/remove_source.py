#!/usr/bin/env python3
"""natsd-store remove-source takes nats-server's files, and nothing that natsd needs or lacks."""

import contextlib
import os
import re
import shutil
import subprocess
from pathlib import Path

from harness import SOURCE, Skip, add, build_dir, equal, main, test, true
from harness.build import STAND_INS
from harness.jetstream import JetStream
from harness.operate import contains
from harness.storage import DATA, check_sample, contents, file_server, store_of, tool, unpack

case = test(server=False, natsd_only=True)
BLOCK = "jetstream/$G/streams/S/msgs/1.blk"


@contextlib.contextmanager
def old_store(layout="folder"):
	"""A stopped server, the store_dir of the sample, and its description.  Yields them."""
	with file_server(start=False) as server, contextlib.ExitStack() as stack:
		home, volume = Path(server.dir, "old" if layout == "elsewhere" else ""), Path(server.dir, "volume")
		expected, top = unpack("nats-2.15-plain", home), home / "store"
		if layout in ("link", "mount"):
			(top / "jetstream").rename(volume)
		if layout == "link":
			(top / "jetstream").symlink_to(volume)
		if layout == "mount":
			(top / "jetstream").mkdir()
			if subprocess.run(["mount", "--bind", volume, top / "jetstream"], capture_output=True, check=False).returncode:
				raise Skip("cannot mount")
			stack.callback(subprocess.run, ["umount", "-l", top / "jetstream"], check=True)
		yield server, top, expected


def succeeds(*args):
	done = tool(*args)
	equal(done.returncode, 0, done.stderr)
	return done


def is_refused(top, reason, *flags):
	before, done = contents(top.parent), tool("remove-source", top, *flags)
	equal(done.returncode, 1, done.stdout)
	contains(done.stderr, "nothing was removed")
	contains(done.stderr, reason)
	true(contents(top.parent) == before, "files were changed")


def serves(server, expected):
	with JetStream(server) as js:
		check_sample(js, expected)


def only_nats_server_s_files_go(layout):
	with old_store(layout) as (server, top, expected):
		into = ["--into", store_of(server).parent]
		succeeds("import", top, *into)
		server.start()
		succeeds("remove-source", top, *into)
		if layout in ("link", "mount"):
			equal(os.listdir(top / "jetstream"), ["natsd.store"])
		else:
			true(not (top / "jetstream").exists(), "the folder is left")
		server.stop()
		server.start()
		serves(server, expected)
		equal(server.complaints(), [])


for each in "folder", "link", "mount", "elsewhere":
	add(f"only_nats_server_s_files_go_{each}", lambda layout=each: only_nats_server_s_files_go(layout), server=False, natsd_only=True)


@case
def the_files_of_each_release_are_known():
	for sample in sorted(DATA.glob("history-*-plain.tar.xz")) + sorted(DATA.glob("history-*-killed.tar.xz")):
		with file_server(start=False) as server:
			unpack(sample.name.removesuffix(".tar.xz"), server.dir)
			succeeds("import", top := store_of(server).parent)
			succeeds("remove-source", top)
			equal(os.listdir(top), ["natsd"], sample.name)


@case
def what_lies_beside_the_accounts_stays():
	with old_store() as (_, top, _):
		succeeds("import", top)
		strangers = [top / "jetstream" / name for name in ("notes.txt", "jwt/account.jwt", "lost+found/1.blk", ".old/streams/x")]
		for path in strangers:
			path.parent.mkdir(parents=True, exist_ok=True)
			path.write_text("mine")
		contains(succeeds("remove-source", top).stderr, "jetstream/jwt is left as it is")
		equal(sorted(contents(top / "jetstream")), sorted(strangers))


@case
def what_natsd_has_not_taken_over_stays():
	with old_store("elsewhere") as (server, top, _):
		into = ["--into", store_of(server).parent]
		is_refused(top, "natsd has no store in")
		server.start()
		server.stop()
		is_refused(top, "says that natsd has taken over", *into)
		shutil.rmtree(store_of(server))
		succeeds("import", top, *into)
		with open(top / BLOCK, "ab") as block:
			block.write(b"a newer message")
		is_refused(top, "has changed since natsd took over", *into)


@case
def what_an_import_has_left_out_stays():
	with old_store() as (server, top, _):
		(top / "jetstream/$G/streams/S/obs/busy/o.dat").write_bytes(b"rubbish")
		equal(tool("import", top).returncode, 2)
		is_refused(top, "the import has LEFT OUT some parts")
		(store_of(server) / "left-out").unlink()
		succeeds("remove-source", top)


@case
def an_unknown_file_or_a_link_in_an_account_is_refused():
	with old_store() as (_, top, _):
		succeeds("import", top)
		account, elsewhere = top / "jetstream/$G", top.parent / "elsewhere"
		for name in "notes.txt", ".hidden", "_js_/_meta_/future.idx":
			(account / name).parent.mkdir(parents=True, exist_ok=True)
			(account / name).touch()
			is_refused(top, f"{name} is no file of nats-server")
			(account / name).unlink()
		for path, reason in (account, "is a link"), (account / "streams/S", "is a link"), (top / BLOCK, "is not a plain file"):
			path.rename(elsewhere)
			path.symlink_to(elsewhere)
			is_refused(top, reason)
			path.unlink()
			elsewhere.rename(path)
		succeeds("remove-source", top)


@case
def a_source_in_use_is_refused():
	with old_store() as (server, top, _):
		succeeds("import", top)
		if not STAND_INS:  # OpenBSD does not know the paths of open files
			with open(top / BLOCK, "ab"):
				is_refused(top, f"is in use by process {os.getpid()}")
		stand_in = shutil.copy("/bin/sh", Path(server.dir) / "nats-server")  # for an idle one, which has no file open
		with subprocess.Popen([stand_in, "-c", "read line", "sh", "-js", "-sd", "store"], stdin=subprocess.PIPE, cwd=server.dir) as idle:
			is_refused(top, f"is in use by process {idle.pid}")


@case
def an_interrupted_removal_is_continued():
	with old_store() as (server, top, expected):
		succeeds("import", top)
		unpack("nats-2.15-plain", other := Path(server.dir, "other"))
		(top / "natsd.origin").rename(top / "natsd.origin.removing")
		(top / BLOCK).unlink()
		server.start()
		serves(server, expected)
		server.stop()
		is_refused(other / "store", "says that natsd has taken over", "--into", top)
		(top / BLOCK).write_text("nats-server has run")
		is_refused(top, "1.blk has changed since natsd took over")
		(top / BLOCK).unlink()
		succeeds("remove-source", top)
		equal(os.listdir(top), ["natsd"])


@case
def the_manual_s_init_container_imports_once():
	script = re.search(r"command: \[sh, -c, '(.*)'\]", (SOURCE / "docs/kubernetes.md").read_text())[1]
	env = {"PATH": f"{build_dir()}/natsd-js/store:{os.environ['PATH']}"}
	for layout in "folder", "link":
		with old_store(layout) as (server, top, expected):
			for imports in True, False:
				done = subprocess.run(["sh", "-c", script.replace("/data", str(top))], env=os.environ | env, capture_output=True,
				                      text=True, check=False)
				equal((done.returncode, "streams imported" in done.stdout), (0, imports), done.stderr)
			server.start()
			serves(server, expected)


main()
