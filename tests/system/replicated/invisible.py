#!/usr/bin/env python3
"""Restarts, new leaders, scaling, moves, absent followers and backups change nothing that a client sees.

A random script is played on an undisturbed single server, and again with its events.  After each step the
replies, the deliveries and the state of every replica must be equal.  docs/replication.md lists what an event
may change; the scripts avoid that.

NATSD_SEED and NATSD_SEEDS choose the first seed and their number, in place of the fixed ones; a failing script
is then shrunk, unless NATSD_SHRINK is 0.  NATSD_SCRIPT names a file with a script as it was printed.
"""

import ast
import contextlib
import os
from pathlib import Path

from rig import PATIENCE
from script import EVENTS, random_script, shrink
from stage import Replicated, Single, copies_on, expect_copies

# isort: split
from natsd import Failure, equal, main, test

QUICK_SEEDS = (1, 2, 3)
LENGTH = 45
SHRINKING_PATIENCE = 5


class Stages(contextlib.ExitStack):
	"""The servers are kept from script to script, until one fails."""

	def __init__(self):
		super().__init__()
		self.running = {}

	def get(self, name, kind):
		if name not in self.running:
			self.running[name] = kind(self)
		return self.running[name]

	def discard(self):
		self.running.clear()
		with contextlib.redirect_stdout(None), contextlib.suppress(Failure), self.pop_all():
			raise Failure("the servers are killed")

	def play(self, script, patience):
		"""None, or the steps up to the first difference and its description."""
		reference = self.get("reference", Single)
		disturbed = self.get("cluster", Replicated) if script[0][1] else self.get("single", Single)
		for done, (verb, *arguments) in enumerate(script, 1):
			try:
				if verb not in EVENTS:
					wanted = getattr(reference, verb)(*arguments)
					reference.await_copies()
					state = settled(reference)
				found = getattr(disturbed, verb)(*arguments)
				if verb not in EVENTS:
					equal(found, wanted, "the result")
				expect_copies(disturbed, state, patience)
			except Failure as failure:
				return script[:done], str(failure)
		reference.end()
		disturbed.end()
		return None

	def still_fails(self, script):
		if failed := self.play(script, SHRINKING_PATIENCE * (3 if {"Q", "M"} & {step[1] for step in script[2:3]} else 1)):
			self.discard()
		return failed and failed[0]


def settled(stage):
	"""Removals may go on for some turns after their reply."""
	before, state = None, copies_on(stage.node)
	while state != before:
		before, state = state, copies_on(stage.node)
	return state


def scripts():
	if path := os.environ.get("NATSD_SCRIPT"):
		return [(path, [ast.literal_eval(line.lstrip("#\t ")) for line in Path(path).read_text().splitlines()])]
	first, count = os.environ.get("NATSD_SEED"), os.environ.get("NATSD_SEEDS")
	seeds = range(int(first or 0), int(first or 0) + int(count or 1)) if first or count else QUICK_SEEDS
	return [(f"seed {seed}", random_script(seed, LENGTH)) for seed in seeds]


@test(server=False, natsd_only=True)
def events_are_invisible():
	by_hand, failures = {"NATSD_SEED", "NATSD_SEEDS", "NATSD_SCRIPT"} & set(os.environ), []
	with Stages() as stages:
		for name, script in scripts():
			failed = stages.play(script, PATIENCE / 2)
			print(f"# {name}: {f'fails at {failed[0][-1]}: {failed[1]!r}' if failed else 'passes'}", flush=True)
			if failed and not by_hand:
				raise Failure(f"{name}: {failed[1]}")
			if failed:
				failures.append(name)
				stages.discard()
				steps = failed[0] if os.environ.get("NATSD_SHRINK") == "0" else shrink(failed[0], stages.still_fails)
				print("".join(f"#\t{step}\n" for step in steps), end="", flush=True)
	equal(failures, [], "failing scripts")


main()
