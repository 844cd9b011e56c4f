#!/usr/bin/env python3
"""The container image's entry point, and a pod as the official Helm chart makes it by default."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from harness import Skip, equal, main, read_text, seconds, test
from harness.jetstream import JetStream
from harness.operate import contains
from harness.web import get

TOP = Path(__file__).resolve().parents[3]
ENTRY = TOP / "contrib/image/docker-entrypoint.sh"
# What containerd leaves to a container's root.
CAPABILITIES = ("-all,+chown,+dac_override,+fsetid,+fowner,+mknod,+net_raw,+setgid,+setuid,+setfcap,+setpcap,"
                "+net_bind_service,+sys_chroot,+kill,+audit_write")
# Chart 2.14.2 with config.jetstream and config.profiling, but for the paths and the ports.
CHART = """{
  "jetstream": {"max_file_store": 10Gi, "max_memory_store": 0, "store_dir": "data"},
  "lame_duck_duration": "30s",
  "lame_duck_grace_period": "10s",
  "pid_file": "nats.pid",
  "prof_port": 65432,
  "server_name": $SERVER_NAME
}"""


def install(server):
	"""The environment of a container in which nats-server is this build."""
	Path(server.dir, "nats-server").symlink_to(server.binary)
	return dict(os.environ, PATH=f"{server.dir}:{os.environ['PATH']}", SERVER_NAME="nats-0")


@test(start=False, natsd_only=True)
def arguments_of_the_official_image(server):
	env = install(server)
	for args, text in ((["-v"], "natsd: v"), (["version"], "natsd: v"), (["nats-server", "-v"], "natsd: v"),
	                   (["sh", "-c", "echo a shell"], "a shell"),
	                   (["nats-server", "-t", "--config", TOP / "contrib/image/nats-server.conf"], "is valid")):
		done = subprocess.run([ENTRY, *args], env=env, capture_output=True, text=True, timeout=seconds(20), check=True)
		contains(done.stdout + done.stderr, text)


def image_users():
	"""The user of each stage of the Containerfile; "" names the last, which is built by default."""
	users, stage = {}, None
	for words in map(str.split, read_text(TOP / "Containerfile").splitlines()):
		if words[:1] == ["FROM"]:
			stage = words[3] if len(words) > 2 else ""
			users[stage] = users.get(words[1], "root")
		elif words[:1] == ["USER"]:
			users[stage] = words[1]
	return users | {"": users[stage]}


@test(server=False, natsd_only=True)
def the_default_image_keeps_its_user():
	"""Existing volumes belong to it, and with --cap-drop=ALL not even root could read them."""
	equal(image_users()[""], "4222:4222")


@test(config=CHART, start=False, http=True, natsd_only=True)
def defaults_of_the_chart(server):
	"""The chart names no user and no fsGroup, so the volume belongs to root."""
	equal(image_users()["root"], "root", "the user of the chart's image")
	if os.geteuid() != 0 or shutil.which("setpriv") is None:
		raise Skip("needs root and setpriv")
	Path(server.dir, "data/lost+found").mkdir(parents=True)
	server._env, flags = install(server), server.command()[1:]
	server.binary = os.path.join(server.dir, "nats-server")
	server.command = lambda: ["setpriv", "--inh-caps=-all", "--bounding-set=" + CAPABILITIES, ENTRY, *flags]
	server.start()
	for probe in ("/healthz", "/healthz?js-server-only=true", "/healthz?js-enabled-only=true"):
		equal(get(server, probe).status, 200, probe)
	with JetStream(server) as s:
		s.stream("S", subjects=["S"])
		equal(s.publish("S")["seq"], 1)
	os.kill(int(read_text(os.path.join(server.dir, "nats.pid"))), signal.SIGHUP)  # as the reloader does
	server.wait_log("Reloaded server configuration")
	subprocess.run([server.binary, "-sl=ldm=nats.pid"], cwd=server.dir, timeout=seconds(20), check=True)
	equal(server.process.wait(seconds(30)), 0)


main()
