#include "config.h"

#include "natsd-front/mqtt/core/amend.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/streams.h"

#define FILTERS_MIN 16u /* a smaller record costs no more than an amendment */
#define SUBJECT_MAX (MQTT_SESSIONS_PREFIX_MAX + NAME_HASH_CHARS + 32)

static const char *
subject_of(const struct mqtt_session *s, const char *last, char out[SUBJECT_MAX])
{
	size_t n = mqtt_sessions_prefix(s->tenant, out).n;

	(void)snprintf(out + n, SUBJECT_MAX - n, "%s.amend.%s", s->hash, last);
	return (out);
}

int
mqtt_amend_prepare(struct mqtt_session *s, json_t *record)
{
	s->amendable = s->device != NULL && !mqtt_has_peers(s->tenant) && s->filters.count >= FILTERS_MIN;
	return (s->amendable ? json_object_set_new(record, "amendable", json_true()) : 0);
}

bool
mqtt_may_amend(const struct mqtt_session *s)
{
	return (s->amendable && s->amendments < s->filters.count);
}

static void
on_amended(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		mqtt_session_fail(call->session, "unable to persist session", r->error);
}

void
mqtt_amend(struct mqtt_session *s, json_t *amendment)
{
	char subject[SUBJECT_MAX], number[16], *text = NULL;

	(void)snprintf(number, sizeof(number), "%u", ++s->amendments);
	if (json_object_set_new(amendment, "base", json_integer((json_int_t)s->seq)) != 0 ||
	    (text = json_dumps(amendment, JSON_COMPACT)) == NULL)
		mqtt_session_fail(s, "unable to persist session", "out of memory");
	else
		mqtt_send(s->tenant, &(struct mqtt_request){
		    .subject = str_of(subject_of(s, number, subject)), .payload = str_of(text) },
		    &(struct mqtt_call){ .done = on_amended, .session = s, .unparsed = true });
	free(text);
	json_decref(amendment);
}

void
mqtt_amend_purge(struct mqtt_session *s)
{
	char subject[SUBJECT_MAX];

	if (s->amendments > 0)
		mqtt_purge(s->tenant, MQTT_SESSIONS, json_string(subject_of(s, "*", subject)),
		    &(struct mqtt_call){ .session = s });
	s->amendments = 0;
}

/* ---- loading; the context is the record ---- */

/* 0; -1: no memory, or one of them is malformed. */
static int
merge(json_t *record, json_t *amendment)
{
	const char *key;
	json_t *value;
	int rc = 0;

	(void)json_object_del(record, "retained");
	json_object_foreach(amendment, key, value) {
		bool merges = strcmp(key, "subs") == 0 || strcmp(key, "cons") == 0 ||
		    strcmp(key, "options") == 0;

		if (merges && json_object_get(record, key) != NULL)
			rc |= json_object_update(json_object_get(record, key), value);
		else
			rc |= json_object_set(record, key, value);
	}
	return (rc);
}

static void load_from(struct mqtt_session *, json_t *record, uint64_t seq);

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	uint64_t seq = 0;
	json_t *amendment = mqtt_stored_json(r, &seq);

	s->amendments += seq != 0;
	if (r->code == MQTT_JS_NO_MESSAGE)
		s->amended(s, call->context);
	else if (seq < call->tag ||
	    (mqtt_json_number(amendment, "base") == s->seq && merge(call->context, amendment) != 0))
		mqtt_session_fail(s, "loading session record",
		    r->error != NULL ? r->error : "invalid amendment");
	else
		load_from(s, call->context, seq + 1);
	json_decref(amendment);
}

static void
load_from(struct mqtt_session *s, json_t *record, uint64_t seq)
{
	char subject[SUBJECT_MAX];

	mqtt_get_next(s->tenant, MQTT_SESSIONS, subject_of(s, "*", subject), seq,
	    &(struct mqtt_call){ .done = on_loaded, .session = s, .context = record, .tag = seq });
}

void
mqtt_amend_load(struct mqtt_session *s, json_t *record,
    void (*loaded)(struct mqtt_session *, json_t *))
{
	s->amended = loaded;
	if (json_is_true(json_object_get(record, "amendable")))
		load_from(s, record, s->seq + 1);
	else
		loaded(s, record);
}
