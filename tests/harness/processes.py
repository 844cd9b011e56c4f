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


def program_name(pid):
	"""None when it is gone."""
	try:
		with open(f"/proc/{pid}/cmdline", "rb") as f:
			return os.path.basename(f.read().split(b"\0")[0]).decode(errors="replace")
	except (FileNotFoundError, ProcessLookupError):
		return None


def _listed_children(pid):
	try:
		return {child for task in os.listdir(f"/proc/{pid}/task")
		        for child in read_text(f"/proc/{pid}/task/{task}/children").split()}
	except (FileNotFoundError, ProcessLookupError):
		return set()


def _possible_children(pid):
	if not os.path.exists("/proc/thread-self/children"):
		return filter(str.isdigit, os.listdir("/proc"))
	listed = _listed_children(pid)
	while listed != (listed := _listed_children(pid)):  # the kernel may skip one while another ends
		pass
	return sorted(listed, key=int)


def children(pid):
	"""Living processes whose parent is pid: {pid: program name}."""
	found = {}
	for entry in _possible_children(pid):
		stat = proc_stat(int(entry))
		if stat is None or int(stat[1]) != pid or stat[0] in "ZX":
			continue
		if (name := program_name(entry)) is not None:
			found[int(entry)] = name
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
