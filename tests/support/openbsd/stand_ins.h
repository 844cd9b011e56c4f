/*
 * stand_ins - the parts of OpenBSD that a build with --enable-openbsd-stand-ins gets on Linux.
 *
 * Functions with the names of libc's or libevent's replace those in the whole program.
 */
#ifndef TESTS_SUPPORT_OPENBSD_STAND_INS_H
#define TESTS_SUPPORT_OPENBSD_STAND_INS_H

#include <dlfcn.h>

int pledge(const char *promises, const char *execpromises);
int unveil(const char *path, const char *permissions);

/* The library's function that one of ours replaces. */
#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))

#endif
