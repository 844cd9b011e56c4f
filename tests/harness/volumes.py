"""Small real file systems, in a mount namespace of the test's own.  Import it before any thread starts."""

import contextlib
import ctypes
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import Skip
from harness.cluster import Cluster

LIBC = ctypes.CDLL(None, use_errno=True)
NEW_MOUNTS, NEW_USER, PRIVATE_TREE, DETACH = 0x20000, 0x10000000, 0x44000, 2
LEAST_MIB = {"xfs": 300, "btrfs": 200}


def enter_namespace():
	uid, gid = os.getuid(), os.getgid()
	if LIBC.unshare(NEW_MOUNTS) != 0:
		if LIBC.unshare(NEW_USER | NEW_MOUNTS) != 0:
			return False
		for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
			Path("/proc/self", name).write_text(text)
	return LIBC.mount(None, b"/", None, PRIVATE_TREE, None) == 0


CAN_MOUNT = enter_namespace()


def mount_image(folder, kind, mib, mkfs_options, image_dir):
	mkfs = shutil.which(f"mkfs.{kind}", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
	if mkfs is None:
		raise Skip(f"mkfs.{kind} is not installed")
	with tempfile.NamedTemporaryFile(dir=image_dir) as image:
		image.truncate(max(mib, LEAST_MIB.get(kind, 0)) << 20)
		options = mkfs_options or (("-m", "0") if kind == "ext4" else ())
		subprocess.run([mkfs, "-q", *options, image.name], check=True, capture_output=True)
		if subprocess.run(["mount", "-o", "loop", image.name, folder], check=False, capture_output=True).returncode != 0:
			raise Skip(f"no {kind} image can be mounted")


@contextlib.contextmanager
def volume(folder, mib, kind="tmpfs", mkfs_options=(), image_dir=None):
	"""Without mkfs_options, an ext4 reserves no blocks for root."""
	folder.mkdir(exist_ok=True)
	if not CAN_MOUNT:
		raise Skip("no file system can be mounted")
	if kind != "tmpfs":
		mount_image(folder, kind, mib, mkfs_options, image_dir)
	elif LIBC.mount(b"natsd", bytes(folder), b"tmpfs", 0, b"size=%dm" % mib) != 0:
		raise Skip("no tmpfs can be mounted")
	try:
		yield folder
	finally:
		LIBC.umount2(bytes(folder), DETACH)


def fill_folder(folder):
	"""Takes all free space, as another program would.  Each sync of btrfs frees a little more."""
	path = folder / "filler"
	with open(path, "ab", buffering=0) as filler:
		for size in (16 << 20, 1 << 20, 65536, 4096, 4096):
			with contextlib.suppress(OSError):
				while True:
					os.posix_fallocate(filler.fileno(), path.stat().st_size, size)
			LIBC.syncfs(filler.fileno())
	return path


def real_bytes(folder, suffix=""):
	"""Of the files below a folder in which a server is at work."""
	total = 0
	for parent, _, names in os.walk(folder):
		for name in names:
			with contextlib.suppress(FileNotFoundError):
				total += os.stat(Path(parent, name)).st_blocks * 512 if name.endswith(suffix) else 0
	return total


class SmallCluster(Cluster):
	def create(self):
		super().create()
		for node in self.servers:
			self.enter_context(volume(node.data, 100))
