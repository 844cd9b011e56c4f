"""Mirrors and sources beside the model: each must end up with every message of its origin, once.

They copy in the background, so their origin only grows, and they are compared once they have caught up.
"""

import base64
import json

from harness import equal, true, wait_until
from harness.wire import HEADERS, Client

STREAMS = {
	"ORIGIN": {"storage": "file"},
	"FILE_MIRROR": {"storage": "file", "mirror": {"name": "ORIGIN"}},
	"FILE_SOURCE": {"storage": "file", "sources": [{"name": "ORIGIN"}]},
	"MEMORY_MIRROR": {"storage": "memory", "mirror": {"name": "ORIGIN"}},
	"MEMORY_SOURCE": {"storage": "memory", "sources": [{"name": "ORIGIN"}]},
}
BURST = 10


class Copies:
	def __init__(self, server):
		self.client = Client(server, HEADERS, timeout=20)
		self.client.sub("copies")
		self.published = 0
		for name, config in STREAMS.items():
			self._ask(f"CREATE.{name}", {"name": name, **config})

	def close(self):
		self.client.close()

	def _ask(self, verb, request):
		self.client.pub(f"$JS.API.STREAM.{verb}", json.dumps(request), "copies")
		reply = json.loads(self.client.msg().payload)
		true("error" not in reply, f"{verb} {request}: {reply}")
		return reply

	def _count(self, name):
		return self._ask(f"INFO.{name}", {})["state"]["messages"]

	def publish(self):
		for _ in range(BURST):
			self.published += 1
			self.client.pub("ORIGIN", str(self.published))

	def compare(self):
		wait_until(lambda: min(map(self._count, STREAMS)) >= self.published, "all copies to catch up", 60, 0.05)
		for name in STREAMS:
			for seq in range(1, self.published + 1):
				data = self._ask(f"MSG.GET.{name}", {"seq": seq})["message"]["data"]
				equal(int(base64.b64decode(data)), seq, f"a message of {name}")
			equal(self._count(name), self.published, f"messages in {name}")
