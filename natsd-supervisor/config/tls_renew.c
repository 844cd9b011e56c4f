#include "config.h"

#include "natsd-supervisor/config/tls_renew.h"

#include <sys/stat.h>

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/mono.h"
#include "common/jwt/jwt.h"
#include "natsd-supervisor/config/tls_files.h"

/* ---- blocks and their files ---- */

static int
visit(struct tls_options *t, const char *name, tls_block_fn *fn, void *ctx)
{
	return (t == NULL ? 0 : fn(t, name, ctx));
}

int
tls_each_block(const struct options *o, tls_block_fn *fn, void *ctx)
{
	if (visit(o->tls, "tls", fn, ctx) != 0 || visit(o->ws_tls, "websocket.tls", fn, ctx) != 0 ||
	    visit(o->mqtt_tls, "mqtt.tls", fn, ctx) != 0 ||
	    visit(o->cluster_tls, "cluster.tls", fn, ctx) != 0 ||
	    visit(o->leaf_tls, "leafnodes.tls", fn, ctx) != 0 ||
	    visit(o->gateway_tls, "gateway.tls", fn, ctx) != 0 ||
	    visit(o->resolver_tls, "resolver_tls", fn, ctx) != 0)
		return (-1);
	for (size_t i = 0; i < o->gateways.n; i++)
		if (visit(o->gateways.at[i].tls, "gateway.gateways.tls", fn, ctx) != 0)
			return (-1);
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (visit(o->leaf.remotes[i].tls, "leafnodes.remotes.tls", fn, ctx) != 0 ||
		    visit(o->leaf.remotes[i].proxy_tls, "leafnodes.remotes.proxy.tls", fn, ctx) != 0)
			return (-1);
	return (0);
}

/* ---- has anything changed? ---- */

static uint64_t
hash_metadata(const struct stat *st, uint64_t seed)
{
	const int64_t facts[] = { (int64_t)st->st_ino, st->st_size, st->st_ctim.tv_sec,
		st->st_ctim.tv_nsec };

	return (XXH3_64bits_withSeed(facts, sizeof(facts), seed));
}

/* Links are followed anew each time. */
static void
hash_file(const char *file, uint64_t *hash)
{
	struct stat st;
	char *data;
	size_t n;

	if (file == NULL || stat(file, &st) != 0)
		return;
	*hash = hash_metadata(&st, *hash);
	if (tls_files_regular.read(NULL, file, &data, &n, NULL) != 0)
		return;
	*hash = XXH3_64bits_withSeed(data, n, *hash);
	explicit_bzero(data, n);
	free(data);
}

static int
hash_block(struct tls_options *t, const char *name, void *hash)
{
	(void)name;
	hash_file(t->cert_file, hash);
	hash_file(t->key_file, hash);
	hash_file(t->ca_file, hash);
	for (size_t i = 0; i < t->nmore; i++) {
		hash_file(t->more[i].cert_file, hash);
		hash_file(t->more[i].key_file, hash);
	}
	return (0);
}

uint64_t
tls_renew_fingerprint(const struct options *o)
{
	uint64_t hash = 0;

	(void)tls_each_block(o, hash_block, &hash);
	return (hash | 1);
}

/* ---- reading again ---- */

struct renewal {
	struct options *o;
	struct err *e;
	int changed;
};

static int
check_chain(const char *pem, struct err *e)
{
	int64_t now = wall_now().ns / NS_PER_S;
	char when[JWT_TIME_TEXT];
	struct tls_dates dates;

	if (tls_files_dates(pem, &dates) != 0)
		return (err_set(e, "x509: malformed certificate in the chain"));
	if (now < dates.leaf_from_s)
		return (err_set(e, "the certificate is not valid before %s",
		    jwt_time_text(dates.leaf_from_s, when)));
	if (now > dates.leaf_until_s)
		return (err_set(e, "the certificate expired at %s",
		    jwt_time_text(dates.leaf_until_s, when)));
	return (0);
}

/* Takes pem over. */
static bool
replace(struct renewal *r, char **at, char *pem)
{
	bool differs = strcmp(*at, pem) != 0;

	free(*at);
	*at = pem;
	r->changed += differs;
	return (differs);
}

static int
renew_pair(struct renewal *r, const char *cert_file, const char *key_file, char **cert_pem,
    int64_t *not_after_s)
{
	char *pem;

	if (tls_files_whole(cert_file, false, r->e) != 0 || tls_files_whole(key_file, false, r->e) != 0)
		return (-1);
	if (tls_files_pair(&tls_files_regular, cert_file, key_file, &pem, &r->o->tls_keys,
	    not_after_s, r->e) != 0)
		return (err_wrap(r->e, "%s and %s", cert_file, key_file));
	if (replace(r, cert_pem, pem) && check_chain(pem, r->e) != 0)
		return (err_wrap(r->e, "%s", cert_file));
	return (0);
}

static int
renew_authorities(struct renewal *r, struct tls_options *t)
{
	char *pem;

	if (tls_files_whole(t->ca_file, false, r->e) != 0)
		return (-1);
	if (tls_files_authorities(&tls_files_regular, t->ca_file, &pem, r->e) != 0)
		return (err_wrap(r->e, "%s", t->ca_file));
	return (replace(r, &t->ca_pem, pem) ? tls_files_whole(t->ca_file, true, r->e) : 0);
}

static int
renew_block(struct tls_options *t, const char *name, void *ctx)
{
	struct renewal *r = ctx;
	int rc = t->ca_file == NULL ? 0 : renew_authorities(r, t);

	if (rc == 0 && t->cert_pem != NULL)
		rc = renew_pair(r, t->cert_file, t->key_file, &t->cert_pem, &t->not_after_s);
	for (size_t i = 0; rc == 0 && i < t->nmore; i++)
		rc = renew_pair(r, t->more[i].cert_file, t->more[i].key_file, &t->more[i].cert_pem, NULL);
	return (rc != 0 ? err_wrap(r->e, "%s", name) : 0);
}

static int
set_text(struct options *o, const char *field, const char *text, struct err *e)
{
	return (option_set_string(o, options_row(field), str_of(text), e));
}

int
tls_renew(struct options *o, struct err *e)
{
	const struct tls_options *resolver = o->resolver_tls;
	struct renewal r = { .o = o, .e = e };

	if (set_text(o, "tls_keys", "", e) != 0 || tls_each_block(o, renew_block, &r) != 0)
		return (-1);
	if (resolver != NULL && (set_text(o, "resolver_ca", resolver->ca_pem, e) != 0 ||
	    set_text(o, "resolver_cert", resolver->cert_pem, e) != 0))
		return (-1);
	return (r.changed);
}
