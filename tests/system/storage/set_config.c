/*
 * set_config STORE_DIR STREAM JSON - stores a configuration unchecked, as a later release might.
 */
#include "config.h"

#include <err.h>
#include <fcntl.h>

#include "natsd-js/store/store.h"

int
main(int argc, char *argv[])
{
	struct store_options o = store_options_default();
	struct err why = { .text = "no such stream" };
	struct store *store;
	struct disk *disk;
	struct stream *s;

	if (argc != 4)
		errx(1, "usage: set_config store_dir stream json");
	o.journal.first_bytes = JOURNAL_SEGMENT_MIN;
	o.reserve = 0;
	o.thread = false;
	disk = disk_posix(open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	if ((store = store_open(disk, &o, &why)) == NULL ||
	    (s = stream_find(store, STR("$G"), str_of(argv[2]))) == NULL ||
	    stream_put(s, STR("config"), str_of(argv[3]), &why) != STORE_OK ||
	    store_close(store, &why) != 0)
		errx(1, "%s", why.text);
	disk_free(disk);
	return (0);
}
