#!/usr/bin/env python3
"""The search for another queue member, in the cases that seeds.py does not draw."""

from harness import add, equal, main, test, true
from harness.leaves import listener, raw_leaf
from harness.operate import reload
from harness.topology import ALONE, Cluster, login, nats_server, peer
from harness.web import page
from harness.wire import HEADERS, Client, parse_msgs

USERS = """accounts { A { users: [{user: A, password: p},
	{user: limited, password: p, permissions: {subscribe: {deny: "%s"}}}] } }
"""
DENYING = USERS % "jobs.secret"
JOBS = 100


def subscriber(server, user="A", queue="workers"):
	c = login(server, user)
	c.sub("jobs.*", queue)
	c.flush()
	return c


def publish(server, subject="jobs.secret"):
	with login(server) as c:
		for _ in range(JOBS):
			c.pub(subject, b"same")
		c.flush()


def arrived(c):
	return len(parse_msgs(c.flush()))


def routed_messages(server):
	return sum(route["in_msgs"] for route in page(server, "routez")["routes"] if "account" not in route)


def denied_member_behind_a_route(first_binary):
	"""Between natsd servers the plain subscriber gets no second copy."""
	with Cluster() as cluster:
		first = cluster.add(binary=first_binary, outside=DENYING)
		second = cluster.add([first], workers=8, outside=DENYING)
		permitted, denied, auditor = subscriber(first), subscriber(second, "limited"), subscriber(first, queue=None)
		cluster.settle()
		publish(first)
		permitted.msgs(JOBS)
		cluster.settle()
		equal((arrived(permitted), arrived(denied)), (0, 0))
		true(first_binary or arrived(auditor) == JOBS, "one copy for the plain subscriber")


def job_that_nobody_may_have_ends(first_binary):
	with Cluster() as cluster:
		first = cluster.add(binary=first_binary, outside=DENYING)
		servers = [first, cluster.add([first], outside=DENYING), cluster.add([first], outside=DENYING)]
		members = [subscriber(server, "limited") for server in servers]
		cluster.settle()
		publish(servers[1])
		before = sum(map(routed_messages, servers))
		for _ in range(20):  # a job that circles makes a hop in each
			cluster.settle()
		marks = 20 * 50
		true(sum(map(routed_messages, servers)) - before < 8 * JOBS + marks, "each job makes a few hops")
		equal([arrived(member) for member in members], [0, 0, 0])


for case in (denied_member_behind_a_route, job_that_nobody_may_have_ends):
	add(case.__name__, lambda case=case: case(None), server=False, natsd_only=True)
	add("mixed_" + case.__name__, lambda case=case: case(nats_server()), server=False, natsd_only=True)


@test(workers=(1, 8), server=False, natsd_only=True)
def job_that_a_route_may_not_export_stays(workers):
	with Cluster() as cluster:
		first = cluster.add(workers=workers, inside='permissions { export: { deny: "jobs.secret" } }', outside=DENYING)
		near, far = subscriber(first), subscriber(cluster.add([first], outside=DENYING))
		cluster.settle()
		publish(first)
		near.msgs(JOBS)
		equal(arrived(far), 0)


@test(server=False, natsd_only=True)
def returned_job_is_no_echo():
	with Cluster() as cluster:
		first = cluster.add(outside=DENYING)
		denied = subscriber(cluster.add([first], outside=DENYING), "limited")
		c = Client(first, {**HEADERS, "user": "A", "pass": "p", "echo": False})
		c.sub("jobs.*", "workers")
		c.flush()
		cluster.settle()
		c.pub("jobs.secret")
		c.silent()
		for _ in range(3):
			cluster.settle()
		equal((arrived(c), arrived(denied)), (0, 0))


@test(workers=(1, 8), config=DENYING + ALONE, natsd_only=True)
def route_is_not_taken_for_a_publisher_without_echo(server):
	"""The server's first client publishes, and the returned job needs the server's first route."""
	c = Client(server, {**HEADERS, "user": "A", "pass": "p", "echo": False})
	c.sub("other")
	c.flush()
	with peer(server, "willing", natsd_trails=True) as willing, peer(server, "denying", natsd_trails=True) as denying:
		denying.send("RS+ A jobs workers 1\r\n")
		denying.flush()
		c.pub("jobs")
		while not (line := denying.line()).startswith(b"RMSG A jobs "):
			pass
		willing.send("RS+ A jobs workers 1\r\n")
		willing.flush()
		true(b"$NATSD.NOECHO." in line, line)
		denying.send("RS- A jobs workers\r\n" + line.decode().removesuffix(" 0") + " $NATSD.TRAIL.-12345678 0\r\n\r\n")
		while not willing.line().startswith(b"RMSG A jobs | workers "):
			pass


@test(workers=(8,), config=USERS % "jobs.old" + ALONE, natsd_only=True)
def known_denial_needs_no_second_message(server):
	"""Each job shares the copy for the plain subscriber of a server that knows no trails, also after a reload."""
	denied = subscriber(server, "limited")
	with peer(server) as route:
		route.send("RS+ A jobs.*\r\nRS+ A jobs.* workers 1\r\n")
		route.flush()
		for subject in ("jobs.old", "jobs.new"):
			reload(server, USERS % subject + ALONE)
			publish(server, subject)
			sent = route.flush()
			equal((sent.count(b"MSG A "), sent.count(b" | workers 4\r\n"), arrived(denied)), (JOBS, JOBS, 0))


IMPORT = """accounts { A { users: [{user: A, password: p}], exports: [{stream: "jobs.*"}] }
	B { users: [{user: B, password: p}], imports: [{stream: {account: A, subject: "jobs.*"}}] } }
"""


@test(config=IMPORT + ALONE + listener(), natsd_only=True)
def ranks_and_weights_hold_across_an_import(server):
	"""The only local member is in the importing account, and the others are announced in the exporting one."""
	local, leaf = subscriber(server, "B"), raw_leaf(server, "A")
	leaf.tell("LS+ jobs.* workers 5")
	publish(server)
	equal(arrived(local), JOBS, "jobs of the local member, beside a leaf node")
	route = peer(server)
	route.send("RS+ A jobs.* workers 99\r\n")
	route.flush()
	publish(server)
	true((share := arrived(local)) < JOBS // 5, f"one member of 100 got {share} jobs of {JOBS}")


@test(config=IMPORT + listener(), natsd_only=True)
def many_leaf_nodes_are_drawn_by_their_present_weights(server):
	"""A light one gets a job once in 50 million draws."""
	leaves = [raw_leaf(server, "AB"[n % 2], name=f"L{n}", server_id=f"L{n}") for n in range(40)]
	for leaf in leaves:
		leaf.tell("LS+ jobs.* workers 1")
	for heavy in (leaves[0], leaves[17], leaves[38]):
		heavy.tell("LS+ jobs.* workers 999999999")
		publish(server)
		for _ in range(JOBS - 2):
			heavy.until(b"same\r\n")
		heavy.tell("LS+ jobs.* workers 1")


@test(server=False, natsd_only=True)
def group_cannot_pose_as_a_trail():
	with Cluster() as cluster:
		first = cluster.add(outside=DENYING)
		second = cluster.add([first], outside=DENYING)
		with subscriber(second, queue="$NATSD.TRAIL.+12345678"), subscriber(second, queue=None) as plain:
			cluster.settle()
			publish(first)
			plain.msgs(JOBS)


@test(workers=(2,), config=listener(), natsd_only=True)
def odd_trails_reach_only_their_group(server):
	c = Client(server, HEADERS)
	member = c.sub("jobs", "workers")
	c.sub("jobs")
	c.flush()
	leaf = raw_leaf(server, server_id="L", natsd_trails=True)
	trails = ["+", "-1234567", "+12345678x", "+12345678" * 2000]
	leaf.tell("LS+ idle workers 1", *(f"LMSG {subject} | workers $NATSD.TRAIL.{trail} $NATSD.NOECHO.x 0\r\n"
	                                  for trail in trails for subject in ("jobs", "idle")))
	equal([m.sid for m in parse_msgs(c.flush())], [member] * len(trails))


main()
