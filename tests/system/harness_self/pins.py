#!/usr/bin/env python3
"""A seed that has failed is pinned once, and its line then fails only as long as its case does."""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import SOURCE, equal, main, seconds, test

case = test(server=False)
PASSES, FAILS, SKIPS = 0, 1, 77
MADE_UP = """from harness import SEED, Skip, equal, main, test
import os

@test(server=False)
def unlucky():
	equal(SEED == 13, False)

@test(server=False)
def mixed():
	if "NATS_SERVER" not in os.environ:
		raise Skip("no nats-server")

main()
"""


@contextlib.contextmanager
def made_up_tree():
	with tempfile.TemporaryDirectory() as name:
		tests = Path(name, "tests")
		tests.mkdir()
		(tests / "made_up.py").write_text(MADE_UP)
		(tests / "run").symlink_to(SOURCE / "tests/run")
		(tests / "harness").symlink_to(SOURCE / "tests/harness")
		yield tests.parent


def check_pinned(top, lines):
	(top / "tests/pinned").write_text(lines + "\n")
	env = os.environ | {"srcdir": str(top), "builddir": str(top / "build"), "NATSD_CLIENTS_DIR": str(top), "PYTHON": sys.executable}
	env.pop("NATS_SERVER", None)
	return subprocess.run([SOURCE / "tests/check-pinned"], env=env, capture_output=True, text=True, check=False, timeout=seconds(60))


@case
def a_failure_is_pinned_once():
	line = "NATSD_SEED=13 tests/made_up.py unlucky"
	with made_up_tree() as top:
		done = check_pinned(top, line)
		equal(done.returncode, FAILS, done.stdout)
		for name in "made_up", "check-pinned":
			(top / f"tests/{name}.log").write_text(done.stdout)
			(top / f"tests/{name}.trs").write_text(":test-result: FAIL\n")
		equal(subprocess.check_output([sys.executable, SOURCE / "tests/totals", "--seeds", top], text=True), line + "\n")


@case
def a_pinned_case_may_skip_but_must_exist():
	with made_up_tree() as top:
		for name, status in ("unlucky", PASSES), ("mixed", SKIPS), ("renamed", FAILS):
			equal(check_pinned(top, f"NATSD_SEED=2 tests/made_up.py {name}").returncode, status, name)


@case
def the_long_form_gets_its_nats_server():
	with made_up_tree() as top:
		(top / "nats-server").touch(0o755)
		equal(check_pinned(top, "NATSD_LONG=1 NATSD_SEED=2 tests/made_up.py mixed").returncode, PASSES)


main()
