#!/usr/bin/env python3
"""A leaf node that may publish nothing can return the jobs that it was given, each once, and nothing else."""

import base64

from harness import equal, main, test
from harness.leaves import listener, raw_leaf
from harness.topology import login
from harness.wire import parse_msgs

CONFIG = listener() + """accounts {
	A { users: [{user: A, password: p}, {user: mute, password: p, permissions: {publish: {deny: ">"}}}]
	    exports: [{stream: "jobs.>"}] }
	B { users: [{user: B, password: p}], imports: [{stream: {account: A, subject: "jobs.>"}, prefix: in}] }
}"""
HEADER = b"NATS/1.0\r\nKind: first\r\n\r\n"


def give_job(server, user="mute", subject="jobs.1"):
	"""The leaf node has the only members of the groups q and r.  Returns it and its ticket."""
	leaf = raw_leaf(server, user, server_id="L", natsd_trails=True, headers=True)
	leaf.tell(f"LS+ {subject} q 1", f"LS+ {subject} r 1")
	with login(server) as c:
		c.send(b"HPUB jobs.1 inbox %d %d\r\n%swork\r\n" % (len(HEADER), len(HEADER) + 4, HEADER))
		leaf.until(b"$NATSD.TICKET.")
	ticket = leaf.line().split()[0].decode()
	leaf.until(b"work\r\n")
	return leaf, ticket


def listen(server, *groups):
	c = login(server)
	for group in groups:
		c.sub(">", group)
	c.flush()
	return c


def back(ticket, group="q", payload="work"):
	return f"LMSG other + elsewhere {group} $NATSD.RETURN.{ticket} {len(payload)}\r\n{payload}"


@test(workers=(1, 8), config=CONFIG, natsd_only=True)
def job_returns_as_it_was_published(server):
	for user, subject in (("mute", "jobs.1"), ("B", "in.jobs.1")):
		leaf, ticket = give_job(server, user, subject)
		with leaf, listen(server, "q", "r", None) as c:
			leaf.tell(back(ticket), back(ticket), back(ticket, "r"), back(ticket, "r"))
			got = parse_msgs(c.flush())
			equal(sorted(m.sid for m in got), ["1", "2"])
			equal({(m.subject, m.reply, m.header, m.payload) for m in got}, {("jobs.1", "inbox", HEADER, b"work")})
			# Their workers might notice a close only after they have taken the next job.
			leaf.tell(f"LS- {subject} q", f"LS- {subject} r")
			c.send("UNSUB 1\r\nUNSUB 2\r\n")
			c.flush()


@test(config=CONFIG, natsd_only=True)
def nothing_else_returns(server):
	leaf, ticket = give_job(server)
	other = raw_leaf(server, "mute", server_id="M", name="M", natsd_trails=True)
	c = listen(server, "q", "s", None)
	sealed = base64.urlsafe_b64decode(ticket + "==")
	changed = [sealed[:i] + bytes([sealed[i] ^ 1]) + sealed[i + 1:] for i in range(1, len(sealed))]
	leaf.tell(back(ticket, "s"), back(ticket, "q r"), back(ticket, payload="harm"), back("!"),
	          *(back(ticket[:n]) for n in range(len(ticket))),
	          *(back(base64.urlsafe_b64encode(each).decode().rstrip("=")) for each in changed))
	other.tell(back(ticket))
	c.silent()
	leaf.tell(back(ticket))
	equal(c.msg().payload, b"work")


main()
