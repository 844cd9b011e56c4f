"""Which deaths of a server's programs a case has caused or declared.  Any other death fails the case.

A SIGKILL that this process sends excuses that one death, and a SIGSTOP excuses the watchdog's answer to it.  No other
signal excuses anything.  An audit hook sees the signals, so a case may send them in any way.
"""

import collections
import dataclasses
import math
import re
import signal
import sys

from harness.processes import proc_stat, program_name

SUPERVISOR = "supervisor"
ANY_NUMBER = math.inf
START_TIME = 19  # its place in proc_stat()
# Causes: patterns for the start of the reason that the supervisor logs.
KILLED = f"killed by signal {signal.SIGKILL:d} "
ABORTED = f"killed by signal {signal.SIGABRT:d} "
WATCHDOG = "silent beyond the watchdog"
FATAL = r"exit status 1\b"
DISK_FAULT = r"exit status 74\b|not started: "

DEATH = re.compile(r"natsd-(\w+), life \d+: (.*)")
SANITIZER = re.compile(r"(AddressSanitizer|ThreadSanitizer|LeakSanitizer|runtime error:|"
                       r"SUMMARY: \w*Sanitizer|Assertion .* failed)")
LEAK = re.compile(r"LeakSanitizer|leaked in")
CAUSE_OF_SIGNAL = {signal.SIGKILL: KILLED, signal.SIGSTOP: WATCHDOG}

# The servers whose processes the hook looks for.  Each has `process` and `deaths`.
watched = set()


@dataclasses.dataclass
class Excuse:
	"""role and cause are patterns."""

	role: str
	cause: str
	times: float = 1

	def covers(self, role, reason):
		return self.times > 0 and re.fullmatch(self.role, role) and re.match(self.cause, reason)


def describe(status):
	"""A returncode, in the words that the supervisor uses for its children."""
	return f"killed by signal {-status} ({signal.strsignal(-status)})" if status < 0 else f"exit status {status}"


class Deaths:
	"""The excuses of one server.  A run lasts from a start of its supervisor to the next."""

	def __init__(self):
		self.declared = []  # for all runs
		self.of_run = {}  # for signals, by pid and start time: a long run uses a pid again
		self.judged = collections.Counter()  # the lines of earlier runs
		self.found = []  # the complaints about earlier runs

	def signalled(self, pid, role, cause):
		stat = proc_stat(pid)
		process = (pid, stat and stat[START_TIME])
		if earlier := self.of_run.get(process):
			earlier.cause += "|" + cause
		else:
			self.of_run[process] = Excuse(role, cause)

	def gave_up(self):
		"""The supervisor was expected to end with status 1, perhaps because a program cannot start.  No signal is excused."""
		self.of_run["all"] = Excuse(r"\w+", "exit status |not started: ", ANY_NUMBER)

	def complaints(self, lines, status, may_leak):
		"""lines: all output so far.  status: the supervisor's returncode, or None."""
		return self._judge(lines, status, may_leak, [dataclasses.replace(e) for e in self._excuses()])

	def end_run(self, lines, status, may_leak):
		self.found = self._judge(lines, status, may_leak, self._excuses())
		self.judged, self.of_run = collections.Counter(lines), {}

	def _excuses(self):
		return [*self.of_run.values(), *self.declared]

	def _judge(self, lines, status, may_leak, excuses):
		"""Uses up the excuses.  A supervisor that ends with an error frees nothing, so that run may leak."""
		def is_excused(role, reason):
			if excuse := next((e for e in excuses if e.covers(role, reason)), None):
				excuse.times -= 1
			return excuse is not None

		def is_wrong(line):
			if SANITIZER.search(line):
				return not (LEAK.search(line) and (may_leak or status))
			return (death := DEATH.search(line)) and not is_excused(*death.groups())

		found = self.found + list(filter(is_wrong, (collections.Counter(lines) - self.judged).elements()))
		if status and not is_excused(SUPERVISOR, describe(status)):
			found.append(f"natsd-{SUPERVISOR}: {describe(status)}")
		return found


def _note_signal(event, args):
	if event != "os.kill" or args[1] not in CAUSE_OF_SIGNAL:
		return
	pid, cause = args[0], CAUSE_OF_SIGNAL[args[1]]
	by_pid = {server.process.pid: server for server in list(watched) if server.process and server.process.returncode is None}
	if pid in by_pid:
		by_pid[pid].deaths.signalled(pid, SUPERVISOR, cause)
		return
	ancestor, name = pid, program_name(pid)
	while name and ancestor not in by_pid and (stat := proc_stat(ancestor)):
		ancestor = int(stat[1])
	if ancestor in by_pid:
		by_pid[ancestor].deaths.signalled(pid, re.escape(name.removeprefix("natsd-")), cause)


sys.addaudithook(_note_signal)
