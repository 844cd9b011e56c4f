"""model - who must and who may get each message of a plan.  It knows nothing of servers, workers or links."""

import collections

from plan import USERS


def matches(pattern, subject):
	wanted, tokens = pattern.split("."), subject.split(".")
	fits = len(tokens) >= len(wanted) if wanted[-1] == ">" else len(tokens) == len(wanted)
	return fits and all(w in ("*", ">", t) for w, t in zip(wanted, tokens))


def is_listed(patterns, subject):
	return any(matches(pattern, subject) for pattern in patterns)


class Model:
	def __init__(self, plan):
		self.plan = plan
		self.sent = []  # by number: the publisher, and {permitted subscriber: the subject that it sees}
		self.audiences = {}
		self.owed = set()  # (number, plain subscriber or name of a group)
		self.copies = collections.Counter()  # by the same key
		self.latest = {}  # (plain subscriber, publisher): number
		self.faults = []
		# A nats-server loses jobs whose member leaves or refuses, and gives plain subscribers a second copy of one that it
		# reroutes, which may overtake first copies.
		self.exact = not plan.mixed or plan.calm

	def subjects(self, publisher, subject):
		"""{account: the subject there}"""
		plan, (stem, _, rest) = self.plan, subject.partition(".")
		if publisher.account == "A" and plan.mapping and stem == "old":
			subject = "jobs." + rest
		if is_listed(USERS[publisher.user][1], subject):
			return {}
		found = {publisher.account: subject}
		if publisher.account == "A" and plan.stream and matches(plan.stream, subject):
			found["B"] = plan.prefix + subject
		if publisher.account == "B" and plan.service and stem == "ask":
			found["A"] = "svc." + rest
		return found

	def audience(self, publisher, subject):
		seen = self.subjects(publisher, subject)
		return {party: seen[party.account] for party in self.plan.parties
		        if party.filter and party.account in seen and matches(party.filter, seen[party.account]) and
		        not is_listed(USERS[party.user][0], seen[party.account]) and (party is not publisher or party.echo)}

	@staticmethod
	def receiver(party, subject):
		"""A group spans a stream import.  Behind a service import, a group of the same name is another one."""
		return (party.group, subject.startswith("ask.")) if party.group else party

	def publish(self, publisher, subject):
		"""Returns the number of the message."""
		if (publisher, subject) not in self.audiences:
			self.audiences[publisher, subject] = self.audience(publisher, subject)
		audience, number = self.audiences[publisher, subject], len(self.sent)
		self.sent.append((publisher, audience))
		self.owed.update((number, self.receiver(party, seen)) for party, seen in audience.items()
		                 if not party.visitor and (self.exact or not party.group))
		return number

	def receive(self, party, subject, number):
		publisher, audience = self.sent[number]
		key = number, self.receiver(party, subject)
		self.owed.discard(key)
		self.copies[key] += 1
		if audience.get(party) != subject:
			self.faults.append(f"{party} got {number} of {publisher} on {subject}, which is not for it")
		elif self.copies[key] > 1:
			if self.exact or party.group:
				self.faults.append(f"{party} got a second copy of {number} of {publisher} on {subject}")
		elif not party.group and self.exact:
			if self.latest.get((party, publisher), -1) > number:
				self.faults.append(f"{party} got {number} of {publisher} after {self.latest[party, publisher]}")
			self.latest[party, publisher] = number

	def receive_other(self, party, subject):
		"""A message without a number: a mark of the test, or the servers' own traffic."""
		if "$MQTT." in subject and not party.site.foreign:
			self.faults.append(f"{party} got the state of MQTT on {subject}")

	def missing(self):
		lost = collections.Counter((str(who), str(self.sent[number][0]), *sorted(set(self.sent[number][1].values())))
		                           for number, who in self.owed)
		return [f"{who} missed {n} of {publisher} on {subjects}" for (who, publisher, *subjects), n in lost.items()]
