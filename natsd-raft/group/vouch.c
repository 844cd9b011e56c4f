#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/err.h"
#include "common/base/log.h"
#include "natsd-raft/group/vouch.h"

#define LIST_BYTES 1024u
#define LINE_BYTES 260u

int
vouch_open(void)
{
	const char *path = getenv("NATSD_TEST_VOUCHED");
	int file = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
	struct err e;

	if (path != NULL && file == -1) {
		(void)err_sys(&e, "open %s", path);
		log_warn("NATSD_TEST_VOUCHED is ignored: %s", e.text);
	}
	return (file);
}

static bool
is_listed(const char *list, struct str name)
{
	char line[LINE_BYTES];

	(void)snprintf(line, sizeof(line), "\n" STR_FMT "\n", STR_ARG(name));
	return (name.n > 0 && strstr(list, line) != NULL);
}

void
vouch_read_list(int file, struct raft_host *h)
{
	char list[LIST_BYTES + 1];
	struct raft_remote *r;
	ssize_t n;

	if (file == -1 || h->now < h->pulse_at)
		return;
	n = pread(file, list, LIST_BYTES, 0);
	list[n > 0 ? n : 0] = '\0';
	for (size_t at = 0; (r = id_table_next(&h->remotes, &at)) != NULL;)
		r->vouched = is_listed(list, h->name) && is_listed(list, str_of(r->name));
}
