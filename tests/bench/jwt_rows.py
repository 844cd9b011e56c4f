"""The rows of `run accounts` about operator mode.  libsodium signs, since there are many tokens."""
import base64
import binascii
import ctypes
import ctypes.util
import json
import pathlib
import socket
import statistics
import tempfile

from server import START_S, BenchError, Server

SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
OPERATOR, ACCOUNT, USER = 14 << 3, 0, 20 << 3
UNLIMITED = {"subs": -1, "payload": -1, "conn": -1}
LOGINS = 1000
ACCOUNTS = 10000


def b64(data):
	return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Key:
	def __init__(self, kind):
		public, self.secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(64)
		SODIUM.crypto_sign_keypair(public, self.secret)
		raw = bytes([kind]) + public.raw
		self.public = base64.b32encode(raw + binascii.crc_hqx(raw, 0).to_bytes(2, "little")).decode()

	def sign(self, text):
		signature = ctypes.create_string_buffer(64)
		SODIUM.crypto_sign_detached(signature, None, text.encode(), ctypes.c_ulonglong(len(text)), self.secret)
		return b64(signature.raw)

	def issue(self, kind, subject, **body):
		claims = {"iat": 1, "iss": self.public, "sub": subject.public, "nats": dict(body, type=kind, version=2)}
		text = ".".join(b64(json.dumps(part).encode()) for part in ({"typ": "JWT", "alg": "ed25519-nkey"}, claims))
		return f"{text}.{self.sign(text)}"


def populate(folder, count):
	"""Fills a resolver's directory.  Returns the configuration, and a user of each account."""
	operator, user = Key(OPERATOR), Key(USER)
	system, *accounts = (Key(ACCOUNT) for _ in range(count + 1))
	for key in (system, *accounts):
		pathlib.Path(folder, key.public + ".jwt").write_text(operator.issue("account", key, limits=UNLIMITED))
	config = (f'operator: "{operator.issue("operator", operator, system_account=system.public)}"\n'
	          f'resolver {{ type: full, dir: "{folder}" }}\n')
	return config, [(user, key.issue("user", user, **UNLIMITED)) for key in accounts]


def visit(server, users):
	for key, jwt in users:
		with socket.create_connection(("127.0.0.1", server.port), START_S) as s, s.makefile() as lines:
			signature = key.sign(json.loads(lines.readline()[5:])["nonce"])
			s.sendall(f'CONNECT {{"verbose":false,"jwt":"{jwt}","sig":"{signature}"}}\r\nPING\r\n'.encode())
			if lines.readline() != "PONG\n":
				raise BenchError(f"{server.kind.name} refused a login\n{server.log_text()}")


def report(bench, name, found, need):
	medians = {kind: statistics.median(values) for kind, values in found.items()}
	natsd, peer = medians["natsd"], medians.get("peer")
	bench.table.row(name, "%.1f", natsd, peer, f"ratio<={need:.2f}", None if peer is None else natsd <= need * peer)


def login(bench):
	def once(kind):
		with Server(kind, more=config) as server:
			visit(server, users)
			before = server.cpu_ns()
			visit(server, users * LOGINS)
			return (server.cpu_ns() - before) / LOGINS / 1000
	with tempfile.TemporaryDirectory() as folder:
		config, users = populate(folder, 1)
		report(bench, "JWT login, CPU us", bench.in_turns(bench.samples, once), 1)


def tenants(bench):
	def once(kind):
		with Server(kind, more=config) as server:
			visit(server, users)
			return server.settled_pss_bytes() / (1 << 20)
	with tempfile.TemporaryDirectory() as folder:
		config, users = populate(folder, ACCOUNTS)
		report(bench, "10,000 JWT accounts in service, MiB", bench.in_turns(1, once), 0.5)
