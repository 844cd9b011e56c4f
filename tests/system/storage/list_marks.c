/*
 * list_marks STORE_DIR ACCOUNT STREAM - prints "consumer feature" for each mark of a stream; see
 * natsd-js/store/FORMAT.
 */
#include "config.h"

#include <err.h>
#include <fcntl.h>
#include <stdio.h>

#include "natsd-js/api/stored_feature.h"
#include "natsd-js/store/store.h"

#define PREFIX STR("consumer/")

static bool
print_marks(void *arg, struct str key, struct str value)
{
	struct str name, rest;

	(void)arg;
	if (!str_starts(key, PREFIX) || value.n < STORED_HEAD_BYTES)
		return (true);
	name = (struct str){ key.p + PREFIX.n, key.n - PREFIX.n };
	rest = (struct str){ value.p + STORED_HEAD_BYTES, value.n - STORED_HEAD_BYTES };
	for ((void)str_cut(&rest, '\n'); rest.n > 0;) {
		struct str feature = str_cut(&rest, '\n');

		printf(STR_FMT " " STR_FMT "\n", STR_ARG(name), STR_ARG(feature));
	}
	return (true);
}

int
main(int argc, char *argv[])
{
	struct store_options o = store_options_default();
	struct err why = { .text = "no such stream" };
	struct store *store;
	struct disk *disk;
	struct stream *s;

	if (argc != 4)
		errx(1, "usage: list_marks store_dir account stream");
	o.journal.first_bytes = JOURNAL_SEGMENT_MIN;
	o.reserve = 0;
	o.thread = false;
	disk = disk_posix(open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	if ((store = store_open(disk, &o, &why)) == NULL ||
	    (s = stream_find(store, str_of(argv[2]), str_of(argv[3]))) == NULL)
		errx(1, "%s", why.text);
	stream_keys(s, print_marks, NULL);
	if (store_close(store, &why) != 0)
		errx(1, "%s", why.text);
	disk_free(disk);
	return (0);
}
