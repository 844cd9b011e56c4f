#include "config.h"

#include "natsd-front/leaf/ticket.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/mapping.h"
#include "common/text/header.h"
#include "natsd-front/account/request_info.h"
#include "natsd-front/deliver/trail.h"
#include "natsd-front/deliver/way_back.h"
#include "natsd-front/leaf/seal.h"

/*
 * Size of the replay window: a job's return token is refused once a token whose serial number is at
 * least this much higher has come back.
 */
#define WINDOW ((uint64_t)1 << 18)
/* A job's return token may take 1/LINE_PART of the longest allowed line. */
#define LINE_PART 4
/*
 * A job sent on a leaf connection carries a token with which the other server can return it.  To
 * keep tokens short, their data is stored on this server instead (notes.h), up to this many bytes
 * per connection and expiry period.  Beyond that, only data too large for a token is stored.
 */
#define SPARING_NOTES_BYTES ((size_t)4 << 20)
#define FORMER_KEYS_MAX 16u
#define FORMER_KEY_MS 30000
/* Highest serial number accepted in a hand-over, so that the counters cannot wrap. */
#define SERIAL_MAX (UINT64_C(1) << 62)

struct former_key {
	uint8_t key[SEAL_KEY_BYTES];
	uint64_t end; /* one more than the serial number of the last token made with this key */
	struct mono until;
};

static size_t
noted(const struct leaf *l)
{
	return (leaf_own(l)->tickets.notes.bytes.len);
}

/*
 * Updates the account's total of data stored about returnable jobs, after this connection's part
 * has changed from `before` bytes.  If it has shrunk, the unsigned addition wraps and so subtracts.
 */
static void
count_notes(const struct leaf *l, size_t before)
{
	if (noted(l) != before)
		atomic_fetch_add_explicit(&leaf_public(l)->home->noted, noted(l) - before, memory_order_relaxed);
}

void
ticket_begin(struct leaf *l)
{
	const struct options *o = leaf_options(l);
	const char *peer = leaf_peer(l)->cluster[0] != '\0' ? leaf_peer(l)->cluster
	    : link_knows_trails(leaf_link(l)) ? leaf_peer(l)->stop : leaf_peer(l)->name;
	char name[LINK_NAME_MAX + 1 + NAME_HASH_CHARS], cluster[NAME_HASH_CHARS + 1], server[NAME_HASH_CHARS + 1];

	snprintf(name, sizeof(name), "%s %s", peer, name_hash(str_of(leaf_conn(l)->account->name), server).p);
	(void)name_hash(str_of(name), leaf_peer_to_change(l)->zone);
	snprintf(leaf_own(l)->tickets.entry, sizeof(leaf_own(l)->tickets.entry), "_GR_.%.*s.%.*s.", (int)REPLY_HASH_BYTES,
	    name_hash(str_of(o->gateway_name), cluster).p, (int)REPLY_HASH_BYTES, name_hash(str_of(o->server_id), server).p);
	randombytes_buf(leaf_own(l)->tickets.key, sizeof(leaf_own(l)->tickets.key));
}

void
ticket_end(struct leaf *l)
{
	size_t before = noted(l);

	if (leaf_own(l)->tickets.former != NULL)
		sodium_memzero(leaf_own(l)->tickets.former, FORMER_KEYS_MAX * sizeof(*leaf_own(l)->tickets.former));
	free(leaf_own(l)->tickets.former);
	free(leaf_own(l)->tickets.redeemed);
	notes_free(&leaf_own(l)->tickets.notes);
	count_notes(l, before);
	sodium_memzero(&leaf_own(l)->tickets, sizeof(leaf_own(l)->tickets));
}

void
ticket_age(struct leaf *l)
{
	size_t before = noted(l);

	notes_age(&leaf_own(l)->tickets.notes, (struct mono){ leaf_link(l)->pinged }, leaf_worker(l)->now);
	count_notes(l, before);
}

static struct str
payload_of(const struct msg *m)
{
	return ((struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
}

/*
 * Empties the account name in the Nats-Request-Info header, if there is one; *headers then points
 * into `room`.  False: no memory.
 *
 * A job sent over a leaf connection carries a token, which proves that the job is unchanged if it
 * comes back.  Other servers rewrite the account name, so the token is made and verified with that
 * name empty.
 */
static bool
blank_requester(struct str *headers, struct buf *room)
{
	if (header_get(*headers, LEAF_REQUEST_INFO).p == NULL)
		return (true);
	if (leaf_bind_request_info(room, *headers, STR("")) != 0)
		return (false);
	*headers = buf_str(room);
	return (true);
}

/* ---- sending a job ---- */

/*
 * Whether there may be queue members that we do not announce on this connection; see
 * visible_sources() in interest.c.
 */
static bool
hides_members(const struct leaf *l)
{
	const struct shared *sh = leaf_worker(l)->shared;

	if (!leaf_is_spoke(l))
		return (leaf_peer(l)->isolated);
	return (leaf_peer(l)->isolated || sh->cluster != NULL || sh->gateways != NULL || leaf_public(l)->home->spokes > 1);
}

static bool
needs_ticket(const struct leaf *l, const struct delivery *d)
{
	const struct mappings *mappings = leaf_conn(l)->limits->mappings;

	return (d->exported != NULL || (d->msg->origin != NULL && d->msg->origin->way_back.n != 0) ||
	    leaf_public(l)->receive != NULL ||
	    (mappings != NULL && mappings_match(mappings, msg_to(d->msg))) || hides_members(l));
}

static struct str
headers_of(const struct msg *m)
{
	return ((struct str){ m->body.p, m->hdr });
}

static struct seal_job
job_of(const struct delivery *d, struct str reply)
{
	static const struct msg_origin here;
	const struct delivery *first = d->exported != NULL ? d->exported : d;
	const struct msg_origin *from = first->msg->origin != NULL ? first->msg->origin : &here;

	return ((struct seal_job){ .account = first != d ? first->account->id : 0, .stream_subject_denied = from->stream_subject_denied,
	    .subject = msg_to(first->msg), .reply = reply, .headers = headers_of(first->msg), .words = d->queues,
	    .cluster = from->cluster, .way_back = from->way_back });
}

/* Whether the job's headers will survive the trip if the other server returns the job undelivered.
 * If not, they must be saved with the token that accompanies the job.  Other servers overwrite the
 * account in Nats-Request-Info, so that is saved in job->requester. */
static bool
headers_come_back(const struct leaf *l, struct seal_job *job)
{
	const struct account *a;

	if (!leaf_peer(l)->takes_headers || !seal_can_carry(job->headers))
		return (false);
	if (header_get(job->headers, LEAF_REQUEST_INFO).p == NULL)
		return (true);
	if ((a = request_info_account(&leaf_worker(l)->shared->accounts, job->headers, false)) != NULL)
		job->requester = a->id;
	return (job->requester != 0);
}

/*
 * A leaf connection stores data about the jobs that it has sent, in case they are returned, in an
 * old and a young generation (notes.h).  Returns the size to which the young one may grow, so that
 * the data of all the account's leaf connections stays within `most` bytes.
 */
static size_t
notes_limit(const struct leaf *l, size_t most)
{
	size_t all = atomic_load_explicit(&leaf_public(l)->home->noted, memory_order_relaxed);

	return (noted(l) - leaf_own(l)->tickets.notes.old_bytes + (all < most ? most - all : 0));
}

/*
 * Returns the size limits for the token with which the next job can be returned, and for the token
 * data that this server stores (notes.h).  One message may be sent on all of the account's leaf
 * connections, so their stored data shares one budget of max_pending bytes.
 */
static struct seal_space
space_of(struct leaf *l)
{
	size_t most = leaf_worker(l)->settings->max_pending, sparing = notes_limit(l, most / 2);

	return ((struct seal_space){ .notes = &leaf_own(l)->tickets.notes, .ticket_max = leaf_line_max(l) / LINE_PART,
	    .sparing_max = sparing < SPARING_NOTES_BYTES ? sparing : SPARING_NOTES_BYTES, .notes_max = notes_limit(l, most) });
}

/*
 * Encodes the token with which the other server can return the job; false: too large, or no memory.
 * If the job has crossed a stream import, the token gets the reply subject from the exporting
 * account, since the import strips the gateway prefix from reply subjects.
 */
static bool
write_ticket(struct leaf *l, const struct delivery *d, uint8_t depth, struct buf *ticket)
{
	struct leaf_tickets *t = &leaf_own(l)->tickets;
	struct link_worker_state *room = links_worker_state(leaf_worker(l));
	struct seal_carrier sent = { .subject = msg_to(d->msg), .payload = payload_of(d->msg) };
	struct seal_job job;

	if (link_put_reply(&room->sealed_reply, d->exported != NULL ? d->exported->msg : d->msg) != 0)
		return (false);
	job = job_of(d, buf_str(&room->sealed_reply));
	sent.reply = job.reply;
	sent.headers = headers_come_back(l, &job) ? job.headers : STR_NONE;
	return (blank_requester(&sent.headers, &room->sealed_headers) &&
	    seal_write((struct seal_key){ t->key, t->next }, depth, &job, &sent, space_of(l), ticket) == 0);
}

/*
 * Writes the job's return token, and reserves one serial number for each listed queue group, so
 * that the job can be returned once per group.
 */
static bool
seal(struct leaf *l, const struct delivery *d, uint8_t depth, struct buf *ticket)
{
	size_t before = noted(l);

	if (!write_ticket(l, d, depth, ticket))
		return (false);
	count_notes(l, before);
	for (struct str words = d->queues; words.n > 0; (void)str_cut(&words, ' '))
		leaf_own(l)->tickets.next++;
	return (true);
}

bool
ticket_issue(struct leaf *l, const struct delivery *d, struct str *ticket)
{
	struct buf *scratch = &links_worker_state(leaf_worker(l))->ticket;
	struct way_back way;

	*ticket = STR_NONE;
	if (!link_knows_trails(leaf_link(l)) || d->returns || !needs_ticket(l, d))
		return (true);
	if (d->msg->origin == NULL || !way_back_read(d->msg->origin->way_back, &way))
		way.depth = 0;
	if (way.depth >= WAY_BACK_DEPTH_MAX || !seal(l, d, way.depth + 1, scratch))
		return (false);
	*ticket = buf_str(scratch);
	return (true);
}

/* ---- receiving a job ---- */

static bool
needs_way_back(const struct leaf *l, const struct link_msg *m)
{
	const struct link_filter *filter = leaf_peer(l)->filter;

	if (m->origin.unmapped.n != 0)
		return (true);
	return (m->origin.nqueues != 0 && link_knows_trails(leaf_link(l)) && (m->ticket.n != 0 ||
	    (filter->permit != NULL && !link_filter_passes(filter, leaf_worker(l)->permits, m->received_as, STR_NONE))));
}

void
ticket_note_way_back(struct leaf *l, struct link_msg *m)
{
	struct buf *scratch = &links_worker_state(leaf_worker(l))->way_back;
	struct way_back way;

	if (!needs_way_back(l, m))
		return;
	way = (struct way_back){ .zone = str_of(leaf_peer(l)->zone),
		.entry = str_of(leaf_own(l)->tickets.entry), .outlet = leaf_link(l)->id,
		.subject = m->received_as, .groups = link_knows_trails(leaf_link(l)) ? m->groups : STR_NONE,
		.ticket = m->ticket,
		.depth = m->ticket.n != 0 ? (uint8_t)m->ticket.p[0] : 1, .trail = m->ticket.n != 0 ? STR_NONE : m->origin.trail };
	if (way_back_write(&way, scratch) != 0)
		return;
	m->origin.way_back = buf_str(scratch);
	if (m->origin.trail.n != 0)
		m->origin.trail = STR(TRAIL_FRESH);
}

/* ---- taking back a returned job ---- */

/* The key that made the job's return token with this serial number.  NULL: the key has expired. */
static const uint8_t *
key_for(const struct leaf *l, uint64_t serial)
{
	const struct leaf_tickets *t = &leaf_own(l)->tickets;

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

/*
 * Whether a job that the other server has returned has a valid account, and fields that are safe in
 * a protocol line.  This is checked if the token that authenticates the job was made by an earlier
 * front, which may have been compromised.
 */
static bool
is_well_formed(const struct leaf *l, const struct seal_job *c)
{
	return ((c->account == 0 || accounts_get(&leaf_worker(l)->shared->accounts, c->account) != NULL) && c->subject.n > 0 &&
	    parser_is_word(c->subject) && parser_is_word(c->reply) && parser_is_word(c->cluster) && c->cluster.n < LINK_NAME_MAX &&
	    fits_a_line(c->words));
}

/*
 * Finds the key for a job's return token by its serial number.  False: the key has expired, or no
 * such token was issued.
 */
static bool
find_key(const struct leaf *l, uint64_t serial, struct seal_key *k)
{
	*k = (struct seal_key){ serial < leaf_own(l)->tickets.next ? key_for(l, serial) : NULL, serial };
	return (k->key != NULL);
}

struct opening { /* buffers for the strings of a returned job that are not in its message */
	struct buf blanked, plain[2], headers;
};

static bool
restore_requester(const struct leaf *l, struct seal_job *job, struct buf *room)
{
	const struct account *a = accounts_get(&leaf_worker(l)->shared->accounts, job->requester);

	if (a == NULL || leaf_bind_request_info(room, job->headers, str_of(a->name)) != 0)
		return (false);
	job->headers = buf_str(room);
	return (true);
}

static bool
unseal(const struct leaf *l, const struct link_msg *m, struct opening *o, struct seal_key *k, struct seal_job *job)
{
	const struct leaf_tickets *t = &leaf_own(l)->tickets;
	struct seal_carrier returned = { .subject = m->msg.subject, .reply = m->msg.reply,
		.headers = headers_of(&m->msg), .payload = payload_of(&m->msg), .group = m->origin.queues[0] };

	if (m->ticket.n == 0 || !blank_requester(&returned.headers, &o->blanked))
		return (false);
	if (find_key(l, seal_serial(m->ticket, t->next), k) && seal_open(*k, m->ticket, &returned, &t->notes, o->plain, job))
		return ((k->key == t->key || is_well_formed(l, job)) &&
		    (job->requester == 0 || restore_requester(l, job, &o->headers)));
	return (find_key(l, seal_legacy_serial(m->ticket), k) && k->key != t->key &&
	    seal_open_legacy(*k, m->ticket, returned.payload, leaf_public(l)->home->account->id, o->plain, job) &&
	    is_well_formed(l, job));
}

/*
 * Marks the serial number of a job's token as returned.  False: it was returned before, is too old
 * to tell, or there is no memory.
 */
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
search_on(struct leaf *l, struct str group, const struct seal_job *c, struct str payload)
{
	struct worker *w = leaf_worker(l);
	struct link_msg m = { .msg = { .source = MSG_FROM_LEAF, .subject = c->subject, .origin = &m.origin },
		.origin = { .link = leaf_link(l), .cluster = c->cluster }, .received_as = c->subject };
	struct buf trail = BUF_INIT(INT32_MAX);

	if (!link_read_queues(leaf_link(l), c->words, &m) ||
	    trail_close(&trail, m.origin.trail, c->account != 0 ? leaf_peer(l)->zone : leaf_peer(l)->stop) != 0 ||
	    msg_compose(&m.msg, w->mem.blobs, c->reply, c->headers, payload) != 0) {
		delivery_lost(w, NULL);
	} else {
		m.returns = true;
		m.msg.joined = false;
		m.origin.queues = &group;
		m.origin.nqueues = 1;
		m.origin.trail = buf_str(&trail);
		m.origin.way_back = c->way_back;
		m.origin.stream_subject_denied = c->stream_subject_denied;
		(void)link_deliver(leaf_link(l),
		    c->account != 0 ? accounts_get(&w->shared->accounts, c->account) : leaf_public(l)->home->account, &m);
		blob_drop(w->mem.blobs, m.msg.blob);
	}
	buf_free(&trail);
}

bool
ticket_redeem(struct leaf *l, struct link_msg *m)
{
	const struct buf empty = BUF_INIT(INT32_MAX);
	struct opening o = { empty, { empty, empty }, empty };
	struct seal_job c;
	struct seal_key k;
	int place;
	bool good = m->origin.nqueues == 1 && unseal(l, m, &o, &k, &c) &&
	    (place = way_back_group_index(c.words, m->origin.queues[0])) >= 0 &&
	    use_serial(&leaf_own(l)->tickets, k.serial + (uint64_t)place);

	if (good)
		search_on(l, m->origin.queues[0], &c, payload_of(&m->msg));
	buf_free(&o.blanked);
	buf_free(&o.plain[0]);
	buf_free(&o.plain[1]);
	buf_free(&o.headers);
	return (good);
}

/* ---- saving and restoring in a hand-over ---- */

struct str
ticket_redeemed(const struct leaf *l)
{
	return ((struct str){ (const char *)leaf_own(l)->tickets.redeemed,
	    leaf_own(l)->tickets.redeemed != NULL ? WINDOW / 8 : 0 });
}

void
ticket_pack(const struct leaf *l, struct image_out *out)
{
	const struct leaf_tickets *t = &leaf_own(l)->tickets;
	struct mono now = leaf_worker(l)->now;

	if (t->notes.first + t->notes.bytes.len != 0)
		image_put_ticket_notes(out, &(struct image_ticket_notes){ t->notes.first, buf_str(&t->notes.bytes) });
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
	struct leaf_tickets *t = &leaf_own(l)->tickets;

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
ticket_unpack_notes(struct leaf *l, const struct image_ticket_notes *r, struct err *e)
{
	if (r->first > SERIAL_MAX)
		return (err_set(e, "it is invalid"));
	if (notes_inherit(&leaf_own(l)->tickets.notes, r->first, r->bytes, leaf_worker(l)->now) != 0)
		return (err_set(e, "no memory"));
	count_notes(l, 0);
	return (0);
}

int
ticket_unpack_key(struct leaf *l, const struct image_ticket_key *r, struct err *e)
{
	struct mono latest = mono_add_ms(leaf_worker(l)->now, FORMER_KEY_MS);
	struct leaf_tickets *t = &leaf_own(l)->tickets;

	if (t->nformer == FORMER_KEYS_MAX || r->key.n != sizeof(t->key) || r->end > t->first)
		return (err_set(e, "it is invalid"));
	if (t->former == NULL && (t->former = calloc(FORMER_KEYS_MAX, sizeof(*t->former))) == NULL)
		return (err_set(e, "no memory"));
	t->former[t->nformer] = (struct former_key){ .end = r->end, .until = mono_before(r->until, latest) ? r->until : latest };
	memcpy(t->former[t->nformer++].key, r->key.p, r->key.n);
	return (0);
}
