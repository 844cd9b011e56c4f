#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "natsd-js/stream/advisory.h"

#define SUBJECT_MAX (2 * JS_NAME_MAX + 80)

static const struct {
	const char *stream, *consumer, *word;
} actions[] = {
	[ACTION_CREATE] = { "ADVISORY.STREAM.CREATED", "ADVISORY.CONSUMER.CREATED", "create" },
	[ACTION_MODIFY] = { "ADVISORY.STREAM.UPDATED", NULL, "modify" },
	[ACTION_DELETE] = { "ADVISORY.STREAM.DELETED", "ADVISORY.CONSUMER.DELETED", "delete" },
};

void
advisory_begin(struct advisory *a, struct jetstream *js, const char *type)
{
	char full[80], id[NAME_LONG];

	*a = (struct advisory){ .js = js, .text = BUF_INIT(FRAME_PAYLOAD_MAX) };
	snprintf(full, sizeof(full), "io.nats.jetstream.%s", type);
	name_unique(id);
	json_begin(&a->j, &a->text, 0);
	json_object_begin(&a->j);
	json_kstr(&a->j, "type", str_of(full));
	json_kstr(&a->j, "id", str_of(id));
	json_ktime(&a->j, "timestamp", wall_now(), false);
}

void
advisory_domain(struct advisory *a)
{
	json_kstr_oe(&a->j, "domain", str_of(a->js->options->js_domain));
}

void
advisory_publish(struct advisory *a, struct lane *lane, const struct js_account *account,
    const char *subject)
{
	json_object_end(&a->j);
	if (account != NULL && json_end(&a->j) == 0)
		lane_publish(lane, &(struct frame_pub){ .account = account->id,
		    .subject = str_of(subject), .payload = buf_str(&a->text) });
	buf_free(&a->text);
}

static void
send_in(struct advisory *a, const struct js_account *account, const char *what,
    const struct js_stream *s, const struct js_consumer *c)
{
	char subject[SUBJECT_MAX];

	snprintf(subject, sizeof(subject), "$JS.EVENT.%s.%s%s%s", what, s->name.p,
	    c == NULL ? "" : ".", c == NULL ? "" : c->name.p);
	advisory_publish(a, s->lane, (c != NULL ? c->standby : s->standby) ? NULL : account, subject);
}

void
advisory_send(struct advisory *a, const char *what, const struct js_stream *s,
    const struct js_consumer *c)
{
	send_in(a, s->account, what, s, c);
}

/* ---- the server ---- */

void
advise_api(const struct request *rq, struct str response)
{
	struct advisory a;

	advisory_begin(&a, rq->js, "advisory.v1.api_audit");
	json_kstr(&a.j, "server", js_server_name(rq->js));
	json_key(&a.j, "client");
	if (rq->msg.tail.client.n > 0) {
		json_raw(&a.j, rq->msg.tail.client);
	} else {
		json_object_begin(&a.j);
		json_kstr(&a.j, "acc", rq->account->name);
		json_object_end(&a.j);
	}
	json_kstr(&a.j, "subject", rq->msg.subject);
	json_kstr_oe(&a.j, "request", rq->msg.payload);
	json_kstr(&a.j, "response", response);
	advisory_domain(&a);
	advisory_publish(&a, rq->lane, rq->account, "$JS.EVENT.ADVISORY.API");
}

void
advise_api_limit(struct jetstream *js, uint64_t dropped)
{
	struct advisory a;

	advisory_begin(&a, js, "advisory.v1.api_limit_reached");
	json_kstr(&a.j, "server", js_server_name(js));
	advisory_domain(&a);
	json_ku64(&a.j, "dropped", dropped);
	advisory_publish(&a, js->lanes[STORAGE_MEMORY], js->system,
	    "$JS.EVENT.ADVISORY.API.LIMIT_REACHED");
}

void
advise_out_of_storage(const struct js_stream *s)
{
	struct jetstream *js = s->js;
	struct advisory a;
	struct err why;

	if (js->full_advised_at != 0 && js->now - js->full_advised_at < 10 * NS_PER_S)
		return;
	js->full_advised_at = js->now;
	if (s->log->status(s).lacks_credit && !store_is_full(s->lane->store)) {
		s->log->explain_shortage(s, &why);
		log_error("JetStream refuses messages for " STREAM_FMT ": %s", STREAM_ARG(s), why.text);
	} else {
		log_error("JetStream is out of storage and refuses messages for " STREAM_FMT, STREAM_ARG(s));
	}
	advisory_begin(&a, js, "advisory.v1.server_out_of_space");
	json_kstr(&a.j, "server", js_server_name(js));
	json_kstr(&a.j, "server_id", str_of(js->options->server_id));
	json_kstr(&a.j, "stream", s->name);
	json_kstr(&a.j, "cluster", str_of(js->options->cluster_name));
	advisory_domain(&a);
	advisory_publish(&a, lane_at(js->lanes[STORAGE_MEMORY], s->lane->owner), js->system,
	    "$JS.EVENT.ADVISORY.SERVER.OUT_OF_STORAGE");
}

/* ---- streams ---- */

static void
begin_stream(struct advisory *a, const char *type, const struct js_stream *s, bool with_account)
{
	advisory_begin(a, s->js, type);
	if (with_account)
		json_kstr(&a->j, "account", s->account->name);
	json_kstr(&a->j, "stream", s->name);
}

void
advise_stream(const struct js_stream *s, enum action action)
{
	struct advisory a;

	begin_stream(&a, "advisory.v1.stream_action", s, false);
	json_kstr(&a.j, "action", str_of(actions[action].word));
	advisory_domain(&a);
	advisory_send(&a, actions[action].stream, s, NULL);
}

void
advise_batch_abandoned(const struct js_stream *s, struct str batch, const char *reason)
{
	const struct js_account *accounts[] = { s->account, s->js->system };
	struct advisory a;

	for (unsigned i = 0; i < 2; i++) {
		begin_stream(&a, "advisory.v1.stream_batch_abandoned", s, accounts[i] != s->account);
		advisory_domain(&a);
		json_kstr(&a.j, "batch", batch);
		json_kstr(&a.j, "reason", str_of(reason));
		send_in(&a, accounts[i], "ADVISORY.STREAM.BATCH_ABANDONED", s, NULL);
	}
}

/* ---- consumers ---- */

static void
begin_consumer(struct advisory *a, const char *type, const struct js_consumer *c)
{
	begin_stream(a, type, c->stream, false);
	json_kstr(&a->j, "consumer", c->name);
}

static void
end_consumer(struct advisory *a, const char *what, const struct js_consumer *c)
{
	advisory_domain(a);
	advisory_send(a, what, c->stream, c);
}

void
advise_consumer(const struct js_consumer *c, enum action action)
{
	struct advisory a;

	if (c->config->direct)
		return;
	begin_consumer(&a, "advisory.v1.consumer_action", c);
	json_kstr(&a.j, "action", str_of(actions[action].word));
	end_consumer(&a, actions[action].consumer, c);
}

void
advise_pause(const struct js_consumer *c)
{
	struct advisory a;

	begin_consumer(&a, "advisory.v1.consumer_pause", c);
	json_kbool(&a.j, "paused", consumer_pause_left(c) > 0);
	json_key(&a.j, "pause_until");
	write_when(&a.j, &c->config->pause_until);
	end_consumer(&a, "ADVISORY.CONSUMER.PAUSE", c);
}

void
advise_reset(const struct js_consumer *c)
{
	struct advisory a;

	if (!c->js->options->events)
		return;
	begin_consumer(&a, "advisory.v1.natsd_consumer_reset", c);
	json_ku64(&a.j, "reset_seq", c->progress.next_seq);
	end_consumer(&a, "ADVISORY.NATSD.RESET", c);
}

static void
begin_group(struct advisory *a, const char *type, const struct js_consumer *c, struct str group)
{
	begin_stream(a, type, c->stream, true);
	json_kstr(&a->j, "consumer", c->name);
	advisory_domain(a);
	json_kstr(&a->j, "group", group);
}

void
advise_pinned(const struct js_consumer *c, struct str group)
{
	struct advisory a;

	begin_group(&a, "advisory.v1.consumer_group_pinned", c, group);
	json_kstr(&a.j, "pinned_id", str_of(c->pin.id));
	advisory_send(&a, "ADVISORY.CONSUMER.PINNED", c->stream, c);
}

void
advise_unpinned(const struct js_consumer *c, struct str group, const char *reason)
{
	struct advisory a;

	begin_group(&a, "advisory.v1.consumer_group_unpinned", c, group);
	json_kstr(&a.j, "reason", str_of(reason));
	advisory_send(&a, "ADVISORY.CONSUMER.UNPINNED", c->stream, c);
}

/* ---- deliveries ---- */

void
advise_max_deliveries(const struct js_consumer *c, uint64_t seq, uint64_t deliveries)
{
	struct advisory a;

	begin_consumer(&a, "advisory.v1.max_deliver", c);
	json_ku64(&a.j, "stream_seq", seq);
	json_ku64(&a.j, "deliveries", deliveries);
	end_consumer(&a, "ADVISORY.CONSUMER.MAX_DELIVERIES", c);
}

static void
begin_ack(struct advisory *a, const char *type, const struct js_consumer *c,
    const struct ack_subject *of)
{
	begin_consumer(a, type, c);
	json_ku64(&a->j, "consumer_seq", of->number);
	json_ku64(&a->j, "stream_seq", of->seq);
}

void
advise_nak(const struct js_consumer *c, const struct ack_subject *of)
{
	struct advisory a;

	begin_ack(&a, "advisory.v1.nak", c, of);
	json_ku64(&a.j, "deliveries", of->delivery);
	end_consumer(&a, "ADVISORY.CONSUMER.MSG_NAKED", c);
}

void
advise_terminated(const struct js_consumer *c, const struct ack_subject *of, struct str reason)
{
	struct advisory a;

	begin_ack(&a, "advisory.v1.terminated", c, of);
	json_ku64(&a.j, "deliveries", of->delivery);
	json_kstr_oe(&a.j, "reason", reason);
	end_consumer(&a, "ADVISORY.CONSUMER.MSG_TERMINATED", c);
}

/* "N" or "N%".  As in nats-server, the chance is N + 1 in 100. */
static bool
is_sampled(struct str freq)
{
	uint64_t percent;

	if (freq.p[freq.n - 1] == '%')
		freq.n--;
	return (num_parse_u64(freq, 1, UINT64_MAX, &percent) == 0 && random_u64() % 100 <= percent);
}

void
advise_ack(const struct js_consumer *c, const struct ack_subject *of, int64_t took_ns)
{
	struct advisory a;

	if (c->config->sample_freq.n == 0 || !is_sampled(c->config->sample_freq))
		return;
	begin_ack(&a, "metric.v1.consumer_ack", c, of);
	json_ki64(&a.j, "ack_time", took_ns);
	json_ku64(&a.j, "deliveries", of->delivery);
	end_consumer(&a, "METRIC.CONSUMER.ACK", c);
}
