#include "config.h"

#include "common/options/options.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/options/access.h"
#include "common/base/cursor.h"
#include "common/base/log.h"
#include "common/base/waiter.h"
#include "common/options/positional.h"
#include "common/options/tls_options.h"
#include "common/ring/shm.h"

/* Names of the table's column of roles. */
enum { FRONT = ROLE_FRONT, JS = ROLE_JS, RAFT = ROLE_RAFT, KEEPER = ROLE_KEEPER,
	LOOKUP = ROLE_LOOKUP };

#define DEFAULT_BOOL(v) .number = (v)
#define DEFAULT_INT(v) .number = (v)
#define DEFAULT_SIZE(v) .number = (v)
#define DEFAULT_DUR(v) .number = (v)
#define DEFAULT_POLICY(v) .number = (v)
#define DEFAULT_LEVEL(v) .number = (v)
#define DEFAULT_STR(v) .string = (v)
#define DEFAULT_TAGS(v) .string = (v)
#define DEFAULT_MAP(v) .string = (v)

#define ROW(FIELD, TYPE, KEYS, DEFAULT, MIN, MAX, ROLES, RELOAD, NAME, TEXT)			\
	{ .field = #FIELD, .type = OPTION_##TYPE, .keys = (KEYS), DEFAULT_##TYPE(DEFAULT),	\
	    .min = (MIN), .max = (MAX), .roles = (ROLES), .reload = OPTION_RELOAD_##RELOAD,	\
	    .name = (NAME), .text = (TEXT), .offset = offsetof(struct options, FIELD),		\
	    .index = OPTION_INDEX_##FIELD },

static const struct option_row rows[] = { OPTION_LIST(ROW) };

#define NROWS (sizeof(rows) / sizeof(rows[0]))

/*
 * These grow with a change of what follows the rows.  An upgrade replaces every program but the
 * front, so the first one must stay readable: prefer a new row, or keep a decoder for it.
 */
#define ENCODING_VERSION 0x6f707405u
#define ENCODING_VERSION_FRONT 0x6f706601u
#define ENCODED_FIRST (64u << 10) /* bytes taken at first; most files need less */

const struct option_row *
options_rows(size_t *n)
{
	*n = NROWS;
	return (rows);
}

const struct option_row *
options_row(const char *field)
{
	for (size_t i = 0; i < NROWS; i++)
		if (strcmp(rows[i].field, field) == 0)
			return (&rows[i]);
	bug("options: no field %s", field);
}

void
options_set_log(const struct options *o)
{
	log_set_levels((enum log_level)o->log_min, o->debug, o->trace);
}

void
options_set_polling(const struct options *o)
{
	waiter_allow_polling(o->busy_poll && o->can_poll);
}

/* ---- one value ---- */

bool
option_is_string(const struct option_row *r)
{
	return (r->type == OPTION_STR || r->type == OPTION_TAGS || r->type == OPTION_MAP);
}

static const void *
place(const struct options *o, const struct option_row *r)
{
	return ((const char *)o + r->offset);
}

static void *
place_mut(struct options *o, const struct option_row *r)
{
	return ((char *)o + r->offset);
}

int64_t
option_number(const struct options *o, const struct option_row *r)
{
	int64_t v;
	bool b;

	assert(!option_is_string(r));
	if (r->type == OPTION_BOOL) {
		memcpy(&b, place(o, r), sizeof(b));
		return (b);
	}
	memcpy(&v, place(o, r), sizeof(v));
	return (v);
}

bool
option_is_set(const struct options *o, const struct option_row *r)
{
	return (o->is_set[r->index]);
}

void
option_set_number(struct options *o, const struct option_row *r, int64_t v)
{
	bool b = v != 0;

	assert(!option_is_string(r));
	o->is_set[r->index] = true;
	if (r->type == OPTION_BOOL)
		memcpy(place_mut(o, r), &b, sizeof(b));
	else
		memcpy(place_mut(o, r), &v, sizeof(v));
}

const char *
option_string(const struct options *o, const struct option_row *r)
{
	char *s;

	assert(option_is_string(r));
	memcpy(&s, place(o, r), sizeof(s));
	return (s);
}

/* Some strings are keys, so all are wiped. */
static void
free_string(char *s)
{
	if (s != NULL)
		explicit_bzero(s, strlen(s));
	free(s);
}

/* Replaces a malloc'ed string. */
static int
set_string(char **at, struct str s, struct err *e)
{
	char *copy = malloc(s.n + 1);

	if (copy == NULL)
		return (err_set(e, "out of memory"));
	if (s.n > 0)
		memcpy(copy, s.p, s.n);
	copy[s.n] = '\0';
	free_string(*at);
	*at = copy;
	return (0);
}

int
option_set_string(struct options *o, const struct option_row *r, struct str s, struct err *e)
{
	char *at;

	assert(option_is_string(r));
	memcpy(&at, place(o, r), sizeof(at));
	if (set_string(&at, s, e) != 0)
		return (-1);
	memcpy(place_mut(o, r), &at, sizeof(at));
	return (0);
}

bool
option_differs(const struct option_row *r, const struct options *a, const struct options *b)
{
	if (option_is_string(r))
		return (strcmp(option_string(a, r), option_string(b, r)) != 0);
	return (option_number(a, r) != option_number(b, r));
}

bool
option_in_bounds(const struct option_row *r, int64_t v)
{
	return (v == r->number || (v >= r->min && v <= r->max));
}

bool
options_list_has(const char *lines, struct str entry)
{
	for (struct str rest = str_of(lines); rest.n > 0 && entry.n > 0;)
		if (str_eq(str_cut(&rest, '\n'), entry))
			return (true);
	return (false);
}

bool
options_have_links(const struct options *o)
{
	return (o->leaf.given || o->cluster_port != 0 || o->gateway_port != 0);
}

bool
options_check_peers(const struct options *o)
{
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++) {
		const struct tls_options *tls = options_listener(o, id).tls;

		if (tls != NULL && tls->ocsp_peer.verify)
			return (true);
	}
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (o->leaf.remotes[i].tls != NULL && o->leaf.remotes[i].tls->ocsp_peer.verify)
			return (true);
	return (false);
}

bool
options_cache_peers(const struct options *o)
{
	return (o->ocsp_cache && options_check_peers(o));
}

struct str
options_default_domain(const struct options *o, struct str account)
{
	for (struct str rest = str_of(o->default_js_domain); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		if (str_eq(str_cut(&line, '\t'), account))
			return (line);
	}
	return (STR_NONE);
}

/* ---- operator mode ---- */

bool
options_operator_mode(const struct options *o)
{
	return (o->operators[0] != '\0' || o->trusted_keys[0] != '\0');
}

bool
options_have_jwt_dir(const struct options *o)
{
	return (o->resolver == RESOLVER_FULL || o->resolver == RESOLVER_CACHE);
}

bool
options_keep_deletions(const struct options *o)
{
	return (o->resolver == RESOLVER_FULL && !o->resolver_hard_delete);
}

bool
options_account_pinned(const struct options *o, struct str account)
{
	return (o->pinned_accounts[0] == '\0' || str_eq(account, str_of(o->system_account)) ||
	    options_list_has(o->pinned_accounts, account));
}

/* ---- all of them ---- */

/* The strings that are not in the file. */
static char **
made_string(struct options *o, unsigned i)
{
	char **const all[] = { &o->config_digest, &o->server_id, &o->xkey, &o->bound_host };

	return (i < sizeof(all) / sizeof(all[0]) ? all[i] : NULL);
}

static char *const *
made_string_of(const struct options *o, unsigned i)
{
	char *const *const all[] = { &o->config_digest, &o->server_id, &o->xkey, &o->bound_host };

	return (i < sizeof(all) / sizeof(all[0]) ? all[i] : NULL);
}

static void
free_row(struct options *o, const struct option_row *r)
{
	char *s;

	memcpy(&s, place(o, r), sizeof(s));
	free_string(s);
}

void
options_free(struct options *o)
{
	for (size_t i = 0; i < NROWS; i++)
		if (option_is_string(&rows[i]))
			free_row(o, &rows[i]);
	for (unsigned i = 0; made_string(o, i) != NULL; i++)
		free(*made_string(o, i));
	access_free(o->access);
	leaf_options_free(&o->leaf);
	gateway_remotes_free(&o->gateways);
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++)
		tls_options_free(*options_tls_slot(o, id));
	tls_options_free(o->resolver_tls);
	memset(o, 0, sizeof(*o));
}

int
options_init(struct options *o, struct err *e)
{
	memset(o, 0, sizeof(*o));
	if ((o->access = access_new(e)) == NULL)
		goto fail;
	for (unsigned i = 0; made_string(o, i) != NULL; i++)
		if (set_string(made_string(o, i), STR(""), e) != 0)
			goto fail;
	for (size_t i = 0; i < NROWS; i++) {
		if (!option_is_string(&rows[i]))
			option_set_number(o, &rows[i], rows[i].number);
		else if (option_set_string(o, &rows[i], str_of(rows[i].string), e) != 0)
			goto fail;
		o->is_set[i] = false;
	}
	return (0);
fail:
	options_free(o);
	return (-1);
}

/* Replaces each borrowed tls block with a copy, or with NULL on failure. */
static int
own_tls(struct options *o, struct err *e)
{
	int rc = 0;

	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++) {
		struct tls_options **slot = options_tls_slot(o, id);

		if (*slot != NULL && (*slot = tls_options_copy(*slot, e)) == NULL)
			rc = -1;
	}
	if (o->resolver_tls != NULL && (o->resolver_tls = tls_options_copy(o->resolver_tls, e)) == NULL)
		rc = -1;
	return (rc);
}

int
options_copy(struct options *o, const struct options *from, struct err *e)
{
	*o = *from;
	for (size_t i = 0; i < NROWS; i++)
		if (option_is_string(&rows[i]))
			memset(place_mut(o, &rows[i]), 0, sizeof(char *));
	for (unsigned i = 0; made_string(o, i) != NULL; i++)
		*made_string(o, i) = NULL;
	o->access = access_copy(from->access, e);
	o->leaf = (struct leaf_options){ .given = false };
	o->gateways = (struct gateway_remotes){ .n = 0 };
	if (own_tls(o, e) != 0 || o->access == NULL ||
	    leaf_options_copy(&o->leaf, &from->leaf, e) != 0 ||
	    gateway_remotes_copy(&o->gateways, &from->gateways, e) != 0)
		goto fail;
	for (size_t i = 0; i < NROWS; i++)
		if (option_is_string(&rows[i]) &&
		    option_set_string(o, &rows[i], str_of(option_string(from, &rows[i])), e) != 0)
			goto fail;
	for (unsigned i = 0; made_string(o, i) != NULL; i++)
		if (set_string(made_string(o, i), str_of(*made_string_of(from, i)), e) != 0)
			goto fail;
	return (0);
fail:
	options_free(o);
	return (-1);
}

/* ---- to a child ---- */

enum {
	VALUE_STRING = 1,
	VALUE_SET = 2,	    /* the operator has changed it from the sender's default */
	VALUE_WITHHELD = 4, /* it is for other roles, so only the name is told */
};

static uint32_t
version_for(uint32_t role)
{
	return (role == ROLE_FRONT ? ENCODING_VERSION_FRONT : ENCODING_VERSION);
}

static void
encode_row(struct wr *out, const struct options *o, const struct option_row *r, enum role role)
{
	bool string = option_is_string(r), told = (r->roles & role) != 0;
	bool set = string ? strcmp(option_string(o, r), r->string) != 0 : option_number(o, r) != r->number;

	set &= r->reload != OPTION_RELOAD_FOUND;
	if (!told && !set)
		return;
	wr_str16(out, str_of(r->field));
	wr_u8(out, (uint8_t)((string ? VALUE_STRING : 0) | (set ? VALUE_SET : 0) |
	    (told ? 0 : VALUE_WITHHELD)));
	if (told && string)
		wr_str32(out, str_of(option_string(o, r)));
	else if (told)
		wr_u64(out, (uint64_t)option_number(o, r));
}

static void
encode_tls(struct wr *out, const struct tls_options *tls)
{
	wr_u8(out, tls != NULL);
	if (tls != NULL)
		tls_options_encode(tls, out);
}

/*
 *	| version u32 | role u32 | rows: name str16, flags u8, value | an empty name |
 *	| generation u32 | start i64 | load i64 | made strings | port i64 | http port i64 |
 *	| access | for the front: leaf options, gateways, and for each listener: has tls u8, tls |
 *
 * A number is 8 bytes, a string its length in 4 and its bytes; little endian.
 */
static void
encode(struct wr *out, const struct options *o, enum role role)
{
	wr_u32(out, version_for(role));
	wr_u32(out, (uint32_t)role);
	for (size_t i = 0; i < NROWS; i++)
		encode_row(out, o, &rows[i], role);
	wr_str16(out, STR(""));
	wr_u32(out, o->generation);
	wr_u64(out, (uint64_t)o->start_wall_ns);
	wr_u64(out, (uint64_t)o->config_load_wall_ns);
	for (unsigned i = 0; made_string_of(o, i) != NULL; i++)
		wr_str32(out, str_of(*made_string_of(o, i)));
	wr_u64(out, (uint64_t)o->bound_port);
	wr_u64(out, (uint64_t)o->bound_http_port);
	access_encode(o->access, role, out);
	if (role != ROLE_FRONT)
		return;
	leaf_options_encode(&o->leaf, out);
	gateway_remotes_encode(&o->gateways, out);
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++)
		encode_tls(out, options_listener(o, id).tls);
}

int
options_encode(const struct options *o, enum role role, uint8_t **p, size_t *n, struct err *e)
{
	uint8_t *space;
	struct wr out;

	for (size_t size = ENCODED_FIRST; size <= OPTIONS_ENCODED_MAX; size *= 4) {
		if ((space = malloc(size)) == NULL)
			return (err_set(e, "out of memory"));
		out = wr_of(space, size);
		encode(&out, o, role);
		if (wr_end(&out) == 0) {
			*p = space;
			*n = wr_len(&out);
			return (0);
		}
		options_encoded_free(space, size);
	}
	return (err_set(e, "the configuration is larger than %u bytes", OPTIONS_ENCODED_MAX));
}

void
options_encoded_free(uint8_t *p, size_t n)
{
	if (p != NULL)
		explicit_bzero(p, n);
	free(p);
}

/* A string of at most max bytes without a NUL. */
static int
read_string(struct rd *in, int64_t max, struct str *s)
{
	*s = rd_str32(in);
	if (in->short_ || (int64_t)s->n > max || (s->n > 0 && memchr(s->p, '\0', s->n) != NULL))
		return (-1);
	return (0);
}

static int
decode_row(struct rd *in, struct options *o, const struct option_row *r, struct err *e)
{
	struct str s;
	int64_t v;

	if (option_is_string(r)) {
		if (read_string(in, r->max, &s) != 0)
			return (err_set(e, "option %s: not a string of at most %lld bytes", r->field,
			    (long long)r->max));
		return (option_set_string(o, r, s, e));
	}
	v = (int64_t)rd_u64(in);
	if (in->short_ || !option_in_bounds(r, v))
		return (err_set(e, "option %s: %lld is out of bounds", r->field, (long long)v));
	option_set_number(o, r, v);
	return (0);
}

/* The rows usually arrive in their order, so the search begins behind the last one. */
static const struct option_row *
find_row(struct str field, size_t *next)
{
	for (size_t tried = 0; tried < NROWS; tried++) {
		const struct option_row *r = &rows[(*next)++ % NROWS];

		if (str_eq(field, str_of(r->field)))
			return (r);
	}
	return (NULL);
}

struct decoding {
	struct rd *in;
	struct options *o;
	uint32_t role;
	size_t next;
};

/* Two releases may differ in any option that has its default.  One that is set must take effect. */
static int
decode_named(struct decoding *d, struct str field, unsigned flags, struct err *e)
{
	const struct option_row *r = find_row(field, &d->next);
	bool string = (flags & VALUE_STRING) != 0, used = r != NULL && (r->roles & d->role) != 0;

	if ((flags & VALUE_WITHHELD) != 0)
		return (!used ? 0 : err_set(e, "option %s is set, and the supervisor is of a release "
		    "that does not pass it to this program; restart the whole server", r->field));
	if (used && option_is_string(r) == string)
		return (decode_row(d->in, d->o, r, e));
	if ((flags & VALUE_SET) != 0)
		return (err_set(e, "option " STR_FMT " is set, and this program is of a release that "
		    "does not know it", STR_ARG(field)));
	if (string)
		(void)rd_str32(d->in);
	else
		(void)rd_u64(d->in);
	return (0);
}

static int
decode_rows(struct decoding *d, struct err *e)
{
	for (struct str field; (field = rd_str16(d->in)).n > 0;)
		if (decode_named(d, field, rd_u8(d->in), e) != 0)
			return (-1);
	return (0);
}

static int
decode_positional_rows(struct decoding *d, struct err *e)
{
	for (struct str rest = str_of(positional_rows((enum role)d->role)); rest.n > 0;) {
		struct str field = str_cut(&rest, ' ');
		bool string = field.p[0] == POSITIONAL_STRING;

		if (decode_named(d, (struct str){ field.p + string, field.n - string },
		    VALUE_SET | (string ? VALUE_STRING : 0), e) != 0)
			return (-1);
	}
	return (0);
}

static int
decode_tls(struct rd *in, struct tls_options **slot, struct err *e)
{
	uint8_t has_tls = rd_u8(in);

	if (in->short_ || has_tls > 1)
		return (err_set(e, "options: TLS is said wrongly"));
	if (has_tls == 0)
		return (0);
	tls_options_free(*slot);
	return ((*slot = tls_options_decode(in, e)) == NULL ? -1 : 0);
}

/* What is no row: accounts and users, TLS. */
static int
decode_parts(struct rd *in, struct options *o, enum role role, struct err *e)
{
	struct access *access = access_decode(in, role, e);

	if (access == NULL)
		return (-1);
	access_free(o->access);
	o->access = access;
	leaf_options_free(&o->leaf);
	gateway_remotes_free(&o->gateways);
	if (role != ROLE_FRONT)
		return (0);
	if (leaf_options_decode(&o->leaf, in, e) != 0 || gateway_remotes_decode(&o->gateways, in, e) != 0)
		return (-1);
	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++)
		if (decode_tls(in, options_tls_slot(o, id), e) != 0)
			return (-1);
	return (0);
}

int
options_decode(struct options *o, const uint8_t *p, size_t n, struct err *e)
{
	struct rd in = rd_of(p, n);
	uint32_t version = rd_u32(&in), role = rd_u32(&in);
	bool positional = version == POSITIONAL_STAMP && role != ROLE_FRONT;
	struct decoding d = { .in = &in, .o = o, .role = role };
	struct str s;

	if (version != version_for(role) && !positional)
		return (err_set(e, "options of another build"));
	if (role != ROLE_FRONT && role != ROLE_JS && role != ROLE_RAFT && role != ROLE_KEEPER &&
	    role != ROLE_LOOKUP)
		return (err_set(e, "options for nobody"));
	if ((positional ? decode_positional_rows : decode_rows)(&d, e) != 0)
		return (-1);
	o->generation = rd_u32(&in);
	o->start_wall_ns = (int64_t)rd_u64(&in);
	o->config_load_wall_ns = (int64_t)rd_u64(&in);
	for (unsigned i = 0; made_string(o, i) != NULL; i++)
		if (read_string(&in, UINT16_MAX, &s) != 0)
			return (err_set(e, "options: a string is missing"));
		else if (set_string(made_string(o, i), s, e) != 0)
			return (-1);
	o->bound_port = (int64_t)rd_u64(&in);
	o->bound_http_port = (int64_t)rd_u64(&in);
	if (decode_parts(&in, o, (enum role)role, e) != 0)
		return (-1);
	if (positional)
		(void)rd_bytes(&in, POSITIONAL_TAIL_BYTES);
	if (rd_end(&in) != 0)
		return (err_set(e, "options of a wrong length"));
	if (o->bound_port < 0 || o->bound_port > UINT16_MAX || o->bound_http_port < 0 ||
	    o->bound_http_port > UINT16_MAX)
		return (err_set(e, "options: a port is out of bounds"));
	return (0);
}

int
options_read(struct options *o, int fd, struct err *e)
{
	uint8_t *bytes;
	size_t n;
	int rc;

	if (options_init(o, e) != 0 || shm_read_all(fd, OPTIONS_ENCODED_MAX, &bytes, &n, e) != 0)
		return (-1);
	rc = options_decode(o, bytes, n, e);
	options_encoded_free(bytes, n);
	return (rc);
}

bool
options_change_key(const struct options *old, const struct options *next)
{
	return (strcmp(old->js_key, next->js_key) != 0 || (next->js_key[0] != '\0' && strcmp(old->js_cipher, next->js_cipher) != 0));
}

bool
options_lower_limit(const struct options *old, const struct options *next)
{
	return (next->js_max_memory < old->js_max_memory || next->js_max_store < old->js_max_store);
}

bool
options_restart_js(const struct options *old, const struct options *next)
{
	if (!old->jetstream || !next->jetstream)
		return (false);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (rows[i].reload == OPTION_RELOAD_RESTART && option_differs(&rows[i], old, next))
			return (true);
	return (options_change_key(old, next) || options_lower_limit(old, next) || strcmp(old->js_domain, next->js_domain) != 0);
}
