#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/image/image.h"
#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/layer.h"
#include "natsd-front/tls/tls.h"

#define TURN_BYTES ((size_t)256 << 10) /* of one connection, before others have their turn */
#define SEALED_MAX (TLS_BATCH_SEALED * 2)

struct conn_tls_room {
	struct buf sealed, tunnelled;
	uint8_t in[TLS_READ_BYTES];
	uint8_t record[TLS_RECORD_BYTES]; /* where small pieces come together */
};

/* NULL: no memory. */
static struct conn_tls_room *
room_of(struct io_room *io)
{
	if (io->tls == NULL) {
		io->tls = malloc(sizeof(*io->tls));
		if (io->tls == NULL)
			return (NULL);
		io->tls->sealed = io->tls->tunnelled = BUF_INIT(SEALED_MAX);
	}
	io->tls->sealed.len = 0;
	return (io->tls);
}

void
conn_tls_room_free(struct conn_tls_room *room)
{
	if (room == NULL)
		return;
	buf_free(&room->sealed);
	buf_free(&room->tunnelled);
	free(room);
}

/* ---- TLS within TLS ---- */

static void send_sealed(struct conn *, const uint8_t *, size_t);

bool
conn_tls_nest(struct conn *c)
{
	if (c->tls == NULL)
		return (true);
	if (c->tunnel != NULL || conn_unwritten(c) || tls_holds(c->tls)) {
		conn_close(c, REASON_TLS_HANDSHAKE);
		return (false);
	}
	c->tunnel = c->tls;
	c->tls = NULL;
	c->flags &= ~(uint32_t)CONN_TLS_READY;
	return (true);
}

/* So little is read that all of it fits, with the rest of an earlier record. */
ssize_t
conn_tls_read_below(struct conn *c, uint8_t *to, size_t n)
{
	struct conn_tls_room *room;
	enum tls_result result;
	size_t most = n - TLS_RECORD_BYTES, got = 0;
	ssize_t sealed;

	if (c->tunnel == NULL)
		return (read(c->fd, to, n));
	if ((room = room_of(&c->worker->io)) == NULL)
		return (-1);
	sealed = read(c->fd, room->record, most < sizeof(room->record) ? most : sizeof(room->record));
	if (sealed <= 0)
		return (sealed);
	c->tunnel->io.in = room->record;
	c->tunnel->io.in_n = (size_t)sealed;
	result = tls_open(c->tunnel, to, n, &got, &room->sealed);
	if (room->sealed.len != 0)
		send_sealed(c, room->sealed.data, room->sealed.len);
	errno = result == TLS_FAILED ? EPROTO : EAGAIN;
	return (result == TLS_FAILED || (got == 0 && result != TLS_OVER) ? -1 : (ssize_t)got);
}

/* The bytes as the socket gets them, in the thread's room; NULL: no memory. */
static const struct buf *
seal_for_tunnel(struct conn *c, const uint8_t *p, size_t n)
{
	struct buf *out = &c->worker->io.tls->tunnelled;

	out->len = 0;
	for (size_t at = 0; at < n; at += TLS_RECORD_BYTES)
		if (tls_seal(c->tunnel, p + at, n - at < TLS_RECORD_BYTES ? n - at : TLS_RECORD_BYTES,
			out) != 0)
			return (NULL);
	return (out);
}

/* ---- reading ---- */

ssize_t
conn_tls_read(struct conn *c)
{
	struct conn_tls_room *room = room_of(&c->worker->io);
	ssize_t n;

	if (room == NULL) {
		errno = ENOMEM;
		return (-1);
	}
	n = conn_tls_read_below(c, room->in, sizeof(room->in));
	if (n > 0) {
		c->tls->io.in = room->in;
		c->tls->io.in_n = (size_t)n;
	}
	return (n);
}

size_t
conn_tls_open(struct conn *c, uint8_t *to, size_t n)
{
	struct conn_tls_room *room = room_of(&c->worker->io);
	enum tls_result result;
	size_t got = 0;

	if (room == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return (0);
	}
	result = tls_open(c->tls, to, n, &got, &room->sealed);
	if (room->sealed.len != 0)
		conn_tls_send(c, room->sealed.data, room->sealed.len);
	if (result == TLS_OVER) {
		c->flags |= CONN_TLS_OVER;
	} else if (result == TLS_FAILED) {
		conn_log(c, LOG_LVL_DEBUG, "TLS read error%s",
		    c->tls->flooded ? ": too many non-advancing records" : "");
		conn_close(c, REASON_READ_ERROR);
	}
	return (got);
}

bool
conn_tls_hold(struct conn *c, const uint8_t *p, size_t n)
{
	size_t room = n + TLS_RECORD_BYTES, got;
	uint8_t *to;

	if (n == 0)
		return (true);
	if ((to = conn_held_room(c, room)) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return (false);
	}
	c->tls->io.in = p;
	c->tls->io.in_n = n;
	got = conn_tls_open(c, to, room);
	conn_held_add(c, got);
	return (c->state != CONN_CLOSING);
}

/* ---- writing ---- */

/* 0: the socket is full. */
static ssize_t
write_some(int fd, const uint8_t *p, size_t n)
{
	ssize_t done;

	do
		done = write(fd, p, n);
	while (done == -1 && errno == EINTR);
	return (done == -1 && (errno == EAGAIN || errno == EWOULDBLOCK) ? 0 : done);
}

void
conn_tls_forget(struct conn *c)
{
	struct tls *t = c->tls;

	if (t == NULL || t->unsent == NULL)
		return;
	blob_drop(c->worker->mem.blobs, t->unsent);
	t->unsent = NULL;
	t->sealed = 0;
}

/* Sealed bytes that wait from now on, behind those that do already.  0; -1: no memory. */
static int
keep_unsent(struct conn *c, const uint8_t *p, size_t n)
{
	struct tls *t = c->tls;
	size_t have = t->unsent == NULL ? 0 : t->unsent_end - t->unsent_at;
	struct blob *b;

	if (n == 0)
		return (0);
	if ((b = blob_new(c->worker->mem.blobs, have + n)) == NULL)
		return (-1);
	if (have != 0) {
		memcpy(b->data, t->unsent->data + t->unsent_at, have);
		blob_drop(c->worker->mem.blobs, t->unsent);
	}
	memcpy(b->data + have, p, n);
	t->unsent = b;
	t->unsent_at = 0;
	t->unsent_end = have + n;
	return (0);
}

/* n of the m unsent bytes are written: that much of the plaintext waits no longer. */
static size_t
account(struct conn *c, size_t n, size_t m)
{
	struct tls *t = c->tls;
	size_t plain = n == m ? t->sealed : (size_t)((uint64_t)t->sealed * n / m);

	t->sealed -= plain;
	c->out.pending -= plain;
	return (plain);
}

static ssize_t
write_unsent(struct conn *c)
{
	struct tls *t = c->tls;
	size_t m = t->unsent_end - t->unsent_at;
	ssize_t n = write_some(c->fd, t->unsent->data + t->unsent_at, m);

	if (n < 0)
		return (-1);
	n = n == 0 ? 0 : n;
	t->unsent_at += (size_t)n;
	if ((size_t)n == m) {
		blob_drop(c->worker->mem.blobs, t->unsent);
		t->unsent = NULL;
	}
	return ((ssize_t)account(c, (size_t)n, m));
}

/* What the next record holds: in one piece where it lies, or small pieces brought together. */
static size_t
next_record(struct conn *c, struct conn_tls_room *room, size_t most, const uint8_t **p)
{
	struct out_seg *seg = c->out.head;
	size_t here = seg->end - seg->start, n = 0;

	if (most > TLS_RECORD_BYTES)
		most = TLS_RECORD_BYTES;
	if (here >= most || seg->next == NULL) {
		*p = seg->blob->data + seg->start;
		return (here < most ? here : most);
	}
	for (; seg != NULL && n < most; seg = seg->next) {
		here = seg->end - seg->start;
		if (here > most - n)
			here = most - n;
		memcpy(room->record + n, seg->blob->data + seg->start, here);
		n += here;
	}
	*p = room->record;
	return (n);
}

/* Bytes of plaintext sealed into room->sealed; -1. */
static ssize_t
seal_batch(struct conn *c, struct conn_tls_room *room, size_t max)
{
	const uint8_t *p;
	size_t n, sum = 0;

	while (c->out.head != NULL && sum < max) {
		n = next_record(c, room, max - sum, &p);
		if (n != 0 && tls_seal(c->tls, p, n, &room->sealed) != 0) {
			errno = EPROTO;
			return (-1);
		}
		out_taken(&c->out, &c->worker->mem, n);
		sum += n;
	}
	return ((ssize_t)sum);
}

static ssize_t
write_batch(struct conn *c, size_t max)
{
	struct conn_tls_room *room = room_of(&c->worker->io);
	const struct buf *wire;
	ssize_t sealed, n;

	if (room == NULL) {
		errno = ENOMEM;
		return (-1);
	}
	if ((sealed = seal_batch(c, room, max < TLS_BATCH_BYTES ? max : TLS_BATCH_BYTES)) < 0)
		return (-1);
	wire = c->tunnel == NULL ? &room->sealed
				 : seal_for_tunnel(c, room->sealed.data, room->sealed.len);
	if (wire == NULL) {
		errno = ENOMEM;
		return (-1);
	}
	if ((n = write_some(c->fd, wire->data, wire->len)) < 0)
		return (-1);
	c->tls->sealed = (size_t)sealed;
	if (keep_unsent(c, wire->data + n, wire->len - (size_t)n) != 0) {
		errno = ENOMEM;
		return (-1);
	}
	return ((ssize_t)account(c, (size_t)n, wire->len));
}

ssize_t
conn_tls_write(struct conn *c, size_t max)
{
	struct tls *t = c->tls;
	ssize_t n, sum = 0;

	out_learn(&c->out);
	while ((size_t)sum < TURN_BYTES) {
		if (t->unsent != NULL) {
			if ((n = write_unsent(c)) < 0)
				return (-1);
			sum += n;
		}
		if (t->unsent != NULL || c->out.head == NULL || (size_t)sum == max ||
		    (c->flags & CONN_TLS_READY) == 0)
			return (sum);
		if ((n = write_batch(c, max - (size_t)sum)) < 0)
			return (-1);
		sum += n;
		if (t->unsent != NULL)
			return (sum);
	}
	return (sum);
}

static void
send_sealed(struct conn *c, const uint8_t *p, size_t n)
{
	ssize_t done = n == 0 || c->tls->unsent != NULL ? 0 : write_some(c->fd, p, n);

	if (done < 0 || keep_unsent(c, p + done, n - (size_t)done) != 0) {
		conn_close(c, REASON_WRITE_ERROR);
		return;
	}
	if (c->tls->unsent != NULL && !c->waits_write) {
		c->waits_write = true;
		conn_arm(c);
	}
}

void
conn_tls_send(struct conn *c, const uint8_t *p, size_t n)
{
	const struct buf *wire;

	if (c->tunnel == NULL || n == 0)
		send_sealed(c, p, n);
	else if ((wire = seal_for_tunnel(c, p, n)) != NULL)
		send_sealed(c, wire->data, wire->len);
	else
		conn_close(c, REASON_WRITE_ERROR);
}

void
conn_tls_hang_up(struct conn *c)
{
	struct conn_tls_room *room;

	if (c->tls == NULL || (c->flags & CONN_TLS_READY) == 0 || c->tls->unsent != NULL ||
	    (room = room_of(&c->worker->io)) == NULL)
		return;
	tls_say_end(c->tunnel != NULL ? c->tunnel : c->tls, &room->sealed);
	/* It may not get out: the end of the connection says the same. */
	write_some(c->fd, room->sealed.data, room->sealed.len);
}

/* ---- in an image ---- */

int
conn_tls_detach(struct conn *c)
{
	return (c->tls == NULL || c->tls->ssl == NULL ? 0 : tls_detach(c->tls));
}

void
conn_tls_pack(const struct conn *c, struct image_out *out)
{
	const struct tls *t = c->tls;
	struct image_tls r = { .is_first = (c->flags & CONN_TLS_FIRST) != 0, .peer_has_ended = (c->flags & CONN_TLS_OVER) != 0 };

	if (t == NULL)
		return;
	assert(t->ssl == NULL || out->fd == -1);
	tls_layer_pack(t->layer, &r);
	r.key_wear = t->key_wear;
	if (t->unsent != NULL) {
		r.unsent = (struct str){ (const char *)t->unsent->data + t->unsent_at, t->unsent_end - t->unsent_at };
		r.unsent_plain = t->sealed;
	}
	image_put_tls(out, &r);
	if (t->layer->is_client)
		image_put_tls_dial(out, &(struct image_tls_dial){ .name = str_of(t->expected_name),
		    .ticket_head = t->layer->ticket_head, .ticket_left = t->layer->ticket_left });
	if (t->peer != NULL) {
		struct image_certs certs = tls_peer_pack(t->peer);

		image_put_certs(out, &certs);
	}
}

int
conn_tls_unpack(struct conn *c, const struct image_tls *r, struct err *e)
{
	if (c->listener == LISTENER_UNIX || r->unsent_plain > r->unsent.n)
		return (err_set(e, "it does not fit its connection"));
	if ((c->tls = tls_inherit(r, e)) == NULL)
		return (-1);
	c->flags |= CONN_TLS_READY | (r->is_first ? (uint32_t)CONN_TLS_FIRST : 0u) | (r->peer_has_ended ? (uint32_t)CONN_TLS_OVER : 0u);
	if (keep_unsent(c, (const uint8_t *)r->unsent.p, r->unsent.n) != 0)
		return (err_set(e, "no memory"));
	c->tls->sealed = (size_t)r->unsent_plain;
	c->out.pending += c->tls->sealed;
	return (0);
}

int
conn_tls_unpack_dial(struct conn *c, const struct image_tls_dial *r, struct err *e)
{
	if (c->tls == NULL || (c->flags & CONN_DIALLED) == 0 || r->name.n == 0)
		return (err_set(e, "it does not fit its connection"));
	if ((c->tls->expected_name = strndup(r->name.p, r->name.n)) == NULL)
		return (err_set(e, "no memory"));
	return (tls_layer_unpack_client(c->tls->layer, r, e));
}

int
conn_tls_unpack_certs(struct conn *c, const struct image_certs *r, struct err *e)
{
	if (c->tls == NULL)
		return (err_set(e, "its connection has no TLS"));
	if ((c->tls->peer = tls_peer_unpack(r)) == NULL) {
		conn_log(c, LOG_LVL_WARN, "A connection that was handed over has a certificate that cannot be read");
		conn_close(c, REASON_TLS_HANDSHAKE);
	}
	return (0);
}
