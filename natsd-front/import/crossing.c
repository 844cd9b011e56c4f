#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/message/server_clock.h"
#include "common/text/header.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/import/crossing.h"
#include "natsd-front/import/import.h"
#include "natsd-front/import/replies.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/deliver/trace_request.h"

/* One passage of a request or response from one account into another.  The chain detects loops. */
struct hop {
	const struct hop *before;
	const struct delivery *origin; /* the original delivery, in the publisher's account */
	uint64_t export_id;
	unsigned depth;
	bool response;
	struct requester requester; /* who sent the request; unused for a response */
};

/* The message as another account sees it. */
struct leg {
	struct msg msg;
	struct msg_origin origin;
	struct delivery d;
	/*
	 * Memory for the rewritten subject, and for the rewritten reply and body; NULL: not
	 * rewritten.
	 */
	struct blob *subject, *rest;
};

/* A pending step in delivering a message across accounts: an import to follow, or a queue group to
 * deliver to.  The steps wait on the stack worker->crossings. */
struct step {
	/* The import to follow.  For a queue group, the stream import that leads to it, or NULL. */
	const struct import *import;
	struct str queue;
	struct queue_claim claim;
	/* The queue group's index among the groups that matched the subject.  Only a hint, since
	 * subscriptions may have changed since the match. */
	uint32_t place;
};

static bool follow(struct delivery *, const struct trie_result *, const struct hop *);

static size_t
steps(const struct worker *w)
{
	return (w->crossings.len / sizeof(struct step));
}

/*
 * Entry `i` of the worker's stack of pending imports and queue groups; valid until the next push.
 */
static struct step *
step_at(const struct worker *w, size_t i)
{
	return ((struct step *)(void *)w->crossings.data + i);
}

static void
push(struct delivery *d, struct step step)
{
	if (buf_add(&d->w->crossings, &step, sizeof(step)) != 0)
		delivery_lost(d->w, d->publisher);
}

static void
push_groups(struct delivery *d, const struct trie_result *r)
{
	for (uint32_t i = 0; i < r->nqueues; i++)
		if (queue_needs_member(d, r->queues[i].name))
			push(d, (struct step){ d->via, r->queues[i].name, queue_claim_of(d, r, &r->queues[i]), i });
}

static const struct trie_result *
match(struct delivery *d)
{
	static const struct trie_result nobody;
	const struct trie_result *r;

	r = trie_cache_match(d->w->cache, d->account->id, d->account->trie, msg_to(d->msg));
	if (r == NULL)
		delivery_lost(d->w, d->publisher);
	return (r == NULL ? &nobody : r);
}

/* ---- the message as another account sees it (struct leg) ---- */

/*
 * Prepares the message for delivery in account `a` under `subject`.  For a consumer's delivery only
 * `to` changes, so subscribers still see the stream's subject.  The gateway reply path is dropped,
 * since it leads to a subscription in the account that the message leaves.
 */
static void
leg_begin(struct leg *l, const struct delivery *from, struct account *a, struct str subject)
{
	l->msg = *from->msg;
	l->msg.reply_path = NULL;
	if (l->msg.to.n == 0 || subject.n == 0)
		l->msg.subject = subject;
	if (l->msg.to.n != 0)
		l->msg.to = subject;
	l->subject = l->rest = NULL;
	delivery_begin(&l->d, from->w, a, &l->msg, from->publisher);
}

/*
 * The message's subject after the import; empty: the message must not cross.  With MQTT isolation,
 * an import may not rename to or from MQTT's reserved subjects, since that would bypass the
 * permission checks on them.
 */
static struct str
subject_beyond(const struct delivery *from, const struct import *im, struct blob **memory)
{
	struct str before = msg_to(from->msg), after = import_subject(from->w, im, before, memory);

	if ((!reserved_mqtt(before) && !reserved_mqtt(after)) || str_eq(before, after) || !mqtt_is_isolated(from->w))
		return (after);
	discard(from->w, DISCARD_MQTT_ISOLATION, from->account, before);
	return (STR(""));
}

static void
leg_through(struct leg *l, const struct delivery *from, const struct import *im)
{
	struct blob *memory;

	leg_begin(l, from, im->to->account, subject_beyond(from, im, &memory));
	l->subject = memory;
	l->d.streamed = im->kind == IMPORT_STREAM;
	if (!l->d.streamed)
		return;
	l->d.via = im;
	l->d.exported = from;
	/*
	 * A search for another queue member may run on another worker than the publisher's, so copy
	 * what identifies the publisher.
	 */
	if ((l->d.search = from->search) != NULL) {
		l->d.source = from->source;
		l->d.cid = from->cid;
		l->d.subs_made = from->subs_made;
		l->d.joint = from->joint;
	}
}

static void
leg_end(struct leg *l)
{
	delivery_end(&l->d);
	if (l->subject != NULL)
		blob_drop(l->d.w->mem.blobs, l->subject);
	if (l->rest != NULL)
		blob_drop(l->d.w->mem.blobs, l->rest);
}

/* Writes the message anew with this reply subject and these headers.  False: no memory. */
static bool
leg_rewrite(struct leg *l, struct str reply, struct str headers)
{
	struct str payload = { l->msg.body.p + l->msg.hdr, l->msg.body.n - l->msg.hdr };

	if (msg_compose(&l->msg, l->d.w->mem.blobs, reply, headers, payload) != 0) {
		delivery_lost(l->d.w, l->d.publisher);
		return (false);
	}
	l->rest = l->msg.blob;
	return (true);
}

/*
 * Stops tracing the message in the other account unless `allowed`.  False: the message is
 * trace-only, and must then not cross at all.
 */
static bool
leg_pass_trace(struct leg *l, bool allowed)
{
	if (allowed || l->msg.trace == NULL)
		return (true);
	if (msg_trace_only(l->msg.trace))
		return (false);
	l->msg.trace = NULL;
	return (true);
}

/* ---- stream imports ---- */

static bool
stream_to_plain(struct delivery *from, const struct import *im)
{
	const struct trie_result *r;
	struct leg l;
	bool taken = false;

	leg_through(&l, from, im);
	r = match(&l.d);
	push_groups(&l.d, r);
	for (uint32_t i = 0; l.msg.trace != NULL && i < r->plain; i++) {
		if (((const struct sub *)r->subs[i])->kind == SUB_IMPORT)
			continue;
		msg_trace_stream(l.msg.trace, l.d.account->name, msg_to(&l.msg));
		taken = true;
	}
	if (leg_pass_trace(&l, im->config->allow_trace))
		taken = deliver_to_plain(&l.d, r);
	leg_end(&l);
	return (taken);
}

static void
stream_to_search(struct delivery *from, const struct import *im)
{
	struct leg l;

	leg_through(&l, from, im);
	push_groups(&l.d, match(&l.d));
	leg_end(&l);
}

/*
 * Sends the message through a stream import to the importing account's leaf connections.  Each gets
 * one copy, for its plain subscriptions and queue groups together.
 */
static void
stream_to_links(struct delivery *from, const struct import *im)
{
	struct leg l;

	leg_through(&l, from, im);
	if (leg_pass_trace(&l, im->config->allow_trace))
		deliver_to_links(&l.d, from->chosen_from);
	leg_end(&l);
}

static bool
to_group(struct delivery *d, const struct step *group)
{
	const struct trie_result *r = match(d);

	for (uint32_t i = 0; i < r->nqueues; i++) {
		const struct trie_queue *q = &r->queues[(group->place + i) % r->nqueues];

		if (str_eq(q->name, group->queue))
			return (deliver_to_queue(d, r, q));
	}
	return (false);
}

static bool
offer(struct delivery *from, const struct step *group)
{
	struct leg l;
	bool taken;

	if (group->import == NULL)
		return (to_group(from, group));
	leg_through(&l, from, group->import);
	if (from->search == NULL)
		msg_trace_stream(l.msg.trace, l.d.account->name, msg_to(&l.msg));
	taken = !leg_pass_trace(&l, group->import->config->allow_trace) || to_group(&l.d, group);
	leg_end(&l);
	return (taken);
}

struct namesakes {
	const struct step *groups;
	size_t n;
};

/*
 * Delivers a job once to a queue group that has members in several accounts.  The accounts are
 * sorted by the priority (rank) of their best members.  One of the best is drawn at random,
 * weighted so that each such member has the same chance.  If it refuses the job, the other accounts
 * are tried in order.
 */
static enum offer
to_one_of(struct delivery *d, const void *ctx)
{
	const struct namesakes *all = ctx;
	uint64_t sum = 0;
	size_t chosen = 0;

	for (size_t i = 0; i < all->n && all->groups[i].claim.rank == all->groups[0].claim.rank; i++) {
		uint64_t weight = all->groups[i].claim.weight;

		sum += weight;
		if (i > 0 && weight > 0 && worker_random(d->w, sum < UINT32_MAX ? (uint32_t)sum : UINT32_MAX) < weight)
			chosen = i;
	}
	if (offer(d, &all->groups[chosen]))
		return (OFFER_TAKEN);
	for (size_t i = 0; i < all->n; i++)
		if (i != chosen && offer(d, &all->groups[i]))
			return (OFFER_TAKEN);
	return (OFFER_REFUSED);
}

static int
by_queue_and_rank(const void *a, const void *b)
{
	const struct step *x = a, *y = b;
	int order = str_cmp(x->queue, y->queue);

	return (order != 0 ? order : (x->claim.rank > y->claim.rank) - (x->claim.rank < y->claim.rank));
}

static bool
to_groups(struct delivery *d, struct step *groups, size_t n)
{
	bool taken = false;

	qsort(groups, n, sizeof(*groups), by_queue_and_rank);
	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && str_eq(groups[end].queue, groups[first].queue))
			end++;
		taken |= queue_choose(d, groups[first].queue, to_one_of,
		    &(struct namesakes){ groups + first, end - first }) == OFFER_TAKEN;
	}
	return (taken);
}

/* ---- requests and responses ---- */

/*
 * Extends the chain of crossed exports.  False: the message is discarded, because it has crossed
 * this export before or more than IMPORT_CHAIN_MAX in all.
 */
static bool
hop_begin(struct hop *hop, const struct hop *before, const struct delivery *from, uint64_t export_id)
{
	*hop = (struct hop){ .before = before, .export_id = export_id,
		.origin = before == NULL ? from : before->origin,
		.depth = before == NULL ? 1 : before->depth + 1 };
	while (before != NULL && before->export_id != export_id)
		before = before->before;
	if (before == NULL && hop->depth <= IMPORT_CHAIN_MAX)
		return (true);
	discard(from->w, DISCARD_IMPORT_LOOP, from->account, msg_to(from->msg));
	return (false);
}

static bool
arrive(struct leg *l, const struct hop *hop)
{
	bool taken = l->d.w->mqtt != NULL && l->d.w->hooks->mqtt_imported(hop->origin, &l->d);
	const struct trie_result *r = match(&l->d);

	/* No other server has seen the message in this account, so all queue groups are served. */
	if (l->msg.origin != NULL) {
		l->origin = (struct msg_origin){ .link = l->msg.origin->link, .all_queues = true,
			.imported = true, .relayed = msg_is_routed(&l->msg),
			.stream_subject_denied = l->msg.origin->stream_subject_denied, .no_echo = l->msg.origin->no_echo };
		l->msg.origin = &l->origin;
	}
	l->d.requested = true;
	taken |= deliver_to_plain(&l->d, r);
	if (l->d.meets_import)
		return (follow(&l->d, r, hop) || taken);
	for (uint32_t i = 0; i < r->nqueues; i++)
		taken |= deliver_to_queue(&l->d, r, &r->queues[i]);
	return (taken);
}

/*
 * Whether the reply subject must be replaced by one that leads back into the sender's account.
 * JetStream acknowledgements need none: they have an import of their own.
 */
static bool
needs_mapping(const struct msg *m)
{
	return (m->reply.n != 0 && !str_starts(m->reply, STR("$JS.ACK.")) &&
	    !msg_trace_only(m->trace));
}

/*
 * Delivers the message in the other account with a generated reply subject that leads back.  If
 * nobody takes the message, releases that subject and returns false.
 */
static bool
arrive_mapped(struct leg *l, const struct hop *hop, struct reply *back, struct str headers)
{
	struct str subject = { back->subject, REPLY_SUBJECT_MAX };
	struct worker *w = l->d.w;
	char tracked[MSG_TRACKED_REPLY + 1], hash[NAME_HASH_CHARS + 1];
	struct reply *unused;

	back->responder = l->d.account;
	back->original = l->msg.reply;
	back->export_id = hop->export_id;
	if (replies_add(w, back) != 0) {
		free(back->sample);
		w->stats.dropped++;
		return (false);
	}
	if (back->sample != NULL && w->shared->links != NULL) {
		name_hash(str_of(w->settings->o.server_id), hash);
		snprintf(tracked, sizeof(tracked), "%.*s.%s.T", REPLY_SUBJECT_MAX, back->subject, hash);
		subject = str_of(tracked);
	}
	if (leg_rewrite(l, subject, headers) && arrive(l, hop))
		return (true);
	if ((unused = replies_claim(w, l->d.account, subject, true)) != NULL)
		replies_release(w, unused, LATENCY_NO_RESPONDER, NULL);
	return (false);
}

/*
 * Whether an import turns the message into a JetStream request although its sender did not choose
 * the subject, which is a reply subject or a consumer's deliver subject.  Whoever chose it could
 * then make requests with the sender's rights.
 */
static bool
is_disguised_request(const struct delivery *from, const struct hop *hop, struct str to)
{
	const struct msg *sent = hop->origin->msg;
	const struct conn *c = from->publisher;

	if (!reserved_js(to) || reserved_js(msg_to(from->msg)))
		return (false);
	if (str_starts(msg_to(sent), STR("_R_.")))
		return (true);
	/*
	 * If the client may not publish to this subject, only allow_responses can have let the
	 * message through.  The subject is then a reply subject, chosen by the requester and not by
	 * this client.
	 */
	if (c != NULL)
		return (c->permit != NULL && !permit_publish(c->permit, sent->subject));
	return (sent->reply.n == 0 || str_starts(sent->reply, STR("$JS.")));
}

/*
 * Whether Nats-Request-Info must include the original reply subject.  JetStream needs it for fast
 * batch publishes and for pull requests.
 */
static bool
needs_original_reply(const struct msg *m)
{
	return ((m->reply.n > 4 && memcmp(m->reply.p + m->reply.n - 4, ".$FI", 4) == 0) ||
	    str_starts(msg_to(m), STR("$JS.API.CONSUMER.MSG.NEXT.")));
}

/*
 * Fills in hop->requester, for the Nats-Request-Info header.  In a chain of imports, the `share`
 * option of the first one decides whether the client's details are included.
 */
static void
describe_requester(struct hop *hop, const struct delivery *from, const struct import *im,
    const struct msg *m)
{
	struct requester *r = &hop->requester;

	if (hop->before != NULL && !hop->before->response) {
		*r = hop->before->requester;
		r->via = str_of(from->account->name);
	} else {
		*r = (struct requester){ .conn = delivery_sender(from), .account = hop->origin->account,
			.details = im->config->share && hop->before == NULL,
			.reply = needs_original_reply(m) ? m->reply : STR_NONE };
	}
	r->server |= im->config->share || im->to->account->id == ACCOUNT_SYSTEM;
}

/* Returns the headers for a request that crosses a service import: the message's own, with
 * Nats-Request-Info set, and Nats-Trace-Dest too unless `trace_dest` is empty.  The result is in a
 * scratch buffer of the worker; empty: no memory. */
static struct str
request_headers(struct worker *w, const struct msg *m, const struct hop *hop, struct str trace_dest)
{
	struct str info = client_event_requester(w, &hop->requester, &w->request_info);
	struct str sent = { m->body.p, m->hdr };

	if (info.n == 0 || header_set(&w->headers, sent, STR("Nats-Request-Info"), info) != 0)
		return (STR_NONE);
	if (trace_dest.n == 0)
		return (buf_str(&w->headers));
	if (header_set(&w->request_info, buf_str(&w->headers), STR("Nats-Trace-Dest"),
		trace_dest) != 0)
		return (STR_NONE);
	return (buf_str(&w->request_info));
}

/*
 * Returns the new Nats-Trace-Dest header for a request that crosses a service import; empty: the
 * header stays as it is.  Other servers will publish their trace events in the exporter's account,
 * so the destination is replaced by a reply subject there, which forwards the events to the
 * original destination and account.
 */
static struct str
trace_dest_beyond(const struct delivery *from, const struct leg *l, struct reply *back)
{
	const struct msg_trace *t = l->msg.trace;

	if (t != from->msg->trace)
		return (STR(TRACE_DISABLED));
	if (t == NULL || from->w->shared->links == NULL)
		return (STR_NONE);
	*back = (struct reply){ .requester = msg_trace_account(t), .responder = l->d.account,
		.original = msg_trace_dest(t), .threshold_ns = ACCESS_THRESHOLD_NS };
	return (replies_add(from->w, back) == 0 ? (struct str){ back->subject, REPLY_SUBJECT_MAX }
						: STR(TRACE_DISABLED));
}

/*
 * Adds a header with the current time, so that a JetStream leader can drop a modifying request that
 * was sent before its election.  Empty: no memory.
 */
static struct str
with_sending_time(struct worker *w, struct str headers)
{
	struct buf *out = headers.p == buf_str(&w->headers).p ? &w->request_info : &w->headers;
	char reading[sizeof("9223372036854775807")];

	(void)snprintf(reading, sizeof(reading), "%" PRId64, server_clock_base(w->settings->o.server_id) + mono_now().ns);
	return (header_set(out, headers, SERVER_CLOCK_HEADER, str_of(reading)) == 0 ? buf_str(out) : STR_NONE);
}

static bool
send_request(struct delivery *from, const struct import *im, struct leg *l, const struct hop *hop)
{
	struct reply back = { .requester = from->account, .threshold_ns = im->export->threshold_ns,
		.singleton = im->export->response == ACCESS_SINGLETON };
	struct reply events;
	struct str headers;

	/*
	 * CONSUMER.RESET gets no API timeout: the consumer replies in its own account, not through
	 * this import.
	 */
	if (im->api && from->w->settings->o.api_forward_timeout > 0 &&
	    !str_starts(msg_to(&l->msg), STR("$JS.API.CONSUMER.RESET."))) {
		back.threshold_ns = from->w->settings->o.api_forward_timeout;
		back.api_timeout = true;
	}
	back.sample = latency_sample(from, im);
	headers = request_headers(from->w, &l->msg, hop, trace_dest_beyond(from, l, &events));
	if (headers.n != 0 && im->api && from->w->settings->o.js_cluster_size > 0)
		headers = with_sending_time(from->w, headers);
	if (headers.n != 0 && needs_mapping(&l->msg))
		return (arrive_mapped(l, hop, &back, headers));
	if (back.sample != NULL && l->msg.reply.n == 0)
		latency_report(from->w, back.sample, LATENCY_NO_REPLY, NULL);
	free(back.sample);
	if (headers.n == 0)
		delivery_lost(from->w, from->publisher);
	return (headers.n != 0 && leg_rewrite(l, l->msg.reply, headers) && arrive(l, hop));
}

/*
 * Whether a stream or consumer subscribes to this API subject itself.  Such a request bypasses the
 * API import, so that it gets "no responders" if the stream or consumer does not exist.
 */
static bool
is_for_stream_or_consumer(struct str subject)
{
	return (str_starts(subject, STR("$JS.API.CONSUMER.MSG.NEXT.")) ||
	    str_starts(subject, STR("$JS.API.DIRECT.GET.")));
}

static bool
request(struct delivery *from, const struct import *im, const struct hop *before)
{
	struct hop hop;
	struct leg l;
	bool taken = false;

	/*
	 * A response must not reach the JetStream API: the requester chose its subject, but it
	 * would run in the responder's account.
	 */
	if (im->api && before != NULL && before->response) {
		discard(from->w, DISCARD_DISGUISED_REQUEST, from->account, msg_to(from->msg));
		return (false);
	}
	if (msg_is_routed(from->msg) || (im->api && is_for_stream_or_consumer(msg_to(from->msg))) ||
	    !hop_begin(&hop, before, from, im->export_id))
		return (false);
	leg_through(&l, from, im);
	if (is_disguised_request(from, &hop, msg_to(&l.msg))) {
		discard(from->w, DISCARD_DISGUISED_REQUEST, from->account, msg_to(from->msg));
	} else {
		msg_trace_service(l.msg.trace, l.d.account->name, msg_to(from->msg), msg_to(&l.msg));
		describe_requester(&hop, from, im, &l.msg);
		taken = leg_pass_trace(&l, im->export->allow_trace) &&
		    send_request(from, im, &l, &hop);
	}
	leg_end(&l);
	return (taken);
}

static bool
send_response(struct delivery *from, const struct reply *r, const struct hop *hop)
{
	struct reply back = { .requester = from->account, .threshold_ns = r->threshold_ns,
		.singleton = r->singleton };
	struct leg l;
	bool taken;

	leg_begin(&l, from, r->requester, r->original);
	l.msg.trace = NULL;
	if (needs_mapping(&l.msg))
		taken = arrive_mapped(&l, hop, &back, (struct str){ l.msg.body.p, l.msg.hdr });
	else
		taken = arrive(&l, hop);
	leg_end(&l);
	return (taken);
}

static bool
respond(struct delivery *from, const struct hop *before)
{
	const struct msg *m = from->msg;
	struct reply *r;
	struct hop hop;
	bool taken = false;

	if (msg_trace_only(m->trace) ||
	    (r = replies_claim(from->w, from->account, msg_to(m), m->body.n == 0)) == NULL)
		return (false);
	if (hop_begin(&hop, before, from, r->export_id)) {
		hop.response = true;
		taken = send_response(from, r, &hop);
	}
	if (taken && r->sample != NULL && msg_is_routed(m) &&
	    latency_await_remote(from->w, msg_to(m), r->sample))
		r->sample = NULL;
	replies_release(from->w, r, taken ? LATENCY_OK : LATENCY_ABANDONED, from->publisher);
	return (taken);
}

/* ---- following all imports and queue groups of a match ---- */

static bool
follow(struct delivery *d, const struct trie_result *r, const struct hop *before)
{
	struct worker *w = d->w;
	size_t first = steps(w), groups, chosen = w->fan->chosen.len;
	const struct import *im;
	bool taken = false;

	for (uint32_t i = 0; i < r->plain; i++)
		if ((im = import_of(w, (const struct sub *)r->subs[i])) != NULL)
			push(d, (struct step){ .import = im });
	groups = steps(w);
	push_groups(d, r);
	for (size_t i = first; i < groups; i++) {
		im = step_at(w, i)->import;
		if (d->search != NULL && im->kind == IMPORT_STREAM)
			stream_to_search(d, im);
		else if (d->search != NULL)
			continue;
		else if (im->kind == IMPORT_SERVICE)
			taken |= request(d, im, before);
		else if (im->kind == IMPORT_RESPONSES)
			taken |= respond(d, before);
		else if (before == NULL)
			taken |= stream_to_plain(d, im);
	}
	if (steps(w) > groups)
		taken |= to_groups(d, step_at(w, groups), steps(w) - groups);
	for (size_t i = first; i < groups && w->fan->chosen.len > chosen; i++)
		if (step_at(w, i)->import->kind == IMPORT_STREAM)
			stream_to_links(d, step_at(w, i)->import);
	w->crossings.len = first * sizeof(struct step);
	return (taken);
}

bool
crossing_begin(struct delivery *d, const struct trie_result *r)
{
	return (follow(d, r, NULL));
}
