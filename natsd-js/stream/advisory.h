/*
 * advisory - events under $JS.EVENT.  Each leaves with the commit of the change that it reports.
 */
#ifndef NATSD_JS_STREAM_ADVISORY_H
#define NATSD_JS_STREAM_ADVISORY_H

#include "natsd-js/consumer/consumer.h"

/*
 * advisory_begin - the members type ("io.nats.jetstream." and this), id and timestamp.
 * advisory_domain - the member domain, if the server has one.
 * advisory_send - ends it, and publishes it on $JS.EVENT.<what>.<stream>[.<consumer>].
 * advisory_publish - the same on any subject; nowhere if the account is NULL.
 */
struct advisory {
	struct jetstream *js;
	struct buf text;
	struct json_out j;
};
void advisory_begin(struct advisory *, struct jetstream *, const char *type);
void advisory_domain(struct advisory *);
void advisory_publish(struct advisory *, struct lane *, const struct js_account *,
    const char *subject);
void advisory_send(struct advisory *, const char *what, const struct js_stream *,
    const struct js_consumer *);

/* The audit of an API request; requests dropped from a full queue; a full disk. */
void advise_api(const struct request *, struct str response);
void advise_api_limit(struct jetstream *, uint64_t dropped);
void advise_out_of_storage(const struct js_stream *); /* at most once in ten seconds */

enum action { ACTION_CREATE, ACTION_MODIFY, ACTION_DELETE };
void advise_stream(const struct js_stream *, enum action);
void advise_batch_abandoned(const struct js_stream *, struct str batch, const char *reason);
void advise_consumer(const struct js_consumer *, enum action);
void advise_pause(const struct js_consumer *);
void advise_reset(const struct js_consumer *); /* only with natsd { events: true } */
void advise_pinned(const struct js_consumer *, struct str group);
void advise_unpinned(const struct js_consumer *, struct str group, const char *reason);

/* The fate of one delivery.  advise_ack samples, as the consumer's sample_freq says. */
void advise_max_deliveries(const struct js_consumer *, uint64_t seq, uint64_t deliveries);
void advise_nak(const struct js_consumer *, const struct ack_subject *);
void advise_terminated(const struct js_consumer *, const struct ack_subject *, struct str reason);
void advise_ack(const struct js_consumer *, const struct ack_subject *, int64_t took_ns);

#endif
