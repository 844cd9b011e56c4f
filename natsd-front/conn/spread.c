#include "config.h"

#include <pthread.h>
#include <stdlib.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/spread.h"
#include "natsd-front/tls/library.h"

#define BATCH_MAX 256u /* connections that are lent at a time */

/* Output that waits for the end of the turn only to be spread. */
#define DEFERRED_CONN_BYTES ((size_t)2 << 20)
#define DEFERRED_TURN_BYTES ((size_t)8 << 20)

/* Estimates of CPU time.  They decide only how many threads are woken. */
#define CALL_US 4u
#define BYTES_PER_US 4096u
#define PART_MIN_US 32u /* several times the cost of waking a thread */

struct loan {
	struct conn *conn;
	struct ready *event; /* NULL: a write at the end of the turn */
	size_t cost_us;
	unsigned part;
	int error; /* of its write */
};

struct ready {
	struct conn *conn;
	int what;      /* EV_READ and EV_WRITE, as far as they are still to be done */
	bool was_read; /* during a loan */
};

struct part {
	_Alignas(64) struct io_room io;
	struct out_mem mem;
};

struct spread {
	struct part parts[CREW_MAX];
	struct worker *worker;
	struct crew *crew;
	unsigned nparts, nloans, nready;
	size_t deferred_bytes; /* in this turn */
	struct loan loans[BATCH_MAX];
	struct ready ready[BATCH_MAX];
};

/* ---- lending ---- */

/* A link that has carried a message has finished negotiating TLS and compression. */
static bool
may_lend(const struct conn *c)
{
	return (c->link != NULL && (c->in_msgs | c->out_msgs) != 0 && c->ws == NULL && c->state == CONN_OPEN);
}

static void
add_loan(struct spread *s, struct conn *c, struct ready *event, size_t bytes)
{
	size_t layers = 1u + (c->tls != NULL) + (c->s2 != NULL);

	s->loans[s->nloans++] =
	    (struct loan){ .conn = c, .event = event, .cost_us = layers * (CALL_US + bytes / BYTES_PER_US) };
}

/* The number of parts that pays.  A connection cannot be divided, so the costliest counts as one part at most. */
static unsigned
count_parts(const struct spread *s)
{
	size_t sum_us = 0, most_us = 0, n;

	for (unsigned i = 0; i < s->nloans; i++) {
		sum_us += s->loans[i].cost_us;
		if (s->loans[i].cost_us > most_us)
			most_us = s->loans[i].cost_us;
	}
	n = most_us > PART_MIN_US ? 1 + (sum_us - most_us) / PART_MIN_US : sum_us / PART_MIN_US;
	if (n > s->nloans)
		n = s->nloans;
	return (n < s->nparts ? (unsigned)n : s->nparts);
}

/* Each connection goes to the part with the least work so far. */
static void
lend(struct spread *s, unsigned parts)
{
	size_t load_us[CREW_MAX] = { 0 };

	for (struct loan *l = s->loans; l < s->loans + s->nloans; l++) {
		for (unsigned i = 1; i < parts; i++)
			if (load_us[i] < load_us[l->part])
				l->part = i;
		load_us[l->part] += l->cost_us;
		l->conn->io = &s->parts[l->part].io;
		/* Compression puts one chunk at a time in front of the output. */
		if (l->conn->s2 != NULL)
			out_mem_lend(&s->worker->mem, l->conn->io->mem);
	}
}

/* Does `work` on the loans and empties their list.  Returns their number; 0: it would not pay, nothing was done. */
static unsigned
run_loans(struct spread *s, void (*work)(void *, unsigned part))
{
	unsigned parts = count_parts(s), n = parts < 2 ? 0 : s->nloans;

	if (n != 0) {
		lend(s, parts);
		crew_run(s->crew, (1u << parts) - 1, work, s);
		for (unsigned i = 0; i < n; i++)
			conn_returned(s->loans[i].conn);
		for (unsigned i = 0; i < parts; i++)
			out_mem_reclaim(&s->worker->mem, &s->parts[i].mem);
	}
	s->nloans = 0;
	return (n);
}

/* ---- writing ---- */

static void
write_part(void *spread, unsigned part)
{
	struct spread *s = spread;

	for (struct loan *l = s->loans; l < s->loans + s->nloans; l++)
		if (l->part == part)
			l->error = conn_write(l->conn);
}

static void
write_loans(struct spread *s)
{
	unsigned n = run_loans(s, write_part);

	for (struct loan *l = s->loans; l < s->loans + n; l++) {
		conn_after_write(l->conn, l->error);
		if (l->event != NULL)
			l->event->what &= ~EV_WRITE;
	}
}

static bool
may_lend_to_write(const struct conn *c)
{
	return (may_lend(c) && c->out.pending != 0 && (c->flags & CONN_FLUSH_LAST) == 0);
}

bool
spread_defers_output(const struct conn *c, size_t copied)
{
	struct spread *s = c->worker->spread;

	if (s == NULL || !may_lend_to_write(c) || c->waits_write || c->out.pending > DEFERRED_CONN_BYTES ||
	    c->out.pending > c->worker->settings->stall_near)
		return (false);
	s->deferred_bytes += copied;
	return (s->deferred_bytes <= DEFERRED_TURN_BYTES);
}

void
spread_write(struct spread *s)
{
	for (struct conn *c = s->worker->dirty.head; c != NULL; c = c->dirty_next) {
		if (may_lend_to_write(c) && !c->waits_write)
			add_loan(s, c, NULL, c->out.pending);
		if (s->nloans == BATCH_MAX)
			write_loans(s);
	}
	write_loans(s);
	s->deferred_bytes = 0;
}

/* ---- events ---- */

/* A client waits behind the links before it, whose input may hold the interest for its message. */
bool
spread_defers_event(struct spread *s, struct conn *c, int what)
{
	if (c->state != CONN_OPEN || (s->nready == 0 && !may_lend(c)))
		return (false);
	if ((c->flags & CONN_READY) != 0) /* the event loop may poll twice in a turn */
		return (true);
	c->flags |= CONN_READY;
	s->ready[s->nready++] = (struct ready){ .conn = c, .what = what };
	if (s->nready == BATCH_MAX)
		spread_run_events(s);
	return (true);
}

static void
write_ready(struct spread *s)
{
	for (struct ready *r = s->ready; r < s->ready + s->nready; r++)
		if ((r->what & EV_WRITE) != 0 && may_lend_to_write(r->conn))
			add_loan(s, r->conn, r, r->conn->out.pending);
	if (s->nloans != 0)
		worker_publish(s->worker);
	write_loans(s);
}

static void
read_part(void *spread, unsigned part)
{
	struct spread *s = spread;

	for (struct loan *l = s->loans; l < s->loans + s->nloans; l++)
		if (l->part == part)
			conn_input(l->conn);
}

static void
read_ready(struct spread *s)
{
	struct worker *w = s->worker;
	unsigned n;

	if (w->congested || w->awaited != NULL) /* conn_input would pause, which only the worker can do */
		return;
	for (struct ready *r = s->ready; r < s->ready + s->nready; r++)
		if ((r->what & EV_READ) != 0 && may_lend(r->conn) && r->conn->at == NULL)
			add_loan(s, r->conn, r, r->conn->last_read);
	n = run_loans(s, read_part);
	for (struct loan *l = s->loans; l < s->loans + n; l++) {
		l->event->what &= ~EV_READ;
		l->event->was_read = true;
	}
	if (n != 0)
		w->hooks->drain(w);
}

void
spread_run_events(struct spread *s)
{
	write_ready(s);
	read_ready(s);
	for (struct ready *r = s->ready; r < s->ready + s->nready; r++) {
		r->conn->flags &= ~(uint32_t)CONN_READY;
		conn_serve(r->conn, r->what);
		if (r->was_read)
			conn_input_returned(r->conn);
	}
	s->nready = 0;
}

/* ---- making ---- */

static void
thread_begin(void)
{
	pthread_setname_np(pthread_self(), "crew");
	tls_library_thread_begin();
}

static int
make_parts(struct spread *s, struct err *e)
{
	for (struct part *p = s->parts; p < s->parts + s->nparts; p++)
		if ((p->mem.blobs = blob_store_new()) == NULL || conn_io_init(&p->io, &p->mem) != 0)
			return (err_set(e, "no memory for the buffers of sockets"));
	return (0);
}

struct spread *
spread_new(struct worker *w, unsigned threads, enum crew_late late, struct err *e)
{
	struct crew_setup setup = { .parts = threads < CREW_MAX ? threads : CREW_MAX, .late = late,
		.stack_bytes = WORKER_STACK_BYTES, .begin = thread_begin, .end = tls_library_thread_end };
	struct spread *s = aligned_alloc(_Alignof(struct spread), sizeof(*s));

	if (s == NULL) {
		err_set(e, "no memory for the buffers of sockets");
		return (NULL);
	}
	*s = (struct spread){ .worker = w, .nparts = setup.parts };
	if (make_parts(s, e) != 0 || (s->crew = crew_new(&setup, e)) == NULL) {
		spread_free(s);
		return (NULL);
	}
	return (s);
}

void
spread_free(struct spread *s)
{
	if (s == NULL)
		return;
	crew_free(s->crew);
	for (unsigned i = 0; i < s->nparts; i++) {
		conn_io_free(&s->parts[i].io);
		out_mem_free(&s->parts[i].mem);
	}
	free(s);
}

void
spread_trim(struct spread *s)
{
	for (unsigned i = 0; i < s->nparts; i++)
		blob_store_trim(s->parts[i].mem.blobs);
}
