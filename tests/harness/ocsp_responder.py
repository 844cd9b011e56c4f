"""An OCSP responder made of openssl(1), and certificates that name it."""

import base64
import http.server
import subprocess
import tempfile
import threading
import urllib.parse

from harness import certs

CA = certs.Authority()
KNOWN = []


def openssl(*args, data=b""):
	return subprocess.run(["openssl", *args], input=data, capture_output=True, timeout=60, check=False,
	                      env=certs.OPENSSL_ENV).stdout


class Responder(http.server.BaseHTTPRequestHandler):
	"""The path begins with the number of the certificate."""

	def do_GET(self):
		self.answer(base64.b64decode(urllib.parse.unquote(self.path.split("/")[2])))

	def do_POST(self):
		self.answer(self.rfile.read(int(self.headers["Content-Length"])))

	def answer(self, request):
		body = KNOWN[int(self.path.split("/")[1])].response(request)
		self.send_response(200 if body else 503)
		self.send_header("Content-Length", str(len(body)))
		self.end_headers()
		self.wfile.write(body)

	def log_message(self, *unused):
		pass


HTTPD = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Responder)
threading.Thread(target=HTTPD.serve_forever, daemon=True).start()


class Checked(certs.Cert):
	"""status: good, revoked, unknown or away.  about: the responder answers for that certificate instead.
	responder: the start of the URL that it names."""

	def __init__(self, status="good", extensions="", signer=CA, about=None, responder=f"http://127.0.0.1:{HTTPD.server_port}",
	             kind="ec"):
		url = f"{responder}/{len(KNOWN)}"
		made = certs.make(f"c{len(KNOWN)}", CA, f"authorityInfoAccess=OCSP;URI:{url}\n{extensions}", kind=kind)
		super().__init__(made.cert, made.key)
		self.status, self.signer, self.about, self.asked = status, signer, about, 0
		self.next_update = ("-nmin", "10")
		self.serial = openssl("x509", "-in", (about or self).cert, "-noout", "-serial").decode()[7:-1]
		KNOWN.append(self)

	def response(self, request):
		self.asked += 1
		if self.status == "away":
			return b""
		state = {"good": "V\t491231000000Z\t", "revoked": "R\t491231000000Z\t200101000000Z"}.get(self.status)
		question = ("-issuer", CA.cert, "-cert", self.about.cert) if self.about else ("-reqin", "-")
		with tempfile.NamedTemporaryFile("w") as index:
			index.write(f"{state}\t{self.serial}\tunknown\t/CN=x\n" if state else "")
			index.flush()
			return openssl("ocsp", "-index", index.name, "-CA", CA.cert, "-rsigner", self.signer.cert, "-rkey",
			               self.signer.key, *self.next_update, "-noverify", "-out", "/dev/null", "-respout", "-",
			               *question, data=request)
