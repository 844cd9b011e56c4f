#include "config.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "natsd-front/conn/tally.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/base/text.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/server_link.h"

#define OUT_BATCH_MAX ((size_t)64 << 20) /* bytes that one write deadline is for */
#define OUT_SOON ((size_t)128 << 10)	 /* bytes that are written before the end of the turn */
#define OUT_WRITES_MAX 64
#define SHARED_BACKLOG_PART 64 /* of max_pending: behind so much output, bodies are copied */
#define LINK_PENDING_MIN ((size_t)128 << 20) /* a new link gets all subscriptions at once */

static size_t
max_pending(const struct conn *c)
{
	const struct settings *s = c->worker->settings;
	size_t least = c->link == NULL ? 0 : (size_t)options_budget(&s->o, LINK_PENDING_MIN, 4);

	return (s->max_pending < least ? least : s->max_pending);
}

static int64_t
write_deadline(const struct conn *c)
{
	if (c->link != NULL && c->link->timing.write_deadline_ns > 0)
		return (c->link->timing.write_deadline_ns);
	return (c->worker->settings->write_deadline_ns);
}

void
conn_mark_dirty(struct conn *c)
{
	if ((c->flags & CONN_DIRTY) != 0)
		return;
	c->flags |= CONN_DIRTY;
	c->dirty_next = c->worker->dirty.head;
	c->worker->dirty.head = c;
}

static void
conn_is_slow(struct conn *c)
{
	c->worker->stats.slow_consumers++;
	tally_slow(c->worker, c->account);
	c->kind->slow(c);
}

static void
conn_slow_pending(struct conn *c)
{
	conn_is_slow(c);
	conn_log(c, LOG_LVL_INFO, "Slow Consumer Detected: MaxPending of %zu Exceeded",
	    max_pending(c));
	conn_close(c, REASON_SLOW_PENDING);
}

static void
count_near_gate(const struct conn *c, bool is_near)
{
	struct worker *w = c->worker;
	unsigned class = conn_class(c);

	if (is_near ? w->near_gate[class]++ == 0 : --w->near_gate[class] == 0)
		atomic_fetch_xor(&w->shared->pub[w->index].near_gate, UINT64_C(1) << class);
}

void
conn_note_backlog(struct conn *c)
{
	const struct settings *s = c->worker->settings;
	bool was_near = (c->flags & CONN_NEAR_GATE) != 0;
	size_t backlog = c->state == CONN_CLOSING ? 0 : c->out.pending;
	bool is_near = backlog > s->stall_near;

	c->flags &= ~(uint32_t)(CONN_NEAR_GATE | CONN_GATED);
	if (is_near)
		c->flags |= CONN_NEAR_GATE;
	if (backlog > s->stall_gate)
		c->flags |= CONN_GATED;
	if (is_near != was_near)
		count_near_gate(c, is_near);
}

/* More than the usual is waiting: write some now, look at the limits. */
static void
conn_much_waits(struct conn *c)
{
	const struct settings *s = c->worker->settings;

	if (!c->waits_write) {
		worker_publish(c->worker);
		conn_flush(c);
	}
	if (c->out.pending > max_pending(c) && c->state != CONN_CLOSING)
		conn_slow_pending(c);
	else if (c->out.pending > s->stall_near)
		conn_note_backlog(c);
}

static void
conn_more_waits(struct conn *c)
{
	const struct settings *s = c->worker->settings;
	size_t soon = OUT_SOON < s->stall_near ? OUT_SOON : s->stall_near;

	conn_mark_dirty(c);
	if (c->out.pending > soon)
		conn_much_waits(c);
}

uint8_t *
conn_room(struct conn *c, size_t n)
{
	uint8_t *p = out_reserve(&c->out, &c->worker->mem, n);

	if (p == NULL)
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
	return (p);
}

void
conn_wrote(struct conn *c, size_t n)
{
	out_commit(&c->out, n);
	conn_more_waits(c);
}

/* A shared body keeps its whole blob alive, which may be eight times as large, while only the body counts as pending. */
static bool
may_share(const struct conn *c, const struct blob *b, size_t n)
{
	return (c->out.pending <= max_pending(c) / SHARED_BACKLOG_PART || (n > BLOB_HUGE && b->size - n <= n / 8));
}

void
conn_refer(struct conn *c, struct blob *b, size_t at, size_t n)
{
	struct out_mem *mem = &c->worker->mem;

	if ((may_share(c, b, n) ? out_refer(&c->out, mem, b, at, n) : out_fill(&c->out, mem, b->data + at, n)) != 0)
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
	else
		conn_more_waits(c);
}

void
conn_put(struct conn *c, const void *p, size_t n)
{
	if (c->state == CONN_CLOSING || (c->tls != NULL && (c->flags & CONN_TLS_READY) == 0))
		return; /* in the midst of a handshake nothing can be said */
	if (out_fill(&c->out, &c->worker->mem, p, n) != 0)
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
	else
		conn_more_waits(c);
}

void
conn_err(struct conn *c, const char *text)
{
	conn_errf(c, "%s", text);
}

void
conn_errf(struct conn *c, const char *fmt, ...)
{
	char text[TEXT_ERR_MAX];
	va_list ap;
	int n;

	if (c->kind->feed != NULL)
		return;
	memcpy(text, "-ERR '", 6);
	va_start(ap, fmt);
	n = vsnprintf(text + 6, sizeof(text) - 6 - 3, fmt, ap);
	va_end(ap);
	if (n < 0)
		return;
	if ((size_t)n > sizeof(text) - 6 - 4)
		n = (int)(sizeof(text) - 6 - 4);
	if (log_traces())
		conn_log(c, LOG_LVL_TRACE, "->> [-ERR %s]", text + 6);
	memcpy(text + 6 + n, "'\r\n", 3);
	conn_put(c, text, (size_t)n + 6 + 3);
}

void
conn_ok(struct conn *c)
{
	if ((c->flags & CONN_VERBOSE) == 0)
		return;
	trace_out(c, "OK");
	conn_put(c, "+OK\r\n", 5);
}

/* ---- holding ---- */

size_t
conn_held_output(const struct conn *c)
{
	return ((c->flags & CONN_HOLDS_OUTPUT) != 0 ? c->out.pending - c->out_ready : 0);
}

void
conn_hold_output(struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return;
	c->out_ready = c->out.pending - conn_held_output(c);
	c->flags |= CONN_HOLDS_OUTPUT;
}

void
conn_release_output(struct conn *c, size_t n)
{
	if (n == SIZE_MAX)
		c->flags &= ~(uint32_t)CONN_HOLDS_OUTPUT;
	else
		c->out_ready += n;
	conn_mark_dirty(c);
}

/* ---- writing ---- */

static void
conn_new_batch(struct conn *c)
{
	c->batch_left = c->out.pending < OUT_BATCH_MAX ? c->out.pending : OUT_BATCH_MAX;
	c->batch_bytes = c->batch_left;
	c->batch_chunks = out_chunks(&c->out);
	c->write_by = mono_add_ns(c->worker->now, write_deadline(c));
}

static void
conn_recovered(struct conn *c)
{
	int64_t left = mono_diff_ns(c->write_by, c->worker->now);
	int64_t ns = write_deadline(c) - left;

	c->flags &= ~(uint32_t)CONN_SLOW;
	conn_log(c, LOG_LVL_INFO,
	    "Slow Consumer Recovered: Flush took %.3fs with %u chunks of %zu total bytes.",
	    (double)ns / NS_PER_S, c->batch_chunks, c->batch_bytes);
}

static void
conn_all_written(struct conn *c)
{
	bool armed = c->waits_write;

	if ((c->flags & CONN_SLOW) != 0)
		conn_recovered(c);
	c->batch_left = 0;
	c->waits_write = false;
	if (c->write_by.ns != 0) {
		c->write_by = (struct mono){ 0 };
		if (armed)
			conn_set_timer(c);
	}
	if (armed)
		conn_arm(c);
	if ((c->flags & CONN_LINGER) != 0) {
		conn_list_remove(c);
		conn_list_add(&c->worker->closing, c);
	}
}

static void
conn_forget_output(struct conn *c)
{
	out_drop(&c->out, &c->worker->mem);
	conn_tls_forget(c);
	conn_ws_forget(c);
	conn_all_written(c);
}

static void
conn_write_failed(struct conn *c, int error)
{
	if (c->state == CONN_CLOSING) {
		conn_forget_output(c);
		return;
	}
	if ((error == EPIPE || error == ECONNRESET) && throttle_write_failed(c)) {
		conn_forget_output(c);
		conn_note_backlog(c);
		return;
	}
	conn_log(c, LOG_LVL_DEBUG, "Error flushing: %s", strerror(error));
	conn_close(c, REASON_WRITE_ERROR);
}

bool
conn_unwritten(const struct conn *c)
{
	return (c->out.pending != conn_held_output(c) || (c->tls != NULL && c->tls->unsent != NULL) ||
	    (c->ws != NULL && conn_ws_unwritten(c)));
}

ssize_t
conn_write_raw(struct conn *c, size_t max)
{
	return (c->s2 != NULL ? conn_s2_write(c, max) : conn_write_socket(c, max));
}

ssize_t
conn_write_socket(struct conn *c, size_t max)
{
	return (c->tls != NULL ? conn_tls_write(c, max)
			       : out_write(&c->out, &c->worker->mem, c->fd, max));
}

/* Returns 0 or an errno. */
static int
conn_write(struct conn *c)
{
	size_t before, held = conn_held_output(c);
	ssize_t n = 0;
	unsigned i;

	for (i = 0; i < OUT_WRITES_MAX && conn_unwritten(c); i++) {
		if (c->batch_left == 0)
			conn_new_batch(c);
		before = c->out.pending - held;
		n = c->ws != NULL ? conn_ws_write(c) : conn_write_raw(c, held != 0 ? before : SIZE_MAX);
		c->out_ready = c->out.pending - held;
		if (n < 0)
			return (errno);
		c->batch_left -= (size_t)n < c->batch_left ? (size_t)n : c->batch_left;
		if (n == 0 || ((size_t)n < before && (size_t)n < OUT_SOON))
			break;
	}
	return (0);
}

static void
conn_after_write(struct conn *c, int error)
{
	if (error != 0) {
		conn_write_failed(c, error);
		return;
	}
	if ((c->flags & CONN_NEAR_GATE) != 0)
		conn_note_backlog(c);
	if (!conn_unwritten(c)) {
		conn_all_written(c);
		return;
	}
	if (!c->waits_write) {
		c->waits_write = true;
		conn_arm(c);
		conn_set_timer(c);
	}
}

void
conn_flush(struct conn *c)
{
	conn_after_write(c, conn_write(c));
}

static void
flush_dirty(struct conn *c)
{
	c->flags &= ~(uint32_t)CONN_DIRTY;
	if (!c->waits_write && (c->state != CONN_CLOSING || reason_flushes(c->reason)))
		conn_flush(c);
}

void
conn_flush_dirty(struct worker *w)
{
	struct conn *c, *next = w->dirty.head, *last = NULL;

	w->dirty.head = NULL;
	while ((c = next) != NULL) {
		next = c->dirty_next;
		if ((c->flags & CONN_FLUSH_LAST) == 0) {
			flush_dirty(c);
		} else {
			c->dirty_next = last;
			last = c;
		}
	}
	while ((c = last) != NULL) {
		last = c->dirty_next;
		flush_dirty(c);
	}
}

/* ---- the write deadline (client.md 13.2) ---- */

void
conn_write_late(struct conn *c)
{
	const struct settings *s = c->worker->settings;
	bool nothing = c->batch_left == c->batch_bytes;
	struct mono after_pause = mono_add_ns(link_paused_until(c->link), write_deadline(c));
	char deadline[TEXT_DURATION_MAX];

	if (c->state == CONN_CLOSING) {
		conn_forget_output(c);
		return;
	}
	if (link_paused_until(c->link).ns != 0 && mono_before(c->worker->now, after_pause)) {
		c->write_by = after_pause;
		return;
	}
	if (c->state == CONN_OPENING) {
		conn_close(c, REASON_TLS_HANDSHAKE);
		return;
	}
	if ((c->flags & CONN_CONNECTED) != 0 || c->tls != NULL) {
		if (c->link == NULL || (c->flags & CONN_SLOW) == 0)
			conn_is_slow(c);
		text_duration(deadline, write_deadline(c));
		conn_log(c, LOG_LVL_INFO,
		    "Slow Consumer %s: WriteDeadline of %s exceeded "
		    "with %u chunks of %zu total bytes.",
		    (c->flags & CONN_SLOW) != 0 ? "State" : "Detected", deadline,
		    out_chunks(&c->out), c->out.pending);
	}
	if (nothing ||
	    (c->link != NULL ? c->link->timing.close_when_late : s->o.write_timeout != POLICY_RETRY)) {
		conn_close(c, REASON_SLOW_WRITE);
		return;
	}
	c->flags |= CONN_SLOW;
	conn_new_batch(c);
}
