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

int
server_url_parse(struct str text, struct server_url *u, struct err *e)
{
	struct str login = STR(""), host, port;
	const char *at;
	uint64_t number = 0;

	memset(u, 0, sizeof(*u));
	if (str_cut(&text, ':').n == 0 || !str_starts(text, STR("//")))
		return (err_set(e, "it does not begin with a scheme such as nats://"));
	text = (struct str){ text.p + 2, text.n - 2 };
	text = str_cut(&text, '/');
	if ((at = memrchr(text.p, '@', text.n)) != NULL) {
		login = (struct str){ text.p, (size_t)(at - text.p) };
		text = (struct str){ at + 1, text.n - login.n - 1 };
	}
	if (decode(u->user, str_cut(&login, ':')) != 0 || decode(u->password, login) != 0)
		return (err_set(e, "its user or password is too long or badly escaped"));
	if (address_split(text, &host, &port, NULL) != 0 || host.n == 0 ||
	    decode(u->host, host) != 0 ||
	    (!str_eq(port, STR("-1")) && num_parse_u64(port, 1, UINT16_MAX, &number) != 0))
		return (err_set(e, "it has no valid host:port"));
	u->port = (uint16_t)number;
	return (0);
}
