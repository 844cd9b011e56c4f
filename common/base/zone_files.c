#include "config.h"

#include <ctype.h>
#include <fcntl.h>
#include <fts.h>
#include <time.h>
#include <unistd.h>

#include "common/base/arena.h"
#include "common/base/name_list.h"
#include "common/base/zone.h"

#define ZONEINFO "/usr/share/zoneinfo"
#define FILE_MAX 16384u
#define HEADER_BYTES 44u
#define TYPE_BYTES 6u
#define KEPT_FROM INT64_C(1735689600) /* 2025; not the present, since the clock may be ahead at the start */

static struct name_list zones;
static struct arena memory;

/* A header and its data, as RFC 8536 describes them. */
struct block {
	const uint8_t *times, *indexes, *types, *end;
	size_t ntimes, ntypes;
};

static uint64_t
big_endian(const uint8_t *p, size_t bytes)
{
	uint64_t value = 0;

	while (bytes-- > 0)
		value = value << 8 | *p++;
	return (value);
}

static bool
read_block(struct block *b, const uint8_t *p, const uint8_t *end, size_t time_bytes)
{
	const uint64_t widths[] = { 1, 1, time_bytes + 4, time_bytes + 1, TYPE_BYTES, 1 };
	uint64_t size = HEADER_BYTES;

	if ((size_t)(end - p) < HEADER_BYTES || memcmp(p, "TZif", 4) != 0)
		return (false);
	for (size_t i = 0; i < 6; i++)
		size += big_endian(p + 20 + 4 * i, 4) * widths[i];
	if (size > (size_t)(end - p))
		return (false);
	b->ntimes = big_endian(p + 32, 4);
	b->ntypes = big_endian(p + 36, 4);
	b->times = p + HEADER_BYTES;
	b->indexes = b->times + b->ntimes * time_bytes;
	b->types = b->indexes + b->ntimes;
	b->end = p + size;
	return (true);
}

static bool
read_periods(struct zone *z, const struct block *b)
{
	struct zone_period *periods;
	size_t i = b->ntimes;

	while (i > 0 && (int64_t)big_endian(b->times + 8 * (i - 1), 8) > KEPT_FROM)
		i--;
	if (i == b->ntimes)
		return (true);
	if ((z->periods = periods = arena_get(&memory, (b->ntimes - i) * sizeof(*periods))) == NULL)
		return (false);
	for (; i < b->ntimes; i++) {
		size_t type = i == 0 ? 0 : b->indexes[i - 1];

		if (type >= b->ntypes)
			return (false);
		periods[z->period_count++] = (struct zone_period){ (int64_t)big_endian(b->times + 8 * i, 8),
			(int32_t)big_endian(b->types + TYPE_BYTES * type, 4) };
	}
	return (true);
}

/* A block with 32-bit times, one with 64-bit times, and the rule between two newlines. */
static struct zone *
read_zone(const uint8_t *p, const uint8_t *end)
{
	struct zone *z;
	struct block b;

	if (!read_block(&b, p, end, 4) || !read_block(&b, b.end, end, 8) || end - b.end < 2 ||
	    (z = arena_get(&memory, sizeof(*z))) == NULL ||
	    zone_parse((struct str){ (const char *)b.end + 1, (size_t)(end - b.end) - 2 }, z) != 0)
		return (NULL);
	return (read_periods(z, &b) ? z : NULL);
}

static void
load_file(const char *path, struct str name)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	uint8_t bytes[FILE_MAX];
	struct zone *z;
	ssize_t n;

	if (fd == -1)
		return;
	n = read(fd, bytes, sizeof(bytes));
	close(fd);
	if (n > 0 && (z = read_zone(bytes, bytes + n)) != NULL &&
	    name_list_add(&zones, arena_str(&memory, name), z) != 0)
		memory.failed = true;
}

int
zones_load(void)
{
	char root[] = ZONEINFO, *roots[] = { root, NULL };
	FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT, NULL);
	FTSENT *e;

	tzset(); /* gmtime_r would, inside the sandbox */
	load_file("/etc/localtime", STR("Local"));
	while (tree != NULL && !memory.failed && (e = fts_read(tree)) != NULL) {
		if (e->fts_level == 0)
			continue;
		if (!isupper((unsigned char)e->fts_name[0])) /* posix/, right/, zone.tab */
			(void)fts_set(tree, e, FTS_SKIP);
		else if (e->fts_info != FTS_D && e->fts_info != FTS_DP)
			load_file(e->fts_path, str_of(e->fts_path + sizeof(ZONEINFO)));
	}
	if (tree != NULL)
		(void)fts_close(tree);
	return (memory.failed ? -1 : 0);
}

int
zone_find(struct str name, struct zone *z)
{
	const struct zone *found = name_list_find(&zones, name);

	*z = found != NULL ? *found : (struct zone){ .standard = 0 };
	return (found != NULL || str_eq(name, STR("UTC")) || str_eq(name, STR("Local")) ? 0 : -1);
}
