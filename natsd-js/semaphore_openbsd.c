/*
 * Named semaphores that need no file, in place of those of libc.
 *
 * On OpenBSD, LMDB locks the index with sem_open(3), whose files in /tmp the sandbox hides.  The
 * names only serve other processes that open the same index, and the lock on the store keeps those
 * out.  So natsd-js defines these functions itself, and the dynamic linker gives them to LMDB.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdlib.h>

/* Only a new semaphore can be opened. */
sem_t *
sem_open(const char *name, int flags, ...)
{
	unsigned value;
	va_list more;
	sem_t *sem;

	(void)name;
	if ((flags & O_CREAT) == 0) {
		errno = ENOENT;
		return (SEM_FAILED);
	}
	va_start(more, flags);
	(void)va_arg(more, unsigned); /* the mode */
	value = va_arg(more, unsigned);
	va_end(more);
	if ((sem = malloc(sizeof(*sem))) != NULL && sem_init(sem, 0, value) == 0)
		return (sem);
	free(sem);
	return (SEM_FAILED);
}

int
sem_close(sem_t *sem)
{
	int rc = sem_destroy(sem);

	free(sem);
	return (rc);
}

int
sem_unlink(const char *name)
{
	(void)name;
	return (0);
}
