#include "config.h"

#include <event2/buffer.h>

#include "common/base/cursor.h"
#include "common/crypto/ocsp_table.h"
#include "common/jwt/jwt.h"
#include "common/message/keeper_message.h"

#define HEAD_BYTES 6u

static size_t
size_of(const struct keep_msg *m)
{
	return (HEAD_BYTES + m->account.n + m->text.n);
}

int
keep_write(struct evbuffer *to, const struct keep_msg *m)
{
	struct evbuffer_iovec room;
	struct wr out;

	if (evbuffer_reserve_space(to, (ev_ssize_t)size_of(m), &room, 1) != 1)
		return (-1);
	room.iov_len = size_of(m);
	out = wr_of(room.iov_base, room.iov_len);
	wr_u8(&out, (uint8_t)m->type);
	wr_u8(&out, (uint8_t)m->account.n);
	wr_u32(&out, (uint32_t)m->text.n);
	wr_bytes(&out, m->account.p, m->account.n);
	wr_bytes(&out, m->text.p, m->text.n);
	return (evbuffer_commit_space(to, &room, 1));
}

int
keep_write_table(struct evbuffer *to, enum keep_type type, const struct ocsp_table *table)
{
	const struct ocsp_entry *e;

	NAME_LIST_FOREACH(e, &table->entries) {
		struct keep_msg m = { type, ocsp_key(e->fingerprint), e->der };

		if (keep_write(to, &m) != 0)
			return (-1);
	}
	return (0);
}

int
keep_peek(struct evbuffer *from, struct keep_msg *m)
{
	uint8_t head[HEAD_BYTES] = { 0 }, *all;
	struct rd in = rd_of(head, sizeof(head));

	if (evbuffer_copyout(from, head, sizeof(head)) != (ev_ssize_t)sizeof(head))
		return (0);
	m->type = (enum keep_type)rd_u8(&in);
	m->account.n = rd_u8(&in);
	m->text.n = rd_u32(&in);
	if (m->type < KEEP_SCAN || m->type > KEEP_STAPLE || m->text.n > JWT_MAX)
		return (-1);
	if (evbuffer_get_length(from) < size_of(m))
		return (0);
	if ((all = evbuffer_pullup(from, (ev_ssize_t)size_of(m))) == NULL)
		return (-1);
	m->account.p = (const char *)all + HEAD_BYTES;
	m->text.p = m->account.p + m->account.n;
	if (m->type == KEEP_SCAN || m->type == KEEP_DONE)
		return (m->account.n == 0 ? 1 : -1);
	if (m->type == KEEP_OCSP || m->type == KEEP_STAPLE)
		return (m->account.n == OCSP_FINGERPRINT_BYTES ? 1 : -1);
	return (nkey_is(m->account, NKEY_ACCOUNT) ? 1 : -1);
}

void
keep_drain(struct evbuffer *from, const struct keep_msg *m)
{
	evbuffer_drain(from, size_of(m));
}
