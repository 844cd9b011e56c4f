#!/usr/bin/env python3
"""Libraries that cannot take a KeyUpdate of TLS 1.3 stay connected through upgrades: Mbed TLS refuses one, and nats.c before 3.11
races with it.  pkg-config must find them; Debian 12's Mbed TLS is too old, so name another in PKG_CONFIG_PATH."""

import tempfile

from harness import LONG, certs, equal, main, mqtt, seconds, test
from harness.installation import BUILD, command, installed
from harness.libraries import busy_with_nats_c, mbed_tls_relay, nats_c_client, through_mbed_tls
from harness.mqtt import Device, Message

OWN = certs.Authority().issue("server")
TLS = f'tls {{ cert_file: "{OWN.cert}", key_file: "{OWN.key}", timeout: {seconds(30)} }}'


def upgrade(server, files, kept):
	files.install()
	equal(command(server, "upgrade")[1].splitlines()[-1], f"kept {kept} client connections")


@test(server=False, natsd_only=True)
def devices_with_mbed_tls_stay():
	with tempfile.TemporaryDirectory(dir=BUILD) as folder:
		program = mbed_tls_relay(folder)
		with installed(mqtt.config(TLS)) as (server, files):
			relays = [through_mbed_tls(server, program, version) for version in ("1.3", "1.2")]
			devices = [Device(server, link=link, will=Message("t", "gone", 1)).subscribe("t", 1) for link, _ in relays]
			for number in range(20 if LONG else 3):
				upgrade(server, files, 2)
				devices[number % 2].publish("t", str(number))
				for device in devices:
					device.expect("t", str(number))
			for link, relay in relays:
				link.socket.close()
				equal(relay.wait(seconds(30)), 0)


@test(server=False, natsd_only=True)
def busy_connections_of_nats_c_stay():
	"""Only a connection's first hand-over takes it from OpenSSL, so each round has new ones."""
	with tempfile.TemporaryDirectory(dir=BUILD) as folder:
		program = nats_c_client(folder)
		with installed(TLS) as (server, files):
			for _ in range(25 if LONG else 2):
				with busy_with_nats_c(server, program):
					upgrade(server, files, 20)


main()
