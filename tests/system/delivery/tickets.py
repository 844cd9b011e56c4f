#!/usr/bin/env python3
"""A leaf node that may publish nothing can return the jobs that it was given, each once, and nothing else."""

import base64
import itertools
import json
import os

from harness import Skip, add, becomes, equal, main, test, true, wait_until
from harness.installation import restart_front
from harness.leaves import block, leafs, listener, raw_leaf, remote, start
from harness.topology import Cluster, login
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs

CONFIG = listener() + """accounts {
	A { users: [{user: A, password: p}, {user: mute, password: p, permissions: {publish: {deny: ">"}}}]
	    exports: [{stream: "jobs.>"}, {service: "ask.>"}] }
	B { users: [{user: B, password: p}]
	    imports: [{stream: {account: A, subject: "jobs.>"}, prefix: in}, {service: {account: A, subject: "ask.>"}, share: true}] }
	C { users: [{user: C, password: p}], imports: [{stream: {account: A, subject: "jobs.>"}, to: "work.>"}] }
	D { users: [{user: D, password: p}], imports: [{stream: {account: A, subject: "jobs.*.*"}, to: "work.$2.$1"}] }
}"""
HEADER = b"NATS/1.0\r\nKind: first\r\n\r\n"


def member(server, user, subject, groups, short=True, **abilities):
	leaf = raw_leaf(server, user, natsd_trails=True, natsd_short_tickets=short, **{"server_id": "L", "headers": True, **abilities})
	leaf.tell(*(f"LS+ {subject} {group} 1" for group in groups))
	return leaf


def take_job(leaf, short=True):
	"""Returns the ticket, the reply subject and the headers of a job whose payload is "work"."""
	leaf.until(b"HMSG ")
	words = leaf.line().decode().split()
	ticket = words[1].removeprefix("+") if short else words[-3].removeprefix("$NATSD.TICKET.")
	return ticket, words[2], leaf.until(b"work\r\n")


def give_job(server, user="mute", subject="jobs.1", header=HEADER, groups="qr", short=True):
	"""The leaf node has the only members of the groups.  Returns it and its ticket."""
	leaf = member(server, user, subject, groups, short)
	with login(server) as c:
		c.send(b"HPUB jobs.1 inbox %d %d\r\n%swork\r\n" % (len(header), len(header) + 4, header))
		return leaf, take_job(leaf, short)[0]


def listen(server, *groups):
	c = login(server)
	for group in groups:
		c.sub(">", group)
	c.flush()
	return c


def back(ticket, group="q", payload="work", subject="jobs.1", reply="inbox", header=HEADER):
	sizes = f"{len(header)} {len(header) + len(payload)}"
	return f"HMSG {subject} + {reply} {group} $NATSD.RETURN.{ticket} {sizes}\r\n{header.decode()}{payload}"


@test(workers=(1, 8), config=CONFIG, natsd_only=True)
def job_returns_as_it_was_published(server):
	for user, subject in (("mute", "jobs.1"), ("B", "in.jobs.1")):
		leaf, ticket = give_job(server, user, subject)
		with leaf, listen(server, "q", "r", None) as c:
			leaf.tell(*(back(ticket, group, subject=subject) for group in "qqrr"))
			got = parse_msgs(c.flush())
			equal(sorted(m.sid for m in got), ["1", "2"])
			equal({(m.subject, m.reply, m.header, m.payload) for m in got}, {("jobs.1", "inbox", HEADER, b"work")})
			# Their workers might notice a close only after they have taken the next job.
			leaf.tell(f"LS- {subject} q", f"LS- {subject} r")
			c.send("UNSUB 1\r\nUNSUB 2\r\n")
			c.flush()


@test(config=CONFIG, natsd_only=True)
def a_ticket_does_not_grow_with_its_message(server):
	header = b"NATS/1.0\r\nToken: %s\r\n\r\n" % (b"t" * 7000)
	for user, subject, short, most in (("mute", "jobs.1", True, 22), ("mute", "jobs.1", False, 37),
	                                   ("B", "in.jobs.1", True, 27), ("C", "work.1", True, 32)):
		leaf, ticket = give_job(server, user, subject, header, "q", short)
		true(len(ticket if short else " $NATSD.TICKET." + ticket) <= most, f"the ticket {ticket}")
		with leaf, listen(server, "q") as c:
			leaf.tell(back(ticket, subject=subject, header=header), f"LS- {subject} q")
			m = c.msg()
			equal((m.subject, m.reply, m.header, m.payload), ("jobs.1", "inbox", header, b"work"))
			c.send("UNSUB 1\r\n")
			c.flush()


def pass_job(leaf, publisher, subject, header=b""):
	"""Returns the ticket of the job, and the operation that returns it as it came."""
	publisher.send(b"HPUB %s %d %d\r\n%swork\r\n" % (subject.encode(), len(header), len(header) + 4, header))
	leaf.until(b"MSG ")
	subject, ticket, *words = leaf.line().decode().split()
	sizes = [word for word in words if word.isdigit()]
	body = leaf.bytes(int(sizes[-1]) + 2)[:-2].decode()
	verb = "HMSG" if len(sizes) == 2 else "LMSG"
	return ticket[1:], f"{verb} {subject} | q $NATSD.RETURN.{ticket[1:]} {' '.join(sizes)}\r\n{body}"


@test(config=CONFIG, natsd_only=True)
def no_text_of_a_job_makes_its_ticket_longer_than_40_bytes(server):
	"""The hub notes such text, and hands its notes to the next front."""
	many, traced = ["q"] + [f"g{number:040}" for number in range(200)], b"NATS/1.0\r\nNats-Trace-Dest: t\r\n"
	for user, wanted, groups, takes_headers, subject, header in (
			("D", "work.>", "q", True, f"jobs.{'a' * 2000}.{'b' * 2000}", b""),
			("mute", "jobs.1", many, True, "jobs.1", HEADER),
			("mute", "jobs.1", "q", False, "jobs.1", b"NATS/1.0\r\nToken: %s\r\n\r\n" % (b"t" * 100000)),
			("mute", "jobs.1", "q", True, "jobs.1", traced),
			("mute", "jobs.1", "q", True, "jobs.1", traced + b"\r\nmore"),
			("mute", "jobs.1", "q", True, "jobs.1", traced + b"Nats-Trace-Hop: 1\r\nKind: last\r\n\r\n")):
		with member(server, user, wanted, groups, headers=takes_headers) as leaf, login(server) as publisher:
			ticket, returning = pass_job(leaf, publisher, subject, header)
			true(len(ticket) <= 40, f"the ticket {ticket}")
			true(restart_front(server).startswith("kept"), "the connections are kept")
			with login(server) as c:
				c.sub("jobs.>", "q")
				c.flush()
				leaf.tell(returning, *(f"LS- {wanted} {group}" for group in groups))
				m = c.msg()
				equal((m.subject, m.header or b"", m.payload), (subject, header, b"work"))
				c.send("UNSUB 1\r\n")
				c.flush()


@test(config=CONFIG + "\nmax_pending: 2MB", natsd_only=True)
def full_notes_lose_no_job(server):
	"""They hold 1 MiB here.  A text that repeats takes its room once, and later ones go into their tickets."""
	leaf, publisher = member(server, "mute", "jobs.1", "q", headers=False), login(server)
	headers = [b"NATS/1.0\r\nToken: %010000d\r\n\r\n" % number for number in [0] * 120 + list(range(120)) + [0]]
	tickets, returns = zip(*(pass_job(leaf, publisher, "jobs.1", header) for header in headers), strict=True)
	equal([len(tickets[i]) <= 40 for i in (119, 200, 239, 240)], [True, True, False, True])
	c = listen(server, "q")
	for returning, header in zip(returns, headers, strict=True):
		leaf.tell(returning)
		equal(c.msg().header, header)


@test(config=CONFIG + "\nmax_pending: 2MB", http=True, natsd_only=True)
def the_connections_of_an_account_share_the_room_for_notes(server):
	"""The first one fills it.  The next front counts what it inherits, and another account has its own room."""
	publisher, headers = login(server), (b"NATS/1.0\r\nToken: %010000d\r\n\r\n" % number for number in itertools.count())

	def is_noted(leaf, subject):
		return len(pass_job(leaf, publisher, subject, next(headers))[0]) <= 40
	first, second, foreign = (member(server, user, subject, "q", headers=False, name=subject, server_id=subject)
	                          for user, subject in (("mute", "jobs.1"), ("mute", "jobs.2"), ("B", "in.jobs.3")))
	equal(sum(is_noted(first, "jobs.1") for _ in range(110)), 104)
	equal((is_noted(second, "jobs.2"), is_noted(foreign, "jobs.3")), (False, True))
	true(restart_front(server).startswith("kept"), "the connections are kept")
	equal(is_noted(second, "jobs.2"), False)
	first.close()
	becomes(lambda: is_noted(second, "jobs.2"), True)


@test(config=CONFIG, http=True, natsd_only=True)
def no_line_exceeds_the_limit_of_the_other_server(server):
	"""That is 16 times its max_control_line."""
	with start("max_control_line: 200\n" + block(remote(server, "", "mute:p@"))) as leaf:
		c = Client(leaf, HEADERS)
		c.sub("jobs.*", "q")
		becomes(lambda: any("jobs.*" in s for s in leafs(server, 1)[0].get("subscriptions_list", ())), True)
		publisher = login(server)
		publisher.pub("jobs." + "x" * 3200, b"too long")
		publisher.pub("jobs.1", b"fits")
		equal(c.msg().payload, b"fits")


def naming(info):
	return HEADER[:-2] + b"Nats-Request-Info: %s\r\n\r\n" % info


@test(config=CONFIG, natsd_only=True)
def what_other_servers_may_change_is_restored(server):
	for info in (b'{"acc":"A"}', b'{"acc":"unknown"}', b"no JSON"):
		leaf, ticket = give_job(server, header=naming(info), groups="q")
		with leaf, listen(server, "q") as c:
			leaf.tell(back(ticket, reply="_GR_.NUmM6c.gv6Zxj.inbox", header=naming(b'{"acc":"theirs"}')), "LS- jobs.1 q")
			m = c.msg()
			equal((m.reply, m.header), ("inbox", naming(info)))
			c.send("UNSUB 1\r\n")
			c.flush()


def request_info(header):
	return json.loads(header.split(b"Nats-Request-Info:")[1].splitlines()[0])


@test(config=CONFIG, natsd_only=True)
def the_request_of_another_account_is_authenticated_and_not_copied(server):
	leaf, requester = member(server, "mute", "ask.1", "q"), login(server, "B")
	requester.pub("ask.1", b"work", "inbox")
	ticket, reply, header = take_job(leaf)
	info = request_info(header)
	true(len(ticket) <= 26 and info["user"] == "B", f"the ticket {ticket} for {info}")
	c = listen(server, "q")
	for changes in ({"user": "A"}, {"svc": "A"}, {"acc": "theirs"}):
		changed = b"NATS/1.0\r\nNats-Request-Info: %s\r\n\r\n" % json.dumps(info | changes, separators=(",", ":")).encode()
		c.silent()
		leaf.tell(back(ticket, subject="ask.1", reply=reply, header=changed))
	equal(request_info(c.msg().header), info)


@test(config=CONFIG, http=True, natsd_only=True)
def the_prefix_of_a_gateway_returns(server):
	"""Two leaf nodes stand in for the way from a gateway and the next member."""
	for prefix in ("_GR_.NUmM6c.gv6Zxj.", "_GR_.of.another.len"):
		with member(server, "mute", "jobs.1", "q") as first, raw_leaf(server, "A", name="S", headers=True) as sender:
			sender.tell(f"HMSG jobs.1 + {prefix}inbox q {len(HEADER)} {len(HEADER) + 4}\r\n{HEADER.decode()}work")
			ticket = take_job(first)[0]
			with raw_leaf(server, "A", name="N", server_id="N", natsd_trails=True, natsd_short_tickets=True, headers=True) as second:
				second.tell("LS+ jobs.1 q 1")
				first.tell("LS- jobs.1 q", back(ticket))
				equal(take_job(second)[1], prefix + "inbox")
				second.tell("LS- jobs.1 q")
		leafs(server, 0)


def nothing_else_returns(server, groups):
	leaf, ticket = give_job(server, groups=groups)
	other = raw_leaf(server, "mute", server_id="M", name="M", natsd_trails=True)
	c = listen(server, "q", "s", None)
	sealed = base64.urlsafe_b64decode(ticket + "==")
	changed = [sealed[:i] + bytes([sealed[i] ^ 1]) + sealed[i + 1:] for i in range(len(sealed))]
	leaf.tell(back(ticket, "s"), back(ticket, "q r"), back(ticket, payload="harm"), back("!"),
	          back(ticket, subject="jobs.2"), back(ticket, reply="other"), back(ticket, header=HEADER.replace(b"first", b"other")),
	          *(back(ticket[:n]) for n in range(len(ticket))),
	          *(back(base64.urlsafe_b64encode(each).decode().rstrip("=")) for each in changed))
	other.tell(back(ticket))
	c.silent()
	leaf.tell(back(ticket))
	equal(c.msg().payload, b"work")


add("nothing_else_returns_of_one_group", lambda server: nothing_else_returns(server, "q"), config=CONFIG, natsd_only=True)
add("nothing_else_returns_of_two_groups", lambda server: nothing_else_returns(server, "qr"), config=CONFIG, natsd_only=True)


def requests_return_from_a_real_leaf_node(hub_binary, leaf_binary):
	"""Half of them go to a leaf node whose only member may not have them.  Both sides rename the requester."""
	users = 'accounts { L { users: [{user: all, password: p}, {user: few, password: p, permissions: {subscribe: {deny: ask.1}}}] } }\n'
	with start(CONFIG, hub_binary) as hub:
		config = users + block(remote(hub, "account: L", "mute:p@"))
		with start(config, leaf_binary) as denying, start(config, leaf_binary) as willing:
			members = login(denying, "few"), login(willing, "all")
			for c in members:
				c.sub("ask.*", "q")
			becomes(lambda: [any("ask.*" in s for s in leaf.get("subscriptions_list", ())) for leaf in leafs(hub, 2)], [True, True])
			requester = login(hub, "B")
			for n in range(100):
				requester.pub("ask.1", b"%d" % n, "inbox")
			equal(sorted(int(m.payload) for m in members[1].msgs(100)), list(range(100)))
			true(page(denying, "leafz")["leafs"][0]["in_msgs"] > 0, "some have returned")


@test(config=CONFIG, http=True, workers=(1, 8), natsd_only=True)
def a_job_returns_with_the_headers_that_a_route_has_dropped(server):
	"""Half of the jobs go to a cluster whose members may not have them, so the search passes a server without headers."""
	users = 'accounts { L { users: [{user: all, password: p}, {user: few, password: p, permissions: {subscribe: {deny: ask.1}}}] } }\n'
	config = users + block(remote(server, "account: L", "mute:p@"))
	with Cluster() as cluster, start(config) as willing:
		entry = cluster.add(outside=config)
		bare = cluster.add([entry], outside=users + "no_header_support: true\n")
		members = Client(bare, {"verbose": False, "user": "few", "pass": "p"}), login(entry, "few"), login(willing, "all")
		for c in members:
			c.sub("ask.*", "q")
			c.flush()
		wait_until(cluster.is_complete, "the routes")
		cluster.exchange_marks(members[:2])
		becomes(lambda: [any("ask.*" in s for s in leaf.get("subscriptions_list", ())) for leaf in leafs(server, 2)], [True, True])
		before = page(bare, "varz")["out_msgs"]
		publisher, headers = login(server), [b"NATS/1.0\r\nJob: %03d\r\n\r\n" % n for n in range(100)]
		for header in headers:
			publisher.send(b"HPUB ask.1 %d %d\r\n%swork\r\n" % (len(header), len(header) + 4, header))
		equal(sorted((m.header, m.payload) for m in members[2].msgs(100)), [(header, b"work") for header in headers])
		true(page(bare, "varz")["out_msgs"] > before, "some have returned")


@test(config=CONFIG, natsd_only=True)
def a_job_that_returns_without_a_ticket_keeps_the_link(server):
	with raw_leaf(server, "mute", server_id="L", natsd_trails=True) as leaf, listen(server, "q", None) as c:
		leaf.tell("LMSG jobs.1 | q $NATSD.TRAIL.-00000000 4\r\nwork")
		leaf.flush()
		c.silent()


@test(config=CONFIG, http=True, natsd_only=True)
def a_job_that_nobody_takes_keeps_the_link(server):
	"""It goes to many groups, and no member may have it."""
	users = 'accounts { L { users: [{user: few, password: p, permissions: {subscribe: {deny: ask.1}}}] } }\n'
	with start(users + block(remote(server, "account: L", "mute:p@"))) as leaf:
		members, groups = login(leaf, "few"), 100
		for number in range(groups):
			members.sub("ask.*", f"{number:040}")
		becomes(lambda: sum("ask.*" in s for s in leafs(server, 1)[0].get("subscriptions_list", ())), groups)
		publisher, bystander = login(server), listen(server, None)
		publisher.pub("ask.1", b"nobody's")
		becomes(lambda: [link["in_msgs"] for link in page(server, "leafz")["leafs"] or ()], [groups], what="the returns")
		publisher.pub("ask.2", b"next")
		equal({m.payload for m in members.msgs(groups)}, {b"next"})
		equal([m.subject for m in parse_msgs(bystander.flush())], ["ask.1", "ask.2"])


def earlier_release():
	"""NATSD_OLD names the supervisor of 1.1.0."""
	if "NATSD_OLD" not in os.environ:
		raise Skip("NATSD_OLD is not set")
	return os.environ["NATSD_OLD"]


for name, binaries in (("a_leaf_node", lambda: (None, None)), ("an_earlier_leaf_node", lambda: (None, earlier_release())),
                       ("a_leaf_node_to_an_earlier_hub", lambda: (earlier_release(), None))):
	add("requests_return_from_" + name, lambda binaries=binaries: requests_return_from_a_real_leaf_node(*binaries()),
	    server=False, natsd_only=True)

main()
