#include "config.h"

#include "natsd-front/link/link_image.h"

#include <errno.h>
#include <stdio.h>

#include "common/base/cursor.h"
#include "common/subject/subject.h"

/* ---- packing ---- */

static int
encode_pings(const struct buf *pings, struct buf *to)
{
	for (size_t at = 0; at < pings->len; at += sizeof(uint64_t)) {
		uint64_t time, encoded;
		struct wr out = wr_of(&encoded, sizeof(encoded));

		memcpy(&time, pings->data + at, sizeof(time));
		wr_u64(&out, time);
		if (buf_add(to, &encoded, sizeof(encoded)) != 0)
			return (-1);
	}
	return (0);
}

void
link_pack(const struct conn *c, enum image_kind kind, struct image_out *out)
{
	const struct server_link *l = c->link;
	struct buf pings = BUF_INIT(INT32_MAX);

	if (encode_pings(&l->pings, &pings) != 0)
		out->error = ENOMEM;
	conn_pack(c, kind, out);
	image_put_link(out, &(struct image_link){ .name = str_of(l->name), .cluster = str_of(l->cluster), .stop = str_of(l->stop),
	    .zone = str_of(l->zone), .headers = (c->flags & CONN_HEADERS) != 0, .traces = l->traces,
	    .outlet_slot = l->id.handle.slot, .outlet_life = l->id.handle.life, .pinged = l->pinged, .pings = buf_str(&pings) });
	buf_free(&pings);
}

void
link_pack_subs(const struct conn *c, struct image_out *out)
{
	const struct sub *s;

	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;) {
		struct image_remote_sub r = { .key = sub_sid(s), .weight = (uint32_t)sub_weight(s) };

		if (s->source == INTEREST_GATEWAY && link_is_word(r.key)) /* it stands for an optimistic account */
			continue;
		if (s->source == INTEREST_ROUTED_LEAF) {
			r.origin = sub_origin(s);
			(void)str_cut(&r.key, '\n');
		}
		image_put_remote_sub(out, &r);
	}
}

/* ---- unpacking ---- */

static bool
has_line_feed(struct str s)
{
	return (s.n != 0 && memchr(s.p, '\n', s.n) != NULL);
}

bool
link_is_word(struct str s)
{
	struct str rest = s;

	return (s.n == 0 || (!has_line_feed(s) && parser_word(&rest).n == s.n));
}

static bool
is_hash_or_empty(struct str s)
{
	return (s.n == 0 || (s.n == NAME_HASH_CHARS && parser_is_word(s) && memchr(s.p, 0, s.n) == NULL));
}

static int64_t
past(uint64_t time, struct mono now)
{
	return (time <= (uint64_t)now.ns ? (int64_t)time : 1);
}

int
link_unpack(struct conn *c, const struct image_link *r, struct err *e)
{
	struct server_link *l = c->link;

	if (l == NULL || !link_is_word(r->cluster) || !is_hash_or_empty(r->stop) || !is_hash_or_empty(r->zone) ||
	    r->pings.n % sizeof(uint64_t) != 0)
		return (err_set(e, "it is invalid"));
	str_terminate(l->name, sizeof(l->name), r->name);
	str_terminate(l->cluster, sizeof(l->cluster), r->cluster);
	str_terminate(l->stop, sizeof(l->stop), r->stop);
	str_terminate(l->zone, sizeof(l->zone), r->zone);
	if (r->headers)
		c->flags |= CONN_HEADERS;
	l->takes_headers = r->headers;
	l->traces = r->traces;
	l->id.handle = (struct handle){ r->outlet_slot, r->outlet_life };
	l->pinged = past((uint64_t)r->pinged, c->worker->now);
	for (struct rd in = rd_of(r->pings.p, r->pings.n); rd_left(&in) > 0;) {
		int64_t time = past(rd_u64(&in), c->worker->now);

		if (buf_add(&l->pings, &time, sizeof(time)) != 0)
			return (err_set(e, "no memory"));
	}
	return (0);
}

bool
link_inherited_open(struct server_link *l)
{
	l->pinging = true;
	l->conn->flags |= CONN_CONNECTED;
	return (link_open(l));
}

int
link_unpack_sub(const struct server_link *l, const struct image_remote_sub *r, unsigned words, struct link_sub *s, struct err *e)
{
	struct str rest = r->key;

	*s = (struct link_sub){ .origin = r->origin, .key = r->key, .weight = r->weight };
	if ((words & LINK_ACCOUNT) != 0)
		s->account_name = parser_word(&rest);
	s->subject = parser_word(&rest);
	s->queue = parser_word(&rest);
	if (l->outlet == NULL || rest.n != 0 || has_line_feed(r->key) || !subject_valid_sub(s->subject) ||
	    !link_is_word(r->origin) || (r->origin.n != 0 && (words & LINK_ORIGIN) == 0) ||
	    ((words & LINK_ACCOUNT) != 0 && s->account_name.n == 0) || r->weight > (s->queue.n != 0 ? INT32_MAX : 1U))
		return (err_set(e, "it is invalid"));
	return (0);
}

int
link_unpack_address(struct str address, struct server_url *url)
{
	char text[LINK_ADDRESS_MAX + sizeof("nats://")];

	(void)snprintf(text, sizeof(text), "nats://" STR_FMT, STR_ARG(address));
	return (server_url_parse(str_of(text), url, NULL));
}
