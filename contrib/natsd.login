# OpenBSD: install as /etc/login.conf.d/natsd.  The class daemon allows 1,024 descriptors, and each client takes one.
natsd:\
	:openfiles=65536:\
	:tc=daemon:
