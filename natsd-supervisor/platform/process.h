/* process - executing programs and finding processes; one implementation for each platform. */
#ifndef SUPERVISOR_PROCESS_H
#define SUPERVISOR_PROCESS_H

#include <sys/types.h>

/* A path that leads to the supervisor's own executable. */
extern const char process_own_executable[];

/* process_open_executable - a descriptor for process_execute; -1 with errno. */
int process_open_executable(const char *path);

/*
 * process_execute - runs the executable, and returns only on failure.  argv[0] is its path, or a bare
 * name for our own.  Linux runs the file that was opened, even if an upgrade has replaced it since;
 * OpenBSD can only run what the path names now.
 */
void process_execute(int executable, char *const argv[], char *const envp[]);

/* process_end_with_parent - asks the kernel for that, where it can.  0; -1 with errno. */
int process_end_with_parent(void);

/* process_each - visits every visible process.  Its name may be cut to 15 bytes.  0; -1. */
int process_each(void (*visit)(void *ctx, pid_t, const char *name), void *ctx);

/* process_avoid_huge_pages - for this process and its later children, so that memory which is never touched costs nothing. */
void process_avoid_huge_pages(void);

#endif
