#include "config.h"

#include "common/text/origin.h"

#include "common/base/num.h"
#include "common/text/address.h"

int
origin_of(struct str scheme, struct str authority, struct origin *o)
{
	struct str a = authority;
	uint64_t port;

	*o = (struct origin){ scheme, a, str_eq_fold(scheme, STR("https")) ? STR("443") : STR("80") };
	if (str_starts(a, STR("[")) && str_ends(a, STR("]"))) {
		o->host = (struct str){ a.p + 1, a.n - 2 };
		return (0);
	}
	if (a.n == 0 || memchr(a.p, ':', a.n) == NULL)
		return (0);
	if (address_split(a, &o->host, &o->port, NULL) != 0)
		return (-1);
	return (num_parse_u64(o->port, 0, UINT16_MAX, &port));
}

int
origin_parse(struct str url, struct origin *o)
{
	struct str scheme = str_cut(&url, ':');
	size_t from = 2, to;

	if (scheme.n == 0 || !str_starts(url, STR("//")))
		return (-1);
	for (to = from; to < url.n && strchr("/?#\\", url.p[to]) == NULL; to++) {
		if (url.p[to] == ' ')
			return (-1);
		if (url.p[to] == '@')
			from = to + 1;
	}
	return (origin_of(scheme, (struct str){ url.p + from, to - from }, o));
}

bool
origin_equal(const struct origin *a, const struct origin *b)
{
	return (str_eq_fold(a->scheme, b->scheme) && str_eq_fold(a->host, b->host) &&
	    str_eq(a->port, b->port));
}
