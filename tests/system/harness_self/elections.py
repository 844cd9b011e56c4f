#!/usr/bin/env python3
"""A cluster of the harness holds only the elections that its test asks for."""

import contextlib
import os
import signal
import time

from harness import Failure, equal, kill_quietly, true
from harness.cluster import META, Shared, eventually, frozen

shared = Shared()
case = shared.case


@contextlib.contextmanager
def starved(node):
	"""Its natsd-raft gets no processor, and the harness is not told."""
	os.kill(pid := node.role("raft"), signal.SIGSTOP)
	try:
		yield
	finally:
		kill_quietly(pid, signal.SIGCONT)


def prepare(c):
	c.js.stream()
	c.elect(c.servers[0], META, "S")
	return c.servers[:2]


@case(natsd_only=True)
def a_starved_leader_stays(c):
	leader, follower = prepare(c)
	terms = follower.terms()
	with starved(leader):
		time.sleep(2)  # twice natsd's patience
	c.js.store("s.a")
	equal(follower.terms(), terms)


@case(natsd_only=True)
def a_frozen_leader_is_replaced(c):
	leader, follower = prepare(c)
	with frozen(leader, "raft"):
		eventually(lambda: follower.meta().get("leader") in ("n1", "n2"), "another leader")


@case(natsd_only=True)
def an_unasked_election_is_a_plain_failure(c):
	leader, follower = prepare(c)
	c.use_default_timing(leader)
	with starved(leader):
		eventually(lambda: follower.meta().get("leader") in ("n1", "n2"), "another leader")
	outcome = None
	try:
		c.check_elections("A", "a request")
	except Failure as failure:
		outcome = failure
	c.disturb()
	equal(type(outcome), Failure)
	true("that the test did not ask for" in str(outcome), str(outcome))


shared.main()
