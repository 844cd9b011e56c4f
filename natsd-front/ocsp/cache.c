#include "config.h"

#include <event2/bufferevent.h>
#include <event2/event.h>

#include "common/base/log.h"
#include "common/message/keeper_message.h"
#include "natsd-front/ocsp/cache.h"
#include "natsd-front/worker/shared.h"

static void
publish_counts(struct ocsp_cache *c)
{
	for (int status = 0; status <= V_OCSP_CERTSTATUS_UNKNOWN; status++)
		c->shared->ocsp_cache.by_status[status] = c->table.by_status[status];
}

/* ---- the keeper ---- */

/* Without memory the change is not saved, which costs one more query after a restart. */
static void
tell_keeper(struct ocsp_cache *c, enum keep_type type, const uint8_t *fingerprint, struct str der)
{
	if (c->keeper != NULL)
		(void)keep_write(bufferevent_get_output(c->keeper),
		    &(struct keep_msg){ type, ocsp_key(fingerprint), der });
}

static void
disconnect(struct ocsp_cache *c)
{
	if (c->keeper != NULL)
		bufferevent_free(c->keeper);
	c->keeper = NULL;
}

static void
on_readable(struct bufferevent *keeper, void *arg)
{
	struct evbuffer *in = bufferevent_get_input(keeper);
	struct ocsp_cache *c = arg;
	struct keep_msg m;
	int rc;

	while ((rc = keep_peek(in, &m)) == 1) {
		const uint8_t *fingerprint = (const uint8_t *)m.account.p;
		struct ocsp_table *table = m.type == KEEP_STAPLE ? &c->staples : &c->table;

		if (m.type != KEEP_OCSP && m.type != KEEP_STAPLE)
			c->loaded(c->ctx);
		else if ((c->enabled || m.type == KEEP_STAPLE) &&
		    ocsp_table_find(table, fingerprint) == NULL)
			(void)ocsp_table_put(table, fingerprint, m.text, NULL);
		publish_counts(c);
		keep_drain(in, &m);
	}
	if (rc != 0) {
		log_error("natsd-keeper sent a malformed OCSP cache; kill it to have it replaced");
		disconnect(c);
	}
}

static void
on_closed(struct bufferevent *keeper, short what, void *arg)
{
	(void)keeper;
	(void)what;
	disconnect(arg);
}

void
ocsp_cache_keeper(struct ocsp_cache *c, struct event_base *base, int fd)
{
	disconnect(c);
	if ((c->keeper = bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE)) == NULL ||
	    keep_write_table(bufferevent_get_output(c->keeper), KEEP_OCSP, &c->table) != 0 ||
	    keep_write_table(bufferevent_get_output(c->keeper), KEEP_STAPLE, &c->staples) != 0)
		fatal("no memory for the link to natsd-keeper");
	bufferevent_setcb(c->keeper, on_readable, NULL, on_closed, c);
	bufferevent_enable(c->keeper, EV_READ);
}

/* ---- lookups ---- */

static void
forget(struct ocsp_cache *c, const uint8_t *fingerprint)
{
	ocsp_table_remove(&c->table, fingerprint);
	tell_keeper(c, KEEP_OCSP, fingerprint, STR(""));
	publish_counts(c);
}

static const struct ocsp_entry *
find_verified(struct ocsp_cache *c, const uint8_t *fingerprint, const struct ocsp_question *q)
{
	const struct ocsp_entry *e = ocsp_table_find(&c->table, fingerprint);
	struct ocsp_answer answer;

	if (e == NULL || e->verified)
		return (e);
	if (ocsp_response_verify(e->der, q, &answer) == NULL)
		return (ocsp_table_put(&c->table, fingerprint, e->der, &answer));
	/* The certificate of a delegated responder may have expired since. */
	if (e->answer.status == V_OCSP_CERTSTATUS_REVOKED)
		return (e);
	forget(c, fingerprint);
	return (NULL);
}

const struct ocsp_answer *
ocsp_cache_get(struct ocsp_cache *c, const uint8_t *fingerprint, const struct ocsp_question *q,
    bool *was_revoked)
{
	const struct ocsp_entry *e = find_verified(c, fingerprint, q);

	if (e != NULL && e->verified && ocsp_answer_current(&e->answer, q->skew_s, q->ttl_s)) {
		c->shared->ocsp_cache.hits++;
		return (&e->answer);
	}
	c->shared->ocsp_cache.misses += c->enabled;
	*was_revoked = e != NULL && e->answer.status == V_OCSP_CERTSTATUS_REVOKED;
	if (e != NULL && !(*was_revoked && c->preserve_revoked))
		forget(c, fingerprint);
	return (NULL);
}

void
ocsp_cache_put(struct ocsp_cache *c, const uint8_t *fingerprint, const struct ocsp_result *r)
{
	if (c->enabled && ocsp_table_put(&c->table, fingerprint, r->der, &r->answer) != NULL)
		tell_keeper(c, KEEP_OCSP, fingerprint, r->der);
	publish_counts(c);
}

struct str
ocsp_cache_get_staple(const struct ocsp_cache *c, const X509 *cert)
{
	uint8_t fingerprint[OCSP_FINGERPRINT_BYTES];
	const struct ocsp_entry *e;

	if (X509_digest(cert, EVP_sha256(), fingerprint, NULL) != 1 ||
	    (e = ocsp_table_find(&c->staples, fingerprint)) == NULL)
		return (STR_NONE);
	return (e->der);
}

void
ocsp_cache_put_staple(struct ocsp_cache *c, const X509 *cert, struct str der)
{
	uint8_t fingerprint[OCSP_FINGERPRINT_BYTES];

	if (X509_digest(cert, EVP_sha256(), fingerprint, NULL) == 1 &&
	    ocsp_table_put(&c->staples, fingerprint, der, NULL) != NULL)
		tell_keeper(c, KEEP_STAPLE, fingerprint, der);
}

void
ocsp_cache_configure(struct ocsp_cache *c, const struct options *o)
{
	c->enabled = o->ocsp_cache;
	c->preserve_revoked = o->ocsp_preserve_revoked;
	if (!c->enabled)
		ocsp_table_free(&c->table);
	publish_counts(c);
}

void
ocsp_cache_free(struct ocsp_cache *c)
{
	disconnect(c);
	ocsp_table_free(&c->staples);
	ocsp_table_free(&c->table);
}
