#include "config.h"

#include <openssl/asn1.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/buf.h"
#include "common/base/cursor.h"
#include "common/tls/chain.h"
#include "natsd-front/tls/peer.h"
#include "natsd-front/tls/session_ticket.h"

#define SUBJECT_MAX 8192u
#define CHAIN_MAX 16
#define SHOWN_MAX (256u << 10) /* bytes; more than OpenSSL takes in a handshake */
#define NOTE_MAX (16u << 10)

struct tls_peer_block {
	struct tls_peer_block *next;
	alignas(max_align_t) uint8_t data[];
};

static int copy_str(struct tls_peer *, struct str *to, const void *from, int n);
static int leaf_names(struct tls_peer *, X509 *);
static int leaf_subject(struct tls_peer *, X509 *);
static int cert_facts(struct tls_peer *, struct tls_cert *, X509 *);

static void *
peer_alloc(struct tls_peer *p, size_t n)
{
	struct tls_peer_block *b = calloc(1, sizeof(*b) + n);

	if (b == NULL)
		return (NULL);
	b->next = p->blocks;
	p->blocks = b;
	return (b->data);
}

void
tls_peer_free(struct tls_peer *p)
{
	struct tls_peer_block *b;

	if (p == NULL)
		return;
	while ((b = p->blocks) != NULL) {
		p->blocks = b->next;
		free(b);
	}
	free(p);
}

/* ---- the verified path, in a session ---- */

static int
add_der(struct buf *to, const X509 *cert)
{
	unsigned char *der = NULL;
	int n = i2d_X509(cert, &der), rc = n > 0 ? buf_add(to, der, (size_t)n) : -1;

	OPENSSL_free(der);
	return (rc);
}

int
tls_anchor_id(X509 *anchor, uint8_t id[TLS_HASH_BYTES])
{
	uint8_t parts[2][TLS_HASH_BYTES];
	bool ok;

	if (X509_check_ca(anchor) == 0)
		return (X509_digest(anchor, EVP_sha256(), id, NULL) == 1 ? 0 : -1);
	ok = X509_NAME_digest(X509_get_subject_name(anchor), EVP_sha256(), parts[0], NULL) == 1 &&
	    X509_pubkey_digest(anchor, EVP_sha256(), parts[1], NULL) == 1;
	return (ok && EVP_Digest(parts, sizeof(parts), id, NULL, EVP_sha256(), NULL) == 1 ? 0 : -1);
}

/* | expires_s | anchor | issuers |.  A path that would make the ticket too large is left out. */
int
tls_peer_note(SSL *ssl, const STACK_OF(X509) *path, int64_t seconds_left, bool may_resume)
{
	uint64_t expires_s = htole64((uint64_t)(time(NULL) + seconds_left));
	struct buf note = BUF_INIT(NOTE_MAX);
	int last = sk_X509_num(path) - 1, rc;
	uint8_t anchor[TLS_HASH_BYTES];
	bool fits = tls_anchor_id(sk_X509_value(path, last), anchor) == 0 &&
	    buf_add(&note, &expires_s, sizeof(expires_s)) == 0 && buf_add(&note, anchor, sizeof(anchor)) == 0;

	for (int i = 1; fits && i < last; i++)
		fits = add_der(&note, sk_X509_value(path, i)) == 0;
	rc = tls_ticket_limit(ssl, may_resume ? seconds_left : INT32_MIN, fits ? buf_str(&note) : STR_NONE);
	buf_free(&note);
	return (rc);
}

static void
read_note(struct str note, struct image_certs *r)
{
	struct rd in = rd_of(note.p, note.n);

	r->expires_s = (int64_t)rd_u64(&in);
	r->anchor = rd_bytes(&in, TLS_HASH_BYTES);
	r->issuers = rd_bytes(&in, rd_left(&in));
}

/* ---- from a handshake, or from an image ---- */

static int
keep_str(struct tls_peer *p, struct str *to, struct str from)
{
	return (from.n == 0 ? 0 : copy_str(p, to, from.p, (int)from.n));
}

/* The leaf is the first of certs, and r->shown is their DER. */
static int
peer_fill(struct tls_peer *p, const STACK_OF(X509) *certs, const struct image_certs *r)
{
	X509 *leaf = sk_X509_value(certs, 0);
	int n = sk_X509_num(certs), leaf_bytes = i2d_X509(leaf, NULL);

	if (leaf_bytes <= 0 || (size_t)leaf_bytes > r->shown.n || (p->certs = peer_alloc(p, (size_t)n * sizeof(*p->certs))) == NULL ||
	    keep_str(p, &p->shown, r->shown) != 0 || keep_str(p, &p->issuers, r->issuers) != 0)
		return (-1);
	p->leaf = (struct str){ p->shown.p, (size_t)leaf_bytes };
	p->expires_s = r->expires_s;
	if (r->anchor.n == TLS_HASH_BYTES)
		memcpy(p->anchor, r->anchor.p, TLS_HASH_BYTES);
	for (; p->ncerts < (size_t)n; p->ncerts++)
		if (cert_facts(p, &p->certs[p->ncerts], sk_X509_value(certs, (int)p->ncerts)) != 0)
			return (-1);
	return (leaf_names(p, leaf) == 0 ? leaf_subject(p, leaf) : -1);
}

static struct tls_peer *
peer_new(const STACK_OF(X509) *certs, const struct image_certs *r)
{
	struct tls_peer *p = calloc(1, sizeof(*p));

	if (p == NULL || peer_fill(p, certs, r) == 0)
		return (p);
	tls_peer_free(p);
	return (NULL);
}

/* Only at the dialling side the leaf stands in the chain too.  A resumed session has no chain. */
static int
list_shown(X509 *leaf, const STACK_OF(X509) *chain, STACK_OF(X509) *certs, struct buf *der)
{
	for (int i = -1; i < 0 || (i < sk_X509_num(chain) && i < CHAIN_MAX); i++) {
		X509 *cert = i < 0 ? leaf : sk_X509_value(chain, i);

		if ((i < 0 || X509_cmp(cert, leaf) != 0) && (sk_X509_push(certs, cert) <= 0 || add_der(der, cert) != 0))
			return (-1);
	}
	return (0);
}

int
tls_peer_of(SSL *ssl, struct tls_peer **peer)
{
	X509 *leaf = SSL_get0_peer_certificate(ssl);
	struct buf der = BUF_INIT(SHOWN_MAX);
	STACK_OF(X509) *certs;

	*peer = NULL;
	if (leaf == NULL)
		return (0);
	if ((certs = sk_X509_new_null()) != NULL && list_shown(leaf, SSL_get_peer_cert_chain(ssl), certs, &der) == 0) {
		struct image_certs r = { .shown = buf_str(&der) };

		read_note(tls_ticket_note(ssl), &r);
		*peer = peer_new(certs, &r);
	}
	sk_X509_free(certs);
	buf_free(&der);
	return (*peer == NULL ? -1 : 0);
}

struct image_certs
tls_peer_pack(const struct tls_peer *p)
{
	return ((struct image_certs){ .shown = p->shown, .issuers = p->issuers, .anchor = { (const char *)p->anchor, TLS_HASH_BYTES },
	    .expires_s = p->expires_s });
}

/* Certificates that stand one behind the other.  NULL: no memory, or anything else stands there. */
static STACK_OF(X509) *
parse_all(struct str der, OSSL_LIB_CTX *library)
{
	const unsigned char *at = (const unsigned char *)der.p;
	STACK_OF(X509) *certs = sk_X509_new_null();

	for (size_t used = 0; certs != NULL && used < der.n; used = (size_t)(at - (const unsigned char *)der.p)) {
		X509 *cert = (X509 *)ASN1_item_d2i_ex(NULL, &at, (long)(der.n - used), ASN1_ITEM_rptr(X509), library, NULL);

		if (cert == NULL || sk_X509_push(certs, cert) <= 0) {
			X509_free(cert);
			sk_X509_pop_free(certs, X509_free);
			certs = NULL;
		}
	}
	ERR_clear_error();
	return (certs);
}

/* OpenSSL spends nine tenths of parsing on the public key, which no fact needs.  It skips that if it has no algorithms. */
static OSSL_LIB_CTX *no_algorithms;

static void
make_no_algorithms(void)
{
	if ((no_algorithms = OSSL_LIB_CTX_new()) != NULL)
		(void)OSSL_PROVIDER_load(no_algorithms, "null");
}

struct tls_peer *
tls_peer_unpack(const struct image_certs *r)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct tls_peer *p = NULL;
	STACK_OF(X509) *certs;

	if (r->shown.n > SHOWN_MAX || r->issuers.n > NOTE_MAX)
		return (NULL);
	(void)pthread_once(&once, make_no_algorithms);
	certs = parse_all(r->shown, no_algorithms);
	if (sk_X509_num(certs) > 0 && sk_X509_num(certs) <= CHAIN_MAX + 1)
		p = peer_new(certs, r);
	sk_X509_pop_free(certs, X509_free);
	ERR_clear_error();
	return (p);
}

int
tls_peer_verify(struct str leaf, struct str issuers, const char *server, const STACK_OF(X509) *anchors, STACK_OF(X509) **path)
{
	STACK_OF(X509) *first = parse_all(leaf, NULL), *others = parse_all(issuers, NULL);
	int error = X509_V_ERR_CERT_REJECTED;

	if (sk_X509_num(first) == 1 && others != NULL)
		error = tls_chain_verify_again(sk_X509_value(first, 0), others, anchors, server, path);
	sk_X509_pop_free(first, X509_free);
	sk_X509_pop_free(others, X509_free);
	return (error);
}

bool
tls_peer_pinned(const struct tls_peer *p, const struct tls_options *o)
{
	size_t i;

	for (i = 0; p != NULL && i < o->npins; i++)
		if (CRYPTO_memcmp(o->pins[i], p->certs[0].spki, TLS_PIN_BYTES) == 0)
			return (true);
	return (false);
}

/* ---- alternative names ---- */

static int
copy_str(struct tls_peer *p, struct str *to, const void *from, int n)
{
	char *at;

	if (n < 0 || (at = peer_alloc(p, (size_t)n + 1)) == NULL)
		return (-1);
	memcpy(at, from, (size_t)n);
	*to = (struct str){ at, (size_t)n };
	return (0);
}

static int
names_of(struct tls_peer *p, const GENERAL_NAMES *all, int type, const struct str **list, size_t *n)
{
	int i, total = sk_GENERAL_NAME_num(all);
	struct str *at = peer_alloc(p, (size_t)(total < 0 ? 0 : total) * sizeof(*at));
	const GENERAL_NAME *name;
	const ASN1_STRING *text;

	if (at == NULL)
		return (-1);
	*list = at;
	for (i = 0; i < total; i++) {
		name = sk_GENERAL_NAME_value(all, i);
		if (name->type != type)
			continue;
		text = name->d.ia5;
		if (copy_str(p, &at[*n], ASN1_STRING_get0_data(text), ASN1_STRING_length(text)) != 0)
			return (-1);
		(*n)++;
	}
	return (0);
}

static int
leaf_names(struct tls_peer *p, X509 *cert)
{
	GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
	struct cert_identity *id = &p->identity;
	int rc;

	if (all == NULL)
		return (0);
	rc = names_of(p, all, GEN_EMAIL, &id->emails, &id->nemails) == 0 &&
	    names_of(p, all, GEN_DNS, &id->dns, &id->ndns) == 0 &&
	    names_of(p, all, GEN_URI, &id->uris, &id->nuris) == 0 ? 0 : -1;
	GENERAL_NAMES_free(all);
	return (rc);
}

/* ---- the subject ---- */

static const struct {
	int nid;
	enum cert_type type;
	const char *name;
} attr_types[] = {
	{ NID_serialNumber, CERT_SERIALNUMBER, "SERIALNUMBER" },
	{ NID_commonName, CERT_CN, "CN" },
	{ NID_organizationalUnitName, CERT_OU, "OU" },
	{ NID_organizationName, CERT_O, "O" },
	{ NID_postalCode, CERT_POSTALCODE, "POSTALCODE" },
	{ NID_streetAddress, CERT_STREET, "STREET" },
	{ NID_localityName, CERT_L, "L" },
	{ NID_stateOrProvinceName, CERT_ST, "ST" },
	{ NID_countryName, CERT_C, "C" },
};
#define ATTR_TYPES (sizeof(attr_types) / sizeof(attr_types[0]))

static enum cert_type
attr_type(const X509_NAME_ENTRY *entry)
{
	int nid = OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry));
	size_t i;

	for (i = 0; i < ATTR_TYPES; i++)
		if (attr_types[i].nid == nid)
			return (attr_types[i].type);
	return (nid == NID_domainComponent ? CERT_DC : CERT_OTHER);
}

/* How many RDNs: entries of one have the same number, and stand together. */
static size_t
count_rdns(const X509_NAME *name)
{
	int i, n = X509_NAME_entry_count(name), last = -1;
	size_t sets = 0;

	for (i = 0; i < n; i++) {
		int set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, i));

		sets += i == 0 || set != last;
		last = set;
	}
	return (sets);
}

static int
take_attr(struct tls_peer *p, struct cert_attr *a, const X509_NAME_ENTRY *entry)
{
	unsigned char *utf8 = NULL;
	int n = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(entry)), rc;

	a->type = n < 0 ? CERT_OTHER : attr_type(entry);
	rc = copy_str(p, &a->value, n < 0 ? (const void *)"" : utf8, n < 0 ? 0 : n);
	OPENSSL_free(utf8);
	return (rc);
}

static int
leaf_subject(struct tls_peer *p, X509 *cert)
{
	const X509_NAME *name = X509_get_subject_name(cert);
	int i, n = X509_NAME_entry_count(name), last = -1;
	struct cert_attr *attrs = peer_alloc(p, (size_t)(n < 0 ? 0 : n) * sizeof(*attrs));
	struct cert_rdn *rdns = peer_alloc(p, count_rdns(name) * sizeof(*rdns));
	size_t nrdns = 0;

	if (attrs == NULL || rdns == NULL)
		return (-1);
	for (i = 0; i < n; i++) {
		const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
		int set = X509_NAME_ENTRY_set(entry);

		if (take_attr(p, &attrs[i], entry) != 0)
			return (-1);
		if (i == 0 || set != last)
			rdns[nrdns++] = (struct cert_rdn){ .at = &attrs[i], .n = 1 };
		else
			rdns[nrdns - 1].n++;
		last = set;
	}
	p->identity.rdns = rdns;
	p->identity.nrdns = nrdns;
	return (0);
}

/* ---- subject as text ---- */

static void
put_escaped(struct buf *b, const unsigned char *p, int n)
{
	int i;

	for (i = 0; i < n; i++) {
		if ((p[i] != '\0' && strchr(",+\"\\<>;", p[i]) != NULL) ||
		    (p[i] == ' ' && (i == 0 || i == n - 1)) || (p[i] == '#' && i == 0))
			buf_add(b, "\\", 1);
		buf_add(b, &p[i], 1);
	}
}

/* All attributes of one type, joined: the library of nats-server keeps the last CN and
 * SERIALNUMBER only. */
static void
put_type(struct buf *b, const X509_NAME *name, size_t type)
{
	bool single = attr_types[type].type == CERT_CN || attr_types[type].type == CERT_SERIALNUMBER;
	int i = -1, next, len;
	unsigned char *utf8;
	bool first = true;

	while ((next = X509_NAME_get_index_by_NID(name, attr_types[type].nid, i)) >= 0) {
		i = next;
		if (single && X509_NAME_get_index_by_NID(name, attr_types[type].nid, i) >= 0)
			continue;
		utf8 = NULL;
		len = ASN1_STRING_to_UTF8(&utf8,
		    X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i)));
		if (len >= 0) {
			buf_addf(b, "%s%s=", first ? (b->len == 0 ? "" : ",") : "+",
			    attr_types[type].name);
			put_escaped(b, utf8, len);
			first = false;
		}
		OPENSSL_free(utf8);
	}
}

static bool
is_named(const X509_NAME_ENTRY *entry)
{
	enum cert_type type = attr_type(entry);

	return (type != CERT_DC && type != CERT_OTHER);
}

/* A text as the library of nats-server encodes it anew. */
static void
put_der(struct buf *b, const unsigned char *p, int n)
{
	static const char others[] = " '()+,-./:=?*&";
	bool printable = true;
	int i;

	for (i = 0; i < n; i++)
		if (!(p[i] >= '0' && p[i] <= '9') && !((p[i] | 0x20) >= 'a' && (p[i] | 0x20) <= 'z') &&
		    (p[i] == '\0' || strchr(others, p[i]) == NULL))
			printable = false;
	buf_addf(b, "%02x", printable ? V_ASN1_PRINTABLESTRING : V_ASN1_UTF8STRING);
	buf_addf(b, n < 0x80 ? "%02x" : n < 0x100 ? "81%02x" : "82%04x", (unsigned)n);
	for (i = 0; i < n; i++)
		buf_addf(b, "%02x", p[i]);
}

/* Types without a name come last, as numbers and the encoded value. */
static void
put_others(struct buf *b, const X509_NAME *name)
{
	unsigned char *utf8;
	char oid[128];
	int i, n;

	for (i = X509_NAME_entry_count(name) - 1; i >= 0; i--) {
		const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);

		if (is_named(entry))
			continue;
		OBJ_obj2txt(oid, sizeof(oid), X509_NAME_ENTRY_get_object(entry), 1);
		buf_addf(b, "%s%s=#", b->len == 0 ? "" : ",", oid);
		utf8 = NULL;
		n = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(entry));
		if (n >= 0)
			put_der(b, utf8, n);
		OPENSSL_free(utf8);
	}
}

void
tls_name_text(struct buf *b, const X509_NAME *name)
{
	size_t i;

	for (i = 0; i < ATTR_TYPES; i++)
		put_type(b, name, i);
	put_others(b, name);
}

static int
hash_of(uint8_t hash[TLS_HASH_BYTES], int n, const unsigned char *der)
{
	return (n > 0 && EVP_Digest(der, (size_t)n, hash, NULL, EVP_sha256(), NULL) == 1 ? 0 : -1);
}

static int
cert_facts(struct tls_peer *p, struct tls_cert *c, X509 *cert)
{
	struct buf text = BUF_INIT(SUBJECT_MAX);
	unsigned char *key = NULL, *whole = NULL;
	int nkey = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &key);
	int nwhole = i2d_X509(cert, &whole), rc = -1;
	struct str subject = STR_NONE;

	tls_name_text(&text, X509_get_subject_name(cert));
	if (hash_of(c->spki, nkey, key) == 0 && hash_of(c->whole, nwhole, whole) == 0 &&
	    copy_str(p, &subject, text.len == 0 ? (const void *)"" : text.data, (int)text.len) == 0)
		rc = 0;
	c->subject = subject.p;
	OPENSSL_free(key);
	OPENSSL_free(whole);
	buf_free(&text);
	return (rc);
}

void
tls_cert_text(X509 *cert, char *out, size_t size)
{
	struct buf text = BUF_INIT(SUBJECT_MAX);
	uint8_t hash[TLS_HASH_BYTES] = { 0 };
	unsigned char *whole = NULL;
	int n = i2d_X509(cert, &whole);
	unsigned i;

	tls_name_text(&text, X509_get_subject_name(cert));
	buf_addf(&text, " SHA-256: ");
	if (hash_of(hash, n, whole) == 0)
		for (i = 0; i < sizeof(hash); i++)
			buf_addf(&text, "%02x", hash[i]);
	snprintf(out, size, "%.*s", (int)text.len, text.data == NULL ? "" : (char *)text.data);
	OPENSSL_free(whole);
	buf_free(&text);
}
