"""The test's end of volatile_disk.c."""

import os
import shutil
import struct
from pathlib import Path

HEAD, RECORD = struct.Struct("QQ40x"), struct.Struct("IIQQ512s")
OVERWRITTEN, EXTENDED, SYNCED = 1, 2, 3
READS, LARGE_READS, FAULTS, OPENS, READS_WITHOUT_NOWAIT, ONLY_LARGE_READS = 2, 3, 4, 5, 6, 7
STORE_SYNCS = 8
CREATION_HANGS, READING_HANGS, REMOVAL_HANGS, WRITING_FAILS, INDEX_FAILS, LOADS_WAIT, READING_FAILS = 1, 2, 4, 8, 16, 32, 64
LOG_BYTES = 1 << 31  # sparse


def install(build, top):
	"""Copies the programs to where the supervisor looks for them, and returns its path."""
	for name in ("natsd-supervisor", "natsd-front", "natsd-lookup", "natsd-raft", "natsd-js"):
		Path(top, name).mkdir()
		folder = "tests/system/replicated" if name in ("natsd-raft", "natsd-js") else name
		shutil.copy(Path(build, folder, name), Path(top, name))
	return f"{top}/natsd-supervisor/natsd-supervisor"


class VolatileDisk:
	def __init__(self, folder):
		self.log = Path(folder, "undo")
		self.reset()

	def reset(self):
		self.log.write_bytes(b"")
		os.truncate(self.log, LOG_BYTES)

	def set_full(self, full):
		with self.log.open("r+b") as log:
			log.write(bytes([full]))

	def set_stalled(self, stalled):
		"""True: syncs hang.  One of the constants: such calls do, too, and find nothing cached.

		READS includes FAULTS, with which no mapped page counts as resident.  With ONLY_LARGE_READS, syncs go on.
		With STORE_SYNCS, those of natsd-raft do.
		"""
		with self.log.open("r+b") as log:
			os.pwrite(log.fileno(), bytes([stalled]), 4)

	def set_faults(self, faults, suffix=""):
		"""Only for the files whose names end so.  Opening a file stands for reading or writing it."""
		with self.log.open("r+b") as log:
			os.pwrite(log.fileno(), bytes(1), 16)
			if faults:
				os.pwrite(log.fileno(), struct.pack("16s", suffix.encode()), 32)
				os.pwrite(log.fileno(), bytes(4), 20)
				os.pwrite(log.fileno(), bytes([faults]), 16)

	def hangs(self):
		"""A call has met the faults that were set last."""
		with self.log.open("rb") as log:
			return any(os.pread(log.fileno(), 4, 20))

	def set_id_cache(self, size):
		"""From the next start on."""
		with self.log.open("r+b") as log:
			os.pwrite(log.fileno(), struct.pack("Q", size), 24)

	def set_block_bytes(self, size):
		"""From the next start on."""
		with self.log.open("r+b") as log:
			os.pwrite(log.fileno(), struct.pack("Q", size), 48)

	def unsynced(self):
		"""The newest first."""
		with self.log.open("rb") as log:
			records = log.read(HEAD.unpack(log.read(HEAD.size))[1] * RECORD.size)
		covered = {}
		for number in reversed(range(len(records) // RECORD.size)):
			kind, length, inode, at, old = RECORD.unpack_from(records, number * RECORD.size)
			if kind == SYNCED:
				covered[inode] = max(at, covered.get(inode, 0))
			elif kind and number >= covered.get(inode, 0):
				yield kind, inode, at, old[:length]

	def lose_unsynced(self, chance):
		"""All of them, or a random half.  The server is dead.  Returns how many were lost."""
		paths = {path.stat().st_ino: path for path in self.log.parent.glob("data/**/*") if path.is_file()}
		share, lost = chance.choice((0.5, 1)), 0
		for kind, inode, at, old in self.unsynced():
			if inode not in paths or at >= paths[inode].stat().st_size or chance.random() >= share:
				continue
			with paths[inode].open("r+b") as file:
				file.seek(at)
				file.write(old)
				if kind == EXTENDED:
					file.truncate()
			lost += 1
		self.reset()
		return lost
