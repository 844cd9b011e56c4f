/*
 * set_config STORE_DIR STREAM JSON [ACCOUNT CONSUMER] - stores a configuration unchecked, as a later release might.
 */
#include "config.h"

#include <err.h>
#include <fcntl.h>

#include "common/base/buf.h"
#include "natsd-js/store/store.h"

int
main(int argc, char *argv[])
{
	struct store_options o = store_options_default();
	struct err why = { .text = "no such stream" };
	struct buf key = BUF_INIT(SMALL_VALUE_MAX), value = BUF_INIT(SMALL_VALUE_MAX);
	const char consumer_head[24] = { 0 };
	struct store *store;
	struct disk *disk;
	struct stream *s;

	if (argc != 4 && argc != 6)
		errx(1, "usage: set_config store_dir stream json [account consumer]");
	if (buf_addf(&key, "%s%s", argc > 4 ? "consumer/" : "config", argc > 4 ? argv[5] : "") != 0 ||
	    (argc > 4 && buf_add(&value, consumer_head, sizeof(consumer_head)) != 0) ||
	    buf_add_str(&value, str_of(argv[3])) != 0)
		errx(1, "out of memory");
	o.journal.first_bytes = JOURNAL_SEGMENT_MIN;
	o.reserve = 0;
	o.thread = false;
	disk = disk_posix(open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	if ((store = store_open(disk, &o, &why)) == NULL ||
	    (s = stream_find(store, str_of(argc > 4 ? argv[4] : "$G"), str_of(argv[2]))) == NULL ||
	    stream_put(s, buf_str(&key), buf_str(&value), &why) != RESULT_OK ||
	    store_close(store, &why) != 0)
		errx(1, "%s", why.text);
	disk_free(disk);
	buf_free(&key);
	buf_free(&value);
	return (0);
}
