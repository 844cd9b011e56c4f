/*
 * stand_ins - the parts of OpenBSD that a build with --enable-openbsd-stand-ins gets on Linux.
 *
 * Functions with the names of libc's or libevent's replace those in the whole program.
 */
#ifndef TESTS_SUPPORT_OPENBSD_STAND_INS_H
#define TESTS_SUPPORT_OPENBSD_STAND_INS_H

#include <sys/socket.h>

#include <dlfcn.h>

int pledge(const char *promises, const char *execpromises);
int unveil(const char *path, const char *permissions);

/* openbsd_send_rights - sendmsg(2), which fails with EMFILE if too many descriptors would be in flight. */
ssize_t openbsd_send_rights(int fd, const struct msghdr *, int flags);

/* The library's function that one of ours replaces. */
#define REAL(name) ((typeof(&(name)))dlsym(RTLD_NEXT, #name))

#endif
