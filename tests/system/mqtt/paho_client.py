"""Sends itself a message at each QoS with paho and prints what arrives.  Arguments: port, protocol level."""

import sys

from paho.mqtt.client import Client
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

port, level = map(int, sys.argv[1:])
client = Client(protocol=level)
properties = Properties(PacketTypes.PUBLISH)
properties.UserProperty = ("k", "v")


def publish(qos):
	client.publish("t/a", "x", qos, properties=properties if level == 5 else None)


def on_message(_client, _data, m):
	print(m.topic, m.qos, m.payload.decode(), *(map(":".join, m.properties.UserProperty) if level == 5 else ()))
	if m.qos < 2:
		publish(m.qos + 1)
	else:
		client.disconnect()


client.on_connect = lambda *_: client.subscribe("t/#", 2)
client.on_subscribe = lambda *_: publish(0)
client.on_message = on_message
client.connect("127.0.0.1", port)
client.loop_forever()
