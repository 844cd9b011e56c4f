#include "config.h"

#include "common/options/leaf_options.h"

#include "common/base/num.h"

#define VERSION_PART_MAX 99999

#define FIELD(field, TYPE, keys, name) \
	{ LEAF_##TYPE, keys, name, offsetof(struct leaf_remote, field) },
static const struct leaf_field fields[] = { LEAF_REMOTE_FIELDS(FIELD) };

#define NFIELDS (sizeof(fields) / sizeof(fields[0]))

const struct leaf_field *
leaf_field(size_t i)
{
	return (i < NFIELDS ? &fields[i] : NULL);
}

struct leaf_value
leaf_field_get(const struct leaf_remote *r, const struct leaf_field *f)
{
	const void *at = (const char *)r + f->offset;

	if (f->type == LEAF_BOOL)
		return ((struct leaf_value){ .number = *(const bool *)at });
	if (f->type == LEAF_DURATION)
		return ((struct leaf_value){ .number = *(const int64_t *)at });
	return ((struct leaf_value){ .text = *(const struct str *)at });
}

void
leaf_field_set(struct leaf_options *o, struct leaf_remote *r, const struct leaf_field *f,
    struct leaf_value v)
{
	void *at = (char *)r + f->offset;

	if (f->type == LEAF_BOOL)
		*(bool *)at = v.number != 0;
	else if (f->type == LEAF_DURATION)
		*(int64_t *)at = v.number;
	else
		*(struct str *)at = leaf_options_text(o, v.text);
}

struct str
leaf_options_text(struct leaf_options *o, struct str s)
{
	char *copy = s.n == 0 ? NULL : arena_get(&o->arena, s.n + 1);

	return (copy == NULL ? STR("") : (struct str){ memcpy(copy, s.p, s.n), s.n });
}

const struct leaf_remote *
leaf_options_find(const struct leaf_options *o, const struct leaf_remote *like)
{
	for (uint32_t i = 0; i < o->nremotes; i++) {
		const struct leaf_remote *r = &o->remotes[i];

		if (str_eq(r->account, like->account) && str_eq(r->urls, like->urls) &&
		    str_eq(r->credentials, like->credentials) && str_eq(r->nkey, like->nkey))
			return (r);
	}
	return (NULL);
}

int64_t
leaf_version(struct str text)
{
	int64_t version = 0;
	uint64_t part;

	if (str_starts(text, STR("v")))
		text = (struct str){ text.p + 1, text.n - 1 };
	text = str_cut(&text, '+');
	text = str_cut(&text, '-');
	for (int i = 0; i < 3; i++) {
		if (num_parse_u64(str_cut(&text, '.'), 0, VERSION_PART_MAX, &part) != 0)
			return (-1);
		version = version * (VERSION_PART_MAX + 1) + (int64_t)part;
	}
	return (text.n == 0 ? version : -1);
}

void
leaf_options_free(struct leaf_options *o)
{
	for (uint32_t i = 0; i < o->nremotes; i++) {
		tls_options_free(o->remotes[i].tls);
		tls_options_free(o->remotes[i].proxy_tls);
	}
	tls_options_free(o->default_tls);
	arena_wipe(&o->arena);
	*o = (struct leaf_options){ .given = false };
}

/* ---- copies ---- */

static int
make_lists(struct leaf_options *o, uint32_t nremotes, uint32_t nusers, struct err *e)
{
	if (nremotes > LEAF_LIST_MAX || nusers > LEAF_LIST_MAX)
		return (err_set(e, "too many leaf node remotes or users"));
	if (nremotes > 0)
		o->remotes = arena_get(&o->arena, nremotes * sizeof(*o->remotes));
	if (nusers > 0)
		o->users = arena_get(&o->arena, nusers * sizeof(*o->users));
	if (o->arena.failed)
		return (err_set(e, "out of memory"));
	o->nremotes = nremotes;
	o->nusers = nusers;
	return (0);
}

static bool
copy_tls(struct tls_options **to, const struct tls_options *from, struct err *e)
{
	return (from == NULL || (*to = tls_options_copy(from, e)) != NULL);
}

int
leaf_options_copy(struct leaf_options *o, const struct leaf_options *from, struct err *e)
{
	o->given = from->given;
	if (make_lists(o, from->nremotes, from->nusers, e) != 0 ||
	    !copy_tls(&o->default_tls, from->default_tls, e))
		return (-1);
	for (uint32_t i = 0; i < o->nremotes; i++) {
		const struct leaf_remote *r = &from->remotes[i];

		for (const struct leaf_field *f = fields; f < fields + NFIELDS; f++)
			leaf_field_set(o, &o->remotes[i], f, leaf_field_get(r, f));
		if (!copy_tls(&o->remotes[i].tls, r->tls, e) ||
		    !copy_tls(&o->remotes[i].proxy_tls, r->proxy_tls, e))
			return (-1);
	}
	for (uint32_t i = 0; i < o->nusers; i++) {
		const struct leaf_user *u = &from->users[i];

		o->users[i] = (struct leaf_user){ .name = leaf_options_text(o, u->name),
			.password = leaf_options_text(o, u->password),
			.account = leaf_options_text(o, u->account),
			.proxy_required = u->proxy_required };
	}
	return (o->arena.failed ? err_set(e, "out of memory") : 0);
}

/* ---- to the front ---- */

static void
encode_tls(struct wr *out, const struct tls_options *tls)
{
	wr_u8(out, tls != NULL);
	if (tls != NULL)
		tls_options_encode(tls, out);
}

static bool
decode_tls(struct rd *in, struct tls_options **to, struct err *e)
{
	return (rd_u8(in) == 0 || (*to = tls_options_decode(in, e)) != NULL);
}

void
leaf_options_encode(const struct leaf_options *o, struct wr *out)
{
	wr_u8(out, o->given);
	if (!o->given)
		return;
	wr_u32(out, o->nremotes);
	wr_u32(out, o->nusers);
	encode_tls(out, o->default_tls);
	for (uint32_t i = 0; i < o->nremotes; i++) {
		for (const struct leaf_field *f = fields; f < fields + NFIELDS; f++) {
			struct leaf_value v = leaf_field_get(&o->remotes[i], f);

			wr_u64(out, (uint64_t)v.number);
			wr_str32(out, v.text);
		}
		encode_tls(out, o->remotes[i].tls);
		encode_tls(out, o->remotes[i].proxy_tls);
	}
	for (uint32_t i = 0; i < o->nusers; i++) {
		wr_str32(out, o->users[i].name);
		wr_str32(out, o->users[i].password);
		wr_str32(out, o->users[i].account);
		wr_u8(out, o->users[i].proxy_required);
	}
}

int
leaf_options_decode(struct leaf_options *o, struct rd *in, struct err *e)
{
	uint8_t given = rd_u8(in);
	uint32_t nremotes;

	if (given != 1)
		return (given == 0 ? 0 : err_set(e, "options: a malformed leafnodes block"));
	o->given = true;
	nremotes = rd_u32(in);
	if (make_lists(o, nremotes, rd_u32(in), e) != 0 || !decode_tls(in, &o->default_tls, e))
		return (-1);
	for (uint32_t i = 0; i < o->nremotes && !in->short_; i++) {
		for (const struct leaf_field *f = fields; f < fields + NFIELDS; f++) {
			struct leaf_value v = { .number = (int64_t)rd_u64(in) };

			v.text = rd_str32(in);
			leaf_field_set(o, &o->remotes[i], f, v);
		}
		if (!decode_tls(in, &o->remotes[i].tls, e) ||
		    !decode_tls(in, &o->remotes[i].proxy_tls, e))
			return (-1);
	}
	for (uint32_t i = 0; i < o->nusers && !in->short_; i++) {
		o->users[i].name = leaf_options_text(o, rd_str32(in));
		o->users[i].password = leaf_options_text(o, rd_str32(in));
		o->users[i].account = leaf_options_text(o, rd_str32(in));
		o->users[i].proxy_required = rd_u8(in) != 0;
	}
	return (o->arena.failed ? err_set(e, "out of memory") : 0);
}
