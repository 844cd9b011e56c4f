#include "config.h"

#include "common/crypto/name_hash.h"
#include "common/message/group_frame.h"

static bool
is_base62(char c)
{
	return ((c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z'));
}

uint64_t
peer_of_name(struct str server_name)
{
	char hash[NAME_HASH_CHARS + 1];

	return (peer_of_text(name_hash(server_name, hash)));
}

uint64_t
peer_of_text(struct str text)
{
	struct rd in = rd_of(text.p, text.n);

	if (text.n != PEER_ID_BYTES)
		return (0);
	for (size_t i = 0; i < text.n; i++)
		if (!is_base62(text.p[i]))
			return (0);
	return (rd_u64(&in));
}

struct peer_text
peer_text(uint64_t id)
{
	struct peer_text t = { "" };

	id = htole64(id);
	memcpy(t.text, &id, sizeof(id));
	return (t);
}

bool
group_item_next(struct rd *in, unsigned *type, struct str *bytes)
{
	struct str item;

	if (rd_left(in) == 0)
		return (false);
	if ((item = rd_str32(in)).n == 0) {
		in->short_ = true;
		return (false);
	}
	*type = (uint8_t)item.p[0];
	*bytes = (struct str){ item.p + 1, item.n - 1 };
	return (true);
}

static int
read_peers(struct rd *in, size_t each, struct str *peers)
{
	*peers = rd_bytes(in, rd_left(in));
	return (peers->n % each != 0 || peers->n / each > GROUP_PEERS_MAX ? -1 : rd_end(in));
}

void
group_open_encode(struct wr *out, const struct group_open *o)
{
	wr_str16(out, o->name);
	wr_str16(out, o->account);
	wr_u32(out, o->traffic_account);
	wr_u32(out, o->options);
	wr_u32(out, o->size);
	wr_bytes(out, o->peers.p, o->peers.n);
}

int
group_open_decode(struct str data, struct group_open *o)
{
	struct rd in = rd_of(data.p, data.n);

	o->name = rd_str16(&in);
	o->account = rd_str16(&in);
	o->traffic_account = rd_u32(&in);
	o->options = rd_u32(&in);
	o->size = rd_u32(&in);
	if (o->name.n == 0 || o->name.n > GROUP_NAME_MAX || o->size > GROUP_PEERS_MAX)
		return (-1);
	return (read_peers(&in, PEER_ID_BYTES, &o->peers));
}

void
group_status_encode(struct wr *out, const struct group_status *s)
{
	wr_u64(out, s->term);
	wr_u64(out, s->leader);
	wr_u64(out, s->commit);
	wr_u64(out, s->last);
	wr_u64(out, s->snapshot);
	wr_u32(out, s->size);
	wr_u32(out, s->quorum);
	wr_u32(out, s->state);
	wr_bytes(out, s->peers.p, s->peers.n);
}

int
group_status_decode(struct str data, struct group_status *s)
{
	struct rd in = rd_of(data.p, data.n);

	s->term = rd_u64(&in);
	s->leader = rd_u64(&in);
	s->commit = rd_u64(&in);
	s->last = rd_u64(&in);
	s->snapshot = rd_u64(&in);
	s->size = rd_u32(&in);
	s->quorum = rd_u32(&in);
	s->state = rd_u32(&in);
	return (read_peers(&in, GROUP_PEER_BYTES, &s->peers));
}

void
group_peer_encode(struct wr *out, const struct group_peer *p)
{
	wr_u64(out, p->id);
	wr_u64(out, p->match);
	wr_u32(out, p->state);
}

bool
group_peer_next(struct rd *in, struct group_peer *p)
{
	p->id = rd_u64(in);
	p->match = rd_u64(in);
	p->state = rd_u32(in);
	return (!in->short_);
}

int
group_pieces_add(struct buf *pieces, uint64_t offset, struct str piece)
{
	if (offset == 0) {
		buf_free(pieces);
		*pieces = BUF_INIT(UINT32_MAX);
	}
	return (offset == pieces->len ? buf_add_str(pieces, piece) : -1);
}
