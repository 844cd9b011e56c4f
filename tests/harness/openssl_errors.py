"""openssl_errors - keeps the failure of one TLS connection from showing on another.

From OpenSSL 3.4 on, a write that fails with EPIPE leaves an entry in the thread's error queue, and Python does not remove it
(CPython issue 148594).  The next read that would only have to wait then raises that error, on whichever connection it is.
"""

import _ssl
import ctypes
import functools
import ssl


def clear_before_io():
	"""Makes each TLS read and write of this process start with an empty error queue, as SSL_get_error(3) demands."""
	clear = ctypes.PyDLL(getattr(_ssl, "__file__", None)).ERR_clear_error

	def clearing(method):
		@functools.wraps(method)
		def call(*args, **options):
			clear()
			return method(*args, **options)
		return call

	for kind, names in (ssl.SSLSocket, ("read", "write", "send")), (ssl.SSLObject, ("read", "write")):
		for name in names:
			setattr(kind, name, clearing(getattr(kind, name)))
