# One make for the whole tree; each folder says its share in a local.mk of its own.
ACLOCAL_AMFLAGS =
AM_CPPFLAGS = -I$(top_srcdir) -DEMPTYDIR='"$(EMPTYDIR)"'
C_STANDARD = -std=gnu23
AM_CFLAGS = $(C_STANDARD) $(WARN_CFLAGS) $(HARDEN_CFLAGS) $(SAN_FLAGS) $(LIBEVENT_CFLAGS) \
	$(LIBCRYPTO_CFLAGS) $(XXHASH_CFLAGS) $(ZSTD_CFLAGS) $(JANSSON_CFLAGS) $(SECCOMP_CFLAGS) \
	$(SODIUM_CFLAGS) $(CHECK_CFLAGS) $(LTO_CFLAGS)
AM_LDFLAGS = $(HARDEN_LDFLAGS) $(SAN_FLAGS) $(NO_LTO_LDFLAGS)
# For the programs that handle messages.
OPTIMISED_LINK = $(HARDEN_LDFLAGS) $(SAN_FLAGS) $(LTO_LDFLAGS)

noinst_LIBRARIES =
noinst_PROGRAMS =
check_PROGRAMS =
check_LIBRARIES =
sbin_PROGRAMS =
natsdexecdir = $(libexecdir)/natsd
natsdexec_PROGRAMS =
dist_man_MANS =
TESTS =
dist_check_SCRIPTS =
EXTRA_DIST = LICENSE README.md
CLEANFILES =

AM_DISTCHECK_CONFIGURE_FLAGS = --enable-werror

COMMON_LIBS = common/libcommon.a $(LIBEVENT_LIBS) $(LIBCRYPTO_LIBS) $(XXHASH_LIBS) $(ZSTD_LIBS) \
	$(SODIUM_LIBS) $(ZLIB_LIBS) $(SECCOMP_LIBS) $(PTHREAD_LIBS)

# A clone knows its commit, and an archive has it in the file COMMIT.
FIND_COMMIT = { git --git-dir='$(top_srcdir)/.git' rev-parse HEAD || cat '$(top_srcdir)/COMMIT'; } 2>/dev/null | cut -c1-7

commit.c: always
	@text="const char version_commit[] = \"$$($(FIND_COMMIT))\";"; \
	[ "$$text" = "$$(cat $@ 2>/dev/null)" ] || echo "$$text" >$@
always:
CLEANFILES += commit.c

dist-hook:
	$(FIND_COMMIT) >'$(distdir)/COMMIT'

include common/local.mk
include natsd-supervisor/local.mk
include natsd-front/local.mk
include natsd-js/local.mk
include natsd-raft/local.mk
include natsd-lookup/local.mk
include tests/local.mk
include etc/local.mk
include contrib/local.mk
include docs/local.mk
