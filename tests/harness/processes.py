"""Processes, as /proc shows them."""

import os
import signal


def read_text(path):
	try:
		with open(path, encoding="utf-8", errors="backslashreplace") as f:
			return f.read()
	except FileNotFoundError:
		return ""


def proc_stat(pid):
	"""Fields of /proc/pid/stat from `state` on; None when it is gone."""
	try:
		with open(f"/proc/{pid}/stat") as f:
			return f.read().rsplit(") ", 1)[1].split()
	except (FileNotFoundError, ProcessLookupError, IndexError):
		return None


def children(pid):
	"""Living processes whose parent is pid: {pid: program name}."""
	found = {}
	for entry in os.listdir("/proc"):
		if not entry.isdigit():
			continue
		stat = proc_stat(int(entry))
		if stat is None or int(stat[1]) != pid or stat[0] in "ZX":
			continue
		try:
			with open(f"/proc/{entry}/cmdline", "rb") as f:
				name = f.read().split(b"\0")[0]
		except (FileNotFoundError, ProcessLookupError):
			continue
		found[int(entry)] = os.path.basename(name).decode(errors="replace")
	return found


def gone(pid):
	stat = proc_stat(pid)
	return stat is None or stat[0] in "ZX"


def tree(pid):
	"""pid and all its descendants."""
	pids = [pid]
	for p in pids:
		pids.extend(children(p))
	return pids


def kill_quietly(pid, sig=signal.SIGKILL):
	try:
		os.kill(pid, sig)
	except ProcessLookupError:
		pass
