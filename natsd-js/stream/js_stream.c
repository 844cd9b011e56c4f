#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/header.h"
#include "common/base/log.h"
#include "common/subject/transform.h"
#include "natsd-js/jetstream/advisory.h"
#include "natsd-js/jetstream/applied.h"

#define CONFIG_KEY STR("config")
#define TRIES_MAX 3u

bool
js_again(struct jetstream *js, enum store_result r, unsigned *tries)
{
	struct err err;

	if (r != STORE_BUSY || ++*tries > TRIES_MAX)
		return (false);
	return (store_checkpoint(js->store, &err) == STORE_OK);
}

struct js_stream *
js_stream_find(struct js_account *a, struct str name)
{
	const struct interest_slot *slot = js_slot_find(a->js, js_name_key(a->id, name));
	struct js_stream *s = a->streams;

	if (slot != NULL && slot->consumer == NULL && slot->stream->account == a && str_eq(slot->stream->config->name, name))
		return (slot->stream);
	while (s != NULL && !str_eq(s->config->name, name))
		s = s->next;
	return (s);
}

static void
account_add(struct js_account *a, struct js_stream *s)
{
	struct js_stream **at = &a->streams;

	while (*at != NULL && str_cmp((*at)->config->name, s->config->name) < 0)
		at = &(*at)->next;
	s->next = *at;
	*at = s;
	s->account = a;
	(void)js_slot_add(a->js, js_name_key(a->id, s->config->name), s, NULL); /* else it is found in the list */
}

/* ---- its subjects ---- */

/* The same in every life: from the unique id of the stream and the subject's place. */
static uint64_t
sid_of(const struct js_stream *s, unsigned i)
{
	uint64_t x = stream_uid(s->stored) + i * UINT64_C(0x9e3779b97f4a7c15);

	x = (x ^ x >> 31) * UINT64_C(0xbf58476d1ce4e5b9);
	return (x | UINT64_C(1) << 63);
}

void
js_stream_subscribe(struct jetstream *js, struct js_stream *s, struct hub *h)
{
	for (unsigned i = 0; i < s->config->subjects.n; i++)
		if (js_slot_add(js, sid_of(s, i), s, NULL) == 0)
			hub_subscribe(h, s->account->id, sid_of(s, i), s->config->subjects.list[i], STR_NONE);
}

static void
subjects_begin(struct jetstream *js, struct js_stream *s, struct hub_link *link)
{
	for (unsigned i = 0; i < s->config->subjects.n; i++)
		if (js_slot_add(js, sid_of(s, i), s, NULL) == 0)
			hub_interest(link, s->account->id, sid_of(s, i), s->config->subjects.list[i], STR_NONE);
}

static void
subjects_end(struct jetstream *js, const struct js_stream *s, struct hub_link *link, unsigned from)
{
	for (unsigned i = from; i < s->config->subjects.n; i++) {
		js_slot_drop(js, sid_of(s, i));
		hub_no_interest(link, s->account->id, sid_of(s, i));
	}
}

/* ---- what the store is told ---- */

static int
config_put(struct jetstream *js, struct stream *stored, const struct stream_config *c, struct err *err)
{
	struct buf text = BUF_INIT(SMALL_VALUE_MAX), subjects = BUF_INIT(SMALL_VALUE_MAX);
	enum store_result r = STORE_ERROR;
	unsigned tries = 0;
	struct json_out j;
	int bad = 0;

	json_begin(&j, &text, 0);
	stream_config_write(&j, c, false);
	for (unsigned i = 0; i < c->subjects.n; i++)
		bad |= (i > 0 ? buf_add_str(&subjects, STR(" ")) : 0) |
		    buf_add_str(&subjects, c->subjects.list[i]);
	if (json_end(&j) != 0 || bad != 0)
		(void)err_set(err, "no memory");
	else
		do {
			r = stream_put(stored, CONFIG_KEY, buf_str(&text), err);
			if (r == STORE_OK)
				r = stream_put(stored, STORE_SUBJECTS, buf_str(&subjects), err);
		} while (js_again(js, r, &tries));
	buf_free(&text);
	buf_free(&subjects);
	return (r == STORE_OK ? 0 : -1);
}

/* What the store forgets with each life of ours, and what a new configuration changes at once. */
static void
settle(struct jetstream *js, struct js_stream *s)
{
	const struct stream_config *c = s->config;
	struct stream_limits limits = js_stream_limits(s);
	int64_t now = wall_now().ns;
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	stream_max_age(s->stored, c->max_age, now);
	stream_ids(s->stored, c->duplicate_window, now);
	do
		r = stream_enforce(s->stored, &limits, NULL, &err);
	while (js_again(js, r, &tries));
	transform_free(s->transform);
	s->transform = c->subject_transform == NULL ? NULL :
	    transform_new(c->subject_transform->src, c->subject_transform->dest, false, &err);
	transform_free(s->republish);
	s->republish = c->republish == NULL ? NULL :
	    transform_new(c->republish->src, c->republish->dest, false, &err);
}

struct stream_limits
js_stream_limits(const struct js_stream *s)
{
	const struct stream_config *c = s->config;

	return ((struct stream_limits){
	    .max_msgs = c->max_msgs > 0 ? (uint64_t)c->max_msgs : 0,
	    .max_bytes = c->max_bytes > 0 ? (uint64_t)c->max_bytes : 0,
	    .max_per_subject = c->max_msgs_per_subject > 0 ? (uint64_t)c->max_msgs_per_subject : 0,
	    .max_msg_size = c->max_msg_size > 0 ? (uint64_t)c->max_msg_size : 0,
	    .discard_new = c->discard == DISCARD_NEW,
	    .discard_new_per_subject = c->discard_new_per_subject });
}

/* ---- made, found again, changed, ended ---- */

/* What natsd does not do yet is said no to, and not forgotten. */
static int
is_built(const struct stream_config *c, struct api_failure *why)
{
	const struct {
		bool wanted;
		const char *what;
	} missing[] = {
		{ c->storage == STORAGE_FILE, "file storage" },
		{ c->mirror != NULL || c->sources.n > 0, "mirrors and sources" },
		{ c->allow_msg_schedules, "message schedules" },
		{ c->allow_atomic || c->allow_batched, "batches" },
	};

	for (size_t i = 0; i < sizeof(missing) / sizeof(*missing); i++)
		if (missing[i].wanted)
			return (api_failf(why, API_STREAM_INVALID_CONFIG, "natsd does not support %s yet",
			    missing[i].what));
	return (0);
}

static void
js_stream_free(struct jetstream *js, struct js_stream *s)
{
	struct js_stream **at = &js->noted;

	js_slot_drop(js, js_name_key(s->account->id, s->config->name));
	while (*at != NULL && *at != s)
		at = &(*at)->next_noted;
	if (*at == s)
		*at = s->next_noted;
	free(s->applied);
	for (at = &js->settled; *at != NULL && *at != s;)
		at = &(*at)->next_settled;
	if (*at == s)
		*at = s->next_settled;
	free(s->settled);
	transform_free(s->transform);
	transform_free(s->republish);
	stream_config_free(s->config);
	free(s);
}

int
js_stream_create(struct jetstream *js, struct js_account *a, struct stream_config *c, struct hub_link *link,
    struct js_stream **made, struct api_failure *why)
{
	struct js_stream *s = is_built(c, why) != 0 ? NULL : calloc(1, sizeof(*s));
	struct stream_identity id = { .account = str_of(a->name), .name = c->name, .created = wall_now().ns,
		.first_seq = c->first_seq };
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	if (s == NULL)
		return (-1);
	do
		r = stream_create(js->store, &id, &s->stored, &err);
	while (js_again(js, r, &tries));
	if (r != STORE_OK || config_put(js, s->stored, c, &err) != 0) {
		log_error("stream create failed for '%s > " STR_FMT "': %s", a->name, STR_ARG(c->name), err.text);
		if (r == STORE_OK)
			(void)stream_delete(s->stored, &err);
		free(s);
		return (api_fail(why, API_STREAM_CREATE, "error creating store for stream", NULL));
	}
	s->config = c;
	s->uid = stream_uid(s->stored);
	account_add(a, s);
	stream_tell(s->stored, consumers_lose, s);
	settle(js, s);
	subjects_begin(js, s, link);
	advise_stream(js, s, "CREATED", "create");
	*made = s;
	return (0);
}

int
js_stream_update(struct jetstream *js, struct js_stream *s, struct stream_config *c, struct hub_link *link,
    struct api_failure *why)
{
	unsigned before = s->config->subjects.n, kept;
	struct err err;

	if (is_built(c, why) != 0)
		return (-1);
	if (config_put(js, s->stored, c, &err) != 0)
		return (api_fail(why, API_STREAM_UPDATE, err.text, NULL));
	if (before > c->subjects.n)
		subjects_end(js, s, link, c->subjects.n);
	kept = s->config->retention;
	stream_config_free(s->config);
	s->config = c;
	settle(js, s);
	if (kept != c->retention)
		retention_sweep(js, s, false);
	advise_stream(js, s, "UPDATED", "modify");
	subjects_begin(js, s, link); /* the same number with another subject takes the place of the old one */
	return (0);
}

int
js_stream_delete(struct jetstream *js, struct js_stream *s, struct hub_link *link, struct api_failure *why)
{
	struct js_stream **at = &s->account->streams;
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	subjects_end(js, s, link, 0);
	consumers_let_go(s);
	do
		r = stream_delete(s->stored, &err);
	while (js_again(js, r, &tries));
	if (r != STORE_OK) {
		consumers_take_up(s);
		subjects_begin(js, s, link);
		return (api_fail(why, API_STREAM_DELETE, err.text, NULL));
	}
	while (*at != s)
		at = &(*at)->next;
	*at = s->next;
	consumers_free(js, s, link);
	advise_stream(js, s, "DELETED", "delete");
	js_stream_free(js, s);
	return (0);
}

static void
last_id_find(struct js_stream *s)
{
	struct store_message m;
	struct stream_state st;
	struct str id;
	struct err err;

	stream_state(s->stored, &st);
	if (st.last_seq == 0 || stream_load(s->stored, st.last_seq, &m, &err) != STORE_OK)
		return;
	id = header_get(m.headers, STR("Nats-Msg-Id"));
	snprintf(s->last_id, sizeof(s->last_id), STR_FMT, STR_ARG(id));
}

int
js_stream_recover(struct jetstream *js, struct stream *stored, struct err *err)
{
	struct js_account *a = js->accounts;
	struct api_failure why;
	struct js_stream *s;
	struct str text;

	while (a != NULL && !str_eq(str_of(a->name), stream_account(stored)))
		a = a->next;
	if (a == NULL)
		return (err_set(err, "there is no such account"));
	if (stream_get(stored, CONFIG_KEY, &text) != STORE_OK)
		return (err_set(err, "it has no configuration"));
	s = calloc(1, sizeof(*s));
	if (s == NULL)
		return (err_set(err, "no memory"));
	s->config = stream_config_read(text, false, &why);
	if (s->config == NULL) {
		free(s);
		return (err_set(err, "its configuration: %s", why.text));
	}
	s->stored = stored;
	s->uid = stream_uid(stored);
	account_add(a, s);
	settle(js, s);
	last_id_find(s);
	applied_load(js, s);
	consumers_load(js, s);
	stream_tell(stored, consumers_lose, s);
	return (0);
}
