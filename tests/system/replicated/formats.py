#!/usr/bin/env python3
"""The stores and logs that a cluster of an earlier release left behind still open.

	formats.py --record FILE.tar.xz	writes a sample with this build; kept samples never change
"""

import sys
import tarfile
from pathlib import Path

from rig import Cluster

# isort: split
from harness import seqs
from natsd import equal, main, test

SAMPLES = Path(__file__).resolve().parent / "data"


def record(path):
	"""A clean restart leaves snapshots, and the crash at the end leaves entries behind them."""
	with Cluster() as c:
		c.js.stream()
		c.js.consumer(ack_wait=100 * 365 * 86400 * 10**9)
		c.js.fill(5)
		c.js.ack(c.js.fetch(2)[0])
		for node in c.servers:
			node.finish()
		c.recover()
		c.js.fill(5, first=5)
		c.js.remove(7)
		c.agreed_state()
		for node in c.servers:
			node.crash()
		with tarfile.open(path, "w:xz", preset=1) as archive:
			for node in c.servers:
				archive.add(node.data, node.name)
		c.recover()


class Restored(Cluster):
	def create(self):
		super().create()
		home = Path(self.servers[0].dir)
		with tarfile.open(SAMPLES / "format1.tar.xz") as archive:
			archive.extractall(home)
		for node in self.servers:
			(home / node.name).rename(node.data)


@test(server=False, natsd_only=True)
def format_1_opens():
	with Restored() as c:
		equal(c.agreed_messages(), {seq: str(seq - 1) for seq in range(1, 11) if seq != 7})
		equal(c.agreed_state("S.C"), {"delivered": 2, "pending": 1})
		equal(seqs(c.js.fetch(1)), [3])


if sys.argv[1:2] == ["--record"]:
	record(sys.argv[2])
else:
	main()
