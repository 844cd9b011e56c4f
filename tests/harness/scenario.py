"""Scenarios: cases that get a JetStream client and run side by side, because most of them wait for timers.

Each has an account of its own on a shared server, or a whole server if it names a configuration.
"""

import collections
import contextlib
import runpy
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import TIMEOUTS, Bystander, Server, Skip, add, is_peer
from harness.jetstream import JetStream, settings
from harness.machine import await_headroom
from harness.runner import announce_repeat, is_only_late

Scenario = collections.namedtuple("Scenario", "name function config limits natsd_only")


def _paced(scenarios):
	for s in scenarios:
		await_headroom(1)
		yield s


class Troupe:
	"""Scenarios that are played together.  The first case plays all, or only itself if the command line selects cases.

	stage(scenarios) is a context manager that starts servers, and yields a function that plays one scenario.
	"""

	def __init__(self, stage, at_once=None):
		self.stage, self.at_once = stage, at_once
		self.waiting, self.outcomes = [], {}

	def add(self, s, **options):
		self.waiting.append(s)
		add(s.name, lambda: self.report(s), server=False, **options)

	def report(self, s):
		if s.name in self.outcomes:
			self.outcomes.pop(s.name).result()
			return
		others = [other for other in self.waiting if other is not s and len(sys.argv) == 1]
		self.waiting.clear()
		self.play(s, others)

	def play(self, first, others):
		"""Raises the first one's failure, which the runner may repeat.  Another one that has no outcome runs again."""
		own = None
		try:
			with self.stage([first, *others]) as play:
				with Bystander() as machine, ThreadPoolExecutor(self.at_once or 1 + len(others)) as pool:
					own, *futures = [pool.submit(play, s) for s in _paced([first, *others])]
				for s, future in zip(others, futures):
					if machine.late >= Bystander.LONG and is_only_late(future.exception()):
						announce_repeat(s.name, machine.late, future.exception())
					else:
						self.outcomes[s.name] = future
		except TIMEOUTS:
			if own and not isinstance(own.exception(), Skip):
				own.result()  # a slow shutdown must not turn a wrong result into a time-out
			raise
		own.result()


def accounts_of(scenarios):
	"""Their part of an `accounts` block."""
	return "".join(f"{s.name} {{ users: [{{user: {s.name}, pass: {s.name}}}], jetstream: {s.limits} }}\n"
	               for s in scenarios if s.config is None)


@contextlib.contextmanager
def single_servers(scenarios):
	def play(s):
		if s.natsd_only and is_peer():
			raise Skip("only for natsd")
		with contextlib.ExitStack() as stack:
			server = shared if s.config is None else stack.enter_context(Server(s.config, workers=2, http=True))
			s.function(stack.enter_context(JetStream(server, s.name if s.config is None else None)))
	accounts = accounts_of(scenarios)
	with Server(settings(other=f"accounts {{\n{accounts}}}"), workers=2, http=True, start=bool(accounts)) as shared:
		yield play


_troupe, _borrowed = Troupe(single_servers), []


def scenario(config=None, limits="on", natsd_only=False):
	"""Declares a case that is called with a JetStream client.  limits: of its account on the shared server."""
	def declare(function):
		s = Scenario(function.__name__, function, config, limits, natsd_only)
		if function.__module__ == "borrowed":
			_borrowed.append(s)
		else:
			_troupe.add(s)
		return function
	return declare


def borrow(path):
	"""The scenarios of another test file, which calls main() only as `__main__`.  They become no cases."""
	_borrowed.clear()
	runpy.run_path(str(path), run_name="borrowed")
	return list(_borrowed)
