/*
 * An operator changes which servers hold a stream, or belong to the cluster.
 */
#include "config.h"

#include "common/message/account_table.h"
#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"

#define ERROR_NOT_MEMBER 10044u
#define DENIALS 6u /* a server that has died while it was joining can become a member a moment later */
#define MIGRATION_NS (5 * SECONDS) /* for which an operator watches one */

static const char *
peer_of(const struct server *server)
{
	return (json_of("{'peer':'%s'}", server->name));
}

/* ---- single requests ---- */

/* A stream that a fault may leave with one copy less has to keep a majority. */
static void
scale(struct fault *f, struct stream *s)
{
	unsigned least = faults_include(DESTROYS_COPY) || (s->in_memory && faults_include(LOSES_MEMORY)) ? 3 : 1;
	bool was_wide = s->replicas > 3;

	s->replicas = (unsigned)dice_between(&f->dice, least, cluster.servers);
	if (dice_percent(&f->dice, 50)) /* the usual numbers */
		s->replicas = s->replicas < 3 ? least : 3;
	s->was_alone |= s->replicas == 1;
	s->unconfirmed_shrinks += was_wide;
	if (succeeded(stream_configure(operator_of(f, s->account), s, "UPDATE")))
		s->unconfirmed_shrinks -= was_wide;
}

void
scale_stream(struct fault *f)
{
	if (choose_stream(f, ~(unsigned)(LETTERS | AD_HOC)))
		scale(f, f->stream);
}

static void
move(const struct fault *f, const struct server *from)
{
	(void)ask_system(f, text_of("ACCOUNT.STREAM.MOVE.%s.%s", account_name(f->stream->account), f->stream->name),
	    json_of("{'server':'%s'}", from->name));
}

void
move_stream(struct fault *f)
{
	if (choose_stream(f, ~0u))
		move(f, f->server);
}

void
cancel_move(struct fault *f)
{
	const struct stream *s;

	move_stream(f);
	if ((s = f->stream) == NULL)
		return;
	fiber_sleep(dice_scale(&f->dice, MS, SECONDS));
	if (dice_percent(&f->dice, 50))
		(void)api_ask(operator_of(f, s->account), s, "STREAM.CANCEL_MOVE", "");
	else
		(void)ask_system(f, text_of("ACCOUNT.STREAM.CANCEL_MOVE.%s.%s", account_name(s->account), s->name), "");
}

static const struct reply *
ask_stream(const struct fault *f, const char *operation, const char *body)
{
	return (api_ask(operator_of(f, f->stream->account), f->stream, operation, body));
}

static void
replace_peer(struct fault *f, const char *verb)
{
	if (choose_stream(f, ~0u))
		(void)ask_stream(f, text_of("%s.PEER.%s", f->stream->has_consumer && dice_percent(&f->dice, 30) ?
		    "CONSUMER" : "STREAM", verb), peer_of(f->server));
}

/* Without a spare server, the evacuation of one leaves its streams short of a copy on purpose. */
static bool
may_evacuate_server(void)
{
	static unsigned count;

	EACH_STREAM(s)
		if (s->replicas > 3 || s->unconfirmed_shrinks > 0)
			return (false);
	return (cluster.servers == 5 && count++ == 0);
}

void
evacuate(struct fault *f)
{
	if (!may_evacuate_server()) {
		replace_peer(f, "EVACUATE");
		return;
	}
	announce_everywhere(f, "");
	(void)ask_system(f, "SERVER.EVACUATE", peer_of(f->server));
}

void
remove_peer(struct fault *f)
{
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
	while (!succeeded(r = ask_system(f, "SERVER.REMOVE", peer_of(f->server))) &&
	    (r == NULL || r->error != ERROR_NOT_MEMBER || ++denials < DENIALS) && now() < deadline)
		fiber_sleep(500 * MS);
	JUDGE(RULE_RECOVERY, NULL, now() >= deadline, "%s cannot be removed", f->server->name);
	volume_wipe(f->server);
	f->server->name = text_of("%s-%u", f->server->label, f->number);
	start_again(f);
}

/* ---- requests that meet a member which is down, or still copying ---- */

/* Kills the leader of a stream when its successor has the messages, but not yet their ids and gaps. */
void
break_move(struct fault *f)
{
	unsigned before = fronts_reconciliations();
	struct server *leader;

	if (!choose_stream(f, ~0u) || (leader = leader_in(ask_stream(f, "STREAM.INFO", ""))) == NULL)
		return;
	f->server = leader;
	if (!succeeded(ask_stream(f, "STREAM.PEER.EVACUATE", peer_of(leader))))
		return;
	for (int64_t deadline = now() + SECONDS; fronts_reconciliations() == before && now() < deadline;)
		fiber_sleep(200 * NS_PER_US);
	fiber_sleep(dice_scale(&f->dice, 10 * NS_PER_US, 10 * MS));
	if (!claim(f))
		return;
	server_kill(f->server);
	start_again(f);
}

static const struct reply *
await_migration(const struct fault *f)
{
	int64_t deadline = now() + MIGRATION_NS;
	struct client *c = operator_of(f, f->stream->account);
	const struct reply *info;

	while ((!succeeded(info = api_ask(c, f->stream, "STREAM.INFO", "")) || reply_member(info, "cluster.desired") != NULL) &&
	    now() < deadline)
		fiber_sleep(50 * MS);
	return (info);
}

/*
 * The removal of a server that is away gives up its copy, so the operator waits until the stream has three replicas and
 * shows no migration.  If no other fault can cut a leader off, it is removed at any time: natsd has to refuse that, or
 * keep what is needed.  No operator looks at each replica, or knows of another's removal.
 */
static void
remove_member(struct fault *f)
{
	bool is_reckless = __builtin_popcountll(plan.faults) == 1 && dice_percent(&f->dice, 50);
	const struct reply *info = is_reckless ? ask_stream(f, "STREAM.INFO", "") : await_migration(f);
	const struct server *member = is_reckless || dice_percent(&f->dice, 70) ? leader_in(info) : f->server;

	if (member == NULL || !succeeded(info) || f->stream->in_memory || !may_lose_data(member))
		return;
	if (is_reckless || (reply_member(info, "cluster.desired") == NULL && reply_number(info, "config.num_replicas") >= 3))
		(void)ask_stream(f, "STREAM.PEER.REMOVE", peer_of(member));
}

static void
change_members(struct fault *f)
{
	const struct server *member = dice_percent(&f->dice, 50) ? f->server : &servers[dice_below(&f->dice, cluster.servers)];
	unsigned drawn = dice_below(&f->dice, 8);

	if (drawn < 4)
		scale(f, f->stream);
	else if (drawn == 4)
		move(f, member);
	else if (drawn == 5 && member == f->server && may_evacuate_server()) {
		announce_everywhere(f, "evacuates it");
		(void)ask_system(f, "SERVER.EVACUATE", peer_of(member));
	} else
		(void)ask_stream(f, "STREAM.PEER.EVACUATE", peer_of(member));
	if (dice_percent(&f->dice, 50))
		remove_member(f);
}

/* Several changes of one stream in a row.  One server may be down meanwhile. */
void
reshape(struct fault *f)
{
	bool is_down = dice_percent(&f->dice, 40) && claim(f);

	if (is_down)
		server_kill(f->server);
	if (choose_stream(f, ~(unsigned)(LETTERS | AD_HOC)))
		for (int64_t steps = dice_between(&f->dice, 1, 3); steps > 0; steps--) {
			change_members(f);
			fiber_sleep(dice_scale(&f->dice, 10 * MS, SECONDS));
		}
	f->duration_ns /= 4;
	if (is_down)
		start_again(f);
}
