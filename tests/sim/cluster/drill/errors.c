/*
 * An operator who errs.  The seed chooses a series of acts, between which a client publishes.
 *
 * The rule "kept": each acknowledged message that some disk still held after the operator's acts is in the end
 * served, or on a server that names its stream as an orphan or fails its health check.  Only a client's deletion
 * excuses one.  And the copies that report no problem have the same message under each sequence.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/cluster/drill/drill.h"

#define MEMBERS 3u /* the other servers form the foreign cluster */
#define STREAMS 2u
#define ACTS 5u
#define MESSAGES_MAX 256u
#define SETTLE_NS (12 * SECONDS)

static const char *const names[STREAMS] = { "X", "Y" };

struct published {
	unsigned stream;
	const char *incarnation; /* the creation time of its stream */
	bool is_owed;
};

struct contents { /* of a stream: the number of the message under each sequence; 0: none */
	unsigned at[MESSAGES_MAX];
};

static struct {
	struct published messages[MESSAGES_MAX];
	unsigned published; /* the numbers begin at 1 */
	unsigned images;    /* of each member's disk */
	bool compacts;
	struct contents disks[SERVERS_MAX][STREAMS]; /* as of the last survey */
} all;

/* ---- requests that may fail ---- */

static const struct reply *
try_as(struct client *c, const char *subject, const char *body)
{
	return (request_next(send_as(c, subject, "", body), 2 * PATIENCE_NS));
}

static const struct reply *
try_api(const char *verb, unsigned stream, const char *body)
{
	return (try_as(drill.user, text_of("$JS.API.%s.%s", verb, names[stream]), body));
}

static void
publish_some(unsigned stream)
{
	const struct reply *info = try_api("STREAM.INFO", stream, "");

	for (unsigned n = 1 + dice_below(&drill.dice, 6); n > 0 && succeeded(info); n--) {
		unsigned number = ++all.published;

		all.messages[number] = (struct published){ stream, reply_text(info, "created"),
			succeeded(try_as(drill.user, text_of("%s.%u", names[stream], number), "p")) };
	}
}

static void
publish_to_all(void)
{
	for (unsigned stream = 0; stream < STREAMS; stream++)
		publish_some(stream);
}

static void
read_stream(unsigned stream, struct contents *c)
{
	const struct reply *info = try_api("STREAM.INFO", stream, ""), *r;

	*c = (struct contents){ { 0 } };
	for (uint64_t seq = 1; succeeded(info) && seq <= reply_number(info, "state.last_seq"); seq++)
		if (succeeded(r = try_api("STREAM.MSG.GET", stream, text_of("{'seq':%" PRIu64 "}", seq))))
			c->at[seq] = (unsigned)strtoul(reply_text(r, "message.subject") + 2, NULL, 10);
}

static bool
contains(const struct contents *c, unsigned number)
{
	for (unsigned seq = 1; seq < MESSAGES_MAX; seq++)
		if (c->at[seq] == number)
			return (true);
	return (false);
}

/* ---- disks, while all servers are down ---- */

static const char *
disk_of(const struct server *s)
{
	return (text_of("%s/%s", cluster.folder, s->label));
}

static const char *
image_of(const struct server *s, unsigned image)
{
	return (text_of("%s/%s.%u", cluster.folder, s->label, image));
}

static void
run_alone(struct server *s, void (*work)(const struct server *), const struct server *arg)
{
	unsigned count = cluster.servers;

	cluster.servers = 1;
	start(s);
	client_connect(drill.user, s);
	work(arg);
	server_stop(s);
	cluster.servers = count;
}

static void
read_disk(const struct server *s)
{
	for (unsigned stream = 0; stream < STREAMS; stream++)
		read_stream(stream, &all.disks[s->index][stream]);
}

/* The first server reads a copy of each disk as a single server. */
static void
survey_disks(void)
{
	const char *own = image_of(servers, ACTS + 1);

	volume_copy_tree(disk_of(servers), own);
	for (const struct server *s = servers; s < servers + cluster.servers; s++) {
		volume_copy_tree(s == servers ? own : disk_of(s), disk_of(servers));
		run_alone(servers, read_disk, s);
	}
	volume_copy_tree(own, disk_of(servers));
}

static void
forgive_destroyed(void)
{
	survey_disks();
	for (unsigned number = 1; number <= all.published; number++) {
		bool is_held = false;

		for (unsigned i = 0; i < cluster.servers; i++)
			is_held |= contains(&all.disks[i][all.messages[number].stream], number);
		all.messages[number].is_owed &= is_held;
	}
}

/* One of them may come late, after the others have taken messages. */
static void
start_all(void)
{
	struct server *late = dice_percent(&drill.dice, 60) ? &servers[dice_below(&drill.dice, MEMBERS)] : NULL;

	for (struct server *s = servers; s < servers + cluster.servers; s++)
		if (s != late)
			start(s);
	fiber_sleep(SETTLE_NS);
	if (late == NULL)
		return;
	for (unsigned rounds = dice_below(&drill.dice, 3); rounds > 0; rounds--)
		publish_to_all();
	await_checkpoint();
	start(late);
	fiber_sleep(SETTLE_NS);
}

/* ---- the acts ---- */

/* A bit for each member; most often all. */
static unsigned
some_members(void)
{
	return (dice_percent(&drill.dice, 50) ? (1u << MEMBERS) - 1 : 1 + dice_below(&drill.dice, (1u << MEMBERS) - 1));
}

static void
take_images(void)
{
	stage_stop();
	for (const struct server *s = servers; s < servers + MEMBERS; s++)
		volume_copy_tree(disk_of(s), image_of(s, all.images));
	all.images++;
	start_all();
}

static void
restore_images(void)
{
	unsigned chosen = some_members();

	stage_stop();
	for (const struct server *s = servers; s < servers + MEMBERS; s++)
		if ((chosen >> s->index & 1) != 0)
			volume_copy_tree(image_of(s, dice_below(&drill.dice, all.images)), disk_of(s));
	forgive_destroyed();
	start_all();
}

static void
remove_raft_folders(void)
{
	unsigned chosen = some_members();

	stage_stop();
	for (const struct server *s = servers; s < servers + MEMBERS; s++)
		if ((chosen >> s->index & 1) != 0)
			volume_remove_tree(volume_path(&s->programs[RAFT], "."));
	start_all();
}

static void
publish_alone(const struct server *unused)
{
	(void)unused;
	publish_to_all();
}

static void
run_member_alone(void)
{
	stage_stop();
	run_alone(&servers[dice_below(&drill.dice, MEMBERS)], publish_alone, NULL);
	start_all();
}

static void
create_namesake(void)
{
	unsigned stream = dice_below(&drill.dice, STREAMS);
	const struct server *host = &servers[dice_below(&drill.dice, MEMBERS)];

	(void)try_api("STREAM.CREATE", stream,
	    stream_json(names[stream], dice_percent(&drill.dice, 50) ? on_server(host) : "'num_replicas':3"));
	fiber_sleep(SETTLE_NS / 2);
}

/* The messages of an orphan that this stream has adopted go with it. */
static void
delete_stream(void)
{
	unsigned stream = dice_below(&drill.dice, STREAMS);
	const struct reply *info = try_api("STREAM.INFO", stream, "");
	struct contents served;

	if (!succeeded(info))
		return;
	read_stream(stream, &served);
	for (unsigned number = 1; number <= all.published; number++)
		all.messages[number].is_owed &= !contains(&served, number) &&
		    strcmp(all.messages[number].incarnation, reply_text(info, "created")) != 0;
	(void)try_api("STREAM.DELETE", stream, "");
	create_namesake();
}

static void
cut_clusters_apart(int sign)
{
	for (unsigned from = 0; from < SERVERS_MAX; from++)
		for (unsigned to = 0; to < SERVERS_MAX; to++)
			if ((from < MEMBERS) != (to < MEMBERS)) {
				route_between(from, to)->cuts += (unsigned)sign;
				route_changed(from, to);
			}
}

/* The members are down meanwhile.  Its elections decide which of the two meta logs is ahead. */
static void
found_foreign_cluster(void)
{
	stage_stop();
	cut_clusters_apart(1);
	cluster.servers = SERVERS_MAX;
	for (struct server *s = servers + MEMBERS; s < servers + SERVERS_MAX; s++)
		start(s);
	fiber_sleep(SETTLE_NS);
	for (unsigned n = dice_below(&drill.dice, 30); n > 0; n--)
		(void)try_as(drill.admin, "$JS.API.META.LEADER.STEPDOWN", "");
	fiber_sleep(STALE_NS);
}

static void
connect_clusters(void)
{
	await_checkpoint();
	for (struct server *s = servers; s < servers + MEMBERS; s++)
		start(s);
	fiber_sleep(dice_percent(&drill.dice, 50) ? SETTLE_NS : 0);
	cut_clusters_apart(-1);
	fiber_sleep(SETTLE_NS);
}

static void
join_foreign_cluster(void)
{
	unsigned stream = dice_below(&drill.dice, STREAMS);

	if (cluster.servers > MEMBERS)
		return;
	found_foreign_cluster();
	if (dice_percent(&drill.dice, 70) &&
	    succeeded(try_api("STREAM.CREATE", stream, stream_json(names[stream], "'num_replicas':2"))))
		publish_some(stream);
	connect_clusters();
}

/* ---- the rule ---- */

static bool
reports_problem(struct server *s, unsigned stream)
{
	const char *health = front_report(s, QUERY_HEALTH, PATIENCE_NS);
	struct request *rq = send_as(drill.admin, "$JS.API.NATSD.ORPHAN.LIST", "", "");
	const char *named = text_of("'stream':'%s'", names[stream]);
	const struct reply *r;

	while ((r = request_next(rq, PATIENCE_NS)) != NULL)
		if (strcmp(reply_text(r, "server"), s->name) == 0 && text_shows(r->packet->payload.p, named))
			return (true);
	return (text_shows(health, named) || text_shows(health, "'meta_fault'") ||
	    text_shows(front_report(s, QUERY_STATS, PATIENCE_NS), "'foreign_meta_leader'"));
}

static void
judge_stream(unsigned stream, const struct contents *served, unsigned troubled)
{
	for (unsigned number = 1; number <= all.published; number++) {
		bool is_kept = contains(served, number);

		for (unsigned i = 0; i < cluster.servers; i++)
			is_kept |= (troubled >> i & 1) != 0 && contains(&all.disks[i][stream], number);
		JUDGE(RULE_KEPT, NULL, all.messages[number].stream == stream && all.messages[number].is_owed && !is_kept,
		    "%s.%u is neither served nor in a named orphan", names[stream], number);
	}
	for (unsigned i = 0; i < cluster.servers; i++)
		for (unsigned seq = 1; seq < MESSAGES_MAX && (troubled >> i & 1) == 0; seq++) {
			unsigned own = all.disks[i][stream].at[seq];

			JUDGE(RULE_KEPT, NULL, own != 0 && served->at[seq] != 0 && own != served->at[seq],
			    "%s reports no problem, and has %s.%u where %s.%u is served", servers[i].label,
			    names[stream], own, names[stream], served->at[seq]);
		}
}

/* Two histories that stay apart each serve the clients of their own servers. */
static void
settle_served_elsewhere(unsigned stream)
{
	struct contents served;

	for (struct server *s = servers; s < servers + cluster.servers; s++) {
		client_connect(drill.user, s);
		read_stream(stream, &served);
		for (unsigned number = 1; number <= all.published; number++)
			all.messages[number].is_owed &= !contains(&served, number);
	}
}

static bool
are_histories_apart(void)
{
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		if (text_shows(front_report(s, QUERY_STATS, PATIENCE_NS), "'foreign_meta_leader'"))
			return (true);
	return (false);
}

static void
judge_messages(void)
{
	struct contents served[STREAMS];
	unsigned troubled[STREAMS] = { 0 };

	for (unsigned stream = 0; stream < STREAMS; stream++) {
		read_stream(stream, &served[stream]);
		for (struct server *s = servers; s < servers + cluster.servers; s++)
			troubled[stream] |= (unsigned)reports_problem(s, stream) << s->index;
	}
	for (unsigned stream = 0; stream < STREAMS && are_histories_apart(); stream++)
		settle_served_elsewhere(stream);
	stage_stop();
	survey_disks();
	for (unsigned stream = 0; stream < STREAMS; stream++)
		judge_stream(stream, &served[stream], troubled[stream]);
}

/* ---- the drill ---- */

static void
adjust(struct options *o)
{
	without_key(o);
	if (o->js_cluster_size > 0)
		o->js_cluster_size = strcmp(o->server_name, servers[MEMBERS].name) < 0 ? MEMBERS : SERVERS_MAX - MEMBERS;
	o->js_meta_compact = o->raft_compact_count = all.compacts ? 2 : 0;
}

static void
act_once(void)
{
	static const struct {
		void (*act)(void);
		const char *name;
	} acts[] = { { take_images, "takes images of the disks" }, { restore_images, "restores old disks" },
		{ remove_raft_folders, "removes Raft folders" }, { run_member_alone, "runs a member alone" },
		{ create_namesake, "creates a stream" }, { delete_stream, "deletes a stream, and creates one" },
		{ join_foreign_cluster, "joins a foreign cluster" } };
	unsigned chosen = dice_below(&drill.dice, sizeof(acts) / sizeof(acts[0]));

	trace(NULL, "---- the operator %s", acts[chosen].name);
	acts[chosen].act();
	publish_to_all();
}

/* Each side serves its own clients.  The one without streams joins the other, whichever log is ahead. */
static void
join_by_the_book(void)
{
	struct server *foreign = &servers[MEMBERS];

	create("X", "'num_replicas':3");
	put("X.a", "", 1);
	found_foreign_cluster();
	if (dice_percent(&drill.dice, 70)) {
		client_connect(drill.user, foreign);
		create("Y", "'num_replicas':2");
		connect_clusters();
		await_report(foreign, QUERY_STATS, "'foreign_meta_leader' 'cluster_size':2");
		await_report(servers, QUERY_STATS, "'foreign_meta_leader' 'cluster_size':3");
		client_connect(drill.user, servers);
		(void)api("STREAM.NAMES", "", "'X' !'Y'");
		client_connect(drill.user, foreign);
		(void)api("STREAM.NAMES", "", "'Y' !'X'");
		put("Y.a", "", 1);
		(void)api("STREAM.DELETE.Y", "", "");
	} else {
		connect_clusters();
	}
	for (struct server *s = servers; s < servers + SERVERS_MAX; s++)
		await_report(s, QUERY_STATS | QUERY_HEALTH, "'cluster_size':5 !foreign_meta_leader !meta_fault");
	(void)api_soon("STREAM.UPDATE.X", stream_json("X", "'num_replicas':5"), "");
	await_report(foreign, QUERY_TOTALS, "'streams':1, 'messages':1,");
}

void
err_as_operator(void)
{
	memset(&all, 0, sizeof(all));
	all.compacts = dice_percent(&drill.dice, 60);
	drill.adjust = adjust;
	drill.has_damage = cluster.has_forks = true;
	usual_sizes();
	stage_start(MEMBERS);
	if (dice_percent(&drill.dice, 25)) {
		join_by_the_book();
		return;
	}
	create("X", "'num_replicas':3");
	create("Y", dice_percent(&drill.dice, 50) ? "'num_replicas':3" : "");
	publish_to_all();
	take_images();
	publish_to_all();
	for (unsigned i = 0; i < ACTS; i++)
		act_once();
	fiber_sleep(2 * SETTLE_NS);
	judge_messages();
	for (const struct server *s = servers; s < servers + MEMBERS; s++)
		for (unsigned image = 0; image <= ACTS + 1; image++)
			volume_remove_tree(image_of(s, image));
}
