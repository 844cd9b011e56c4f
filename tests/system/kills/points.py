#!/usr/bin/env python3
"""natsd-js and natsd-raft die at each named place while 100 clients talk and 10 ask.

Needs a build with --enable-killpoints (make check-kills).  NATSD_LONG=1: 50 times at each.
"""

import asyncio
import statistics

from harness.load import OUTSTANDING, Load, report_times

from harness import LONG, Server, about, add, main, seconds, true
from harness.build import need_kill_points
from harness.deaths import KILLED

POINTS = {
	"js": ("js: before effect", "js: effect, verdict", "js: verdict, answer",
	       "js: answer, release", "js: after release", "js: catalogue"),
	"raft": ("raft: before effect", "raft: verdict, answer", "raft: answer, release",
	         "raft: after release", "raft: catalogue"),
}
TIMES = 50 if LONG else 6
WORKERS = (2, 1, 8)
BACK_S = 0.1


def visit(point, turn):
	"""Which visit of the place is the last: spread over the run, the same in every run."""
	return 1 if point.endswith("catalogue") else 1 + turn * 37 % 90


def once(role, point, turn):
	spec = "%s@%d" % (point, visit(point, turn))
	workers = WORKERS[turn % len(WORKERS)]
	with Server(workers=workers, dev_roles=True, env={"NATSD_KILL": spec}) as server:
		server.may_die(role, KILLED)
		# Some places are visited once for a batch, which can hold all outstanding requests.
		load = Load(server, role, total=max(100, OUTSTANDING * (visit(point, turn) + 1)))
		with about("%s, %d workers" % (spec, workers)):
			asyncio.run(load.run())
		true(load.newest_life() > 1 or 2 in load.lives, "%s: nobody died" % spec)
		return load.pauses()


def are_short(point, pauses):
	"""If not, the median is taken of more runs.  No reply precedes a death at the catalogue, so it has no pause."""
	return statistics.median_high(pauses) <= seconds(BACK_S) if pauses else point.endswith("catalogue")


def run_point(role, point):
	def run():
		need_kill_points()
		pauses = []
		for turn in range(TIMES):
			pauses += once(role, point, turn)
			if not LONG and turn + 1 >= len(WORKERS) and are_short(point, pauses):
				break
		if pauses:
			report_times("pause around a death at \"%s\"" % point, pauses, BACK_S)
	return run


for role, points in POINTS.items():
	for point in points:
		add(point.replace(": ", "_").replace(", ", "_").replace(" ", "_"),
		    run_point(role, point), server=False, natsd_only=True)
main()
