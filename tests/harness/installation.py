"""A server that runs from a copy of the build, whose programs a test replaces."""

import contextlib
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import Server, Skip, build_dir, equal, seconds

BUILD = Path(build_dir())
SOURCE = Path(__file__).resolve().parents[2]
PROGRAMS = ("supervisor", "front", "js", "raft", "lookup")
OLD = "these run the previous release until the server is restarted: "


class Installation:
	def __init__(self, root):
		self.root = root
		self.install()

	def path(self, role):
		name = "natsd-" + ("supervisor" if role == "keeper" else role)
		return Path(self.root, name, name)

	def install(self, **other):
		"""As dpkg does: new files take the place of the old ones."""
		for role in PROGRAMS:
			self.replace(role, other.get(role) or program(role))

	def replace(self, role, content):
		path = self.path(role)
		path.parent.mkdir(exist_ok=True)
		path.unlink(missing_ok=True)
		path.write_bytes(content)
		path.chmod(0o755)

	def outdated(self, server):
		"""The replaced executables that the supervisor still holds."""
		held = set()
		for fd in Path(f"/proc/{server.pid}/fd").iterdir():
			with contextlib.suppress(FileNotFoundError):  # the rings of a replaced front are closed at any time
				held.add(os.readlink(fd))
		return [role for role in PROGRAMS if f"{self.path(role)} (deleted)" in held]


@contextlib.contextmanager
def installed(config, **options):
	with tempfile.TemporaryDirectory(dir=BUILD) as root:
		files = Installation(root)
		with Server(config, binary=str(files.path("supervisor")), **options) as server:
			yield server, files


def program(role):
	return (BUILD / f"natsd-{role}/natsd-{role}").read_bytes()


def version(header, name=r"\w+_VERSION"):
	return int(re.findall(rf"#define {name} (\d+)", (SOURCE / "common" / header).read_text())[0])


def stamp(more=0):
	"""CTL_STAMP + more, as it stands in an executable."""
	if os.uname().machine != "x86_64":
		raise Skip("the stamp does not stand in the executable as four bytes")
	number = 0x6e
	for header in ("message/ctl.h", "message/frame_list.h", "ring/ring.h"):
		number = number << 8 | version(header)
	return (number + more).to_bytes(4, sys.byteorder)


def command(server, request):
	"""The exit status and all output of --signal."""
	done = subprocess.run([server.binary, "--signal", f"{request}={server.pid}"], capture_output=True, text=True, check=False,
	                      timeout=seconds(60))
	return done.returncode, (done.stdout + done.stderr).strip()


def replaced(server, before):
	return sorted(role for role, pid in server.roles().items() if pid != before[role])


def restart_front(server, request="restart-front"):
	"""It must succeed.  What it says of the connections."""
	status, output = command(server, request)
	equal(status, 0, output)
	return output


def hand_over(server, kept):
	equal(restart_front(server), f"kept {kept} client connection{'' if kept == 1 else 's'}")
