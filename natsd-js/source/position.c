#include "config.h"

#include "common/base/varint.h"
#include "natsd-js/source/position.h"

int
source_position_encode(struct buf *to, const struct source_position *p)
{
	size_t most = 3 * VARINT_MAX + p->name.n + p->identity.n;
	uint8_t *room = buf_room(to, most);
	struct wr out;

	if (room == NULL)
		return (-1);
	out = wr_of(room, most);
	wr_uvarint(&out, p->name.n);
	wr_bytes(&out, p->name.p, p->name.n);
	wr_uvarint(&out, p->seq);
	wr_uvarint(&out, p->identity.n);
	wr_bytes(&out, p->identity.p, p->identity.n);
	to->len += wr_len(&out);
	return (0);
}

struct source_position
source_position_decode(struct rd *in)
{
	struct source_position p = { .name = rd_bytes(in, rd_uvarint(in)) };

	p.seq = rd_uvarint(in);
	p.identity = rd_bytes(in, rd_uvarint(in));
	return (p);
}
