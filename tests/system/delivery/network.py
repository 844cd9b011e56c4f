"""network - the servers of a plan, running and linked."""

import contextlib
import itertools
import json
import pathlib
import random

import names
from harness import Server, leaves, mqtt, wait_until
from harness.gateways import gateway_port
from harness.topology import Cluster, nats_server
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs
from plan import HUBS, MUTED, USERS

MAX_PENDING = 16 << 20
numbers = itertools.count()


def users(account):
	def entry(name, unheard, unsaid):
		rules = {action: {"deny": denied} for action, denied in (("subscribe", unheard), ("publish", unsaid)) if denied}
		return {"user": f"{account}-{name}", "password": "p", **({"permissions": rules} if rules else {})}
	responder = {"user": f"{account}-responder", "password": "p", "permissions": {"allow_responses": True}}
	return [responder, entry("muted", [], MUTED)] + [entry(name, *denied) for name, denied in USERS.items()]


def accounts(plan, site):
	a = {"users": users("A"), "exports": []}
	b = {"users": users("B"), "imports": []}
	if site.zone in plan.mapping:
		a["mappings"] = {"old.*": "jobs.$1"}
	if plan.stream and site.zone == HUBS:
		a["exports"].append({"stream": plan.stream})
		b["imports"].append({"stream": {"account": "A", "subject": plan.stream},
		                     **({"prefix": plan.prefix[:-1]} if plan.prefix else {})})
	if plan.service and site.zone == HUBS:
		a["exports"].append({"service": "svc.*"})
		b["imports"].append({"service": {"account": "A", "subject": "svc.*"}, "to": "ask.*"})
	if site.mqtt:
		a["jetstream"] = b["jetstream"] = "enabled"
	return {"A": a, "B": b, "S": {}}


class Network(contextlib.ExitStack):
	def __init__(self, plan):
		super().__init__()
		self.plan, self.servers, self.markers = plan, {}, []
		self.named = plan.named and names.unshare() is not None
		listed = names.addresses(len(plan.sites)) if self.named else itertools.repeat("127.0.0.1")
		self.addresses = dict(zip(plan.sites, listed, strict=False))
		self.route_port = self.enter_context(leaves.reserved_port()).getsockname()[1]

	def host(self, site):
		"""As a URL names it.  Only this server of those behind the name has the port of its gateway or leaf listener."""
		return f"{site.cluster}.test" if self.named else "127.0.0.1"

	def launch(self, site):
		server = self.enter_context(Server(self.config(site), http=True, binary=nats_server() if site.foreign else None, start=False))
		if self.named:
			hosts = {self.host(s): [self.addresses[m] for m in self.plan.members(s.cluster)] for s in self.plan.sites}
			names.start(server, hosts, random.Random(f"{self.plan.seed} {site.name}"))
		else:
			server.start()
		return server

	def start(self):
		for site in self.plan.sites:
			server = self.servers[site] = self.launch(site)
			server.id = page(server, "varz")["server_id"]
		for name in {site.cluster for site in self.plan.sites}:
			if len(members := self.plan.members(name)) > 1:
				wait_until(Cluster(self.servers[site] for site in members).is_complete, "a full mesh", 20, every=0.02)
		for account in "BA":  # a subscription of B also becomes interest in A
			self.add_markers(account, self.plan.around(self.plan.sites[0]))
		for site in self.plan.sites:
			if site.second:
				self.add_markers("A", self.plan.around(site.second))

	def add_markers(self, account, sites):
		self.markers.append([self.login(site, account) for site in sites if account in site.accounts])

	def config(self, site):
		plan, anywhere = self.plan, f"{self.addresses[site]}:-1"
		options = {"server_name": site.name, "accounts": accounts(plan, site), "system_account": "S",
		           "max_pending": MAX_PENDING, "write_deadline": "60s", "leafnodes": {"reconnect": "50ms"}}
		first, *others = plan.members(site.cluster)
		if others and self.named:
			options["cluster"] = {"name": site.cluster, "listen": f"{self.addresses[site]}:{self.route_port}",
			                      "routes": [f"nats://{self.host(site)}:{self.route_port}"]}
		elif others:
			seeds = [] if site is first else json.loads(pathlib.Path(self.servers[first].ports_path).read_text())["cluster"]
			options["cluster"] = {"name": site.cluster, "listen": anywhere, "routes": seeds}
		if site.zone == HUBS and len(plan.hub_clusters()) > 1:
			known = {s.cluster: s for s in self.servers if s.cluster != site.cluster}
			options["gateway"] = {"name": site.cluster, "listen": anywhere, "gateways": [
				{"name": name, "url": f"nats://{self.host(s)}:{gateway_port(self.servers[s])}"} for name, s in known.items()]}
		if any(site in other.uplinks("A") for other in plan.sites):
			options["leafnodes"]["listen"] = anywhere
		if site.hub:
			options["leafnodes"]["remotes"] = [self.remote(site, hub, name) for name in "AB" for hub in site.uplinks(name)]
		if site.mqtt:
			options["jetstream"] = {"store_dir": "data", "domain": site.name}
			options["mqtt"] = {"listen": "127.0.0.1:-1"}
		if site.borrows_jetstream():
			options["default_js_domain"] = {"A": ""}
		if not site.headers:
			options["no_header_support"] = True
		if not site.foreign:
			options["natsd"] = {"front_threads": site.workers, "gather": False}
		return "".join(f"{key}: {json.dumps(value)}\n" for key, value in options.items())

	def remote(self, site, hub, account):
		user = f"{account}-muted" if site.muted == "user" else f"{account}-all"
		return {"account": account, "url": f"nats://{user}:p@{self.host(hub)}:{leaves.port(self.servers[hub])}",
		        **({"deny_exports": MUTED} if site.muted == "deny_exports" else {})}

	def login(self, site, account, user="all", rcvbuf=None, **options):
		connect = {**(HEADERS if site.headers else {"verbose": False}), "user": f"{account}-{user}", "pass": "p", **options}
		return self.enter_context(Client(self.servers[site], connect, rcvbuf=rcvbuf))

	def device(self, site, account, user):
		device = mqtt.Device(self.servers[site], f"d{next(numbers)}", user=f"{account}-{user}")
		self.enter_context(device.link)
		return device

	def settle(self):
		"""Waits until the subscriptions and messages so far have reached every server."""
		for clients in self.markers:
			self.exchange_marks(clients)

	@staticmethod
	def exchange_marks(clients):
		"""Each mark has a queue group of its own, so that no earlier subscription can stand in for it."""
		stem, seen = f"mark.{next(numbers)}.to.", set()
		for i, c in enumerate(clients):
			c.sub(f"{stem}{i}", f"{stem}{i}")

		def complete():
			for i, c in enumerate(clients):
				c.send("".join(f"PUB {stem}{to} 1\r\n{i}\r\n" for to in range(len(clients)) if (to, b"%d" % i) not in seen))
			for i, c in enumerate(clients):
				seen.update((i, m.payload) for m in parse_msgs(c.flush()) if m.subject.startswith(stem))
			return len(seen) == len(clients) ** 2
		wait_until(complete, "marks between all servers", 30, slowing_to=0.05)
