"""The row `leaves` of `run cluster`: 1,000 leaf nodes, played on raw sockets, join one account at once.

The hub tells each of them the loop detection subject and the one subscription of all the others.
"""
import contextlib
import re
import resource
import selectors
import socket
import time

from server import START_S, BenchError, Server

LEAVES = 1000
# The leaves read nothing, and answer no PING, while they join.
HUB = 'leafnodes { listen: "127.0.0.1:-1", authorization { timeout: 60 } }\nwrite_deadline: "60s"\n'


def await_interest(selector, kind):
	while selector.get_map():
		ready = selector.select(START_S)
		chunks = [key.fileobj.recv(1 << 20) for key, _ in ready]
		if not chunks or not all(chunks):
			raise BenchError(f"{kind.name}: a leaf node did not get all interest")
		for (key, _), chunk in zip(ready, chunks):
			key.data["left"] -= chunk.count(b"~")
			if key.data["left"] <= 0:
				selector.unregister(key.fileobj)


def join_once(kind):
	most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
	resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
	with Server(kind, more=HUB) as hub, contextlib.ExitStack() as stack:
		port = int(re.search(r"leafnode connections on .*:(\d+)", hub.log_text())[1])
		selector = stack.enter_context(selectors.DefaultSelector())
		start, cpu = time.monotonic(), hub.cpu_ns()
		for i in range(LEAVES):
			leaf = stack.enter_context(socket.create_connection(("127.0.0.1", port), START_S))
			leaf.sendall(f'CONNECT {{"name":"l{i}","cluster":"l{i}"}}\r\nLS+ $LDS.~{i}\r\nLS+ to.~{i}\r\n'.encode())
			selector.register(leaf, selectors.EVENT_READ, {"left": 2 * (LEAVES - 1)})
		await_interest(selector, kind)
		return {"ms": (time.monotonic() - start) * 1e3, "cpu_ms": (hub.cpu_ns() - cpu) / 1e6,
		        "mib": hub.pss_bytes() / 2**20}
