#!/usr/bin/env python3
"""A year in the life of a deployment, whose operator follows the manual.  It needs NATSD_LONG and `prometheus`.

	1. No alert of the shipped rules fires.
	2. No acknowledged message is lost.
	3. No client or server reconnects, except at a restart of the server that it is connected to.

Time passes twelve times as fast: each wait and window of the rules is a twelfth, and a scrape each second stands for
one in 12 s.  The server's own times, such as that of an election, stay as they are.  So they weigh twelve times as much
as in life, and a machine that is overloaded can raise an alert.  NATSD_TIME_FACTOR slows the clock down.

year_site.py has the servers, and year_clients.py their users.

	NATSD_SEED=N	the first seed; the same one gives the same order of events, but not the same timing
	NATSD_SEEDS=N	so many seeds with one line each, in place of one
	NATSD_JOBS=N	so many of those at once, in place of four
"""

import contextlib
import itertools
import os
import random
import shutil
import time

from harness import SEED, Closed, Skip, about, becomes, claims, equal, main, need_long, test, true, wait_until
from harness.installation import PROGRAMS, command, upgrade_keeping_all
from harness.jetstream import SECOND
from harness.prometheus import Prometheus, longest_wait, scaled_rules
from harness.seed_range import play_range, say
from harness.web import page
from harness.wire_tls import TlsClient
from year_clients import Display, Publisher, Sensor, Watch, Worker
from year_site import APP, MINUTE, PATIENCE, SPEED, TENANT, Link, Site, account

EVENTS = ("renew", "expire", "restore", "scale", "scale", "evacuate", "rotate", "upgrade", "restart")
RESTARTING = ("expire", "evacuate", "restart")


def events_of(seed):
	return random.Random(seed).sample(EVENTS, len(EVENTS))


def summary_of(seed):
	return f"seed {seed}: {' '.join(events_of(seed))}"


class Operator:
	"""Each of the EVENTS is a method."""

	def __init__(self, site):
		self.site, self.chance = site, random.Random(f"{SEED} operator")
		self.issued = itertools.count(claims.ISSUED + 1)
		self.archive = [self.chance.randbytes(500).hex() for _ in range(30)]

	def link(self, of=APP):
		return Link(self.chance.choice(self.site.members), of)

	def in_turn(self):
		return self.chance.sample(self.site.servers, len(self.site.servers))

	def create_streams(self):
		self.push_tenant()
		with self.link() as js:
			self.orders = js.stream("ORDERS")["config"]
			js.consumer("billing", "ORDERS", ack_wait=int(MINUTE / 2 * SECOND))
			js.consumer("refunds", "ORDERS", filter_subject="orders.refund")
			js.consumer("recalls", "ORDERS", filter_subject="orders.recall")
			js.stream("KV_settings", subjects=["$KV.settings.>"], max_msgs_per_subject=1, discard="new", allow_direct=True)
			self.create_archive(js)
		with self.link(TENANT) as js:
			self.create_archive(js)
		with Link(self.site.edge) as js:
			js.stream("COPY", num_replicas=1, mirror={"name": "ORDERS", "external": {"api": "$JS.hub.API"}})

	def create_archive(self, js):
		"""Each account has one.  Its consumer has read everything."""
		js.stream(name := "ARCHIVE" if js.account is APP else "TENANT")
		js.consumer("reader", name)
		subject = name.lower() + ".a"
		wait_until(lambda: not js.attempt(subject, self.archive[0], timeout=PATIENCE).status, "interest in " + subject)
		for text in self.archive[1:]:
			js.store(subject, body=text)
		for m in js.fetch(len(self.archive), "reader", name):
			js.ack(m)

	def push_tenant(self, **more):
		"""Its JWT is not preloaded, since a preload takes the place of a pushed one at each start."""
		with self.link(claims.SYS) as js:
			jwt = account(TENANT, iat=next(self.issued), **more)
			js.post("$SYS.REQ.CLAIMS.UPDATE", jwt, reply=(replies := js.listen()).subject)
			for m in replies.take(len(self.site.members)):
				equal(m.json["data"]["message"], "jwt updated")

	def renew(self):
		self.site.certs.renew()
		for server in self.in_turn():
			server.reload()
			with Link(server) as js:
				true(js.socket.getpeercert(True) == self.site.certs.own.der(), f"{server} shows its old certificate")

	def expire(self):
		"""The tenant's stream stays, and one of its servers restarts."""
		host = self.chance.choice([server for server in self.site.members if "TENANT" in server.streams()])
		with Link(host, TENANT) as js:
			self.push_tenant(exp=claims.soon())
			js.until(b"-ERR 'Account Authentication Expired'")
		host.restart()
		with TlsClient(host, ctx=self.site.client_context) as client:
			client.connect(jwt=claims.user(TENANT), sig=claims.USER.signature(client.info["nonce"]))
			claims.ends(client)

	def restore(self):
		"""The upload takes three minutes, as that of a large stream does."""
		with self.link() as js:
			request, archive = js.backup("ARCHIVE")
			js.api("STREAM.DELETE.ARCHIVE")
			subject = js.api("STREAM.RESTORE.ARCHIVE", request)["deliver_subject"]
			pieces = round(3 * MINUTE)
			for n in range(pieces):
				js.send_chunks(subject, archive[n * len(archive) // pieces:(n + 1) * len(archive) // pieces])
				time.sleep(1)
			js.checked(js.attempt(subject, timeout=PATIENCE).json)

	def scale(self):
		"""From three replicas to one, or back."""
		self.orders["num_replicas"] = 1 if self.orders["num_replicas"] == 3 else 3

		def members():
			m = js.attempt("$JS.API.STREAM.INFO.ORDERS")
			group = m.json.get("cluster", {}) if m and not m.status else {}
			return group.get("leader") and "desired" not in group and 1 + len(group.get("replicas", []))
		with self.link() as js:
			js.api("STREAM.UPDATE.ORDERS", self.orders)
			becomes(members, self.orders["num_replicas"], PATIENCE, every=0.2, what="the replicas of ORDERS")

	def evacuate(self):
		"""For work on its machine, after which it starts again."""
		server = self.chance.choice(self.site.members)
		with self.link(claims.SYS) as js:
			js.api("SERVER.EVACUATE", {"peer": server.name})
		becomes(server.streams, [], PATIENCE, every=0.2, what=f"the streams on {server}")
		server.restart()

	def rotate(self):
		for server in self.in_turn():
			old, new = server.keys["key_file"], server.new_key()
			server.keys = {"key_file": new, "prev_key_file": old}
			server.reload()
			becomes(lambda server=server: page(server, "jsz?natsd=1")["key_rotation"]["state"], "done", PATIENCE,
			        every=0.2, what=f"the key rotation of {server}")
			server.keys = {"key_file": new}
			server.reload()
			old.unlink()
			server.await_health()

	def upgrade(self):
		"""The supervisor stays as it is, since a new one rightly raises an alert until a restart."""
		for server in self.in_turn():
			upgrade_keeping_all(server, [role for role in PROGRAMS if role != "supervisor"])
			server.await_health()

	def restart(self):
		"""The upgrade of the cluster guide: the package, which runs --signal upgrade, and then a restart."""
		for server in self.in_turn():
			upgrade_keeping_all(server)
			server.restart()


class Year(contextlib.ExitStack):
	def begin(self):
		self.prometheus = self.enter_context(Prometheus(scaled_rules(SPEED), 1))
		self.site = self.enter_context(Site())
		self.site.open()
		self.operator = Operator(self.site)
		self.operator.create_streams()
		self.begin_users()
		self.prometheus.scrape(self.site.servers)
		self.prometheus.start()
		becomes(lambda: len(self.prometheus.query("up == 1")), len(self.site.servers), PATIENCE, every=0.2,
		        what="the servers that answer a scrape within its second")
		self.began = time.time()

	def begin_users(self):
		"""The leaf node has its own MQTT sessions, so a device there hears the sensor there."""
		hub, edge = self.site.members, [self.site.edge]
		self.shops = [Publisher("shop", hub, "orders.new"), Publisher("branch", edge, "orders.new")]
		admin, sensor = Publisher("admin", hub, "$KV.settings.limit.{}"), Sensor("sensor", hub, "hall/heat")
		far_sensor, self.sleeper = Sensor("far-sensor", edge, "field/heat"), Display("sleeper", hub, "hall/heat")
		self.senders = [*self.shops, admin, sensor, far_sensor]
		self.audience = {Worker("billing", hub): self.shops, Worker("refunds", hub): [],
		                 Watch("busy-watch", hub, "limit.*"): [admin], Watch("idle-watch", hub, "holiday"): [],
		                 Display("display", hub, "hall/heat"): [sensor], self.sleeper: [sensor],
		                 Display("far-display", edge, "field/heat"): [far_sensor]}
		self.users = [*self.audience, *self.senders]
		for user in self.users:
			user.begin()
			self.callback(user.end)
			self.await_progress([user])
		self.sleeper.end()

	@staticmethod
	def await_progress(users):
		before = {user: user.steps for user in users}
		becomes(lambda: [user.name for user in users if user.steps == before[user]], [], PATIENCE, every=0.1,
		        what="the clients that make no progress")

	def say(self, text, at=None):
		at = at or time.time()
		say(f"{at - self.began:5.1f} s, {time.strftime('%T', time.localtime(at))}: {text}")

	def live_through(self, event):
		self.say(event)
		with about(event):
			links = self.site.links()
			getattr(self.operator, event)()
			for server in self.site.servers:
				server.await_health()
			if event in RESTARTING:
				self.site.await_links()
			else:
				equal(self.site.links(), links, "the links between the servers")
			self.await_progress([user for user in self.users if user is not self.sleeper])

	def rest(self):
		"""So long that any problem which the events have left raises its alert.  Senders slow down, to save processor time."""
		self.say("nothing")
		for sender in self.senders:
			sender.pace = MINUTE
		time.sleep(longest_wait() / SPEED + MINUTE)

	def alerts(self, state):
		"""Each that has ever been in that state, as its labels and the times at which it was."""
		names = {f"127.0.0.1:{server.http}": server.name for server in self.site.servers}
		for series in self.prometheus.query(f'ALERTS{{alertstate="{state}"}}[1d]'):
			labels = [names.get(value, value) for key, value in series["metric"].items()
			          if key not in ("__name__", "alertstate", "job", "severity")]
			yield " ".join(labels), [at for at, _ in series["values"]]

	def objections(self):
		"""Against the rules 1 and 3."""
		found = [(times[0], f"{alert} has fired for {len(times)} s") for alert, times in self.alerts("firing")]
		found += [objection for user in self.users for objection in user.objections]
		for at, text in sorted(found):
			self.say(text, at)
		return [text for _, text in found]

	def check_messages(self):
		"""The sleeping device wakes, and the tenant pays again."""
		def missing(senders, received):
			return [text for sender in senders for text in sender.acknowledged if text not in received][:10]
		for sender in self.senders:
			sender.end()
		self.sleeper.begin()
		for user, senders in self.audience.items():
			becomes(lambda user=user, senders=senders: missing(senders, user.received), [], PATIENCE, what=f"lost to {user.name}")
		with self.operator.link() as js, Link(self.site.edge) as far:
			orders = js.texts("ORDERS")
			equal(missing(self.shops, orders), [], "lost in ORDERS")
			far.reaches("COPY", len(orders))
			true(far.texts("COPY") == orders, "the mirror differs from ORDERS")
			self.check_archive(js, "ARCHIVE")
		self.operator.push_tenant()
		with wait_until(self.tenant, "the tenant's stream", PATIENCE, every=0.2) as js:
			self.check_archive(js, "TENANT")

	def tenant(self):
		"""A connection, once the account is served again."""
		with contextlib.suppress(Closed), contextlib.ExitStack() as stack:
			js = stack.enter_context(self.operator.link(TENANT))
			replies = [js.attempt("$JS.API." + verb) for verb in ("STREAM.INFO.TENANT", "CONSUMER.INFO.TENANT.reader")]
			if all(m and not m.status and m.json.get("cluster", {}).get("leader") for m in replies):
				stack.pop_all()
				return js
		return None

	def check_archive(self, js, name):
		true(js.texts(name) == self.operator.archive, f"{name} has other messages")
		equal(js.progress("reader", name)["ack_floor"][1], len(self.operator.archive), f"the position of the reader of {name}")

	def check_prometheus(self):
		"""It has watched each server, and would have shown an alert in the way that objections() looks for one."""
		for server in self.site.servers:
			server.configure(server.text() + "nonsense: 1")
			true(command(server, "reload-wait")[0] != 0, "a reload has accepted nonsense")
		becomes(lambda: {alert.split()[-1] for alert, _ in self.alerts("firing") if alert.startswith("NatsdReloadFailed")},
		        {server.name for server in self.site.servers}, PATIENCE, every=0.5, what="the servers whose alert has fired")

	def totals(self):
		"""The longest wait of an alert shows how close it came to firing."""
		waits = [(len(list(run)), alert) for alert, times in self.alerts("pending")
		         for _, run in itertools.groupby(round(at - times[0]) - n for n, at in enumerate(times))]
		longest = {alert.split()[0]: length for length, alert in sorted(waits)}
		return (f"{sum(len(sender.acknowledged) for sender in self.senders)} messages, "
		        f"{sum(user.connections - 1 for user in self.users)} reconnects, pending: " +
		        ", ".join(f"{alert} {length} s" for alert, length in sorted(longest.items())))


def play():
	say(f"{summary_of(SEED)}\nrepeat with NATSD_SEED={SEED} NATSD_SEEDS=1")
	with Year() as year:
		year.begin()
		try:
			for event in events_of(SEED):
				year.live_through(event)
			year.rest()
		finally:
			objections = year.objections()
			say("totals: " + year.totals())
		year.check_messages()
		true(not objections, "\n".join(objections))
		year.check_prometheus()


@test(server=False, natsd_only=True)
def a_year_passes_quietly():
	need_long()
	if not shutil.which("prometheus"):
		raise Skip("no prometheus")
	if (count := int(os.environ.get("NATSD_SEEDS") or 1)) == 1:
		play()
	else:
		play_range(range(SEED, SEED + count), summary_of)


if __name__ == "__main__":
	main()
