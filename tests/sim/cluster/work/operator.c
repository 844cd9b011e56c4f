/*
 * What an operator does to a cluster at work.  A run treats these as faults.
 */
#include "config.h"

#include <sys/param.h>

#include "common/message/account_table.h"
#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define ERROR_NOT_MEMBER 10044u
#define DENIALS 6u /* a server that has died while it was joining can become a member a moment later */

static struct client *
operator_of(const struct fault *f, uint32_t account)
{
	static unsigned count;

	return (client_new(text_of("operator%u-%u", f->number, ++count), account));
}

static const struct reply *
ask_system(const struct fault *f, const char *operation, const char *body)
{
	return (request_next(client_send(operator_of(f, ACCOUNT_SYSTEM), NULL,
	    text_of("$JS.API.%s", operation), "", str_of(body)), PATIENCE_NS));
}

/* ---- leaders ---- */

static const char *
preference(struct fault *f)
{
	return (dice_percent(&f->dice, 30) ? "" :
	    text_of("{\"placement\":{\"preferred\":\"%s\"}}", f->server->name));
}

void
step_down(struct fault *f)
{
	const struct stream *s = stream_pick(&f->dice, ~0u, 0);

	announce(f, "");
	if (s != NULL)
		(void)api_ask(operator_of(f, s->account), s, s->has_consumer &&
		    dice_percent(&f->dice, 40) ? "CONSUMER.LEADER.STEPDOWN" :
		    "STREAM.LEADER.STEPDOWN", preference(f));
}

void
step_down_meta(struct fault *f)
{
	announce(f, "");
	(void)ask_system(f, "META.LEADER.STEPDOWN", preference(f));
}

/* Makes a server lead that has only just been paused. */
void
hand_over_to_laggard(struct fault *f)
{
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

	announce(f, "and all others");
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

/* ---- members ---- */

void
scale_stream(struct fault *f)
{
	struct stream *s = stream_pick(&f->dice, ~(unsigned)(LETTERS | AD_HOC), 0);
	unsigned least = faults_include(DESTROYS_COPY) ? 3 : 1;

	if (s == NULL)
		return;
	s->replicas = (unsigned)dice_between(&f->dice, least, cluster.servers);
	announce(f, text_of("%s to %u replicas", s->name, s->replicas));
	(void)stream_configure(operator_of(f, s->account), s, "UPDATE");
}

static const struct stream *
begin_move(struct fault *f)
{
	const struct stream *s = stream_pick(&f->dice, ~0u, 0);

	if (s == NULL)
		return (NULL);
	announce(f, s->name);
	(void)ask_system(f, text_of("ACCOUNT.STREAM.MOVE.%s.%s", account_name(s->account), s->name),
	    json_of("{'server':'%s'}", f->server->name));
	return (s);
}

void
move_stream(struct fault *f)
{
	(void)begin_move(f);
}

void
cancel_move(struct fault *f)
{
	const struct stream *s = begin_move(f);

	if (s == NULL)
		return;
	fiber_sleep(dice_scale(&f->dice, MS, SECONDS));
	if (dice_percent(&f->dice, 50))
		(void)api_ask(operator_of(f, s->account), s, "STREAM.CANCEL_MOVE", "");
	else
		(void)ask_system(f, text_of("ACCOUNT.STREAM.CANCEL_MOVE.%s.%s", account_name(s->account),
		    s->name), "");
}

static const char *
peer_of(const struct fault *f)
{
	return (json_of("{'peer':'%s'}", f->server->name));
}

static void
replace_peer(struct fault *f, const char *verb)
{
	const struct stream *s = stream_pick(&f->dice, ~0u, 0);

	if (s != NULL)
		(void)api_ask(operator_of(f, s->account), s, text_of("%s.PEER.%s",
		    s->has_consumer && dice_percent(&f->dice, 30) ? "CONSUMER" : "STREAM", verb), peer_of(f));
}

/* Kills the leader of a stream when its successor has the messages, but not yet their ids and gaps. */
void
break_move(struct fault *f)
{
	const struct stream *s = stream_pick(&f->dice, ~0u, 0);
	const struct reply *info = s == NULL ? NULL : api_ask(operator_of(f, s->account), s, "STREAM.INFO", "");
	unsigned before = fronts_reconciliations();

	if (!succeeded(info))
		return;
	for (struct server *x = servers; x < servers + cluster.servers; x++)
		if (strcmp(x->name, reply_text(info, "cluster.leader")) == 0)
			f->server = x;
	if (!succeeded(api_ask(operator_of(f, s->account), s, "STREAM.PEER.EVACUATE", peer_of(f))))
		return;
	for (int64_t deadline = now() + SECONDS; fronts_reconciliations() == before && now() < deadline;)
		fiber_sleep(200 * NS_PER_US);
	fiber_sleep(dice_scale(&f->dice, 10 * NS_PER_US, 10 * MS));
	if (!claim(f))
		return;
	server_kill(f->server);
	start_again(f);
}

/* Without a spare server, the evacuation of one leaves its streams short of a copy on purpose. */
static bool
has_spare_server(void)
{
	EACH_STREAM(s)
		if (s->replicas > 3)
			return (false);
	return (cluster.servers == 5);
}

void
evacuate(struct fault *f)
{
	static unsigned count;

	announce(f, "");
	if (count++ == 0 && has_spare_server())
		(void)ask_system(f, "SERVER.EVACUATE", peer_of(f));
	else
		replace_peer(f, "EVACUATE");
}

void
remove_peer(struct fault *f)
{
	announce(f, "");
	replace_peer(f, "REMOVE");
}

/* A machine is lost for good, and an empty one with another name joins. */
void
replace_server(struct fault *f)
{
	int64_t deadline = now() + RECOVERY_NS;
	unsigned denials = 0;
	const struct reply *r;

	if (!claim(f))
		return;
	server_kill(f->server);
	while (!succeeded(r = ask_system(f, "SERVER.REMOVE", peer_of(f))) &&
	    (r == NULL || r->error != ERROR_NOT_MEMBER || ++denials < DENIALS) && now() < deadline)
		fiber_sleep(500 * MS);
	if (now() >= deadline)
		violation("recovery", NULL, "%s cannot be removed", f->server->name);
	volume_wipe(f->server);
	f->server->name = text_of("%s-%u", f->server->label, f->number);
	start_again(f);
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

	announce(f, text_of("and all others, for account %s", account_name(account)));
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
	const struct reply *r;

	reload_each(f, set_harmless, account, dice_between(&f->dice, 1000, 2000));
	r = request_next(client_send(operator_of(f, account), NULL, "$JS.API.INFO", "", STR("")), PATIENCE_NS);
	if (!faults_have_begun(INVISIBLE) && (!succeeded(r) || (int64_t)reply_number(r, "limits.max_streams") < 1000))
		violation("reload", NULL, "the info of account %s lacks its new limit", account_name(account));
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
