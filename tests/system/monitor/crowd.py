#!/usr/bin/env python3
"""Pages of a server with thousands of connections: whole, in bounded memory, with work in proportion."""

import contextlib
import os
import re
import resource

from harness.web import Web, page

from harness import LONG, Skip, becomes, equal, main, read_text, test, true
from harness.build import SANITIZED
from harness.wire import QUIET, Client

SHOWN = 2500  # more than two pages of the usual size
CROWD = 10000 if LONG and not SANITIZED else 2000
FEW = CROWD // 10
PAGES = ("/connz?limit=%d" % CROWD, "/connz?limit=%d&sort=bytes_to&auth=1&subs=detail" % CROWD, "/metrics",
         "/metrics?connz=detailed")
BYTES_A_CONN = 4096  # of the front, for copies while a page is made
KEPT = 8 << 20  # by the allocator, between pages


@contextlib.contextmanager
def crowd(server, n):
	soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
	if hard != resource.RLIM_INFINITY and hard < 2 * n:
		raise Skip("%d open files are needed, %d allowed" % (2 * n, hard))
	resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, n + 1000), hard))
	clients = []
	try:
		for i in range(n):
			clients.append(Client(server, dict(QUIET, name="c%d" % i)))
			clients[-1].send("SUB to.%d 1\r\n" % i)
		for c in clients:
			c.flush()
		yield clients
	finally:
		for c in clients:
			c.close()
		resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def status(server, what):
	text = read_text("/proc/%d/status" % server.role("front"))
	return int(re.search(r"%s:\s+(\d+) kB" % what, text).group(1)) << 10


def sizes(server):
	"""{page: bytes of it}"""
	with Web(server) as web:
		return {target: len(web.get(target).body) for target in PAGES}


@test(http=True, workers=(1, 2))
def all_are_shown(server):
	with crowd(server, SHOWN):
		cids = []
		for offset in range(0, SHOWN, 1024):
			p = page(server, "/connz?offset=%d" % offset)
			equal((p["total"], p["limit"], p["num_connections"]), (SHOWN, 1024, min(1024, SHOWN - offset)))
			cids += [c["cid"] for c in p["connections"]]
		equal((len(set(cids)), cids == sorted(cids)), (SHOWN, True))
		p = page(server, "/connz?limit=%d&subs=1" % SHOWN)
		equal([c["subscriptions_list"] for c in p["connections"]], [["to.%d" % i] for i in range(SHOWN)])


def memory_is_bounded(server):
	before = status(server, "VmRSS")
	shown = sizes(server)
	true(shown["/metrics"] < 1 << 18, shown)
	first = status(server, "VmHWM")  # VmRSS depends on whether the allocator has just given the last page back
	peak = first - before
	print("# a page of %d bytes: %d more at the peak" % (max(shown.values()), peak))
	true(peak < CROWD * BYTES_A_CONN + 4 * max(shown.values()), "%d bytes more, for %r" % (peak, shown))
	for _ in range(5):
		sizes(server)
	true(status(server, "VmHWM") - first < KEPT, "%d -> %d" % (first, status(server, "VmHWM")))


def worked(server):
	"""Nanoseconds for which the threads of the front had a processor: not how long anything took."""
	path = "/proc/%d/task" % server.role("front")
	return sum(int(read_text(os.path.join(path, tid, "schedstat")).split()[0]) for tid in os.listdir(path))


@test(http=True, natsd_only=True)
def memory_and_work_in_proportion(server):
	"""Ten times the connections are about ten times the work; a square would be a hundred times."""
	costs = []
	for n in (FEW, CROWD):
		with crowd(server, n):
			if n == CROWD and not SANITIZED:  # a sanitizer's memory is its own
				memory_is_bounded(server)
			sizes(server)
			before = worked(server)
			for _ in range(2 * CROWD // n):
				sizes(server)
			costs.append((worked(server) - before) / (2 * CROWD // n))
		becomes(lambda: page(server, "/varz")["connections"], 0, what="they are gone")
	print("# microseconds: %r" % [int(c / 1000) for c in costs])
	true(costs[1] < 30 * costs[0], "%d ns with %d, %d with %d" % (costs[0], FEW, costs[1], CROWD))


if __name__ == "__main__":
	main()
