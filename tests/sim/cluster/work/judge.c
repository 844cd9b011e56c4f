/*
 * The rules that concern a single reply, whatever was asked, or a single line of a log.
 */
#include "config.h"

#include "tests/sim/cluster/work/work.h"

#define COMPARING_NS (15 * SECONDS)
#define CHECKPOINT_NS (2 * SECONDS) /* natsd.write_cache_age */
#define SUBSCRIBING_NS (100 * MS) /* until all servers know the subscriptions of a new stream */

static const struct stream *
stream_of(const struct request *rq)
{
	EACH_STREAM(s)
		if (rq->topic != NULL && strcmp(s->name, rq->topic) == 0 && s->account == rq->client->account)
			return (s);
	return (NULL);
}

unsigned
request_servers(const struct request *rq)
{
	return (rq->via == NULL || rq->is_for_all ? ALL_SERVERS | META_LEADER : 1u << rq->via->index);
}

bool
request_is_troubled(const struct request *rq, unsigned harms, int64_t since)
{
	const struct stream *s = stream_of(rq);

	return (is_troubled(s == NULL ? NULL : s->history.scope, request_servers(rq), harms, since, now()));
}

void
judge_error(const struct reply *r)
{
	const struct stream *s;
	bool may_lack_interest;

	if (r == NULL)
		return;
	s = stream_of(r->request);
	may_lack_interest = r->status == STATUS_NO_RESPONDERS &&
	    (s == NULL || r->request->client->stays_local || r->request->sent_at < s->created_at + SUBSCRIBING_NS);
	JUDGE_UNLESS(may_lack_interest || request_is_troubled(r->request, CAUSES_ERRORS, r->request->sent_at), RULE_DECLINED,
	    r->request->topic, r->error != 0, "no fault affects #%u, but it gets error %u %s", r->request->number, r->error,
	    reply_text(r, "error.description"));
}

void
judge_wait(const struct request *rq, bool has_timed_out)
{
	JUDGE_UNLESS(request_is_troubled(rq, LOSES_REPLIES, rq->sent_at), RULE_UNANSWERED, rq->topic, has_timed_out,
	    "#%u, sent at %.6f, has no reply, and no fault affects it", rq->number, seconds_of(rq->sent_at));
}

/* When the server began its first undisturbed `span` after the damage. */
static int64_t
calm_since(const struct trouble *damage, const struct server *s, int64_t span)
{
	const struct scope server = { .servers = 1u << s->index };
	int64_t at = damage->healed_at, next;

	while (at != NEVER && (next = last_trouble(&server, 0, LOSES_REPLIES, at + span)) > at)
		at = next;
	return (at);
}

/*
 * The checkpoint after a start rewrites a damaged file.  If another fault comes first, the next start reports it again.
 * A follower compares itself with its leader for some seconds before it says that it differs; a fault delays that too.
 */
static bool
may_be_damaged(const struct server *s, bool differs)
{
	EACH_TROUBLE(t)
		if ((t->harms & DAMAGES_DATA) != 0 && (t->servers & 1u << s->index) != 0 &&
		    (t->healed_at >= now() - COMPARING_NS || calm_since(t, s, CHECKPOINT_NS) >= now() ||
		    (differs && calm_since(t, s, COMPARING_NS) >= now() - COMPARING_NS)))
			return (true);
	return (false);
}

void
judge_log(const struct program *p, struct str line)
{
	static const char *const signs[] = { "damaged", "differs from", "has lost", "malformed", "contradict" };
	bool reports_damage = false, differs = memmem(line.p, line.n, "differs from", strlen("differs from")) != NULL;

	for (unsigned i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		reports_damage |= memmem(line.p, line.n, signs[i], strlen(signs[i])) != NULL;
	JUDGE_UNLESS(may_be_damaged(p->server, differs), RULE_REPAIRED, NULL, reports_damage, "natsd-%s of %s logs: " STR_FMT,
	    role_name(p->role), p->server->label, STR_ARG(line));
}

void
judge_majority(const struct request *rq, const char *what)
{
	const struct stream *s = stream_of(rq);

	if (s != NULL && !s->was_alone && rq->via != NULL && rq->via->up) /* else the reply has come through another server */
		JUDGE(RULE_MINORITY, s->name, router_cut_off_since(rq->via->index) < rq->sent_at,
		    "%s has been cut off since %.6f, and gives #%u, sent at %.6f, %s", rq->via->label,
		    seconds_of(router_cut_off_since(rq->via->index)), rq->number, seconds_of(rq->sent_at), what);
}
