#include "config.h"

#include <stdlib.h>

#include "common/options/gateway_options.h"
#include "common/options/tls_options.h"

bool
gateway_name_valid(struct str name)
{
	for (size_t i = 0; i < name.n; i++)
		if ((unsigned char)name.p[i] <= ' ')
			return (false);
	return (name.n != 0 && name.n <= GATEWAY_NAME_MAX);
}

static char *
copy_text(struct str s)
{
	if (s.n == 0)
		return (strdup(""));
	return (memchr(s.p, '\0', s.n) == NULL ? strndup(s.p, s.n) : NULL);
}

struct gateway_remote *
gateway_remotes_add(struct gateway_remotes *all, struct str name, struct str urls, struct err *e)
{
	struct gateway_remote r = { copy_text(name), copy_text(urls), NULL }, *grown = NULL;

	if (r.name != NULL && r.urls != NULL && all->n < GATEWAY_REMOTES_MAX)
		grown = reallocarray(all->at, all->n + 1, sizeof(r));
	if (grown == NULL) {
		free(r.name);
		free(r.urls);
		err_set(e, "more than %u gateways, a NUL in one, or no memory", GATEWAY_REMOTES_MAX);
		return (NULL);
	}
	all->at = grown;
	all->at[all->n] = r;
	return (&all->at[all->n++]);
}

const struct gateway_remote *
gateway_remotes_find(const struct gateway_remotes *all, struct str name)
{
	for (size_t i = all->n; i > 0; i--)
		if (str_eq(str_of(all->at[i - 1].name), name))
			return (&all->at[i - 1]);
	return (NULL);
}

void
gateway_remotes_free(struct gateway_remotes *all)
{
	for (size_t i = 0; i < all->n; i++) {
		explicit_bzero(all->at[i].urls, strlen(all->at[i].urls));
		free(all->at[i].urls);
		free(all->at[i].name);
		tls_options_free(all->at[i].tls);
	}
	free(all->at);
	*all = (struct gateway_remotes){ .n = 0 };
}

int
gateway_remotes_copy(struct gateway_remotes *all, const struct gateway_remotes *from, struct err *e)
{
	for (size_t i = 0; i < from->n; i++) {
		const struct gateway_remote *r = &from->at[i];
		struct gateway_remote *to =
		    gateway_remotes_add(all, str_of(r->name), str_of(r->urls), e);

		if (to == NULL || (r->tls != NULL && (to->tls = tls_options_copy(r->tls, e)) == NULL))
			return (-1);
	}
	return (0);
}

/* | count u32 | for each: name, urls, has tls u8, tls | */
void
gateway_remotes_encode(const struct gateway_remotes *all, struct wr *out)
{
	wr_u32(out, (uint32_t)all->n);
	for (size_t i = 0; i < all->n; i++) {
		wr_str32(out, str_of(all->at[i].name));
		wr_str32(out, str_of(all->at[i].urls));
		wr_u8(out, all->at[i].tls != NULL);
		if (all->at[i].tls != NULL)
			tls_options_encode(all->at[i].tls, out);
	}
}

int
gateway_remotes_decode(struct gateway_remotes *all, struct rd *in, struct err *e)
{
	for (uint32_t left = rd_u32(in); left > 0; left--) {
		struct str name = rd_str32(in), urls = rd_str32(in);
		uint8_t has_tls = rd_u8(in);
		struct gateway_remote *to;

		if (in->short_ || has_tls > 1)
			return (err_set(e, "options: a gateway is malformed"));
		to = gateway_remotes_add(all, name, urls, e);
		if (to == NULL || (has_tls != 0 && (to->tls = tls_options_decode(in, e)) == NULL))
			return (-1);
	}
	return (0);
}
