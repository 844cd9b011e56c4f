"""What the tests of containment share."""

import json
import subprocess
import urllib.error
import urllib.request

from harness import seconds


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
