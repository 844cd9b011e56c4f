#include "config.h"

#include <stdlib.h>

#include "natsd-front/auth/bcrypt.h"
#include "natsd-front/auth/bcrypt_fits.h"
#include "natsd-front/auth/secret.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/link/link.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/worker/helpers.h"

struct hash_check {
	struct helper_job job; /* first */
	size_t hash_n, password_n;
	bool fits;
	char text[]; /* hash, password */
};

static void
refuse(struct conn *c)
{
	conn_log(c, LOG_LVL_ERROR, "authentication error");
	conn_err(c, "Authorization Violation");
	conn_close(c, REASON_AUTH_FAILURE);
}

static void
check_work(struct helper_job *job)
{
	struct hash_check *h = (struct hash_check *)job;

	h->fits = bcrypt_check((struct str){ h->text, h->hash_n },
	    (struct str){ h->text + h->hash_n, h->password_n });
}

static void
check_free(struct helper_job *job)
{
	struct hash_check *h = (struct hash_check *)job;

	explicit_bzero(h->text, h->hash_n + h->password_n);
	free(h);
}

/* The link waits for all its checks, since a result would not find a route that has moved to another worker. */
static void
check_done(struct helper_job *job, struct worker *w)
{
	struct conn *c = slots_find(&w->server_conns, job->conn);

	w->worked = true;
	if (c != NULL && c->state != CONN_CLOSING) {
		pending_links_remove(c);
		if (!((struct hash_check *)job)->fits)
			refuse(c);
		else if (--c->link->hash_checks == 0)
			conn_resume(c, CONN_PAUSE_AUTH);
	}
	check_free(job);
}

static bool
check_hash(struct conn *c, struct str hash, struct str password)
{
	bool is_presumed = c->worker->shared->links->is_inheriting;
	struct hash_check *h;

	if (password.n > BCRYPT_PASSWORD_USED)
		password.n = BCRYPT_PASSWORD_USED;
	if ((h = malloc(sizeof(*h) + hash.n + password.n)) == NULL)
		return (false);
	*h = (struct hash_check){ .hash_n = hash.n, .password_n = password.n };
	h->job = (struct helper_job){ .class = HELPER_SLOW, .conn = c->handle,
		.worker = (uint16_t)c->worker->index, .work = check_work, .done = check_done,
		.drop = check_free, .is_never_refused = is_presumed };
	memcpy(mempcpy(h->text, hash.p, hash.n), password.p, password.n);
	if (!helpers_submit(c->worker->shared->helpers, &h->job)) {
		check_free(&h->job);
		return (false);
	}
	c->link->hash_checks++;
	if (!is_presumed)
		conn_pause(c, CONN_PAUSE_AUTH, (struct mono){ 0 });
	return (true);
}

static bool
is_among(const struct str *names, size_t n, struct str name)
{
	for (size_t i = 0; i < n; i++)
		if (str_eq(names[i], name))
			return (true);
	return (false);
}

static bool
names_user(const struct cert_identity *id, struct str user)
{
	char subject[CERT_NAME_MAX];
	size_t n = cert_subject(id, subject, sizeof(subject));

	return (is_among(id->emails, id->nemails, user) || is_among(id->dns, id->ndns, user) ||
	    is_among(id->uris, id->nuris, user) ||
	    (n != SIZE_MAX && str_eq((struct str){ subject, n }, user)));
}

/* A wildcard stands for the whole first label. */
static bool
covers_host(struct str name, struct str host)
{
	if (str_starts(name, STR("*."))) {
		(void)str_cut(&name, '.');
		(void)str_cut(&host, '.');
	}
	return (name.n != 0 && str_eq_fold(name, host));
}

static bool
names_known_host(const struct cert_identity *id, struct str urls)
{
	struct server_url url;

	while (urls.n > 0) {
		if (server_url_parse(str_cut(&urls, '\n'), &url, NULL) != 0)
			continue;
		for (size_t i = 0; i < id->ndns; i++)
			if (covers_host(id->dns[i], str_of(url.host)))
				return (true);
	}
	return (false);
}

/* needs_hash is set if the password must also fit the bcrypt hash. */
static bool
may_log_in(const struct conn *c, const struct link_login *login, const struct link_info *connect, bool *needs_hash)
{
	const struct tls_options *tls = conn_listener(c)->o.tls;
	const struct tls_peer *peer = c->tls != NULL ? c->tls->peer : NULL;
	bool user = secret_equal(connect->user, login->user);

	if (tls != NULL && (tls->map || tls->known_urls))
		return (peer != NULL &&
		    ((tls->map && login->user.n != 0 && names_user(&peer->identity, login->user)) ||
			(tls->known_urls && names_known_host(&peer->identity, login->known_urls))));
	if (login->user.n == 0)
		return (true);
	*needs_hash = bcrypt_is(login->password);
	return ((*needs_hash || secret_equal(connect->pass, login->password)) && user);
}

bool
link_would_log_in(const struct conn *c, const struct link_login *login, struct str connect)
{
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct link_info info;
	bool unused, passes;

	if ((c->flags & CONN_DIALLED) != 0)
		return (true);
	passes = link_parse_info(connect, &info, &arena, why) == 0 && may_log_in(c, login, &info, &unused);
	arena_free(&arena);
	return (passes);
}

bool
link_log_in(struct server_link *l, const struct link_login *login, const struct link_info *connect)
{
	bool needs_hash = false;

	if (!may_log_in(l->conn, login, connect, &needs_hash) || (needs_hash && !check_hash(l->conn, login->password, connect->pass))) {
		refuse(l->conn);
		return (false);
	}
	if ((l->conn->paused & CONN_PAUSE_AUTH) == 0)
		pending_links_remove(l->conn);
	return (true);
}
