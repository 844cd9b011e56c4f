/*
 * An operator changes leaders and options of a cluster at work.  A run treats these as faults.
 */
#include "config.h"

#include <sys/param.h>

#include "common/message/account_table.h"
#include "tests/sim/cluster/work/fault.h"

struct client *
operator_of(const struct fault *f, uint32_t account)
{
	static unsigned count;

	return (client_new(text_of("operator%u-%u", f->number, ++count), account));
}

const struct reply *
ask_system(const struct fault *f, const char *operation, const char *body)
{
	return (request_next(client_send(operator_of(f, ACCOUNT_SYSTEM), NULL,
	    text_of("$JS.API.%s", operation), "", str_of(body)), PATIENCE_NS));
}

/* ---- leaders ---- */

struct server *
leader_in(const struct reply *info)
{
	for (struct server *x = servers; succeeded(info) && x < servers + cluster.servers; x++)
		if (strcmp(x->name, reply_text(info, "cluster.leader")) == 0)
			return (x);
	return (NULL);
}

void
hand_over(struct fault *f, const struct server *successor)
{
	const char *body = successor == NULL ? "" : json_of("{'placement':{'preferred':'%s'}}", successor->name);
	const struct stream *s = f->stream;

	if (s == NULL)
		(void)ask_system(f, "META.LEADER.STEPDOWN", body);
	else
		(void)api_ask(operator_of(f, s->account), s, s->has_consumer && dice_percent(&f->dice, 40) ?
		    "CONSUMER.LEADER.STEPDOWN" : "STREAM.LEADER.STEPDOWN", body);
}

void
step_down(struct fault *f)
{
	if (choose_stream(f, ~0u))
		hand_over(f, dice_percent(&f->dice, 30) ? NULL : f->server);
}

void
step_down_meta(struct fault *f)
{
	announce_trouble(f, (struct trouble){ .servers = META_LEADER }, "");
	hand_over(f, dice_percent(&f->dice, 30) ? NULL : f->server);
}

/* Makes a server lead that has only just been paused. */
void
hand_over_to_laggard(struct fault *f)
{
	announce(f, "");
	f->program = &f->server->programs[JS];
	f->duration_ns = dice_between(&f->dice, 300 * MS, 2 * SECONDS);
	pace_of(f->program->process)->paused_until = now() + f->duration_ns;
	fiber_sleep(f->duration_ns * 3 / 4);
	(dice_percent(&f->dice, 60) ? step_down : step_down_meta)(f);
}

/* Pauses each natsd-js right after a publish, so that followers show the message before their leader applies it. */
void
read_from_laggard(struct fault *f)
{
	struct stream *s = stream_pick(&f->dice, LOG | BUCKET, 0);
	uint32_t key = s == NULL ? 0 : dice_below(&f->dice, s->keys);

	announce_everywhere(f, "and all others");
	for (struct server *x = servers; s != NULL && x < servers + cluster.servers; x++) {
		struct pace *pace = pace_of(x->programs[JS].process);
		struct client *c = operator_of(f, s->account);
		struct message *oldest;

		if (x->up)
			client_connect(c, x);
		if (!read_next(c, s, 1, &oldest))
			return;
		key = oldest != NULL && oldest->key < s->keys ? oldest->key : key;
		publish_begin(c, s, key);
		fiber_sleep(dice_scale(&f->dice, 200 * NS_PER_US, MS));
		pace->paused_until = MAX(pace->paused_until, now() + 80 * MS);
		fiber_sleep(40 * MS);
		read_copies(c, s, key);
		fiber_sleep(20 * MS);
		if (oldest != NULL && dice_percent(&f->dice, 70))
			read_seq(c, s, oldest->seq);
		else
			(void)read_last(c, s, key, &oldest);
		client_disconnect(c);
	}
}

/* ---- reloads: a server that starts has the original options again ---- */

static void
reload_each(struct fault *f, void (*change)(struct server *, uint32_t account, int64_t value),
    uint32_t account, int64_t value)
{
	for (unsigned i = 0; i < cluster.servers; i++) {
		struct server *s = &servers[(f->server->index + i) % cluster.servers];

		if (s->up) {
			change(s, account, value);
			server_reload(s);
		}
		fiber_sleep(dice_scale(&f->dice, 5 * MS, 300 * MS));
	}
}

static uint32_t
choose_account(struct fault *f)
{
	const struct stream *s = stream_pick(&f->dice, ~0u, 0);
	uint32_t account = s == NULL ? FIRST_CLIENT_ACCOUNT : s->account;

	announce_trouble(f, (struct trouble){ .servers = ALL_SERVERS, .account = account },
	    text_of("and all others, for account %s", account_name(account)));
	return (account);
}

static void
set_harmless(struct server *s, uint32_t account, int64_t value)
{
	s->options.js_meta_compact = value % 16;
	s->options.raft_compact_count = value % 64;
	s->options.events = value % 2 != 0;
	server_limits(s, account)->tiers[0].max_streams = value;
}

void
reload_options(struct fault *f)
{
	uint32_t account = choose_account(f);
	int64_t began = now();
	const struct reply *r;

	reload_each(f, set_harmless, account, dice_between(&f->dice, 1000, 2000));
	r = request_next(client_send(operator_of(f, account), NULL, "$JS.API.INFO", "", STR("")), PATIENCE_NS);
	JUDGE_UNLESS(is_troubled(NULL, 0, CAUSES_ERRORS, began, now()), RULE_RELOAD, NULL,
	    !succeeded(r) || (int64_t)reply_number(r, "limits.max_streams") < 1000, "the info of account %s lacks its new limit",
	    account_name(account));
}

static void
set_limits(struct server *s, uint32_t account, int64_t bytes)
{
	struct access_limits *limits = &server_limits(s, account)->tiers[0];

	limits->max_store = limits->max_memory = bytes;
	limits->max_streams = limits->max_consumers = bytes == ACCESS_NO_LIMIT ? bytes : 1;
}

/* Limits below what an account has may refuse requests, but must remove nothing. */
void
reload_limits(struct fault *f)
{
	uint32_t account = choose_account(f);

	reload_each(f, set_limits, account, dice_scale(&f->dice, 1 << 10, 1 << 18));
	hold(f);
	reload_each(f, set_limits, account, ACCESS_NO_LIMIT);
}

static void
set_enabled(struct server *s, uint32_t account, int64_t enabled)
{
	server_limits(s, account)->enabled = enabled != 0;
}

/* An account is without JetStream for a while, and keeps its file streams. */
void
reload_account(struct fault *f)
{
	uint32_t account = choose_account(f);

	reload_each(f, set_enabled, account, false);
	hold(f);
	reload_each(f, set_enabled, account, true);
}
