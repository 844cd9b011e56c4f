#!/usr/bin/env python3
"""JetStream's streams: the same answers as nats-server, and none missing or doubled when natsd-js dies."""

import json
import os
import signal
import threading

from harness.transcripts import TIME, difference, streams
from harness import SOURCE, equal, main, test, true
from harness.wire import HEADERS, Client

TALK = os.path.join(SOURCE, "tests", "js", "streams.talk")


def ask(client, subject, payload="", headers=""):
	"""The answer as one text: headers, when there are some, and the payload."""
	block = headers.replace("|", "\r\n").encode()
	payload = payload.encode()
	if block:
		client.send(b"HPUB %s _I.x %d %d\r\n%s%s\r\n" % (subject.encode(), len(block), len(block) + len(payload), block, payload))
	else:
		client.send(b"PUB %s _I.x %d\r\n%s\r\n" % (subject.encode(), len(payload), payload))
	m = client.msg()
	return ((m.header or b"") + m.payload).decode()


def normal(text):
	"""Times differ."""
	return TIME.sub("TIME", text).replace("\r\n", "|")


@test(server=False)
def as_the_peer():
	with open(TALK, encoding="utf-8") as f:
		lines = f.read().splitlines()
	out, wrong = [], []
	with streams() as server, Client(server, HEADERS) as c:
		c.sub("_I.*")
		for i, line in enumerate(lines):
			if line.startswith("= "):
				continue
			out.append(line)
			if line.startswith("> "):
				answer = "= " + normal(ask(c, *line[2:].split("\t")))
				out.append(answer)
				if not os.environ.get("NATSD_RECORD") and answer != lines[i + 1]:
					wrong.append(difference(line, lines[i + 1], answer))
	if os.environ.get("NATSD_RECORD"):
		with open(TALK, "w", encoding="utf-8") as f:
			f.write("\n".join(out) + "\n")
	true(not wrong, "%d answers differ:\n%s" % (len(wrong), "\n".join(wrong)))


@test(server=False, workers=(1, 2), natsd_only=True)
def killed_while_it_stores(workers):
	"""Each publish is acknowledged once, whatever becomes of natsd-js, and each message is stored once."""
	count, kills = 12000, 4
	with streams(workers) as server, Client(server, HEADERS, timeout=60) as c:
		c.sub("_I.*")
		made = json.loads(ask(c, "$JS.API.STREAM.CREATE.S", '{"name":"S","subjects":["s"],"storage":"memory"}'))
		true("error" not in made, made)
		c.sub("A.*")

		def publish():
			for i in range(count):
				c.send("PUB s A.%d %d\r\n%d\r\n" % (i, len(str(i)), i))
		sender = threading.Thread(target=publish)
		sender.start()
		acks, life = {}, server.role("js")
		while len(acks) < count:
			m = c.msg()
			number = int(m.subject.split(".")[1])
			true(number not in acks, "%d is acknowledged twice" % number)
			acks[number] = json.loads(m.payload)
			if kills > 0 and len(acks) % (count // 5) == 1000:
				os.kill(life, signal.SIGKILL)
				life = server.role("js", other_than=life)
				kills -= 1
		sender.join()
		equal([acks[i].get("seq") for i in range(count)], list(range(1, count + 1)))
		equal(json.loads(ask(c, "$JS.API.STREAM.INFO.S"))["state"]["messages"], count)


main()
