#!/usr/bin/env python3
"""The bytes of an account with tiers count for the tier of their stream, on all servers."""

from harness import equal, main, test
from harness.claims import JETSTREAM, A, B, account, config, user
from harness.cluster import META, PATIENCE, Cluster, Session
from harness.jetstream import becomes
from harness.web import page

TIERS = ("R1", "R2", "R3")


class Tiered(Cluster):
	"""Clients log in to A without a JWT."""

	accounts = (config(account(A, limits={"tiered_limits": dict.fromkeys(TIERS, JETSTREAM)}), account(B, limits=JETSTREAM)) +
	            f'default_sentinel: "{user(A, bearer_token=True)}"\n')


class InB(Session):
	def credentials(self):
		return {"jwt": user(B, bearer_token=True)}


def usage(js):
	"""{tier: (bytes in files, bytes in memory)} of those that have any."""
	tiers = js.api("INFO")["tiers"]
	return {name: used for name in TIERS if any(used := (tiers[name]["storage"], tiers[name]["memory"]))}


@test(server=False, natsd_only=True)
def bytes_follow_their_stream_from_tier_to_tier():
	with Tiered() as c:
		js = c.connect(c.leader(META))
		host = c.others(js.server)[0]
		js.stream(num_replicas=1, placement={"tags": [host.name]})
		js.stream("M", storage="memory")
		js.fill(10)
		js.fill(5, "m.a")
		files, memory = js.state("S")["bytes"], js.state("M")["bytes"]
		becomes(lambda: usage(js), {"R1": (files, 0), "R3": (0, 3 * memory)}, PATIENCE)
		js.stream(verb="UPDATE", num_replicas=3)
		becomes(lambda: usage(js), {"R3": (3 * files, 3 * memory)}, PATIENCE)
		js.stream("M", "UPDATE", storage="memory", num_replicas=2)
		becomes(lambda: usage(js), {"R2": (0, 2 * memory), "R3": (3 * files, 0)}, PATIENCE)
		host.restart_role("js")
		js.store("s.a", body="0")
		becomes(lambda: usage(js), {"R2": (0, 2 * memory), "R3": (3 * js.state("S")["bytes"], 0)}, PATIENCE)
		js.api("STREAM.PURGE.S")
		js.api("STREAM.DELETE.M")
		becomes(lambda: usage(js), {}, PATIENCE)


def replicas_on(node):
	accounts = page(node, f"jsz?acc={A.public}&streams=1&config=1").get("account_details", [])
	return [s["config"]["num_replicas"] for a in accounts for s in a.get("stream_detail", [])]


def await_reports(c):
	"""Between two reports about B, a server has looked at A."""
	with InB(c.servers[0]) as js:
		names = [node.name.upper() for node in c.servers]
		for name in names:
			js.stream(name, num_replicas=1, placement={"tags": [name.lower()]})
		for _ in range(2):
			for name in names:
				js.store(name.lower() + ".a")
			becomes(lambda: js.api("INFO")["storage"], sum(js.state(name)["bytes"] for name in names), PATIENCE)


@test(server=False, natsd_only=True)
def a_follower_reports_a_change_of_tier_at_once():
	with Tiered() as c:
		c.js.stream(num_replicas=2)
		c.js.fill(10)
		size = c.js.state("S")["bytes"]
		if (leader := c.leader(META)) in c.hosts("S", 2):
			c.elect(leader, "S")
		js = c.connect(leader)
		becomes(lambda: usage(js), {"R2": (2 * size, 0)}, PATIENCE)
		js.stream(verb="UPDATE", num_replicas=3)
		becomes(lambda: [replicas_on(node) for node in c.servers], [[3]] * 3, PATIENCE)
		await_reports(c)
		equal(usage(js).get("R2"), None)


main()
