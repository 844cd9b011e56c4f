"""The client of wire.py over WebSocket, and the parts for making requests and frames by hand."""

import collections
import json
import struct
import zlib

from harness import equal, read_text
from harness.wire import Client

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
FIN, COMPRESSED, OPCODE = 0x80, 0x40, 0x0f
MASK = b"\x9d\x02\x71\xc4"
SYNC_MARKER = b"\0\0\xff\xff"
UPGRADE = {"Host": "localhost", "Upgrade": "websocket", "Connection": "Upgrade",
           "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Version": "13"}
DEFLATE = {"Sec-WebSocket-Extensions": "permessage-deflate; client_max_window_bits"}

Frame = collections.namedtuple("Frame", "first payload")  # first: the byte with FIN and the opcode


def ws_config(options="", tls="no_tls: true"):
	return f'websocket {{\nlisten: "127.0.0.1:-1"\n{tls}\n{options}\n}}\n'


def ws_url(server):
	return json.loads(read_text(server.ports_path))["websocket"][0]


def ws_port(server):
	return int(ws_url(server).rsplit(":", 1)[1])


def request(headers=None, path="/", method="GET"):
	"""An upgrade request; a header whose value is None is left out."""
	lines = [f"{name}: {value}\r\n" for name, value in (UPGRADE | (headers or {})).items() if value is not None]
	return f"{method} {path} HTTP/1.1\r\n{''.join(lines)}\r\n".encode()


def frame(payload=b"", first=FIN | BINARY, masked=True, length=None):
	"""length: announced instead of the true one."""
	n = len(payload)
	length = n if length is None else length
	bit = 0x80 if masked else 0
	if length < 126:
		head = struct.pack("BB", first, bit | length)
	elif length < 1 << 16:
		head = struct.pack(">BBH", first, bit | 126, length)
	else:
		head = struct.pack(">BBQ", first, bit | 127, length)
	if not masked:
		return head + payload
	key = (MASK * (n // 4 + 1))[:n]
	return head + MASK + (int.from_bytes(payload, "big") ^ int.from_bytes(key, "big")).to_bytes(n, "big")


def deflate(data):
	z = zlib.compressobj(1, wbits=-zlib.MAX_WBITS)
	return (z.compress(data) + z.flush(zlib.Z_SYNC_FLUSH)).removesuffix(SYNC_MARKER)


def close_payload(status, reason=""):
	return struct.pack(">H", status) + reason.encode()


class WsClient(Client):
	"""The methods of Client apply to the payload of data frames, and those of `raw` to the wire.

	tls	an SSLContext
	upgrade	False: only connect
	frames, controls	the data frames and the control frames received so far
	"""

	def __init__(self, server, connect=None, headers=None, tls=None, upgrade=True, **options):
		self.raw = Client(ws_port(server), auto_pong=False, info=False, **options)
		if tls:
			self.raw.socket = tls.wrap_socket(self.raw.socket, server_hostname="localhost")
		self.socket, self.timeout = self.raw.socket, self.raw.timeout
		self.auto_pong, self.buffer, self.eof, self.sid = True, bytearray(), False, 0
		self.frames, self.controls, self.response = [], [], []
		self.inflater = self.info = None
		if upgrade:
			self.upgrade(headers)
		if connect is not None:
			self.connect(**connect)

	def http(self, data):
		"""Sends a request and returns the status; `response` holds the lines of the response's head."""
		self.raw.send(data)
		self.response = self.raw.until(b"\r\n\r\n").decode().split("\r\n")
		return int(self.response[0].split()[1])

	def upgrade(self, headers=None, path="/"):
		equal(self.http(request(headers, path)), 101)
		self.info = self.read_info()

	def encode(self, data):
		"""One message, masked and compressed as negotiated."""
		masked = "Nats-No-Masking: true" not in self.response
		if any("permessage-deflate" in line for line in self.response):
			return frame(deflate(data), FIN | COMPRESSED | BINARY, masked)
		return frame(data, masked=masked)

	def send(self, data):
		self.raw.send(self.encode(data.encode() if isinstance(data, str) else data))

	def expect_close(self, status=None, reason=""):
		"""No more data comes, but this close frame and the end of the connection."""
		self.auto_pong = False
		self.expect_eof()
		equal(self.controls, [(FIN | CLOSE, close_payload(status, reason) if status else b"")])

	def _read_frame(self):
		first, length = self.raw.bytes(2)
		equal(length & 0x80, 0, "mask bit of the server's frame")
		if length >= 126:
			length = int.from_bytes(self.raw.bytes(2 if length == 126 else 8), "big")
		return Frame(first, self.raw.bytes(length))

	def _more(self, end, what):
		if not self.raw.buffer:
			self.raw._more(end, f"{what} (payload {self.buffer[:200]!r}, control frames {self.controls[-1:]})")
			self.eof = self.raw.eof
			return
		first, payload = received = self._read_frame()
		equal([f for f in self.controls[-1:] if f.first == FIN | CLOSE], [], "a frame follows the close frame")
		if first & OPCODE >= CLOSE:
			self.controls.append(received)
			return
		self.frames.append(received)
		if first & OPCODE != CONTINUATION:
			self.inflater = zlib.decompressobj(-zlib.MAX_WBITS) if first & COMPRESSED else None
		if self.inflater:
			payload = self.inflater.decompress(payload + (SYNC_MARKER if first & FIN else b""))
		self.buffer += payload
