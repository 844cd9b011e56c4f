#include "config.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <stddef.h>
#include <string.h>

#include "natsd-lookup/sources.h"
#include "natsd-lookup/system_files.h"

const char *const system_files[] = { "/etc/resolv.conf", "/etc/hosts", SOURCES_FILE,
	"/etc/host.conf", "/etc/gai.conf", NULL };

static struct stat noted[sizeof(system_files) / sizeof(system_files[0])]; /* zeros: it was missing */

void
system_files_note(void)
{
	for (size_t i = 0; system_files[i] != NULL; i++) {
		/* It stays open, so that no later file can get its inode number. */
		int fd = open(system_files[i], O_RDONLY | O_NONBLOCK | O_CLOEXEC);

		if (fd == -1 || fstat(fd, &noted[i]) != 0)
			(void)stat(system_files[i], &noted[i]);
	}
}

static bool
is_edited(const struct stat *now, const struct stat *was)
{
	return (now->st_size != was->st_size || now->st_mtim.tv_sec != was->st_mtim.tv_sec ||
	    now->st_mtim.tv_nsec != was->st_mtim.tv_nsec);
}

const char *
system_files_replaced(void)
{
	struct stat now;

	for (size_t i = 0; system_files[i] != NULL; i++)
		if (stat(system_files[i], &now) == 0 &&
		    (now.st_dev != noted[i].st_dev || now.st_ino != noted[i].st_ino ||
			(strcmp(system_files[i], SOURCES_FILE) == 0 && is_edited(&now, &noted[i]))))
			return (system_files[i]);
	return (NULL);
}
