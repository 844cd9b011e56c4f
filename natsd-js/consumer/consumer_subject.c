/*
 * The subjects on which a consumer takes acknowledgements and flow control replies.  It accepts both
 * forms, and hands out the second only with the feature flag js_ack_fc_v2:
 *
 *	$JS.ACK.<stream>.<consumer>. ...
 *	$JS.ACK.<domain or _>.<hash of the account>.<stream>.<consumer>. ...
 */
#include "config.h"

#include "common/base/num.h"
#include "natsd-js/consumer/consumer.h"

#define ACK_PREFIX   "$JS.ACK"
#define FLOW_PREFIX  "$JS.FC"
#define PULL_PREFIX  "$JS.API.CONSUMER.MSG.NEXT"
#define RESET_PREFIX "$JS.API.CONSUMER.RESET"

static char *
put_token(char *at, struct str token)
{
	(void)str_place(&at, token);
	*at = '.';
	return (at + 1);
}

static char *
put_head(char *at, const struct js_consumer *c, struct str prefix, bool v2)
{
	const char *domain = c->js->options->js_domain;

	at = put_token(at, prefix);
	if (v2) {
		at = put_token(at, domain[0] == '\0' ? STR("_") :
		    (struct str){ domain, strnlen(domain, JS_NAME_MAX) });
		at = put_token(at, str_of(c->stream->account->hash));
	}
	return (put_token(put_token(at, c->stream->name), c->name));
}

static struct endpoint_owner
owner_of(struct js_consumer *c, const struct endpoint_ops *ops)
{
	return ((struct endpoint_owner){ .account = c->stream->account, .stream = c->stream,
	    .lane = c->stream->lane, .consumer = c, .id = c->id, .ops = ops, .arg = c,
	    .is_loading = c->stream->loading != NULL });
}

/* In a cluster these requests go to the leader alone. */
static void
listen_for(struct js_consumer *c, struct str verb)
{
	struct endpoint_owner owner = owner_of(c, &c->js->api->endpoint);
	char text[CONSUMER_SUBJECT_MAX], *end = put_head(text, c, verb, false);

	endpoint_open(&c->endpoints, &owner, (struct str){ text, (size_t)(end - text) - 1 });
}

static void
listen_on(struct js_consumer *c, struct str prefix, char wildcard, const struct endpoint_ops *ops)
{
	struct endpoint_owner owner = owner_of(c, ops);
	char text[CONSUMER_SUBJECT_MAX];

	for (int v2 = 0; v2 <= 1; v2++) {
		char *end = put_head(text, c, prefix, v2);

		*end++ = wildcard;
		endpoint_open(&c->endpoints, &owner, (struct str){ text, (size_t)(end - text) });
	}
}

static void
route(struct request *rq)
{
	const struct js_consumer *c = rq->endpoint->owner.consumer;

	rq->kind = REQUEST_LOCAL;
	/* Unconfirmed acknowledgements are cheaper when they share a commit. */
	if (consumer_is_volatile(c) && (c->config->ack_policy == ACK_NONE || rq->msg.reply.n > 0))
		rq->kind |= REQUEST_VOLATILE;
}

void
consumer_listen(struct js_consumer *c)
{
	static const struct endpoint_ops acks = { .route = route, .take = consumer_take_ack },
					 flow = { .route = route, .take = consumer_take_flow };

	if (c->config->ack_policy == ACK_EXPLICIT || c->config->ack_policy == ACK_ALL)
		listen_on(c, STR(ACK_PREFIX), '>', &acks);
	if (c->config->flow_control)
		listen_on(c, STR(FLOW_PREFIX), '*', &flow);
	if (!c->js->standalone) {
		listen_for(c, STR(PULL_PREFIX));
		listen_for(c, STR(RESET_PREFIX));
	}
}

struct str
consumer_ack_subject(const struct js_consumer *c, const struct next_message *next,
    char text[CONSUMER_SUBJECT_MAX])
{
	const uint64_t numbers[] = { next->attempt, next->m.seq, c->progress.delivered.number + 1,
		(uint64_t)next->m.time, next->left };
	char *at = put_head(text, c, STR(ACK_PREFIX), c->js->options->js_ack_fc_v2);

	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
		at += num_put_u64(at, numbers[i]);
		*at++ = '.';
	}
	return ((struct str){ text, (size_t)(at - text) - 1 });
}

struct str
consumer_flow_subject(const struct js_consumer *c, char text[CONSUMER_SUBJECT_MAX])
{
	char *at = put_head(text, c, STR(FLOW_PREFIX), c->js->options->js_ack_fc_v2);

	(void)str_place(&at, str_of(c->push.flow));
	return ((struct str){ text, (size_t)(at - text) });
}

struct js_consumer *
consumer_of_delivery(const struct js_account *a, struct str reply, struct ack_subject *delivery)
{
	const struct js_stream *s = ack_subject_read(reply, delivery) ? js_stream_find(a, delivery->stream) : NULL;

	return (s == NULL ? NULL : js_consumer_find(s, delivery->consumer));
}

static struct js_stream *
stream_in(const struct js_account *a, struct str names)
{
	struct str first = str_cut(&names, '.'), second = str_cut(&names, '.');

	return (js_stream_find(a, str_eq(second, str_of(a->hash)) ? str_cut(&names, '.') : first));
}

struct js_stream *
consumer_subject_stream(const struct js_account *a, struct str subject)
{
	static const char *const prefixes[] = { ACK_PREFIX ".", FLOW_PREFIX ".", PULL_PREFIX ".", RESET_PREFIX "." };

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++) {
		struct str prefix = str_of(prefixes[i]);

		if (str_starts(subject, prefix))
			return (stream_in(a, (struct str){ subject.p + prefix.n, subject.n - prefix.n }));
	}
	return (NULL);
}
