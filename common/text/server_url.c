#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/num.h"
#include "common/text/address.h"
#include "common/text/server_url.h"

static int
decode(char *out, size_t size, struct str s)
{
	for (size_t i = 0, n = 0; i < s.n; i++) {
		char c = s.p[i];

		if (c == '%') {
			int high = s.n - i < 3 ? -1 : num_hex_digit(s.p[++i]);
			int low = high < 0 ? -1 : num_hex_digit(s.p[++i]);

			if (low < 0)
				return (-1);
			c = (char)(high * 16 + low);
		}
		if (c == '\0' || n + 1 == size)
			return (-1);
		out[n++] = c;
	}
	return (0);
}

/* The bytes of s before the first of these marks, which are taken off s. */
static struct str
take_until(struct str *s, const char *marks)
{
	struct str head = { s->p, 0 };

	while (head.n < s->n && (s->p[head.n] == '\0' || strchr(marks, s->p[head.n]) == NULL))
		head.n++;
	*s = (struct str){ s->p + head.n, s->n - head.n };
	return (head);
}

static void
skip(struct str *s, size_t n)
{
	*s = (struct str){ s->p + n, s->n - n };
}

static void
split_address(struct server_url_parts *u)
{
	struct str rest = u->address;

	if (address_split(rest, &u->host, &u->port, NULL) != 0) {
		bool bracketed = str_starts(rest, STR("[")) && str_ends(rest, STR("]"));

		u->host = bracketed ? (struct str){ rest.p + 1, rest.n - 2 } : rest;
		u->port = STR("");
	}
	if (!str_starts(u->address, STR("[")))
		return;
	u->zone = u->host;
	u->host = take_until(&u->zone, "%");
	if (u->zone.n > 0)
		skip(&u->zone, u->zone.n > 3 && str_starts(u->zone, STR("%25")) ? 3 : 1);
}

struct server_url_parts
server_url_split(struct str url)
{
	const struct str none = STR("");
	struct server_url_parts u = { none, none, none, none, none, none, none, none };
	struct str rest = url.n == 0 ? none : url, scheme = take_until(&rest, ":/"), ahead;
	const char *at;

	if (str_starts(rest, STR("://")))
		u.scheme = scheme;
	else if (!str_starts(url, STR("//")))
		return (u);
	skip(&rest, strlen(rest.p[0] == ':' ? "://" : "//"));
	ahead = rest;
	if ((at = memrchr(rest.p, '@', take_until(&ahead, "/").n)) != NULL) {
		u.login = (struct str){ rest.p, (size_t)(at - rest.p) };
		skip(&rest, u.login.n + 1);
	}
	u.address = take_until(&rest, "/?#");
	u.path = take_until(&rest, "?#");
	u.query = take_until(&rest, "#");
	split_address(&u);
	return (u);
}

int
server_url_complete(struct buf *out, struct str url, unsigned default_port)
{
	struct server_url_parts u = server_url_split(url);
	size_t head;

	if (u.address.n == 0 ||
	    (memchr(u.address.p, ':', u.address.n) != NULL && !str_ends(u.address, STR("]"))))
		return (buf_add_str(out, url));
	head = (size_t)(u.address.p - url.p) + u.address.n;
	return (buf_addf(out, "%.*s:%u%.*s", (int)head, url.p, default_port, (int)(url.n - head),
	    url.p + head));
}

static bool
has_blank(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if ((unsigned char)s.p[i] <= ' ')
			return (true);
	return (false);
}

int
server_url_parse(struct str text, struct server_url *u, struct err *e)
{
	struct server_url_parts parts = server_url_split(text);
	struct str login = parts.login;
	uint64_t number = 0;

	memset(u, 0, sizeof(*u));
	if (parts.scheme.n == 0 && !str_starts(text, STR("//")))
		return (err_set(e, "it does not begin with a scheme such as nats://"));
	if (decode(u->user, sizeof(u->user), str_cut(&login, ':')) != 0 ||
	    decode(u->password, sizeof(u->password), login) != 0)
		return (err_set(e, "its user or password is too long or badly escaped"));
	if (parts.host.n == 0 || decode(u->host, sizeof(u->host), parts.host) != 0 ||
	    decode(u->zone, sizeof(u->zone), parts.zone) != 0 ||
	    (!str_eq(parts.port, STR("-1")) && num_parse_u64(parts.port, 1, UINT16_MAX, &number) != 0))
		return (err_set(e, "it has no valid host:port"));
	if (has_blank(parts.query))
		return (err_set(e, "its query has a blank or a control character"));
	u->port = (uint16_t)number;
	return (0);
}

const char *
server_url_host(const struct server_url *u, char out[SERVER_URL_HOST_MAX])
{
	(void)snprintf(out, SERVER_URL_HOST_MAX, "%s%s%s", u->host, u->zone[0] != '\0' ? "%" : "", u->zone);
	return (out);
}
