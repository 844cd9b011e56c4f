"""plan - what a seed decides: the servers and their links, the accounts, and the clients.  No I/O.

Hub clusters are joined by gateways and have the imports.  A leaf cluster hangs on a hub cluster or on a single leaf node.
A single leaf node may also dial a second hub, which is a server without other links.
Account A is on every server; B is on the hubs and on some leaf nodes.
"""

import dataclasses
import random

SERVERS_MAX = 6
# What each user may not receive, and may not publish.
USERS = {"all": ([], []), "no0": (["*.0", "in.*.0"], ["*.2"]), "no1": (["*.1", "in.*.1"], [])}
MUTED = ["jobs.*", "in.jobs.*", "svc.*", "trace.of.hubs"]  # what a muted leaf node may not send to its hubs
HUBS = "hubs"  # the zone of all hub clusters


@dataclasses.dataclass(eq=False)
class Site:
	"""One server."""
	name: str
	cluster: str
	workers: int
	accounts: str
	zone: str                     # servers that routes and gateways join
	hub: Site | None = None       # the server that it dials as a leaf node
	second: Site | None = None    # and another one, in account A
	muted: str = ""               # by its "user" at the hub, or by its own "deny_exports"
	foreign: bool = False         # it is a nats-server
	mqtt: bool = False            # and JetStream, in a domain of its name
	headers: bool = True          # or else it has no_header_support

	def uplinks(self, account):
		return [hub for hub in (self.hub, self.second) if hub and account in self.accounts and account in hub.accounts]

	def __str__(self):
		hubs = " and ".join(hub.name for hub in self.uplinks("A"))
		return ", ".join(filter(None, [f"{self.name}: " + ("nats-server" if self.foreign else f"{self.workers} workers"),
		                               f"accounts {self.accounts}", hubs and f"leaf node of {hubs}",
		                               self.muted and f"muted by {self.muted}", not self.headers and "no headers"]))

	def is_below(self, top):
		return self is top or any(hub.is_below(top) for hub in self.uplinks("A"))

	def borrows_jetstream(self):
		"""It uses that of its hub, by an empty default_js_domain."""
		return self.hub is not None and self.hub.mqtt and not self.mqtt and not self.second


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
	"""mixed: some servers are nats-servers.  single: there is one server.

	stream	B imports these subjects of A, under `prefix`
	service	B's `ask.*` leads to A's `svc.*`
	mapping	the zones in which A maps `old.*` to `jobs.*`
	burden	"stalled", "steady" or "slow": after the numbered messages, such a reader gets megabytes
	named	links are configured with one name for all servers of a cluster
	padding	lengthens the names of NATS clients' groups
	"""

	def __init__(self, seed, mixed=False, single=False):
		self.seed, self.chance = seed, random.Random(seed)
		pick = self.chance.choice
		self.stream, self.prefix = pick([None, "jobs.>", "jobs.>", ">"]), pick(["", "in."])
		if self.stream == ">":
			self.prefix = "in."
		self.service = self.stream != ">" and pick([True, False])
		self.burden = pick(["stalled", "steady", "slow"] + [None] * 9)
		self.named = not mixed and seed % 3 == 0
		self.sites = []
		self.place_servers()
		if single:
			del self.sites[1:]
		if not mixed:  # nats-server loses jobs there
			self.hamper_leaf_nodes()
		self.mapping = self.place_mapping(one_sided=not mixed and self.stream != ">")
		for site in self.sites:
			site.foreign = mixed and pick([True, False])
			site.mqtt = self.is_alone(site) and not site.foreign and pick([True, False])
		self.mixed = any(site.foreign for site in self.sites)
		self.calm = self.mixed and pick([True, False])  # no member leaves or refuses
		self.parties = [self.subscriber() for _ in range(self.chance.randint(4, 14))]
		self.parties += [Party(*self.seat(), publishes=True) for _ in range(3)]
		if self.stream == ">":  # it would also see what the servers tell each other
			self.parties.append(Party(self.sites[0], "B", "all", filter="in.>"))
		self.enlarge_jobs(random.Random(f"{seed} sizes"))

	def __str__(self):
		lines = [f"seed {self.seed}: stream {self.stream} as {self.prefix!r}, service {self.service}, mapping {self.mapping}",
		         f"burden {self.burden}, named {self.named}, padding {self.padding}"]
		return "\n".join(lines + [str(each) for each in self.sites + self.parties])

	# ---- servers ----

	def members(self, cluster):
		return [site for site in self.sites if site.cluster == cluster]

	def hub_clusters(self):
		return sorted({site.cluster for site in self.sites if site.zone == HUBS})

	def around(self, site):
		"""The servers that know what this one subscribes to.  A second hub shares that only with those below it."""
		if site.zone != HUBS and not site.hub:
			return [other for other in self.sites if other.is_below(site)]
		return [other for other in self.sites if other.zone == HUBS or other.hub]

	def is_alone(self, site):
		"""JetStream, which MQTT needs, starts there without an election."""
		return len(self.members(site.cluster)) == 1 and (site.zone != HUBS or len(self.hub_clusters()) == 1)

	def add_cluster(self, name, size, accounts, hubs=(None,)):
		for i in range(min(size, SERVERS_MAX - len(self.sites))):
			workers = self.chance.choice([1, 2, 3, 4, 8, self.chance.randint(5, 8)])
			self.sites.append(Site(f"{name}{i}", name, workers, accounts, name if hubs[0] else HUBS, self.chance.choice(hubs)))

	def place_servers(self):
		pick = self.chance.choice
		for name in "xyz"[:pick([1, 1, 1, 2, 2, 3])]:
			self.add_cluster(name, pick([1, 1, 2, 2, 3] if name == "x" else [1, 1, 2]), "AB")
		for name in "lmn"[:pick([0, 1, 1, 2, 3])]:
			above = pick([site for site in self.sites if not site.hub or self.is_alone(site)])
			self.add_cluster(name, pick([1, 1, 2]), pick(["A", above.accounts]), self.members(above.cluster))

	def hamper_leaf_nodes(self):
		"""Such a leaf node, or its hub, does not know all members of a group."""
		pick = self.chance.choice
		for name in sorted({site.cluster for site in self.sites if site.hub}):
			sites, muted = self.members(name), pick(["", "", "user", "deny_exports"])
			for site in sites:
				site.muted = muted
			if len(sites) == 1 and pick([True, False, False]):
				sites[0].second = Site(name + "hub", name + "hub", pick([1, 2, 8]), "A", name + "hub")
				self.sites.insert(self.sites.index(sites[0]), sites[0].second)

	def place_mapping(self, one_sided):
		"""Each server of a leaf cluster would map its own copy of a message, and serve a group with it."""
		zones = sorted({site.zone for site in self.sites})
		single = [[zone] for zone in zones if zone == HUBS or len(self.members(zone)) == 1]
		return self.chance.choice([[], zones] + [self.chance.choice(single)] * (2 if one_sided else 0))

	def enlarge_jobs(self, chance):
		"""A job that returns needs more than its message shows: the names of its groups, and headers that a link has dropped."""
		self.padding = chance.choice([0, 0, 40, 3500])
		for site in self.sites:
			if site.hub and self.is_alone(site) and not (self.mixed or site.mqtt or site.borrows_jetstream()):
				site.headers = chance.choice([True, False])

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
		if party.group and party.account == "B" and party.site.hub and self.mixed:
			party.group = "leaf" + party.group  # nats-server returns no job through a stream import
		if party.group and party.account == "A" and party.filter == "*.*" and len(self.mapping) == 1:
			party.group = "wide" + party.group  # see docs/differences.md: members on either subject of a mapping
		party.visitor = not self.calm and pick([True, False, False])
		party.publishes = not party.visitor and not party.mqtt and pick([True, False, False])
		party.echo = not party.publishes or self.mixed or pick([True, False])
		return party

	def subject_for(self, party):
		stems = ["jobs", "jobs", "jobs", "news", "svc", "old"] if party.account == "A" else ["ask", "ask", self.prefix + "jobs"]
		return f"{self.chance.choice(stems)}.{self.chance.randrange(3)}"
