"""Cases that fail on purpose, for repeats.py.  $MADE_UP lists them as KIND:BEHAVIOUR; each prints when it runs."""

import collections
import contextlib
import itertools
import os
import threading
import time
import types

from harness import Bystander, Timeout, add, becomes, equal, machine, main, seconds, wait_until
from harness.scenario import Scenario, Troupe

Bystander.LONG = 1000  # no real pause counts
clock = types.SimpleNamespace(ahead=0, monotonic=lambda: time.monotonic() + clock.ahead)
machine.time = clock
runs = collections.Counter()


def pause():
	"""The bystanders' clock jumps until all have noticed."""
	def noticed():
		clock.ahead += 2 * Bystander.LONG
		return all(t.late >= Bystander.LONG for t in threading.enumerate() if isinstance(t, Bystander))
	wait_until(noticed, "the bystanders", every=0.02)


def wrong():
	equal([1, 2, 4], [1, 2, 3, 4])


def late():
	raise Timeout("no reply")


def stays_false():
	wait_until(lambda: 1 > len("ab"), "nothing", 0)


def right_after_a_pause():
	"""The pause outlasts the deadline, and the value needs some more readings."""
	def read():
		if (count := next(counts)) == 1:
			pause()
			time.sleep(seconds(1))
		return count
	counts = itertools.count()
	becomes(read, 3, 1)


def stays_wrong():
	becomes(lambda: 1, 2, 0)


def wrong_while_waiting():
	steps = iter((wrong, lambda: 2))
	becomes(lambda: next(steps)(), 2)


def wrong_in_a_thread():
	thread = threading.Thread(target=wrong)
	thread.start()
	thread.join()


def wrong_then_late():
	try:
		wrong()
	finally:
		late()


STEPS = {step.__name__: step for step in (pause, wrong, late, stays_false, stays_wrong, right_after_a_pause,
                                          wrong_while_waiting, wrong_in_a_thread, wrong_then_late)}


def behave(name, words):
	"""The steps fail only in the first run, unless they begin with "always"."""
	runs[name] += 1
	os.write(1, f"# RUNS {name}\n".encode())
	if runs[name] == 1 or words[0] == "always":
		for word in words:
			STEPS.get(word, lambda: None)()


@contextlib.contextmanager
def stage(_):
	yield lambda s: s.function()
	if os.environ.pop("SLOW_SHUTDOWN", None):
		raise Timeout("the shutdown")


troupe = Troupe(stage)
for number, text in enumerate(os.environ["MADE_UP"].split()):
	kind, behaviour = text.split(":")

	def function(name=f"case{number}", behaviour=behaviour):
		behave(name, behaviour.split(","))
	if kind == "scenario":
		troupe.add(Scenario(f"case{number}", function, None, None, False))
	else:
		add(f"case{number}", function, server=False)
main()
