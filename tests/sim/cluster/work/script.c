/*
 * Runs the scripts of script_list.c.
 */
#include "config.h"

#include <sys/param.h>

#include <limits.h>

#include "common/base/buf.h"
#include "tests/sim/cluster/work/script.h"
#include "tests/sim/cluster/work/work.h"

#define SCRIPTS_MAX 3u /* in a row */
#define HALTED_MAX 4u
#define RETRY_NS (250 * MS)

struct dialogue {
	struct client *client;
	struct stream *stream;
	const struct script *script;
	unsigned done; /* steps */
	bool is_over;
	const char *ack_subject, *pin;
	int64_t began_at;
	int64_t calm_since; /* from then on it may have deliveries; NEVER */
};

static const char *
expand(const struct dialogue *d, const char *text)
{
	static const char signs[] = "'@~^%";
	const char *const values[] = { "\"", d->stream->name, d->stream->prefix, d->ack_subject, d->pin };
	struct buf out = BUF_INIT(1u << 30);

	for (; *text != '\0'; text++) {
		const char *sign = strchr(signs, *text);

		(void)buf_add_str(&out, sign == NULL ? (struct str){ text, 1 } : str_of(values[sign - signs]));
	}
	(void)buf_add(&out, "", 1);
	return ((const char *)out.data);
}

static const char *
reply_as_text(const struct reply *r)
{
	return (r == NULL ? "no reply" :
	    text_of("%s %s %s", r->packet->subject.p, r->packet->headers.p, r->packet->payload.p));
}

static bool
is_as_stated(const struct dialogue *d, const struct step *step, const struct reply *r)
{
	const char *text = reply_as_text(r);

	for (struct str words = str_of(expand(d, step->shows)); words.n > 0;) {
		struct str word = str_cut(&words, ' ');
		bool is_negated = word.p[0] == '!';

		if ((memmem(text, strlen(text), word.p + is_negated, word.n - is_negated) != NULL) == is_negated)
			return (false);
	}
	return (r != NULL && r->error == step->error);
}

static const struct reply *
ask(const struct dialogue *d, const struct step *step)
{
	struct request *rq = NULL;

	for (unsigned n = step->kind == STEP_BURST ? SCRIPT_MANY : 1; n > 0; n--)
		rq = client_send(d->client, d->stream->name, expand(d, step->subject), expand(d, step->headers),
		    str_of(expand(d, step->body)));
	for (unsigned n = step->kind == STEP_BATCH ? SCRIPT_MANY : 1; n > 1; n--)
		if (!succeeded(request_next(rq, 2 * PATIENCE_NS)))
			return (rq->read);
	return (request_next(rq, 2 * PATIENCE_NS));
}

static const struct reply *
perform(struct dialogue *d, const struct step *step)
{
	const struct reply *r;

	if (step->kind == STEP_CONFIG) {
		d->stream->settings = expand(d, step->body);
		r = stream_configure(d->client, d->stream, d->stream->exists ? "UPDATE" : "CREATE");
		d->stream->exists |= succeeded(r);
	} else if (step->kind == STEP_HEAR) {
		r = client_receive(d->client, 2 * PATIENCE_NS);
	} else {
		r = ask(d, step);
	}
	if (succeeded(r) && r->packet->reply.n > 0) {
		d->ack_subject = r->packet->reply.p;
		d->pin = reply_header(r, "Nats-Pin-Id");
	}
	return (r);
}

static bool
needs_calm(const struct step *step)
{
	return (step->kind == STEP_CALM || step->kind == STEP_HEAR || step->kind == STEP_BURST || step->kind == STEP_BATCH);
}

static bool
is_repeated(const struct step *step, const struct reply *r)
{
	if (step->kind == STEP_READ)
		return (r == NULL || (r->error != 0 && r->error != ERROR_NO_MESSAGE));
	return (step->kind == STEP_SOON || step->kind == STEP_OWN || (r != NULL && r->status == STATUS_NO_RESPONDERS && !needs_calm(step)));
}

static bool
is_troubled_since(const struct dialogue *d, unsigned harms, int64_t time)
{
	return (is_troubled(d->stream->history.scope, ALL_SERVERS | META_LEADER, harms, time, now()));
}

/* A delivery that was lost or repeated changes all later ones.  Ages and waits mean nothing under a wrong clock. */
static bool
is_excused(const struct dialogue *d, const struct step *step, const struct reply *r, int64_t asked_at)
{
	if (is_troubled_since(d, WRONG_CLOCK, d->began_at))
		return (true);
	if (needs_calm(step))
		return (is_troubled_since(d, ANY_HARM, d->calm_since));
	if (step->kind == STEP_OWN)
		return (is_troubled_since(d, CAUSES_ERRORS, d->began_at));
	return (step->kind != STEP_READ && step->kind != STEP_SOON && !succeeded(r) &&
	    is_troubled_since(d, CAUSES_ERRORS, d->script->is_durable ? asked_at : d->began_at));
}

/* false: the script cannot go on. */
static bool
take_step(struct dialogue *d, const struct step *step, unsigned number)
{
	int64_t asked_at = now();
	const struct reply *r;
	bool is_right;

	if (step->kind == STEP_CLUSTER)
		return (cluster.servers > 1);
	if (needs_calm(step) || strstr(step->subject, "CONSUMER.") != NULL || strstr(step->body, "republish") != NULL)
		d->calm_since = MIN(d->calm_since, now());
	while (!(is_right = is_as_stated(d, step, r = perform(d, step))) && is_repeated(step, r) &&
	    now() < asked_at + RECOVERY_NS && !is_troubled_since(d, WRONG_CLOCK, d->began_at))
		fiber_sleep(RETRY_NS);
	JUDGE_UNLESS(is_excused(d, step, r, asked_at), RULE_SCRIPT, d->stream->name, !is_right,
	    "step %u, %s %s, expects %u %s and gets %s", number, step->subject, step->body, step->error, step->shows, reply_as_text(r));
	return (is_right);
}

static struct dialogue *
begin(const struct script *script, struct dice *dice)
{
	static unsigned count;
	struct stream basics = stream_basics(text_of("%s%u", script->name, ++count), AD_HOC, dice);
	struct dialogue *d = allocate(sizeof(*d));

	*d = (struct dialogue){ .client = client_new(basics.name, basics.account), .stream = stream_add(&basics),
		.script = script, .ack_subject = "", .pin = "", .began_at = now(), .calm_since = NEVER };
	client_listen(d->client, basics.name, expand(d, "heard.@"), "");
	return (d);
}

/* false: the script is over. */
static bool
go_on(struct dialogue *d, unsigned steps)
{
	for (; steps > 0; steps--, d->done++) {
		if (d->script->steps[d->done].kind == STEP_END || !take_step(d, &d->script->steps[d->done], d->done + 1)) {
			client_disconnect(d->client);
			return (false);
		}
		fiber_sleep(dice_scale(&d->client->dice, 30 * MS, 200 * MS));
	}
	return (true);
}

void
scripts_run_until(int64_t end)
{
	static unsigned calls;
	struct dice dice = dice_for(plan.seed, "scripts", calls++);

	for (unsigned n = 0; n < SCRIPTS_MAX && now() < end; n++)
		(void)go_on(begin(&scripts[dice_below(&dice, script_count)], &dice), UINT_MAX);
}

/* ---- through a restart or a restore ---- */

static struct dialogue *halted[HALTED_MAX];

static void
run_first_part(struct client *c, struct stream *s)
{
	struct dialogue **d = halted;
	unsigned steps = 0;

	while ((*d)->stream != s)
		d++;
	while ((*d)->script->steps[steps].kind != STEP_END)
		steps++;
	(*d)->is_over = !go_on(*d, 1 + dice_below(&c->dice, steps > 1 ? steps - 1 : 1));
}

static void
run_second_part(struct client *c, struct stream *s)
{
	struct dialogue **d = halted;

	while ((*d)->stream != s)
		d++;
	if ((*d)->is_over || (dice_percent(&c->dice, 50) && !stream_restore_in_place(s)))
		return;
	(*d)->calm_since = now();
	(void)go_on(*d, UINT_MAX);
}

void
scripts_begin_durable(void)
{
	struct dice dice = dice_for(plan.seed, "durable scripts", 0);

	for (unsigned i = 0; i < HALTED_MAX; i++) {
		const struct script *script;

		while (!(script = &scripts[dice_below(&dice, script_count)])->is_durable)
			continue;
		halted[i] = begin(script, &dice);
		clients_start(run_first_part, halted[i]->client, halted[i]->stream);
	}
	clients_await();
}

void
scripts_finish_durable(void)
{
	for (unsigned i = 0; i < HALTED_MAX; i++)
		clients_start(run_second_part, halted[i]->client, halted[i]->stream);
	clients_await();
}
