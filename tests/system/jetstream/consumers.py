#!/usr/bin/env python3
"""JetStream's consumers: what they deliver is what those of nats-server do, and nothing acknowledged is lost when natsd-js dies."""
import json
import os
import re
import signal
import time

from harness.transcripts import TIME, difference, streams
from harness import SOURCE, Timeout, becomes, equal, main, test, true, wait_until
from harness.wire import HEADERS, Client

ACK = re.compile(r"(\$JS\.ACK\.[^ ]*?\.\d+\.\d+\.\d+\.)\d{19}(\.\d+)")
FLOW = re.compile(r"(\$JS\.FC\.[^ ]*\.)[0-9A-Za-z]{4}\b")
MANY = re.compile(r"x{100,}")
PAUSED = re.compile(r'"(pause_remaining|ack_time)":\d+')
PIN = re.compile(r'(Nats-Pin-Id: |"pinned_(?:client_)?id":")(\w{22})')
ID = re.compile(r'"id":"\w{22}"')


class Talk:
	def __init__(self, client):
		self.client = client
		self.replies, self.flow, self.subs, self.pin = [], None, {}, ""
		self.ended = set()

	def say(self, line):
		"""Does what the line says, most of all publishes."""
		kind, parts = line[0], line[2:].split("\t")
		if kind == "w":
			return
		if kind == "+":
			self.subs[parts[0]] = sid = "t%d" % len(self.replies) + parts[0]
			self.ended.discard(sid)
			self.client.send("SUB %s %s\r\n" % (" ".join(parts), sid))
			return
		if kind == "-":
			self.ended.add(self.subs[parts[0]])
			self.client.send("UNSUB %s\r\n" % self.subs[parts[0]])
			return
		if kind == "a":
			parts[0] = self.replies[int(parts[0]) - 1]
		if kind == "f":
			parts = [self.flow, ""]
		parts[1] = parts[1].replace("PIN", self.pin)
		if parts[1].startswith("x*"):
			parts[1] = "x" * int(parts[1][2:])
		subject, payload = parts[0].encode(), parts[1].encode()
		block = parts[2].replace("|", "\r\n").encode() if len(parts) > 2 else b""
		verb, sizes = (b"HPUB", b"%d %d" % (len(block), len(block) + len(payload))) if block else (b"PUB", b"%d" % len(payload))
		self.client.send(b"%s %s _I.x %s\r\n%s%s\r\n" % (verb, subject, sizes, block, payload))

	def hear(self, seconds):
		"""The next message as a line; None: there is none so soon."""
		try:
			while (m := self.client.msg(timeout=seconds)).sid in self.ended and b" 100 Idle Heartbeat" in m.header:
				pass  # it was sent before the UNSUB arrived
		except Timeout:
			return None
		reply = m.reply or ""
		if reply.startswith("$JS.ACK"):
			self.replies.append(reply)
		if reply.startswith("$JS.FC"):
			self.flow = reply
		text = "%s %s %s%s" % (m.subject, reply or "-", (m.header or b"").decode(), m.payload.decode())
		pin = PIN.search(text)
		if pin:
			self.pin = pin[2]
		text = PIN.sub(r"\1PIN", text)
		text = ID.sub('"id":"ID"', text)
		text = MANY.sub(lambda many: "x*%d" % len(many[0]), FLOW.sub(r"\1N", text))
		return "= " + PAUSED.sub(r'"\1":N', ACK.sub(r"\1T\2", TIME.sub("TIME", text))).replace("\r\n", "|")


def as_the_peer(name):
	path = os.path.join(SOURCE, "tests", "js", name)
	with open(path, encoding="utf-8") as f:
		lines = f.read().splitlines()
	recording = os.environ.get("NATSD_RECORD")
	out, wrong = [], []
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		for i, line in enumerate(lines):
			if line.startswith("= "):
				continue
			out.append(line)
			if line.startswith("#"):
				continue
			talk.say(line)
			if recording:
				wait = int(line[2:]) / 1000 if line[0] == "w" else 1.2 if '"expires"' in line else 0.1
				end = time.monotonic() + wait
				while (heard := talk.hear(max(end - time.monotonic(), 0.01))) is not None:
					out.append(heard)
				continue
			end = next((k for k in range(i + 1, len(lines)) if not lines[k].startswith("= ")), len(lines))
			expected = lines[i + 1:end]
			heard = [talk.hear(5) or "" for _ in expected]
			if ".DELETE." in line or line[:4] in ("> s.", "> r.", "> t.") or any("$JS.EVENT" in e for e in expected):  # who asked and who listens hear of it in any order
				expected, heard = sorted(expected), sorted(heard)
			wrong += [difference(line, e, h) for e, h in zip(expected, heard) if e != h]
	if recording:
		with open(path, "w", encoding="utf-8") as f:
			f.write("\n".join(out) + "\n")
	true(not wrong, "%d of them differ:\n%s" % (len(wrong), "\n".join(wrong[:20])))


@test(server=False)
def pulled():
	as_the_peer("consumers.talk")


@test(server=False)
def pushed():
	as_the_peer("push.talk")


@test(server=False)
def read_directly():
	as_the_peer("direct.talk")


@test(server=False)
def kept_as_long_as_needed():
	as_the_peer("retention.talk")


@test(server=False)
def advised():
	as_the_peer("advisory.talk")


@test(server=False)
def counted():
	as_the_peer("counter.talk")


@test(server=False)
def served_in_groups():
	as_the_peer("group.talk")


def made(talk, config, before=3):
	"""A stream, with that many messages before its consumer is there."""
	for line in (['> $JS.API.STREAM.CREATE.S\t{"name":"S","subjects":["s"],"storage":"memory"}'] + ["> s\tx"] * before +
	             ['> $JS.API.CONSUMER.CREATE.S.c\t{"stream_name":"S","config":{"ack_policy":"explicit",%s}}' % config]):
		talk.say(line)
		heard = talk.hear(5)
		true(heard and "error" not in heard, heard)


def info(talk, name="c"):
	talk.say("> $JS.API.CONSUMER.INFO.S.%s\t" % name)
	return json.loads(talk.hear(5).split(" ", 3)[3])


@test(server=False, workers=(1, 2), natsd_only=True)
def strange_wishes(workers):
	"""Wherever somebody wants answers, deliveries or copies, and however large the numbers: natsd-js goes on."""
	most = 2 ** 63 - 1
	with streams(workers) as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		made(talk, '"ack_wait":%d,"inactive_threshold":%d' % (most, most))
		life = server.role("js")
		for reply in ("*", ">", "a.*", "a..b", ".a", "a.", "$SYS.x", "$JS.API.INFO", "$NRG.x", "$JS.ACK.S.c.1.1.1.1.1", "s"):
			for subject, body in (("$JS.API.INFO", ""), ("$JS.API.CONSUMER.MSG.NEXT.S.c", ""), ("s", "x"),
			                      ("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":%d,"expires":%d,"idle_heartbeat":%d}' % (most, most, most // 2)),
			                      ("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":%d,"no_wait":true}' % most),
			                      ("$JS.ACK.S.c.1.1.1.1.1", '-NAK {"delay":%d}' % most), ("$JS.API.DIRECT.GET.S", '{"seq":1}')):
				c.pub(subject, body, reply=reply)
		for i, name in enumerate(("$SYS.x", "$JS.API.INFO", "$JS.ACK.S.c.1.1.1.1.1")):
			c.sub(name)
			c.pub("$JS.API.CONSUMER.CREATE.S.p%d" % i, '{"stream_name":"S","config":{"deliver_subject":"%s","idle_heartbeat":%d}}' % (name, most))
			c.pub("$JS.API.STREAM.CREATE.R%d" % i, '{"name":"R%d","subjects":["r%d"],"storage":"memory","republish":{"dest":"%s"}}' % (i, i, name))
			c.flush()
			c.pub("r%d" % i, "x")
		for i, name in enumerate(("$SYS.ACCOUNT.x", "$JS.EVENT.x", "_GR_.x", "$GR.x", "*.*.x", "$KV.>")):
			c.pub("$JS.API.STREAM.CREATE.T%d" % i, '{"name":"T%d","subjects":["%s"],"storage":"memory"}' % (i, name))
		c.pub("$JS.API.CONSUMER.CREATE.S", '{"stream_name":"S","config":{"name":"%s"}}' % ("n" * 100000))
		c.pub("$JS.API.CONSUMER.CREATE.S", '{"stream_name":"S","config":{"name":"a\\u0000b"}}')
		with Client(server, HEADERS) as other:
			other.sub("_I.*")
			true(info(Talk(other))["num_pending"] >= 0, "it answers")
		equal(server.role("js"), life)


@test(server=False)
def who_left_takes_none():
	"""Requests whose inbox nobody hears any more use up no message, and are gone."""
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		made(talk, '"max_deliver":1')
		dead = c.sub("gone")
		c.send("PUB $JS.API.CONSUMER.MSG.NEXT.S.c gone 1\r\n9\r\n")
		equal([c.msg().reply.split(".")[4] for _ in range(3)], ["1"] * 3)
		c.unsub(dead)
		for _ in range(2):
			talk.say("> s\tx")
			talk.hear(5)
		becomes(lambda: info(talk)["num_waiting"], 0, 10, what="the request is gone")
		c.send("PUB $JS.API.CONSUMER.MSG.NEXT.S.c _I.x 1\r\n2\r\n")
		equal([c.msg().reply.split(".")[4:6] for _ in range(2)], [["1", "4"], ["1", "5"]])


@test(server=False)
def requests_take_turns():
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		made(talk, '"max_waiting":2,"deliver_policy":"new"')
		sids = {}
		for who in ("one", "two"):
			sids[c.sub(who)] = who
			c.send("PUB $JS.API.CONSUMER.MSG.NEXT.S.c %s 1\r\n3\r\n" % who)
		c.flush()
		talk.say("> $JS.API.CONSUMER.MSG.NEXT.S.c\t1")
		equal(talk.hear(5), "= _I.x - NATS/1.0 409 Exceeded MaxWaiting||")
		c.send("PUB s 1\r\nx\r\n" * 6)
		equal([sids[c.msg().sid] for _ in range(6)], ["one", "two"] * 3)


@test(server=False)
def as_fast_as_they_came():
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		made(talk, '"ack_wait":60000000000', 0)
		for _ in range(3):
			talk.say("> s\tx")
			talk.hear(5)
			time.sleep(0.3)
		c.sub("D")
		for i, more in enumerate(("", ',"deliver_subject":"D"')):
			begin = time.monotonic()
			talk.say('> $JS.API.CONSUMER.CREATE.S.r%d\t{"stream_name":"S","config":{"ack_policy":"explicit","replay_policy":"original"%s}}' % (i, more))
			if not more:
				true("error" not in talk.hear(5), "made")
				begin = time.monotonic()
				talk.say("> $JS.API.CONSUMER.MSG.NEXT.S.r%d\t3" % i)
			came = []
			while len(came) < 3:
				if (talk.hear(5) or "").startswith("= s "):
					came.append(time.monotonic() - begin)
			# A message that is read late shortens the gap to the next one, but not the time since the request.
			true(came[1] > 0.25 and came[2] > 0.55, came)


@test(server=False)
def nobody_needs_it():
	"""An ephemeral consumer goes when nobody has asked it for a while, but not while something may be acknowledged."""
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		talk = Talk(c)
		made(talk, '"inactive_threshold":60000000000,"ack_wait":1500000000')
		begin = time.monotonic()
		talk.say("> $JS.API.CONSUMER.MSG.NEXT.S.c\t1")
		true(talk.hear(5).startswith("= s "), "a message")
		# With this threshold from the start, the consumer might be gone before the pull.
		talk.say('> $JS.API.CONSUMER.CREATE.S.c\t{"stream_name":"S","config":{"ack_policy":"explicit",'
		         '"inactive_threshold":100000000,"ack_wait":1500000000}}')
		true('"inactive_threshold":100000000,' in talk.hear(5), "the short threshold")

		def gone():
			talk.say("> $JS.API.CONSUMER.NAMES.S\t")
			return talk.hear(5).endswith('"consumers":[]}')
		wait_until(gone, "the consumer is gone")
		true(time.monotonic() - begin > 1.5, "it waited for the acknowledgement")


@test(server=False, workers=(1, 2), natsd_only=True)
def killed_while_it_delivers(workers):
	"""One request gets all messages, whatever becomes of natsd-js; what was acknowledged does not come again."""
	count, kills = 4000, 3
	with streams(workers) as server, Client(server, HEADERS, timeout=60) as c:
		c.sub("_I.*")
		talk = Talk(c)
		for line in ('> $JS.API.STREAM.CREATE.S\t{"name":"S","subjects":["s"],"storage":"memory"}',
		             '> $JS.API.CONSUMER.DURABLE.CREATE.S.d\t{"stream_name":"S","config":{"durable_name":"d","ack_policy":"explicit","ack_wait":1000000000}}'):
			talk.say(line)
			true("error" not in talk.hear(5), line)
		c.sub("M")
		c.sub("A.*")
		c.send("PUB $JS.API.CONSUMER.MSG.NEXT.S.d M %d\r\n%d\r\n" % (len(str(4 * count)), 4 * count))
		c.send("PUB s 1\r\nx\r\n" * count)
		confirmed, life = set(), server.role("js")
		while len(confirmed) < count:
			m = c.msg()
			if m.subject == "s":
				seq = int(m.reply.split(".")[5])
				true(seq not in confirmed, "%d comes again" % seq)
				c.send("PUB %s A.%d 0\r\n\r\n" % (m.reply, seq))
				continue
			confirmed.add(int(m.subject.split(".")[1]))
			if kills > 0 and len(confirmed) % (count // 4) == 500:
				os.kill(life, signal.SIGKILL)
				life = server.role("js", other_than=life)
				kills -= 1
		talk.say("> $JS.API.CONSUMER.INFO.S.d\t")
		while (m := c.msg()).subject.startswith("A."):
			pass  # a message that was redelivered before its confirmation is confirmed twice
		equal(m.subject, "_I.x", "behind the last confirmation")
		info = json.loads(m.payload)
		equal((info["num_ack_pending"], info["num_pending"], info["num_waiting"]), (0, 0, 1))


main()
