#include "config.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "natsd-supervisor/platform/usage.h"

static ssize_t
read_proc(pid_t pid, const char *what, char *out, size_t size)
{
	char path[320];
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, what);
	if ((fd = open(path, O_RDONLY | O_CLOEXEC)) == -1)
		return (-1);
	n = read(fd, out, size - 1);
	close(fd);
	if (n >= 0)
		out[n] = '\0';
	return (n);
}

uint64_t
usage_cpu_ns(pid_t pid)
{
	unsigned long long user, system;
	long hz = sysconf(_SC_CLK_TCK);
	char text[1024], *p;

	/* The second field is the name in parentheses and may hold anything: count from its end. */
	if (read_proc(pid, "stat", text, sizeof(text)) <= 0 || (p = strrchr(text, ')')) == NULL)
		return (0);
	if (sscanf(p + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu", &user, &system) != 2)
		return (0);
	return ((user + system) * (uint64_t)(NS_PER_S / (hz > 0 ? hz : 100)));
}

/* The kernel keeps these counts, whereas it walks all pages of a process for its proportional size. */
static bool
resident_pages(pid_t pid, unsigned long long *own, unsigned long long *shared)
{
	char text[256];

	if (read_proc(pid, "statm", text, sizeof(text)) <= 0 || sscanf(text, "%*u %llu %llu", own, shared) != 2)
		return (false);
	*own -= *shared < *own ? *shared : *own;
	return (true);
}

bool
usage_is_runnable(pid_t pid)
{
	char path[64], what[300], text[1024], *p;
	struct dirent *thread;
	bool runs = false;
	DIR *threads;

	snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
	if ((threads = opendir(path)) == NULL)
		return (false);
	while (!runs && (thread = readdir(threads)) != NULL) {
		snprintf(what, sizeof(what), "task/%s/stat", thread->d_name);
		runs = read_proc(pid, what, text, sizeof(text)) > 0 &&
		    (p = strrchr(text, ')')) != NULL && strncmp(p, ") R", 3) == 0;
	}
	closedir(threads);
	return (runs);
}

struct usage
usage_of(const pid_t *pids, unsigned n)
{
	unsigned long long own, shared, all_own = 0, most_shared = 0;
	struct usage u = { 0 };

	for (unsigned i = 0; i < n; i++) {
		u.cpu_ns += usage_cpu_ns(pids[i]);
		if (!resident_pages(pids[i], &own, &shared))
			continue;
		all_own += own;
		most_shared = shared > most_shared ? shared : most_shared;
	}
	u.rss_bytes = (all_own + most_shared) * (uint64_t)sysconf(_SC_PAGESIZE);
	return (u);
}
