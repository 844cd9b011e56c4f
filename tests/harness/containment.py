"""What the tests of containment share."""

import json
import os
import subprocess
import urllib.error
import urllib.request

from harness import Skip, build_dir, read_text, seconds


def fetch(server, path):
	try:
		with urllib.request.urlopen(f"http://127.0.0.1:{server.http}/{path}", timeout=seconds(30)) as reply:
			return reply.read().decode()
	except urllib.error.HTTPError as error:
		return error.read().decode()


def page(server, path):
	return json.loads(fetch(server, path))


def metric(server, name):
	return float(next(line for line in fetch(server, "metrics?jsz=server").splitlines() if line.startswith(name + " ")).split()[1])


def restart_js(server):
	pid = server.role("js")
	subprocess.run([server.binary, "--signal", f"restart-js={server.pid}"], check=True, timeout=seconds(60))
	server.role("js", other_than=pid)


def need_kill_points():
	if "#define NATSD_KILLPOINTS" not in read_text(os.path.join(build_dir(), "config.h")):
		raise Skip("needs a build with --enable-killpoints")
