#!/usr/bin/env python3
"""natsd and nats-server in one cluster.  These cases need a nats-server and NATSD_LONG."""

from rig import META, SEED, Cluster
from workload import Workload

# isort: split
from harness import LONG, becomes, has, in_batch, seqs
from natsd import Skip, equal, main, server_binary, test
from topology import nats_server

ASSETS = ("S", "S.C", "KV")
case = test(server=False, natsd_only=True)


def cluster(kinds, **options):
	"""One letter for each node: d is natsd, s is nats-server."""
	if not LONG:
		raise Skip("only with NATSD_LONG")
	print(f"# seed {SEED}")
	return Cluster(binaries=[nats_server() if kind == "s" else None for kind in kinds], **options)


@case
def nats_server_is_replaced_node_by_node_and_back():
	with cluster("sss") as c:
		with Workload(c, keys=2, pause=0.1) as load:
			for binary in server_binary(), nats_server():
				for node in c.servers:
					node.replace(binary)
					c.recover()
					for asset in ASSETS:
						c.hosts(asset)
					c.elect(node, META, *ASSETS)
					load.advance()
		load.check(linearizable=False)


@case
def nats_server_is_replaced_on_its_old_volumes():
	with cluster("sss") as c:
		with Workload(c, keys=2, pause=0.1) as load:
			for node in c.servers:
				node.replace(server_binary(), wipe=False)
				c.recover()
				for asset in ASSETS:
					c.hosts(asset)
				load.advance()
		load.check(linearizable=False)


@case
def each_kind_catches_up_from_the_other_s_snapshots():
	for kinds in "ssd", "dds":
		with cluster(kinds, jetstream="meta_compact: 2") as c:
			js, absent = c.js, c.servers[2]
			js.stream(allow_atomic=True)
			js.consumer(ack_wait=10**12)
			js.stream("T", storage="memory")
			js.consumer("C", "T", ack_wait=10**12)
			c.elect(c.servers[0], META, "S", "S.C", "T", "T.C")
			absent.finish()
			absent.wipe()
			js.fill(20, size=10000)
			js.remove(1, 5, 6, 19)
			js.ack(js.fetch(3)[1])
			js.consumer(ack_wait=10**12, num_replicas=1)  # growing again begins with a snapshot
			c.hosts("S.C", 1)
			c.compact("S")
			js.fill(3, "t.a")
			js.request("s.a", "first", in_batch("b", 1))
			js.store("s.a", body="last", headers=in_batch("b", 2, "1"))
			requests = c.watch("$JSC.SYNC.*", "SYS")
			c.recover()
			has(requests.next().json, delete_ranges=True)
			js.consumer(ack_wait=10**12, num_replicas=3)
			equal((len(c.agreed_messages()), len(c.agreed_messages("T"))), (18, 3))
			equal(c.agreed_state("S.C"), {"delivered": 4, "pending": 2})
			c.elect(absent, META, "S.C")
			equal(seqs(js.fetch()), [7])
			has(js.api("STREAM.NAMES"), streams=["S", "T"])


@case
def scaling_and_moving_under_each_kind_of_leader():
	with cluster("dsds") as c:
		for meta_leader in c.servers[:2]:
			for host, target in c.servers[:2], c.servers[1::-1]:
				print(f"# meta leader {meta_leader}, host {host}")
				c.elect(meta_leader, META)
				with Workload(c, 1, c.servers[:2], pause=0.1, placement={"tags": [host.name]}) as load:
					for replicas, placement in (3, None), (1, None), (1, {"tags": [target.name]}), (4, None):
						c.js.stream(verb="UPDATE", num_replicas=replicas, placement=placement)
						equal(set(c.hosts("S", replicas)), set(c.hosts("S.C", replicas)))
						load.advance()
				load.check(4)
				c.js.api("STREAM.DELETE.S")
				for node in c.servers:
					becomes(node.copy_of, None)


@case
def each_leader_is_killed_and_cut_off():
	for kinds in "dss", "dds":
		with cluster(kinds, relayed=True) as c:
			with Workload(c, keys=2, pause=0.1) as load:
				for node in c.servers:
					for fault in node.crash, lambda node=node: c.split([node]):
						c.elect(node, *ASSETS)
						fault()
						load.advance()
						c.recover()
			load.check(linearizable=False)


main()
