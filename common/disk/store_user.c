#include "config.h"

#include "common/disk/store_user.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#define HEAD_BYTES (sizeof("member 0123456789abcdef ") - 1)

struct str
store_user_write(struct store_user user, char out[STORE_USER_BYTES_MAX])
{
	(void)snprintf(out, STORE_USER_BYTES_MAX, "%s %016" PRIx64 " " STR_FMT "\n", user.clustered ? "member" : "single",
	    (uint64_t)XXH3_64bits(user.name.p, user.name.n), STR_ARG(user.name));
	return (str_of(out));
}

struct store_user
store_user_read(struct str file)
{
	struct store_user nobody = { .name = STR("") }, user;
	char expected[STORE_USER_BYTES_MAX];

	if (file.n <= HEAD_BYTES)
		return (nobody);
	user.name = (struct str){ file.p + HEAD_BYTES, file.n - HEAD_BYTES - 1 };
	user.clustered = str_starts(file, STR("member "));
	return (str_eq(store_user_write(user, expected), file) ? user : nobody);
}

struct traces {
	bool has_journal, has_user, is_marked;
};

static bool
note_trace(void *arg, const char *name, bool is_dir)
{
	struct traces *t = arg;

	t->has_journal |= is_dir && strcmp(name, "journal") == 0;
	t->has_user |= strcmp(name, STORE_USER_FILE) == 0;
	t->is_marked |= strcmp(name, STORE_EARLY_FILE) == 0;
	return (true);
}

bool
store_user_is_early(struct disk *disk)
{
	struct traces t = { .is_marked = false };

	return (disk_list(disk, DISK_ROOT, note_trace, &t) == 0 && (t.is_marked || (t.has_journal && !t.has_user)));
}
