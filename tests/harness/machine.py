"""How busy the machine is: when to start another case, and whether a time can be measured."""

import os
import threading
import time

from harness.checks import Failure, Skip
from harness.processes import read_text

# Set by make, which runs many files at once.  A test that runs another file does not pass it on.
SIDE_BY_SIDE = bool(os.environ.pop("NATSD_SIDE_BY_SIDE", ""))
RUNNABLE_PER_CPU = 2
SAMPLE_S = 0.1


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


def _is_overloaded():
	fields = read_text("/proc/loadavg").split()
	return bool(fields) and int(fields[3].partition("/")[0]) - 1 > RUNNABLE_PER_CPU * os.cpu_count()


def await_headroom(most):
	"""Delays new work, by at most so many seconds, while threads queue for the processors.

	More cases at once would finish no sooner, and each would come closer to the time limits of servers and clients.
	"""
	if not SIDE_BY_SIDE or most < SAMPLE_S or not _is_overloaded():
		return
	end, calm = time.monotonic() + most, 0
	while calm < 3 and time.monotonic() < end:
		time.sleep(SAMPLE_S)
		calm = 0 if _is_overloaded() else calm + 1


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
