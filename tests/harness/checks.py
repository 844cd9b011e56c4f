"""The outcomes of a case, comparisons, and waiting for a condition.

$NATSD_TIME_FACTOR stretches all deadlines, for sanitizers and valgrind.
"""

import errno
import os
import time


class Failure(Exception):
	"""A wrong result.  The case has failed, and is never repeated."""


class Timeout(Failure):
	"""Nothing arrived before a deadline.  The runner may repeat the case if the machine stood still meanwhile."""


class Skip(Exception):
	"""This case cannot run here, and why."""


def factor():
	return float(os.environ.get("NATSD_TIME_FACTOR", "1"))


def seconds(n):
	"""n seconds of an unloaded machine and a plain build."""
	return n * factor()


def wait_until(predicate, what, timeout=10, every=0.002, slowing_to=0):
	"""The predicate's first true value; Timeout when there is none in time.

	slowing_to: the pauses grow with the wait, up to so many seconds.  That suits a condition that lasts.
	"""
	begin = time.monotonic()
	end = begin + seconds(timeout)
	while True:
		value = predicate()
		if value:
			return value
		if time.monotonic() > end:
			raise Timeout(f"waited {seconds(timeout):g} s in vain: {what}")
		time.sleep(max(every, min(slowing_to, (time.monotonic() - begin) / 10)))


def equal(got, want, what=""):
	if got != want:
		raise Failure("{}{}got  {!r}\nwant {!r}".format(what, ":\n" if what else "", got, want))


def true(value, what):
	if not value:
		raise Failure(what)


def refused(error):
	return isinstance(error, OSError) and error.errno == errno.ECONNREFUSED
