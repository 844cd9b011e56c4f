#!/usr/bin/env python3
"""natsd-supervisor --selftest."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import Skip, build_dir, equal, main, seconds, test, true
from harness.build import STAND_INS
from harness.jetstream import JetStream
from harness.operate import JS, contains

PROGRAM = Path(build_dir(), "natsd-supervisor/natsd-supervisor")
ORDINARY_USER = ["setpriv", "--reuid=54321", "--regid=54321", "--clear-groups"] if os.geteuid() == 0 else []
WITHOUT_LANDLOCK = Path(build_dir(), "tests/tools/without_landlock")
USERS = "the programs have separate users and root directories"


def selftest(*wrapper, program=PROGRAM, args=()):
	"""Returns the exit status, and the lines by their first word.  Nothing may stay in the temporary folder."""
	with tempfile.TemporaryDirectory() as tmp:
		os.chmod(tmp, 0o777)
		done = subprocess.run([*wrapper, program, "--selftest", *args], env={**os.environ, "TMPDIR": tmp},
		                      capture_output=True, text=True, check=False, timeout=seconds(120))
		equal(os.listdir(tmp), [], done.stderr)
	lines = {"works": [], "in force": [], "missing": [], "FAILED": []}
	for word, _, text in (line.partition(":") for line in done.stdout.splitlines()):
		lines.setdefault(word, []).append(text.strip())
	equal(len(lines["works"]) == 5, done.returncode != 1, done.stdout + done.stderr)
	return done.returncode, lines


def missing(lines):
	return [text.split(":")[0] for text in lines["missing"]]


@test(config=JS, natsd_only=True)
def leaves_a_running_server_and_its_store_alone(server):
	if os.geteuid() != 0 or "no Landlock" in server.log():
		raise Skip("needs root and Landlock")
	roles = server.roles()
	status, lines = selftest(args=("-sd", Path(server.dir, "data"), "-p", str(server.port)))
	equal((status, missing(lines)), (2, ["natsd-lookup cannot listen"]) if STAND_INS else (0, []))
	equal(len(lines["missing"] + lines["in force"]), 10)
	equal(server.roles(), roles)
	with JetStream(server) as s:
		equal(s.api("STREAM.NAMES")["total"], 0)


@test(server=False, natsd_only=True)
def names_what_a_kernel_without_landlock_lacks():
	if STAND_INS or not WITHOUT_LANDLOCK.exists():
		raise Skip("needs Linux's own sandbox, and without_landlock")
	status, lines = selftest(*ORDINARY_USER, WITHOUT_LANDLOCK)
	equal((status, missing(lines)), (2, ["no program reads other files than its own", "no program creates files outside its folders", USERS]))
	contains(lines["missing"][0], "natsd-js, natsd-raft, natsd-keeper, natsd-lookup; this kernel offers no Landlock")


@test(server=False, natsd_only=True)
def fails_if_a_program_is_broken():
	with tempfile.TemporaryDirectory() as tree:
		for name in "natsd-front", "natsd-js", "natsd-raft", "natsd-lookup":
			Path(tree, name).mkdir()
			Path(tree, name, name).symlink_to("/bin/false" if name == "natsd-js" else Path(build_dir(), name, name))
		Path(tree, "natsd-supervisor").mkdir()
		status, lines = selftest(program=shutil.copy(PROGRAM, Path(tree, "natsd-supervisor")))
	equal((status, lines["in force"]), (1, []))
	true(lines["FAILED"][0].startswith("all five programs start"), lines)


main()
