"""wire - a NATS client made of a raw socket: sends bytes, expects bytes."""

import collections
import json
import re
import select
import socket
import time

from harness import Closed, Failure, Timeout, equal, seconds

Msg = collections.namedtuple("Msg", "subject sid reply header payload")

MESSAGE_VERBS = (b"MSG ", b"HMSG ", b"RMSG ", b"LMSG ")
READ_BYTES = 1 << 16  # recv() allocates what it is asked for, and malloc maps larger blocks anew each time

QUIET = {"verbose": False, "pedantic": False}
HEADERS = {"verbose": False, "pedantic": False, "headers": True, "no_responders": True}


class Client:
	"""One connection.

	server	a harness.Server, a port, or the path of a Unix-domain socket
	connect	options of CONNECT as a dict; None: no CONNECT is sent
	timeout	seconds that every expectation may take
	auto_pong	PINGs of the server are answered and hidden from expectations
	"""

	def __init__(self, server, connect=None, timeout=10, auto_pong=True, info=True, rcvbuf=None):
		self.timeout = timeout
		self.auto_pong = auto_pong
		self.buffer = bytearray()
		self.eof = False
		self.sid = 0
		local = isinstance(server, str)
		self.socket = socket.socket(socket.AF_UNIX if local else socket.AF_INET)
		if rcvbuf is not None:
			self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, rcvbuf)
		self.socket.settimeout(seconds(timeout))
		if local:
			self.socket.connect(server)
		else:
			self.socket.connect(("127.0.0.1", server if isinstance(server, int) else server.port))
			self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
		self.info = self.read_info() if info else None
		if connect is not None:
			self.connect(**connect)

	def __enter__(self):
		return self

	def __exit__(self, *unused):
		self.close()

	def close(self):
		self.socket.close()

	# ---- sending ----

	def send(self, data):
		self.socket.sendall(data if isinstance(data, bytes) else data.encode())

	def send_split(self, data, at):
		"""Two writes that the server reads apart: the first is followed by a pause of the
		kernel's, not of ours - the server has taken it when the socket's queue is empty."""
		self.send(data[:at])
		self.wait_taken()
		self.send(data[at:])

	def wait_taken(self):
		"""Until the peer's kernel has acknowledged all (SIOCOUTQ) and had a moment to be read."""
		import fcntl
		import struct
		import termios
		end = time.monotonic() + seconds(self.timeout)
		while time.monotonic() < end:
			left = struct.unpack("i", fcntl.ioctl(self.socket, termios.TIOCOUTQ, b"\0" * 4))[0]
			if left == 0 or self.over():
				time.sleep(0.0005)
				return
		raise Timeout("the server does not take what was sent")

	def over(self):
		"""Whether nothing can be sent any more, whatever is left to read."""
		poll = select.poll()
		poll.register(self.socket, select.POLLRDHUP)
		return bool(poll.poll(0))

	def hung_up(self):
		"""Whether the end of the connection is the next thing to read."""
		if not select.select([self.socket], [], [], 0)[0]:
			return False
		try:
			return self.socket.recv(1, socket.MSG_PEEK) == b""
		except ConnectionResetError:
			return True

	def connect(self, **options):
		self.send("CONNECT %s\r\n" % json.dumps(options))

	def pub(self, subject, payload=b"", reply=None):
		if isinstance(payload, str):
			payload = payload.encode()
		self.send(b"PUB %s %s%d\r\n%s\r\n" % (subject.encode(),
		          reply.encode() + b" " if reply else b"", len(payload), payload))

	def hpub(self, subject, header, payload=b"", reply=None):
		self.send(b"HPUB %s %s%d %d\r\n%s%s\r\n" % (subject.encode(),
		          reply.encode() + b" " if reply else b"", len(header),
		          len(header) + len(payload), header, payload))

	def sub(self, subject, queue=None, sid=None):
		"""SUB; the sid it got."""
		if sid is None:
			self.sid += 1
			sid = self.sid
		self.send("SUB %s %s%s\r\n" % (subject, queue + " " if queue else "", sid))
		return str(sid)

	def unsub(self, sid, most=None):
		self.send("UNSUB %s%s\r\n" % (sid, "" if most is None else " %d" % most))

	def flush(self):
		"""PING, then everything up to its PONG; what came before the PONG."""
		self.send(b"PING\r\n")
		return self._without_pings(self.until(b"PONG\r\n"))

	def _without_pings(self, data):
		"""Answers and removes the server's PINGs between messages; on a slow machine its first can come anywhere."""
		if not self.auto_pong or b"\r\nPING\r\n" not in data:
			return data
		at = 0
		while (end := data.find(b"\r\n", at)) >= 0:
			line = data[at:end]
			if line == b"PING":
				data = data[:at] + data[end + 2:]
				self.send(b"PONG\r\n")
			else:
				size = line.rpartition(b" ")[2]
				at = end + 2 + (int(size) + 2 if line.startswith(MESSAGE_VERBS) and size.isdigit() else 0)
		return data

	# ---- receiving ----

	def _more(self, end, what):
		left = end - time.monotonic()
		if left <= 0:
			raise Timeout("no %s in %g s; have %r" % (what, seconds(self.timeout), self.buffer[:400]))
		if self.eof:
			raise Closed("end of connection instead of %s; have %r" % (what, self.buffer[:400]))
		self.socket.settimeout(left)
		try:
			data = self.socket.recv(max(READ_BYTES, len(self.buffer)))
		except socket.timeout:
			return
		except (ConnectionResetError, BrokenPipeError):  # a TLS read can report the failure of a write
			data = b""
		if data == b"":
			self.eof = True
		self.buffer += data

	def _take(self, n, skip=0):
		"""The first n bytes of the buffer, which loses `skip` more."""
		taken = bytes(self.buffer[:n])
		del self.buffer[:n + skip]
		return taken

	def _deadline(self, timeout=None):
		return time.monotonic() + seconds(timeout or self.timeout)

	def _skip_pings(self):
		while self.auto_pong and self.buffer.startswith(b"PING\r\n"):
			del self.buffer[:6]
			self.send(b"PONG\r\n")

	def _skip_ping_between(self, want):
		"""On a slow machine, the server's first PING can come between two wanted messages."""
		at = self.buffer.find(b"\r\nPING\r\n", 0, len(want) + 6) + 2
		if self.auto_pong and at >= 2 and want.startswith(self.buffer[:at]) and want.startswith(MESSAGE_VERBS, at):
			del self.buffer[at:at + 6]
			self.send(b"PONG\r\n")

	def line(self, timeout=None):
		"""The next line, without CR LF."""
		end = self._deadline(timeout)
		while True:
			self._skip_pings()
			if (at := self.buffer.find(b"\r\n")) >= 0:
				return self._take(at, 2)
			self._more(end, "line")

	def read_info(self):
		line = self.line()
		if not line.startswith(b"INFO "):
			raise Failure("INFO expected, got %r" % line)
		return json.loads(line[5:])

	def expect(self, want, timeout=None):
		"""Exactly these bytes come next."""
		if isinstance(want, str):
			want = want.encode()
		end = self._deadline(timeout)
		while True:
			if not want.startswith(b"PING"):
				self._skip_pings()
				self._skip_ping_between(want)
			if len(self.buffer) >= len(want):
				break
			if not want.startswith(self.buffer) and not b"PING\r\n".startswith(self.buffer):
				break
			self._more(end, repr(want[:200]))
		got = self._take(len(want))
		if got != want:
			raise Failure("got  %r\nwant %r\nthen %r" % (got[:600], want[:600], self.buffer[:200]))

	def expect_re(self, pattern, timeout=None):
		"""A match of the pattern at this place; the match."""
		end = self._deadline(timeout)
		pattern = re.compile(pattern.encode() if isinstance(pattern, str) else pattern, re.DOTALL)
		while True:
			self._skip_pings()
			found = pattern.match(bytes(self.buffer))
			if found:
				del self.buffer[:found.end()]
				return found
			self._more(end, "match of %r" % pattern.pattern)

	def until(self, mark, timeout=None):
		"""Everything before the mark, which is taken too."""
		end = self._deadline(timeout)
		seen = 0
		while True:
			self._skip_pings()
			at = self.buffer.find(mark, max(0, seen - len(mark)))
			if at >= 0:
				return self._take(at, len(mark))
			seen = len(self.buffer)
			self._more(end, repr(mark))

	def expect_err(self, text):
		self.expect("-ERR '%s'\r\n" % text)

	def expect_eof(self, timeout=None):
		"""Nothing more but the end of the connection."""
		end = self._deadline(timeout)
		while not self.eof:
			self._skip_pings()
			self._more(end, "end of connection")
		self._skip_pings() if not self.eof else None
		if self.buffer not in (b"", b"PING\r\n"):
			raise Failure("before the end of connection came %r" % self.buffer[:400])

	def until_eof(self, timeout=None):
		"""Whatever comes before the end of the connection."""
		end = self._deadline(timeout)
		while not self.eof:
			self._more(end, "end of connection")
		return bytes(self.buffer)

	def flush_events(self):
		"""Like flush(), and behind the events and traces so far, which the server publishes in order with its replies.
		The messages that arrived."""
		sid = self.sub("events-flushed")
		self.pub("$SYS.REQ.USER.INFO", reply="events-flushed")
		data = self.until(b"MSG events-flushed ") + b"MSG events-flushed "
		self.unsub(sid)
		return [m for m in parse_msgs(data + self.flush()) if "events-flushed" not in (m.subject, m.reply)]

	def silent(self):
		"""Everything sent so far is done, and nothing of it was told to us."""
		equal(self.flush(), b"", "expected nothing")

	def bytes(self, n, timeout=None):
		if len(self.buffer) < n:
			end = self._deadline(timeout)
			while len(self.buffer) < n:
				self._more(end, "%d bytes, but %d" % (n, len(self.buffer)))
		return self._take(n)

	def stream(self, n, timeout=None):
		"""n bytes of messages none of which holds a PING, without those of the server among them."""
		end = self._deadline(timeout)
		pieces, have = [], 0
		while have < n:
			if not self.buffer:
				self._more(end, "%d bytes, but %d" % (n, have))
			at = self.buffer.rfind(b"\n") + 1  # whole lines: a PING is never cut
			if at == 0:
				self._more(end, "%d bytes, but %d" % (n, have))
				continue
			piece = self._take(at)
			if self.auto_pong and b"PING\r\n" in piece:
				piece = piece.replace(b"PING\r\n", b"")
				self.send(b"PONG\r\n")
			pieces.append(piece)
			have += len(piece)
		return b"".join(pieces)

	def msg(self, timeout=None):
		"""The next message; Failure when something else comes."""
		line = self.line(timeout)
		words = line.split()
		if not words or words[0] not in (b"MSG", b"HMSG"):
			raise Failure("a message expected, got %r" % line)
		header_size = 0
		if words[0] == b"HMSG":
			header_size = int(words[-2])
			names = words[1:-2]
		else:
			names = words[1:-1]
		body = self.bytes(int(words[-1]) + 2, timeout)
		equal(body[-2:], b"\r\n", "end of message")
		reply = names[2].decode() if len(names) > 2 else None
		return Msg(names[0].decode(), names[1].decode(), reply, body[:header_size],
		           body[header_size:-2])

	def msgs(self, n, timeout=None):
		return [self.msg(timeout) for _ in range(n)]


class Accepted(Client):
	"""A connection that the server made to a port of the test."""

	def __init__(self, sock):
		self.socket, self.timeout, self.auto_pong, self.buffer, self.eof = sock, 10, True, bytearray(), False
		sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

	def tell(self, text):
		self.send(text)
		self.silent()


def parse_msgs(data):
	"""All messages in what flush() returned; Failure on anything else but a PING of a server that had to wait."""
	found, at = [], 0
	while at < len(data):
		end = data.index(b"\r\n", at)
		line, at = data[at:end], end + 2
		if line == b"PING":
			continue
		words = line.split()
		if words[0] not in (b"MSG", b"HMSG"):
			raise Failure("a message expected, got %r" % line)
		size = int(words[-1])
		header_size = int(words[-2]) if words[0] == b"HMSG" else 0
		names = words[1:-2] if words[0] == b"HMSG" else words[1:-1]
		equal(data[at + size:at + size + 2], b"\r\n", "end of message")
		found.append(Msg(names[0].decode(), names[1].decode(),
		                 names[2].decode() if len(names) > 2 else None,
		                 data[at:at + header_size], data[at + header_size:at + size]))
		at += size + 2
	return found
