"""How the build tree under test was configured."""

from pathlib import Path

from harness.checks import Skip
from harness.processes import read_text
from harness.server import build_dir

_config = read_text(Path(build_dir(), "config.h"))
KILL_POINTS = "define NATSD_KILLPOINTS 1" in _config
SANITIZED = "define NATSD_SANITIZED 1" in _config
ASAN = "define NATSD_ASAN 1" in _config
STAND_INS = "define COHERENT_MMAP 0" in _config  # --enable-openbsd-stand-ins


def need_linux(what):
	"""For a difference that docs/openbsd.md lists."""
	if STAND_INS:
		raise Skip(f"OpenBSD has no {what}")


def need_kill_points():
	if not KILL_POINTS:
		raise Skip("needs a build with --enable-killpoints")


def need_no_sanitizer():
	if SANITIZED:
		raise Skip("needs a build without sanitizers")
