"""How busy the machine is, for the cases that measure a time."""

import threading
import time

from harness.checks import Failure, Skip
from harness.processes import read_text


class Bystander(threading.Thread):
	"""A thread that wakes regularly.  `late` is its longest delay in seconds, which shows a pause of the machine."""

	EVERY = 0.05
	LONG = 0.5  # so much can be missed by a deadline

	def __init__(self):
		super().__init__(daemon=True)
		self.late = 0
		self.over = threading.Event()

	def __enter__(self):
		self.start()
		return self

	def __exit__(self, *unused):
		self.over.set()
		self.join()

	def run(self):
		while not self.over.is_set():
			begin = time.monotonic()
			self.over.wait(self.EVERY)
			self.late = max(self.late, time.monotonic() - begin - self.EVERY)


def contention():
	"""By which factor waiting for a processor has slowed this thread down so far; 1 where the system does not tell."""
	fields = read_text("/proc/thread-self/schedstat").split()
	ran, waited = (int(fields[0]), int(fields[1])) if fields else (0, 0)
	return (ran + waited) / ran if ran else 1


def _milliseconds(times):
	return " ".join(f"{t * 1e3:.0f}" for t in times) + " ms"


def in_time(measure, most, times, what):
	"""Passes when `times` of the measured times are at most `most` seconds: a busy machine makes some longer,
	and none shorter.  measure() gives a time, and whether the machine was quick while it was taken: of those one
	in four may be late, more are a Failure.  Where the machine is never quick nothing can be measured: Skip."""
	good, late, took = 0, [], []
	for _ in range(8 * times):
		t, quick = measure()
		took.append(t)
		good += t <= most
		if t > most and quick:
			late.append(t)
		if good == times:
			print(f"# {what}: {_milliseconds(took)}")
			return
		if len(late) > max(1, times // 4):
			raise Failure(f"{what}: {_milliseconds(late)} on a quick machine, {_milliseconds([most])} are the most")
	raise Skip("nothing can be measured on this machine: " + what)
