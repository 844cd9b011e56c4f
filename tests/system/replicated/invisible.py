#!/usr/bin/env python3
"""Restarts, new leaders, scaling, moves, absent followers and backups change nothing that a client sees.

A random script is played on an undisturbed single server, and again with its events.  After each step the
replies, the deliveries and the state of every replica must be equal.  docs/internals/replication-rules.md lists what an event
may change; the scripts avoid that.

NATSD_SEEDS runs so many seeds from NATSD_SEED on, in place of the fixed scripts; a failing one is then shrunk,
unless NATSD_SHRINK is 0.  NATSD_SCRIPT names a file with a script as it was printed.
"""

import ast
import contextlib
import os
import sys
from pathlib import Path

from harness import SEED, Failure, add, equal, main
from harness.cluster import PATIENCE
from harness.scripts.known_scripts import SCRIPTS
from harness.scripts.script import EVENTS, random_script, shrink
from harness.scripts.stage import Replicated, Single, copies_on, expect_copies

QUICK_SEEDS = (23, 32, 37, 41)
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

	def discard(self, quietly=True):
		self.running.clear()
		with contextlib.redirect_stdout(None if quietly else sys.stdout), contextlib.suppress(Failure), self.pop_all():
			raise Failure("the servers are killed")

	def play(self, script, patience):
		"""None, or the steps up to the first difference and its Failure."""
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
				return script[:done], failure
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


def play_fixed(script):
	try:
		if failed := stages.play(script, PATIENCE):
			raise type(failed[1])(f"at step {len(failed[0])}, {failed[0][-1]}: {failed[1]}")
	except Exception:
		stages.discard(quietly=False)
		raise


def explore(scripts):
	failures = []
	for name, script in scripts:
		failed = stages.play(script, PATIENCE)
		print(f"# {name}: {f'fails at {failed[0][-1]}: {failed[1]!r}' if failed else 'passes'}", flush=True)
		if failed:
			failures.append(name)
			stages.discard()
			steps = failed[0] if os.environ.get("NATSD_SHRINK") == "0" else shrink(failed[0], stages.still_fails)
			print("".join(f"#\t{step}\n" for step in steps), end="", flush=True)
	equal(failures, [], "failing scripts")


def declare(name, function):
	add(name, function, server=False, natsd_only=True)


if path := os.environ.get("NATSD_SCRIPT"):
	lines = Path(path).read_text().splitlines()
	declare("one_script", lambda: explore([(path, [ast.literal_eval(line.lstrip("#\t ")) for line in lines])]))
elif count := int(os.environ.get("NATSD_SEEDS", "0")):
	declare("random_scripts", lambda: explore((f"seed {seed}", random_script(seed, LENGTH)) for seed in range(SEED, SEED + count)))
else:
	for title, steps in (SCRIPTS | {f"seed_{seed}": random_script(seed, LENGTH) for seed in QUICK_SEEDS}).items():
		declare(title, lambda steps=steps: play_fixed(steps))
stages = Stages()
try:
	main()
finally:
	stages.close()
