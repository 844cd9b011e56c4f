#!/usr/bin/env python3
"""MQTT clients stay connected through `--signal restart-front`."""

import contextlib
import resource
import ssl
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import (
	LONG,
	Closed,
	Server,
	Skip,
	certs,
	claims,
	equal,
	main,
	mqtt,
	need_long,
	seconds,
	test,
	true,
	wait_until,
)
from harness.build import need_kill_points
from harness.cluster import frozen
from harness.deaths import KILLED
from harness.installation import BUILD, Installation, command, hand_over, installed, program, replaced, restart_front
from harness.mqtt import PUBACK, PUBCOMP, PUBREC, PUBREL, Device, Message, packet, string, u16
from harness.mqtt_cluster import PATIENT, cluster, hub_server, leaf_of
from harness.operate import contains, reload
from harness.runner import add
from harness.web import page
from harness.wire import Client
from harness.wire_tls import CBC, context
from harness.wire_ws import WsClient, request, ws_config

CA = certs.Authority()
CERT = CA.issue("server", san="IP:127.0.0.1,DNS:localhost")
TLS = f'tls {{ cert_file: "{CERT.cert}", key_file: "{CERT.key}", timeout: {seconds(20)} }}'
SLOW_ACKS = 'ack_wait: "10m"'  # so that no repetition hides a loss
CONFIG = mqtt.config(f"{PATIENT}, {SLOW_ACKS}")
LASTING = {"clean": False, "properties": [(mqtt.SESSION_EXPIRY, 600)]}
WILL = Message("will", "gone", 1)
ROUNDS = 30 if LONG else 2
WINDOW = 8
case = test(config=CONFIG, workers=(1, 8) if LONG else (3,), natsd_only=True)


def encrypted(server, **options):
	link = mqtt.dial(server)
	link.socket = context(**options).wrap_socket(link.socket)
	return link


def websocket(server, tls=None):
	link = WsClient(server, upgrade=False, tls=tls)
	link.auto_pong = False
	equal(link.http(request(path="/mqtt")), 101)
	return link


def secure_websocket(server):
	return websocket(server, context())


def keeps(server, clients):
	"""Whatever the reply says of links."""
	said = restart_front(server)
	true(said.startswith(f"kept {clients} client") and "closed" not in said, said)


# ---- numbered messages ----

class Pair:
	"""A publisher and a subscriber with several messages under way at any moment."""

	def __init__(self, name, qos, v5, links, shared=False, users=(None, None)):
		self.topic, self.qos, self.sent, self.acknowledged, self.received = f"t/{name}", qos, 0, 0, 0
		self.publisher, self.subscriber = (Device(None, f"{name}-{n}", v5, link=links[n], user=users[n], will=WILL, **LASTING)
		                                   for n in range(2))
		self.subscriber.subscribe("$share/g/" * shared + self.topic + "/#", qos)
		self.unreleased = set()

	def publish(self):
		ids = [self.publisher.offer(self.topic, str(self.sent + n), self.qos, id=1 + n).id for n in range(WINDOW)]
		self.sent += WINDOW
		for number in ids if self.qos else ():
			self.publisher.acked(PUBACK if self.qos == 1 else PUBREC, number)
			if self.qos == 2:
				self.publisher.ack(PUBREL, number)
		for number in ids if self.qos == 2 else ():
			self.publisher.acked(PUBCOMP, number)
		self.acknowledged = self.sent

	def receive(self):
		first, body = self.subscriber.read()
		if first == PUBREL:
			self.unreleased.remove(body)
			self.subscriber.send(packet(PUBCOMP, body))
			return
		m = self.subscriber.parse(first, body)
		equal((m.payload, m.qos, m.dup, u16(m.id) in self.unreleased), (str(self.received), self.qos, False, False), self.topic)
		self.received += 1
		if self.qos == 2:
			self.unreleased.add(u16(m.id))
		if self.qos:
			self.subscriber.ack(PUBACK if self.qos == 1 else PUBREC, m.id)

	def run(self, is_over):
		while not is_over():
			self.publish()
			while self.received < self.sent - WINDOW // 2:
				self.receive()
			time.sleep(0 if self.qos else 0.002)
		while self.received < self.sent or self.unreleased:
			self.receive()
		self.publisher.silent()
		self.subscriber.silent()


@contextlib.contextmanager
def traffic(pairs):
	"""Yields a function that waits until every pair has made progress."""
	def progress():
		before = [pair.received for pair in pairs]
		wait_until(lambda: all(pair.received > n for pair, n in zip(pairs, before)) or any(run.done() for run in runs), "messages", 30)
		for run in runs:
			if run.done():
				run.result()

	over = False
	with ThreadPoolExecutor(len(pairs)) as pool:
		runs = [pool.submit(pair.run, lambda: over) for pair in pairs]
		try:
			progress()
			yield progress
		finally:
			over = True
		for run in runs:
			run.result()


def all_pairs(links):
	"""links: returns the connections of a publisher and a subscriber."""
	return [*(Pair(f"q{qos}v{v5:d}", qos, v5, links()) for qos in range(3) for v5 in (False, True)), Pair("shared", 1, True, links(), True)]


def numbered(one, other):
	def run(server):
		watcher = Device(server, link=one(server)).subscribe("will")
		with traffic(all_pairs(lambda: (one(server), other(server)))) as progress:
			for _ in range(ROUNDS):
				hand_over(server, 15)
				progress()
			watcher.silent()
	return run


add("numbered_messages_from_websocket_to_tls", numbered(websocket, encrypted), workers=(8,), natsd_only=True,
    config=mqtt.config(f"{PATIENT}, {SLOW_ACKS}, {TLS}", ws_config()))
add("numbered_messages_from_tcp_to_secure_websocket", numbered(mqtt.dial, secure_websocket), workers=(1,), natsd_only=True,
    config=CONFIG + ws_config(tls=TLS))


@case
def unchanged_paho(server):
	if not Path("/usr/lib/python3/dist-packages/paho").exists():
		raise Skip("paho is not installed")
	with subprocess.Popen(["/usr/bin/python3", "-I", Path(__file__).parents[1] / "mqtt/paho_counter.py", str(mqtt.port(server)), str(seconds(30))],
	                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as clients:
		for _ in range(ROUNDS):
			equal(clients.stdout.readline(), "counting\n")
			hand_over(server, 2)
			clients.stdin.write("\n")
		equal(clients.communicate(timeout=seconds(60))[0], "counting\n")
		equal(clients.returncode, 0)


# ---- the state of a session ----

class Recorder:
	def __init__(self):
		self.data = b""

	def send(self, data):
		self.data += data


@case
def input_cut_at_every_byte(server):
	def script(n):
		d = Device(None, f"{n:03}", True, code=None, link=Recorder())
		d.send(packet(mqtt.SUBSCRIBE, u16(1) + d.block() + string(f"{n:03}") + b"\0"))
		d.offer(f"{n:03}", "x", 2, properties=[(mqtt.ALIAS, 1)])
		d.offer("", "y" * (130 if LONG else 1), properties=[(mqtt.ALIAS, 1)])
		return d, d.link.data

	Device(server).leave()
	port, devices = mqtt.port(server), [script(n) for n in range(len(script(0)[1]))]
	for cut, (d, data) in enumerate(devices):
		d.link = Client(port, auto_pong=False, info=False)
		d.send = d.link.send
		d.send(data[:cut])
	Device(server).leave()  # all have been accepted
	hand_over(server, len(devices))
	for cut, (d, data) in enumerate(devices):
		d.send(data[cut:])
	for d, _ in devices:
		d.take(mqtt.CONNACK)
		equal(d.codes(mqtt.SUBACK), [0])
		equal(sorted(d.read()[0] for _ in range(2)), [mqtt.PUBLISH, PUBREC])
		d.ack(PUBREL)
	for cut, (d, _) in enumerate(devices):
		d.expect(f"{cut:03}", "x")
		d.acked(PUBCOMP)


@case
def exchanges_go_on_where_they_stood(server):
	p = Device(server, "p", True)
	s = Device(server, "s", True, clean=False, properties=[(mqtt.SESSION_EXPIRY, 600), (mqtt.RECEIVE_MAXIMUM, 3), (mqtt.MAXIMUM_PACKET, 99)])
	s.subscribe("t", 2, [(mqtt.SUBSCRIPTION_ID, 7)])
	for payload, qos in (("sent", 1), ("unreceived", 2), ("released", 2), ("waiting", 1)):
		p.publish("t", payload, qos)
	sent, unreceived, released = (s.message() for _ in range(3))
	s.ack(PUBREC, released.id)
	s.acked(PUBREL, released.id)
	p.offer("t", "staged", 2, properties=[(mqtt.ALIAS, 64)], id=9)
	p.acked(PUBREC, 9)
	for _ in range(2):
		hand_over(server, 2)
	s.silent()
	s.ack(PUBCOMP, released.id)
	equal(s.expect("t", "waiting", 1, False, [(mqtt.SUBSCRIPTION_ID, 7)]).id, released.id + 1)
	s.finish(sent)
	s.finish(unreceived)
	p.publish("", "too large" * 20, 1, properties=[(mqtt.ALIAS, 64)])
	p.release(9)
	s.expect("t", "staged", 2, False, [(mqtt.SUBSCRIPTION_ID, 7)])
	for stream in ("msgs", "out", "qos2in"):
		mqtt.wait_empty(server, stream)


@case
def a_client_id_still_finds_its_session(server):
	devices = [Device(server, f"d{n}", True, **LASTING).subscribe("t", 1) for n in range(8)]
	hand_over(server, 8)
	for n, old in enumerate(devices):
		true(Device(server, f"d{n}", True, **LASTING).present, "the session is gone")
		old.closed(0x8e)


@case
def wills_and_keep_alives_go_on(server):
	watcher = Device(server).subscribe("will/+")
	dropped, polite = (Device(server, name, will=Message(f"will/{name}")) for name in ("dropped", "polite"))
	Device(server, "absent", True, will=Message("will/absent", properties=[(mqtt.WILL_DELAY, 1)]), **LASTING).leave(4)
	silent = Device(server, "silent", True, keep_alive=1, will=Message("will/silent"))
	restart_front(server)
	polite.leave()
	dropped.link.close()
	equal(sorted(watcher.message().topic for _ in range(3)), ["will/absent", "will/dropped", "will/silent"])
	silent.closed(0x8d)
	watcher.silent()


@case
def a_group_outlasts_its_connected_member(server):
	Device(server, "absent", True, **LASTING).subscribe("$share/g/t", 1).leave()
	present = Device(server, "present", True).subscribe("$share/g/t", 1)
	hand_over(server, 1)
	present.unsubscribe("$share/g/t")
	present.publish("t", "x", 1)
	Device(server, "absent", True, **LASTING).expect("t", "x", 1)


@test(config=CONFIG + 'max_pending: 4MB, max_payload: 64KB, write_deadline: "2m"', workers=(2,), http=True, natsd_only=True)
def a_slow_reader_gets_each_retained_message(server):
	"""Some are in its output, the rest is not fetched yet, and live ones wait behind them."""
	count, p = 200, Device(server)
	for n in range(count):
		p.offer(f"r/{n}", "x" * 50_000, retain=True)
	p.silent()
	s = Device(server, "s", link=Client(mqtt.port(server), auto_pong=False, info=False, rcvbuf=65536), clean=False).subscribe("r/+", 1)
	wait_until(lambda: max(c["pending_bytes"] for c in page(server, "connz")["connections"]) > 1 << 20, "unsent output", every=0.02)
	p.publish("r/live", "0")
	p.publish("r/live", "1", 1)
	for _ in range(2):
		hand_over(server, 2)
	equal([s.message().topic for _ in range(count)], [f"r/{n}" for n in range(count)])
	s.expect("r/live", "0")
	s.expect("r/live", "1", 1)
	s.silent()
	mqtt.wait_empty(server, "rmsgs", "consumer_count")


@test(config=CONFIG + 'max_pending: 4MB, write_deadline: "2m"', workers=(2,), natsd_only=True)
def a_hand_over_does_not_wait_for_all_lookups_of_a_subscribe(server):
	"""Each of the filters matches one large retained message, so their lookups take seconds."""
	levels = 9
	filters = ["/".join("+" if n >> k & 1 else "a" for k in range(levels)) for n in range(1 << levels)]
	Device(server).publish(filters[0], "x" * 1_000_000, 1, True)
	observer = mqtt.nats(server, "$JS.API.STREAM.MSG.GET.$MQTT_rmsgs")
	s = Device(server, "s", v5=True)
	s.send(packet(mqtt.SUBSCRIBE, u16(1) + s.block() + b"".join(string(f) + b"\1" for f in filters)))
	observer.msg()
	hand_over(server, 2)
	true(len(observer.flush_events()) < len(filters) - 1, "the hand-over has waited for all lookups")
	equal(s.codes(mqtt.SUBACK), [1] * len(filters))
	equal(s.message().topic, filters[0])


def accounts(deny="none", third="C { jetstream: enabled, users: [{ user: c, password: p }] }"):
	return CONFIG + f"""accounts {{
	A {{ jetstream: enabled, imports: [{{ service: {{ account: B, subject: "t.>" }} }}]
	     users: [{{ user: a, password: p, permissions: {{ subscribe: {{ deny: {deny} }} }} }}] }}
	B {{ jetstream: enabled, exports: [{{ service: "t.>" }}], users: [{{ user: b, password: p }}] }}
	{third} }}"""


@test(config=accounts(), workers=(4,), natsd_only=True)
def imports_and_what_a_reload_has_left(server):
	removed, muted = Device(server, "c", user="c", clean=False), Device(server, user="a").subscribe("x", 1)
	removed.subscribe("$share/g/t", 1)
	pair = Pair("import", 1, True, (mqtt.dial(server), mqtt.dial(server)), users="ab")
	reload(server, accounts("x", ""))
	removed.link.until_eof()
	with traffic([pair]) as progress:
		for _ in range(ROUNDS):
			hand_over(server, 3)
			progress()
	muted.publish("x", "", 1)
	muted.silent()


@test(config=CONFIG + claims.config(claims.account(claims.A, limits=claims.JETSTREAM)), workers=(2,), natsd_only=True)
def a_bearer_jwt_keeps_its_permissions_and_its_right_to_respond(server):
	def login(**rights):
		return Device(server, v5=True, user="any", password=claims.user(claims.A, bearer_token=True, **rights))

	asker, service = login().subscribe("answer", 1), login(pub={"allow": ["nothing"]}, resp={"max": 1, "ttl": 600 * 10**9}).subscribe("ask", 1)
	asker.publish("ask", "", 1, properties=[(mqtt.RESPONSE_TOPIC, "answer")])
	service.expect("ask")
	hand_over(server, 2)
	server.wait_log("Finished verifying the logins")
	service.publish("answer", "once", 1)
	service.offer("answer", "twice", 1)
	service.acked(PUBACK, code=0x87)
	asker.expect("answer", "once")


@test(workers=(2,), natsd_only=True, config=mqtt.config(
	f'{PATIENT}, {TLS[:-1]}, ca_file: "{CA.cert}", verify_and_map: true }}',
	'authorization { users: [{ user: "CN=server", permissions: { publish: t } }] }'))
def a_certificate_keeps_its_user(server):
	d = Device(server, v5=True, link=encrypted(server, cert=CERT)).subscribe("t", 1)
	hand_over(server, 1)
	server.wait_log("Finished verifying the logins")
	d.offer("other", "", 1)
	d.acked(PUBACK, code=0x87)
	d.publish("t", "x")
	d.expect("t", "x")


@test(workers=(2,), natsd_only=True, config=CONFIG + f"""
	accounts {{ AUTH {{ users: [{{ user: auth, password: p }}] }}, APP {{ jetstream: enabled }} }}
	authorization {{ timeout: {seconds(60)}, auth_callout {{ issuer: {claims.A.public}, account: AUTH, auth_users: [auth] }} }}""")
def a_callout_is_not_asked_again(server):
	service = claims.login(server, **{"user": "auth", "pass": "p"})
	service.sub("$SYS.REQ.USER.AUTH")
	service.flush()
	d = Device(server, "d", True, code=None, user="someone", **LASTING)
	question = service.msg()
	asked = claims.payload_of(question.payload.decode())
	key = asked["nats"]["user_nkey"]
	jwt = claims.user(claims.A, key=key, aud="APP", name="known", pub={"allow": ["t"]})
	service.pub(question.reply, claims.token("authorization_response", key, claims.A, {"aud": asked["iss"], "jwt": jwt}))
	d.take(mqtt.CONNACK)
	d.subscribe("t", 1)
	hand_over(server, 2)
	server.wait_log("Finished verifying the logins")
	d.offer("other", "", 1)
	d.acked(PUBACK, code=0x87)
	d.publish("t", "x")
	d.expect("t", "x")
	equal(service.flush(), b"")


@test(config=CONFIG + "natsd { rate_limits: [{ account: '$G', msgs: 20 }] }", workers=(2,), natsd_only=True)
def a_rate_limit_keeps_the_last_words_of_a_device(server):
	"""Its DISCONNECT waits behind its messages, and its socket is closed."""
	s, p, began = Device(server).subscribe("+", 1), Device(server, will=WILL), time.monotonic()
	for n in range(80):
		p.offer("t", str(n))
	p.send(packet(mqtt.DISCONNECT))
	p.link.close()
	for n in range(80):
		s.expect("t", str(n))
		if n in (25, 40):
			restart_front(server)
	true(time.monotonic() - began > 2.5, "the debt was forgiven")
	Device(server).publish("end", "", 1)
	s.expect("end")


# ---- upgrades ----

def upgrade_under_traffic(server, pair):
	"""On a busy machine JetStream may answer too late for the first attempt."""
	before = server.roles()
	with traffic([pair]) as progress:
		wait_until(lambda: "kept 2 client connections" in restart_front(server, "upgrade"), "the upgrade", 60)
		progress()
	true("front" in replaced(server, before), "the front has stayed")


@test(server=False, natsd_only=True)
def an_upgrade_of_all_programs():
	with installed(CONFIG, workers=2) as (server, files):
		files.install()
		upgrade_under_traffic(server, Pair("p", 2, True, (mqtt.dial(server), mqtt.dial(server))))


@test(server=False, natsd_only=True)
def an_upgrade_leaves_the_front_while_jetstream_does_not_answer():
	with tempfile.TemporaryDirectory(dir=BUILD) as root, hub_server() as hub, \
	     leaf_of(hub, binary=str((files := Installation(root)).path("supervisor"))) as leaf:
		files.replace("front", program("front"))
		before, pair = leaf.roles(), Pair("p", 2, True, (mqtt.dial(leaf), mqtt.dial(leaf)))
		with frozen(hub, "js"):
			contains(command(leaf, "upgrade")[1], "would replace natsd-front, and close each MQTT client that waits for JetStream")
		true("front" not in replaced(leaf, before), "the front was replaced")
		upgrade_under_traffic(leaf, pair)


# ---- what is closed ----

@test(config=mqtt.config(f"{PATIENT}, {TLS}"), workers=(2,), natsd_only=True)
def a_device_with_cbc_leaves_its_will(server):
	watcher = Device(server, link=encrypted(server)).subscribe("will", 1)
	old = Device(server, link=encrypted(server, version=ssl.TLSVersion.TLSv1_2, ciphers=CBC), will=WILL)
	equal(restart_front(server), "kept 1 client connection; closed 1 that cannot be handed over")
	old.link.until_eof()
	watcher.expect("will", "gone", 1)
	watcher.silent()


@case
def only_devices_that_wait_for_a_hanging_natsd_js_are_closed(server):
	idle, live = Device(server, "idle", will=WILL).subscribe("will/+", 1), Device(server).subscribe("t")
	publisher, subscriber = (Device(server, name, True, will=Message(f"will/{name}", "", 1)) for name in "ps")
	with frozen(server, "js"):
		publisher.offer("t", "x", 1)
		subscriber.send(packet(mqtt.PINGREQ) + packet(mqtt.SUBSCRIBE, u16(1) + b"\0" + string("u") + b"\1"))
		live.expect("t", "x")
		subscriber.take(mqtt.PINGRESP)
		equal(restart_front(server), "kept 2 client connections; closed 2 that cannot be handed over")
		publisher.closed(0x8b)
		subscriber.closed(0x8b)
	equal(sorted(idle.expect().topic for _ in range(2)), ["will/p", "will/s"])
	idle.leave()
	live.leave()
	mqtt.wait_empty(server, "sess")
	mqtt.wait_empty(server, "msgs", "consumer_count")


# ---- either front dies: all go on, or all reconnect and miss nothing that was acknowledged ----

def survive(server, go_on):
	pair = Pair("p", 2, True, (mqtt.dial(server), mqtt.dial(server)))
	with contextlib.suppress(*(() if go_on else (Closed, ConnectionError))), traffic([pair]) as progress:
		contains(command(server, "restart-front")[1], "kept 2" if go_on else "the hand-over failed")
		progress()
	if not go_on:
		got = mqtt.receive(Device(server, "p-1", True, **LASTING), pair.acknowledged, list(range(pair.received)), pair.unreleased)
		equal(got, list(range(len(got))))


def old_front_dies(place):
	def run():
		need_kill_points()
		with Server(CONFIG, workers=2, env={"NATSD_KILL": f"front: {place}"}) as server:
			server.may_die("front", KILLED)
			survive(server, place == "packed@1")
	return run


def new_front_dies(place):
	def run():
		"""Only the new executable has a kill point of that name."""
		need_kill_points()
		with installed(CONFIG, workers=2, env={"NATSD_KILL": f"front: {place.upper()}@1*"}) as (server, files):
			server.may_die("front", KILLED)
			files.replace("front", program("front").replace(f"front: {place}\0".encode(), f"front: {place.upper()}\0".encode()))
			survive(server, place not in ("serving", "opening"))
	return run


for point in (*(f"retire step@{n}" for n in range(1, 8)), "settled@1", "sockets sent@1", "packed@1"):
	add("the_old_front_dies_at_" + point.replace(" ", "_").replace("@", "_"), old_front_dies(point), server=False, natsd_only=True)
for point in ("attached", "socket taken", "unpacked", "serving", "opening"):
	add("the_new_front_dies_at_" + point.replace(" ", "_"), new_front_dies(point), server=False, natsd_only=True)


# ---- with other servers ----

def watch(server, other, topic):
	"""A subscriber that the other server knows of, as it then does of all earlier ones."""
	watcher, probe = Device(server).subscribe(topic).subscribe(topic + "/probe"), Device(other)
	wait_until(lambda: probe.publish(topic + "/probe") or watcher.drain(), "the interest", 30, 0.01)
	probe.publish(topic + "/probe", "last")
	while watcher.message().payload != "last":
		pass
	probe.leave()
	return watcher


def numbered_between(first, second):
	pairs = all_pairs(lambda: (mqtt.dial(first), mqtt.dial(second)))
	watcher = watch(second, first, "will")
	with traffic(pairs) as progress:
		for _ in range(ROUNDS // 2):
			for server, clients in ((first, 7), (second, 8)):
				keeps(server, clients)
				progress()
		watcher.silent()


def sessions_move(to, origin):
	"""One after another, so that some move in each step of the replacement."""
	watcher, names, new = watch(to, origin, "moved"), [f"d{n:02}" for n in range(30)], []
	old = [Device(origin, name, True, will=Message("moved", name), **LASTING) for name in names]
	stops = origin.log().count("Stopping natsd-front")
	with ThreadPoolExecutor(1) as pool:
		replacing = pool.submit(restart_front, origin)
		origin.wait_log("Stopping natsd-front", timeout=30, count=stops + 1)
		for name in names:
			new.append(Device(to, name, True, code=None, **LASTING))
			time.sleep(0.001)
		true("closed" not in replacing.result(), replacing.result())
	for before, after in zip(old, new):
		before.closed(0x8e)
		equal(after.take(mqtt.CONNACK).bytes(2), b"\1\0")
	equal(sorted(watcher.message().payload for _ in names), names)
	watcher.silent()


@test(server=False, natsd_only=True)
def in_a_cluster():
	with cluster(None, None, None, options=SLOW_ACKS) as (first, second, third):
		numbered_between(first, second)
		sessions_move(first, third)


@test(server=False, natsd_only=True)
def behind_a_leaf_node():
	with hub_server() as hub, leaf_of(hub) as leaf:
		numbered_between(hub, leaf)
		sessions_move(hub, leaf)


# ---- many ----

@test(config=CONFIG.replace("data", "data, limits { default_max_consumers: -1 }"), workers=(4,), natsd_only=True)
def thousands_of_devices(server):
	"""Each has a Will, a persistent subscription and an unacknowledged message."""
	need_long()
	count, port, hard = 5000, mqtt.port(server), resource.getrlimit(resource.RLIMIT_NOFILE)[1]
	if hard < count + 1000:
		raise Skip("too few descriptors")
	resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

	def device(n):
		link = Client(port, timeout=60, auto_pong=False, info=False)
		return Device(None, f"d{n}", n % 2 == 0, link=link, will=WILL, **LASTING).subscribe("all", 1)

	watcher, pauses = Device(server).subscribe("will"), [0]
	with ThreadPoolExecutor(16) as pool:
		devices = list(pool.map(device, range(count)))
		for n in range(10):
			watcher.publish("all", str(n), 1)
			messages = [d.message() for d in devices]
			equal({(m.payload, m.dup) for m in messages}, {(str(n), False)})
			replacing = pool.submit(hand_over, server, count + 1)
			while not replacing.done():
				began = time.monotonic()
				watcher.silent()
				pauses.append(time.monotonic() - began)
				time.sleep(0.002)
			replacing.result()
			for d, m in zip(devices, messages):
				d.finish(m)
	mqtt.wait_empty(server, "msgs")
	print(f"# {count} devices; the longest pause took {max(pauses) * 1000:.0f} ms")
	true(max(pauses) < seconds(1), "the pause is too long")


main()
