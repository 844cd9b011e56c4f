#include "config.h"

#include "natsd-supervisor/config/tls_files.h"

#include <sys/stat.h>

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/buf.h"
#include "common/base/id_table.h"

/* ---- reading without waiting ---- */

static int
check_regular(const struct stat *st, const char *file, struct err *e)
{
	if (!S_ISREG(st->st_mode))
		return (err_set(e, "%s is not a regular file", file));
	if (st->st_size > TLS_PEM_MAX)
		return (err_set(e, "read %s: larger than %u bytes", file, TLS_PEM_MAX));
	return (0);
}

static int
read_opened(int fd, const char *file, char **data, size_t *n, struct err *e)
{
	struct stat st;
	ssize_t got = 0;

	if (fstat(fd, &st) != 0)
		return (err_sys(e, "stat %s", file));
	if (check_regular(&st, file, e) != 0)
		return (-1);
	if ((*data = malloc((size_t)st.st_size + 1)) == NULL)
		return (err_set(e, "out of memory"));
	for (*n = 0; (got = read(fd, *data + *n, (size_t)st.st_size - *n)) > 0;)
		*n += (size_t)got;
	if (got == 0)
		return (0);
	err_sys(e, "read %s", file);
	free(*data);
	return (-1);
}

/* The first check keeps devices from being opened; the name may lead elsewhere right after it. */
static int
read_regular(void *ctx, const char *file, char **data, size_t *n, struct err *e)
{
	struct stat st;
	int fd, rc;

	(void)ctx;
	if (stat(file, &st) == 0 && check_regular(&st, file, e) != 0)
		return (-1);
	if ((fd = open(file, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)) == -1)
		return (err_sys(e, "open %s", file));
	rc = read_opened(fd, file, data, n, e);
	close(fd);
	return (rc);
}

const struct conf_reader tls_files_regular = { .read = read_regular };

/* ---- PEM ---- */

struct pem {
	char *name, *header;
	unsigned char *data;
	long n;
};

/* The next block; false: there is none any more. */
static bool
pem_next(BIO *in, struct pem *p)
{
	*p = (struct pem){ .n = 0 };
	return (PEM_read_bio(in, &p->name, &p->header, &p->data, &p->n) == 1);
}

static void
pem_free(struct pem *p)
{
	OPENSSL_free(p->name);
	OPENSSL_free(p->header);
	OPENSSL_clear_free(p->data, (size_t)p->n);
}

static bool
pem_is_key(const struct pem *p)
{
	size_t n = strlen(p->name), tail = strlen("PRIVATE KEY");

	return (n >= tail && strcmp(p->name + n - tail, "PRIVATE KEY") == 0);
}

static bool
pem_is_cert(const struct pem *p)
{
	return (strcmp(p->name, "CERTIFICATE") == 0);
}

/* The whole file, to be read; *data: what it stands on, which the caller wipes and frees. */
static BIO *
open_pem(const struct conf_reader *from, const char *file, char **data, size_t *n, struct err *e)
{
	BIO *in;

	if (from->read(from->ctx, file, data, n, e) != 0)
		return (NULL);
	if (*n > TLS_PEM_MAX) {
		err_set(e, "read %s: larger than %u bytes", file, TLS_PEM_MAX);
	} else if ((in = BIO_new_mem_buf(*data, (int)*n)) != NULL) {
		return (in);
	} else {
		err_set(e, "out of memory");
	}
	free(*data);
	return (NULL);
}

static void
close_pem(BIO *in, char *data, size_t n)
{
	BIO_free(in);
	explicit_bzero(data, n);
	free(data);
}

/* What was written, as a string of its own. */
static char *
text_of(BIO *out, struct err *e)
{
	char *data = NULL, *text;
	long n = BIO_get_mem_data(out, &data);

	if (n < 0 || (text = malloc((size_t)n + 1)) == NULL) {
		err_set(e, "out of memory");
		return (NULL);
	}
	if (n > 0)
		memcpy(text, data, (size_t)n);
	text[n] = '\0';
	return (text);
}

static int
write_block(BIO *out, const char *name, const struct pem *p, struct err *e)
{
	if (PEM_write_bio(out, name, "", p->data, p->n) > 0)
		return (0);
	return (err_set(e, "out of memory"));
}

/* ---- what Go says when there is nothing fitting ---- */

struct skipped {
	struct buf types; /* names of blocks that are something else, with blanks between */
	unsigned n;
	bool other; /* the last of them is what belongs into the other file */
};

static void
skip(struct skipped *s, const struct pem *p, bool other)
{
	(void)buf_addf(&s->types, "%s%s", s->n > 0 ? " " : "", p->name);
	s->n++;
	s->other = other;
}

static int
no_certificate(const struct skipped *s, struct err *e)
{
	if (s->n == 0)
		return (err_set(e, "tls: failed to find any PEM data in certificate input"));
	if (s->n == 1 && s->other)
		return (err_set(e, "tls: failed to find certificate PEM data in certificate input, but did "
		    "find a private key; PEM inputs may have been switched"));
	return (err_set(e, "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after "
	    "skipping PEM blocks of the following types: [" STR_FMT "]", STR_ARG(buf_str(&s->types))));
}

static int
no_key(const struct skipped *s, struct err *e)
{
	if (s->n == 0)
		return (err_set(e, "tls: failed to find any PEM data in key input"));
	if (s->n == 1 && s->other)
		return (err_set(e, "tls: found a certificate rather than a key in the PEM for the private "
		    "key"));
	return (err_set(e, "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key "
	    "input after skipping PEM blocks of the following types: [" STR_FMT "]",
	    STR_ARG(buf_str(&s->types))));
}

/* ---- certificates ---- */

static X509 *
parse_certificate(const struct pem *p)
{
	const unsigned char *at = p->data;
	X509 *cert = d2i_X509(NULL, &at, p->n);

	if (cert != NULL && at != p->data + p->n) {
		X509_free(cert);
		return (NULL);
	}
	return (cert);
}

/* Of elliptic curves those that clients in Go can have, too. */
static bool
is_known_curve(const EVP_PKEY *key)
{
	static const char *const known[] = { "secp224r1", "prime256v1", "secp384r1", "secp521r1" };
	char name[64];

	if (EVP_PKEY_get_base_id(key) != EVP_PKEY_EC)
		return (true);
	if (EVP_PKEY_get_group_name(key, name, sizeof(name), NULL) != 1)
		return (false);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (strcmp(name, known[i]) == 0)
			return (true);
	return (false);
}

/* One more of a chain; the first is the leaf. */
static int
take_certificate(const struct pem *p, X509 **leaf, BIO *out, struct err *e)
{
	if (*leaf == NULL && (*leaf = parse_certificate(p)) == NULL)
		return (err_set(e, "x509: malformed certificate"));
	if (X509_get0_pubkey(*leaf) != NULL && !is_known_curve(X509_get0_pubkey(*leaf)))
		return (err_set(e, "x509: unsupported elliptic curve"));
	return (write_block(out, "CERTIFICATE", p, e));
}

static int
take_chain(BIO *in, X509 **leaf, BIO *out, struct err *e)
{
	struct skipped skipped = { .types = BUF_INIT(4096) };
	struct pem p;
	int rc = 0;

	while (rc == 0 && pem_next(in, &p)) {
		if (pem_is_cert(&p))
			rc = take_certificate(&p, leaf, out, e);
		else
			skip(&skipped, &p, pem_is_key(&p));
		pem_free(&p);
	}
	if (rc == 0 && *leaf == NULL)
		rc = no_certificate(&skipped, e);
	buf_free(&skipped.types);
	return (rc);
}

/* ---- the key ---- */

/* PKCS #8, or what RSA and EC have of their own; never an encrypted one. */
static EVP_PKEY *
parse_key(const struct pem *p)
{
	const unsigned char *at = p->data;

	return (d2i_AutoPrivateKey(NULL, &at, p->n));
}

static int
take_key(BIO *in, EVP_PKEY **key, BIO *out, struct err *e)
{
	struct skipped skipped = { .types = BUF_INIT(4096) };
	bool found = false;
	struct pem p;
	int rc = 0;

	while (!found && pem_next(in, &p)) {
		if (!pem_is_key(&p)) {
			skip(&skipped, &p, pem_is_cert(&p));
		} else {
			found = true;
			if ((*key = parse_key(&p)) == NULL || !is_known_curve(*key))
				rc = err_set(e, "tls: failed to parse private key");
			else
				rc = write_block(out, p.name, &p, e);
		}
		pem_free(&p);
	}
	if (!found)
		rc = no_key(&skipped, e);
	buf_free(&skipped.types);
	return (rc);
}

/* ---- a pair ---- */

static int
check_pair(X509 *leaf, EVP_PKEY *key, struct err *e)
{
	switch (EVP_PKEY_eq(X509_get0_pubkey(leaf), key)) {
	case 1:
		return (0);
	case 0:
		return (err_set(e, "tls: private key does not match public key"));
	default:
		return (err_set(e, "tls: private key type does not match public key type"));
	}
}

static int64_t
seconds_of(const ASN1_TIME *t)
{
	struct tm tm;

	if (ASN1_TIME_to_tm(t, &tm) != 1)
		return (0);
	return (timegm(&tm));
}

static int
read_chain(const struct conf_reader *from, const char *file, X509 **leaf, BIO *out, struct err *e)
{
	char *data;
	size_t n;
	BIO *in = open_pem(from, file, &data, &n, e);
	int rc;

	if (in == NULL)
		return (-1);
	rc = take_chain(in, leaf, out, e);
	close_pem(in, data, n);
	return (rc);
}

static int
read_key(const struct conf_reader *from, const char *file, EVP_PKEY **key, BIO *out, struct err *e)
{
	char *data;
	size_t n;
	BIO *in = open_pem(from, file, &data, &n, e);
	int rc;

	if (in == NULL)
		return (-1);
	rc = take_key(in, key, out, e);
	close_pem(in, data, n);
	return (rc);
}

static int
texts_of(BIO *cert_out, BIO *key_out, char **cert_pem, char **keys, struct err *e)
{
	char *all;

	if ((*cert_pem = text_of(cert_out, e)) == NULL)
		return (-1);
	if ((all = text_of(key_out, e)) == NULL) {
		free(*cert_pem);
		*cert_pem = NULL;
		return (-1);
	}
	explicit_bzero(*keys, strlen(*keys));
	free(*keys);
	*keys = all;
	return (0);
}

int
tls_files_pair(const struct conf_reader *from, const char *cert_file, const char *key_file,
    char **cert_pem, char **keys, int64_t *not_after_s, struct err *e)
{
	BIO *cert_out = BIO_new(BIO_s_mem()), *key_out = BIO_new(BIO_s_secmem());
	EVP_PKEY *key = NULL;
	X509 *leaf = NULL;
	int rc = -1;

	if (cert_out == NULL || key_out == NULL || BIO_puts(key_out, *keys) != (int)strlen(*keys))
		err_set(e, "out of memory");
	else if (read_chain(from, cert_file, &leaf, cert_out, e) == 0 &&
	    read_key(from, key_file, &key, key_out, e) == 0 && check_pair(leaf, key, e) == 0)
		rc = texts_of(cert_out, key_out, cert_pem, keys, e);
	if (rc == 0 && not_after_s != NULL)
		*not_after_s = seconds_of(X509_get0_notAfter(leaf));
	X509_free(leaf);
	EVP_PKEY_free(key);
	BIO_free(cert_out);
	BIO_free(key_out);
	return (rc);
}

/* ---- authorities ---- */

/* Those that do not parse are passed over, as in Go's pools. */
static int
take_authorities(BIO *in, BIO *out, unsigned *taken, struct err *e)
{
	struct pem p;
	X509 *cert;
	int rc = 0;

	*taken = 0;
	while (rc == 0 && pem_next(in, &p)) {
		cert = pem_is_cert(&p) && p.header[0] == '\0' ? parse_certificate(&p) : NULL;
		if (cert != NULL && X509_get0_pubkey(cert) != NULL &&
		    is_known_curve(X509_get0_pubkey(cert))) {
			rc = write_block(out, "CERTIFICATE", &p, e);
			(*taken)++;
		}
		X509_free(cert);
		pem_free(&p);
	}
	return (rc);
}

int
tls_files_authorities(const struct conf_reader *from, const char *file, char **pem, struct err *e)
{
	BIO *in, *out;
	unsigned taken;
	char *data;
	size_t n;
	int rc = -1;

	if ((in = open_pem(from, file, &data, &n, e)) == NULL)
		return (-1);
	if ((out = BIO_new(BIO_s_mem())) == NULL)
		err_set(e, "out of memory");
	else if (take_authorities(in, out, &taken, e) != 0)
		;
	else if (taken == 0)
		err_set(e, "failed to parse root ca certificate");
	else if ((*pem = text_of(out, e)) != NULL)
		rc = 0;
	BIO_free(out);
	close_pem(in, data, n);
	return (rc);
}

/* ---- checks for a renewal ---- */

/* A line that begins with a dash is a boundary, or what was written of one so far. */
static size_t
count_boundaries(struct str text)
{
	const struct str mark = STR("\xef\xbb\xbf");
	size_t n = 0;

	while (text.n > 0) {
		struct str line = str_trim(str_cut(&text, '\n'));

		if (str_starts(line, mark)) /* OpenSSL skips a byte order mark before each block */
			line = (struct str){ line.p + mark.n, line.n - mark.n };
		n += str_starts(line, STR("-----BEGIN ")) || str_starts(line, STR("-----END ")) ||
		    (text.n == 0 && str_starts(line, STR("-")));
	}
	return (n);
}

int
tls_files_whole(const char *file, bool parse, struct err *e)
{
	size_t n, blocks = 0, boundaries;
	char *data;
	BIO *in;

	if ((in = open_pem(&tls_files_regular, file, &data, &n, e)) == NULL)
		return (-1);
	for (struct pem p; pem_next(in, &p); pem_free(&p)) {
		bool parsed = parse && pem_is_cert(&p);
		X509 *cert = parsed ? parse_certificate(&p) : NULL;

		blocks += !parsed || cert != NULL;
		X509_free(cert);
	}
	boundaries = count_boundaries((struct str){ data, n });
	close_pem(in, data, n);
	if (boundaries != 2 * blocks)
		return (err_set(e, "%s has an unfinished or damaged PEM block", file));
	return (0);
}

int
tls_files_dates(const char *pem, struct tls_dates *d)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	int rc = in == NULL ? -1 : 0;
	bool first = true;

	*d = (struct tls_dates){ .earliest_until_s = 0 };
	for (struct pem p; in != NULL && pem_next(in, &p); pem_free(&p)) {
		X509 *cert = parse_certificate(&p);
		int64_t until = cert == NULL ? 0 : seconds_of(X509_get0_notAfter(cert));

		if (cert == NULL)
			rc = -1;
		else if (first)
			*d = (struct tls_dates){ seconds_of(X509_get0_notBefore(cert)), until, until };
		else if (until < d->earliest_until_s)
			d->earliest_until_s = until;
		first = false;
		X509_free(cert);
	}
	BIO_free(in);
	return (rc);
}

/* Leaves out what does not parse.  NULL: no memory. */
static STACK_OF(X509) *
parse_all(const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	STACK_OF(X509) *all = sk_X509_new_null();

	for (struct pem p; in != NULL && all != NULL && pem_next(in, &p); pem_free(&p)) {
		X509 *cert = parse_certificate(&p);

		if (cert != NULL && sk_X509_push(all, cert) == 0)
			X509_free(cert);
	}
	BIO_free(in);
	return (all);
}

static bool
has_issued_any(X509 *authority, STACK_OF(X509) *chain)
{
	for (int i = 0; i < sk_X509_num(chain); i++)
		if (X509_check_issued(authority, sk_X509_value(chain, i)) == X509_V_OK)
			return (true);
	return (false);
}

static bool
is_renewed(X509 *authority, STACK_OF(X509) *all)
{
	for (int i = 0; i < sk_X509_num(all); i++) {
		X509 *other = sk_X509_value(all, i);

		if (X509_subject_name_cmp(authority, other) == 0 &&
		    seconds_of(X509_get0_notAfter(other)) > seconds_of(X509_get0_notAfter(authority)))
			return (true);
	}
	return (false);
}

static bool
is_among(X509 *authority, const char *bundle)
{
	BIO *out = BIO_new(BIO_s_mem());
	struct err why;
	char *pem = out != NULL && PEM_write_bio_X509(out, authority) > 0 ? text_of(out, &why) : NULL;
	bool is_found = pem != NULL && strstr(bundle, pem) != NULL;

	free(pem);
	BIO_free(out);
	return (is_found);
}

/* The next expiry before `until` of an authority that the operator has added, since peers may depend on it. */
static int64_t
next_private_expiry(STACK_OF(X509) *authorities, int64_t until)
{
	int64_t now = time(NULL);
	char *system = NULL;
	struct err why;

	for (int i = 0; i < sk_X509_num(authorities); i++) {
		X509 *authority = sk_X509_value(authorities, i);
		int64_t at = seconds_of(X509_get0_notAfter(authority));

		if (at < now || at >= until || is_renewed(authority, authorities))
			continue;
		if (system == NULL)
			system = tls_files_system_unchecked(&why);
		if (system == NULL || !is_among(authority, system))
			until = at;
	}
	free(system);
	return (until);
}

int64_t
tls_files_authorities_until(const char *bundle, const char *chain)
{
	STACK_OF(X509) *authorities = parse_all(bundle), *own = parse_all(chain != NULL ? chain : "");
	int64_t any_until = 0, issuer_until = 0, useful_until;

	for (int i = 0; i < sk_X509_num(authorities); i++) {
		X509 *authority = sk_X509_value(authorities, i);
		int64_t until = seconds_of(X509_get0_notAfter(authority));

		if (until > any_until)
			any_until = until;
		if (until > issuer_until && has_issued_any(authority, own))
			issuer_until = until;
	}
	useful_until = next_private_expiry(authorities, issuer_until != 0 ? issuer_until : any_until);
	sk_X509_pop_free(authorities, X509_free);
	sk_X509_pop_free(own, X509_free);
	return (useful_until);
}

/* ---- the system's authorities ---- */

struct roots {
	BIO *out;
	struct id_table seen; /* by the hash of a certificate: a folder repeats most of the bundle */
	bool failed;
};

/* False: the file cannot be read, or has no certificate. */
static bool
add_root_file(struct roots *r, const char *file)
{
	bool any = false;
	char *data;
	size_t n;
	BIO *in = open_pem(&conf_reader_files, file, &data, &n, NULL);

	if (in == NULL)
		return (false);
	for (struct pem p; pem_next(in, &p); pem_free(&p)) {
		uint64_t hash = XXH3_64bits(p.data, (size_t)p.n);

		any |= pem_is_cert(&p);
		if (pem_is_cert(&p) && id_table_get(&r->seen, hash) == NULL)
			r->failed |= id_table_put(&r->seen, hash, r) != 0 ||
			    write_block(r->out, "CERTIFICATE", &p, NULL) != 0;
	}
	close_pem(in, data, n);
	return (any);
}

/* c_rehash links to each file of a folder under a second name. */
static bool
is_second_name(const char *path)
{
	char target[PATH_MAX];
	ssize_t n = readlink(path, target, sizeof(target));

	return (n > 0 && memchr(target, '/', (size_t)n) == NULL);
}

static void
add_root_folder(struct roots *r, struct str folder)
{
	const struct dirent *entry;
	char path[PATH_MAX];
	struct stat st;
	DIR *dir;

	str_terminate(path, sizeof(path), folder);
	if ((dir = opendir(path)) == NULL)
		return;
	while ((entry = readdir(dir)) != NULL) {
		snprintf(path, sizeof(path), STR_FMT "/%s", STR_ARG(folder), entry->d_name);
		if (!is_second_name(path) && stat(path, &st) == 0 && S_ISREG(st.st_mode))
			(void)add_root_file(r, path);
	}
	closedir(dir);
}

/* As in Go: the first bundle that exists, and every file in the folders. */
char *
tls_files_system_unchecked(struct err *e)
{
	static const char *const bundles[] = { "/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/cacert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem" };
	struct str folders = str_of(getenv("SSL_CERT_DIR"));
	struct roots r = { .out = BIO_new(BIO_s_mem()) };
	const char *named = getenv("SSL_CERT_FILE");
	bool found = named != NULL && add_root_file(&r, named);
	char *pem;

	for (size_t i = 0; i < sizeof(bundles) / sizeof(bundles[0]) && !found; i++)
		found = add_root_file(&r, bundles[i]);
	if (folders.n == 0)
		folders = STR("/etc/ssl/certs:/etc/pki/tls/certs");
	while (folders.n > 0)
		add_root_folder(&r, str_cut(&folders, ':'));
	err_set(e, "out of memory");
	pem = r.failed || r.out == NULL ? NULL : text_of(r.out, e);
	id_table_free(&r.seen);
	BIO_free(r.out);
	return (pem);
}

char *
tls_files_system(struct err *e)
{
	char *all = tls_files_system_unchecked(e), *pem = NULL;
	BIO *in = all == NULL ? NULL : BIO_new_mem_buf(all, -1), *out = BIO_new(BIO_s_mem());
	unsigned taken;

	if (in == NULL || out == NULL)
		err_set(e, "out of memory");
	else if (take_authorities(in, out, &taken, e) == 0)
		pem = text_of(out, e);
	BIO_free(out);
	BIO_free(in);
	free(all);
	return (pem);
}
