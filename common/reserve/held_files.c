/*
 * Tracks the open handles, and the files with data in the reserve, the space set aside for writes
 * on a full disk.
 *
 * Any write may be the one that finds the disk full, so each handle has its path.  When a file gets
 * pages in the reserve, all its handles share one struct held_file from then on.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/reserve/reserve_priv.h"

static bool
same_path(const struct reserve_path *a, const struct reserve_path *b)
{
	return (strcmp(a->text, b->text) == 0);
}

/* ---- the caller holds the `names` mutex ---- */

static struct reserve_handle *
handle_of(struct reserve *r, int number)
{
	return (id_table_get(&r->handles, (uint64_t)number + 1));
}

static struct held_file *
file_at(struct reserve *r, const struct reserve_path *path)
{
	struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link)
		if (f->has_name && same_path(&f->path, path))
			return (f);
	return (NULL);
}

static struct held_file *
file_add(struct reserve *r, const struct reserve_path *path)
{
	struct held_file *f = malloc(sizeof(*f));
	struct reserve_handle *h;

	if (f == NULL)
		return (NULL);
	*f = (struct held_file){ .path = *path, .has_name = true, .real = -1 };
	TAILQ_INSERT_TAIL(&r->files, f, link);
	r->file_count++;
	for (size_t at = 0; (h = id_table_next(&r->handles, &at)) != NULL;)
		if (h->file == NULL && h->has_name && same_path(&h->path, path)) {
			h->file = f;
			f->users++;
		}
	return (f);
}

/* Drops a reference to the file.  After the last one, returns its handle on the underlying disk,
 * which the caller must close; otherwise -1. */
static int
file_leave(struct held_file *f)
{
	int real;

	if (--f->users > 0)
		return (-1);
	real = f->real; /* not earlier: another user may be setting it */
	f->real = -1;
	return (real);
}

/* ---- handles ---- */

bool
handle_path(struct reserve *r, int dir, const char *name, struct reserve_path *path)
{
	const struct reserve_handle *h;
	bool is_served;

	pthread_mutex_lock(&r->names);
	h = handle_of(r, dir);
	is_served = h != NULL && h->has_name && reserve_path_join(path, &h->path, name);
	pthread_mutex_unlock(&r->names);
	return (is_served);
}

int
handle_add(struct reserve *r, int number, const struct reserve_path *path, const uint64_t *renewals)
{
	struct reserve_handle *h = malloc(sizeof(*h));
	int result;

	if (h == NULL)
		return (-1);
	pthread_mutex_lock(&r->names);
	*h = (struct reserve_handle){ .number = number, .path = *path, .has_name = true, .file = file_at(r, path) };
	result = renewals != NULL && *renewals != r->renewals ? 1 : id_table_put(&r->handles, (uint64_t)number + 1, h);
	if (result == 0 && h->file != NULL)
		h->file->users++;
	pthread_mutex_unlock(&r->names);
	if (result != 0)
		free(h);
	return (result < 0 ? fail_with(ENOMEM) : result);
}

struct held_file *
handle_file(struct reserve *r, int number)
{
	const struct reserve_handle *h;
	struct held_file *f;

	if (r->file_count == 0)
		return (NULL);
	pthread_mutex_lock(&r->names);
	h = handle_of(r, number);
	f = h == NULL ? NULL : h->file;
	pthread_mutex_unlock(&r->names);
	return (f);
}

void
handle_forget(struct reserve *r, int number)
{
	struct reserve_handle *h;
	int real = -1;

	pthread_mutex_lock(&r->names);
	if ((h = handle_of(r, number)) != NULL)
		id_table_remove(&r->handles, (uint64_t)number + 1);
	if (h != NULL && h->file != NULL)
		real = file_leave(h->file);
	pthread_mutex_unlock(&r->names);
	disk_close(r->below, real);
	free(h);
}

bool
handles_move(struct reserve *r, const struct reserve_path *from, const struct reserve_path *to)
{
	struct reserve_handle *h;
	bool found = false;

	pthread_mutex_lock(&r->names);
	for (size_t at = 0; (h = id_table_next(&r->handles, &at)) != NULL;) {
		struct reserve_path moved;

		if (!h->has_name || (!same_path(&h->path, from) && reserve_path_beneath(&h->path, from) == NULL))
			continue;
		found = true;
		h->has_name = to != NULL && reserve_path_move(&moved, &h->path, from, to);
		if (h->has_name)
			h->path = moved;
	}
	pthread_mutex_unlock(&r->names);
	return (found);
}

/* ---- files that the reserve tracks (struct held_file) ---- */

struct held_file *
held_find(struct reserve *r, const struct reserve_path *path)
{
	return (file_at(r, path));
}

bool
held_exists(struct reserve *r, const struct reserve_path *path)
{
	bool exists;

	if (r->file_count == 0)
		return (false);
	pthread_mutex_lock(&r->names);
	exists = file_at(r, path) != NULL;
	pthread_mutex_unlock(&r->names);
	return (exists);
}

struct held_file *
held_use(struct reserve *r, const struct reserve_path *path)
{
	struct held_file *f;

	pthread_mutex_lock(&r->names);
	if ((f = file_at(r, path)) != NULL || (f = file_add(r, path)) != NULL)
		f->users++;
	pthread_mutex_unlock(&r->names);
	return (f);
}

struct held_file *
held_use_handle(struct reserve *r, int number)
{
	const struct reserve_handle *h;
	struct held_file *f = NULL;

	pthread_mutex_lock(&r->names);
	if ((h = handle_of(r, number)) != NULL && (f = h->file) == NULL && h->has_name)
		f = file_add(r, &h->path);
	if (f != NULL)
		f->users++;
	pthread_mutex_unlock(&r->names);
	return (f);
}

void
held_ref(struct reserve *r, struct held_file *f)
{
	pthread_mutex_lock(&r->names);
	f->users++;
	pthread_mutex_unlock(&r->names);
}

void
held_unref(struct reserve *r, struct held_file *f)
{
	int real;

	if (f == NULL)
		return;
	pthread_mutex_lock(&r->names);
	real = file_leave(f);
	pthread_mutex_unlock(&r->names);
	disk_close(r->below, real);
}

void
held_detach_path(struct reserve *r, struct held_file *f)
{
	r->is_table_outdated |= held_is_in_table(f);
	pthread_mutex_lock(&r->names);
	f->has_name = false;
	pthread_mutex_unlock(&r->names);
}

void
held_rename(struct reserve *r, struct held_file *f, const struct reserve_path *path)
{
	r->is_table_outdated |= held_is_in_table(f);
	pthread_mutex_lock(&r->names);
	f->path = *path;
	pthread_mutex_unlock(&r->names);
}

void
held_replace_real(struct reserve *r, struct held_file *f, int handle)
{
	int old;

	pthread_mutex_lock(&r->names);
	old = f->real;
	f->real = handle;
	r->renewals++;
	pthread_mutex_unlock(&r->names);
	disk_close(r->below, old);
}

void
held_sweep(struct reserve *r)
{
	struct held_file *next;

	pthread_mutex_lock(&r->names);
	for (struct held_file *f = TAILQ_FIRST(&r->files); f != NULL; f = next) {
		next = TAILQ_NEXT(f, link);
		if (f->users > 0 || held_is_in_table(f))
			continue;
		TAILQ_REMOVE(&r->files, f, link);
		r->file_count--;
		held_release_pages(r, f, 0);
		free(f->slots);
		free(f);
	}
	pthread_mutex_unlock(&r->names);
}
