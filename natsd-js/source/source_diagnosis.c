/*
 * Why a mirror or source copies nothing (stream/diagnosis.h).  The first cause that holds is the answer.
 */
#include "config.h"

#include "common/json/pick.h"
#include "common/text/duration.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/diagnosis.h"

#define ANSWER_NS (2 * NS_PER_S) /* an origin that takes longer to reply counts as unreachable */
#define HEARTBEATS_MISSED 3
#define FILTERS_MAX 16u /* most filters that are compared with the origin's subjects */

static bool
is_out_of_service(const struct js_stream *s, struct diagnosis *d)
{
	if (s->log->diagnose(s, NULL, false, d) || stream_diagnose_store(s, d) || stream_diagnose_intake(s, d))
		return (true);
	return (s->config->sealed && diagnose(d, CAUSE_DESTINATION_REFUSES, 0, "This stream is sealed."));
}

/* ---- the origin ---- */

static bool
is_unanswered(const struct source *src, int64_t since_wall, struct diagnosis *d)
{
	return (diagnose(d, CAUSE_ORIGIN_UNREACHABLE, since_wall, src->config->consumer != NULL ?
	    "Nothing answers for the consumer of " STR_FMT ": it may be missing, unreachable or without a majority." :
	    "Nothing answers for the stream " STR_FMT ": it may be unreachable or without a majority.",
	    STR_ARG(src->config->name)));
}

static bool
is_silent(const struct source *src, struct diagnosis *d)
{
	const struct jetstream *js = src->stream->js;
	char text[DURATION_TEXT_MAX];

	if (src->cut_off)
		return (diagnose(d, CAUSE_ORIGIN_UNREACHABLE, src->failing_wall, "Nobody serves the API prefix " STR_FMT
		    ": an import or a link is missing.", STR_ARG(src->config->external->api)));
	if (src->state == SOURCE_ASKING && js->now - src->asked_at > ANSWER_NS)
		return (is_unanswered(src, src->error != NULL ? src->failing_wall : diagnosis_wall(js, src->asked_at), d));
	return (src->state == SOURCE_COPYING &&
	    js->now - src->heard_at > HEARTBEATS_MISSED * (src->heartbeat > NS_PER_S ? src->heartbeat : NS_PER_S) &&
	    diagnose(d, CAUSE_ORIGIN_UNREACHABLE, diagnosis_wall(js, src->heard_at),
	    "The stream " STR_FMT " has sent neither a message nor a heartbeat for %s.", STR_ARG(src->config->name),
	    duration_print(diagnosis_round(js->now - src->heard_at), text)));
}

static bool
explain_error(const struct source *src, uint64_t code, struct str text, struct diagnosis *d)
{
	struct str origin = src->config->name;

	if (code == API_STREAM_NOT_FOUND)
		return (diagnose(d, CAUSE_ORIGIN_MISSING, src->failing_wall, "The stream " STR_FMT " does not exist.",
		    STR_ARG(origin)));
	if (code == API_SOURCE_CONSUMER_FLOW_CONTROL_STALLED)
		return (diagnose(d, CAUSE_FLOW_CONTROL, src->failing_wall, "The answers to flow control do not reach the stream "
		    STR_FMT ": an import of $JS.FC.> may be missing.", STR_ARG(origin)));
	if (str_ends(text, STR(SOURCE_TIMEOUT)))
		return (is_unanswered(src, src->failing_wall, d));
	if (code == API_CLUSTER_NOT_AVAIL || code == API_STREAM_OFFLINE || code == API_STREAM_OFFLINE_REASON)
		return (diagnose(d, CAUSE_ORIGIN_UNREACHABLE, src->failing_wall, "The stream " STR_FMT " is unavailable: "
		    STR_FMT " (%" PRIu64 ").", STR_ARG(origin), STR_ARG(text), code));
	return (diagnose(d, CAUSE_ORIGIN_REFUSES, src->failing_wall, "The stream " STR_FMT " refuses the consumer: " STR_FMT
	    " (%" PRIu64 ").", STR_ARG(origin), STR_ARG(text), code));
}

static bool
has_failed(const struct source *src, struct diagnosis *d)
{
	struct arena memory = ARENA_INIT;
	struct json_value error;

	if (src->error == NULL)
		return (false);
	error = pick_document(str_of(src->error));
	(void)explain_error(src, pick_u64(error, "err_code"), pick_str(error, "description", &memory), d);
	arena_free(&memory);
	return (true);
}

/* ---- the messages ---- */

/* Whether the copying stream refuses to store the origin's next message; if so, fills in `d`.  If
 * the origin reports nothing pending, it has removed that message, and the refusal is ignored. */
static bool
is_refused(const struct source *src, struct diagnosis *d)
{
	return (src->refusal != NULL && src->seq < src->refused_seq && (src->state != SOURCE_COPYING || src->lag > 0) &&
	    diagnose(d, CAUSE_DESTINATION_REFUSES, src->refused_wall, "This stream refuses message %" PRIu64 " of " STR_FMT
	    ": %s.", src->refused_seq, STR_ARG(src->config->name), src->refusal));
}

/*
 * Returns the number of the source's filters.  0: it takes all subjects, or has over FILTERS_MAX.
 */
static unsigned
list_filters(const struct stream_source *c, struct str filters[FILTERS_MAX])
{
	unsigned n = c->subject_transforms.n;

	filters[0] = c->filter_subject;
	if (n == 0 || n > FILTERS_MAX)
		return (c->filter_subject.n > 0);
	for (unsigned i = 0; i < n; i++)
		if ((filters[i] = source_transform_at(c, i)->src).n == 0)
			return (0);
	return (n);
}

/* Whether the source's filters match nothing in the origin stream; if so, fills in `d`.  The
 * subjects of the origin are known only if this server has a copy of it. */
static bool
matches_nothing(const struct source *src, struct diagnosis *d)
{
	const struct js_stream *s = src->stream;
	const struct js_stream *origin = src->config->external == NULL ? js_stream_find(s->account, src->config->name) : NULL;
	struct str filters[FILTERS_MAX];
	unsigned n = list_filters(src->config, filters);

	if (origin != NULL && origin->offline == NULL && stream_diagnose_filters(origin, filters, n, d))
		return (true);
	return (n > 0 && src->number == 0 && src->passed_seq > src->seq && (src->seq == 0 || stream_messages(s->stored) == 0) &&
	    diagnose(d, CAUSE_NO_MATCH, 0, "No message of " STR_FMT " from sequence %" PRIu64 " to %" PRIu64
	    " matches the filter (" STR_FMT "%s).", STR_ARG(src->config->name), src->seq + 1, src->passed_seq,
	    STR_ARG(filters[0]), n > 1 ? ", ..." : ""));
}

static void
explain_progress(const struct source *src, struct diagnosis *d)
{
	struct str origin = src->config->name;

	if (src->state != SOURCE_COPYING)
		(void)diagnose(d, CAUSE_STARTING, 0, "A consumer of the stream " STR_FMT " is being set up.", STR_ARG(origin));
	else if (src->lag > 0)
		(void)diagnose(d, CAUSE_COPYING, 0, "The stream " STR_FMT " is being copied, with " COUNT_FMT " left.",
		    STR_ARG(origin), COUNT_ARG(src->lag, "message"));
	else if (!matches_nothing(src, d))
		(void)diagnose(d, CAUSE_CAUGHT_UP, 0, "The stream " STR_FMT " is copied to its end.", STR_ARG(origin));
}

void
source_diagnose(const struct source *src, struct diagnosis *d)
{
	if (!is_out_of_service(src->stream, d) && !is_silent(src, d) && !has_failed(src, d) && !is_refused(src, d))
		explain_progress(src, d);
}

void
source_write_diagnosis(struct json_out *j, const struct source *src)
{
	struct diagnosis d;

	source_diagnose(src, &d);
	diagnosis_write(j, &d);
}
