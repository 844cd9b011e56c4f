/*
 * openbsd - the small things of Linux and glibc that the sources use and OpenBSD lacks.
 *
 * On OpenBSD, config.h includes this header, and this folder is on the include path.  Whatever works
 * differently there, and is not just spelled differently, has a file named *_openbsd.c instead.
 */
#ifndef COMMON_COMPAT_OPENBSD_H
#define COMMON_COMPAT_OPENBSD_H

/* glibc's headers include these on their own. */
#include <sys/types.h>
#include <sys/socket.h>

#include <netinet/in.h>

#include <endian.h>
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define SLEEPS_TAKE_A_TICK 1
#define ENODATA ENOMSG
#define ElfW(type) Elf_##type
#define program_invocation_short_name getprogname()
/* glibc's variant returns the text. */
#define strerror_r(error, text, size) ((void)strerror_r(error, text, size), (text))

extern char **environ;

void *mempcpy(void *to, const void *from, size_t n);
char *strchrnul(const char *, int c);
int pthread_setname_np(pthread_t, const char *name);
void qsort_r(void *base, size_t count, size_t size,
    int (*compare)(const void *, const void *, void *arg), void *arg);

#endif
