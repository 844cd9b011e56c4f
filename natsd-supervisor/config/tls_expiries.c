#include "config.h"

#include "natsd-supervisor/config/tls_expiries.h"

#include <stdio.h>

#include "common/base/buf.h"
#include "common/base/mono.h"
#include "common/jwt/jwt.h"
#include "common/options/tls_expiry.h"
#include "natsd-supervisor/config/tls_files.h"
#include "natsd-supervisor/config/tls_renew.h"

#define FILES_MAX 1024u	   /* most certificate files listed; each is a sample in /metrics */
#define FILE_SHOWN_MAX 255u /* of a longer path, only this many final bytes are shown */
#define WARN_AHEAD_S (14 * 86400LL)

struct list {
	struct buf lines;
	unsigned n;
};

static bool
is_listed(const struct list *l, const char *block, const char *kind, const char *file)
{
	struct tls_expiry x;

	for (struct str rest = buf_str(&l->lines); tls_expiry_next(&rest, &x);)
		if (str_eq(x.file, str_of(file)) && str_eq(x.block, str_of(block)) &&
		    str_eq(x.kind, str_of(kind)))
			return (true);
	return (false);
}

static int64_t
chain_until(const char *pem)
{
	struct tls_dates dates;

	/* Errors are ignored, since the server also starts with malformed certificates in
	 * a chain. */
	(void)tls_files_dates(pem, &dates);
	return (dates.earliest_until_s);
}

/* When the CAs that this tls block needs expire.  Not simply the earliest date in the file: a
 * bundle such as the system's always has expired roots that nobody needs. */
static int64_t
authorities_until(const struct tls_options *t)
{
	int64_t earliest = tls_files_authorities_until(t->ca_pem, t->cert_pem);

	for (size_t i = 0; i < t->nmore; i++) {
		int64_t until = tls_files_authorities_until(t->ca_pem, t->more[i].cert_pem);

		earliest = until < earliest ? until : earliest;
	}
	return (earliest);
}

/* Adds a line with a certificate file's expiry time to the list.  For a CA file, `trusting` is the
 * tls block that names it; for a certificate chain it is NULL. */
static int
add(struct list *l, const char *block, const char *file, const char *pem, const struct tls_options *trusting)
{
	const char *kind = trusting != NULL ? "ca" : "certificate";
	char shown[FILE_SHOWN_MAX + 1];
	size_t n;

	if (file == NULL || pem == NULL || l->n == FILES_MAX)
		return (0);
	n = strlen(file);
	snprintf(shown, sizeof(shown), "%s", file + (n > FILE_SHOWN_MAX ? n - FILE_SHOWN_MAX : 0));
	for (char *c = shown; *c != '\0'; c++)
		if ((unsigned char)*c < ' ')
			*c = '?';
	if (is_listed(l, block, kind, shown))
		return (0);
	l->n++;
	return (buf_addf(&l->lines, "%s\t%s\t%s\t%lld\n", block, kind, shown,
	    (long long)(trusting != NULL ? authorities_until(trusting) : chain_until(pem))));
}

static int
add_block(struct tls_options *t, const char *name, void *list)
{
	if (add(list, name, t->cert_file, t->cert_pem, NULL) != 0)
		return (-1);
	for (size_t i = 0; i < t->nmore; i++)
		if (add(list, name, t->more[i].cert_file, t->more[i].cert_pem, NULL) != 0)
			return (-1);
	return (add(list, name, t->ca_file, t->ca_pem, t));
}

int
tls_expiries_resolve(struct options *o, struct err *e)
{
	const struct option_row *row = options_row("tls_expiries");
	struct list l = { .lines = BUF_INIT((size_t)row->max) };
	int rc = tls_each_block(o, add_block, &l) != 0 ? err_set(e, "out of memory") :
	    option_set_string(o, row, buf_str(&l.lines), e);

	buf_free(&l.lines);
	return (rc);
}

bool
tls_expiries_warn(const struct options *o)
{
	int64_t now = wall_now().ns / NS_PER_S;
	char when[JWT_TIME_TEXT];
	struct tls_expiry x;
	bool any = false;

	for (struct str rest = str_of(o->tls_expiries); tls_expiry_next(&rest, &x);) {
		if (x.at_s > now + WARN_AHEAD_S)
			continue;
		log_warn("A certificate in \"" STR_FMT "\" (" STR_FMT ") %s at %s", STR_ARG(x.file),
		    STR_ARG(x.block), x.at_s < now ? "expired" : "expires", jwt_time_text(x.at_s, when));
		any = true;
	}
	return (any);
}
