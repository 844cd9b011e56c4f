"""What an operator does to a server with JetStream, for the tests of that side."""

import os
import re
import signal
import subprocess

from harness import Skip, read_text, seconds, true, wait_until

JS = "jetstream { store_dir: data }\n"


def contains(text, part):
	true(part in text, f"{part!r} is not in:\n{text}")


def reload(server, config=None, expected="Reloaded server configuration"):
	"""Reloads, with a new configuration if one is given.  Returns what that logs, which must contain `expected`."""
	if config is not None:
		server.configure(config)
	start = len(server.log())
	server.signal(signal.SIGHUP)

	def logged():
		text = server.log()[start:]
		return re.search(r"(Reloaded|Failed to reload) server conf", text) and text.endswith("\n") and text
	text = wait_until(logged, "the end of the reload", 30)
	contains(text, expected)
	return re.sub(r"(?m)^.*\] Problem \w+.*\n", "", text)  # the survey of problems logs at its own times


def run(server, *args):
	"""The exit status and the error output of the server's executable."""
	done = subprocess.run([server.binary, *args], capture_output=True, text=True, check=False, timeout=seconds(60))
	return done.returncode, done.stderr


def refuses_to_start(server, reason):
	server.start(wait=False)
	server.gives_up(30)
	contains(server.log() + read_text(server.err_path), reason)


def under(server, *wrapper):
	"""From now on the server is started through that command."""
	command = server.command()
	server.command = lambda: [*wrapper, *command]


def with_mounts(server, script, *wrapper):
	"""The server starts in a mount namespace of its own, after the script."""
	if os.geteuid() != 0 or subprocess.run("unshare -m setpriv true", shell=True, check=False).returncode != 0:
		raise Skip("needs root, mount namespaces and setpriv")
	under(server, "unshare", "-m", "sh", "-ec", script + '; exec "$@"', "sh", *wrapper)


def memory_limit(size):
	"""A script for with_mounts: the server finds that limit in its control group.

	The kernel enforces it only if $NATSD_CGROUP names a group of version 2, in which each server then gets its own."""
	if parent := os.environ.get("NATSD_CGROUP"):
		return f"mkdir {parent}/$$; echo {size} >{parent}/$$/memory.max; echo $$ >{parent}/$$/cgroup.procs"
	return "mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory; " \
		f"echo {size} | tee memory.max >memory/memory.limit_in_bytes; cd - >/dev/null"
