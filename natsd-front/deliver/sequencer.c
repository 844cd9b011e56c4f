#include "config.h"

#include "natsd-front/deliver/sequencer.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "natsd-front/base/server_info.h"
#include "natsd-front/deliver/own_msg.h"

/* Other accounts may use half, so that their traces cannot displace system events. */
#define QUEUED_BYTES_MAX ((size_t)256 << 20)

struct queued {
	TAILQ_ENTRY(queued) entry;
	struct account *account;
	atomic_bool complete; /* until then, its submitter is writing the next two */
	struct buf body;      /* empty: there was no memory */
	size_t header_len;
	size_t cost, subject_len;
	char subject[];
};

TAILQ_HEAD(queue, queued);

struct sequencer {
	pthread_mutex_t lock; /* of the next three */
	struct queue waiting;
	size_t bytes;
	uint64_t last_number;
	struct queue noted; /* ROUTE_WORKER only */
	const struct doorbell *bell;
	atomic_bool has_input;
	_Atomic uint64_t dropped;
};

struct sequencer *
sequencer_new(const struct doorbell *bell)
{
	struct sequencer *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return (NULL);
	pthread_mutex_init(&s->lock, NULL);
	TAILQ_INIT(&s->waiting);
	TAILQ_INIT(&s->noted);
	s->last_number = 1;
	s->bell = bell;
	return (s);
}

static void
clear(struct queue *q)
{
	for (struct queued *m = TAILQ_FIRST(q), *next; m != NULL; m = next) {
		next = TAILQ_NEXT(m, entry);
		buf_free(&m->body);
		free(m);
	}
	TAILQ_INIT(q);
}

void
sequencer_free(struct sequencer *s)
{
	if (s == NULL)
		return;
	clear(&s->waiting);
	clear(&s->noted);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

/* No earlier front can have sent more than one message a microsecond. */
void
sequencer_resume(struct sequencer *s, int64_t server_start_wall_ns)
{
	int64_t ns = wall_now().ns - server_start_wall_ns;

	s->last_number += ns > 0 ? (uint64_t)(ns / NS_PER_US) : 0;
}

void
sequencer_continue(struct sequencer *s, uint64_t last)
{
	s->last_number = last;
}

/* ---- any thread ---- */

uint64_t
sequencer_last(struct sequencer *s)
{
	uint64_t last;

	pthread_mutex_lock(&s->lock);
	last = s->last_number;
	pthread_mutex_unlock(&s->lock);
	return (last);
}

/* Its number; 0: there is no room. */
static uint64_t
enqueue(struct sequencer *s, struct queued *m)
{
	size_t limit = m->account->id == ACCOUNT_SYSTEM ? QUEUED_BYTES_MAX : QUEUED_BYTES_MAX / 2;
	uint64_t number = 0;

	pthread_mutex_lock(&s->lock);
	if (s->bytes < limit) {
		TAILQ_INSERT_TAIL(&s->waiting, m, entry);
		s->bytes += m->cost;
		number = ++s->last_number;
	}
	pthread_mutex_unlock(&s->lock);
	return (number);
}

static void
complete(struct queued *m, uint64_t number, struct str json, enum encoding encoding)
{
	struct buf numbered = BUF_INIT(INT32_MAX);

	if (server_info_number(&numbered, json, number) != 0 ||
	    encoding_message(encoding, &m->body, buf_str(&numbered), &m->header_len) != 0)
		buf_free(&m->body);
	buf_free(&numbered);
	m->complete = true;
}

void
sequencer_submit(struct sequencer *s, struct account *a, struct str subject, struct str json,
    enum encoding encoding)
{
	struct queued *m = malloc(sizeof(*m) + subject.n);
	uint64_t number = 0;

	if (m != NULL) {
		*m = (struct queued){ .account = a, .body = BUF_INIT(INT32_MAX),
			.cost = sizeof(*m) + subject.n + json.n, .subject_len = subject.n };
		memcpy(m->subject, subject.p, subject.n);
		number = enqueue(s, m);
	}
	if (number != 0) {
		complete(m, number, json, encoding);
	} else {
		free(m);
		s->dropped++;
	}
	if (!atomic_exchange(&s->has_input, true))
		doorbell_ring(s->bell);
}

/* ---- ROUTE_WORKER ---- */

bool
sequencer_has_input(const struct worker *w)
{
	return (w->index == ROUTE_WORKER && w->shared->sequencer->has_input);
}

static void
note_complete(struct sequencer *s, bool skip_incomplete)
{
	s->has_input = false;
	pthread_mutex_lock(&s->lock);
	for (struct queued *m = TAILQ_FIRST(&s->waiting), *next; m != NULL; m = next) {
		next = TAILQ_NEXT(m, entry);
		if (m->complete) {
			s->bytes -= m->cost;
			TAILQ_REMOVE(&s->waiting, m, entry);
			TAILQ_INSERT_TAIL(&s->noted, m, entry);
		} else if (!skip_incomplete) {
			break;
		}
	}
	pthread_mutex_unlock(&s->lock);
}

void
sequencer_note_input(struct worker *w)
{
	if (!sequencer_has_input(w))
		return;
	note_complete(w->shared->sequencer, false);
	w->stats.dropped += atomic_exchange(&w->shared->sequencer->dropped, 0);
}

void
sequencer_publish(struct worker *w)
{
	struct queue *noted = &w->shared->sequencer->noted;
	const struct queued *m;

	if (w->index != ROUTE_WORKER || TAILQ_EMPTY(noted))
		return;
	TAILQ_FOREACH(m, noted, entry) {
		if (m->body.len == 0)
			w->stats.dropped++;
		else
			own_msg_publish(w, m->account, (struct str){ m->subject, m->subject_len },
			    &m->body, m->header_len);
	}
	clear(noted);
	w->worked = true;
}

void
sequencer_flush(struct worker *w)
{
	if (w->index == ROUTE_WORKER)
		note_complete(w->shared->sequencer, true);
	sequencer_publish(w);
}
