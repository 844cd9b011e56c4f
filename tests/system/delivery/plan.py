"""plan - what a seed decides: the servers and their links, the accounts, and the clients.  No I/O.

Hub clusters are joined by gateways and have the imports.  A leaf cluster hangs on a hub cluster or on a single leaf node.
Account A is on every server; B is on the hubs and on some leaf nodes.
"""

import dataclasses
import random

SERVERS_MAX = 6
# What each user may not receive, and may not publish.
USERS = {"all": ([], []), "no0": (["*.0", "in.*.0"], ["*.2"]), "no1": (["*.1", "in.*.1"], [])}


@dataclasses.dataclass(eq=False)
class Site:
	"""One server."""
	name: str
	cluster: str
	workers: int
	accounts: str
	hub: "Site | None" = None  # the server that it dials as a leaf node
	foreign: bool = False      # it is a nats-server
	mqtt: bool = False         # and JetStream, in a domain of its name

	def borrows_jetstream(self):
		"""It uses that of its hub, by an empty default_js_domain."""
		return self.hub is not None and self.hub.mqtt and not self.mqtt


@dataclasses.dataclass(eq=False)
class Party:
	"""One client.  A visitor subscribes and leaves while messages flow; the others subscribe before the first."""
	site: Site
	account: str
	user: str
	mqtt: bool = False
	echo: bool = True
	filter: str = ""  # empty: it only publishes
	group: str = ""
	visitor: bool = False
	publishes: bool = False

	def __str__(self):
		traits = [word for word, has in (("mqtt", self.mqtt), ("no-echo", not self.echo), ("visitor", self.visitor),
		                                 ("publisher", self.publishes)) if has]
		return " ".join(filter(None, [f"{self.account}-{self.user}@{self.site.name}", self.filter, self.group, *traits]))


class Plan:
	"""mixed: some servers are nats-servers.

	stream	B imports these subjects of A, under `prefix`
	service	B's `ask.*` leads to A's `svc.*`
	mapping	A maps `old.*` to `jobs.*`
	burden	"stalled" or "steady": after the numbered messages, such a reader gets megabytes
	"""

	def __init__(self, seed, mixed=False):
		self.seed, self.chance = seed, random.Random(seed)
		pick = self.chance.choice
		self.stream, self.prefix = pick([None, "jobs.>", "jobs.>", ">"]), pick(["", "in."])
		if self.stream == ">":
			self.prefix = "in."
		self.service, self.mapping = self.stream != ">" and pick([True, False]), pick([True, False])
		self.burden = pick(["stalled", "steady"] + [None] * 10)
		self.sites = []
		self.place_servers()
		for site in self.sites:
			site.foreign = mixed and pick([True, False])
			site.mqtt = self.is_alone(site) and not site.foreign and pick([True, False])
		self.mixed = any(site.foreign for site in self.sites)
		self.calm = self.mixed and pick([True, False])  # no member leaves or refuses
		self.parties = [self.subscriber() for _ in range(self.chance.randint(4, 14))]
		self.parties += [Party(*self.seat(), publishes=True) for _ in range(3)]
		if self.stream == ">":  # it would also see what the servers tell each other
			self.parties.append(Party(self.sites[0], "B", "all", filter="in.>"))

	def __str__(self):
		lines = [f"seed {self.seed}: stream {self.stream} as {self.prefix!r}, service {self.service}, mapping {self.mapping}"]
		lines += [f"{s.name}: {'nats-server' if s.foreign else f'{s.workers} workers'}, accounts {s.accounts}" +
		          (f", leaf node of {s.hub.name}" if s.hub else "") for s in self.sites]
		return "\n".join(lines + [str(party) for party in self.parties])

	# ---- servers ----

	def members(self, cluster):
		return [site for site in self.sites if site.cluster == cluster]

	def hub_clusters(self):
		return sorted({site.cluster for site in self.sites if not site.hub})

	def is_alone(self, site):
		"""JetStream, which MQTT needs, starts there without an election."""
		return len(self.members(site.cluster)) == 1 and (site.hub or len(self.hub_clusters()) == 1)

	def add_cluster(self, name, size, accounts, hubs=(None,)):
		for i in range(min(size, SERVERS_MAX - len(self.sites))):
			workers = self.chance.choice([1, 2, 3, 4, 8, self.chance.randint(5, 8)])
			self.sites.append(Site(f"{name}{i}", name, workers, accounts, self.chance.choice(hubs)))

	def place_servers(self):
		pick = self.chance.choice
		for name in "xyz"[:pick([1, 1, 1, 2, 2, 3])]:
			self.add_cluster(name, pick([1, 1, 2, 2, 3] if name == "x" else [1, 1, 2]), "AB")
		for name in "lmn"[:pick([0, 1, 1, 2, 3])]:
			above = pick([site for site in self.sites if not site.hub or self.is_alone(site)])
			self.add_cluster(name, pick([1, 1, 2]), pick(["A", above.accounts]), self.members(above.cluster))

	# ---- clients ----

	def seat(self):
		"""Two nats-servers whose members are all denied pass a job back and forth for ever, so theirs may have everything."""
		pick = self.chance.choice
		site = pick(self.sites)
		user = "all" if site.foreign or self.calm else pick(["all", "no0", "no0", "no1"])
		return site, pick("AA" + site.accounts), user, site.mqtt and pick([True, False])

	def subscriber(self):
		pick = self.chance.choice
		party = Party(*self.seat())
		prefix = self.prefix if party.account == "B" else ""
		party.group = pick(["", "", "q", "q", "q", "r"])
		party.filter = prefix + pick(["jobs.*", "jobs.*", "jobs.>", "*.*", "svc.*"] + ([] if party.group else ["news.*", ">"]))
		if party.mqtt and party.group:  # the filter is part of a shared subscription's name
			party.group, party.filter = "share" + party.account, prefix + "jobs.*"
		if party.group and party.account == "B" and party.site.hub:
			party.group = "leaf" + party.group  # see docs/differences.md: no job returns through a stream import
		party.visitor = not self.calm and pick([True, False, False])
		party.publishes = not party.visitor and not party.mqtt and pick([True, False, False])
		party.echo = not party.publishes or self.mixed or pick([True, False])
		return party

	def subject_for(self, party):
		stems = ["jobs", "jobs", "jobs", "news", "svc", "old"] if party.account == "A" else ["ask", "ask", self.prefix + "jobs"]
		return f"{self.chance.choice(stems)}.{self.chance.randrange(3)}"
