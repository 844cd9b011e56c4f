"""Clients on Mbed TLS and nats.c, compiled on the spot.  A case skips unless pkg-config finds the library."""

import contextlib
import os
import socket
import subprocess
from pathlib import Path

from harness import SOURCE, Skip, equal, mqtt, seconds


def compiled(folder, name, least, *packages):
	def ask(*what):
		done = subprocess.run(["pkg-config", *what, *packages], capture_output=True, text=True, check=False)
		if done.returncode != 0:
			raise Skip(f"pkg-config finds no {packages[0]} {least}")
		return done.stdout.split()

	ask(f"--atleast-version={least}")
	program, source = Path(folder, name), Path(SOURCE, f"tests/system/clients/{name}.c")
	search = [f"-Wl,--disable-new-dtags,-rpath,{flag[2:]}" for flag in ask("--libs-only-L")]
	subprocess.run([*os.environ.get("CC", "cc").split(), "-pthread", "-o", program, source, *ask("--cflags", "--libs"), *search], check=True)
	return program


def mbed_tls_relay(folder):
	return compiled(folder, "mbedtls_relay", "3.6", "mbedtls", "mbedx509", "mbedcrypto")


def nats_c_client(folder):
	return compiled(folder, "busy_client", "3.4", "libnats")


def through_mbed_tls(server, program, version):
	"""The relay ends with its plaintext socket."""
	link = mqtt.dial(server)
	with link.socket as wire:
		link.socket, plain = socket.socketpair()
		wire.settimeout(None)
		with plain:
			return link, subprocess.Popen([program, version], stdin=plain, stdout=wire)


@contextlib.contextmanager
def busy_with_nats_c(server, program):
	"""Twenty connections, of which none may fail or miss a message."""
	with subprocess.Popen([program, f"127.0.0.1:{server.port}"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as busy:
		equal(busy.stdout.readline(), "ready\n")
		yield
		equal(busy.communicate(timeout=seconds(90))[0], "0 failed\n")
