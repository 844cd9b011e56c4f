"""Waiting for a value or a condition.

One that is still wrong after its deadline is a wrong result, so its case is never repeated.  Instead, a pause of the
machine extends the deadline.
"""

import contextlib
import time

from harness.checks import NotReady, Unmet, seconds
from harness.machine import Bystander


def _attempts(timeout, shortest, longest):
	"""Yields before each attempt.  The sleeps between them grow with the wait, and the last begins after the deadline."""
	yield
	begin, left = time.monotonic(), seconds(timeout)
	while left > 0:
		end = time.monotonic() + left
		with Bystander() as machine:
			while time.monotonic() < end:
				time.sleep(max(shortest, min(longest, (time.monotonic() - begin) / 10)))
				yield
		left = min(machine.late, left) if machine.late >= Bystander.LONG else 0
	yield


def wait_until(predicate, what, timeout=10, every=0.002, slowing_to=0):
	"""The predicate's first true value.

	slowing_to: the sleeps grow with the wait, up to so many seconds.  That suits a condition that lasts.
	"""
	with contextlib.closing(_attempts(timeout, every, slowing_to)) as attempts:
		for _ in attempts:
			with contextlib.suppress(NotReady):
				if value := predicate():
					return value
	raise Unmet(f"waited {seconds(timeout):g} s in vain: {what}")


def becomes(read, want, timeout=30, every=0.03, what="a value"):
	"""Waits until read() gives that value.  The failure shows the last one."""
	with contextlib.closing(_attempts(timeout, every / 10, every)) as attempts:
		for _ in attempts:
			try:
				if (got := read()) == want:
					return
			except NotReady as late:
				got = late
	raise Unmet(f"waited {seconds(timeout):g} s in vain: {what}:\ngot  {got!r}\nwant {want!r}")
