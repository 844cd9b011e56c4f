#include "config.h"

#include <string.h>

#include "common/base/num.h"
#include "common/text/address.h"
#include "common/text/server_url.h"

static int
decode(char out[SERVER_URL_PART_MAX], struct str s)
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
		if (c == '\0' || n + 1 == SERVER_URL_PART_MAX)
			return (-1);
		out[n++] = c;
	}
	return (0);
}

struct server_url_parts
server_url_split(struct str url)
{
	const char *end = url.n == 0 ? NULL : url.p + url.n;
	const char *mark = url.n == 0 ? NULL : memmem(url.p, url.n, "://", 3);
	struct server_url_parts u = { STR(""), STR(""), STR(""), STR("") };
	struct str rest;

	if (mark == NULL)
		return (u);
	u.scheme = (struct str){ url.p, (size_t)(mark - url.p) };
	rest = (struct str){ mark + 3, (size_t)(end - mark) - 3 };
	u.address = str_cut(&rest, '/');
	u.path.p = u.address.p + u.address.n;
	u.path.n = (size_t)(end - u.path.p);
	if ((mark = memrchr(u.address.p, '@', u.address.n)) != NULL) {
		u.login = (struct str){ u.address.p, (size_t)(mark - u.address.p) };
		u.address = (struct str){ mark + 1, u.address.n - u.login.n - 1 };
	}
	return (u);
}

int
server_url_complete(struct buf *out, struct str url, unsigned default_port)
{
	struct server_url_parts u = server_url_split(url);

	if (memchr(u.address.p, ':', u.address.n) != NULL && !str_ends(u.address, STR("]")))
		return (buf_add_str(out, url));
	return (buf_addf(out, "%.*s:%u" STR_FMT, (int)(url.n - u.path.n), url.p, default_port,
	    STR_ARG(u.path)));
}

int
server_url_parse(struct str text, struct server_url *u, struct err *e)
{
	struct server_url_parts parts = server_url_split(text);
	struct str login = parts.login, host, port;
	uint64_t number = 0;

	memset(u, 0, sizeof(*u));
	if (parts.scheme.n == 0)
		return (err_set(e, "it does not begin with a scheme such as nats://"));
	if (decode(u->user, str_cut(&login, ':')) != 0 || decode(u->password, login) != 0)
		return (err_set(e, "its user or password is too long or badly escaped"));
	if (address_split(parts.address, &host, &port, NULL) != 0 || host.n == 0 ||
	    decode(u->host, host) != 0 ||
	    (!str_eq(port, STR("-1")) && num_parse_u64(port, 1, UINT16_MAX, &number) != 0))
		return (err_set(e, "it has no valid host:port"));
	u->port = (uint16_t)number;
	return (0);
}
