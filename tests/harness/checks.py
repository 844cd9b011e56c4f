"""The outcomes of a case, comparisons, and waiting for a condition.

$NATSD_TIME_FACTOR stretches all deadlines, for sanitizers and valgrind.
"""

import contextlib
import errno
import functools
import os
import ssl
import subprocess
import time


class Failure(Exception):
	"""A wrong result.  The case has failed, and is never repeated."""


class Timeout(Failure):
	"""Nothing arrived before a deadline.  The runner may repeat the case if the machine stood still meanwhile."""


class Closed(Failure):
	"""The server has ended a connection from which more was expected."""


class Skip(Exception):
	"""This case cannot run here, and why."""


# The harness's deadlines, and those of sockets and child processes.
TIMEOUTS = (Timeout, TimeoutError, subprocess.TimeoutExpired)
# How a client learns that it is not admitted.  A server that hangs has refused nothing.
REFUSALS = (Closed, ConnectionError, ssl.SSLError)


@functools.cache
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


def becomes(read, want, timeout=30, every=0.03):
	"""Waits for a value.  One that is still wrong when it is read after the deadline is a wrong result."""
	end = time.monotonic() + seconds(timeout)
	while time.monotonic() < end:
		if read() == want:
			return
		time.sleep(every)
	equal(read(), want, "after waiting")


def before(end, what):
	"""For a loop with a deadline of its own, in time.monotonic()."""
	if time.monotonic() > end:
		raise Timeout(what)


@contextlib.contextmanager
def about(what):
	"""Puts these words in front of a failure, and keeps its kind."""
	try:
		yield
	except Failure as failure:
		failure.args = (f"{what}: {failure}",)
		raise


def equal(got, want, what=""):
	if got != want:
		raise Failure("{}{}got  {!r}\nwant {!r}".format(what, ":\n" if what else "", got, want))


def true(value, what):
	if not value:
		raise Failure(what)


def refused(error):
	return isinstance(error, OSError) and error.errno == errno.ECONNREFUSED
