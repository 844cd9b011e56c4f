#include "config.h"

#include <stdlib.h>

#include "common/base/id_table.h"
#include "common/crypto/name_hash.h"
#include "common/subject/filter_tree.h"
#include "common/subject/subject.h"
#include "natsd-front/conn/parser.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/import/replies.h"

#define PREFIX "_R_."
#define DIGITS 6
#define ID_AT (REPLY_SUBJECT_MAX - DIGITS)
#define BASE 62u
#define HALF_IDS (BASE * BASE * BASE)

struct mapping {
	struct reply reply; /* first */
	uint64_t id;
	size_t bytes;
	_Atomic unsigned holders; /* the table, and each claim */
	/* Under the lock of its table: */
	struct wheel_timer timer;
	struct mono deadline;
	struct filter_entry *indexed;
	bool ended;
	struct mapping *next_ended;
	char text[]; /* reply.original */
};

struct replies {
	pthread_mutex_t lock;
	struct id_table by_id;
	struct filter_tree by_original;
	_Atomic size_t nindexed;
	size_t bytes;
	struct wheel *timers; /* NULL until the first request */
};

/* Mappings that end under the lock, to be reported when it is given up. */
struct sweep {
	struct worker *w;
	struct replies *table;
	const struct account *requester;
	struct mapping *abandoned, *late;
};

struct replies *
replies_new(unsigned nworkers)
{
	struct replies *tables = calloc(nworkers, sizeof(*tables));

	for (unsigned i = 0; tables != NULL && i < nworkers; i++)
		pthread_mutex_init(&tables[i].lock, NULL);
	return (tables);
}

static void
drop(struct mapping *m)
{
	if (atomic_fetch_sub(&m->holders, 1) != 1)
		return;
	free(m->reply.sample);
	free(m);
}

void
replies_free(struct replies *tables, unsigned nworkers)
{
	struct mapping *m;

	for (unsigned i = 0; tables != NULL && i < nworkers; i++) {
		for (size_t at = 0; (m = id_table_next(&tables[i].by_id, &at)) != NULL;) {
			filter_tree_remove(&tables[i].by_original, &m->indexed);
			drop(m);
		}
		id_table_free(&tables[i].by_id);
		wheel_free(tables[i].timers);
		pthread_mutex_destroy(&tables[i].lock);
	}
	free(tables);
}

/* ---- subjects ---- */

static void
put_digits(char *out, uint64_t n)
{
	for (unsigned i = 0; i < DIGITS; i++, n /= BASE)
		out[i] = NAME_HASH_DIGITS[n % BASE];
}

struct str
replies_filter(const struct shared *sh, const struct account *a, char out[REPLY_SUBJECT_MAX])
{
	memcpy(out, PREFIX, sizeof(PREFIX));
	put_digits(out + strlen(PREFIX), sh->natsd_life + a->id);
	out[ID_AT - 1] = '.';
	out[ID_AT] = '>';
	return ((struct str){ out, ID_AT + 1 });
}

/* Any subject gives some number: find() compares the text. */
static uint64_t
id_of(struct str subject)
{
	uint64_t id = 0;

	for (size_t i = REPLY_SUBJECT_MAX; subject.n >= REPLY_SUBJECT_MAX && i > ID_AT; i--) {
		unsigned c = (unsigned char)subject.p[i - 1];

		id = id * BASE + (c >= 'a' ? c - 'a' + 36 : c >= 'A' ? c - 'A' + 10 : c - '0');
	}
	return (id);
}

static struct str
subject_of(const struct mapping *m)
{
	return ((struct str){ m->reply.subject, REPLY_SUBJECT_MAX });
}

/* ---- one table, under its lock ---- */

static struct replies *
lock_table(const struct worker *w, uint64_t id)
{
	struct replies *t = &w->shared->replies[id % w->shared->nworkers];

	pthread_mutex_lock(&t->lock);
	return (t);
}

static struct mapping *
find(const struct replies *t, const struct account *a, uint64_t id, struct str subject)
{
	struct mapping *m = id_table_get(&t->by_id, id);

	if (msg_is_tracked_reply(subject))
		subject.n = REPLY_SUBJECT_MAX;
	return (m != NULL && m->reply.responder == a && str_eq(subject_of(m), subject) ? m : NULL);
}

static uint64_t
unused_id(struct worker *w, const struct replies *t)
{
	uint64_t id;

	do {
		id = (uint64_t)worker_random(w, HALF_IDS - 1) * (uint64_t)HALF_IDS + worker_random(w, HALF_IDS);
		id += w->index - id % w->shared->nworkers;
	} while (id_table_get(&t->by_id, id) != NULL);
	return (id);
}

static bool
insert(struct worker *w, struct replies *t, struct mapping *m)
{
	if (t->bytes + m->bytes > REPLIES_BYTES_MAX ||
	    (t->timers == NULL && (t->timers = wheel_new(w->now)) == NULL))
		return (false);
	if (id_table_put(&t->by_id, m->id, m) != 0)
		return (false);
	(void)replies_filter(w->shared, m->reply.responder, m->reply.subject);
	put_digits(m->reply.subject + ID_AT, m->id);
	wheel_set(t->timers, &m->timer, mono_add_ms(w->now, WHEEL_TICK_MS));
	t->bytes += m->bytes;
	m->reply.responder->responses++;
	return (true);
}

/* The table's share goes to the caller. */
static void
take_out(struct replies *t, struct mapping *m)
{
	m->ended = true;
	id_table_remove(&t->by_id, m->id);
	wheel_stop(t->timers, &m->timer);
	if (m->indexed != NULL) {
		filter_tree_remove(&t->by_original, &m->indexed);
		t->nindexed--;
	}
	t->bytes -= m->bytes;
	m->reply.responder->responses--;
}

/* In a chain of imports the requester is another mapping, which the same worker made. */
static bool
is_awaited(const struct sweep *s, const struct reply *r)
{
	char ours[REPLY_SUBJECT_MAX];

	(void)replies_filter(s->w->shared, r->requester, ours);
	if (str_starts(r->original, (struct str){ ours, ID_AT }))
		return (find(s->table, r->requester, id_of(r->original), r->original) != NULL);
	return (trie_has(r->requester->trie, r->original));
}

/* ---- requests and responses ---- */

/* inherited: its id and deadline; NULL for a new request. */
static int
add(struct worker *w, struct reply *r, const struct image_reply *inherited)
{
	struct mapping *m = malloc(sizeof(*m) + r->original.n);
	struct mono tick = mono_add_ms(w->now, WHEEL_TICK_MS);
	struct replies *t;
	bool inserted;

	if (m == NULL)
		return (-1);
	*m = (struct mapping){ .reply = *r, .holders = 1,
		.bytes = sizeof(*m) + r->original.n + latency_bytes(r->sample),
		.deadline = inherited != NULL ? inherited->deadline : mono_add_ns(w->now, r->threshold_ns) };
	m->reply.original.p = memcpy(m->text, r->original.p, r->original.n);
	t = lock_table(w, w->index);
	m->id = inherited != NULL ? inherited->id : unused_id(w, t);
	if ((inserted = insert(w, t, m)))
		memcpy(r->subject, m->reply.subject, REPLY_SUBJECT_MAX);
	pthread_mutex_unlock(&t->lock);
	if (!inserted) {
		free(m);
		return (-1);
	}
	if (w->replies_due.ns == 0 || mono_before(tick, w->replies_due))
		w->replies_due = tick;
	return (0);
}

int
replies_add(struct worker *w, struct reply *r)
{
	return (add(w, r, NULL));
}

struct reply *
replies_claim(struct worker *w, const struct account *a, struct str subject, bool last)
{
	uint64_t id = id_of(subject);
	struct replies *t = lock_table(w, id);
	struct mapping *m = find(t, a, id, subject);

	if (m != NULL && (last || m->reply.singleton)) {
		take_out(t, m);
	} else if (m != NULL) {
		m->holders++;
		m->deadline = mono_add_ns(w->now, m->reply.threshold_ns);
	}
	pthread_mutex_unlock(&t->lock);
	return (m == NULL ? NULL : &m->reply);
}

/* Only singletons have a sample, and a singleton is released once. */
void
replies_release(struct worker *w, struct reply *r, enum latency_status status,
    const struct conn *responder)
{
	struct mapping *m = (struct mapping *)r;
	struct replies *t;

	if (r->sample != NULL)
		latency_report(w, r->sample, status, responder);
	if (status != LATENCY_OK) {
		t = lock_table(w, m->id);
		if (!m->ended) {
			take_out(t, m);
			m->holders--;
		}
		pthread_mutex_unlock(&t->lock);
		w->hooks->interest_changed(w, r->responder, subject_of(m), false);
	}
	drop(m);
}

bool
replies_has(struct worker *w, const struct account *a, struct str subject)
{
	uint64_t id = id_of(subject);
	struct replies *t = lock_table(w, id);
	bool found = find(t, a, id, subject) != NULL;

	pthread_mutex_unlock(&t->lock);
	return (found);
}

/* ---- requests without a response ---- */

static void
push(struct mapping **list, struct mapping *m)
{
	m->next_ended = *list;
	*list = m;
}

static void
release_all(struct worker *w, struct mapping *m, enum latency_status status)
{
	for (struct mapping *next; m != NULL; m = next) {
		next = m->next_ended;
		replies_release(w, &m->reply, status, NULL);
	}
}

static void
unlock_and_report(struct sweep *s)
{
	for (struct mapping *m = s->abandoned; m != NULL; m = m->next_ended)
		take_out(s->table, m);
	for (struct mapping *m = s->late; m != NULL; m = m->next_ended)
		take_out(s->table, m);
	pthread_mutex_unlock(&s->table->lock);
	release_all(s->w, s->abandoned, LATENCY_ABANDONED);
	release_all(s->w, s->late, LATENCY_TIMEOUT);
}

static bool
check_interest(void *sweep, void *mapping)
{
	struct mapping *m = mapping;
	struct sweep *s = sweep;

	if (m->reply.requester == s->requester && !is_awaited(s, &m->reply))
		push(&s->abandoned, m);
	return (true);
}

void
replies_interest_lost(struct worker *w, const struct account *a, struct str filter)
{
	for (unsigned i = 0; i < w->shared->nworkers; i++) {
		struct sweep s = { .w = w, .requester = a };

		/* Not a plain load: on_timer() is seen here, or sees that the subscription is gone. */
		if (atomic_fetch_add(&w->shared->replies[i].nindexed, 0) == 0)
			continue;
		s.table = lock_table(w, i);
		(void)filter_tree_overlap(&s.table->by_original, filter, check_interest, &s);
		unlock_and_report(&s);
	}
}

/* The error is an ordinary response, which leaves at the end of the turn and ends the mapping. */
static void
respond_unavailable(struct worker *w, struct mapping *m)
{
	static const char text[] = "{\"type\":\"io.nats.jetstream.api.v1.system_response\","
	    "\"error\":{\"code\":503,\"err_code\":10008,"
	    "\"description\":\"JetStream system temporarily unavailable\"}}\r\n";
	struct buf body = BUF_INIT(sizeof(text));

	m->reply.api_timeout = false;
	m->deadline = mono_add_ns(w->now, ACCESS_THRESHOLD_NS);
	if (buf_add_str(&body, str_of(text)) == 0)
		own_msg_later(w, m->reply.responder, subject_of(m), &body);
}

/* A mapping that cannot be indexed stays until its deadline. */
static void
on_timer(struct wheel_timer *timer, void *sweep)
{
	struct mapping *m = (void *)((char *)timer - offsetof(struct mapping, timer));
	struct sweep *s = sweep;
	struct replies *t = s->table;

	if (m->reply.api_timeout && !mono_before(s->w->now, m->deadline))
		respond_unavailable(s->w, m);
	if (!mono_before(s->w->now, m->deadline)) {
		push(&s->late, m);
		return;
	}
	if (m->indexed == NULL && subject_valid_literal(m->reply.original) &&
	    filter_tree_add(&t->by_original, m->reply.original, m, &m->indexed) == 0)
		t->nindexed++;
	if (is_awaited(s, &m->reply))
		wheel_set(t->timers, timer, m->deadline);
	else
		push(&s->abandoned, m);
}

void
replies_run(struct worker *w)
{
	struct sweep s = { .w = w };

	if (mono_before(w->now, w->replies_due))
		return;
	s.table = lock_table(w, w->index);
	wheel_run(s.table->timers, w->now, on_timer, &s);
	if (!wheel_next(s.table->timers, &w->replies_due))
		w->replies_due = (struct mono){ 0 };
	unlock_and_report(&s);
}

/* ---- in an image ---- */

void
replies_pack(const struct shared *sh, struct image_out *out)
{
	for (struct replies *t = sh->replies; t < sh->replies + sh->nworkers; t++) {
		const struct mapping *m;

		pthread_mutex_lock(&t->lock);
		for (size_t at = 0; (m = id_table_next(&t->by_id, &at)) != NULL;) {
			struct image_reply r = { .id = m->id, .export_id = m->reply.export_id, .requester = m->reply.requester->id,
				.responder = m->reply.responder->id, .original = m->reply.original, .threshold_ns = m->reply.threshold_ns,
				.deadline = m->deadline, .singleton = m->reply.singleton, .api_timeout = m->reply.api_timeout };

			latency_pack(m->reply.sample, &r);
			image_put_reply(out, &r);
		}
		pthread_mutex_unlock(&t->lock);
	}
}

int
replies_unpack(struct shared *sh, const struct image_reply *r, struct err *e)
{
	struct worker *w = sh->pub[r->id % sh->nworkers].worker;
	struct reply reply = { .requester = accounts_get(&sh->accounts, r->requester),
		.responder = accounts_get(&sh->accounts, r->responder), .original = r->original, .export_id = r->export_id,
		.threshold_ns = r->threshold_ns, .singleton = r->singleton, .api_timeout = r->api_timeout };

	if (reply.requester == NULL || reply.responder == NULL || r->original.n == 0 ||
	    r->id >= (uint64_t)HALF_IDS * (uint64_t)HALF_IDS || id_table_get(&sh->replies[w->index].by_id, r->id) != NULL)
		return (err_set(e, "it is invalid"));
	if (!parser_is_word(r->original))
		return (0); /* nobody can subscribe to it */
	reply.sample = r->singleton ? latency_unpack(&sh->accounts, r) : NULL;
	if (add(w, &reply, r) == 0)
		return (0);
	free(reply.sample);
	return (err_set(e, "no memory"));
}
