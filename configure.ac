AC_PREREQ([2.71])
AC_INIT([natsd], [1.2.0])
AC_CONFIG_SRCDIR([common/ring/ring.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip -Wall -Wno-portability])
AM_SILENT_RULES([yes])

: ${CFLAGS="-O2 -g"}
AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AC_PROG_RANLIB
AC_PROG_AWK
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AC_PROG_LN_S
AM_PROG_AR
: ${ARFLAGS=cr}
AC_SUBST([ARFLAGS])
AC_CANONICAL_HOST
PKG_PROG_PKG_CONFIG

# natsd could compile elsewhere, but would not run: the store maps more than 32 bits can address, and
# the system-call filter lists the calls that glibc makes on two architectures.
AC_DEFUN([NATSD_REQUIRE], [
  AC_MSG_CHECKING([for $1])
  AC_PREPROC_IFELSE([AC_LANG_SOURCE([[
#include <stdint.h>
$3
#if !($2)
#error
#endif]])], [AC_MSG_RESULT([yes])], [AC_MSG_RESULT([no]); AC_MSG_ERROR([natsd needs $1])])
])
# The code is C23.  clang 19 is the compiler of OpenBSD's base system.
NATSD_REQUIRE([GCC 16, clang 19, or later], [__GNUC__ >= 16 || __clang_major__ >= 19])
NATSD_REQUIRE([a 64-bit system], [UINTPTR_MAX == UINT64_MAX])
AS_CASE([$host_os], [linux*], [
  NATSD_REQUIRE([x86-64 or AArch64], [defined(__x86_64__) || defined(__AARCH64EL__)])
  NATSD_REQUIRE([glibc 2.34 or later], [__GLIBC__ * 100 + __GLIBC_MINOR__ >= 234])])

# nats-server's version that this server shows to clients and tools.
AC_DEFINE([NATS_VERSION], ["2.15.4"], [the nats-server release whose wire, API and tools we speak])

AC_ARG_ENABLE([asan], [AS_HELP_STRING([--enable-asan], [AddressSanitizer])])
AC_ARG_ENABLE([ubsan], [AS_HELP_STRING([--enable-ubsan], [UndefinedBehaviorSanitizer])])
AC_ARG_ENABLE([tsan], [AS_HELP_STRING([--enable-tsan], [ThreadSanitizer])])
AC_ARG_ENABLE([fuzzing], [AS_HELP_STRING([--enable-fuzzing], [libFuzzer targets; needs CC=clang])])
AC_ARG_ENABLE([killpoints], [AS_HELP_STRING([--enable-killpoints],
    [test build: named places where a role stops dead, see common/base/killpoint.h])])
AC_ARG_ENABLE([openbsd-stand-ins], [AS_HELP_STRING([--enable-openbsd-stand-ins],
    [test build on Linux: the code for OpenBSD, with stand-ins for that system])])
AC_ARG_ENABLE([lto], [AS_HELP_STRING([--disable-lto], [no link-time optimisation: links faster])])
AC_ARG_ENABLE([werror], [AS_HELP_STRING([--enable-werror],
    [warnings are errors; the default with a sanitizer, fuzzing or kill points])])

# Each flag is tried by itself, so that gcc and clang both get all they know.  The user's CFLAGS are left out,
# since a warning about one of those would drop all hardening.
WARN_CFLAGS=
HARDEN_CFLAGS=
HARDEN_LDFLAGS=
SAN_FLAGS=
LTO_CFLAGS=
AC_DEFUN([NATSD_TRY_CFLAG], [
  save_CFLAGS=$CFLAGS
  CFLAGS="-Werror $2"
  AC_MSG_CHECKING([whether $CC accepts $2])
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[]], [[]])],
    [AC_MSG_RESULT([yes]); $1="$$1 $2"], [AC_MSG_RESULT([no])])
  CFLAGS=$save_CFLAGS
])
AC_DEFUN([NATSD_TRY_LDFLAG], [
  save_LDFLAGS=$LDFLAGS
  LDFLAGS="$LDFLAGS $2"
  AC_MSG_CHECKING([whether the linker accepts $2])
  AC_LINK_IFELSE([AC_LANG_PROGRAM([[]], [[]])],
    [AC_MSG_RESULT([yes]); $1="$$1 $2"], [AC_MSG_RESULT([no])])
  LDFLAGS=$save_LDFLAGS
])

NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wall])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wextra])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wshadow])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wconversion])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wsign-conversion])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wstrict-prototypes])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wmissing-prototypes])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wold-style-definition])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wpointer-arith])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wcast-qual])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wwrite-strings])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wformat=2])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wswitch-enum])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wundef])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wvla])
NATSD_TRY_CFLAG([WARN_CFLAGS], [-Wimplicit-fallthrough])

san=no
AS_IF([test "x$enable_asan" = xyes], [san=yes; SAN_FLAGS="$SAN_FLAGS -fsanitize=address"
  AC_DEFINE([NATSD_ASAN], [1], [built with AddressSanitizer])])
AS_IF([test "x$enable_ubsan" = xyes],
  [san=yes; SAN_FLAGS="$SAN_FLAGS -fsanitize=undefined -fno-sanitize-recover=undefined"])
AS_IF([test "x$enable_tsan" = xyes], [san=yes; SAN_FLAGS="$SAN_FLAGS -fsanitize=thread"
  AC_DEFINE([NATSD_TSAN], [1], [built with ThreadSanitizer])])
AS_IF([test "x$enable_fuzzing" = xyes], [san=yes
  SAN_FLAGS="$SAN_FLAGS -fsanitize=fuzzer-no-link"])
AS_IF([test "x$enable_killpoints" = xyes],
  [AC_DEFINE([NATSD_KILLPOINTS], [1], [named places where a role stops dead])])
AM_CONDITIONAL([FUZZING], [test "x$enable_fuzzing" = xyes])
AM_CONDITIONAL([KILLPOINTS], [test "x$enable_killpoints" = xyes])
AM_CONDITIONAL([SANITIZED], [test $san = yes])
AS_IF([test $san = yes], [SAN_FLAGS="$SAN_FLAGS -fno-omit-frame-pointer"
  AC_DEFINE([NATSD_SANITIZED], [1], [a sanitizer is linked in: it opens files of its own])])

# Other compilers and libraries give other warnings, which must not stop a user's build.
AS_IF([test $san = yes || test "x$enable_killpoints" = xyes], [: ${enable_werror=yes}])
AS_IF([test "x$enable_werror" = xyes], [WARN_CFLAGS="$WARN_CFLAGS -Werror"])

NATSD_TRY_CFLAG([HARDEN_CFLAGS], [-fPIE])
NATSD_TRY_CFLAG([HARDEN_CFLAGS], [-fstack-protector-strong])
NATSD_TRY_CFLAG([HARDEN_CFLAGS], [-fstack-clash-protection])
NATSD_TRY_CFLAG([HARDEN_CFLAGS], [-fcf-protection=full])
# Without optimisation it has no effect, and glibc warns.
AS_IF([test $san = no], [AC_COMPILE_IFELSE([AC_LANG_SOURCE([[int optimises = __OPTIMIZE__;]])],
  [HARDEN_CFLAGS="$HARDEN_CFLAGS -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2"])])
# gcc clears small structs with `rep stos`, whose start-up is a tenth of the cost of a message.
AS_IF([test $san = no], [NATSD_TRY_CFLAG([HARDEN_CFLAGS], [-mstringop-strategy=libcall])])
NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-pie])
NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-Wl,-z,relro])
NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-Wl,-z,now])
NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-Wl,-z,noexecstack])
AS_CASE([$host_cpu], [x86_64], [
  # The start files of some systems are not marked, which would unmark the whole.
  NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-Wl,-z,ibt])
  NATSD_TRY_LDFLAG([HARDEN_LDFLAGS], [-Wl,-z,shstk])])

# A message passes many small functions, and inlining across files saves a fifth of their time.
# The objects also hold ordinary code, which gives the warnings and which the tests link.
# Only gcc accepts the first set of flags.  clang gets the second on Linux, where that is tested.
AS_IF([test $san = no && test "x$enable_lto" != xno], [
  NATSD_TRY_LDFLAG([LTO_CFLAGS], [-flto=auto -ffat-lto-objects -flto-partition=balanced])
  AS_CASE([$LTO_CFLAGS,$host_os], [,linux*], [NATSD_TRY_LDFLAG([LTO_CFLAGS], [-flto -ffat-lto-objects])])])
AS_IF([test -n "$LTO_CFLAGS"], [NO_LTO_LDFLAGS=-fno-lto LTO_LDFLAGS=-w])

PKG_CHECK_MODULES([LIBEVENT], [libevent_core >= 2.1])
# On OpenBSD, libcrypto and libssl are LibreSSL's; contrib/openbsd gives the flags of the OpenSSL port.
PKG_CHECK_MODULES([LIBCRYPTO], [libcrypto >= 3.0])
PKG_CHECK_MODULES([LIBSSL], [libssl >= 3.0])
save_CPPFLAGS=$CPPFLAGS
CPPFLAGS="$CPPFLAGS $LIBCRYPTO_CFLAGS"
NATSD_REQUIRE([OpenSSL 3.0 or later, which LibreSSL cannot replace],
  [!defined(LIBRESSL_VERSION_NUMBER) && OPENSSL_VERSION_MAJOR >= 3], [#include <openssl/opensslv.h>])
CPPFLAGS=$save_CPPFLAGS
PKG_CHECK_MODULES([LIBCURL], [libcurl >= 7.62])
PKG_CHECK_MODULES([SODIUM], [libsodium >= 1.0.18])
PKG_CHECK_MODULES([XXHASH], [libxxhash >= 0.8])
AC_CHECK_HEADER([xxh_x86dispatch.h],
  [AC_CHECK_LIB([xxhash], [XXH3_64bits_dispatch],
    [AC_DEFINE([HAVE_XXH3_DISPATCH], [1], [libxxhash chooses the widest registers there are])])])
PKG_CHECK_MODULES([ZSTD], [libzstd >= 1.4])
AC_CHECK_HEADER([lmdb.h], [], [AC_MSG_ERROR([lmdb.h is needed: liblmdb-dev])])
NATSD_REQUIRE([LMDB 0.9.24 or later], [MDB_VERSION_FULL >= MDB_VERINT(0, 9, 24)], [#include <lmdb.h>])
AC_CHECK_LIB([lmdb], [mdb_env_create], [LMDB_LIBS=-llmdb],
  [AC_MSG_ERROR([liblmdb is needed])])
AC_SUBST([LMDB_LIBS])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.14]) # for the tests, like check
PKG_CHECK_MODULES([ZLIB], [zlib >= 1.2.11])
PKG_CHECK_MODULES([CHECK], [check >= 0.15])
AC_CHECK_LIB([pthread], [pthread_create], [PTHREAD_LIBS=-lpthread])
AC_SUBST([PTHREAD_LIBS])
AS_CASE([$host_os], [openbsd*], [],
  [AC_CHECK_LIB([crypt], [crypt_r], [CRYPT_LIBS=-lcrypt],
    [AC_MSG_ERROR([no crypt_r: libxcrypt is needed for bcrypt passwords: libcrypt-dev])])])
AC_SUBST([CRYPT_LIBS])

case $host_os in
linux*)
	platform=linux
	coherent_mmap=1
	PKG_CHECK_MODULES([SECCOMP], [libseccomp >= 2.5.2])
	;;
openbsd*)
	platform=openbsd
	coherent_mmap=0
	;;
*)
	AC_MSG_ERROR([natsd has no sandbox for $host_os; it supports Linux and OpenBSD])
	;;
esac
AS_IF([test "x$enable_openbsd_stand_ins" = xyes], [
  coherent_mmap=0 ac_cv_header_sys_eventfd_h=no ac_cv_func_malloc_trim=no
  LIBS="$LIBS $LIBEVENT_LIBS"
  HARDEN_LDFLAGS="$HARDEN_LDFLAGS -Wl,-u,openbsd_kqueue -Wl,-u,openbsd_tick"])
AM_CONDITIONAL([STAND_INS], [test "x$enable_openbsd_stand_ins" = xyes])
AC_DEFINE_UNQUOTED([COHERENT_MMAP], [$coherent_mmap],
  [1 if a mapping of a file shows what write(2) puts there later])
AH_BOTTOM([#ifdef __OpenBSD__
#include "common/compat/openbsd.h"
#endif])
AM_CONDITIONAL([LINUX], [test $platform = linux])
AM_CONDITIONAL([HAVE_KINFO], [test $platform = openbsd || test "x$enable_openbsd_stand_ins" = xyes])
AM_CONDITIONAL([OPENBSD], [test $platform = openbsd])
AC_CHECK_HEADERS([sys/eventfd.h linux/landlock.h])
AC_CHECK_FUNCS([explicit_bzero])
AC_CHECK_FUNC([malloc_trim], [glibc_heap=yes], [glibc_heap=no])
AM_CONDITIONAL([GLIBC_HEAP], [test $glibc_heap = yes])

AC_ARG_WITH([empty-dir], [AS_HELP_STRING([--with-empty-dir=DIR],
  [empty root-owned directory that natsd-front is confined to (/var/empty or /run/natsd/empty)])],
  [], [with_empty_dir='/var/empty/natsd'])
AC_SUBST([EMPTYDIR], [$with_empty_dir])

AC_SUBST([WARN_CFLAGS])
AC_SUBST([HARDEN_CFLAGS])
AC_SUBST([HARDEN_LDFLAGS])
AC_SUBST([SAN_FLAGS])
AC_SUBST([LTO_CFLAGS])
AC_SUBST([LTO_LDFLAGS])
AC_SUBST([NO_LTO_LDFLAGS])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
