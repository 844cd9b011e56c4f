/*
 * Runs the scripts of script_list.c.
 */
#include "config.h"

#include "common/base/buf.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/script.h"
#include "tests/sim/cluster/work/work.h"

#define SCRIPTS_MAX 3u /* of a run */
#define RETRY_NS (250 * MS)

struct dialogue {
	struct client *client;
	struct stream *stream;
	const char *ack_subject, *pin;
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
	return (step->kind == STEP_SOON || (r != NULL && r->status == STATUS_NO_RESPONDERS && !needs_calm(step)));
}

static bool
is_excused(const struct step *step, const struct reply *r)
{
	if (needs_calm(step))
		return (faults_have_begun(0));
	return (step->kind != STEP_READ && step->kind != STEP_SOON && !succeeded(r) && faults_have_begun(INVISIBLE));
}

/* false: the script cannot go on.  Its ages and waits mean nothing under a wrong clock. */
static bool
take_step(struct dialogue *d, const struct step *step, unsigned number)
{
	int64_t deadline = now() + RECOVERY_NS;
	const struct reply *r;

	if (step->kind == STEP_CLUSTER)
		return (cluster.servers > 1);
	while (!is_as_stated(d, step, r = perform(d, step))) {
		if (faults_clocks().were_wrong)
			return (false);
		if (is_repeated(step, r) && now() < deadline) {
			fiber_sleep(RETRY_NS);
			continue;
		}
		if (!is_excused(step, r))
			violation("script", d->stream->name, "step %u, %s %s, expects %u %s and gets %s", number,
			    step->subject, step->body, step->error, step->shows, reply_as_text(r));
		return (false);
	}
	return (true);
}

static void
run(const struct script *script, unsigned number, struct dice *dice)
{
	struct stream basics = stream_basics(text_of("%s%u", script->name, number), AD_HOC, dice);
	struct dialogue d = { client_new(basics.name, basics.account), stream_add(&basics), "", "" };

	client_listen(d.client, basics.name, expand(&d, "heard.@"), "");
	for (unsigned i = 0; script->steps[i].kind != STEP_END && take_step(&d, &script->steps[i], i + 1); i++)
		fiber_sleep(dice_scale(dice, 30 * MS, 200 * MS));
	client_disconnect(d.client);
}

void
scripts_run_until(int64_t end)
{
	struct dice dice = dice_for(plan.seed, "scripts", 0);

	for (unsigned n = 1; n <= SCRIPTS_MAX && now() < end; n++)
		run(&scripts[dice_below(&dice, script_count)], n, &dice);
}
