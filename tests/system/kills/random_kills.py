#!/usr/bin/env python3
"""natsd-js and natsd-raft are killed at random while 100 clients talk and 10 ask (faults 57)."""

import asyncio
import os
import random
import signal
import statistics
import time

from harness.load import ECHO, Load, report_times

from harness import LONG, add, gone, main, seconds, wait_until
from harness.wire import HEADERS, Client

KILLS = 50 if LONG else 6
MOST_KILLS = max(KILLS, 21)  # on a slow machine, so that no short burst of other work decides the median
BACK_S = 0.1
HELD_BACK_S = 0.25  # a tenth useless life in a row would wait for 0.9 s, the median for more than 0.4 s


def run_kills(role):
	def run(server):
		rng = random.Random(11)
		back = []

		async def trouble(load):
			await load.until(load.newest_life, "the first answer")  # or it would pass for that of a new life
			for _ in range(MOST_KILLS):
				await asyncio.sleep(rng.uniform(0.02, 0.12))
				pid = server.role(role)
				life = load.newest_life()
				os.kill(pid, signal.SIGKILL)
				killed = time.monotonic()
				await load.until(lambda: load.newest_life() > life, "an answer of a new life", 10)
				back.append(load.lives[load.newest_life()] - killed)
				if len(back) >= KILLS and statistics.median_high(back) <= seconds(BACK_S):
					break
			for a in load.askers:
				a.total = a.asked
		load = Load(server, role, total=1 << 30)
		asyncio.run(load.run(trouble))
		report_times("natsd-%s answers again after kill -9" % role, back, BACK_S)
	return run


def both_killed(server):
	"""js and raft together, many clients idle meanwhile."""
	load = Load(server, "js", total=50)

	async def trouble(load):
		for role in ("js", "raft"):
			os.kill(server.role(role), signal.SIGKILL)
	asyncio.run(load.run(trouble))
	wait_until(lambda: {"front", "js", "raft"} <= set(server.roles()), "all roles")


def killed_after_each_answer(server):
	"""However short, a life that did its work is replaced at once: only idle ones are held back.  The
	supervisor stands still while the work is done, so that it hears of it from nobody."""
	for role in ("js", "raft"):
		back = []
		with Client(server, HEADERS) as c:
			c.sub("re")
			for turn in range(KILLS + 4):
				pid = server.role(role)
				c.pub(ECHO[role], "life %d" % turn, "re")
				c.msg()
				server.signal(signal.SIGSTOP)
				c.pub(ECHO[role], "its last work", "re")
				c.msg()
				os.kill(pid, signal.SIGKILL)
				wait_until(lambda: gone(pid), "its death")
				begin = time.monotonic()
				server.signal(signal.SIGCONT)
				server.role(role, other_than=pid)
				back.append(time.monotonic() - begin)
		report_times("natsd-%s killed after each answer" % role, back, HELD_BACK_S)


add("killed_after_each_answer", killed_after_each_answer, natsd_only=True, dev_roles=True)
for role in ("js", "raft"):
	add("random_kills_of_" + role, run_kills(role), workers=(1, 2, 8), natsd_only=True,
	    dev_roles=True)
add("both_killed", both_killed, workers=(2,), natsd_only=True, dev_roles=True)
main()
