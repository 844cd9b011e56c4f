#include "config.h"

#include <event2/event.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/buf.h"
#include "common/base/mono.h"
#include "common/jwt/jwt.h"
#include "common/options/staple.h"
#include "common/text/duration.h"
#include "natsd-front/ocsp/stapler.h"
#include "natsd-front/tls/context.h"

/* Timeout of one OCSP request.  It is short because such requests delay the front's start, for
 * which the supervisor waits. */
#define TIMEOUT_NS (5 * NS_PER_S)
#define RETRY_S 120
#define RENEW_MIN_MS 500
#define DAY_S 86400
#define WITHOUT_END_S INT32_MAX

struct staple {
	struct staple *next;
	struct stapler *stapler;
	struct tls_context *context;
	size_t index; /* position of the certificate in `context` */
	const char *file;
	X509 *cert, *issuer; /* `issuer` is owned, `cert` is borrowed */
	struct ocsp_answer answer;
	struct buf der; /* the OCSP response; empty: none yet */
	struct event *timer;
	struct ocsp_query *query;
	/* the certificate is only for dialling a gateway, so the server can run without its
	 * staple */
	bool only_dials;
	bool has_failed; /* an attempt to fetch the response has failed */
};

struct stapler {
	struct stapler_setup setup;
	const struct options *o;
	struct staple *staples;
	struct event *report;
	bool reported;
	struct err failure;
};

/* ---- examining the certificates ---- */

void
stapler_warn(const struct settings *s)
{
	const X509 *cert;

	for (enum listener_id id = 0; id < LISTENER_COUNT && s->o.ocsp == STAPLE_NEVER; id++)
		for (size_t i = 0; (cert = tls_context_cert(s->listeners[id].tls, i)) != NULL; i++)
			if (staple_demanded(cert))
				log_warn("Certificate at '%s' has MustStaple but OCSP is disabled",
				    s->listeners[id].o.tls->cert_file);
}

static X509 *
find_issuer(X509 *cert, const char *pem)
{
	BIO *in = pem == NULL ? NULL : BIO_new_mem_buf(pem, -1);
	X509 *found = NULL;

	while (in != NULL && (found = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL &&
	    (X509_check_ca(found) == 0 || X509_verify(cert, X509_get0_pubkey(found)) != 1))
		X509_free(found);
	BIO_free(in);
	ERR_clear_error();
	return (found);
}

/* ---- one certificate ---- */

static void
on_report(evutil_socket_t fd, short what, void *arg)
{
	struct stapler *all = arg;
	struct err failure = all->failure;
	bool failed = failure.text[0] != '\0';

	(void)fd;
	(void)what;
	for (const struct staple *s = all->staples; s != NULL && !failed; s = s->next)
		if (s->der.len == 0 && !s->only_dials && !s->has_failed)
			return;
	if (all->reported)
		return;
	all->reported = true;
	all->setup.ready(all->setup.ctx, failed ? failure.text : NULL);
}

/* Schedules the next request at half of the response's remaining validity, but within most_s
 * seconds.  Returns the delay in nanoseconds. */
static int64_t
renew_later(struct staple *s, int64_t most_s)
{
	int64_t left_ms = s->answer.next_update * 1000 - wall_now().ns / NS_PER_MS;
	int64_t ms = left_ms / 2;
	struct timeval tv;

	if (left_ms < 0)
		ms = (s->answer.next_update == 0 ? DAY_S : RETRY_S) * 1000LL;
	if (ms < RENEW_MIN_MS)
		ms = RENEW_MIN_MS;
	if (ms > most_s * 1000)
		ms = most_s * 1000;
	tv = (struct timeval){ .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };
	event_add(s->timer, &tv);
	event_active(s->stapler->report, EV_TIMEOUT, 0);
	return (ms * NS_PER_MS);
}

static bool
is_serving(const struct stapler *all)
{
	return (all->reported || all->setup.is_successor);
}

static void
fail(struct staple *s, const char *why)
{
	char text[DURATION_TEXT_MAX];

	duration_print(renew_later(s, RETRY_S), text);
	s->has_failed = true;
	if (is_serving(s->stapler) || s->only_dials)
		log_error("Bad OCSP status update for certificate '%s': %s, trying again in %s", s->file,
		    why, text);
	else
		err_set(&s->stapler->failure, "bad OCSP status update for certificate at '%s': %s",
		    s->file, why);
}

static void
not_good(struct staple *s)
{
	const char *status = OCSP_cert_status_str(s->answer.status);
	struct stapler *all = s->stapler;

	log_error("Received OCSP status for certificate '%s': %s", s->file, status);
	if (s->only_dials || (all->o->ocsp != STAPLE_ALWAYS && all->o->ocsp != STAPLE_MUST))
		return;
	if (is_serving(all))
		all->setup.revoked(all->setup.ctx);
	else
		err_set(&all->failure, "found existing OCSP status for certificate at '%s': %s", s->file,
		    status);
}

static void
use(struct staple *s, const struct ocsp_answer *answer, struct str der)
{
	char wait[DURATION_TEXT_MAX], until[JWT_TIME_TEXT];

	s->der.len = 0;
	if (tls_context_staple(s->context, s->index, der) != 0 || buf_add_str(&s->der, der) != 0) {
		fail(s, "out of memory");
		return;
	}
	s->answer = *answer;
	ocsp_cache_put_staple(s->stapler->setup.cache, s->cert, buf_str(&s->der));
	duration_print(renew_later(s, WITHOUT_END_S), wait);
	if (answer->status != V_OCSP_CERTSTATUS_GOOD)
		not_good(s);
	else
		log_info("Received OCSP status for certificate '%s': good, next update %s, checking "
		    "again in %s", s->file, jwt_time_text(answer->next_update, until), wait);
}

static void
on_result(void *arg, const struct ocsp_result *r)
{
	struct staple *s = arg;

	s->query = NULL;
	if (r->failure != NULL)
		fail(s, r->failure);
	else
		use(s, &r->answer, r->der);
}

static void
on_timer(evutil_socket_t fd, short what, void *arg)
{
	struct staple *s = arg;
	const struct options *o = s->stapler->o;
	struct ocsp_question q = { .cert = s->cert, .issuer = s->issuer, .url = o->ocsp_url,
		.post = true, .timeout_ns = TIMEOUT_NS, .skew_s = o->ocsp_skew / NS_PER_S,
		.ttl_s = WITHOUT_END_S, .done = on_result, .arg = s };

	(void)fd;
	(void)what;
	if ((s->query = ocsp_query_start(&s->stapler->setup.net, &q)) == NULL)
		fail(s, "no available ocsp servers");
}

/* Uses the cached response if it is good and still valid; otherwise requests a new one. */
static void
begin(struct staple *s)
{
	struct str der = ocsp_cache_get_staple(s->stapler->setup.cache, s->cert);
	struct ocsp_question q = { .cert = s->cert, .issuer = s->issuer };
	struct ocsp_answer answer;

	if (der.n > 0 && ocsp_response_verify(der, &q, &answer) == NULL &&
	    answer.status == V_OCSP_CERTSTATUS_GOOD && ocsp_answer_current(&answer, 0, DAY_S))
		use(s, &answer, der);
	else
		event_active(s->timer, EV_TIMEOUT, 0);
}

/* ---- all certificates ---- */

static int
add_context(struct stapler *all, struct tls_context *context, const struct tls_options *tls, bool only_dials, struct err *e)
{
	X509 *cert, *issuer;
	struct event *timer;
	struct staple *s;

	for (size_t i = 0; (cert = tls_context_cert(context, i)) != NULL; i++) {
		if (!staple_needed(all->o, cert))
			continue;
		if ((issuer = find_issuer(cert, i == 0 ? tls->cert_pem : tls->more[i - 1].cert_pem)) == NULL &&
		    (issuer = find_issuer(cert, tls->ca_pem)) == NULL)
			return (err_set(e, "OCSP: no issuers found for '%s', in it or in ca_file", tls->cert_file));
		if ((s = malloc(sizeof(*s))) == NULL || (timer = evtimer_new(all->setup.net.base, on_timer, s)) == NULL) {
			free(s);
			X509_free(issuer);
			return (err_set(e, "out of memory"));
		}
		*s = (struct staple){ .next = all->staples, .stapler = all, .context = context, .index = i,
			.file = tls->cert_file, .cert = cert, .issuer = issuer, .der = BUF_INIT(UINT16_MAX),
			.timer = timer, .only_dials = only_dials };
		all->staples = s;
	}
	return (0);
}

static int
add_contexts(struct stapler *all, const struct settings *s, struct err *e)
{
	struct err why;

	for (enum listener_id id = 0; id < LISTENER_COUNT; id++)
		if (id != LISTENER_LEAF && add_context(all, s->listeners[id].tls, s->listeners[id].o.tls, false, e) != 0)
			return (-1);
	for (size_t i = 0; i < s->o.gateways.n; i++)
		if (add_context(all, s->gateway_tls[i], s->o.gateways.at[i].tls, true, &why) != 0)
			log_error("Gateway %s is dialled without an OCSP staple: %s", s->o.gateways.at[i].name, why.text);
	return (0);
}

struct stapler *
stapler_new(const struct stapler_setup *setup, const struct settings *s, struct err *e)
{
	struct stapler *all = calloc(1, sizeof(*all));

	if (all == NULL || (all->report = evtimer_new(setup->net.base, on_report, all)) == NULL) {
		free(all);
		err_set(e, "out of memory");
		return (NULL);
	}
	all->setup = *setup;
	all->o = &s->o;
	if (add_contexts(all, s, e) != 0) {
		stapler_free(all);
		return (NULL);
	}
	for (struct staple *staple = all->staples; staple != NULL; staple = staple->next)
		begin(staple);
	event_active(all->report, EV_TIMEOUT, 0);
	return (all);
}

void
stapler_free(struct stapler *all)
{
	struct staple *s;

	if (all == NULL)
		return;
	while ((s = all->staples) != NULL) {
		all->staples = s->next;
		ocsp_query_cancel(s->query);
		event_free(s->timer);
		X509_free(s->issuer);
		buf_free(&s->der);
		free(s);
	}
	event_free(all->report);
	free(all);
}
