#!/usr/bin/env python3
"""The mosquitto clients, paho and MQTT.js with both protocol versions.

A client that is not installed is skipped, unless $NATSD_CLIENTS names it.
"""

import os
import shutil
import subprocess
from pathlib import Path

from harness import Failure, Skip, build_dir, equal, is_peer, main, seconds, test
from harness.mqtt import config, port
from harness.wire_ws import ws_config, ws_port

HERE = Path(__file__).resolve().parent
MQTT_JS = Path(os.environ.get("NATSD_CLIENTS_DIR") or Path(build_dir(), "clients"), "mqttjs").resolve()


def require(name, installed):
	if not installed:
		raise (Failure if name in os.environ.get("NATSD_CLIENTS", "").split(",") else Skip)(f"{name} is not installed")


def levels():
	return (4,) if is_peer() else (4, 5)


def run(*command):
	done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False,
	                      timeout=seconds(30))
	equal(done.returncode, 0, done.stderr)
	return [line.strip() for line in done.stdout.splitlines()]


def expected(level):
	return [f"t/a {qos} x" + (" k:v" if level == 5 else "") for qos in range(3)]


@test(config=config())
def mosquitto(server):
	require("mosquitto", shutil.which("mosquitto_sub"))
	for level in levels():
		common = ("-h", "127.0.0.1", "-p", port(server), "-V", 5 if level == 5 else 311, "-t", "t/a")
		subscriber = ("mosquitto_sub", *common, "-c", "-i", f"d{level}", "-q", 2, "-F", "%t %q %p %P")
		properties = ("-D", "publish", "user-property", "k", "v") if level == 5 else ()
		run(*subscriber, "-E")
		for qos in range(3):
			run("mosquitto_pub", *common, *properties, "-q", qos, "-m", "x", *(() if qos else ("-r",)))
		equal(sorted(run(*subscriber, "-C", 3)), expected(level))
		run("mosquitto_pub", *common, "-q", 1, "-r", "-n")


@test(config=config())
def paho(server):
	require("paho", Path("/usr/lib/python3/dist-packages/paho").exists())
	for level in levels():
		equal(run("/usr/bin/python3", "-I", HERE / "paho_client.py", port(server), level), expected(level))


@test(config=config(rest=ws_config()))
def mqtt_js(server):
	require("mqttjs", (MQTT_JS / "done").exists())
	for level in levels():
		for url in (f"mqtt://127.0.0.1:{port(server)}", f"ws://127.0.0.1:{ws_port(server)}/mqtt"):
			equal(run("node", HERE / "client.cjs", MQTT_JS, url, level), expected(level))


main()
