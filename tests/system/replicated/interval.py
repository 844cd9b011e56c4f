#!/usr/bin/env python3
"""The Raft logs are synced whatever sync_interval says, so it weakens no promise for replicated streams."""

from harness import equal, true
from harness.cluster import Shared

shared = Shared(volatile=True, jetstream='sync_interval: "2m"')
case = shared.case(natsd_only=True)


@case
def the_log_says_so(c):
	true("replicated streams sync before they acknowledge" in c.servers[0].log(), "the notice at the start")


@case
def a_power_cut_of_all_servers_loses_nothing(c):
	c.js.stream()
	c.hosts()
	c.js.fill(200)
	c.cut_power(*c.servers)
	c.recover()
	equal(c.agreed_messages(), {n + 1: str(n) for n in range(200)})


@case
def a_majority_serves_after_a_power_cut(c):
	c.js.stream()
	_, *followers = c.hosts()
	c.js.fill(5)
	c.cut_power(*c.servers)
	c.start(*followers)
	equal(c.connect(followers[0]).state()["messages"], 5)


shared.main()
