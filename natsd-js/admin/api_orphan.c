/*
 * Handles the API requests that list and delete orphans: streams on this server's disk that no
 * assignment refers to.  An orphan is not served, and keeps its space until an operator deletes it.
 */
#include "config.h"

#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/consumer/consumer.h"

struct named {
	struct str server, account, stream;
};

static const struct json_field fields[] = { ALWAYS(named, STR, server), ALWAYS(named, STR, account),
	ALWAYS(named, STR, stream) };
static const struct json_record record = JSON_RECORD("OrphanDeleteRequest", fields);

/* Refuses the call unless this server has caught up with the meta log: before that it cannot tell
 * which streams are orphans. */
static int
check_current(struct api_call *c)
{
	const struct cluster *cl = c->js->cluster;

	return (cl->was_current && cl->current ? 0 : api_refuse(c, API_CLUSTER_NOT_AVAIL));
}

static void
write_orphan(struct json_out *j, const struct js_stream *s)
{
	json_object_begin(j);
	json_kstr(j, "account", s->account->name);
	json_kstr(j, "stream", s->name);
	json_ku64(j, "messages", stream_messages(s->stored));
	json_ku64(j, "bytes", stream_bytes(s->stored));
	json_ku64(j, "reserved_bytes", s->limits.max_bytes);
	json_object_end(j);
}

static void
write_orphans(struct json_out *j, const struct jetstream *js)
{
	const struct js_account *a;
	const struct js_stream *s;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			if (orphans_include(s))
				write_orphan(j, s);
}

int
api_orphan_list(struct api_call *c)
{
	/* A server whose meta log contradicts the leader's can never catch up.  It skips the check,
	 * and finds its orphans by the assignments that it has. */
	if (!(c->js->cluster->meta.status.state & GROUP_DIVERGED) && check_current(c) != 0)
		return (-1);
	json_kstr(c->j, "server", js_server_name(c->js));
	json_key(c->j, "orphans");
	json_array_begin(c->j);
	STEPS_UNIT(write_orphans(c->j, c->js));
	json_array_end(c->j);
	return (0);
}

static int
delete_named(struct api_call *c, const struct named *named)
{
	const struct js_account *a = name_list_find(&c->js->accounts, named->account);
	struct js_stream *s = a == NULL ? NULL : js_stream_find(a, named->stream);

	if (named->server.n == 0)
		return (api_refuse(c, API_BAD_REQUEST));
	if ((c->silent = !str_eq(named->server, js_server_name(c->js))) || check_current(c) != 0)
		return (-1);
	if (s == NULL)
		return (api_refuse(c, API_STREAM_NOT_FOUND));
	if (!orphans_include(s))
		return (api_fail(&c->why, API_STREAM_DELETE, "the stream is assigned, and no orphan", NULL));
	if (!request_claims(c->rq, s->lane) ||
	    request_defer(c->rq, js_stream_is_busy(s) ? WAIT_STREAM : consumers_shed(s, false)) ||
	    host_delete_orphan(s, &c->why) != 0)
		return (-1);
	log_warn("JetStream deleted the orphaned stream '" STR_FMT " > " STR_FMT "' on request",
	    STR_ARG(named->account), STR_ARG(named->stream));
	json_kbool(c->j, "success", true);
	return (0);
}

int
api_orphan_delete(struct api_call *c)
{
	struct named named = { .server = STR_NONE };
	struct arena memory = ARENA_INIT;
	int rc = api_read(c, &record, &named, &memory) != 0 ? -1 : delete_named(c, &named);

	arena_free(&memory);
	return (rc);
}
