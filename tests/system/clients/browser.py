#!/usr/bin/env python3
"""nats.js in headless Chromium, over ws and over wss with compression, logged in by a cookie.

`make check-browser` fetches the client and runs this.  Without the client or Chromium the test is
skipped, unless $NATSD_CLIENTS names "browser".
"""

import base64
import contextlib
import http.server
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import threading

from harness import SOURCE, Failure, Server, Skip, build_dir, equal, main, read_text, seconds, test, wait_until
from harness.certs import Authority
from harness.chromium import chromium_command
from harness.wire_ws import ws_config, ws_url

CLIENT = pathlib.Path(os.environ.get("NATSD_CLIENTS_DIR") or f"{build_dir()}/clients").resolve() / "browser"


class Page(http.server.BaseHTTPRequestHandler):
	def do_GET(self):
		self.send_response(200)
		self.send_header("Content-Type", "text/html; charset=utf-8")
		self.send_header("Set-Cookie", "token=secret; HttpOnly")
		self.end_headers()
		self.wfile.write(b'<link rel="icon" href="data:,"><script>%s</script>' % self.server.script)

	def do_POST(self):
		result = self.rfile.read(int(self.headers["Content-Length"])).decode()
		self.send_response(204)
		self.end_headers()
		self.server.result = result

	def log_message(self, *_):
		pass


@contextlib.contextmanager
def web_site(cert):
	"""cert: None for plain HTTP."""
	modules = CLIENT / "node_modules"
	script = subprocess.check_output(
		[modules / ".bin/esbuild", "--bundle", "--log-level=error", f"{SOURCE}/tests/system/clients/browser.mjs"],
		env=dict(os.environ, NODE_PATH=str(modules)), timeout=seconds(60))
	with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page) as site:
		site.script, site.result = script, None
		if cert:
			tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
			tls.load_cert_chain(cert.cert, cert.key)
			site.socket = tls.wrap_socket(site.socket, server_side=True)
		threading.Thread(target=site.serve_forever).start()
		try:
			yield site
		finally:
			site.shutdown()


def visit(site, url, folder, trusted):
	"""What the page reports, or Chromium's output if it ends before that."""
	command = [*chromium_command(folder),
	           "--ignore-certificate-errors-spki-list=" + base64.b64encode(bytes.fromhex(trusted.pin())).decode()]
	with open(f"{folder}/chromium.log", "wb") as log, subprocess.Popen(
			[*command, url], stdout=log, stderr=log, start_new_session=True,
			env=dict(os.environ, HOME=folder, TMPDIR=folder)) as browser:
		try:
			wait_until(lambda: site.result or browser.poll() is not None, "the page's result", 60, every=0.05)
		finally:
			with contextlib.suppress(ProcessLookupError):
				os.killpg(browser.pid, signal.SIGKILL)
	return site.result or read_text(log.name)


@test(server=False)
def chromium():
	if not shutil.which("chromium") or not (CLIENT / "done").exists():
		required = "browser" in os.environ.get("NATSD_CLIENTS", "").split(",")
		raise (Failure if required else Skip)("needs Chromium and the client that `make check-browser` fetches")
	cert = Authority().issue("web", san="IP:127.0.0.1")
	tls = f"tls {{ cert_file: '{cert.cert}', key_file: '{cert.key}' }}, compression: true"
	for scheme, transport in (("http", "no_tls: true"), ("https", tls)):
		with web_site(cert if scheme == "https" else None) as site:
			origin = f"{scheme}://127.0.0.1:{site.server_port}"
			options = f'origin: "{origin}", token_cookie: token, authorization {{ token: secret, timeout: 30 }}'
			with Server(ws_config(options, transport)) as server:
				equal(visit(site, f"{origin}/?server={ws_url(server)}", server.dir, cert), "ok")


main()
