/* The log's queue, in front of a file that blocks while the test holds a lock. */
#include "config.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "natsd-supervisor/log/logqueue.h"
#include "tests/unit/unit.h"

#define LINE_BYTES 10000u
#define LINES (2 * LOGQUEUE_BYTES / LINE_BYTES)

struct logfile {
	pthread_mutex_t disk;
	uint64_t next; /* number of the line that must come, or be reported as missing */
	uint64_t missed, reopened;
	char path[16];
	bool closed;
};

void
logfile_write(struct logfile *l, enum log_level level, int64_t wall_ns, struct str text)
{
	(void)level;
	pthread_mutex_lock(&l->disk);
	if ((uint64_t)wall_ns != l->next++ || text.n != LINE_BYTES)
		abort();
	pthread_mutex_unlock(&l->disk);
}

void
logfile_missed(struct logfile *l, uint64_t lines)
{
	l->next += lines;
	l->missed += lines;
}

int
logfile_reopen(struct logfile *l, struct err *e)
{
	(void)e;
	l->reopened++;
	return (0);
}

int
logfile_reconfigure(struct logfile *l, const struct logfile_options *o, struct err *e)
{
	(void)e;
	snprintf(l->path, sizeof(l->path), "%s%s", o->path, o->syslog == NULL ? "" : " and syslog");
	return (0);
}

uint64_t
logfile_dropped(const struct logfile *l)
{
	(void)l;
	return (0);
}

void
logfile_close(struct logfile *l)
{
	l->closed = true;
}

/* With and without commands behind the dropped lines. */
START_TEST(a_blocked_file_costs_lines_and_no_time)
{
	static const char text[LINE_BYTES];
	struct logfile file = { .disk = PTHREAD_MUTEX_INITIALIZER };
	struct logqueue *q = logqueue_new(&file, NULL);
	uint64_t dropped;

	ck_assert_ptr_nonnull(q);
	pthread_mutex_lock(&file.disk);
	for (size_t n = 0; n < LINES; n++)
		logqueue_write(q, LOG_LVL_INFO, (int64_t)n, (struct str){ text, sizeof(text) });
	for (int n = 0; n < 100 * _i; n++)
		logqueue_reopen(q);
	if (_i > 0)
		logqueue_reconfigure(q, &(struct logfile_options){ .path = "new" });
	dropped = logqueue_dropped(q);
	ck_assert(dropped >= LINES / 2 - 2 && dropped < LINES * 2 / 3);
	ck_assert(!logqueue_passed(q, logqueue_end(q)));
	pthread_mutex_unlock(&file.disk);
	ck_assert(logqueue_close(q) && file.closed);
	ck_assert_uint_eq(file.next, LINES);
	ck_assert_uint_eq(file.missed, dropped);
	ck_assert_uint_eq(file.reopened, (unsigned)_i);
	ck_assert_str_eq(file.path, _i > 0 ? "new" : "");
}
END_TEST

START_TEST(a_trace_leaves_room_for_an_error)
{
	static const char text[LINE_BYTES];
	struct logfile file = { .disk = PTHREAD_MUTEX_INITIALIZER };
	struct logqueue *q = logqueue_new(&file, NULL);
	uint64_t dropped;

	ck_assert_ptr_nonnull(q);
	pthread_mutex_lock(&file.disk);
	for (size_t n = 0; n < LINES; n++)
		logqueue_write(q, LOG_LVL_TRACE, (int64_t)n, (struct str){ text, sizeof(text) });
	dropped = logqueue_dropped(q);
	for (size_t n = LINES; n < LINES + 10; n++)
		logqueue_write(q, LOG_LVL_ERROR, (int64_t)n, (struct str){ text, sizeof(text) });
	ck_assert(dropped > 0 && logqueue_dropped(q) == dropped);
	pthread_mutex_unlock(&file.disk);
	ck_assert(logqueue_close(q));
}
END_TEST

UNIT_MAIN("logqueue", tcase_add_loop_test(tc, a_blocked_file_costs_lines_and_no_time, 0, 2);
    tcase_add_test(tc, a_trace_leaves_room_for_an_error);)
