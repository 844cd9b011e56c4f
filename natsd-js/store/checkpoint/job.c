#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

#define JOB_STEPS 100u /* for the calls of the disk that any stream needs */

struct jobs {
	struct job_place place;
	struct doorbell bell;
	struct job *unfinished; /* without a thread: the list in work */
	pthread_mutex_t lock; /* of all below */
	pthread_cond_t more;
	struct job *waiting, **waiting_end;
	struct job *done, **done_end;
	bool stop, running;
	pthread_t thread;
};

struct job *
job_new(uint64_t uid)
{
	struct job *j = calloc(1, sizeof(*j));

	if (j == NULL)
		return (NULL);
	j->uid = uid;
	j->state = BUF_INIT((size_t)1 << 30);
	j->sums.batch = j->ids.bytes = j->state;
	return (j);
}

void
job_free(struct job *j)
{
	if (j == NULL)
		return;
	blocks_job_free(NULL, &j->blocks);
	if (j->errand != NULL)
		j->errand->end(j->errand, NULL);
	small_release(j->hold);
	free(j->remove);
	free(j->keep);
	buf_free(&j->state);
	buf_free(&j->sums.batch);
	buf_free(&j->ids.bytes);
	buf_free(&j->catalogue.entries);
	free(j);
}

/* ---- the store itself ---- */

struct names {
	char (*list)[DISK_NAME_MAX + 1];
	size_t count, room;
};

static bool
name_found(void *arg, const char *name, bool is_dir)
{
	struct names *n = arg;

	if (is_dir || strlen(name) > DISK_NAME_MAX)
		return (true);
	if (ARRAY_RESERVE(n->list, n->room, n->count + 1) != 0)
		return (false);
	snprintf(n->list[n->count++], sizeof(*n->list), "%s", name);
	return (true);
}

/* The state goes first: a folder without it is no stream, whatever happens next. */
static int
folder_remove(const struct job_place *at, uint64_t uid, struct err *err)
{
	struct names names = { .count = 0 };
	struct disk *disk = at->disk;
	char name[20];
	int folder, result = 0;

	snprintf(name, sizeof(name), "%016" PRIx64, uid);
	folder = disk_open(disk, at->streams, name, DISK_DIR);
	if (folder < 0)
		return (errno == ENOENT ? 0 : err_sys(err, "open folder %s", name));
	if (disk_unlink(disk, folder, "state") != 0 && errno != ENOENT)
		result = err_sys(err, "remove the state of %s", name);
	if (result == 0 && disk_sync(disk, folder) != 0)
		result = err_sys(err, "sync folder %s", name);
	if (result == 0 && disk_list(disk, folder, name_found, &names) != 0)
		result = err_sys(err, "list folder %s", name);
	for (size_t i = 0; i < names.count && result == 0; i++)
		if (disk_unlink(disk, folder, names.list[i]) != 0)
			result = err_sys(err, "remove %s", names.list[i]);
	free(names.list);
	disk_close(disk, folder);
	if (result == 0 && disk_rmdir(disk, at->streams, name) != 0)
		result = err_sys(err, "remove folder %s", name);
	return (result);
}

static int
folders_remove(const struct job_place *at, struct job *j, struct err *err)
{
	for (uint32_t i = 0; i < j->remove_count; i++) {
		while (at->sums != NULL && sums_remove(at->sums, j->remove[i]) == SUMS_OK)
			;
		if (folder_remove(at, j->remove[i], err) != 0)
			return (-1);
	}
	/* The next catalogue does not name them any more. */
	if (j->remove_count > 0 && disk_sync(at->disk, at->streams) != 0)
		return (err_sys(err, "sync the folder of streams"));
	return (0);
}

/* On a full disk the blocks of a deleted stream go before the catalogue says so.  The journal has the deletion. */
static void
blocks_remove(const struct job_place *at, uint64_t uid)
{
	struct names names = { .count = 0 };
	char name[20];
	int folder;

	snprintf(name, sizeof(name), "%016" PRIx64, uid);
	folder = disk_open(at->disk, at->streams, name, DISK_DIR);
	if (folder >= 0)
		(void)disk_list(at->disk, folder, name_found, &names);
	for (size_t i = 0; i < names.count; i++)
		if (strstr(names.list[i], ".blk") != NULL)
			(void)disk_unlink(at->disk, folder, names.list[i]);
	free(names.list);
	disk_close(at->disk, folder);
}

/* The folder of what is kept is of all owners. */
static int
keep_do(const struct job_place *at, struct job *j)
{
	struct store_shared *shared = j->store->shared;
	int result = 0;

	if (j->keep_count == 0 && !j->keep_drop)
		return (0);
	pthread_mutex_lock(&shared->lock);
	if (j->keep_count > 0)
		result = keep_write(at, j, &j->err);
	else if (keep_ends(j->store)) /* still */
		result = keep_drop(at, &j->err);
	else
		result = 1;
	if (result == 0)
		keep_did(j);
	pthread_mutex_unlock(&shared->lock);
	return (result < 0 ? -1 : 0);
}

/* The catalogue that says that they are deleted goes first: then it does not matter to the journal when
 * their folders go. */
static int
store_do(const struct job_place *at, struct job *j)
{
	struct err err;

	if (j->space != SPACE_NOTHING)
		return (space_do(at, j, &j->err));
	if (j->with_mark && mark_write(j->store, j->mark, j->keep_upto, &j->err) != 0)
		return (-1);
	if (at->sums != NULL)
		sums_good(at->sums);
	if (!j->with_catalogue)
		return (0);
	if (catalogue_write(j->store, &j->catalogue, &j->err) != 0 || keep_do(at, j) != 0)
		return (-1);
	j->remove_failed = folders_remove(at, j, &err) != 0;
	return (0);
}

/* false: call again; never outside a turn. */
static bool
jobs_do(struct jobs *js, struct job *list)
{
	if (list->uid != 0)
		return (job_streams_do(&js->place, list));
	if (list->errand != NULL)
		return (list->errand->run(list->errand));
	list->failed = store_do(&js->place, list) != 0;
	for (uint32_t i = 0; list->failed && job_lacks_space(list) && i < list->remove_count; i++)
		blocks_remove(&js->place, list->remove[i]);
	return (true);
}

/* ---- the two sides ---- */

struct jobs *
jobs_new(const struct job_place *place)
{
	struct jobs *js = calloc(1, sizeof(*js));

	if (js == NULL)
		return (NULL);
	js->place = *place;
	js->bell = DOORBELL_NONE;
	js->waiting_end = &js->waiting;
	js->done_end = &js->done;
	pthread_mutex_init(&js->lock, NULL);
	pthread_cond_init(&js->more, NULL);
	return (js);
}

/* The next ones to be done, taken out; NULL: none.  That of the store is done by itself, last. */
static struct job *
next_take(struct jobs *js)
{
	struct job *first = js->waiting, *last = first;

	if (first == NULL)
		return (NULL);
	for (unsigned n = 1; n < JOB_STREAMS && last->next != NULL && last->next->uid != 0 &&
	    first->uid != 0; n++)
		last = last->next;
	js->waiting = last->next;
	if (js->waiting == NULL)
		js->waiting_end = &js->waiting;
	last->next = NULL;
	return (first);
}

static void
done_put(struct jobs *js, struct job *list)
{
	*js->done_end = list;
	while (*js->done_end != NULL)
		js->done_end = &(*js->done_end)->next;
}

static void *
run(void *arg)
{
	struct jobs *js = arg;
	struct job *j;

	pthread_mutex_lock(&js->lock);
	while (!js->stop) {
		j = next_take(js);
		if (j == NULL) {
			pthread_cond_wait(&js->more, &js->lock);
			continue;
		}
		pthread_mutex_unlock(&js->lock);
		(void)jobs_do(js, j);
		pthread_mutex_lock(&js->lock);
		done_put(js, j);
		if (js->waiting == NULL)
			doorbell_ring(&js->bell);
	}
	pthread_mutex_unlock(&js->lock);
	return (NULL);
}

int
jobs_start(struct jobs *js, const struct doorbell *bell, struct err *err)
{
	int error;

	js->bell = *bell;
	error = pthread_create(&js->thread, NULL, run, js);
	if (error != 0) {
		errno = error;
		return (err_sys(err, "start the checkpoint's thread"));
	}
	js->running = true;
	return (0);
}

static void
list_free(struct job *j)
{
	struct job *next;

	for (; j != NULL; j = next) {
		next = j->next;
		job_free(j);
	}
}

void
jobs_free(struct jobs *js)
{
	if (js == NULL)
		return;
	if (js->running) {
		pthread_mutex_lock(&js->lock);
		js->stop = true;
		pthread_cond_signal(&js->more);
		pthread_mutex_unlock(&js->lock);
		pthread_join(js->thread, NULL);
	}
	if (js->unfinished != NULL)
		STEPS_UNIT((void)jobs_do(js, js->unfinished));
	list_free(js->unfinished);
	list_free(js->waiting);
	list_free(js->done);
	pthread_cond_destroy(&js->more);
	pthread_mutex_destroy(&js->lock);
	free(js);
}

void
jobs_put(struct jobs *js, struct job *list)
{
	pthread_mutex_lock(&js->lock);
	*js->waiting_end = list;
	while (*js->waiting_end != NULL)
		js->waiting_end = &(*js->waiting_end)->next;
	pthread_cond_signal(&js->more);
	pthread_mutex_unlock(&js->lock);
}

struct job *
jobs_take(struct jobs *js)
{
	struct job *list;

	pthread_mutex_lock(&js->lock);
	list = js->done;
	js->done = NULL;
	js->done_end = &js->done;
	pthread_mutex_unlock(&js->lock);
	return (list);
}

void
jobs_run(struct jobs *js)
{
	assert(!js->running);
	while (js->unfinished != NULL || (js->unfinished = next_take(js)) != NULL) {
		uint64_t count = 0;

		if (!jobs_do(js, js->unfinished))
			return;
		for (const struct job *j = js->unfinished; j != NULL; j = j->next)
			count++;
		done_put(js, js->unfinished);
		js->unfinished = NULL;
		if (js->waiting == NULL || js->waiting->uid == 0)
			continue;
		steps_take(count * JOB_STEPS);
		if (steps_spent())
			return;
	}
}
