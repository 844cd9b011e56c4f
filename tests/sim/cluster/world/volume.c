/*
 * The files of a server from outside: what a power cut leaves of them, and damage.
 */
#include "config.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/disk/disk.h"
#include "tests/sim/cluster/world/server.h"
#include "tests/sim/cluster/world/trace.h"

#define FILES_MAX 8192u
#define OPEN_FOLDERS 16

struct file {
	const char *path;
	uint64_t inode;
	int64_t size;
};

static struct file files[FILES_MAX]; /* of the last listing, by path */
static unsigned file_count;

static void
need(bool success)
{
	if (!success)
		lockstep_fail("a file of a store cannot be changed");
}

static const char *
folder_of_server(const struct server *s)
{
	return (text_of("%s/%s", cluster.folder, s->label));
}

static const char *
folder_of(const struct program *p)
{
	return (text_of("%s/%s", folder_of_server(p->server), role_name(p->role)));
}

static const char *
short_path(const struct file *f)
{
	return (f->path + strlen(cluster.folder) + 1);
}

int
volume_open(const struct program *p)
{
	(void)mkdir(folder_of_server(p->server), 0700);
	(void)mkdir(folder_of(p), 0700);
	return (open(folder_of(p), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

const char *
volume_path(const struct program *p, const char *name)
{
	return (text_of("%s/%s", folder_of(p), name));
}

/* ---- listing ---- */

static int
add_file(const char *path, const struct stat *st, int type, struct FTW *place)
{
	(void)place;
	need(file_count < FILES_MAX);
	if (type == FTW_F)
		files[file_count++] = (struct file){ text_of("%s", path), st->st_ino, st->st_size };
	return (0);
}

static int
by_path(const void *a, const void *b)
{
	return (strcmp(((const struct file *)a)->path, ((const struct file *)b)->path));
}

static void
list_files(const char *folder)
{
	file_count = 0;
	(void)nftw(folder, add_file, OPEN_FOLDERS, FTW_PHYS);
	qsort(files, file_count, sizeof(files[0]), by_path);
}

int64_t
volume_usage(const struct program *p, const char *folder, const char **example)
{
	int64_t bytes = 0;

	list_files(text_of("%s/%s", folder_of(p), folder));
	for (unsigned i = 0; i < file_count; i++)
		bytes += files[i].size;
	*example = file_count > 0 ? short_path(&files[0]) : NULL;
	return (bytes);
}

/* ---- a power cut ---- */

static void
undo_sectors(int fd, const struct unsynced *u, const uint8_t *before, unsigned percent,
    struct dice *dice)
{
	for (int64_t done = 0, n; done < u->bytes; done += n) {
		uint8_t sector[DISK_SECTOR] = { 0 };

		n = MIN(u->bytes - done, DISK_SECTOR - (u->at + done) % DISK_SECTOR);
		if (!dice_percent(dice, percent))
			continue;
		if (done < u->kept)
			memcpy(sector, before + done, (size_t)MIN(n, u->kept - done));
		need(pwrite(fd, sector, (size_t)n, u->at + done) == n);
	}
}

/* From the last write to the first, so each sector ends with one of the contents that it had. */
static void
undo_writes(struct machine *m, const struct file *f, struct dice *dice)
{
	static const unsigned percents[] = { 0, 10, 50, 100, 100 };
	unsigned percent = percents[dice_below(dice, sizeof(percents) / sizeof(percents[0]))];
	int fd = open(f->path, O_WRONLY | O_CLOEXEC);
	int64_t size = f->size;
	unsigned writes = 0;

	need(fd != -1);
	for (const struct unsynced *u = m->unsynced + m->unsynced_count; u-- > m->unsynced;) {
		if (u->inode != f->inode)
			continue;
		writes++;
		undo_sectors(fd, u, m->before + u->offset, percent, dice);
		if (dice_percent(dice, percent))
			size = MIN(size, u->old_size);
	}
	need(ftruncate(fd, size) == 0);
	close(fd);
	m->free_bytes += f->size - size;
	if (writes > 0)
		trace(NULL, "%s loses %u%% of %u writes", short_path(f), percent, writes);
}

void
volume_lose_unsynced(struct server *s, struct dice *dice)
{
	struct machine *m = machine_of(s);

	list_files(folder_of_server(s));
	for (unsigned i = 0; i < file_count; i++)
		undo_writes(m, &files[i], dice);
	m->unsynced_count = 0;
	m->before_used = 0;
}

void
volume_write_back(const struct program *p, const char *name)
{
	struct machine *m = machine_of(p->server);
	unsigned count = 0;
	struct stat st;

	if (stat(text_of("%s/%s", folder_of(p), name), &st) != 0)
		return;
	for (unsigned i = 0; i < m->unsynced_count; i++)
		if (m->unsynced[i].inode != st.st_ino)
			m->unsynced[count++] = m->unsynced[i];
	m->unsynced_count = count;
}

/* ---- damage ---- */

/* Journals end in zeros, where damage would go unnoticed. */
static int64_t
written_bytes(const struct file *f)
{
	int fd = open(f->path, O_RDONLY | O_CLOEXEC);
	uint8_t *bytes = allocate((size_t)f->size + 1);
	int64_t size = f->size;

	need(pread(fd, bytes, (size_t)size, 0) == size);
	while (size > 0 && bytes[size - 1] == 0)
		size--;
	close(fd);
	free(bytes);
	return (size);
}

static void
damage_file(const struct file *f, enum damage how, struct dice *dice)
{
	static const char *const words[DAMAGES] = { "has a flipped bit at", "reads as zeros from",
		"is cut off at", "is missing; it was longer than" };
	int fd = open(f->path, O_RDWR | O_CLOEXEC);
	int64_t end = written_bytes(f), at = dice_between(dice, 0, end - 1);
	uint8_t byte;

	if (how == DAMAGE_BIT) {
		need(pread(fd, &byte, 1, at) == 1);
		byte ^= (uint8_t)(1u << dice_below(dice, 8));
		need(pwrite(fd, &byte, 1, at) == 1);
	} else if (how == DAMAGE_MISSING) {
		need(unlink(f->path) == 0);
	} else {
		at = (end - dice_scale(dice, 1, end)) / DISK_PAGE * DISK_PAGE;
		need(ftruncate(fd, at) == 0 &&
		    (how == DAMAGE_TRUNCATED || ftruncate(fd, f->size) == 0));
	}
	close(fd);
	trace(NULL, "%s %s %lld of %lld bytes", short_path(f), words[how], (long long)at,
	    (long long)end);
}

/* Each byte is as likely as any other to be in the chosen file. */
const char *
volume_damage(const struct program *p, const char *suffix, enum damage how, struct dice *dice)
{
	const struct file *chosen = NULL;
	int64_t total = 0;

	list_files(folder_of(p));
	for (const struct file *f = files; f < files + file_count; f++) {
		int64_t bytes = str_ends(str_of(f->path), str_of(suffix)) ? written_bytes(f) : 0;

		if (bytes > 0 && dice_between(dice, 1, total += bytes) <= bytes)
			chosen = f;
	}
	if (chosen == NULL)
		return (NULL);
	damage_file(chosen, how, dice);
	return (chosen->path);
}

bool
volume_state_has(const char *beside, const char *text)
{
	int fd = open(text_of("%.*s/state", (int)(strrchr(beside, '/') - beside), beside), O_RDONLY | O_CLOEXEC);
	struct stat st;
	bool has;
	char *bytes;

	if (fd == -1)
		return (false);
	need(fstat(fd, &st) == 0);
	bytes = allocate((size_t)st.st_size + 1);
	need(read(fd, bytes, (size_t)st.st_size) == st.st_size);
	has = memmem(bytes, (size_t)st.st_size, text, strlen(text)) != NULL;
	free(bytes);
	close(fd);
	return (has);
}

/* ---- removing ---- */

static int
remove_entry(const char *path, const struct stat *st, int type, struct FTW *place)
{
	(void)st;
	(void)type;
	(void)place;
	(void)remove(path);
	return (0);
}

void
volume_remove_tree(const char *path)
{
	(void)nftw(path, remove_entry, OPEN_FOLDERS, FTW_DEPTH | FTW_PHYS);
}

static struct {
	size_t from_length;
	const char *to;
} copying;

/* Journals are mostly zeros, which stay holes. */
static void
copy_file(const char *from, const char *to, int64_t size)
{
	static const uint8_t zeros[DISK_PAGE];
	int in = open(from, O_RDONLY | O_CLOEXEC), out = open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	uint8_t page[DISK_PAGE];
	ssize_t n;

	need(in != -1 && out != -1 && ftruncate(out, size) == 0);
	for (int64_t at = 0; (n = read(in, page, sizeof(page))) > 0; at += n)
		need(memcmp(page, zeros, (size_t)n) == 0 || pwrite(out, page, (size_t)n, at) == n);
	close(in);
	close(out);
}

static int
copy_entry(const char *path, const struct stat *st, int type, struct FTW *place)
{
	const char *to = text_of("%s%s", copying.to, path + copying.from_length);

	(void)place;
	if (type == FTW_D)
		need(mkdir(to, 0700) == 0);
	else
		copy_file(path, to, st->st_size);
	return (0);
}

void
volume_copy_tree(const char *from, const char *to)
{
	volume_remove_tree(to);
	copying.from_length = strlen(from);
	copying.to = to;
	(void)nftw(from, copy_entry, OPEN_FOLDERS, FTW_PHYS);
}

void
volume_wipe(struct server *s)
{
	volume_remove_tree(folder_of_server(s));
	machine_of(s)->unsynced_count = 0;
	machine_of(s)->free_bytes = cluster.volume_bytes;
	machine_of(s)->free_inodes = VOLUME_INODES;
}
