/*
 * The clients of a run.  Each works on one stream, with its own mix of the operations.
 */
#include "config.h"

#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define BEAT_NS (100 * MS)
#define ALWAYS FEATURES

struct operation {
	void (*run)(struct client *, struct stream *);
	unsigned kinds; /* of streams */
	enum feature feature;
	unsigned weight;
};

/* Work that brings its own clients and streams. */
struct errand {
	void (*run)(int64_t end);
	int64_t end;
};

struct worker {
	struct client *client;
	struct stream *stream;
	int64_t end;
	void (*only)(struct client *, struct stream *); /* in place of the mix; NULL */
};

static const struct operation operations[] = {
	{ op_publish, PUBLISHED, ALWAYS, 30 },
	{ op_burst, PUBLISHED, ALWAYS, 4 },
	{ op_repeat, PUBLISHED, FEATURE_LATE_REPEAT, 8 },
	{ op_append, LOG, FEATURE_EXPECT, 8 },
	{ op_compare_and_set, BUCKET, FEATURE_EXPECT, 25 },
	{ op_batch, PUBLISHED, FEATURE_BATCH, 4 },
	{ op_fast_batch, PUBLISHED, FEATURE_FAST_BATCH, 3 },
	{ op_purge, LOG | BUCKET, FEATURE_PURGE, 4 },
	{ op_delete, LOG | BUCKET, FEATURE_DELETE, 8 },
	{ op_get, PUBLISHED, ALWAYS, 10 },
	{ op_get_last, LOG | BUCKET, ALWAYS, 10 },
	{ op_direct_get, PUBLISHED, ALWAYS, 6 },
	{ op_flood, PUBLISHED, FEATURE_FLOOD, 3 },
	{ op_multi_get, LOG | BUCKET, FEATURE_MULTI_GET, 10 },
	{ op_consume, LOG | QUEUE, ALWAYS, 15 },
	{ op_inspect, PUBLISHED, FEATURE_INSPECT, 8 },
	{ op_backup, PUBLISHED, FEATURE_BACKUP, 4 },
	{ op_count, COUNTER, ALWAYS, 1 },
	{ op_schedule, TIMETABLE, ALWAYS, 1 },
};
#define OPERATIONS (sizeof(operations) / sizeof(operations[0]))

static unsigned working;

static void
run_one(struct client *c, struct stream *s, const unsigned *weights)
{
	const struct operation *picked = &operations[0];
	unsigned sum = 0;

	for (unsigned i = 0; i < OPERATIONS; i++) {
		const struct operation *o = &operations[i];

		if ((o->kinds & s->kind) != 0 && (o->feature == ALWAYS || planned(o->feature)) &&
		    dice_below(&c->dice, sum += weights[i]) < weights[i])
			picked = o;
	}
	picked->run(c, s);
}

void
client_operate(struct client *c, struct stream *s, unsigned count)
{
	unsigned weights[OPERATIONS];

	for (unsigned i = 0; i < OPERATIONS; i++)
		weights[i] = operations[i].run != op_backup && operations[i].run != op_inspect;
	for (; count > 0; count--)
		run_one(c, s, weights);
}

/*
 * A stream is created again only after a confirmed deletion, when no request to delete it is left.
 * Otherwise the next one gets another name.
 */
static struct stream *
replace(struct client *c, struct stream *old)
{
	struct stream settings = *old, *s;
	bool existed = old->exists;

	old->exists = false;
	if (!existed || !succeeded(api_ask(c, old, "STREAM.DELETE", "")))
		settings.name = text_of("CHURN%s", strchr(old->prefix, '.') + 1);
	s = stream_add(&settings);
	s->exists = succeeded(stream_configure(c, s, "CREATE"));
	return (s);
}

/* Late removals and stale reads could reach a later stream of the same name. */
static void
churn(struct worker *w)
{
	struct client *c = w->client;

	if (!w->stream->exists)
		fiber_sleep(500 * MS);
	if (!w->stream->exists || dice_percent(&c->dice, 8))
		w->stream = replace(c, w->stream);
	else if (planned(FEATURE_PIPELINE) && cluster.servers == 1 && dice_percent(&c->dice, 5))
		op_read_and_purge(c, w->stream);
	else if (dice_percent(&c->dice, 60))
		(dice_percent(&c->dice, 10) ? op_burst : op_publish)(c, w->stream);
	else
		op_get(c, w->stream);
}

/* Clients often go on at the same beat, so that their requests meet in one turn of a server. */
static void
rest(struct client *c, int64_t most)
{
	int64_t until = now() + dice_scale(&c->dice, 100 * NS_PER_US, most);

	if (dice_percent(&c->dice, 30))
		until += BEAT_NS - until % BEAT_NS;
	fiber_sleep(until - now());
}

static void
work(void *worker)
{
	struct worker *w = worker;
	struct client *c = w->client;
	int64_t pause = dice_scale(&c->dice, 400 * MS, 2 * SECONDS);
	unsigned weights[OPERATIONS];

	for (unsigned i = 0; i < OPERATIONS; i++)
		weights[i] = operations[i].weight * (unsigned)dice_scale(&c->dice, 1, 8);
	while (now() < w->end) {
		if (w->only != NULL)
			w->only(c, w->stream);
		else if (w->stream->is_private)
			churn(w);
		else
			run_one(c, w->stream, weights);
		rest(c, pause);
	}
	working--;
}

static void
judge_time_out(const struct request *rq)
{
	if (!faults_have_begun(INVISIBLE | LOSES_NO_REPLY))
		violation("unanswered", rq->topic,
		    "#%u, sent at %.6f, has no reply, and nothing has failed", rq->number,
		    seconds_of(rq->sent_at));
}

static struct worker *
start_worker(const char *name, struct stream *s, int64_t end)
{
	struct worker *w = allocate(sizeof(*w));

	*w = (struct worker){ client_new(name, s->account), s, end, NULL };
	w->client->on_time_out = judge_time_out;
	working++;
	fiber_start(work, w);
	return (w);
}

static void
start_reader(const char *name, void (*op)(struct client *, struct stream *), int64_t end)
{
	struct dice dice = dice_for(plan.seed, name, 1);

	start_worker(name, stream_pick(&dice, LOG | BUCKET, 0), end)->only = op;
}

static void
run_errand(void *errand)
{
	const struct errand *e = errand;

	e->run(e->end);
	working--;
}

static void
start_errand(void (*run)(int64_t), int64_t end)
{
	struct errand *e = allocate(sizeof(*e));

	*e = (struct errand){ run, end };
	working++;
	fiber_start(run_errand, e);
}

void
clients_work_until(int64_t end)
{
	for (unsigned i = 0; i < plan.clients; i++) {
		struct dice dice = dice_for(plan.seed, "stream of client", i);
		struct stream *s = stream_pick(&dice, PUBLISHED | COUNTER | TIMETABLE, 0);

		if (s != NULL)
			start_worker(text_of("c%u", i + 1), s, end);
	}
	EACH_STREAM(s)
		if (s->is_private)
			start_worker("churn", s, end);
	if (planned(FEATURE_PULL))
		start_reader("pull", op_pull_reader, end);
	if (planned(FEATURE_PUSH))
		start_reader("push", op_push_reader, end);
	if (planned(FEATURE_SCRIPTS))
		start_errand(scripts_run_until, end);
	if (planned(FEATURE_WIDE) && cluster.servers == 1)
		start_errand(bulk_of_subjects, end);
	if (planned(FEATURE_CROWD) && cluster.servers == 1)
		start_errand(bulk_of_consumers, end);
	while (working > 0)
		fiber_sleep(50 * MS);
}
