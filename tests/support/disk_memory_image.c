/*
 * What a power cut may leave of a disk in memory.
 */
#include "config.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_memory_priv.h"

struct choice
choice_all(void)
{
	return ((struct choice){ .chance = false });
}

struct choice
choice_seed(uint64_t seed)
{
	return (
	    (struct choice){.chance = true, .seed = seed * 2 + 1, .kind = (unsigned)(seed % 5)});
}

static uint64_t
chance_next(struct choice *c)
{
	uint64_t z = c->seed += UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
	return (z ^ z >> 31);
}

/* One of 0..n-1: 0 is the durable state, n-1 the newest. */
static unsigned
choose(struct choice *c, size_t count)
{
	unsigned n = count > 255 ? 255 : (unsigned)count;
	uint64_t coin;

	if (n < 2)
		return (0);
	if (!c->chance) {
		assert(c->made < CHOICES_MAX);
		if (c->made == c->depth) {
			c->taken[c->depth] = 0;
			c->of[c->depth++] = (uint8_t)n;
		}
		return (c->taken[c->made++]);
	}
	coin = chance_next(c);
	switch (c->kind) {
	case 0:
		return (0);
	case 1:
		return (n - 1);
	case 2:
		return ((unsigned)(coin >> 8) % n);
	case 3:
		return (coin % 8 == 0 ? (unsigned)(coin >> 8) % n : n - 1);
	default:
		return (coin % 8 == 0 ? (unsigned)(coin >> 8) % n : 0);
	}
}

bool
choice_next(struct choice *c)
{
	if (c->chance)
		return (false);
	c->made = 0;
	while (c->depth > 0) {
		if (++c->taken[c->depth - 1] < c->of[c->depth - 1])
			return (true);
		c->depth--;
	}
	return (false);
}

/* The k-th change of the sector or the size; NULL for the durable state. */
static const struct change *
pick(const struct node *n, bool is_size, uint64_t number, struct choice *c)
{
	size_t count = 0;
	unsigned k;

	for (size_t i = 0; i < n->change_count; i++)
		if (n->changes[i].is_size == is_size &&
		    (is_size || n->changes[i].number == number))
			count++;
	k = choose(c, count + 1);
	for (size_t i = 0; k > 0; i++)
		if (n->changes[i].is_size == is_size &&
		    (is_size || n->changes[i].number == number) && --k == 0)
			return (&n->changes[i]);
	return (NULL);
}

static bool
first_change(const struct node *n, size_t at)
{
	for (size_t i = 0; i < at; i++)
		if (!n->changes[i].is_size && n->changes[i].number == n->changes[at].number)
			return (false);
	return (true);
}

static void
image_file(struct node *to, const struct node *from, struct choice *c)
{
	const struct change *size = pick(from, true, 0, c), *sector;
	size_t len = size == NULL ? from->hard.len : (size_t)size->number;

	memory_bytes_copy(&to->now, &from->hard);
	memory_bytes_resize(&to->now, len);
	for (size_t i = 0; i < from->change_count; i++) {
		if (from->changes[i].is_size || !first_change(from, i))
			continue;
		if (from->changes[i].number * SECTOR >= len)
			continue;
		sector = pick(from, false, from->changes[i].number, c);
		if (sector != NULL)
			memory_set_sector(&to->now, sector->number, sector->data);
	}
}

static void
mark_reachable(const struct memory *m, unsigned node, unsigned *marks)
{
	const struct entries *names = &m->nodes[node]->names;

	marks[node] = 1;
	for (size_t i = 0; i < names->count; i++)
		if (marks[names->list[i].node] == 0)
			mark_reachable(m, names->list[i].node, marks);
}

/* Frees the files and folders without a path, which nothing can bring back after a power cut, and renumbers the others. */
static void
drop_deleted(struct memory *image)
{
	unsigned *numbers = calloc(image->node_count + 1, sizeof(*numbers)), count = 0;

	assert(numbers != NULL);
	mark_reachable(image, 0, numbers);
	image->dirs = NULL;
	for (unsigned i = 0; i < image->node_count; i++) {
		struct node *n = image->nodes[i];

		if (numbers[i] == 0) {
			memory_node_free(n);
			continue;
		}
		numbers[i] = count;
		image->nodes[count++] = n;
		if (n->is_dir) {
			n->next_dir = image->dirs;
			image->dirs = n;
		}
	}
	image->node_count = count;
	for (struct node *dir = image->dirs; dir != NULL; dir = dir->next_dir)
		for (size_t k = 0; k < dir->names.count; k++)
			dir->names.list[k].node = numbers[dir->names.list[k].node];
	free(numbers);
}

static void
harden(struct memory *m)
{
	for (unsigned i = 0; i < m->node_count; i++) {
		struct node *n = m->nodes[i];

		memory_bytes_copy(&n->hard, &n->now);
		n->change_count = 0;
		n->logged = 0;
		memory_names_copy(&n->hard_names, &n->names);
	}
	m->log_count = 0;
}

struct disk *
disk_memory_image(struct disk *disk, struct choice *c)
{
	struct memory *m = memory_of(disk), *image;

	pthread_mutex_lock(&m->lock);
	image = memory_make(m->capacity);
	c->made = 0;
	for (unsigned i = 0; i < m->node_count; i++) {
		memory_node_make(image, m->nodes[i]->is_dir);
		memory_names_copy(&image->nodes[i]->names, &m->nodes[i]->hard_names);
		image_file(image->nodes[i], m->nodes[i], c);
	}
	for (size_t i = 0; i < m->log_count; i++)
		if (choose(c, 2) == 1)
			memory_name_apply(image, &m->log[i], false);
	pthread_mutex_unlock(&m->lock);
	drop_deleted(image);
	harden(image);
	return (&image->disk);
}

struct disk *
disk_memory_copy(struct disk *disk)
{
	struct memory *m = memory_of(disk), *copy;

	pthread_mutex_lock(&m->lock);
	copy = memory_make(m->capacity);
	for (unsigned i = 0; i < m->node_count; i++) {
		struct node *from = m->nodes[i];

		memory_node_make(copy, from->is_dir);
		memory_names_copy(&copy->nodes[i]->names, &from->names);
		memory_bytes_copy(&copy->nodes[i]->now, &from->now);
	}
	pthread_mutex_unlock(&m->lock);
	harden(copy);
	return (&copy->disk);
}

static void
each_below(struct memory *m, unsigned dir, const char *prefix,
    void (*fn)(void *, const char *, uint8_t *, size_t), void *arg)
{
	struct entries *e = &m->nodes[dir]->names;
	char path[1024];

	for (size_t i = 0; i < e->count; i++) {
		struct node *n = m->nodes[e->list[i].node];

		snprintf(path, sizeof(path), "%s%s%s", prefix, *prefix == '\0' ? "" : "/",
		    e->list[i].name);
		if (n->is_dir)
			each_below(m, e->list[i].node, path, fn, arg);
		else
			fn(arg, path, n->now.data, n->now.len);
	}
}

void
disk_memory_each(struct disk *disk, void (*fn)(void *, const char *, uint8_t *, size_t), void *arg)
{
	struct memory *m = memory_of(disk);

	each_below(m, 0, "", fn, arg);
	harden(m);
}
