/*
 * Clients that stay on a server while it is cut off.  Each sends one kind of request and does not wait for
 * the others, since a request that needs a majority also holds back the replies behind it.
 */
#include "config.h"

#include "tests/sim/cluster/work/work.h"

#define ROUNDS 3u
#define NOTICED_NS (7 * SECONDS) /* a copy knows by then that it is cut off */

struct stranding {
	struct server *server;
	struct dice dice;
	int64_t until;
	bool hears_nothing;
};

/* A refusal depends on the state, like a read. */
static void
op_outdated_append(struct client *c, struct stream *s)
{
	struct message m = message_plain(c, 0);

	m.expects_seq = s->highest_seq / 2;
	(void)publish(c, s, message_new(s, m));
}

static void
op_late_direct_get(struct client *c, struct stream *s)
{
	struct request *rq = api_send(c, s, "DIRECT.GET", json_of("{'last_by_subj':'>'}"));
	const struct reply *r = request_next(rq, PATIENCE_NS / 4);
	int64_t since = rq->via == NULL ? NEVER : router_cut_off_since(rq->via->index);

	/* After the orderly shutdown of the others, it goes on answering. */
	if (!s->was_alone && s->mirror == NULL && since < rq->sent_at - NOTICED_NS)
		JUDGE_UNLESS(is_troubled(s->history.scope, 0, TAKES_MEMORY, since, now()), RULE_MINORITY, s->name,
		    r != NULL && (r->error == 0 || r->error == STATUS_NOT_FOUND),
		    "%s has heard nobody since %.6f, and answers the direct get #%u", rq->via->label, seconds_of(since), rq->number);
}

static void
ask_each_stream(struct stranding *at, void (*op)(struct client *, struct stream *))
{
	static unsigned count;

	EACH_STREAM(s) {
		struct client *c;

		if ((s->kind & PUBLISHED) == 0 || s->is_private || !at->server->up)
			continue;
		c = client_new(text_of("stranded%u", ++count), s->account);
		c->stays = true;
		client_connect(c, at->server);
		clients_start(op, c, s);
	}
}

static void
strand(void *stranding)
{
	static void (*const ops[])(struct client *, struct stream *) = { op_get, op_consume, op_outdated_append };
	struct stranding *at = stranding;
	unsigned first = dice_below(&at->dice, ROUNDS);
	int64_t began = now();

	for (unsigned i = 0; i < ROUNDS; i++) {
		fiber_sleep(dice_scale(&at->dice, MS, 200 * MS));
		if (now() < at->until)
			ask_each_stream(at, ops[(first + i) % ROUNDS]);
	}
	fiber_sleep(began + NOTICED_NS + 100 * MS - now());
	if (at->hears_nothing && now() + PATIENCE_NS / 4 < at->until)
		ask_each_stream(at, op_late_direct_get);
}

void
clients_strand(struct server *server, int64_t until, bool hears_nothing, struct dice *dice)
{
	struct stranding *at = allocate(sizeof(*at));

	*at = (struct stranding){ server, { dice_next(dice) }, until, hears_nothing };
	fiber_start(strand, at);
}
