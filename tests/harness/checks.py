"""The outcomes of a case, comparisons and deadlines.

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


class NotReady(Timeout):
	"""A page has given up waiting for a busy natsd-js.  A wait for a condition goes on until its own deadline."""


class Unmet(Failure):
	"""A condition was still false when it was read after its deadline.  That is a wrong result."""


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
