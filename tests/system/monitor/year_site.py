"""The deployment of year.py: a TLS cluster in operator mode with encrypted stores, and a leaf node with a domain of its own."""

import contextlib
import json
import os
import signal
import tempfile
from pathlib import Path

from harness import Server, becomes, certs, claims, equal, leaves, seconds
from harness.cluster import Session
from harness.installation import BUILD, Installation, command
from harness.renewal import AUTHORITY, Renewable
from harness.server import tmpfs
from harness.web import health, page
from harness.wire_tls import TlsClient, context

SPEED = 12 / seconds(1)  # a minute of the deployment's life passes in five seconds
MINUTE = 60 / SPEED
DAY = 86400  # of certificates, which age in real time
PATIENCE = 60
MEMBERS = 4  # three replicas, and the spare server that an evacuation needs
APP, TENANT = claims.A, claims.B


def account(key, **more):
	return claims.account(key, limits=claims.JETSTREAM, **more)


class Link(Session, TlsClient):
	"""A NATS client with a certificate and a JWT.  It repeats no request by itself."""

	def __init__(self, server, of=APP):
		self.account = of
		super().__init__(server)
		self.flush()

	def credentials(self):
		return {}

	def shake(self, _):
		super().shake(self.server.site.client_context)

	def connect(self, **options):
		super().connect(**options, jwt=claims.user(self.account), sig=claims.USER.signature(self.info["nonce"]))


class Machine(Server):
	"""A server with its own programs, ports and key.

	`run` identifies its current run, and is None from the begin of a restart until /healthz passes.
	"""

	def __init__(self, site, name):
		self.site, self.name, self.run = site, name, None
		self.ports = {kind: site.enter_context(leaves.reserved_port()).getsockname()[1]
		              for kind in ("client", "http", "route", "leaf", "mqtt")}
		(site.programs / name).mkdir()
		self.files, self.keys = Installation(site.programs / name), {"key_file": self.new_key()}
		super().__init__(workers=1, port=self.ports["client"], args=["-m", str(self.ports["http"])],
		                 binary=str(self.files.path("supervisor")), start=False)

	def __repr__(self):
		return self.name

	def report(self):
		return f"==== {self.name}\n{super().report()}"

	def new_key(self):
		path = self.site.top / f"{self.name}-{os.urandom(4).hex()}.key"
		path.write_text(os.urandom(32).hex() + "\n")
		return path

	def text(self):
		tls, keys = self.site.certs.block, ", ".join(f'{name}: "{path}"' for name, path in self.keys.items())
		return f"""server_name: {self.name}
			lame_duck_grace_period: "{10 / SPEED:.3f}s"
			{tls}
			jetstream {{ store_dir: "{self.site.top / self.name}", max_file_store: 1GB, max_memory_store: 256MB
				domain: {"edge" if self is self.site.edge else "hub"} }}
			mqtt {{ listen: "127.0.0.1:{self.ports['mqtt']}", {tls} }}
			natsd {{ {keys} }}
			{self.site.links_of(self)}"""

	def reload(self):
		"""As `systemctl reload` does."""
		self.configure(self.text())
		status, output = command(self, "reload-wait")
		equal(status, 0, output)

	def await_health(self):
		becomes(lambda: health(self), {"status": "ok"}, PATIENCE, every=0.2, what=f"/healthz of {self}")

	def restart(self):
		"""As `systemctl restart` does, through lame duck mode."""
		self.run = None
		self.signal(signal.SIGUSR2)
		self.process.wait(seconds(PATIENCE))
		self.start()
		self.await_health()
		self.run = object()

	def streams(self):
		"""The names of those that have a copy here."""
		accounts = page(self, "jsz?streams=1").get("account_details", [])
		return sorted(stream["name"] for each in accounts for stream in each.get("stream_detail", []))


class Site(contextlib.ExitStack):
	def open(self):
		"""The stores are in memory, since a disk that other tests slow down would raise a true alert."""
		self.top = Path(self.enter_context(tempfile.TemporaryDirectory(dir=tmpfs())))
		self.programs = Path(self.enter_context(tempfile.TemporaryDirectory(dir=BUILD)))
		expired = certs.make("expired root", None, AUTHORITY, start=-3650 * DAY, end=-365 * DAY)
		self.certs = Renewable(self.top, 90 * DAY, [expired])
		self.certs.renew()
		self.client_context = context(self.certs.issue())
		(self.top / "edge.creds").write_text(claims.credentials(claims.user(APP)))
		self.members = [self.enter_context(Machine(self, f"n{n}")) for n in range(MEMBERS)]
		self.edge = self.enter_context(Machine(self, "edge"))
		self.servers = [*self.members, self.edge]
		for server in self.servers:
			server.configure(server.text())
			server.start()
		for server in self.servers:
			server.await_health()
			server.run = object()
		self.await_links()

	def links_of(self, server):
		"""Its part of the configuration for accounts and other servers."""
		def urls(kind):
			return json.dumps([f"tls://127.0.0.1:{member.ports[kind]}" for member in self.members])
		tls = self.certs.block
		if server is self.edge:
			return claims.config(account(APP)) + f"""leafnodes {{ remotes: [{{ urls: {urls("leaf")}
				account: {APP.public}, credentials: "{self.top}/edge.creds", {tls} }}] }}\n"""
		resolver = f'{{ type: full, dir: "{self.top}/{server.name}-jwt" }}'
		return claims.config(account(APP), resolver=resolver) + f"""
			cluster {{ name: hub, listen: "127.0.0.1:{server.ports['route']}", routes: {urls("route")}, {tls} }}
			leafnodes {{ listen: "127.0.0.1:{server.ports['leaf']}", {tls} }}\n"""

	def links(self):
		"""The ids of the routes and leaf connections of each server."""
		lists = (("routez", "routes", "rid"), ("leafz", "leafs", "id"))
		return {server: [(path, each[key]) for path, items, key in lists
		                 for each in sorted(page(server, path).get(items) or [], key=lambda each, key=key: each[key])]
		        for server in self.servers}

	def await_links(self):
		"""Two members have a pool of three routes, and one for the system account.  Each link has two ends."""
		becomes(lambda: sum(map(len, self.links().values())), 4 * MEMBERS * (MEMBERS - 1) + 2, PATIENCE, every=0.2,
		        what="the ends of all links")
