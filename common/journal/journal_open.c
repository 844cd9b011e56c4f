/*
 * Opening and closing a journal.
 */
#include "config.h"

#include <stdlib.h>
#include <sys/random.h>

#include "common/journal/journal_priv.h"

static bool
options_good(const struct journal_options *o)
{
	return (o->first_bytes % JOURNAL_SEGMENT_MIN == 0 && o->segment_bytes >= JOURNAL_SEGMENT_MIN &&
	    o->segment_bytes <= JOURNAL_SEGMENT_MAX && o->commit_bytes <= JOURNAL_SEGMENT_MAX &&
	    o->segment_bytes % JOURNAL_SECTOR == 0 && o->segments >= JOURNAL_SEGMENTS_MIN &&
	    o->segments <= JOURNAL_SEGMENTS_MAX);
}

/* The segment size to start with: that of the largest free segment, so that the first commit need
 * not wait for a new one. */
static uint32_t
size_found(const struct journal *j)
{
	uint64_t largest = 0;

	for (unsigned i = 0; i < j->segment_count; i++)
		if (j->segments[i].state == SEGMENT_FREE && j->segments[i].bytes > largest)
			largest = j->segments[i].bytes;
	return (segment_size_for(j, largest));
}

/* Whether the disk has no room for another segment.  The journal then keeps all its files, since it
 * could not create them again. */
static bool
disk_is_full(const struct journal *j)
{
	uint64_t room;

	return (disk_space(j->disk, j->dir, &room) == 0 && room < segment_size_for(j, 0));
}

static uint64_t
random_nonzero(void)
{
	uint64_t n = 0;

	while (n == 0)
		if (getrandom(&n, sizeof(n), 0) != sizeof(n))
			n = 0;
	return (n);
}

/*
 * A power cut may keep the commits of a new segment and lose its header.  Its serial is then unknown, and a segment that got
 * it again would bring those commits back.  So each opening skips a random number of serials.
 */
static void
choose_numbers(struct journal *j)
{
	if (j->id == 0)
		j->id = random_nonzero();
	j->serial += (uint32_t)random_nonzero();
}

struct journal *
journal_open(struct disk *disk, int dir, const struct journal_options *options,
    const struct journal_replay *replay, struct err *err)
{
	struct journal_tail tail;
	struct journal *j;

	if (!options_good(options)) {
		err_set(err, "journal: options out of range");
		return (NULL);
	}
	j = calloc(1, sizeof(*j));
	if (j == NULL) {
		err_set(err, "journal: out of memory");
		return (NULL);
	}
	j->disk = disk;
	j->dir = dir;
	j->options = *options;
	if (options->commit_bytes < options->segment_bytes)
		j->options.commit_bytes = options->segment_bytes;
	j->id = options->id;
	if (options->keys != NULL)
		j->coding.keys = *options->keys;
	j->options.keys = NULL;
	j->bell = DOORBELL_NONE;
	pthread_mutex_init(&j->error_lock, NULL);
	j->witness = -1;
	if ((options->witnessed && witness_read(j, err) != 0) || journal_scan(j, replay, &tail, err) != 0) {
		journal_free(j);
		return (NULL);
	}
	if (!options->read_only)
		choose_numbers(j);
	j->no_room = disk_is_full(j);
	j->size = j->no_room ? segment_size_for(j, 0) : size_found(j);
	if (j->no_room && tail.segment != NULL)
		segment_continue(j, &tail);
	segment_count_free(j);
	return (j);
}

void
journal_settle(struct journal *j)
{
	journal_thread_stop(j);
	atomic_store(&j->mark, true);
	(void)journal_run(j);
}

static void
writer_free(struct journal_writer *w)
{
	for (unsigned i = 0; i < JOURNAL_STAGES; i++)
		free(w->stages[i].data);
	free(w);
}

void
journal_free(struct journal *j)
{
	struct journal_writer *w, *next;

	if (j == NULL)
		return;
	journal_thread_stop(j);
	for (w = j->writers; w != NULL; w = next) {
		next = w->next;
		writer_free(w);
	}
	for (unsigned i = 0; i < j->segment_count; i++)
		if (j->segments[i].state != SEGMENT_NONE)
			disk_close(j->disk, j->segments[i].handle);
	disk_close(j->disk, j->witness);
	free(j->repair);
	free(j->segments);
	journal_coding_free(&j->coding);
	pthread_mutex_destroy(&j->error_lock);
	free(j);
}
