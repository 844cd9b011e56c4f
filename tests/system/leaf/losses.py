#!/usr/bin/env python3
"""Nothing is lost silently at a leaf connection: sources resume, credentials are renewed, discards are counted."""

import contextlib
import os
import pathlib
import re
import signal
import tempfile
import time

from harness import becomes, claims, equal, main, need_long, proc_stat, read_text, test, true, wait_until
from harness.claims import ask
from harness.jetstream import JetStream
from harness.leaves import (
	RawHub,
	accounts,
	block,
	client,
	leafs,
	listener,
	nats_server,
	port,
	raw_leaf,
	remote,
	settle,
	start,
)
from harness.topology import Relay
from harness.web import metrics

USERS = """authorization { users: [{user: c, password: p}, {user: l, password: p,
	permissions: { publish: { allow: ["site.>", "mark.>", "$JS.>", "$JSC.>", "$MQTT.>"] }, subscribe: { deny: secret } }},
	{user: d, password: p, permissions: { subscribe: { deny: secret } }}] }
"""


def domain(name):
	return f"jetstream {{ domain: {name}, store_dir: data }}\n"


def create(c, name, **config):
	reply = ask(c, f"$JS.API.STREAM.CREATE.{name}", {"name": name, **config})
	true("error" not in reply, reply)


def info(c, name):
	return ask(c, f"$JS.API.STREAM.INFO.{name}", {"subjects_filter": ">"})


def discarded(server):
	rows = re.findall(r'\nnatsd_discarded_messages_total\S*reason="(\w+)"\S* ([1-9][0-9]*)', metrics(server))
	return {reason: int(count) for reason, count in rows}


@test(server=False)
def source_with_a_named_consumer():
	"""The leaf node may publish to the deliver subject, but not to the stream's own."""
	with start(domain("hub") + listener() + USERS) as hub, start(domain("leaf") + block(remote(hub, login="l:p@"))) as leaf:
		centre, site = client(hub, "c"), client(leaf)
		settle(centre, site)
		create(site, "EVENTS", retention="workqueue")
		ask(site, "$JS.API.CONSUMER.CREATE.EVENTS.sync", {"stream_name": "EVENTS", "config": {
			"durable_name": "sync", "deliver_subject": "site.sync", "ack_policy": "flow_control", "flow_control": True,
			"idle_heartbeat": 10**9}})
		create(centre, "ALL", sources=[{"name": "EVENTS", "external": {"api": "$JS.leaf.API"},
		                                "consumer": {"name": "sync", "deliver_subject": "site.sync"}}])
		for _ in range(10):
			ask(site, "EVENTS", "x")
		becomes(lambda: info(centre, "ALL")["state"].get("subjects"), {"EVENTS": 10}, 10, every=0.02, what="the copies")


@test(server=False, natsd_only=True)
def mirror_resumes_with_its_link():
	"""The hub's restart ends the consumer.  Its silence would be noticed only after 10 s."""
	with start(domain("hub") + listener()) as hub, start(domain("leaf") + block(remote(hub))) as leaf:
		site, number = client(leaf), port(hub)
		create(client(hub), "S")
		create(site, "M", mirror={"name": "S", "external": {"api": "$JS.hub.API"}})
		ask(client(hub), "S", "first")
		becomes(lambda: info(site, "M")["state"]["messages"], 1, 10, every=0.02, what="the first copy")
		hub.finish()
		leafs(leaf, 0)
		hub.configure(read_text(hub.conf_path).replace(listener(), listener().replace("-1", str(number))))
		hub.start()
		ask(client(hub), "S", "second")
		leafs(leaf, 1)
		becomes(lambda: info(site, "M")["state"]["messages"], 2, 2, every=0.02, what="the second copy")


class LosingRelay(Relay):
	"""Drops the first message with the payload "second"."""

	lost = 0

	def forward(self, sink, data):
		if not self.lost:
			data, self.lost = re.subn(rb"LMSG [^\r]*\r\nsecond\r\n", b"", data, count=1)
		sink.sendall(data)


def copies_a_lost_delivery(**copy):
	"""The next delivery follows at once, so it shows the gap before a heartbeat can."""
	with start(domain("hub") + listener("compression: off")) as hub, contextlib.closing(LosingRelay()) as relay:
		relay.target = port(hub)
		link = f'{{ url: "nats://127.0.0.1:{relay.port}", compression: off }}'
		with start(domain("leaf") + block(link)) as leaf, JetStream(hub) as centre, JetStream(leaf) as site:
			centre.stream()
			centre.store("s.a", body="first")
			site.stream("COPY", **copy)
			site.reaches("COPY", 1)
			centre.pipeline([("s.a", b"second"), ("s.a", b"third")])
			becomes(lambda: site.texts("COPY")[-1], "third")
			equal((site.texts("COPY"), relay.lost), (["first", "second", "third"], 1))


@test(server=False, natsd_only=True)
def a_mirror_asks_again_for_a_lost_delivery():
	copies_a_lost_delivery(mirror={"name": "S", "external": {"api": "$JS.hub.API"}})


@test(server=False, natsd_only=True)
def a_source_asks_again_for_a_lost_delivery():
	copies_a_lost_delivery(sources=[{"name": "S", "external": {"api": "$JS.hub.API"}}])


@test(server=False, natsd_only=True)
def a_domain_is_announced_when_its_jetstream_serves():
	"""A request that crossed the link earlier would be dropped, and a mirror would repeat its own only after 5 s."""
	with start(domain("hub") + listener()) as hub, start(domain("leaf") + block(remote(hub))) as leaf:
		leaf.wait_log("JetStream using domains")
		js = hub.role("js")
		os.kill(js, signal.SIGSTOP)
		becomes(lambda: proc_stat(js)[0], "T", 10, what="natsd-js to halt")
		os.kill(hub.role("front"), signal.SIGKILL)  # its successor has no word from natsd-js, as at a slow start
		leaf.wait_log("JetStream using domains", count=2)
		with JetStream(leaf) as site, JetStream(hub) as centre:
			mark = centre.listen()
			wait_until(lambda: site.pub(mark.subject) or site.flush() or centre.flush(), "the hub's interest")
			equal(site.request("$JS.hub.API.INFO").status, "503")
			os.kill(js, signal.SIGCONT)
			reply = wait_until(lambda: (m := site.request("$JS.hub.API.INFO")).status != "503" and m, "the domain")
			equal(reply.json["domain"], "hub")


@test(server=False)
def credentials_are_read_for_each_attempt():
	def renew(jwt):
		path.write_text(f"-----BEGIN NATS USER JWT-----\n{jwt}\n------END NATS USER JWT------\n\n"
		                f"-----BEGIN USER NKEY SEED-----\n{claims.USER.seed}\n------END USER NKEY SEED------\n")

	hub, tokens = RawHub(), [claims.user(claims.A), claims.user(claims.A, pub={"deny": ["x" * 6000]})]
	with tempfile.TemporaryDirectory() as folder:
		path = pathlib.Path(folder, "leaf.creds")
		renew(tokens[0])
		with start(block(remote(hub, f'creds: "{path}"'))):
			link = hub.accept().greet().admit()
			equal(link.login["jwt"], tokens[0])
			renew(tokens[1])
			link.close()
			login = hub.accept().greet().login
			equal((login["jwt"], login["sig"]), (tokens[1], claims.USER.signature("abc")))


@test(config=listener() + USERS + "mappings { lost: [{destination: lost, weight: 0%}] }", http=True, natsd_only=True)
def discards_are_counted_and_logged_once(hub):
	c, denied, leaf = client(hub, "c"), client(hub, "d"), raw_leaf(hub, "l")
	denied.sub("*")
	denied.flush()
	leaf.tell("LS+ *")
	for _ in range(50):
		c.pub("secret")
		c.pub("lost")
	c.flush()
	leaf.tell("LMSG site.a $JS.API.INFO 0", "")
	expected = {"subscriber_denied": 50, "link_denied": 50, "mapping_loss": 50, "reserved_reply": 1}
	becomes(lambda: discarded(hub), expected, 10, every=0.02, what=f"the counts {expected}")
	hub.wait_log("Discarded a message", count=len(expected))
	equal(hub.log().count("Discarded a message"), len(expected))


@test(config=listener() + USERS + "natsd { mqtt_isolation: false }", http=True, natsd_only=True)
def permissions_apply_inside_mqtt_subjects(hub):
	c, leaf = client(hub, "c"), raw_leaf(hub, "l")
	c.sub("$MQTT.>")
	c.flush()
	leaf.tell("LS+ $MQTT.>")
	staged = "NATS/1.0\r\nNmqtt-Subject:other\r\n\r\n"
	leaf.tell(f"HMSG $MQTT.qos2.in.d.1 {len(staged)} {len(staged)}", staged,
	          *(f"LMSG $MQTT.{name} 0\r\n" for name in ("msgs.other", "rmsgs.other", "msgs.site.a")))
	equal(c.msg().subject, "$MQTT.msgs.site.a")
	for name in ("msgs.secret", "rmsgs.secret", "msgs.open"):
		c.pub("$MQTT." + name)
	c.flush()
	equal(leaf.tell(), ["LMSG $MQTT.msgs.open 0"])
	equal(discarded(hub), {"link_denied": 5})


@test(config=domain("hub") + accounts(A='jetstream: enabled, exports: [{stream: "deliver.*"}]',
                                      B='imports: [{stream: {account: A, subject: deliver.S}, to: "d.*"}]'))
def an_import_fills_the_wildcards_of_its_destination(server):
	owner, guest = client(server, "A"), client(server, "B")
	create(owner, "S")
	ask(owner, "S", "x")
	ask(owner, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "deliver_subject": "deliver.S"}})
	guest.sub("d.S")
	equal(guest.msg().subject, "S")


def check_large_replies(hub_binary, leaf_binary, deliverable):
	"""A message near max_payload is a third larger in base64.  The subjects of 400 are larger still."""
	limit = "max_payload: 4000\n"
	with start(limit + domain("hub") + listener(), hub_binary) as hub, \
	     start(limit + domain("leaf") + block(remote(hub)), leaf_binary) as leaf:
		link, ends = leafs(hub, 1)[0]["id"], {"hub": client(hub), "leaf": client(leaf)}
		for (near, owner), guest, binary in zip(ends.items(), reversed(ends.values()), (hub_binary, leaf_binary)):
			if binary:
				continue
			ask(owner, "$JS.API.STREAM.CREATE.S", {"name": "S", "subjects": [near + ".*"]})
			for n in range(400):
				owner.pub(f"{near}.{n:040}")
			ask(owner, near + ".large", "x" * 3900)
			settle(owner, guest)
			reply = ask(guest, f"$JS.{near}.API.STREAM.MSG.GET.S", {"seq": 401})
			equal(len(reply["message"]["data"]) if deliverable else reply["error"]["err_code"], 5200 if deliverable else 10054)
			reply = ask(guest, f"$JS.{near}.API.STREAM.INFO.S", {"subjects_filter": ">"})
			equal(reply["error"]["description"], "the reply exceeds the max_payload of a leaf connection")
		equal(leafs(hub, 1)[0]["id"], link)


@test(server=False, natsd_only=True)
def large_replies_keep_the_connection():
	check_large_replies(None, None, True)


@test(server=False, natsd_only=True)
def mixed_large_replies_keep_the_connection():
	check_large_replies(nats_server(), None, False)
	check_large_replies(None, nats_server(), False)


def deliver_large_and_small(owner, guest):
	"""The consumer gives the large message up after three attempts."""
	create(owner, "S", subjects=["s"])
	for payload in ("x" * 3000, "small"):
		ask(owner, "s", payload)
	guest.sub("push")
	settle(owner, guest)
	ask(owner, "$JS.API.CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "deliver_subject": "push",
	    "ack_policy": "explicit", "ack_wait": 50 * 10**6, "max_deliver": 3, "max_ack_pending": 1}})
	equal(guest.msg().payload, b"small")


@test(server=False, natsd_only=True)
def a_large_delivery_keeps_the_connection_to_nats_server():
	with start("max_payload: 2000\n" + listener(), nats_server()) as hub, \
	     start(domain("leaf") + block(remote(hub))) as leaf:
		link, owner, guest = leafs(hub, 1)[0]["id"], client(leaf), client(hub)
		deliver_large_and_small(owner, guest)
		owner.pub("push", "x" * 2001)
		becomes(lambda: discarded(leaf), {"unfit_for_link": 4}, 10, every=0.02, what="three deliveries and a message")
		leaf.wait_log('Discarded a message on "s"')
		equal((leaf.log().count("Discarded a message"), leafs(hub, 1)[0]["id"]), (1, link))


@test(config=listener(), natsd_only=True, http=True)
def a_limit_that_was_not_told_is_learned(hub):
	def passing(name, *sizes):
		leaf = raw_leaf(hub, name=name)
		leaf.tell("LS+ a")
		for size in sizes:
			c.pub("a", "x" * size)
		c.flush()
		return leaf, [int(n) for n in re.findall(rb"LMSG a (\d+)", leaf.flush())]

	c = client(hub)
	leaf, sizes = passing("small", 10, 3000, 20)
	equal(sizes, [10, 3000, 20])
	leaf.send("-ERR 'Maximum Payload Violation'\r\n")
	hub.wait_log("gets no message of 3000 bytes or more")
	leaf.close()
	equal([passing(name, 3000, 2999)[1] for name in ("other", "small")], [[3000, 2999], [2999]])
	equal(discarded(hub), {"unfit_for_link": 1})


@test(config=listener() + "max_payload: 100", natsd_only=True)
def a_marked_message_has_a_limit_too(hub):
	c, leaf = client(hub), raw_leaf(hub)
	c.sub("a")
	c.flush()
	leaf.tell("LMSG a | $NATSD.LARGE 4296", "x" * 4296)
	equal(len(c.msg().payload), 4296)
	leaf.send("LMSG a | $NATSD.LARGE 4297\r\n")
	leaf.ends("Maximum Payload Violation")


@test(server=False, natsd_only=True)
def a_mirror_outlasts_a_slow_link():
	"""Each message takes 15 s, which is longer than a mirror waits at first."""
	class SlowRelay(Relay):
		@staticmethod
		def copy(source, sink):
			with contextlib.suppress(OSError):
				while data := source.recv(6000):
					sink.sendall(data)
					time.sleep(len(data) / 60000)

	need_long()
	with start(domain("hub") + listener("compression: off")) as hub, contextlib.closing(SlowRelay()) as relay:
		relay.target, owner = port(hub), client(hub)
		create(owner, "S")
		for _ in range(2):
			ask(owner, "S", "x" * 900000)
		with start(domain("leaf") + block(f'{{ url: "nats://127.0.0.1:{relay.port}", ignore_discovered_servers: true }}')) as leaf:
			c = client(leaf)
			leafs(leaf, 1)
			ask(c, "$JS.API.STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S", "external": {"api": "$JS.hub.API"}}})
			becomes(lambda: ask(c, "$JS.API.STREAM.INFO.M")["state"]["messages"], 2, 150, every=1, what="the copies")


main()
