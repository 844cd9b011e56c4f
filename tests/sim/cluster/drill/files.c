/*
 * What drills do to the files of natsd-js.
 */
#include "config.h"

#include <fcntl.h>
#include <unistd.h>

#include "tests/sim/cluster/drill/drill.h"

glob_t
files_like(const struct server *s, const char *pattern)
{
	glob_t found = { .gl_pathc = 0 };

	confirm(glob(js_path(s, pattern), 0, NULL, &found) == 0, text_of("the store has %s", pattern)); /* NOLINT(concurrency-mt-unsafe) */
	return (found);
}

void
write_at(const char *path, int64_t at, struct str bytes)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	confirm(pwrite(fd, bytes.p, bytes.n, at) == (ssize_t)bytes.n, text_of("%s can be written", path));
	close(fd);
}

unsigned
spoil_behind(const struct server *s, const char *pattern, struct str text, int64_t distance)
{
	glob_t found = files_like(s, pattern);
	unsigned count = 0;

	for (size_t i = 0; i < found.gl_pathc; i++) {
		int fd = open(found.gl_pathv[i], O_RDONLY | O_CLOEXEC);
		size_t size = (size_t)lseek(fd, 0, SEEK_END);
		char *bytes = allocate(size + 1), *end = bytes + size;

		confirm(pread(fd, bytes, size, 0) == (ssize_t)size, "a file can be read");
		for (char *at = bytes; (at = memmem(at, (size_t)(end - at), text.p, text.n)) != NULL; at++, count++)
			write_at(found.gl_pathv[i], at - bytes + (int64_t)text.n + distance, STR("#"));
		close(fd);
	}
	return (count);
}

unsigned
spoil_text(const struct server *s, const char *pattern, const char *text)
{
	return (spoil_behind(s, pattern, str_of(text), -1));
}

void
spoil_each(const struct server *s, const char *pattern, int64_t at)
{
	glob_t found = files_like(s, pattern);

	for (size_t i = 0; i < found.gl_pathc; i++)
		write_at(found.gl_pathv[i], at, STR("damage"));
}
