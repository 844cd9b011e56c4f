"""Certificates and an HTTP proxy for leaf connections."""

import contextlib
import select
import socket
import socketserver
import ssl
import threading

from harness.certs import Authority
from harness.leaves import port

CA = Authority()
CERT = CA.issue("a", san="IP:127.0.0.1")


def tls(options="", cert=CERT, ca=CA):
	return f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{ca.cert}", timeout: 20\n{options}\n}}\n'


class Tunnel(socketserver.BaseRequestHandler):
	def handle(self):
		with contextlib.suppress(OSError):
			near = self.server.wrap(self.request)
			head = near.recv(4096).decode()
			if "Proxy-Authorization: Basic dTpw\r\n" not in head:
				near.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
				return
			target = int(head.split()[1].split(":")[1])
			self.server.tunnels += 1
			with near, socket.create_connection(("127.0.0.1", target)) as far:
				near.sendall(b"HTTP/1.1 200 OK\r\n\r\n" + (far.recv(4096) if target == self.server.speaks_first else b""))
				while data := (source := select.select([near, far], [], [])[0][0]).recv(1 << 16):
					(far if source is near else near).sendall(data)


class Proxy(socketserver.ThreadingTCPServer):
	"""Sends the INFO of the hub's leaf port in one piece with its own response."""

	daemon_threads = True

	def __init__(self, hub, scheme):
		super().__init__(("127.0.0.1", 0), Tunnel)
		self.scheme, self.speaks_first, self.tunnels = scheme, port(hub), 0
		threading.Thread(target=self.serve_forever, daemon=True).start()

	def wrap(self, accepted):
		context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
		context.load_cert_chain(CERT.cert, CERT.key)
		return context.wrap_socket(accepted, server_side=True) if self.scheme == "https" else accepted

	def option(self, password="p", ca=CA, timeout="20s"):
		return (f'proxy {{ url: "{self.scheme}://127.0.0.1:{self.server_address[1]}", timeout: "{timeout}"\n'
		        f'username: u, password: {password}\n{tls(ca=ca) if self.scheme == "https" else ""} }}\n')
