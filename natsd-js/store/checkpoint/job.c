#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/store/checkpoint/checkpoint.h"

void *
job_new(const struct stream *s, size_t bytes)
{
	struct job *j = calloc(1, bytes);

	if (j != NULL)
		*j = (struct job){ .uid = s->uid, .make_folder = !stream_has_folder(s), .folder = -1 };
	return (j);
}

void
job_free(struct store *store, struct job *j)
{
	blocks_job_free(store, &j->blocks);
	free(j);
}

struct job_group *
job_group_new(struct store *store, struct errand errand)
{
	struct job_group *g = malloc(sizeof(*g));

	if (g != NULL)
		*g = (struct job_group){ .errand = errand, .at = &store->checkpoint->place };
	return (g);
}

void
job_group_append(struct job_group *g, struct job *j)
{
	struct job **end = &g->jobs;

	while (*end != NULL)
		end = &(*end)->next;
	*end = j;
	g->count++;
}

struct errand *
job_group_errand(struct job_group *g)
{
	if (g != NULL && g->count > 0)
		return (&g->errand);
	free(g);
	return (NULL);
}

void
job_group_free(struct store *store, struct job_group *g)
{
	for (struct job *j = g->jobs, *next; j != NULL; j = next) {
		next = j->next;
		job_free(store, j);
	}
	free(g);
}

void
job_fail(struct job *j, const struct err *err)
{
	if (!j->failed)
		j->err = *err;
	j->failed = true;
}

/* ---- on the thread ---- */

/* The state file of an earlier try names files that this job replaces, so no opening may find it.  The journal has it all. */
static int
stale_state_remove(const struct job_place *at, const char *name, struct err *err)
{
	int folder = disk_open(at->disk, at->streams, name, DISK_DIR), result = 0;

	if (folder < 0)
		return (err_sys(err, "open folder %s", name));
	if ((disk_unlink(at->disk, folder, "state") != 0 && errno != ENOENT) || disk_sync(at->disk, folder) != 0)
		result = err_sys(err, "remove the old state of %s", name);
	disk_close(at->disk, folder);
	return (result);
}

static int
folder_make(const struct job_place *at, const struct job *j, struct err *err)
{
	char name[20];

	snprintf(name, sizeof(name), "%016" PRIx64, j->uid);
	if (disk_mkdir(at->disk, at->streams, name) == 0)
		return (0);
	return (errno == EEXIST ? stale_state_remove(at, name, err) : err_sys(err, "make folder %s", name));
}

void
job_group_open(struct job_group *g)
{
	const struct job_place *at = g->at;
	bool made = false, bad = false;
	struct err err;

	for (struct job *j = g->jobs; j != NULL; j = j->next) {
		if (j->failed || !j->make_folder)
			continue;
		made = true;
		if (folder_make(at, j, &err) != 0)
			job_fail(j, &err);
	}
	if (made && disk_sync(at->disk, at->streams) != 0) {
		err_sys(&err, "sync the folder of streams");
		bad = true;
	}
	for (struct job *j = g->jobs; j != NULL; j = j->next) {
		if (bad && j->make_folder)
			job_fail(j, &err);
		if (!j->failed)
			j->folder = store_folder_open(at->store, j->uid, &j->err);
		j->failed = j->folder < 0;
	}
}

void
job_group_close(struct job_group *g)
{
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		if (j->failed && j->folder >= 0 && is_no_space(&j->err))
			job_blocks_make_room(g->at->disk, j->folder, &j->blocks);
	for (struct job *j = g->jobs; j != NULL; j = j->next)
		disk_close(g->at->disk, j->folder);
}
