#include "config.h"

#include "natsd-supervisor/config/tls_block.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-supervisor/config/tls_files.h"
#include "natsd-supervisor/config/tls_tree.h"

#define TIMEOUT_NS 2000000000LL

/* malloc'ed; NULL: no memory. */
static char *
text_of(const struct conf_value *v)
{
	return (strndup(v->string.p, v->string.n));
}

static int
check_suites(const struct tls_block *b, struct err *e)
{
	if (b->insecure.len > 0 && !b->allow_insecure)
		return (err_set(e, "insecure cipher suites configured without "
		    "'allow_insecure_cipher_suites' option set: " STR_FMT,
		    STR_ARG(buf_str(&b->insecure))));
	for (int i = 0; b->suites >> i != 0; i++)
		if ((b->suites >> i & 1) != 0 && !tls_suite_offered(i))
			return (err_set(e, "cipher suite %s is not offered by this OpenSSL library",
			    tls_suite_name(i)));
	return (0);
}

/* The first pair is in the block's own members, the others in more[]. */
static int
load_pair(struct tls_block *b, const struct tls_block_pair *p, struct tls_own_cert *more, struct err *e)
{
	struct tls_options *t = b->t;
	char **cert = more == NULL ? &t->cert_file : &more->cert_file;
	char **key = more == NULL ? &t->key_file : &more->key_file;

	if ((*cert = text_of(p->cert)) == NULL || (*key = text_of(p->key)) == NULL)
		return (err_set(e, "out of memory"));
	return (tls_files_pair(&conf_reader_files, *cert, *key,
	    more == NULL ? &t->cert_pem : &more->cert_pem, &b->l->o->tls_keys,
	    more == NULL ? &t->not_after_s : NULL, e));
}

static int
load_single(struct tls_block *b, struct err *e)
{
	struct tls_block_pair p = { .cert = b->cert_file, .key = b->key_file };

	if (tls_block_empty(b->key_file))
		return (err_set(e, "missing 'key_file' in TLS configuration"));
	if (tls_block_empty(b->cert_file))
		return (err_set(e, "missing 'cert_file' in TLS configuration"));
	if (load_pair(b, &p, NULL, e) != 0)
		return (err_wrap(e, "error parsing X509 certificate/key pair"));
	return (0);
}

static int
load_several(struct tls_block *b, struct err *e)
{
	struct tls_options *t = b->t;

	if (b->npairs == 0)
		return (0);
	if (b->npairs > 1 && (t->more = calloc(b->npairs - 1, sizeof(*t->more))) == NULL)
		return (err_set(e, "out of memory"));
	for (size_t i = 0; i < b->npairs; i++)
		if (load_pair(b, &b->pairs[i], i == 0 ? NULL : &t->more[t->nmore++], e) != 0)
			return (err_wrap(e, "error parsing X509 certificate/key pair %zu/%zu", i + 1,
			    b->npairs));
	return (0);
}

static int
load_authorities(struct tls_options *t, const char *file, struct err *e)
{
	if (tls_string(&t->ca_file, file, e) != 0)
		return (-1);
	if (file != NULL)
		return (tls_files_authorities(&conf_reader_files, file, &t->ca_pem, e));
	if ((t->verify || t->verify_optional) && (t->ca_pem = tls_files_system(e)) == NULL)
		return (-1);
	return (0);
}

static int
load_ca_file(struct tls_block *b, struct err *e)
{
	char *file = NULL;
	int rc;

	if (!tls_block_empty(b->ca_file) && (file = text_of(b->ca_file)) == NULL)
		return (err_set(e, "out of memory"));
	rc = load_authorities(b->t, file, e);
	free(file);
	return (rc);
}

int
tls_block_build(struct tls_block *b, struct err *e)
{
	struct tls_options *t = b->t;
	bool single = !tls_block_empty(b->cert_file) || !tls_block_empty(b->key_file);

	if (b->npairs > 0 && !tls_block_empty(b->cert_file))
		return (err_set(e, "error parsing tls config, cannot combine 'cert_file' option with 'certs' "
		    "option"));
	if (check_suites(b, e) != 0)
		return (-1);
	t->verify = t->verify || t->map || b->mutual;
	if (t->verify && t->verify_optional)
		return (err_set(e, "error parsing tls config, cannot combine 'verify: optional' with "
		    "options requiring client certificates"));
	if (t->timeout_ns == 0)
		t->timeout_ns = TIMEOUT_NS;
	if ((single ? load_single(b, e) : load_several(b, e)) != 0 || load_ca_file(b, e) != 0)
		return (-1);
	return (tls_names_set(t, b->suites != 0 ? b->suites : tls_suites_default(),
	    b->groups != 0 ? b->groups : tls_groups_default(), e));
}

/* ---- the command line ---- */

static void
keep_from_file(struct tls_options *t, const struct tls_options *file)
{
	t->timeout_ns = file->timeout_ns;
	t->map = file->map;
	t->ocsp_peer = file->ocsp_peer;
	t->rate_limit = file->rate_limit;
	t->first = file->first;
	t->first_delay_ns = file->first_delay_ns;
}

struct tls_options *
tls_from_flags(struct options *o, const char *cert, const char *key, const char *ca,
    enum tls_verify verify, struct err *e)
{
	struct tls_options *t = tls_options_new(e);

	if (t == NULL)
		return (NULL);
	if (o->tls != NULL)
		keep_from_file(t, o->tls);
	t->verify = verify == TLS_VERIFY_ON;
	t->verify_optional = verify == TLS_VERIFY_OPTIONAL;
	if (cert[0] == '\0')
		err_set(e, "TLS Server certificate must be present and valid");
	else if (key[0] == '\0')
		err_set(e, "TLS Server private key must be present and valid");
	else if (tls_files_pair(&conf_reader_files, cert, key, &t->cert_pem, &o->tls_keys,
	    &t->not_after_s, e) != 0)
		err_wrap(e, "error parsing X509 certificate/key pair");
	else if (load_authorities(t, ca[0] != '\0' ? ca : NULL, e) == 0 &&
	    tls_string(&t->cert_file, cert, e) == 0 && tls_string(&t->key_file, key, e) == 0 &&
	    tls_names_set(t, tls_suites_default(), tls_groups_default(), e) == 0)
		return (t);
	tls_options_free(t);
	return (NULL);
}
