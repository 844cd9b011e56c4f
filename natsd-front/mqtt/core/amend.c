#include "config.h"

#include "natsd-front/mqtt/core/amend.h"

#include <stdio.h>

#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

/* A session with fewer topic filters than this is always saved whole, since it is so small that
 * saving only a change would gain nothing. */
#define FILTERS_MIN 16u
#define SUBJECT_MAX (MQTT_SESSIONS_PREFIX_MAX + NAME_HASH_CHARS + 32)

static const char *
subject_of(const struct mqtt_session *s, const char *last, char out[SUBJECT_MAX])
{
	size_t n = mqtt_sessions_prefix(s->tenant, out).n;

	(void)snprintf(out + n, SUBJECT_MAX - n, "%s.amend.%s", s->hash, last);
	return (out);
}

void
mqtt_amend_prepare(struct mqtt_session *s, struct json_out *record)
{
	s->amendable = s->device != NULL && !mqtt_has_peers(s->tenant) && s->filters.count >= FILTERS_MIN;
	json_kbool_oe(record, "amendable", s->amendable);
}

bool
mqtt_may_amend(const struct mqtt_session *s)
{
	return (s->amendable && s->amendments < s->filters.count);
}

void
mqtt_amend(struct mqtt_session *s, struct json_out *amendment,
    void (*done)(const struct mqtt_call *, const struct mqtt_reply *))
{
	char subject[SUBJECT_MAX], number[16];
	struct str text;

	(void)snprintf(number, sizeof(number), "%u", ++s->amendments);
	json_ku64(amendment, "base", s->seq);
	if ((text = mqtt_object_end(s->tenant)).n == 0)
		mqtt_session_fail(s, "unable to persist session", "out of memory");
	else
		mqtt_send(s->tenant, &(struct mqtt_request){
		    .subject = str_of(subject_of(s, number, subject)), .payload = text },
		    &(struct mqtt_call){ .done = done, .session = s, .unparsed = true });
}

void
mqtt_amend_purge(struct mqtt_session *s)
{
	char subject[SUBJECT_MAX];

	if (s->amendments > 0)
		mqtt_purge(s->tenant, MQTT_SESSIONS, str_of(subject_of(s, "*", subject)),
		    &(struct mqtt_call){ .session = s });
	s->amendments = 0;
}

/* ---- loading a session's stored changes; call->context holds the session's JSON ---- */

/* Merges the JSON of a stored session, or of a separately stored change to it, into the lookup
 * tables record->indexes.  These then point into `text`.  Returns 0, or -1 without memory. */
static int
merge(struct mqtt_context *record, struct str text)
{
	static const char *const groups[] = { [RECORD_SUBS] = "subs", [RECORD_CONS] = "cons", [RECORD_OPTIONS] = "options" };
	struct json_value members = pick_document(text);
	int rc;

	name_list_remove(&record->indexes[RECORD_MEMBERS], STR("retained"));
	rc = pick_index(&record->indexes[RECORD_MEMBERS], members, &record->memory);
	for (unsigned i = RECORD_SUBS; i <= RECORD_OPTIONS; i++)
		rc |= pick_index(&record->indexes[i], pick(members, groups[i]), &record->memory);
	return (record->memory.failed ? -1 : rc);
}

static void load_from(struct mqtt_session *, struct mqtt_context *record, uint64_t seq);

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	uint64_t seq = 0;
	struct json_value amendment = mqtt_stored_json(call->tenant, r->json, &seq);

	s->amendments += seq != 0;
	if (r->code == MQTT_JS_NO_MESSAGE)
		s->amended(s, call->context);
	else if (seq < call->tag || (mqtt_json_number(amendment, "base") == s->seq &&
	    merge(call->context, arena_str(&call->context->memory, amendment.text)) != 0))
		mqtt_session_fail(s, "loading session record",
		    r->error != NULL ? r->error : "invalid amendment");
	else
		load_from(s, call->context, seq + 1);
}

static void
load_from(struct mqtt_session *s, struct mqtt_context *record, uint64_t seq)
{
	char subject[SUBJECT_MAX];

	mqtt_get_next(s->tenant, MQTT_SESSIONS, subject_of(s, "*", subject), seq,
	    &(struct mqtt_call){ .done = on_loaded, .session = s, .context = record, .tag = seq });
}

void
mqtt_amend_load(struct mqtt_session *s, struct json_value record,
    void (*loaded)(struct mqtt_session *, const struct mqtt_context *))
{
	struct mqtt_context *c = mqtt_context_new(record.text);

	s->amended = loaded;
	if (c == NULL || merge(c, c->json.text) != 0)
		mqtt_session_fail(s, "loading session record", "out of memory");
	else if (pick_bool(record, "amendable"))
		load_from(s, c, s->seq + 1);
	else
		loaded(s, c);
	mqtt_context_release(c);
}
