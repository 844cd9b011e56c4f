"""A server that runs from a copy of the build, whose programs a test replaces."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import Server, Skip, build_dir, equal, seconds, true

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


def install_build(supervisor, root):
	"""The programs of that build tree take the place of those in `root`."""
	for file in Path(supervisor).parents[1].glob("natsd-*/natsd-*"):
		if file.name == file.parent.name:
			(target := Path(root, file.name, file.name)).parent.mkdir(exist_ok=True)
			target.unlink(missing_ok=True)
			shutil.copy(file, target)
	return str(Path(root, "natsd-supervisor/natsd-supervisor"))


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


def upgrade(server, files, roles=PROGRAMS):
	"""Installs these programs anew, and runs --signal upgrade.  Returns the reply's line about the connections."""
	for role in roles:
		files.replace(role, program(role))
	status, output = command(server, "upgrade")
	equal(status, 0, output)
	return output.splitlines()[-1]


def upgrade_keeping_all(server, roles=PROGRAMS):
	"""For a server that has its Installation in `files`."""
	said = upgrade(server, server.files, roles)
	true(said.startswith("kept") and "closed" not in said and "lost" not in said, said)


def replaced(server, before):
	return sorted(role for role, pid in server.roles().items() if pid != before[role])


def restart_front(server, request="restart-front"):
	"""It must succeed.  What it says of the connections."""
	status, output = command(server, request)
	equal(status, 0, output)
	return output


def hand_over(server, kept):
	equal(restart_front(server), f"kept {kept} client connection{'' if kept == 1 else 's'}")
