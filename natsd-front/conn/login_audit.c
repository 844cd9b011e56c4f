#include "config.h"

#include "natsd-front/conn/login_audit.h"

#include <sodium.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-front/conn/auth_job.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/conn/auth_priv.h"
#include "natsd-front/conn/cert_audit.h"
#include "natsd-front/conn/conn.h"

enum proof_kind { PROOF_PROXY, PROOF_USER, PROOF_CERTIFICATE };

struct proof {
	struct handle conn;
	enum proof_kind kind;
	bool is_server; /* a route or gateway: `conn` is a handle in worker.server_conns */
};

struct audit {
	struct proof *waiting, present;
	uint32_t n, room;
	struct id_table passed; /* passwords that have matched their hash, by password_id() */
	uint64_t password;	/* password_id() of the running check; 0: it checks no password */
	uint8_t key[crypto_generichash_KEYBYTES];
};

static void next_proof(struct worker *);

void
login_audit_free(struct audit *a)
{
	if (a == NULL)
		return;
	free(a->waiting);
	id_table_free(&a->passed);
	free(a);
}

/* Whether the client had to prove a secret to log in: a password checked by bcrypt, or an nkey
 * signature.  False for no_auth_user even if it has a bcrypt hash, since anybody may log in as that
 * user. */
static bool
has_secret(const struct conn *c, struct auth_decision *d)
{
	auth_decision_of(c, d);
	return ((d->verdict == AUTH_BCRYPT || d->verdict == AUTH_NKEY) && (d->user == NULL || d->user != conn_listener(c)->auth.no_auth));
}

static int
add_proof(struct conn *c, enum proof_kind kind)
{
	struct worker *w = c->worker;

	if (w->audit == NULL) {
		if ((w->audit = calloc(1, sizeof(*w->audit))) == NULL)
			return (-1);
		randombytes_buf(w->audit->key, sizeof(w->audit->key));
		w->shared->auditors++;
	}
	if (ARRAY_RESERVE(w->audit->waiting, w->audit->room, w->audit->n + 1) != 0)
		return (-1);
	w->audit->waiting[w->audit->n++] = (struct proof){ c->handle, kind, (c->flags & CONN_SERVER) != 0 };
	return (0);
}

int
login_audit_add(struct conn *c)
{
	struct auth_decision d;

	if (auth_proxy(c)[0] != '\0' && add_proof(c, PROOF_PROXY) != 0)
		return (-1);
	return (auth_jwt_login(c) != NULL || has_secret(c, &d) ? add_proof(c, PROOF_USER) : 0);
}

int
login_audit_add_certificate(struct conn *c)
{
	return (cert_audit_is_needed(c) ? add_proof(c, PROOF_CERTIFICATE) : 0);
}

/* ---- results ---- */

struct conn *
login_audit_conn(const struct worker *w)
{
	return (slots_find(w->audit->present.is_server ? &w->server_conns : &w->conns, w->audit->present.conn));
}

/*
 * Closes a handed-over connection whose credentials could not be verified.  A failed certificate
 * closes the connection without -ERR: some client libraries never reconnect after that error,
 * though a new handshake may succeed.
 */
static void
fail(struct conn *c, enum proof_kind kind)
{
	if (c == NULL || c->state == CONN_CLOSING)
		return;
	conn_log(c, LOG_LVL_WARN, "The login that the previous natsd-front handed over could not be verified");
	if (kind == PROOF_CERTIFICATE)
		conn_close(c, REASON_TLS_HANDSHAKE);
	else
		auth_refuse(c);
}

static void
on_result(struct worker *w, struct handle conn, bool passed)
{
	(void)conn;
	if (!passed)
		fail(login_audit_conn(w), w->audit->present.kind);
	else if (w->audit->password != 0)
		(void)id_table_put(&w->audit->passed, w->audit->password, w->audit);
	next_proof(w);
}

static void
on_job(const struct auth_job *job, struct worker *w)
{
	const struct conn *c = slots_find(&w->conns, auth_job_conn(job));
	bool passed = auth_job_fits(job);

	if (passed && auth_job_is_proxy(job) && c != NULL && auth_proxy(c)[0] != '\0')
		passed = str_eq(auth_job_proof(job), str_of(auth_proxy(c)));
	on_result(w, auth_job_conn(job), passed);
}

/* ---- starting the checks ---- */

static uint64_t
password_id(const struct audit *a, const struct auth_decision *d)
{
	uint64_t digest[crypto_generichash_BYTES_MIN / sizeof(uint64_t)];
	crypto_generichash_state state;

	crypto_generichash_init(&state, a->key, sizeof(a->key), sizeof(digest));
	crypto_generichash_update(&state, (const uint8_t *)&d->proof.n, sizeof(d->proof.n));
	crypto_generichash_update(&state, (const uint8_t *)d->proof.p, d->proof.n);
	if (d->secret.n > 0)
		crypto_generichash_update(&state, (const uint8_t *)d->secret.p, d->secret.n);
	crypto_generichash_final(&state, (uint8_t *)digest, sizeof(digest));
	return (digest[0] | 1);
}

enum asked { ASKED, NEEDLESS, IMPOSSIBLE };

static enum asked
ask_helper(const struct conn *c, const struct auth_decision *d)
{
	return (auth_job_start(c, d, auth_nonce(c), true, on_job) != NULL ? ASKED : IMPOSSIBLE);
}

static enum asked
ask_about_proxy(const struct conn *c)
{
	struct auth_decision d = { .verdict = AUTH_PROXY };

	if (c->auth == NULL || c->auth->proxy[0] == '\0')
		return (NEEDLESS);
	if (base64_decode_url((struct str){ c->auth->said.proxy_sig.p, c->auth->said.proxy_sig.n }, d.sig, sizeof(d.sig)) != sizeof(d.sig))
		return (IMPOSSIBLE);
	return (ask_helper(c, &d));
}

static enum asked
ask_about_user(struct audit *a, struct conn *c)
{
	struct auth_decision d;

	if (auth_jwt_login(c) != NULL)
		return (auth_jwt_verify(c, on_result) ? ASKED : IMPOSSIBLE);
	if (!has_secret(c, &d))
		return (NEEDLESS);
	if (d.verdict == AUTH_BCRYPT && id_table_get(&a->passed, a->password = password_id(a, &d)) != NULL)
		return (NEEDLESS);
	return (ask_helper(c, &d));
}

static enum asked
ask_about_certificate(const struct conn *c)
{
	if (!cert_audit_is_needed(c))
		return (NEEDLESS);
	return (cert_audit_start(c, on_result) ? ASKED : IMPOSSIBLE);
}

/*
 * Starts to verify one credential of a handed-over connection: its certificate, its proxy's
 * signature, or its user's secret.  A client in the middle of another CONNECT needs only the first,
 * since the new login verifies the rest.
 */
static enum asked
ask(struct audit *a, struct conn *c, enum proof_kind kind)
{
	a->password = 0;
	if (c == NULL || c->state == CONN_CLOSING)
		return (NEEDLESS);
	if (kind == PROOF_CERTIFICATE)
		return (ask_about_certificate(c));
	if (c->auth != NULL && c->auth->connecting)
		return (NEEDLESS);
	return (kind == PROOF_PROXY ? ask_about_proxy(c) : ask_about_user(a, c));
}

static void
next_proof(struct worker *w)
{
	struct audit *a = w->audit;

	while (a->n > 0) {
		uint32_t i = randombytes_uniform(a->n);
		struct proof p = a->present = a->waiting[i];
		struct conn *c = login_audit_conn(w);
		enum asked asked = ask(a, c, p.kind);

		a->waiting[i] = a->waiting[--a->n];
		if (asked == ASKED)
			return;
		if (asked == IMPOSSIBLE)
			fail(c, p.kind);
	}
	login_audit_free(a);
	w->audit = NULL;
	if (--w->shared->auditors == 0)
		log_info("Finished verifying the logins of inherited connections");
}

void
login_audit_begin(struct worker *w)
{
	if (w->audit != NULL)
		next_proof(w);
}
