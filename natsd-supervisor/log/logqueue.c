#include "config.h"

#include "natsd-supervisor/log/logqueue.h"

#include <sys/queue.h>

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include "common/base/mono.h"
#include "natsd-supervisor/chore/chore.h"

enum entry_kind { ENTRY_LINE, ENTRY_REOPEN, ENTRY_RECONFIGURE };

struct entry {
	STAILQ_ENTRY(entry) link;
	enum entry_kind kind;
	uint64_t missed; /* lines that were dropped just before it */
	union {
		struct {
			enum log_level level;
			int64_t wall_ns;
		};
		struct logfile_options options; /* its strings are in `text` */
	};
	size_t n; /* of text, with its terminator */
	char text[];
};

struct logqueue {
	struct logfile *file; /* the writer's */
	pthread_t writer;
	pthread_mutex_t lock; /* of all below; never held during I/O */
	pthread_cond_t filled;
	STAILQ_HEAD(, entry) entries;
	size_t bytes;
	uint64_t added, passed; /* entries */
	uint64_t missed;	/* lines that were dropped since the last entry */
	uint64_t refused, failed; /* all lines that the queue, and the file, did not take */
	bool ends_with_reopen, closing;
};

/* ---- the writer ---- */

static void
execute(struct logfile *file, const struct entry *entry)
{
	struct err e;

	switch (entry->kind) {
	case ENTRY_LINE:
		logfile_write(file, entry->level, entry->wall_ns,
		    (struct str){ entry->text, entry->n - 1 });
		break;
	case ENTRY_REOPEN:
		if (logfile_reopen(file, &e) != 0)
			log_error("File log not re-opened: %s", e.text);
		break;
	case ENTRY_RECONFIGURE:
		if (logfile_reconfigure(file, &entry->options, &e) != 0)
			log_error("the log stays where it is: %s", e.text);
		break;
	}
}

/* The first entry or, if there is none, only the number of dropped lines.  Has the lock. */
static void
write_next(struct logqueue *q)
{
	struct entry *entry = STAILQ_FIRST(&q->entries);
	uint64_t missed = entry != NULL ? entry->missed : q->missed;

	if (entry == NULL) {
		q->missed = 0;
	} else {
		STAILQ_REMOVE_HEAD(&q->entries, link);
		q->bytes -= sizeof(*entry) + entry->n;
	}
	pthread_mutex_unlock(&q->lock);
	if (missed > 0)
		logfile_missed(q->file, missed);
	if (entry != NULL)
		execute(q->file, entry);
	pthread_mutex_lock(&q->lock);
	q->passed += entry != NULL;
	q->failed = logfile_dropped(q->file);
	free(entry);
}

static void *
run_writer(void *arg)
{
	struct logqueue *q = arg;

	pthread_mutex_lock(&q->lock);
	for (;;) {
		if (!STAILQ_EMPTY(&q->entries) || q->missed > 0)
			write_next(q);
		else if (q->closing)
			break;
		else
			pthread_cond_wait(&q->filled, &q->lock);
	}
	pthread_mutex_unlock(&q->lock);
	return (NULL);
}

/* ---- adding ---- */

static struct entry *
entry_new(enum entry_kind kind, size_t n)
{
	struct entry *entry = malloc(sizeof(*entry) + n);

	if (entry != NULL)
		*entry = (struct entry){ .kind = kind, .n = n };
	return (entry);
}

/* Commands and fatal lines are few, and pass the bound. */
static bool
admits(const struct logqueue *q, const struct entry *entry)
{
	if (entry->kind == ENTRY_REOPEN)
		return (!q->ends_with_reopen || STAILQ_EMPTY(&q->entries));
	if (entry->kind == ENTRY_RECONFIGURE)
		return (true);
	if (entry->level <= LOG_LVL_DEBUG) /* a trace must leave room for the report of a crash */
		return (q->bytes + entry->n <= LOGQUEUE_BYTES / 4 * 3);
	return (q->bytes + entry->n <= LOGQUEUE_BYTES * (entry->level == LOG_LVL_FATAL ? 2 : 1));
}

/* Takes the entry over; NULL stands for a line for which there was no memory. */
static void
add(struct logqueue *q, struct entry *entry)
{
	pthread_mutex_lock(&q->lock);
	if (entry != NULL && admits(q, entry)) {
		entry->missed = q->missed;
		q->missed = 0;
		q->bytes += sizeof(*entry) + entry->n;
		q->added++;
		q->ends_with_reopen = entry->kind == ENTRY_REOPEN;
		STAILQ_INSERT_TAIL(&q->entries, entry, link);
		entry = NULL;
	} else if (entry == NULL || entry->kind == ENTRY_LINE) {
		q->missed++;
		q->refused++;
	}
	pthread_mutex_unlock(&q->lock);
	pthread_cond_signal(&q->filled);
	free(entry);
}

void
logqueue_write(struct logqueue *q, enum log_level level, int64_t wall_ns, struct str text)
{
	struct entry *entry = entry_new(ENTRY_LINE, text.n + 1);

	if (entry != NULL) {
		entry->level = level;
		entry->wall_ns = wall_ns;
		str_terminate(entry->text, text.n + 1, text);
	}
	add(q, entry);
}

void
logqueue_reopen(struct logqueue *q)
{
	struct entry *entry = entry_new(ENTRY_REOPEN, 0);

	if (entry == NULL)
		log_error("File log not re-opened: out of memory");
	else
		add(q, entry);
}

void
logqueue_reconfigure(struct logqueue *q, const struct logfile_options *o)
{
	struct str path = str_of(o->path), syslog = str_of(o->syslog);
	struct entry *entry = entry_new(ENTRY_RECONFIGURE, path.n + syslog.n + 2);

	if (entry == NULL) {
		log_error("the log stays where it is: out of memory");
		return;
	}
	str_terminate(entry->text, path.n + 1, path);
	str_terminate(entry->text + path.n + 1, syslog.n + 1, syslog);
	entry->options = *o;
	entry->options.path = entry->text;
	entry->options.syslog = o->syslog == NULL ? NULL : entry->text + path.n + 1;
	add(q, entry);
}

/* ---- progress ---- */

uint64_t
logqueue_end(struct logqueue *q)
{
	uint64_t end;

	pthread_mutex_lock(&q->lock);
	end = q->added;
	pthread_mutex_unlock(&q->lock);
	return (end);
}

bool
logqueue_passed(struct logqueue *q, uint64_t position)
{
	bool passed;

	pthread_mutex_lock(&q->lock);
	passed = q->passed >= position;
	pthread_mutex_unlock(&q->lock);
	return (passed);
}

bool
logqueue_flush(struct logqueue *q)
{
	struct mono deadline = mono_add_ms(mono_now(), LOGQUEUE_FLUSH_MS);
	uint64_t end = logqueue_end(q);

	while (!logqueue_passed(q, end)) {
		if (!mono_before(mono_now(), deadline))
			return (false);
		(void)poll(NULL, 0, 1);
	}
	return (true);
}

uint64_t
logqueue_dropped(struct logqueue *q)
{
	uint64_t lines;

	pthread_mutex_lock(&q->lock);
	lines = q->refused + q->failed;
	pthread_mutex_unlock(&q->lock);
	return (lines);
}

/* ---- begin and end ---- */

static void
logqueue_free(struct logqueue *q)
{
	pthread_cond_destroy(&q->filled);
	pthread_mutex_destroy(&q->lock);
	free(q);
}

struct logqueue *
logqueue_new(struct logfile *file, struct err *e)
{
	struct logqueue *q = calloc(1, sizeof(*q));

	if (q == NULL) {
		err_set(e, "log: no memory");
		return (NULL);
	}
	q->file = file;
	STAILQ_INIT(&q->entries);
	pthread_mutex_init(&q->lock, NULL);
	pthread_cond_init(&q->filled, NULL);
	if ((errno = chore_thread(&q->writer, run_writer, q)) == 0)
		return (q);
	err_sys(e, "thread for the log");
	logqueue_free(q);
	return (NULL);
}

bool
logqueue_close(struct logqueue *q)
{
	if (!logqueue_flush(q))
		return (false);
	pthread_mutex_lock(&q->lock);
	q->closing = true;
	pthread_mutex_unlock(&q->lock);
	pthread_cond_signal(&q->filled);
	pthread_join(q->writer, NULL);
	logfile_close(q->file);
	logqueue_free(q);
	return (true);
}
