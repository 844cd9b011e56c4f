"""certs - certificates for tests, made on the spot with the openssl command.

	ca = Authority("ca")
	cert = ca.issue("localhost", san="DNS:localhost,IP:127.0.0.1")
	cert.cert, cert.key	paths of PEM files

Everything lies in one temporary directory that goes with the process.
"""

import atexit
import base64
import hashlib
import itertools
import os
import shutil
import subprocess
import tempfile
import time

# Reading the system's roots takes openssl longer than its work.
OPENSSL_ENV = dict(os.environ, SSL_CERT_FILE=os.devnull)

_dir = None
_numbers = itertools.count(1)


def _path(name):
	global _dir
	if _dir is None:
		_dir = tempfile.mkdtemp(prefix="natsd-certs-")
		os.chmod(_dir, 0o755)
		atexit.register(shutil.rmtree, _dir, ignore_errors=True)
	return os.path.join(_dir, "%d-%s" % (next(_numbers), name))


def _openssl(*args, text=None):
	run = subprocess.run(["openssl", *args], input=text, capture_output=True, timeout=60, env=OPENSSL_ENV)
	if run.returncode != 0:
		raise RuntimeError("openssl %s: %s" % (args[0], run.stderr.decode(errors="replace")))
	return run.stdout


class Cert:
	"""A certificate and its key, as files."""

	def __init__(self, cert, key):
		self.cert = cert
		self.key = key

	def pin(self):
		"""Hex SHA-256 of the subject public key info."""
		public = _openssl("x509", "-in", self.cert, "-noout", "-pubkey")
		return hashlib.sha256(_openssl("pkey", "-pubin", "-outform", "DER", text=public)).hexdigest()

	def sha256(self):
		return hashlib.sha256(self.der()).hexdigest()

	def with_chain(self, *others):
		"""The same with other certificates behind it."""
		path = _path("chain.pem")
		with open(path, "w") as out:
			for cert in (self,) + others:
				with open(cert.cert) as f:
					out.write(f.read())
		return Cert(path, self.key)

	def der(self):
		with open(self.cert) as f:
			return base64.b64decode(f.read().split("-----BEGIN CERTIFICATE-----")[1].split("-----")[0])


def _key(kind, path):
	"""kind: rsa, ed25519, ec, or the name of another curve."""
	if kind == "rsa":
		_openssl("genrsa", "-out", path, "2048")
	elif kind == "ed25519":
		_openssl("genpkey", "-algorithm", kind, "-out", path)
	else:
		_openssl("ecparam", "-name", "prime256v1" if kind == "ec" else kind, "-genkey", "-noout", "-out", path)
	os.chmod(path, 0o644)


def make(name, issuer, extensions="", start=-3600, end=3600, digest="sha256", key=None, kind="ec"):
	"""Any certificate, valid or not.  issuer None: self-signed; no extensions: version 1; start and
	end: seconds from now; key: the file of an existing one."""
	cert = Cert(_path("cert.pem"), key or _path("key.pem"))
	request, config, index = _path("csr"), _path("cnf"), _path("index")
	if key is None:
		_key(kind, cert.key)
	with open(config, "w") as f, open(index, "w"):
		f.write(f"[test]\ndatabase={index}\npolicy=names\nrand_serial=yes\n"
		        f"[names]\ncommonName=supplied\n[wanted]\n{extensions}\n")
	_openssl("req", "-new", "-key", cert.key, "-subj", "/CN=" + name, "-out", request)
	start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + t)) for t in (start, end))
	_openssl("ca", "-batch", "-notext", "-config", config, "-name", "test", "-md", digest,
	         "-in", request, "-out", cert.cert, "-outdir", _dir, "-startdate", start, "-enddate", end,
	         "-keyfile", (issuer or cert).key, *(("-cert", issuer.cert) if issuer else ("-selfsign",)),
	         *(("-extensions", "wanted") if extensions else ()))
	return cert


class Authority(Cert):
	def __init__(self, name="natsd test ca"):
		super().__init__(_path("ca.pem"), _path("ca.key"))
		_key("ec", self.key)
		_openssl("req", "-x509", "-new", "-key", self.key, "-subj", "/CN=" + name, "-days", "3650",
		         "-out", self.cert, "-addext", "basicConstraints=critical,CA:TRUE",
		         "-addext", "keyUsage=critical,keyCertSign,cRLSign")

	def issue(self, name, san=None, subject=None, kind="ec", usage="serverAuth,clientAuth",
	          days=3650):
		"""subject: "/C=US/O=x/CN=y" instead of "/CN=name"."""
		cert = Cert(_path(name + ".pem"), _path(name + ".key"))
		request, extensions = _path("csr"), _path("ext")
		_key(kind, cert.key)
		_openssl("req", "-new", "-key", cert.key, "-subj", subject or "/CN=" + name, "-out", request)
		with open(extensions, "w") as f:
			f.write("basicConstraints=CA:FALSE\nextendedKeyUsage=%s\n" % usage)
			if san:
				f.write("subjectAltName=%s\n" % san)
		_openssl("x509", "-req", "-in", request, "-CA", self.cert, "-CAkey", self.key,
		         "-CAcreateserial", "-days", str(days), "-sha256", "-extfile", extensions,
		         "-out", cert.cert)
		return cert
