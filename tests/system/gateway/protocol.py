#!/usr/bin/env python3
"""The gateway protocol, between one server and the test."""

import itertools
import json
import select
import time

from harness import LONG, Server, becomes, equal, main, seconds, test, true, wait_until
from harness.gateways import (
	COMPLETE,
	GOSSIP,
	START,
	Remote,
	both_ways,
	command,
	config,
	dial,
	gateway_port,
	inbound,
	info,
	login,
	outbound,
	reply_prefix,
)
from harness.operate import reload
from harness.topology import peer
from harness.web import page
from harness.wire import Client, parse_msgs

PLAIN = "no_sys_acc: true\nserver_name: a1\n"
EMPTY = ('INFO {"server_id":"%s","server_name":"","version":"","proto":0,"go":"","host":"","port":0,'
         '"headers":false,"max_payload":0,%s}')
FROM_B = reply_prefix("B", "id-B")


def alone(more="", rest="", **options):
	return test(config=PLAIN + config("A", more) + rest, http=True, workers=(4,), **options)


def bracket(number, account):
	return (EMPTY % ("", f'"gateway":"A","gateway_cmd":{number},"gateway_cmd_payload":"{account}"')).encode()


def crossing(c, out, *subjects):
	"""What publishing these subjects puts on the gateway."""
	for subject in subjects:
		c.pub(subject)
	c.flush()
	return [line for line in out.flush().decode().splitlines() if line not in ("", "PING")]


@alone()
def handshake(server):
	c = login(server)
	c.send("SUB foo 1\r\nSUB bar q 2\r\nSUB bar q 3\r\n")
	c.flush()
	port, server_id = gateway_port(server), c.info["server_id"]
	url = f"127.0.0.1:{port}"
	_, out = both_ways(server, "C")
	equal(out.login, {"echo": False, "verbose": False, "pedantic": False, "tls_required": False, "headers": False,
	                  "name": server_id, "cluster": "", "gateway": "A"})
	into = dial(server)
	equal(into.info, {"server_id": server_id, "server_name": "a1", "version": c.info["version"], "proto": 3, "go": "",
	                  "host": "127.0.0.1", "port": port, "headers": True, "max_payload": 1048576, "gateway": "A",
	                  "gateway_urls": [url], "gateway_url": url, "gateway_nrp": True, "gateway_iom": True,
	                  "natsd_trails": True})
	equal(out.info, into.info)
	gossip = EMPTY % (server_id, f'"gateway":"C","gateway_urls":["{out.remote.url}"],"gateway_cmd":1')
	equal(into.first,
	      [b"RS+ $G bar q 1", gossip.encode(), bracket(START, "JEc="), b"RS+ $G foo", bracket(COMPLETE, "JEc=")])


@alone('ping_interval: "50ms", ping_max: 4, authorization { timeout: 0.3 }')
def silent_peers(server):
	mute = Client(gateway_port(server), auto_pong=False)
	remote = Remote()
	into = dial(server, gateway_urls=[remote.url])
	out = remote.accept()
	equal(mute.until_eof(), b"-ERR 'Authentication Timeout'\r\n")
	equal(out.until_eof(), b"-ERR 'Stale Connection'\r\n")
	true(into.until_eof().endswith(b"PING\r\n-ERR 'Stale Connection'\r\n"), into.buffer)
	true(page(server, "varz")["stale_connection_stats"]["gateways"] >= 1, "it is counted")


@alone("reject_unknown: true, authorization { user: u, password: p }")
def refused_inbound(server):
	for line, error in (('INFO {"gateway":"B"}', "Authorization Violation"),
	                    ("RMSG $G a 0", "Authorization Violation"),
	                    ('CONNECT {"gateway":"B","user":"u","pass":"x"}', "Authorization Violation"),
	                    ('CONNECT {"lang":"c","user":"u","pass":"p"}', "attempted to connect to gateway port"),
	                    ('CONNECT {"gateway":"B","user":"u","pass":"p"}', 'Connection to gateway "A" rejected')):
		link = Client(gateway_port(server))
		equal(link.info["auth_required"], True)
		link.send(line + "\r\n")
		link.expect_err(error)
		link.expect_eof()


@alone()
def refused_outbound(server):
	remote = Remote()
	_into = dial(server, gateway_urls=[remote.url])
	for fields, error in (({}, b"-ERR 'Attempt to connect to gateway \"B\" using wrong port'\r\n"),
	                      ({"gateway": "X"},
	                       b'-ERR \'Connection from "A" rejected, wanted to connect to "B", this is "X"\'\r\n'),
	                      ({"gateway": "B", "server_name": "a1"}, b"")):
		out = remote.accept()
		out.send(info(**fields))
		equal(out.until_eof(), error)
	server.wait_log('Remote server has a duplicate name: "a1"')


@alone()
def garbage_costs_one_connection(server):
	_, out = both_ways(server)
	for line in ("RS+ $G a", "RS- $G a", "A+ $G", "A- $G", "RMSG $G a x", "RMSG $G a b c 0\r\n", "HMSG $G a 2 1",
	             "LMSG o $G a 0 0", "INFO {", "-ERR 'x'", "\x00\xff"):
		into = dial(server, "C")
		into.send(line + "\r\n")
		into.until_eof()
	out.tell(info(gateway="B", gateway_cmd=9))
	server.wait_log('Received unknown command 9 from gateway "B"')
	remote = out.remote
	for line, answer in (("RMSG $G a 5\r\n", b""), ("RS+ $G a q\r\n", b""), ("RS- $G\r\n", b""),
	                     (info(gateway="B", gateway_cmd=START),
	                      b"-ERR 'Account absent from receive-all-subscriptions-start command'\r\n")):
		out.send(line)
		equal(out.until_eof().replace(b"PING\r\n", b""), answer)
		out = remote.greet()


@alone()
def interest_is_announced_once(server):
	into = dial(server)
	a, b = login(server), login(server)
	a.send("SUB foo 1\r\nSUB job q 2\r\n")
	into.expect("RS+ $G foo\r\nRS+ $G job q 1\r\n")
	b.send("SUB foo 1\r\nSUB job q 2\r\n")
	b.flush()
	a.send("UNSUB 1\r\nUNSUB 2\r\n")
	a.flush()
	_other = both_ways(server, "C", ["from.c"])
	b.send("UNSUB 1\r\nUNSUB 2\r\n")
	into.expect("RS- $G foo\r\nRS- $G job q\r\n")
	into.send("RMSG $G foo 0\r\n\r\n")  # it crossed the RS-
	into.silent()
	b.sub("next")
	into.expect("RS+ $G next\r\n")


@alone()
def a_new_account_is_switched(server):
	into = dial(server, gateway_iom=False)
	into.send("RMSG N a 0\r\n\r\n" * 2)
	into.expect("A- N\r\n")
	into.silent()
	current = dial(server, "C")
	reload(server, PLAIN + config() + "accounts { N { users: [{user: n, password: p}] } }")
	equal([current.line(), current.line()], [bracket(START, "Tg=="), bracket(COMPLETE, "Tg==")])
	c = login(server, "n")
	c.sub("a")
	current.expect("RS+ N a\r\n")


@alone(rest="no_auth_user: g\nauthorization { users: [{user: g, password: p}] }\n"
            "accounts { N { users: [{user: n, password: p}] } }")
def messages_follow_interest(server):
	_, out = both_ways(server)
	c = login(server)
	equal(crossing(c, out, "a.b"), [])
	out.tell("RS+ $G a.*\r\nRS+ $G a.b\r\nRS+ $G a.b\r\nRS+ $G a.b q 1\r\n")
	equal(crossing(login(server, "n"), out, "a.b"), [])
	equal(crossing(c, out, "a.b", "a.c", "b"), ["RMSG $G a.b | q 0", "RMSG $G a.c 0"])
	c.hpub("a.b", b"NATS/1.0\r\n\r\n", b"ok", "r")
	c.pub("a.c", b"x" * 100000)
	out.expect("HMSG $G a.b + r q 12 14\r\nNATS/1.0\r\n\r\nok\r\nRMSG $G a.c 100000\r\n" + "x" * 100000 + "\r\n")
	out.tell("RS- $G a.*\r\nRS- $G a.b\r\nRS- $G a.b q\r\n")
	equal(crossing(c, out, "a.b"), [])
	_, old = both_ways(server, "C", ["h"], headers=False)
	c.hpub("h", b"NATS/1.0\r\n\r\n", b"ok")
	old.expect("RMSG $G h 2\r\nok\r\n")


@alone(rest="max_payload: 100")
def arriving_messages(server):
	into, out = both_ways(server, interest=["a", "a r 1"])
	c = login(server)
	c.send("SUB a 1\r\nSUB a q 2\r\nSUB $GR.> 3\r\n")
	c.flush()
	into.send("RMSG $G a 0\r\n\r\nRMSG $G a + x q r 200\r\n" + "x" * 200 + "\r\nRMSG $G $GR.abcd.x 0\r\n\r\n")
	equal([(m.sid, m.reply) for m in c.msgs(4)], [("1", None), ("1", "x"), ("2", "x"), ("3", None)])
	out.silent()


@alone()
def a_queue_group_is_served_nearby(server):
	links = {name: both_ways(server, name, ["job q 1"])[1] for name in "BC"}
	c, member = login(server), login(server)
	member.sub("job", "q")
	member.flush()
	equal([crossing(c, out, *["job"] * 10) for out in links.values()], [[], []])
	member.unsub(1)
	equal(len(parse_msgs(member.flush())), 20)
	for name, delay in (("C", 0), ("B", 0.6)):
		links[name].expect("PING\r\n", 20)
		time.sleep(delay)
		links[name].tell("PONG\r\n")
	equal(crossing(c, links["C"], *["job"] * 10), ["RMSG $G job | q 0"] * 10)
	links["C"].tell("RS- $G job q\r\n")
	equal(crossing(c, links["B"], "job"), ["RMSG $G job | q 0"])


@alone()
def optimistic_peer(server):
	_, out = both_ways(server, gateway_iom=False)
	c = login(server)
	for said, subjects in (("", "ab"), ("A- $G\r\n", ""), ("A+ $G\r\n", "ab"), ("RS- $G x.a\r\n", "b"),
	                       ("RS+ $G x.a\r\n", "ab"), ("RS- $G x.a\r\nRS- $G x.b\r\n", ""), ("RS+ $G x.*\r\n", "ab"),
	                       ("".join(f"RS- $G {i}\r\n" for i in range(1000)), "ab")):
		out.tell(said)
		equal(crossing(c, out, "x.a", "x.b"), [f"RMSG $G x.{s} 0" for s in subjects], said)
	account, = outbound(server, "acc_name=$G")["B"]["accounts"]
	equal((account["interest_mode"], account["no_interest_count"]), ("Optimistic", 1000))
	out.tell("RS+ $G 7 q 1\r\n")
	equal(crossing(c, out, "7", "8"), ["RMSG $G 7 | q 0"])
	out.tell(command(START) + "RS+ $G x.b\r\n")
	equal(outbound(server, "acc_name=$G")["B"]["accounts"][0]["interest_mode"], "Transitioning")
	out.tell(command(COMPLETE))
	equal(crossing(c, out, "x.a", "x.b"), ["RMSG $G x.b 0"])


@alone(natsd_only=True)
def interest_outlasts_a_stray_account_unsubscribe(server):
	_, out = both_ways(server)
	out.tell("A- $G\r\nA+ $G\r\nRS+ $G a\r\n")
	equal(crossing(login(server), out, "a", "b"), ["RMSG $G a 0"])


@alone(natsd_only=True)
def interest_waits_for_its_account(server):
	_, out = both_ways(server)
	out.tell(command(START, "N") + "RS+ N a\r\nRS+ N b\r\n" + command(COMPLETE, "N") + "RS- N b\r\n")
	reload(server, PLAIN + config() + "accounts { N { users: [{user: n, password: p}] } }")
	equal(crossing(login(server, "n"), out, "a", "b"), ["RMSG N a 0"])


@alone()
def replies_are_mapped_for_a_while(server):
	into, out = both_ways(server, interest=["far", "theirs"])
	c = login(server)
	ours = reply_prefix("A", c.info["server_id"])
	c.send("SUB near 1\r\nSUB inbox.* 2\r\nPUB far inbox.1 0\r\n\r\nPUB far other 0\r\n\r\n")
	out.expect(f"RMSG $G far {ours}inbox.1 0\r\n\r\nRMSG $G far other 0\r\n\r\n")
	into.send(f"RMSG $G {FROM_B}inbox.2 0\r\n\r\nRMSG $G {ours}inbox.1 0\r\n\r\n"
	          f"RMSG $G near {FROM_B}theirs 0\r\n\r\nRMSG $G near {FROM_B}unannounced 0\r\n\r\n")
	equal([(m.subject, m.reply) for m in c.msgs(3)], [("inbox.1", None), ("near", "theirs"), ("near", "unannounced")])
	equal(crossing(c, out, "theirs", "unannounced"), [f"RMSG $G {FROM_B}theirs 0", f"RMSG $G {FROM_B}unannounced 0"])
	equal(crossing(login(server), out, "theirs"), ["RMSG $G theirs 0"])

	def plain():
		c.pub("far", reply="inbox.1")
		return crossing(c, out, "theirs", "unannounced") == ["RMSG $G far inbox.1 0", "RMSG $G theirs 0"]
	wait_until(plain, "the mappings to end", every=0.1)


TENANTS = """accounts {
	O { users: [{user: o, password: p}], exports: [{stream: jobs}, {service: "$JS.ACK.>"}] }
	N { users: [{user: n, password: p}],
	    imports: [{stream: {account: O, subject: jobs}}, {service: {account: O, subject: "$JS.ACK.>"}}] }
}"""
ACK = "$JS.ACK.s.c.1.1.1.1.0"


def tenants(server, *interest):
	remote = Remote()
	into, out = dial(server, gateway_urls=[remote.url]), remote.greet()
	out.tell("".join(command(START, name) + "".join(f"RS+ {name} {subject}\r\n" for subject in interest) +
	                 command(COMPLETE, name) for name in "ON"))
	return into, out


@alone(rest=TENANTS, natsd_only=True)
def a_reply_path_ends_at_an_account_border(server):
	into, out = tenants(server, "far")
	out.tell("RS+ O $JS.ACK.>\r\n")
	owner, guest = login(server, "o"), login(server, "n")
	guest.sub("pull")
	guest.pub("$JS.ACK.next", reply="pull")
	mapped = out.line().split()[3].decode()
	out.flush()
	into.send(f"RMSG O {mapped.removeprefix(reply_prefix('A', owner.info['server_id']))} {FROM_B}{ACK}@s 0\r\n\r\n")
	guest.pub(guest.msg().reply)
	guest.flush()
	equal(out.line().split()[1:3], [b"O", ACK.encode()])


@test(config=config() + 'leafnodes { listen: "127.0.0.1:-1" }' + PLAIN.replace("no_sys_acc: true", ""), http=True,
      natsd_only=True)
def acknowledgement_subjects_get_no_prefix(server):
	_, out = both_ways(server, interest=["far"])
	leaf = Client(page(server, "varz")["leaf"]["port"], {"headers": True})
	leaf.send(f"LS+ $JS.ACK.s.>\r\nLMSG far {ACK} 0\r\n\r\n")
	equal(out.line().strip(), f"RMSG $G far {ACK} 0".encode())


@alone(rest=TENANTS, natsd_only=True)
def one_account_does_not_crowd_out_another(server):
	into, out = tenants(server, "far")
	quiet, busy = login(server, "o"), login(server, "n")
	for c in (quiet, busy):
		c.sub("a")
		c.flush()
	busy.send("".join(f"SUB s.{i} s{i}\r\n" for i in range(5000)))
	busy.flush()
	quiet.pub("far", reply="old")
	out.expect("RMSG O far old 0\r\n\r\n")
	into.send(f"RMSG O a {FROM_B}r 0\r\n\r\n" + "".join(f"RMSG N a {FROM_B}r.{i} 0\r\n\r\n" for i in range(5000)))
	busy.until(b"r.4999 0\r\n\r\n")
	quiet.pub(quiet.msg().reply)
	out.expect(f"RMSG O {FROM_B}r 0\r\n\r\n")


@alone()
def a_mapped_reply_goes_on_to_other_clusters(server):
	into, out = both_ways(server, interest=["inbox"])
	c = login(server)
	c.sub("inbox", "q")
	c.flush()
	into.send(f"RMSG $G {reply_prefix('A', 'a server that has left')}inbox 0\r\n\r\n")
	equal(c.msg().subject, "inbox")
	out.expect("RMSG $G inbox 0\r\n\r\n")


@test(config=PLAIN + config("c") + 'cluster { listen: "127.0.0.1:-1" }', http=True, workers=(1,), natsd_only=True)
def a_mapped_reply_takes_the_route_of_its_account(server):
	pools = [[peer(server, f"s{n}", route_pool_size=3, route_pool_idx=i) for i in range(3)] for n in range(16)]
	into = dial(server)
	lines = [f"RMSG $G {reply_prefix('c', f's{n}')}inbox 0".encode() for n in range(len(pools))]
	into.send(b"".join(line + b"\r\n\r\n" for line in lines))
	into.flush()
	for pool, line in zip(pools, lines):
		equal([[text for text in r.flush().splitlines() if text.startswith(b"RMSG")] for r in pool], [[], [], [line]])


@alone()
def clients_cannot_use_the_prefix(server):
	_, out = both_ways(server, interest=[">"])
	c = login(server)
	for subject in (FROM_B + "x", "$GR.abcd.x"):
		c.pub(subject)
		c.expect_err(f'Permissions Violation for Publish to "{subject}"')
		c.pub("a", reply=subject)
		c.expect_err(f'Permissions Violation for Publish with Reply of "{subject}"')
	out.silent()


def reply_tables(server):
	figures = page(server, "gatewayz?natsd=1")["natsd"]
	return figures["reply_mappings"], figures["reply_prefixes"]


@alone(natsd_only=True)
def reply_mappings_are_bounded(server):
	into, out = both_ways(server, interest=["r.*"])
	c = login(server)
	c.sub("a")
	c.flush()
	into.send("".join(f"RMSG $G a {FROM_B}r.{i} 0\r\n\r\n" for i in range(10000)))
	c.until(b"r.9999 0\r\n\r\n")
	c.send("".join(f"PUB r.{i} 0\r\n\r\n" for i in reversed(range(10000))))
	sent = out.until(b" r.0 0\r\n")
	equal((sent.count(b"RMSG"), sent.count(b"_GR_.")), (10000, 4096))
	equal(reply_tables(server), (4096, 1))
	becomes(lambda: reply_tables(server), (0, 1), 10, every=0.1, what="the timer to remove the mappings")
	if LONG:
		wait_until(lambda: into.flush() + out.flush() is not None and reply_tables(server) == (0, 0),
		           "the timer to remove the prefix", 310, every=5)


@alone(natsd_only=True)
def the_least_recently_used_mapping_goes(server):
	into, out = both_ways(server, interest=["r.*"])
	c = login(server)
	c.sub("a")
	c.flush()
	into.send("".join(f"RMSG $G a {FROM_B}r.{i} 0\r\n\r\n" for i in range(4096)))
	c.until(b"r.4095 0\r\n\r\n")
	equal(crossing(c, out, "r.0"), [f"RMSG $G {FROM_B}r.0 0"])
	into.send(f"RMSG $G a {FROM_B}r.new 0\r\n\r\n")
	c.msg()
	equal(crossing(c, out, "r.0", "r.1"), [f"RMSG $G {FROM_B}r.0 0", "RMSG $G r.1 0"])


@alone()
def discovery(server):
	into, out = both_ways(server)
	third, moved = Remote("C"), Remote("C")
	out.tell(info(gateway="C", gateway_urls=[third.url], gateway_cmd=GOSSIP))
	link = third.greet()
	link.tell(info(gateway="C", gateway_urls=[moved.url]))
	_again = dial(server, gateway_urls=[out.remote.url])
	link.close()
	link = moved.greet()
	equal(select.select([out.remote.socket, third.socket], [], [], 0)[0], [], "no further connections")
	equal({name: g["configured"] for name, g in outbound(server).items()}, {"B": False, "C": False})
	moved.socket.close()
	link.close()
	wait_until(lambda: not any(b'"gateway":"C"' in line for line in dial(server).first), "C to be forgotten", every=0.05)
	into.silent()


@test(server=False)
def unknown_clusters_are_not_dialled():
	remote, third = Remote(), Remote("C")
	text = config("A", "reject_unknown_cluster: true", A=third.port, B=f"nats://u:p%40@localhost:{remote.port}")
	with Server(PLAIN + text, 1, http=True) as server:
		out = remote.greet()
		equal((out.login["user"], out.login["pass"]), ("u", "p@"))
		out.tell(info(gateway="C", gateway_urls=[third.url], gateway_cmd=GOSSIP))
		equal(len(dial(server).first), 2)
		equal(select.select([third.socket], [], [], 0)[0], [])
		shown = page(server, "varz")["gateway"]
		equal(shown, {"name": "A", "host": "127.0.0.1", "port": gateway_port(server), "auth_timeout": 2, "tls_timeout": 2,
		              "gateways": [{"name": "A", "urls": [third.url]}, {"name": "B", "urls": [f"localhost:{remote.port}"]}],
		              "reject_unknown": True})


@test(server=False, natsd_only=True)
def backoff_and_states():
	remote = Remote()
	backoff = 'natsd { gateway_backoff { initial: "40ms", max: "640ms", jitter: "25%" } }'
	with Server(PLAIN + config(B=remote.port) + backoff, 1, http=True) as server:
		def state():
			return page(server, "gatewayz?natsd=1")["natsd"]["gateways"]["B"]
		link, pauses = remote.accept(), []
		for _ in range(6):
			equal(state()["state"], "connecting")
			closed = time.monotonic()
			link.close()
			link = remote.accept()
			pauses.append(state()["last_delay"] / 1e9)
			true(time.monotonic() - closed >= pauses[-1] - 0.01, "the delay is kept")
		nominal = 0.04, 0.08, 0.16, 0.32, 0.64, 0.64
		for pause, wanted in zip(pauses, nominal):
			true(0.75 * wanted <= pause <= 1.25 * wanted, pauses)
		true(len({round(pause / wanted, 3) for pause, wanted in zip(pauses, nominal)}) > 1, f"jitter in {pauses}")
		link.send(info(gateway="B"))
		becomes(lambda: state()["state"], "connected", 10, what="the connection")
		link.close()
		link = remote.accept()
		true(state()["last_delay"] <= 50e6, "success resets the delay")
		remote.socket.close()
		link.close()
		becomes(lambda: state()["state"], "disconnected", 10, what="the loss")


@alone('write_deadline: "100ms", write_timeout: close')
def a_peer_that_stops_reading_is_closed(server):
	_, out = both_ways(server, interest=["a"])
	c = login(server)
	for sent in itertools.count():
		true(sent < 400, "it is closed in time")
		c.pub("a", b"x" * 500000)
		if page(server, "varz")["slow_consumer_stats"]["gateways"] == 1:
			break
	out.remote.greet()
	c.silent()


@alone()
def gatewayz(server):
	into, out = both_ways(server, interest=["a", "b q 1"])
	c = login(server)
	c.send("SUB in 1\r\nPUB a 3\r\nabc\r\n")
	out.expect("RMSG $G a 3\r\nabc\r\n")
	into.send("RMSG $G in 2\r\nab\r\n")
	into.flush()
	into.flush()
	sending, (receiving,) = outbound(server, "accs=1&subs=1")["B"], inbound(server, "accs=1")["B"]
	mode = {"name": "$G", "interest_mode": "Interest-Only", "interest_only_threshold": 1000}
	sending["accounts"][0]["subscriptions_list"].sort()
	equal(sending["accounts"], [{**mode, "num_subs": 2, "num_queue_subs": 1, "subscriptions_list": ["a", "b"]}])
	equal(receiving["accounts"], [mode])
	for shown, figures in ((sending, [0, 0, 1, 3, 2]), (receiving, [1, 2, 0, 0, 0])):
		equal([shown["connection"][key] for key in
		       ("kind", "name", "in_msgs", "in_bytes", "out_msgs", "out_bytes", "subscriptions")],
		      ["Gateway", "id-B", *figures], json.dumps(shown))
	details = outbound(server, "acc_name=$G&subs=detail")["B"]["accounts"][0]["subscriptions_list_detail"]
	equal({d["subject"]: d.get("qgroup") for d in details}, {"a": None, "b": "q"})
	equal(list(outbound(server, "acc_name=none")["B"]), ["configured", "connection"])
	other = page(server, "gatewayz?gw_name=X")
	equal((other["name"], other["outbound_gateways"], other["inbound_gateways"]), ("A", None, {}))
	account, = page(server, "accstatz")["account_statz"]
	equal((account["sent"]["gateways"], account["received"]["gateways"]), ({"msgs": 1, "bytes": 3}, {"msgs": 1, "bytes": 2}))
	equal(page(server, "varz")["subscriptions"], 1, "those of other clusters are not counted")
	equal((page(server, "connz")["total"], c.info["cluster"]), (1, "A"))


@test(config=config() + 'leafnodes { listen: "127.0.0.1:-1" }\naccounts { S { users: [{user: s, password: p}] } }\n'
                        "system_account: S", http=True, workers=(2,))
def leaf_nodes_behind_a_gateway(server):
	into, out = both_ways(server, interest=["far", "both"])
	c, events = login(server), login(server, "s")
	for client, subject in ((c, "both"), (events, "$SYS.ACCOUNT.*.LEAFNODE.CONNECT")):
		client.sub(subject)
		client.flush()
	leaf = Client(page(server, "varz")["leaf"]["port"], {})
	leaf.send("LS+ edge\r\n")
	true({b"LS+ far", b"LS+ both", b"LS+ _GR_.>"} <= set(leaf.flush().splitlines()), "the first interest")
	equal(json.loads(events.msg().payload)["acc"], "$G")
	into.until(b"RS+ $G edge\r\n")
	into.send(f"RMSG $G edge {FROM_B}r 0\r\n\r\n")
	leaf.expect(f"LMSG edge {FROM_B}r 0\r\n\r\n")
	leaf.send(f"LMSG {FROM_B}r 0\r\n\r\n")
	out.expect(f"RMSG $G {FROM_B}r 0\r\n\r\n")
	out.close()
	leaf.expect("LS- far\r\n")
	leaf.silent()


@alone(natsd_only=True)
def matches_are_cached(server):
	into, c = dial(server), login(server)

	def figures_after(subjects):
		into.send("".join(f"RMSG $G s.{i} 0\r\n\r\n" for i in subjects))
		into.flush()
		return page(server, "subsz")
	figures = figures_after(list(range(2000)) * 60)
	true(figures["cache_hit_rate"] > 0.95, figures)
	true(4000 <= figures_after(range(10000))["num_cache"] <= 8192, "the bound")
	c.sub("s.*")
	c.flush()
	figures_after([9999])
	equal(c.msg().subject, "s.9999")


@test(server=False, natsd_only=True)
def failing_urls_take_turns():
	remotes = Remote(), Remote()
	urls = json.dumps([f"nats://127.0.0.1:{r.port}" for r in remotes])
	with Server(config(more=f"gateways: [{{name: B, urls: {urls}}}]") + 'natsd { gateway_backoff { initial: "1ms", max: "2ms" } }'):
		(first,), _, _ = select.select([r.socket for r in remotes], [], [], seconds(10))
		for r in (remotes if first is remotes[0].socket else remotes[::-1]) * 8:
			r.accept().close()


@test(server=False, natsd_only=True)
def backoff_by_default():
	remote = Remote()
	with Server(PLAIN + config(B=remote.port) + "natsd { gateway_backoff {} }", 1, http=True) as server:
		def delay():
			return page(server, "gatewayz?natsd=1")["natsd"]["gateways"]["B"]["last_delay"] / 1e9

		link = remote.accept()
		for wanted in (1, 2, 4, 8, 16, 32, 60, 60) if LONG else (1,):
			link.close()
			wait_until(lambda: select.select([remote.socket], [], [], 1)[0], "the next attempt", 2 * wanted + 10)
			link = remote.accept()
			true(0.75 * wanted <= delay() <= 1.25 * wanted, f"{delay()} s for {wanted} s")


main()
