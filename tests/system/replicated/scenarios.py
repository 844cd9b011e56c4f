#!/usr/bin/env python3
"""The scenarios of ../jetstream that need no server of their own, on streams with three replicas.

They share one cluster.
"""

import contextlib

from harness import LONG, SOURCE, main
from harness.cluster import ACCOUNTS, META, SUBSCRIBING, Cluster, eventually, is_unserved
from harness.jetstream import JetStream
from harness.scenario import Troupe, accounts_of, borrow
from harness.web import get

FILES = ("acks", "api", "batches", "delivery", "extremes", "order", "reads", "schedules", "sources")
# Why a scenario holds only on a single server.
SINGLE = {
	"exhausted_stays_if_its_letter_is_refused": "in a cluster the target may have another storage",
	"a_purge_follows_earlier_reads": "any replica answers a direct get",
	"a_new_push_consumer_is_bound_in_its_first_info": "an info does not wait for the meta leader's decision",
	"stream_pages": "as in nats-server, a cluster's page behind the end has no total",
	"audit_events": "the log does not carry the body of a purge",
	"advisories": "elections are announced too",
	"refused_configurations": "it expects replicas to be refused",
	"cluster_requests": "it expects them to be refused",
	"account_limits": "each replica counts",
	"account_usage": "each replica counts",
	"order_of_publish_checks": "a replicated stream looks for a duplicate first",
	"trace_only_is_a_gap": "each server on the way sends a trace",
	"start_beyond_the_end": "the meta leader does not count direct consumers",
	"hidden_consumers": "the meta leader does not count direct consumers",
	"missing_origin": "it reads the monitoring page of what may be a follower",
	"direct_consumers": "the stream's leader does not know the consumers of other servers",
}
# Only with NATSD_LONG: they keep three servers busy for seconds, or need an idle machine.
HEAVY = ("atomic_megabytes", "atomic_rollup_of_many", "subject_pages", "inactive_short_threshold")


class Replicated(JetStream):
	"""Waits for what a cluster does a moment later, and one server at once."""

	has_stored = False

	def request(self, subject, body="", headers=None):
		"""Nothing is repeated."""
		m = super().request(subject, body, headers)
		if is_unserved(m):
			self.server.cluster.check_elections(self.user, subject)
		elif SUBSCRIBING.match(subject):
			self.server.cluster.await_routes(self)
		return m

	def round_trip(self):
		self.server.cluster.await_routes(self)
		super().round_trip()

	def await_copies(self):
		self.has_stored = False
		eventually(lambda: all(map(self.is_current, self.server.cluster.servers)), "the copies from which consumers deliver")

	def store(self, *subjects, **more):
		result = super().store(*subjects, **more)
		self.has_stored = True
		return result

	def ask(self, verb, body=""):
		reply = super().ask(verb, body)
		if verb.startswith(("STREAM.PURGE.", "STREAM.MSG.DELETE.")) and "error" not in reply:
			self.await_copies()
		return reply

	def post(self, subject, *args, **more):
		"""Any copy may answer a direct get."""
		if subject.startswith("$JS.API.DIRECT.GET.") or (self.has_stored and subject.startswith("$JS.API.CONSUMER.")):
			self.await_copies()
		super().post(subject, *args, **more)

	def is_current(self, node):
		if (answer := get(node, f"jsz?acc={self.user}&streams=1")).status == 503:
			return False  # natsd-js has been silent for 2 s
		details = answer.json()["account_details"][0]
		return all(copy["state"][key] == self.ask("STREAM.INFO." + copy["name"]).get("state", {}).get(key)
		           for copy in details.get("stream_detail", []) for key in ("messages", "last_seq"))

	def loses_pulls(self, left):
		self.settles(num_waiting=left)

	def try_stream(self, name="S", verb="CREATE", **config):
		return super().try_stream(name, verb, **{"num_replicas": 3} | config)


@contextlib.contextmanager
def one_cluster(scenarios):
	class Accounts(Cluster):
		accounts = ACCOUNTS.replace("accounts {\n", "accounts {\n" + accounts_of(scenarios), 1)

	def play(s):
		with Replicated(node, s.name) as js:
			s.function(js)
		passed.add(s.name)
	with Accounts() as c:
		node, passed = c.leader(META), set()
		yield play
		if len(passed) < len(scenarios):
			print(*(f"# {n}: {line}" for n in c.servers for line in n.log().splitlines() if "[INF]" not in line), sep="\n")


troupe = Troupe(one_cluster, at_once=8)
for name in FILES:
	for s in borrow(SOURCE / f"tests/system/jetstream/{name}.py"):
		if s.config is None and s.name not in SINGLE and (LONG or s.name not in HEAVY):
			troupe.add(s, natsd_only=True)
main()
