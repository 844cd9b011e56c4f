#include "config.h"

#include <stdlib.h>

#include "natsd-front/account/sub_log.h"

#define RECORDS_MAX ((size_t)1 << 30) /* bytes */

struct sub_log *
sub_log_new(struct err *e)
{
	struct sub_log *log = calloc(1, sizeof(*log));

	err_set(e, "no memory");
	if (log == NULL || doorbell_make(&log->bell, e) != 0) {
		free(log);
		return (NULL);
	}
	pthread_mutex_init(&log->lock, NULL);
	log->records = BUF_INIT(RECORDS_MAX);
	return (log);
}

void
sub_log_free(struct sub_log *log)
{
	if (log == NULL)
		return;
	buf_free(&log->records);
	doorbell_close(&log->bell);
	pthread_mutex_destroy(&log->lock);
	free(log);
}

static bool
append(struct sub_log *log, const struct sub *s, int delta)
{
	struct sub_log_record r = { s->account, s->subject_n, s->queue_n,
		(enum interest_source)s->source, delta, (sub_traits(s) & SUB_WITHDRAWN) != 0 };
	size_t text = (size_t)s->subject_n + s->queue_n;
	uint8_t *to;
	bool rung;

	pthread_mutex_lock(&log->lock);
	if ((to = buf_room(&log->records, sizeof(r) + text)) != NULL) {
		memcpy(mempcpy(to, &r, sizeof(r)), sub_subject(s).p, text);
		log->records.len += sizeof(r) + text;
	}
	rung = atomic_exchange(&log->waiting, true);
	pthread_mutex_unlock(&log->lock);
	if (!rung)
		doorbell_ring(&log->bell);
	return (to != NULL);
}

bool
sub_log_add(struct sub_log *log, struct sub *s)
{
	s->announced = log != NULL && append(log, s, 1);
	return (log == NULL || s->announced);
}

void
sub_log_remove(struct sub_log *log, const struct sub *s)
{
	if (s->announced)
		(void)append(log, s, -1);
}

struct buf
sub_log_take(struct sub_log *log)
{
	struct buf records;

	pthread_mutex_lock(&log->lock);
	records = log->records;
	log->records = BUF_INIT(RECORDS_MAX);
	log->waiting = false;
	pthread_mutex_unlock(&log->lock);
	return (records);
}
