#include "config.h"

#include "natsd-supervisor/config/websocket_rules.h"

#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/text/duration.h"
#include "common/text/origin.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/access_resolve.h"

/* ---- values ---- */

void
websocket_set_origins(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	bool array = v->kind == CONF_ARRAY;
	struct buf lines = BUF_INIT((size_t)r->max);
	struct err e;

	for (size_t i = 0; i < (array ? v->array.n : 1); i++) {
		const struct conf_value *one = array ? v->array.at[i] : v;

		if (one->kind != CONF_STRING)
			loader_error_at(l, one, "error parsing allowed origins: unsupported type %s%s",
			    array ? "in array " : "", conf_type_name(one));
		else if (buf_addf(&lines, STR_FMT "\n", STR_ARG(one->string)) != 0)
			loader_error_at(l, one, "allowed origins exceed %zu bytes", lines.max);
	}
	if (option_set_string(l->o, r, buf_str(&lines), &e) != 0)
		loader_error(l, "%s", e.text);
	buf_free(&lines);
}

void
websocket_set_timeout(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct err e;
	int64_t ns = 0;

	if (v->kind != CONF_INT && v->kind != CONF_STRING)
		loader_error(l, "error parsing handshake timeout: unsupported type %s",
		    conf_type_name(v));
	else if (v->kind == CONF_INT && !num_mul_i64(v->integer, NS_PER_S, &ns))
		loader_error(l, "handshake_timeout value is too big");
	else if (v->kind == CONF_STRING && duration_parse(v->string, &ns, &e) != 0)
		loader_error(l, "%s", e.text);
	else
		option_set_number(l->o, r, ns);
}

bool
websocket_headers_ok(struct loader *l, const struct conf_value *v)
{
	if (v->kind != CONF_MAP) {
		loader_error(l, "error parsing headers: unsupported type %s", conf_type_name(v));
		return (false);
	}
	for (const struct conf_item *h = v->map.at; h != NULL && h < v->map.at + v->map.n; h++) {
		if (h->value->kind == CONF_STRING)
			continue;
		loader_error_at(l, h->value, "error parsing header key " STR_FMT
		    ": unsupported type %s", STR_ARG(h->key), conf_type_name(h->value));
		return (false);
	}
	return (true);
}

/* ---- the block ---- */

static int
check_origin(struct str url, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];
	struct origin o;

	(void)quote(url, quoted);
	if (memchr(url.p, ':', url.n) == NULL && !str_starts(url, STR("/")))
		return (err_set(e, "unable to parse allowed origin: parse %s: invalid URI for request",
		    quoted));
	if (origin_parse(url, &o) != 0 || !loader_key(o.scheme, "http|https"))
		return (err_set(e, "unable to parse allowed origin %s: allowed origins must be "
		    "absolute URLs with http or https scheme", quoted));
	if (o.host.n == 0)
		return (err_set(e, "unable to parse allowed origin %s: host is required", quoted));
	return (0);
}

static int
check_header(struct str line, struct err *e)
{
	const struct str prefix = STR("Sec-WebSocket-");
	bool breaks_line = memchr(line.p, '\r', line.n) != NULL;
	struct str name = str_cut(&line, '\t');
	char quoted[QUOTE_TEXT_MAX];

	if (breaks_line || loader_key(name, "host|content-length|connection|upgrade|nats-no-masking"))
		return (err_set(e, "websocket: invalid header %s not allowed", quote(name, quoted)));
	if (name.n >= prefix.n && str_eq_fold((struct str){ name.p, prefix.n }, prefix))
		return (err_set(e, "websocket: invalid header %s, \"%s\" prefix not allowed",
		    quote(name, quoted), prefix.p));
	return (0);
}

static int
check_lines(const char *lines, int (*check)(struct str, struct err *), struct err *e)
{
	for (struct str rest = str_of(lines); rest.n > 0;)
		if (check(str_cut(&rest, '\n'), e) != 0)
			return (-1);
	return (0);
}

int
websocket_check(const struct options *o, struct err *e)
{
	char quoted[QUOTE_TEXT_MAX];

	if (o->ws_port == 0)
		return (0);
	if (o->ws_tls == NULL && !o->ws_no_tls)
		return (err_set(e, "websocket requires TLS configuration"));
	if (check_lines(o->ws_allowed_origins, check_origin, e) != 0 ||
	    access_check_listener(o, LISTENER_WEBSOCKET, e) != 0)
		return (-1);
	if (o->ws_jwt_cookie[0] != '\0' && !options_operator_mode(o))
		return (err_set(e, "trusted operators or trusted keys configuration is required for "
		    "JWT authentication via cookie %s", quote(str_of(o->ws_jwt_cookie), quoted)));
	return (check_lines(o->ws_headers, check_header, e));
}
