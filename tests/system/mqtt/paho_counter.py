"""Two paho clients, of 3.1.1 and 5.0, send themselves numbered messages at each QoS.  Arguments: port, patience in seconds.

At the start and after each line of input it prints "counting" once all numbers have risen.  A fault ends it.
"""

import os
import sys
import time

from paho.mqtt.client import Client

expected = {f"{level}/{qos}": 0 for level in (4, 5) for qos in range(3)}


def fail(why):
	print(why, flush=True)
	os._exit(1)


def on_message(client, _data, m):
	if (int(m.payload), m.dup, m.qos) != (expected[m.topic], 0, int(m.topic[-1])):
		fail(f"{m.topic}: {m.payload} instead of {expected[m.topic]}, DUP {m.dup}, QoS {m.qos}")
	expected[m.topic] += 1
	client.publish(m.topic, expected[m.topic], m.qos)


def start(level):
	client = Client(f"paho{level}", protocol=level)
	client.on_connect = lambda *_: client.subscribe(f"{level}/+", 2)
	client.on_subscribe = lambda *_: [client.publish(f"{level}/{qos}", 0, qos) for qos in range(3)]
	client.on_message = on_message
	client.on_disconnect = lambda *_: fail("disconnected")
	client.connect("127.0.0.1", int(sys.argv[1]))
	client.loop_start()


def await_progress():
	before, deadline = dict(expected), time.monotonic() + float(sys.argv[2])
	while any(expected[topic] < n + 2 for topic, n in before.items()):
		if time.monotonic() > deadline:
			fail(f"stuck at {expected}")
		time.sleep(0.005)
	print("counting", flush=True)


start(4)
start(5)
await_progress()
for _ in sys.stdin:
	await_progress()
os._exit(0)
