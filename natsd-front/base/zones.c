#include "config.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/arena.h"
#include "common/base/name_list.h"
#include "natsd-front/base/zones.h"

#define ZONEINFO "/usr/share/zoneinfo/"
#define FILE_MAX 16384u
#define HEADER_BYTES 44u
#define TYPE_BYTES 6u
#define DAY_S 86400

struct zone {
	int64_t known_until;
	size_t n;
	struct period {
		int64_t from; /* ignored in the first one */
		int32_t offset;
	} periods[];
};

struct zones {
	struct arena arena;
	struct name_list by_name;
};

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

static struct zone *
read_zone(struct arena *arena, const uint8_t *p, const uint8_t *end)
{
	int64_t now = time(NULL);
	size_t past = 0;
	struct zone *z;
	struct block b;

	if (!read_block(&b, p, end, 4) || !read_block(&b, b.end, end, 8))
		return (NULL);
	while (past < b.ntimes && (int64_t)big_endian(b.times + 8 * past, 8) <= now)
		past++;
	if ((z = arena_get(arena, sizeof(*z) + (b.ntimes - past + 1) * sizeof(struct period))) == NULL)
		return (NULL);
	for (size_t i = past; i <= b.ntimes; i++) {
		size_t type = i == 0 ? 0 : b.indexes[i - 1];

		if (type >= b.ntypes)
			return (NULL);
		z->known_until = i == 0 ? 0 : (int64_t)big_endian(b.times + 8 * (i - 1), 8);
		z->periods[z->n++] = (struct period){ z->known_until,
			(int32_t)big_endian(b.types + TYPE_BYTES * type, 4) };
	}
	if (memchr(b.end, ',', (size_t)(end - b.end)) == NULL)
		z->known_until = INT64_MAX; /* the footer has no rule for further changes */
	return (z);
}

static void
load_file(struct zones *all, const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	uint8_t bytes[FILE_MAX];
	struct zone *z;
	ssize_t n;

	if (fd == -1)
		return;
	n = read(fd, bytes, sizeof(bytes));
	close(fd);
	if (n > 0 && (z = read_zone(&all->arena, bytes, bytes + n)) != NULL &&
	    name_list_add(&all->by_name, arena_str(&all->arena, str_of(path + strlen(ZONEINFO))),
		z) != 0)
		all->arena.failed = true;
}

/* The names of zones and regions begin with a capital, unlike all else in there. */
static void
load_directory(struct zones *all, const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *entry;
	char path[128];

	if (dir == NULL)
		return;
	while (!all->arena.failed && (entry = readdir(dir)) != NULL) {
		if (!isupper((unsigned char)entry->d_name[0]) ||
		    snprintf(path, sizeof(path), "%s%s%s", directory, entry->d_name,
			entry->d_type == DT_DIR ? "/" : "") >= (int)sizeof(path))
			continue;
		if (entry->d_type == DT_DIR)
			load_directory(all, path);
		else
			load_file(all, path);
	}
	closedir(dir);
}

struct zones *
zones_load(void)
{
	struct zones *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return (NULL);
	load_directory(all, ZONEINFO);
	if (!all->arena.failed)
		return (all);
	zones_free(all);
	return (NULL);
}

void
zones_free(struct zones *all)
{
	if (all == NULL)
		return;
	name_list_free(&all->by_name);
	arena_free(&all->arena);
	free(all);
}

int
zones_second_of_day(const struct zones *all, struct str name, int64_t unix_time)
{
	time_t when = (time_t)unix_time;
	const struct zone *z;
	struct tm tm;
	size_t i = 0;

	if (name.n == 0 || str_eq(name, STR("Local")))
		return (localtime_r(&when, &tm) == NULL ? -1 : (int)((when + tm.tm_gmtoff) % DAY_S));
	if (str_eq(name, STR("UTC")))
		return ((int)(when % DAY_S));
	if (all == NULL || (z = name_list_find(&all->by_name, name)) == NULL || when > z->known_until)
		return (-1);
	while (i + 1 < z->n && z->periods[i + 1].from <= when)
		i++;
	return ((int)((when + z->periods[i].offset) % DAY_S));
}
