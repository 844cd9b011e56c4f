#include "config.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>

#include "common/disk/file_map.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct sigaction before; /* who had the signal */
static bool is_installed;
static thread_local sigjmp_buf *volatile copying; /* NULL: this thread does not */

static void
on_bus(int sig, siginfo_t *info, void *context)
{
	if (copying != NULL)
		siglongjmp(*copying, 1);
	if ((before.sa_flags & SA_SIGINFO) != 0)
		before.sa_sigaction(sig, info, context);
	else if (before.sa_handler != SIG_DFL && before.sa_handler != SIG_IGN)
		before.sa_handler(sig);
	else /* it happens again when this returns */
		(void)sigaction(sig, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
}

static void
install(void)
{
	/* Who jumps out of a handler leaves its signal blocked, but for SA_NODEFER. */
	struct sigaction ours = { .sa_sigaction = on_bus, .sa_flags = SA_SIGINFO | SA_NODEFER };

	is_installed = sigaction(SIGBUS, &ours, &before) == 0;
}

int
file_map_open(struct file_map *m, int fd, size_t n)
{
	void *p;

	*m = (struct file_map){ .at = NULL };
	(void)pthread_once(&once, install);
	if (!COHERENT_MMAP || !is_installed || n == 0) {
		errno = EINVAL;
		return (-1);
	}
	p = mmap(NULL, n, PROT_READ, MAP_SHARED, fd, 0);
	if (p == MAP_FAILED)
		return (-1);
	/* What is not in memory is read by itself, without all that is around it. */
	(void)madvise(p, n, MADV_RANDOM);
	*m = (struct file_map){ .at = p, .bytes = n };
	if (residency_open(&m->pages, (uintptr_t)p, n) == 0)
		return (0);
	file_map_close(m);
	errno = ENOMEM;
	return (-1);
}

void
file_map_close(struct file_map *m)
{
	void *p;

	if (m->at == NULL)
		return;
	memcpy(&p, &m->at, sizeof(p)); /* it was never written through */
	(void)munmap(p, m->bytes);
	residency_close(&m->pages);
	*m = (struct file_map){ .at = NULL };
}

int
file_map_copy(struct file_map *m, void *to, size_t n, uint64_t at, struct mono now)
{
	sigjmp_buf out;

	assert(at <= m->bytes && n <= m->bytes - at);
	if (!residency_has(&m->pages, (size_t)at, n, now)) {
		errno = EAGAIN;
		return (-1);
	}
	if (sigsetjmp(out, 0) != 0) {
		copying = NULL;
		errno = EIO;
		return (-1);
	}
	copying = &out;
	memcpy(to, m->at + at, n);
	copying = NULL;
	return (0);
}
