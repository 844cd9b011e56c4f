#include "config.h"

#include <sys/random.h>

#include <pthread_np.h>
#include <stdlib.h>
#include <string.h>

struct ordering {
	int (*compare)(const void *, const void *, void *);
	void *arg;
};

static thread_local struct ordering ordering; /* of the qsort_r that is running */

ssize_t
getrandom(void *to, size_t n, unsigned flags)
{
	(void)flags;
	arc4random_buf(to, n);
	return ((ssize_t)n);
}

void *
mempcpy(void *to, const void *from, size_t n)
{
	return ((char *)memcpy(to, from, n) + n);
}

char *
strchrnul(const char *text, int c)
{
	char *found = strchr(text, c);

	return (found != NULL ? found : strchr(text, '\0'));
}

int
pthread_setname_np(pthread_t thread, const char *name)
{
	pthread_set_name_np(thread, name);
	return (0);
}

static int
compare_with_arg(const void *a, const void *b)
{
	return (ordering.compare(a, b, ordering.arg));
}

void
qsort_r(void *base, size_t count, size_t size, int (*compare)(const void *, const void *, void *),
    void *arg)
{
	struct ordering outer = ordering;

	ordering = (struct ordering){ compare, arg };
	qsort(base, count, size, compare_with_arg);
	ordering = outer;
}
