/*
 * The clients of a run.  Each works on one stream, with its own mix of the operations.
 */
#include "config.h"

#include "tests/sim/cluster/work/work.h"

#define BEAT_NS (100 * MS)
#define SEVERAL 6u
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
	struct worker *next;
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
	{ op_get_by_time, PUBLISHED, ALWAYS, 3 },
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

static struct worker *workers;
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
	/* The restored copy of a backup would lack direct gets in the audit. */
	if (s->lacks_direct && (picked->run == op_direct_get || picked->run == op_multi_get || picked->run == op_backup))
		op_get(c, s);
	else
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

/* A deployment script deletes a stream if it exists.  false: that may still happen. */
static bool
clear_name(struct client *c, const struct stream *s)
{
	struct request *rq = api_send(c, s, "STREAM.DELETE", "");
	const struct reply *r;

	rq->on_reply = judge_late_success;
	r = request_next(rq, PATIENCE_NS);
	return (r != NULL && r->error == ERROR_NO_STREAM);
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
		settings.name = text_of("CHURN%u", old->number);
	s = stream_add(&settings);
	s->exists = (dice_percent(&c->dice, 70) || clear_name(c, s)) && succeeded(stream_configure(c, s, "CREATE"));
	return (s);
}

void
op_deploy(struct client *c, struct stream *s)
{
	struct stream basics = stream_basics(text_of("DEPLOYED-%s", c->name), LOG, &c->dice);

	basics.account = c->account;
	basics.is_private = true;
	s = stream_add(&basics);
	if ((s->exists = clear_name(c, s) && succeeded(stream_configure(c, s, "CREATE"))))
		op_burst(c, s);
}

static void
op_any(struct client *c, struct stream *s)
{
	client_operate(c, s, 2);
}

void
op_several(struct client *c, struct stream *s)
{
	for (unsigned i = 0; i < SEVERAL && c->server != NULL && c->server->up; i++) {
		struct client *beside = client_new(text_of("%s-%u", c->name, i), c->account);

		client_connect(beside, c->server);
		clients_start(op_any, beside, s);
	}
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

static struct worker *
add_worker(const char *name, struct stream *s)
{
	struct worker *w = allocate(sizeof(*w));

	*w = (struct worker){ .next = workers, .client = client_new(name, s->account), .stream = s };
	w->client->after_wait = judge_wait;
	workers = w;
	return (w);
}

static void
add_reader(const char *name, void (*op)(struct client *, struct stream *))
{
	struct dice dice = dice_for(plan.seed, name, 1);

	add_worker(name, stream_pick(&dice, LOG | BUCKET, 0))->only = op;
}

static void
add_workers(void)
{
	for (unsigned i = 0; i < plan.clients; i++) {
		struct dice dice = dice_for(plan.seed, "stream of client", i);
		struct stream *s = stream_pick(&dice, PUBLISHED | COUNTER | TIMETABLE, 0);

		if (s != NULL)
			add_worker(text_of("c%u", i + 1), s);
	}
	EACH_STREAM(s) {
		if (s->is_private && s->kind == LOG)
			add_worker("churn", s);
		if (s->kind == SOURCED && planned(FEATURE_PURGE))
			add_worker(text_of("empty-%s", s->name), s)->only = op_empty_copy;
	}
	if (planned(FEATURE_PULL))
		add_reader("pull", op_pull_reader);
	if (planned(FEATURE_PUSH))
		add_reader("push", op_push_reader);
}

static void
run_once(void *worker)
{
	const struct worker *w = worker;

	w->only(w->client, w->stream);
	working--;
}

void
clients_start(void (*op)(struct client *, struct stream *), struct client *c, struct stream *s)
{
	struct worker *w = allocate(sizeof(*w));

	*w = (struct worker){ .client = c, .stream = s, .only = op };
	working++;
	fiber_start(run_once, w);
}

void
clients_await(void)
{
	while (working > 0)
		fiber_sleep(50 * MS);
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
	static bool have_begun;

	if (!have_begun)
		add_workers();
	for (struct worker *w = workers; w != NULL; w = w->next) {
		w->end = end;
		working++;
		fiber_start(work, w);
	}
	start_errand(mirror_join_late, end);
	for (unsigned i = 0; planned(FEATURE_SCRIPTS) && i < (cluster.servers == 1 ? 6 : 2); i++)
		start_errand(scripts_run_until, end);
	if (planned(FEATURE_AT_LIMITS))
		start_errand(limits_work_until, end);
	if (planned(FEATURE_WIDE) && cluster.servers == 1 && !have_begun)
		start_errand(bulk_of_subjects, end);
	if (planned(FEATURE_CROWD) && cluster.servers == 1 && !have_begun)
		start_errand(bulk_of_consumers, end);
	have_begun = true;
	clients_await();
}
