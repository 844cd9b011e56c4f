"""The TLS files of a deployment, which a test renews in place."""

import shutil
import time
from pathlib import Path

from harness import certs, seconds

AUTHORITY = "basicConstraints=critical,CA:TRUE"


def tls_block(cert, authority, more="verify: true"):
	return (f'tls {{ cert_file: "{cert.cert}", key_file: "{cert.key}", ca_file: "{authority.cert}", '
	        f"timeout: {seconds(30)}\n{more} }}\n")


class Renewable:
	"""One certificate for all servers, and its authority.  `block` names their files, which the first renew() writes.

	life	the seconds for which an issued certificate is valid; the authority's lasts an hour longer
	other_roots	further certificates in the file of the authority
	"""

	def __init__(self, folder, life, other_roots=()):
		self.life, self.other_roots, self.renewed_at = life, other_roots, 0
		self.own = certs.Cert(Path(folder, "cert.pem"), Path(folder, "key.pem"))
		self.bundle = certs.Cert(Path(folder, "ca.pem"), None)
		self.root = certs.make("root", None, AUTHORITY)
		self.block = tls_block(self.own, self.bundle)

	def renew(self):
		"""The authority too, which keeps its key.  The servers need a reload."""
		self.renewed_at = time.time()
		self.root = certs.make("root", None, AUTHORITY, key=self.root.key, end=self.life + 3600)
		cert = self.issue()
		shutil.copy(cert.cert, self.own.cert)
		shutil.copy(cert.key, self.own.key)
		shutil.copy(self.root.with_chain(*self.other_roots).cert, self.bundle.cert)

	def issue(self):
		self.last_expiry = time.time() + self.life
		return certs.make("short", self.root, "subjectAltName=IP:127.0.0.1", end=self.life)
