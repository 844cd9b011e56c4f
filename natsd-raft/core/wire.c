#include "config.h"

#include "natsd-raft/core/wire.h"

#include "common/base/num.h"
#include "common/base/varint.h"
#include "common/crypto/name_hash.h"

#define PREFIX "$NRG."

static const char *const classes[] = {
	[CHANNEL_APPEND] = "AE",
	[CHANNEL_BALLOT] = "V",
	[CHANNEL_PROPOSE] = "P",
	[CHANNEL_REMOVE] = "RP",
	[CHANNEL_CREDENTIALS] = "H",
	[CHANNEL_ACK] = "R",
	[CHANNEL_VOTE] = "VR",
	[CHANNEL_PRE_VOTE] = "PV",
	[CHANNEL_CATCHUP] = "CR",
	[CHANNEL_PROGRESS] = "CP",
	[CHANNEL_SNAPSHOT] = "SR",
	[CHANNEL_SIGNAL] = "N",
};

bool
wire_group_valid(struct str name)
{
	for (size_t i = 0; i < name.n; i++)
		if (name.p[i] == '\0' || strchr(NAME_HASH_DIGITS "-_", name.p[i]) == NULL)
			return (false);
	return (name.n > 0 && name.n <= GROUP_NAME_MAX);
}

static uint64_t
rd_id(struct rd *in)
{
	uint64_t id = peer_of_text(rd_bytes(in, PEER_ID_BYTES));

	in->short_ |= id == 0;
	return (id);
}

static uint64_t
rd_number(struct rd *in)
{
	uint64_t n = rd_u64(in);

	in->short_ |= n > WIRE_NUMBER_MAX;
	return (n);
}

static struct wire_point
rd_point(struct rd *in)
{
	uint64_t term = rd_number(in);

	return ((struct wire_point){ term, rd_number(in) });
}

static void
wr_point(struct wr *out, struct wire_point p)
{
	wr_u64(out, p.term);
	wr_u64(out, p.index);
}

static struct str
written(const struct wr *out)
{
	return ((struct str){ (const char *)out->start, wr_len(out) });
}

/* ---- appends ---- */

void
wire_item_encode(struct wr *out, const struct wire_item *item)
{
	group_item_head(out, item->type, item->data.n);
	wr_bytes(out, item->data.p, item->data.n);
}

int
wire_append_decode(struct str bytes, struct wire_append *a)
{
	struct rd in = rd_of(bytes.p, bytes.n);
	struct wire_item item;

	a->leader = peer_of_text(rd_bytes(&in, PEER_ID_BYTES));
	a->term = rd_number(&in);
	a->commit = rd_number(&in);
	a->previous = rd_point(&in);
	a->count = rd_u16(&in);
	a->control = false;
	if (in.short_)
		return (-1);
	for (unsigned i = 0; i < a->count; i++) {
		if (!group_item_next(&in, &item.type, &item.data))
			return (-1);
		a->control |= item.type >= ITEM_MEMBERS && item.type <= ITEM_TRANSFER;
	}
	a->items.p = bytes.p + WIRE_APPEND_HEAD;
	a->items.n = bytes.n - WIRE_APPEND_HEAD - rd_left(&in);
	a->sender_term = rd_uvarint(&in);
	if (a->sender_term == 0 || in.short_)
		a->sender_term = a->term;
	a->trailer = rd_bytes(&in, rd_left(&in));
	return (a->sender_term > WIRE_NUMBER_MAX || a->sender_term < a->term ? -1 : 0);
}

void
wire_append_head(struct wr *out, const struct wire_append *a)
{
	wr_u64(out, a->leader);
	wr_u64(out, a->term);
	wr_u64(out, a->commit);
	wr_point(out, a->previous);
	wr_u16(out, a->count);
}

int
wire_ack_decode(struct str bytes, struct wire_ack *a)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	a->at = rd_point(&in);
	a->from = rd_id(&in);
	a->flags = ACK_SNAPSHOT;
	if (rd_left(&in) > 0)
		a->flags = rd_u8(&in) & (ACK_STORED | ACK_DOUBT | ACK_OVERFULL | ACK_MEMORY | ACK_INCOMPLETE);
	return (rd_end(&in));
}

struct str
wire_ack_encode(uint8_t to[WIRE_ACK_BYTES], const struct wire_ack *a)
{
	struct wr out = wr_of(to, WIRE_ACK_BYTES);

	wr_point(&out, a->at);
	wr_u64(&out, a->from);
	if ((a->flags & ACK_SNAPSHOT) == 0)
		wr_u8(&out, a->flags);
	return (written(&out));
}

/* ---- elections ---- */

int
wire_ballot_decode(struct str bytes, struct wire_ballot *b)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	b->term = rd_number(&in);
	b->last = rd_point(&in);
	b->candidate = rd_id(&in);
	return (rd_end(&in));
}

struct str
wire_ballot_encode(uint8_t to[WIRE_BALLOT_BYTES], const struct wire_ballot *b)
{
	struct wr out = wr_of(to, WIRE_BALLOT_BYTES);

	wr_u64(&out, b->term);
	wr_point(&out, b->last);
	wr_u64(&out, b->candidate);
	return (written(&out));
}

int
wire_vote_decode(struct str bytes, struct wire_vote *v)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	v->term = rd_number(&in);
	v->from = rd_id(&in);
	v->flags = rd_u8(&in);
	return (rd_end(&in));
}

struct str
wire_vote_encode(uint8_t to[WIRE_VOTE_BYTES], const struct wire_vote *v)
{
	struct wr out = wr_of(to, WIRE_VOTE_BYTES);

	wr_u64(&out, v->term);
	wr_u64(&out, v->from);
	wr_u8(&out, v->flags);
	return (written(&out));
}

/* ---- membership ---- */

bool
wire_members_has(const struct wire_members *m, uint64_t id)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (m->ids[i] == id)
			return (true);
	return (false);
}

void
wire_members_add(struct wire_members *m, uint64_t id)
{
	if (id != 0 && m->count < GROUP_PEERS_MAX && !wire_members_has(m, id))
		m->ids[m->count++] = id;
}

void
wire_members_remove(struct wire_members *m, uint64_t id)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (m->ids[i] == id)
			m->ids[i] = m->ids[--m->count];
}

/* Reads the list of recent terms with their first indexes.  A malformed list is read as empty. */
static void
rd_lineage(struct rd *in, struct wire_lineage *l)
{
	uint32_t count = rd_u8(in);

	for (uint32_t i = 0; i < count && i < WIRE_LINEAGE_MAX; i++) {
		l->terms[i].index = rd_number(in);
		l->terms[i].nonce = rd_u32(in);
	}
	l->count = in->short_ || count > WIRE_LINEAGE_MAX ? 0 : count;
}

static void
wr_lineage(struct wr *out, const struct wire_lineage *l)
{
	wr_u8(out, (uint8_t)l->count);
	for (uint32_t i = 0; i < l->count; i++) {
		wr_u64(out, l->terms[i].index);
		wr_u32(out, l->terms[i].nonce);
	}
}

int
wire_members_decode(struct str bytes, struct wire_members *m)
{
	struct rd in = rd_of(bytes.p, bytes.n);
	uint32_t count;

	m->count = 0;
	m->history = m->lineage.count = 0;
	m->size = rd_u32(&in);
	if ((count = rd_u32(&in)) > GROUP_PEERS_MAX)
		return (-1);
	for (uint32_t i = 0; i < count; i++)
		wire_members_add(m, rd_id(&in));
	if (in.short_)
		return (-1);
	(void)rd_u16(&in);
	m->history = rd_u64(&in);
	rd_lineage(&in, &m->lineage);
	return (0);
}

struct str
wire_members_encode(uint8_t to[WIRE_MEMBERS_BYTES], const struct wire_members *m)
{
	struct wr out = wr_of(to, WIRE_MEMBERS_BYTES);

	wr_u32(&out, m->size);
	wr_u32(&out, m->count);
	for (uint32_t i = 0; i < m->count; i++)
		wr_u64(&out, m->ids[i]);
	wr_u16(&out, 0); /* nats-server's domain extension state, which receivers ignore */
	if (m->history != 0 || m->lineage.count > 0) {
		wr_u64(&out, m->history);
		wr_lineage(&out, &m->lineage);
	}
	return (written(&out));
}

int
wire_credentials_decode(struct str bytes, struct wire_credentials *c)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	c->has_assets = (rd_u8(&in) & 1) != 0;
	return (wire_members_decode(rd_bytes(&in, rd_left(&in)), &c->members));
}

void
wire_credentials_encode(struct wr *out, const struct wire_credentials *c)
{
	uint8_t bytes[WIRE_MEMBERS_BYTES];
	struct str members = wire_members_encode(bytes, &c->members);

	wr_u8(out, c->has_assets ? 1 : 0);
	wr_bytes(out, members.p, members.n);
}

/* ---- natsd-only messages (struct wire_signal) ---- */

int
wire_signal_decode(struct str bytes, struct wire_signal *s)
{
	struct rd in = rd_of(bytes.p, bytes.n);

	s->type = rd_u8(&in);
	s->from = rd_id(&in);
	s->serial = rd_u64(&in);
	s->term = rd_number(&in);
	s->index = rd_number(&in);
	s->value = rd_u64(&in);
	s->data = rd_bytes(&in, rd_left(&in));
	return (rd_end(&in));
}

void
wire_signal_encode(struct wr *out, const struct wire_signal *s)
{
	wr_u8(out, s->type);
	wr_u64(out, s->from);
	wr_u64(out, s->serial);
	wr_u64(out, s->term);
	wr_u64(out, s->index);
	wr_u64(out, s->value);
	wr_bytes(out, s->data.p, s->data.n);
}

/* ---- subjects ---- */

int
wire_subject_decode(struct str text, struct wire_subject *s)
{
	struct str class;
	unsigned channel = 0;

	if (!str_starts(text, STR(PREFIX)))
		return (-1);
	(void)str_cut(&text, '.');
	class = str_cut(&text, '.');
	while (!str_eq(class, str_of(classes[channel])))
		if (++channel > CHANNEL_SIGNAL)
			return (-1);
	*s = (struct wire_subject){ .channel = (enum wire_channel)channel, .group = text };
	if (channel < CHANNEL_ACK)
		return (0);
	s->server = peer_of_text(str_cut(&text, '.'));
	s->group = str_cut(&text, '.');
	return (s->server == 0 ? -1 : num_parse_u64(text, 0, UINT64_MAX, &s->token));
}

struct str
wire_subject_encode(char to[WIRE_SUBJECT_MAX], const struct wire_subject *s)
{
	struct wr out = wr_of(to, WIRE_SUBJECT_MAX);
	char token[20];

	wr_bytes(&out, PREFIX, strlen(PREFIX));
	wr_bytes(&out, classes[s->channel], strlen(classes[s->channel]));
	wr_u8(&out, '.');
	if (s->channel < CHANNEL_ACK) {
		wr_bytes(&out, s->group.p, s->group.n);
		return (written(&out));
	}
	wr_u64(&out, s->server);
	wr_u8(&out, '.');
	wr_bytes(&out, s->group.p, s->group.n);
	wr_u8(&out, '.');
	wr_bytes(&out, token, num_put_u64(token, s->token));
	return (written(&out));
}

bool
wire_reply_is(struct str reply, enum wire_channel channel)
{
	struct wire_subject s;

	return (wire_subject_decode(reply, &s) == 0 && s.channel == channel);
}
