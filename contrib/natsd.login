# OpenBSD: install as /etc/login.conf.d/natsd.  The class daemon allows 1,024 descriptors, and each client takes one.
# A plain "openfiles" would lose against the -cur and -max of that class.
natsd:\
	:openfiles-cur=65536:\
	:openfiles-max=65536:\
	:tc=daemon:
