#include "config.h"

#include "natsd-front/leaf/ticket.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/mapping.h"
#include "natsd-front/deliver/trail.h"
#include "natsd-front/deliver/way_back.h"

#define HEAD_BYTES (1 + 8) /* depth and serial */
#define TAG_BYTES crypto_aead_chacha20poly1305_ABYTES
#define WINDOW ((uint64_t)1 << 18) /* a job may return after so many later ones were sent, and one of them has returned */
#define LINE_PART 4		   /* a ticket takes at most this part of a line's limit */
#define FORMER_KEYS_MAX 16u
#define FORMER_KEY_MS 30000
#define SERIAL_MAX (UINT64_C(1) << 62) /* in an image, so that none wraps */

struct former_key {
	uint8_t key[crypto_aead_chacha20poly1305_KEYBYTES];
	uint64_t end; /* behind its last serial */
	struct mono until;
};

enum { TICKET_IMPORTED = 1, TICKET_SHOWS_DENIED = 2 };

/* What is sealed, in this order. */
struct contents {
	uint32_t account;
	uint8_t flags;
	struct str subject, reply, headers;
	struct str words; /* the groups and marks that were sent */
	struct str cluster, way_back; /* of its msg_origin */
};

void
ticket_begin(struct leaf *l)
{
	const struct options *o = leaf_options(l);
	const char *peer = l->link.cluster[0] != '\0' ? l->link.cluster : link_knows_trails(&l->link) ? l->link.stop : l->link.name;
	char name[LINK_NAME_MAX + 1 + NAME_HASH_CHARS], cluster[NAME_HASH_CHARS + 1], server[NAME_HASH_CHARS + 1];

	snprintf(name, sizeof(name), "%s %s", peer, name_hash(str_of(l->link.conn->account->name), server).p);
	(void)name_hash(str_of(name), l->link.zone);
	snprintf(l->tickets.entry, sizeof(l->tickets.entry), "_GR_.%.*s.%.*s.", (int)REPLY_HASH_BYTES,
	    name_hash(str_of(o->gateway_name), cluster).p, (int)REPLY_HASH_BYTES, name_hash(str_of(o->server_id), server).p);
	randombytes_buf(l->tickets.key, sizeof(l->tickets.key));
}

void
ticket_end(struct leaf *l)
{
	if (l->tickets.former != NULL)
		sodium_memzero(l->tickets.former, FORMER_KEYS_MAX * sizeof(*l->tickets.former));
	free(l->tickets.former);
	free(l->tickets.redeemed);
	sodium_memzero(&l->tickets, sizeof(l->tickets));
}

static struct str
payload_of(const struct msg *m)
{
	return ((struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
}

/* ---- sending a job ---- */

/* See visible_sources() in interest.c. */
static bool
hides_members(const struct leaf *l)
{
	const struct shared *sh = leaf_worker(l)->shared;

	if (!leaf_is_spoke(l))
		return (l->link.isolated);
	return (l->link.isolated || sh->cluster != NULL || sh->gateways != NULL || l->home->spokes > 1);
}

static bool
needs_ticket(const struct leaf *l, const struct delivery *d)
{
	const struct mappings *mappings = l->link.conn->limits->mappings;

	return (d->exported != NULL || (d->msg->origin != NULL && d->msg->origin->way_back.n != 0) || l->receive != NULL ||
	    (mappings != NULL && mappings_match(mappings, msg_to(d->msg))) || hides_members(l));
}

static int
write_contents(const struct delivery *d, struct buf *to)
{
	static const struct msg_origin here;
	const struct delivery *first = d->exported != NULL ? d->exported : d;
	const struct msg *m = first->msg;
	const struct msg_origin *from = m->origin != NULL ? m->origin : &here;
	uint8_t numbers[4 + 1];
	struct wr out = wr_of(numbers, sizeof(numbers));

	wr_u32(&out, first->account->id);
	wr_u8(&out, (first != d ? TICKET_IMPORTED : 0) | (from->shows_denied ? TICKET_SHOWS_DENIED : 0));
	return (buf_add(to, numbers, sizeof(numbers)) != 0 || way_back_put(to, msg_to(m)) != 0 || link_put_reply(to, m) != 0 ||
	    way_back_put(to, (struct str){ m->body.p, m->hdr }) != 0 || way_back_put(to, d->queues) != 0 ||
	    way_back_put(to, from->cluster) != 0 || way_back_put(to, from->way_back) != 0 ? -1 : 0);
}

/* The serial is the nonce.  Each group has a serial of its own, so the next ticket's is greater by at least their number. */
static bool
seal(struct leaf *l, const struct delivery *d, uint8_t depth, struct buf *ticket)
{
	struct str payload = payload_of(d->msg);
	uint8_t head[HEAD_BYTES];
	struct wr out = wr_of(head, sizeof(head));

	wr_u8(&out, depth);
	wr_u64(&out, l->tickets.next);
	ticket->len = 0;
	if (buf_add(ticket, head, sizeof(head)) != 0 || write_contents(d, ticket) != 0 || buf_room(ticket, TAG_BYTES) == NULL ||
	    ticket->len > l->link.conn->parser.line_max / LINE_PART)
		return (false);
	crypto_aead_chacha20poly1305_encrypt(ticket->data + HEAD_BYTES, NULL, ticket->data + HEAD_BYTES, ticket->len - HEAD_BYTES,
	    (const uint8_t *)payload.p, payload.n, NULL, head + 1, l->tickets.key);
	ticket->len += TAG_BYTES;
	for (struct str words = d->queues; words.n > 0; (void)str_cut(&words, ' '))
		l->tickets.next++;
	return (true);
}

bool
ticket_issue(struct leaf *l, const struct delivery *d, struct str *ticket)
{
	struct buf *scratch = &links_room(leaf_worker(l))->ticket;
	struct way_back way;

	*ticket = STR_NONE;
	if (!link_knows_trails(&l->link) || d->returns || !needs_ticket(l, d))
		return (true);
	if (d->msg->origin == NULL || !way_back_read(d->msg->origin->way_back, &way))
		way.depth = 0;
	if (way.depth >= WAY_BACK_DEPTH_MAX || !seal(l, d, way.depth + 1, scratch))
		return (false);
	*ticket = buf_str(scratch);
	return (true);
}

/* ---- receiving one ---- */

static bool
needs_way_back(const struct leaf *l, const struct link_msg *m)
{
	const struct link_filter *filter = l->link.filter;

	if (m->origin.unmapped.n != 0)
		return (true);
	return (m->origin.nqueues != 0 && link_knows_trails(&l->link) && (m->ticket.n != 0 ||
	    (filter->permit != NULL && !link_filter_passes(filter, leaf_worker(l)->permits, m->received_as, STR_NONE))));
}

void
ticket_note_way_back(struct leaf *l, struct link_msg *m)
{
	struct buf *scratch = &links_room(leaf_worker(l))->way_back;
	struct way_back way;

	if (!needs_way_back(l, m))
		return;
	way = (struct way_back){ .zone = str_of(l->link.zone), .entry = str_of(l->tickets.entry), .outlet = l->link.id,
		.subject = m->received_as, .groups = link_knows_trails(&l->link) ? m->groups : STR_NONE, .ticket = m->ticket,
		.depth = m->ticket.n != 0 ? (uint8_t)m->ticket.p[0] : 1, .trail = m->ticket.n != 0 ? STR_NONE : m->origin.trail };
	if (way_back_write(&way, scratch) != 0)
		return;
	m->origin.way_back = buf_str(scratch);
	if (m->origin.trail.n != 0)
		m->origin.trail = STR(TRAIL_FRESH);
}

/* ---- its return ---- */

/* NULL: it has expired. */
static const uint8_t *
key_for(const struct leaf *l, uint64_t serial)
{
	const struct leaf_tickets *t = &l->tickets;

	for (uint32_t i = 0; i < t->nformer; i++)
		if (serial < t->former[i].end)
			return (mono_before(leaf_worker(l)->now, t->former[i].until) ? t->former[i].key : NULL);
	return (t->key);
}

static bool
fits_a_line(struct str s)
{
	return (s.n == 0 || (memchr(s.p, '\r', s.n) == NULL && memchr(s.p, '\n', s.n) == NULL));
}

/* What an earlier front has sealed is as hostile as its image. */
static bool
is_well_formed(const struct leaf *l, const struct contents *c)
{
	const struct account *a = accounts_get(&leaf_worker(l)->shared->accounts, c->account);

	return (a != NULL && (a == l->home->account || (c->flags & TICKET_IMPORTED) != 0) && c->subject.n > 0 &&
	    parser_is_word(c->subject) && parser_is_word(c->reply) && parser_is_word(c->cluster) && c->cluster.n < LINK_NAME_MAX &&
	    fits_a_line(c->words));
}

/* The contents lie in `plain`. */
static bool
unseal(const struct leaf *l, const struct link_msg *m, struct buf *plain, uint64_t *serial, struct contents *c)
{
	struct str payload = payload_of(&m->msg);
	const uint8_t *ticket = (const uint8_t *)m->ticket.p, *key;
	struct rd in;

	if (m->ticket.n < HEAD_BYTES + TAG_BYTES)
		return (false);
	in = rd_of(ticket + 1, HEAD_BYTES - 1);
	*serial = rd_u64(&in);
	if ((key = key_for(l, *serial)) == NULL || buf_room(plain, m->ticket.n) == NULL ||
	    crypto_aead_chacha20poly1305_decrypt(plain->data, NULL, NULL, ticket + HEAD_BYTES, m->ticket.n - HEAD_BYTES,
		(const uint8_t *)payload.p, payload.n, ticket + 1, key) != 0)
		return (false);
	in = rd_of(plain->data, m->ticket.n - HEAD_BYTES - TAG_BYTES);
	c->account = rd_u32(&in);
	c->flags = rd_u8(&in);
	c->subject = rd_str16(&in);
	c->reply = rd_str16(&in);
	c->headers = rd_str16(&in);
	c->words = rd_str16(&in);
	c->cluster = rd_str16(&in);
	c->way_back = rd_str16(&in);
	return (rd_end(&in) == 0 && (key == l->tickets.key || is_well_formed(l, c)));
}

/* False: it was used before, or is too old to tell. */
static bool
use_serial(struct leaf_tickets *t, uint64_t serial)
{
	uint8_t bit = (uint8_t)(1u << serial % 8);

	if (serial + WINDOW < t->redeemed_end || (t->redeemed == NULL && (t->redeemed = calloc(1, WINDOW / 8)) == NULL))
		return (false);
	if (serial > t->redeemed_end + WINDOW)
		t->redeemed_end = serial - WINDOW;
	for (; t->redeemed_end <= serial; t->redeemed_end++)
		t->redeemed[t->redeemed_end % WINDOW / 8] &= (uint8_t)~(1u << t->redeemed_end % 8);
	if ((t->redeemed[serial % WINDOW / 8] & bit) != 0)
		return (false);
	t->redeemed[serial % WINDOW / 8] |= bit;
	return (true);
}

static void
search_on(struct leaf *l, struct str group, const struct contents *c, struct str payload)
{
	struct worker *w = leaf_worker(l);
	struct link_msg m = { .msg = { .source = MSG_FROM_LEAF, .subject = c->subject, .origin = &m.origin },
		.origin = { .link = &l->link, .cluster = c->cluster }, .received_as = c->subject };
	struct buf trail = BUF_INIT(INT32_MAX);

	if (!link_read_queues(&l->link, c->words, &m) ||
	    trail_close(&trail, m.origin.trail, (c->flags & TICKET_IMPORTED) != 0 ? l->link.zone : l->link.stop) != 0 ||
	    msg_compose(&m.msg, w->mem.blobs, c->reply, c->headers, payload) != 0) {
		delivery_lost(w, NULL);
	} else {
		m.msg.joined = false;
		m.origin.queues = &group;
		m.origin.nqueues = 1;
		m.origin.trail = buf_str(&trail);
		m.origin.way_back = c->way_back;
		m.origin.shows_denied = (c->flags & TICKET_SHOWS_DENIED) != 0;
		(void)link_deliver(&l->link, accounts_get(&w->shared->accounts, c->account), &m);
		blob_drop(w->mem.blobs, m.msg.blob);
	}
	buf_free(&trail);
}

bool
ticket_redeem(struct leaf *l, struct link_msg *m)
{
	struct buf plain = BUF_INIT(INT32_MAX);
	struct contents c;
	uint64_t serial;
	int place;
	bool good = m->origin.nqueues == 1 && unseal(l, m, &plain, &serial, &c) &&
	    (place = way_back_place(c.words, m->origin.queues[0])) >= 0 && use_serial(&l->tickets, serial + (uint64_t)place);

	if (good)
		search_on(l, m->origin.queues[0], &c, payload_of(&m->msg));
	buf_free(&plain);
	return (good);
}

/* ---- in an image ---- */

struct str
ticket_redeemed(const struct leaf *l)
{
	return ((struct str){ (const char *)l->tickets.redeemed, l->tickets.redeemed != NULL ? WINDOW / 8 : 0 });
}

void
ticket_pack_keys(const struct leaf *l, struct image_out *out)
{
	const struct leaf_tickets *t = &l->tickets;
	struct mono now = leaf_worker(l)->now;

	for (uint32_t i = t->nformer == FORMER_KEYS_MAX; i < t->nformer; i++)
		if (mono_before(now, t->former[i].until))
			image_put_ticket_key(out, &(struct image_ticket_key){ .key = { (const char *)t->former[i].key, sizeof(t->key) },
			    .end = t->former[i].end, .until = t->former[i].until });
	if (t->next > t->first)
		image_put_ticket_key(out, &(struct image_ticket_key){ .key = { (const char *)t->key, sizeof(t->key) },
		    .end = t->next, .until = mono_add_ms(now, FORMER_KEY_MS) });
}

int
ticket_unpack(struct leaf *l, const struct image_leaf *r, struct err *e)
{
	struct leaf_tickets *t = &l->tickets;

	if (r->next_ticket > SERIAL_MAX || r->redeemed_end > SERIAL_MAX || (r->redeemed.n != 0 && r->redeemed.n != WINDOW / 8))
		return (err_set(e, "its tickets are invalid"));
	t->first = t->next = r->next_ticket;
	t->redeemed_end = r->redeemed_end;
	if (r->redeemed.n == 0)
		return (0);
	if ((t->redeemed = malloc(r->redeemed.n)) == NULL)
		return (err_set(e, "no memory"));
	memcpy(t->redeemed, r->redeemed.p, r->redeemed.n);
	return (0);
}

int
ticket_unpack_key(struct leaf *l, const struct image_ticket_key *r, struct err *e)
{
	struct mono latest = mono_add_ms(leaf_worker(l)->now, FORMER_KEY_MS);
	struct leaf_tickets *t = &l->tickets;

	if (t->nformer == FORMER_KEYS_MAX || r->key.n != sizeof(t->key) || r->end > t->first)
		return (err_set(e, "it is invalid"));
	if (t->former == NULL && (t->former = calloc(FORMER_KEYS_MAX, sizeof(*t->former))) == NULL)
		return (err_set(e, "no memory"));
	t->former[t->nformer] = (struct former_key){ .end = r->end, .until = mono_before(r->until, latest) ? r->until : latest };
	memcpy(t->former[t->nformer++].key, r->key.p, r->key.n);
	return (0);
}
