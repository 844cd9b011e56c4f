#include "config.h"

#include "natsd-front/deliver/way_back.h"

#include "common/base/cursor.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/base/reply_path.h"

/*
 * Appends a 16-bit length and the text, as rd_str16() reads them.  0; -1: too long, or no memory.
 */
static int
put_text(struct buf *to, struct str text)
{
	uint8_t length[2] = { (uint8_t)text.n, (uint8_t)(text.n >> 8) };

	return (text.n > UINT16_MAX || buf_add(to, length, sizeof(length)) != 0 || (text.n != 0 && buf_add_str(to, text) != 0) ? -1 : 0);
}

/*
 * Encodes `way`, which tells how to return a job to its sender.  The last field holds way->headers
 * if the sender gave a return token (way->ticket), and otherwise way->trail, the servers visited.
 * Sharing the field keeps the format readable by release 1.1.0, which only forwards that field if
 * there is a token.
 */
int
way_back_write(const struct way_back *way, struct buf *to)
{
	const struct str texts[] = { way->zone, way->entry, way->subject, way->groups, way->ticket,
		way->ticket.n != 0 ? way->headers : way->trail };
	uint8_t numbers[4 + 4 + 1 + 1];
	struct wr out = wr_of(numbers, sizeof(numbers));

	wr_u32(&out, way->outlet.handle.slot);
	wr_u32(&out, way->outlet.handle.life);
	wr_u8(&out, (uint8_t)way->outlet.worker);
	wr_u8(&out, way->depth);
	to->len = 0;
	if (buf_add(to, numbers, sizeof(numbers)) != 0)
		return (-1);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (put_text(to, texts[i]) != 0)
			return (-1);
	return (0);
}

bool
way_back_read(struct str bytes, struct way_back *way)
{
	struct str last;
	struct rd in;

	if (bytes.n == 0)
		return (false);
	in = rd_of(bytes.p, bytes.n);
	way->outlet.handle.slot = rd_u32(&in);
	way->outlet.handle.life = rd_u32(&in);
	way->outlet.worker = rd_u8(&in);
	way->depth = rd_u8(&in);
	way->zone = rd_str16(&in);
	way->entry = rd_str16(&in);
	way->subject = rd_str16(&in);
	way->groups = rd_str16(&in);
	way->ticket = rd_str16(&in);
	last = rd_str16(&in);
	way->trail = way->ticket.n == 0 ? last : STR_NONE;
	way->headers = way->ticket.n != 0 ? last : STR_NONE;
	return (rd_end(&in) == 0 && way->zone.n == NAME_HASH_CHARS && way->entry.n == REPLY_PREFIX_BYTES && way->subject.n != 0);
}

int
way_back_group_index(struct str names, struct str group)
{
	for (int place = 0; names.n > 0; place++)
		if (str_eq(str_cut(&names, ' '), group))
			return (place);
	return (-1);
}
