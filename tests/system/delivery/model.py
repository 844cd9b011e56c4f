"""model - who must and who may get each message of a plan.  It knows zones and the leaf connections between them,
but nothing of workers, routes or gateways."""

import collections

from plan import HUBS, MUTED, USERS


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
		self.arrivals = collections.defaultdict(list)  # (plain subscriber, publisher): numbers
		self.faults = []
		# A nats-server loses jobs whose member leaves or refuses, and gives plain subscribers a second copy of one that it
		# reroutes, which may overtake first copies.
		self.exact = not plan.mixed or plan.calm

	def neighbours(self, zone, account, subject):
		"""{zone that a leaf connection carries the message to: whether that is a hub}"""
		links = [(site, hub) for site in self.plan.sites for hub in site.uplinks(account)]
		return {site.zone: False for site, hub in links if hub.zone == zone} | {
			hub.zone: True for site, hub in links if site.zone == zone and not (site.muted and is_listed(MUTED, subject))}

	def spread(self, zone, account, subject, source=None, from_hub=False, sure=True):
		"""{(zone, account): (the subject there, whether it must get there)}.  One hub does not learn what another wants."""
		plan, (stem, _, rest) = self.plan, subject.partition(".")
		if account == "A" and zone in plan.mapping and stem == "old":
			subject = "jobs." + rest
		found = {(zone, account): (subject, sure)}
		for other, is_hub in self.neighbours(zone, account, subject).items():
			if other != source:
				found |= self.spread(other, account, subject, zone, not is_hub, sure and not (from_hub and is_hub))
		if (zone, account) == (HUBS, "A") and plan.stream and matches(plan.stream, subject):
			found |= self.spread(zone, "B", plan.prefix + subject, sure=sure)
		if (zone, account) == (HUBS, "B") and plan.service and stem == "ask":
			found |= self.spread(zone, "A", "svc." + rest, sure=sure)
		return found

	def audience(self, publisher, subject):
		"""{permitted subscriber: the subject that it sees}, and those of them that the message must be able to reach."""
		seen = self.spread(publisher.site.zone, publisher.account, subject)
		if is_listed(USERS[publisher.user][1], seen[publisher.site.zone, publisher.account][0]):
			seen = {}
		reached = {party: seen[party.site.zone, party.account] for party in self.plan.parties
		           if party.filter and (party.site.zone, party.account) in seen and (party is not publisher or party.echo)}
		audience = {party: there for party, (there, _) in reached.items()
		            if matches(party.filter, there) and not is_listed(USERS[party.user][0], there)}
		skipped = self.skipped_by_nats_server(publisher, audience)
		return audience, [party for party in audience if reached[party][1] and party not in skipped]

	def skipped_by_nats_server(self, publisher, audience):
		"""If a leaf node's request names queue groups, a nats-server as its hub serves only those behind a service import too."""
		if not any(hub.foreign for hub in self.hubs_above(publisher.site.zone)):
			return []
		named = {party.group for party, there in audience.items()
		         if party.group and there.startswith("ask.") and party.site.zone != publisher.site.zone}
		# A name that a nearer member has taken is not passed on, so a group is safe only if the request can name no other.
		return [party for party in audience if party.group and party.account == "A" and named - {party.group}]

	def returned_by_nats_server(self, audience):
		"""A nats-server does not know that a job came from its hub, unless that has a cluster name.  Without a member of its own,
		it chooses between those below it and those of the hub, which takes a returned job for a new message."""
		members = [party for party in audience if party.group]
		for site in self.plan.sites:
			if site.foreign and site.hub and self.plan.is_alone(site.hub):
				here = {party.group for party in members if party.site is site}
				below = {party.group for party in members if party.site.is_below(site)}
				if (below - here) & {party.group for party in members if not party.site.is_below(site)}:
					return True
		return False

	def hubs_above(self, zone):
		"""The servers by which the messages of account B in this zone enter the zone HUBS."""
		hubs = [hub for site in self.plan.sites if site.zone == zone for hub in site.uplinks("B")]
		return [top for hub in hubs for top in ([hub] if hub.zone == HUBS else self.hubs_above(hub.zone))]

	@staticmethod
	def receiver(party, subject):
		"""A group spans a stream import.  Behind a service import, a group of the same name is another one."""
		return (party.group, subject.startswith("ask.")) if party.group else party

	def publish(self, publisher, subject):
		"""Returns the number of the message."""
		if (publisher, subject) not in self.audiences:
			self.audiences[publisher, subject] = self.audience(publisher, subject)
		(audience, sure), number = self.audiences[publisher, subject], len(self.sent)
		self.sent.append((publisher, audience))
		self.owed.update((number, self.receiver(party, audience[party])) for party in sure
		                 if not party.visitor and (self.exact or not party.group))
		return number

	def receive(self, party, subject, number):
		publisher, audience = self.sent[number]
		key = number, self.receiver(party, subject)
		self.owed.discard(key)
		self.copies[key] += 1
		if audience.get(party) != subject:
			self.faults.append(f"{party} got {number} of {publisher} on {subject}, which is not for it")
		elif self.copies[key] > 1 and (party.group or (self.exact and not self.returned_by_nats_server(audience))):
			self.faults.append(f"{party} got a second copy of {number} of {publisher} on {subject}")
		elif not party.group and (self.exact or not party.visitor):  # a visitor may get only the second copy
			self.arrivals[party, publisher].append(number)

	def receive_other(self, party, subject):
		"""A message without a number: a mark of the test, or the servers' own traffic."""
		renamed_by_nats_server = (party.account == "B" and not subject.startswith("$MQTT.")
		                          and any(site.foreign and site.zone == HUBS for site in self.plan.sites))
		if "$MQTT." in subject and not party.site.foreign and not renamed_by_nats_server:
			self.faults.append(f"{party} got the state of MQTT on {subject}")

	def disorder(self):
		"""One copy of each message is in order."""
		faults = []
		for (party, publisher), numbers in self.arrivals.items():
			rest = iter(numbers)
			if early := [number for number in sorted(set(numbers)) if number not in rest]:
				faults.append(f"{party} got {early[0]} of {publisher} before an earlier one")
		return faults

	def missing(self):
		lost = collections.Counter((str(who), str(self.sent[number][0]), *sorted(set(self.sent[number][1].values())))
		                           for number, who in self.owed)
		return [f"{who} missed {n} of {publisher} on {subjects}" for (who, publisher, *subjects), n in lost.items()]
