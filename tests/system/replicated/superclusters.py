#!/usr/bin/env python3
"""One JetStream over two clusters that gateways join.  The mixed case needs a nats-server and NATSD_LONG."""

import json

from harness import LONG, Server, equal, need_long, test
from harness.cluster import ACCOUNTS, META, Cluster, Node, Shared
from harness.jetstream import becomes, code, dead_letters, has
from harness.topology import nats_server
from harness.web import page
from harness.wire import QUIET, Client
from harness.workload import Workload


class SuperCluster(Cluster):
	"""n0 to n2 are the cluster east, n3 to n5 the cluster west."""

	def create(self):
		names = ["east"] * 3 + ["west"] * 3
		routes, gateways, self.leaf_addresses = ([f"127.0.0.1:{self.reserve_port()}" for _ in names] for _ in range(3))

		def urls(addresses, cluster):
			return ["nats://" + address for address, name in zip(addresses, names) if name == cluster]
		remotes = json.dumps([{"name": name, "urls": urls(gateways, name)} for name in ("east", "west")])
		for i, (name, binary) in enumerate(zip(names, self.binaries)):
			config = f"""{ACCOUNTS}server_name: n{i}, server_tags: [n{i}, {name}]
				jetstream {{ domain: d, store_dir: data, max_file_store: 1GB, max_memory_store: 256MB }}
				cluster {{ name: {name}, listen: "{routes[i]}", pool_size: 1, routes: {json.dumps(urls(routes, name))} }}
				leafnodes {{ listen: "{self.leaf_addresses[i]}" }}
				gateway {{ name: {name}, listen: "{gateways[i]}", gateways: {remotes} }}\n"""
			self.servers.append(self.enter_context(Node(f"n{i}", config, self.reserve_port(), binary, None)))
		self.east, self.west = self.servers[:3], self.servers[3:]
		self.push(self.finish)

	def is_linked(self, node):
		return page(node, "routez")["num_routes"] == 4 and page(node, "gatewayz")["outbound_gateways"]


shared = Shared(SuperCluster, size=6)
case = shared.case


@case(natsd_only=True)
def dead_letters_reach_another_cluster(c):
	east, west = c.connect(c.east[1]), c.connect(c.west[1])
	east.stream(retention="workqueue")
	has(west.stream("D")["cluster"], name="west")
	east.consumer(max_deliver=1, ack_wait=10**6, metadata=dead_letters("d.a"))
	east.fill(3)
	east.fetch(3)
	east.reaches("S", 0)
	equal(west.texts("D"), ["0", "1", "2"])


@case()
def streams_are_placed_near_the_client_or_as_asked(c):
	east, west = c.connect(c.east[1]), c.connect(c.west[1])
	has(west.stream()["cluster"], name="west")
	has(west.stream("M", mirror={"name": "S"}, placement={"cluster": "east"})["cluster"], name="east")
	has(east.stream("T", placement={"tags": ["west"]})["cluster"], name="west")
	equal(code(east.try_stream("U", num_replicas=4)), 10005)
	east.fill(3)
	has(east.consumer()["cluster"], name="west")
	east.ack(east.fetch()[0])
	west.reaches("M", 3)
	equal([set(c.hosts(asset)) for asset in ("S", "S.C", "M")], [set(c.west), set(c.west), set(c.east)])
	equal([s["state"]["messages"] for s in east.api("STREAM.LIST")["streams"]], [3, 3, 0])

	alternates = [{"name": "M", "domain": "d", "cluster": "east"}, {"name": "S", "domain": "d", "cluster": "west"}]
	has(east.api("STREAM.INFO.S"), alternates=alternates)
	has(west.api("STREAM.INFO.S"), alternates=alternates[::-1])
	east.api("STREAM.DELETE.M")
	becomes(lambda: east.api("STREAM.INFO.S").get("alternates"), None)


def fetch_by_known_inbox(c, js):
	"""A nats-server drops a delivery from a gateway if the subscription has not reached it from its route yet."""
	inbox = js.listen()
	js.flush()
	c.exchange_marks([Client(js.server, {**QUIET, **js.credentials()}), Client(c.servers[0], {**QUIET, **c.js.credentials()})])
	js.post("$JS.API.CONSUMER.MSG.NEXT.S@1.C@2", {"batch": 1}, reply=inbox.subject)
	return inbox.take(1)


@case()
def deliveries_keep_their_subjects_across_links(c):
	c.js.stream("S@1", subjects=["s.>"], num_replicas=1, placement={"tags": ["n0"]})
	c.js.consumer("C@2", "S@1")
	config = f'leafnodes {{ remotes: [{{url: "nats://A:A@{c.leaf_addresses[4]}"}}] }}, default_js_domain: {{"$G": d}}'
	with Server(config, workers=1) as leaf:
		c.exchange_marks([Client(leaf, QUIET), Client(c.servers[0], {**QUIET, **c.js.credentials()})])
		for js in c.connect(c.east[1]), c.connect(c.west[0]), c.connect(leaf, None):
			js.store("s.a@b")
			(m,) = fetch_by_known_inbox(c, js) if any(c.binaries) else js.fetch(1, "C@2", "S@1")
			equal((m.subject, m.reply.split(".")[-7:-5], m.reply.count("@")), ("s.a@b", ["S@1", "C@2"], 2))
			js.ack(m)
	has(c.js.progress("C@2", "S@1"), ack_floor=(3, 3))


@case()
def a_stream_moves_between_clusters_under_load(c):
	with Workload(c, nodes=[c.east[0], c.west[0]], pause=0.1) as load:
		for name, servers in [("west", c.west)] + [("east", c.east)] * LONG:
			c.js.stream(verb="UPDATE", placement={"cluster": name})
			for asset in "S", "S.C":
				becomes(lambda asset=asset: set(c.hosts(asset)), set(servers))
				has(c.group(asset), name=name)
			for node in c.others(*servers):
				becomes(node.copy_of, None)
			load.advance()
	load.check()


@case()
def the_meta_leadership_crosses_gateways(c):
	c.elect(c.east[0], META)
	c.system.api("META.LEADER.STEPDOWN", {"placement": {"cluster": "west"}})
	becomes(lambda: c.leader(META) in c.west, True)
	c.js.stream()
	c.leader(META).crash()
	c.leader(META)
	c.js.stream("T", placement={"cluster": "west"})
	c.js.store("t.a", body="kept")
	c.recover()
	equal(c.agreed_messages("T"), {1: "kept"})


@test(server=False, natsd_only=True)
def nats_server_takes_part():
	need_long()
	for kinds in "dddsss", "sddssd":
		with Shared(SuperCluster, binaries=[nats_server() if kind == "s" else None for kind in kinds]) as mixed:
			for function in (streams_are_placed_near_the_client_or_as_asked, deliveries_keep_their_subjects_across_links,
			                 a_stream_moves_between_clusters_under_load, the_meta_leadership_crosses_gateways):
				mixed.play(function)


shared.main()
