#include "config.h"

#include "common/base/must.h"
#include "common/base/steps.h"
#include "common/json/pick.h"
#include "common/message/account_table.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/api/reserved.h"
#include "natsd-js/catalog/assignment.h"
#include "natsd-js/core/blame.h"

#define CONFIG_BYTES_PER_STEP 2u /* of reading it, and the assignment around it */
#define EPHEMERAL_THRESHOLD (5 * NS_PER_S)

/* ---- members ---- */

static uint64_t
peer_of_value(struct json_value v)
{
	return (v.kind == JSON_STRING ? peer_of_text((struct str){ v.text.p + 1, v.text.n - 2 }) : 0);
}

uint64_t
pick_peer(struct json_value object, const char *name)
{
	return (peer_of_value(pick(object, name)));
}

struct peers
pick_peers(struct json_value object, const char *name)
{
	struct json_value array = pick(object, name), v;
	struct peers set = { .n = 0 };

	for (size_t at = 0; pick_next(array, &at, &v);)
		peers_add(&set, peer_of_value(v));
	return (set);
}

void
write_peer(struct json_out *j, const char *key, uint64_t id)
{
	json_kstr_oe(j, key, str_of(peer_text(id).text));
}

void
write_peers(struct json_out *j, const char *key, const struct peers *set)
{
	if (set->n == 0)
		return;
	json_key(j, key);
	json_array_begin(j);
	PEERS_FOREACH(id, set)
		json_str(j, str_of(peer_text(id).text));
	json_array_end(j);
}

void
write_raw(struct json_out *j, const char *key, struct str json)
{
	if (json.n == 0)
		return;
	json_key(j, key);
	json_raw(j, json);
}

struct str
requester_account(struct json_value client, struct arena *memory)
{
	struct str through = pick_str(client, "svc", memory);

	return (through.n > 0 ? through : pick_str(client, "acc", memory));
}

struct requester
requester_copy(const struct requester *r, struct arena *memory)
{
	return ((struct requester){ must_copy(memory, r->client), must_copy(memory, r->subject),
	    must_copy(memory, r->reply), must_copy(memory, r->body) });
}

/* ---- configurations ---- */

struct stream_config *
assignment_stream_config(const struct assignment *as, struct api_failure *why)
{
	struct stream_config *c = stream_config_read(as->config, true, why);

	steps_take(as->config.n / CONFIG_BYTES_PER_STEP);
	if (c == NULL || stream_config_check(c, &(struct stream_around){ .accepted = true, .existing = true }, why) == 0)
		return (c);
	stream_config_free(c);
	return (NULL);
}

struct stream_config *
assignment_config_in_effect(const struct assignment *as)
{
	struct api_failure why;
	struct stream_config *c = must_have(assignment_stream_config(as, &why));

	if (as->group.desired.origin.retention.n > 0)
		c->retention = RETENTION_LIMITS;
	return (c);
}

struct consumer_config *
assignment_consumer_config(const struct assignment *as, struct api_failure *why)
{
	struct buf request = BUF_UNBOUNDED;
	struct consumer_config *c;

	steps_take(as->config.n / CONFIG_BYTES_PER_STEP);
	must(buf_addf(&request, "{\"config\":" STR_FMT "}", STR_ARG(as->config)));
	c = consumer_config_read(buf_str(&request), true, why);
	buf_free(&request);
	if (c == NULL)
		return (NULL);
	if (js_is_reserved(c->deliver_subject)) { /* an older nats-server accepts that as meta leader */
		consumer_config_free(c);
		(void)api_fail(why, API_CONSUMER_INVALID_DELIVER_SUBJECT, NULL, NULL);
		return (NULL);
	}
	if (c->durable_name.n == 0 && c->inactive_threshold == 0)
		c->inactive_threshold = EPHEMERAL_THRESHOLD;
	c->pause_until.zone = 0;
	return (c);
}

static void
read_config(struct assignment *as)
{
	struct api_failure why;
	struct str reason;
	struct err err;

	steps_take_bytes(32 * as->config.n);
	if (api_level_check(as->config, &err) == 0) {
		if (as->consumer.n == 0 ? (as->stream_config = assignment_stream_config(as, &why)) != NULL :
		    (as->consumer_config = assignment_consumer_config(as, &why)) != NULL)
			return;
		reason = str_of(why.text);
		while (str_starts(reason, STR("invalid JSON: ")) || str_starts(reason, STR("json: "))) {
			(void)str_cut(&reason, ':');
			reason = str_trim(reason);
		}
		(void)err_set(&err, "unsupported - config error: %s", reason.p);
		api_level_blame(as->config, as->consumer.n > 0, &err);
	}
	as->unsupported = must_copy(&as->memory, str_of(err.text)).p;
}

/* ---- reading ---- */

static void
read_desired(struct desired *d, struct json_value v, struct arena *memory)
{
	struct json_value origin = pick(v, "origin");

	*d = (struct desired){ .set = v.kind == JSON_OBJECT, .created = pick_time(v, "created"),
		.term = pick_u64(v, "term"), .peers = pick_peers(v, "peers"),
		.cluster = pick_str(v, "cluster", memory), .preferred = pick_peer(v, "preferred"),
		.scale_down = pick_bool(v, "scale_down"), .move = pick_bool(v, "move"),
		.cancel_move = pick_bool(v, "cancel_move"), .removed = pick_peers(v, "removed"),
		.members = pick_peers(v, "members") };
	str_terminate(d->id, sizeof(d->id), pick_str(v, "id", memory));
	d->origin.set = origin.kind == JSON_OBJECT;
	d->origin.peers = pick_peers(origin, "peers");
	d->origin.cluster = pick_str(origin, "cluster", memory);
	d->origin.replicas = pick_u64(origin, "replicas");
	d->origin.placement = must_copy(memory, pick_object(origin, "placement"));
	d->origin.retention = pick_str(origin, "retention", memory);
}

static void
read_membership(struct membership *m, struct json_value v, struct arena *memory)
{
	str_terminate(m->name, sizeof(m->name), pick_str(v, "name", memory));
	m->peers = pick_peers(v, "peers");
	m->memory = str_eq(pick(v, "store").text, STR("\"memory\""));
	m->cluster = pick_str(v, "cluster", memory);
	m->preferred = pick_peer(v, "preferred");
	m->scale_up = pick_bool(v, "scale_up");
	m->excluded = pick_peers(v, "excluded");
	read_desired(&m->desired, pick(v, "desired"), memory);
	if (!js_name_valid(str_of(m->name)))
		m->peers.n = 0; /* nobody can host it */
}

static bool
is_name(struct str name)
{
	return (name.n <= JS_NAME_MAX && js_name_valid(name) && strlen(name.p) == name.n);
}

struct assignment *
assignment_read(struct json_value v, const struct str *stream)
{
	struct json_value config = pick(v, stream == NULL ? "stream" : "consumer");
	struct assignment *as = must_alloc(sizeof(*as));
	struct arena *memory = &as->memory;
	uint64_t key;

	as->account = requester_account(pick(v, "client"), memory);
	as->stream = stream == NULL ? pick_str(config, "name", memory) : pick_str(v, "stream", memory);
	if (stream != NULL && as->stream.n == 0)
		as->stream = must_copy(memory, *stream);
	as->consumer = stream == NULL ? STR("") : pick_str(v, "name", memory);
	as->requester.client = must_copy(memory, pick_object(v, "client"));
	as->requester.subject = pick_str(v, "subject", memory);
	as->requester.reply = pick_str(v, "reply", memory);
	as->created = pick_time(v, "created");
	as->sync = pick_str(v, "sync", memory);
	as->config = must_copy(memory, config.kind == JSON_OBJECT ? config.text : STR("{}"));
	as->state = must_copy(memory, pick_object(v, stream == NULL ? "restore_state" : "state"));
	read_membership(&as->group, pick(v, "group"), memory);
	must(memory->failed);
	if (as->account.n == 0 || as->account.n > ACCOUNT_NAME_MAX || !is_name(as->stream) ||
	    (stream != NULL && !is_name(as->consumer))) {
		assignment_free(as);
		return (NULL);
	}
	key = blame_key(0, as->config);
	if ((as->unsupported = blame_reason(key)) == NULL) {
		blame_track(key, WORK_ASSIGNMENT);
		blame_stage(as->consumer.n > 0 ? as->consumer : as->stream, WORK_ASSIGNMENT);
		read_config(as);
		blame_nobody();
	}
	return (as);
}

void
assignment_free(struct assignment *as)
{
	if (as == NULL)
		return;
	stream_config_free(as->stream_config);
	consumer_config_free(as->consumer_config);
	arena_free(&as->memory);
	free(as);
}

bool
assignment_is(const struct assignment *as, int64_t created, const char *group)
{
	return (as->created == created || strcmp(as->group.name, group) == 0);
}

/* ---- writing ---- */

static void
write_origin(struct json_out *j, const struct desired *d)
{
	json_key(j, "origin");
	json_object_begin(j);
	write_peers(j, "peers", &d->origin.peers);
	json_kstr_oe(j, "cluster", d->origin.cluster);
	json_ku64(j, "replicas", d->origin.replicas);
	write_raw(j, "placement", d->origin.placement);
	json_kstr_oe(j, "retention", d->origin.retention);
	json_object_end(j);
}

static void
write_desired(struct json_out *j, const struct desired *d)
{
	json_key(j, "desired");
	json_object_begin(j);
	json_ktime(j, "created", (struct wall){ d->created }, false);
	json_kstr(j, "id", str_of(d->id));
	json_ku64_oe(j, "term", d->term);
	write_peers(j, "peers", &d->peers);
	json_kstr_oe(j, "cluster", d->cluster);
	write_peer(j, "preferred", d->preferred);
	json_kbool_oe(j, "scale_down", d->scale_down);
	json_kbool_oe(j, "move", d->move);
	json_kbool_oe(j, "cancel_move", d->cancel_move);
	write_peers(j, "removed", &d->removed);
	write_peers(j, "members", &d->members);
	if (d->origin.set)
		write_origin(j, d);
	json_object_end(j);
}

static void
write_membership(struct json_out *j, const struct membership *m)
{
	json_key(j, "group");
	json_object_begin(j);
	json_kstr(j, "name", str_of(m->name));
	write_peers(j, "peers", &m->peers);
	json_kstr(j, "store", m->memory ? STR("memory") : STR("file"));
	json_kstr_oe(j, "cluster", m->cluster);
	write_peer(j, "preferred", m->preferred);
	json_kbool_oe(j, "scale_up", m->scale_up);
	write_peers(j, "excluded", &m->excluded);
	if (m->desired.set)
		write_desired(j, &m->desired);
	json_object_end(j);
}

/* The client says which account the asset is in.  Its credentials never go into the log. */
static void
write_client(struct json_out *j, const struct assignment *as, bool brief)
{
	struct json_value client = pick_document(as->requester.client), value;
	struct arena memory = ARENA_INIT;
	struct str key;

	json_key(j, "client");
	json_object_begin(j);
	if (!str_eq(requester_account(client, &memory), as->account))
		json_kstr(j, "acc", as->account);
	else
		for (size_t at = 0; json_in_next_member(&client, &at, &key, &value);)
			if (brief ? json_in_key_is(key, "acc") || json_in_key_is(key, "svc") ||
			    json_in_key_is(key, "cluster") :
			    !json_in_key_is(key, "jwt") && !json_in_key_is(key, "issuer_key")) {
				json_key_str(j, pick_text((struct json_value){ JSON_STRING, key }, &memory));
				json_raw(j, value.text);
			}
	json_object_end(j);
	arena_free(&memory);
}

void
assignment_write(struct json_out *j, const struct assignment *as, bool brief)
{
	bool stream = as->consumer.n == 0;

	write_client(j, as, brief);
	json_ktime(j, "created", (struct wall){ as->created }, false);
	if (!stream) {
		json_kstr(j, "name", as->consumer);
		json_kstr(j, "stream", as->stream);
	}
	json_key(j, stream ? "stream" : "consumer");
	if (as->config.n > 0)
		json_raw(j, as->config);
	else if (stream)
		stream_config_write(j, as->stream_config, false);
	else
		consumer_config_write(j, as->consumer_config, false);
	write_membership(j, &as->group);
	if (stream)
		json_kstr(j, "sync", as->sync);
	if (brief)
		return;
	json_kstr_oe(j, "subject", as->requester.subject);
	json_kstr_oe(j, "reply", as->requester.reply);
	write_raw(j, stream ? "restore_state" : "state", as->state);
}
