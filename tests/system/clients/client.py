"""The scenarios of tests/system/clients/official.py with the official Python client.

	client.py URL SCENARIO
"""

import asyncio
import functools
import sys

import nats
from nats.errors import NoRespondersError
from nats.js.api import StorageType
from nats.js.errors import KeyWrongLastSequenceError

WAIT = 20
connect = functools.partial(nats.connect, connect_timeout=WAIT)


async def settle(client):
	"""What it subscribed to is known.  flush() writes its PING past what waits to be written: only the second one is
	behind it."""
	await client.flush()
	await client.flush()


async def publish(url):
	a, b = await connect(url), await connect(url)
	sub = await b.subscribe("greet.*")
	await settle(b)
	for i in range(1000):
		await a.publish("greet.joe", b"%d" % i)
	await a.flush()
	for i in range(1000):
		m = await sub.next_msg(WAIT)
		assert (m.subject, m.data) == ("greet.joe", b"%d" % i)
	await sub.unsubscribe()
	await a.close()
	await b.close()


async def request(url):
	a, b = await connect(url), await connect(url)

	async def answer(m):
		await m.respond(b"re:" + m.data)
	await b.subscribe("service", cb=answer)
	await settle(b)
	for i in range(100):
		m = await a.request("service", b"%d" % i, timeout=WAIT)
		assert m.data == b"re:%d" % i
	try:
		await a.request("nobody", b"", timeout=WAIT)
		raise AssertionError("no responders")
	except NoRespondersError:
		pass
	await a.close()
	await b.close()


async def queue(url):
	a = await connect(url)
	counts = [0] * 4

	async def member(i):
		async def count(m):
			counts[i] += 1
		c = await connect(url)
		await c.subscribe("jobs", queue="q", cb=count)
		await settle(c)
		return c
	members = [await member(i) for i in range(4)]
	for i in range(1000):
		await a.publish("jobs", b"x")
	await a.flush()
	for _ in range(WAIT * 1000):
		if sum(counts) == 1000:
			break
		await asyncio.sleep(0.001)
	assert sum(counts) == 1000 and min(counts) > 100, counts
	for c in members + [a]:
		await c.close()


async def headers(url):
	a, b = await connect(url), await connect(url)
	sub = await b.subscribe("h")
	await settle(b)
	await a.publish("h", b"body", headers={"Key": "one", "Other": "two words"})
	m = await sub.next_msg(WAIT)
	assert m.headers == {"Key": "one", "Other": "two words"} and m.data == b"body"
	await a.close()
	await b.close()


async def drain(url):
	a, b = await connect(url), await connect(url)
	seen = []

	async def take(m):
		seen.append(m.data)
		await asyncio.sleep(0.0001)
	await b.subscribe("d", cb=take)
	await settle(b)
	for i in range(1000):
		await a.publish("d", b"x")
	await a.flush()
	# This client's drain may forget what it has not begun to read, against any server.
	while not seen:
		await asyncio.sleep(0.001)
	await b.drain()
	assert b.is_closed and len(seen) == 1000, len(seen)
	await a.close()


async def reconnect(url):
	back = asyncio.Event()

	async def on_back():
		back.set()

	async def ignore(e):
		pass
	nc = await connect(url, reconnect_time_wait=0.02, max_reconnect_attempts=-1,
	                   reconnected_cb=on_back, error_cb=ignore)
	sub = await nc.subscribe("again")
	await nc.flush()
	print("READY", flush=True)
	await asyncio.wait_for(back.wait(), WAIT)
	await nc.publish("again", b"hello")
	m = await sub.next_msg(WAIT)
	assert m.data == b"hello"
	await nc.close()


async def jetstream(url):
	"""Streams in memory, pulled and pushed; keys and values on top of them."""
	nc = await connect(url)
	js = nc.jetstream()
	await js.add_stream(name="S", subjects=["s.*"], storage=StorageType.MEMORY)
	for i in range(200):
		assert (await js.publish(f"s.{i % 2}", b"%d" % i)).seq == i + 1
	pull = await js.pull_subscribe("s.*", durable="d")
	for start in range(0, 200, 50):
		for i, m in enumerate(await pull.fetch(50, timeout=WAIT)):
			assert m.data == b"%d" % (start + i) and m.metadata.sequence.stream == start + i + 1
			await m.ack_sync(timeout=WAIT)
	assert (await js.consumer_info("S", "d")).num_ack_pending == 0
	for more in ({}, {"ordered_consumer": True}):
		push = await js.subscribe("s.1", **more)
		for i in range(1, 200, 2):
			assert (await push.next_msg(WAIT)).data == b"%d" % i
		await push.unsubscribe()
	kv = await js.create_key_value(bucket="B", history=3, storage=StorageType.MEMORY)
	revision = await kv.put("a", b"one")
	assert (await kv.get("a")).value == b"one"
	await kv.update("a", b"two", last=revision)
	try:
		await kv.update("a", b"three", last=revision)
		raise AssertionError("an old revision")
	except KeyWrongLastSequenceError:
		pass
	await kv.put("b", b"x")
	await kv.delete("b")
	assert sorted(await kv.keys()) == ["a"]
	assert [e.value for e in await kv.history("a")] == [b"one", b"two"]
	await js.delete_stream("S")
	await nc.close()


async def restarts(url):
	"""Rounds of publishing, consuming and watching, until a message on "stop"."""
	errors = []

	async def on_error(error):
		errors.append(error)

	nc = await connect(url, allow_reconnect=False, error_cb=on_error)
	stop = await nc.subscribe("stop")
	js = nc.jetstream(timeout=WAIT)
	await js.add_stream(name="PY", subjects=["py"], storage=StorageType.MEMORY)
	pull = await js.pull_subscribe("py", durable="d")
	kv = await js.create_key_value(bucket="PY")
	watch = await kv.watchall()
	assert await watch.updates(WAIT) is None
	n = 0
	while stop.pending_msgs == 0:
		n += 1
		assert (await js.publish("py", b"%d" % n)).seq == n
		m, = await pull.fetch(1, timeout=WAIT)
		assert (m.data, m.metadata.sequence.consumer) == (b"%d" % n, n), (n, m)
		await m.ack_sync(timeout=WAIT)
		assert await kv.put("key", b"%d" % n) == n
		assert (await watch.updates(WAIT)).value == b"%d" % n
		print("ROUND", n, flush=True)
	info = await pull.consumer_info()
	assert (info.num_pending, info.num_ack_pending, errors) == (0, 0, []), (info, errors)
	await nc.close()


asyncio.run(globals()[sys.argv[2]](sys.argv[1]))
print("DONE")
