/*
 * A server that has lost its meta log keeps the copy of a stream that was deleted meanwhile, and leaves the decision to an
 * operator.  This operator deletes such orphans.  Any other one stays, and fails the recovery.
 */
#include "config.h"

#include <string.h>

#include "common/message/account_table.h"
#include "tests/sim/cluster/work/work.h"

struct orphan {
	const struct server *server;
	const struct stream *stream;
};

static bool
mentions(struct str line, const char *text)
{
	return (memmem(line.p, line.n, text, strlen(text)) != NULL);
}

static void
delete_orphan(void *orphan)
{
	static unsigned count;
	const struct orphan *o = orphan;
	const struct stream *s = o->stream;
	struct client *c = client_new(text_of("janitor%u", ++count), ACCOUNT_SYSTEM);
	const char *body = json_of("{'server':'%s','account':'%s','stream':'%s'}", o->server->name, account_name(s->account), s->name);
	int64_t deadline = now() + 30 * SECONDS;

	while (!succeeded(request_next(client_send(c, s->name, "$JS.API.NATSD.ORPHAN.DELETE", "", str_of(body)), SECONDS)) &&
	    now() < deadline)
		fiber_sleep(SECONDS);
}

void
orphans_delete(const struct server *server, const struct stream *s)
{
	struct orphan *o = allocate(sizeof(*o));

	*o = (struct orphan){ server, s };
	fiber_start(delete_orphan, o);
}

static const struct stream *
deleted_stream_in(struct str line)
{
	EACH_STREAM(s)
		if (!s->exists && mentions(line, text_of("Detected orphaned stream '%s > %s'", account_name(s->account), s->name)))
			return (s);
	return (NULL);
}

void
orphans_take_warning(const struct program *p, struct str line)
{
	static bool has_lost_log[SERVERS_MAX];
	const struct stream *s;

	judge_log(p, line);
	has_lost_log[p->server->index] |= mentions(line, "Raft log is damaged");
	if (has_lost_log[p->server->index] && (s = deleted_stream_in(line)) != NULL)
		orphans_delete(p->server, s);
}
