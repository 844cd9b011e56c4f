#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "common/message/front_pause.h"
#include "common/message/server_clock.h"
#include "natsd-raft/group/groups.h"
#include "natsd-raft/group/vouch.h"

#define SEGMENT_BYTES (4u << 20)
#define GENERATION_BYTES ((uint64_t)32 << 20)
#define LOG_MEMORY_PARTS 8u
#define WINDOW_BYTES ((uint64_t)8 << 20)
#define WINDOW_MEMORY_PARTS 128u
/* Disk space left to natsd-js for rewriting a block of messages, in journal segments. */
#define SPARED_SEGMENTS 6u
/* Time that natsd-js gets to hand over its groups at a shutdown, and in lame duck mode. */
#define STEP_DOWN_MS 1200
#define LAME_DUCK_STEP_DOWN_MS 5000
#define SPACE_MS 100
#define SPACE_PART 64u /* measure the free space again once 1/64 of it was written */
/* The journal is sized as if at least this many bytes were free. */
#define VOLUME_MIN ((uint64_t)32 << 20)
#define DISK_HUNG_MS 5000
/* Subscription id for replies: this plus the account's number. */
#define SID_INBOX (UINT64_C(1) << 32)
#define SID_GROUP (UINT64_C(1) << 63) /* a group's subscription id: this | raft_key() */

void
groups_read_clock(struct groups *gs)
{
	int64_t now = mono_now().ns;

	gs->host->now = now / NS_PER_MS;
	gs->host->clock = gs->clock_base + now;
}

/* ---- subscriptions ---- */

static uint64_t
sid_of(const struct group *g)
{
	return (SID_GROUP | raft_key(str_of(g->raft->name)));
}

void
groups_listen(struct groups *gs, const struct group *g, uint32_t account)
{
	uint8_t *inboxes = &gs->inboxes[account / 8], bit = (uint8_t)(1u << account % 8);
	char subject[WIRE_SUBJECT_MAX];

	if (hub_front(gs->hub, 0) == NULL)
		return;
	if ((*inboxes & bit) == 0) {
		*inboxes |= bit;
		snprintf(subject, sizeof(subject), "$NRG.*.%s.>", peer_text(gs->host->id).text);
		hub_subscribe(gs->hub, account, SID_INBOX + account, str_of(subject), STR_NONE);
	}
	snprintf(subject, sizeof(subject), "$NRG.*.%s", g->raft->name);
	hub_subscribe(gs->hub, account, sid_of(g), str_of(subject), STR_NONE);
}

void
groups_unlisten(struct groups *gs, const struct group *g)
{
	if (hub_front(gs->hub, 0) != NULL)
		hub_unsubscribe(gs->hub, g->raft->mode.account, sid_of(g));
}

void
groups_subscribe(struct groups *gs)
{
	const struct group *g;

	memset(gs->inboxes, 0, sizeof(gs->inboxes));
	TAILQ_FOREACH(g, &gs->all, link)
		groups_listen(gs, g, g->raft->mode.account);
}

/* ---- the core's outputs ---- */

/* Publishes a message through the front.  Raft messages all use worker 0's ring, to stay in order.
 * The front lets natsd-raft publish outside $NRG only in reply to a request, so a message with any
 * other subject is marked as the reply to the request being handled. */
static void
on_send(void *ctx, const struct raft_message *m)
{
	struct frame_pub pub = { .account = m->account, .subject = m->subject, .reply = m->reply,
		.payload = m->payload };
	struct groups *gs = ctx;
	struct hub_link *link = hub_front(gs->hub, 0);

	if (gs->request != NULL && !str_starts(m->subject, STR("$NRG."))) {
		link = gs->request->link;
		pub.tail.has_ingress = true;
		pub.tail.ingress = gs->request->ingress;
	}
	if (link != NULL && m->account != 0)
		(void)hub_publish(link, &pub); /* the protocol recovers from a loss */
}

static void
on_changed(void *ctx, struct raft *raft)
{
	report_group(ctx, group_of(raft), false);
}

static void
on_read(void *ctx, struct raft *raft, uint64_t token, uint64_t index)
{
	(void)ctx;
	(void)index;
	group_of(raft)->read_token = token;
	group_of(raft)->read_term = raft->term;
}

static void
on_elected(void *ctx, struct raft *raft)
{
	report_election(ctx, group_of(raft));
}

static void
on_foreign(void *ctx, struct raft *raft, uint64_t leader, const struct wire_credentials *c)
{
	report_other_history(ctx, group_of(raft), leader, c);
}

static const struct raft_env env = { on_send, raft_store_write, on_changed, on_read, on_elected, on_foreign };

/* ---- the hub's calls ---- */

void
groups_message(struct groups *gs, const struct hub_request *rq)
{
	const struct frame_msg *m = &rq->msg;
	struct raft_message message = { m->subject, m->reply, m->payload, m->account };

	groups_read_clock(gs);
	gs->request = rq;
	if (m->sid == FRONT_PAUSE_SID && gs->host->patience > 0)
		raft_host_announce_absence(gs->host, true);
	else if (!rq->poisoned)
		raft_receive(gs->host, &message);
	gs->request = NULL;
	hub_done(rq->link, rq->at, rq->end);
}

bool
groups_awaits_step_down(const struct groups *gs, const struct group *g)
{
	return (gs->leaving == LEAVING_THROUGH_JS && g->raft->role == RAFT_LEADER && !g->raft->mode.open);
}

void
groups_apply_mode(const struct groups *gs, struct group *g)
{
	struct raft_mode mode = g->raft->mode;

	mode.observer = g->observer || g->failed || gs->standing_by ||
	    (gs->leaving != LEAVING_NO && !groups_awaits_step_down(gs, g));
	raft_set_mode(g->raft, mode);
}

/* Stops leading the groups that a restarted natsd-js has not reopened in time.  Their streams or
 * consumers are offline here, so another server must lead them. */
static void
check_reopening(struct groups *gs)
{
	struct group *g;

	if (gs->reopen_end == 0 || gs->host->now < gs->reopen_end)
		return;
	gs->reopen_end = 0;
	TAILQ_FOREACH(g, &gs->all, link)
		if (g->id >> GROUP_ID_LIFE_SHIFT < gs->js_life) {
			g->observer = true;
			groups_apply_mode(gs, g);
		}
}

/* Whether no sync has completed for DISK_HUNG_MS.  Checked for the whole server, because an idle
 * group would notice only after its own next entry. */
static bool
disk_hangs(struct groups *gs, struct err *e)
{
	if (gs->host->synced > gs->disk_synced || gs->host->synced >= gs->host->written)
		gs->disk_seen = gs->host->now;
	gs->disk_synced = gs->host->synced;
	if (gs->host->now - gs->disk_seen <= DISK_HUNG_MS)
		return (false);
	(void)err_set(e, "the disk does not complete its writes");
	return (true);
}

/* At a shutdown or in lame duck mode, natsd-js gets STEP_DOWN_MS to answer its clients and hand
 * over the groups that it leads.  After that natsd-raft hands them over itself. */
static void
check_leaving(struct groups *gs)
{
	int64_t limit = hub_shuts_down(gs->hub) ? STEP_DOWN_MS : LAME_DUCK_STEP_DOWN_MS;
	enum leaving before = gs->leaving;
	struct group *g;

	if (gs->leaving == LEAVING_NO && (hub_lame_duck(gs->hub) || hub_shuts_down(gs->hub))) {
		gs->leaving = LEAVING_THROUGH_JS;
		gs->leaving_since = gs->host->now;
	}
	if (gs->leaving == LEAVING_THROUGH_JS && (gs->host->now - gs->leaving_since >= limit || hub_has_ended(gs->hub, ROLE_JS)))
		gs->leaving = LEAVING_AT_ONCE;
	if (gs->leaving != before)
		TAILQ_FOREACH(g, &gs->all, link)
			groups_apply_mode(gs, g);
}

/* Makes this server give up leading while its disk fails or natsd-js has been down for JS_AWAY_MS,
 * and lets it lead again afterwards. */
static void
check_fitness(struct groups *gs)
{
	struct err e;
	bool failed = raft_store_error(gs->store, &e) || disk_hangs(gs, &e), stand_by;
	struct group *g;

	if (hub_js_is_up(gs->hub))
		gs->js_seen = gs->host->now;
	stand_by = failed || gs->host->now - gs->js_seen > JS_AWAY_MS;
	if (failed == gs->host->disk_failed && stand_by == gs->standing_by)
		return;
	if (failed && !gs->host->disk_failed)
		log_error("Raft log cannot be written: %s", e.text);
	else if (!failed && gs->host->disk_failed)
		log_info("Raft log can be written again");
	gs->host->disk_failed = failed;
	gs->standing_by = stand_by;
	TAILQ_FOREACH(g, &gs->all, link)
		groups_apply_mode(gs, g);
}

static void
measure_space(struct groups *gs)
{
	struct raft_host *h = gs->host;

	if (h->now - gs->space_at < SPACE_MS && h->synced - h->free_as_of <= h->free_bytes / SPACE_PART &&
	    h->backlog_bytes == 0 && !raft_store_uses_reserve(gs->store))
		return;
	gs->space_at = h->now;
	h->free_as_of = h->synced;
	raft_store_measure(gs->store);
}

int
groups_turn(struct groups *gs)
{
	int64_t core_due, report_due;

	groups_read_clock(gs);
	if (!gs->announced)
		report_ready(gs);
	raft_synced(gs->host, raft_store_synced(gs->store));
	measure_space(gs);
	check_fitness(gs);
	check_leaving(gs);
	check_reopening(gs);
	vouch_read_list(gs->vouched, gs->host);
	core_due = raft_flush(gs->host);
	report_due = report_turn(gs);
	/* Send before our own sync: the followers need a network trip as well as a sync. */
	(void)hub_flush(gs->hub);
	raft_store_submit(gs->store);
	if (gs->blocked && hub_sibling(gs->hub) != NULL && !hub_is_held(hub_sibling(gs->hub)))
		return (0);
	return ((int)MAX(1, MIN(core_due, report_due) - gs->host->now));
}

/* ---- opening and closing ---- */

static bool
adopt_sync(void *hub, void (*fn)(void *), void *arg)
{
	return (hub_adopt(hub, fn, arg));
}

static int
open_store(struct groups *gs, struct err *e)
{
	const struct options *o = hub_options(gs->hub);
	struct coding_keys keys = { .cipher = CIPHER_NONE };
	struct raft_store_options options = { .keys = &keys, .bell = hub_bell(gs->hub),
		.adopt = adopt_sync, .ctx = gs->hub,
		.server_run = hub_server_life(gs->hub), .segment_bytes = SEGMENT_BYTES,
		.generation_bytes = GENERATION_BYTES };
	uint64_t space;

	if (disk_space(gs->disk, DISK_ROOT, &space) == 0) {
		options.segment_bytes = journal_segment_for(MAX(space, VOLUME_MIN) / 128, SEGMENT_BYTES);
		options.generation_bytes = MIN(MAX(space, VOLUME_MIN) / 16, GENERATION_BYTES);
	}
	gs->window = MAX(options_budget(o, WINDOW_BYTES, WINDOW_MEMORY_PARTS), 2 * GROUP_CREDIT_BYTES);
	gs->host->memory_budget = options_budget(o, RAFT_MEMORY_BUDGET, LOG_MEMORY_PARTS);
	gs->host->kept_for_js_bytes = (uint64_t)SPARED_SEGMENTS * options.segment_bytes;
	if (coding_keys_configure(&keys, o->js_cipher, o->js_key, o->js_prev_key, e) == 0)
		gs->store = raft_store_open(gs->disk, gs->host, &options, e);
	gs->key_id = coding_keys_id(&keys);
	coding_keys_wipe(&keys);
	return (gs->store == NULL ? -1 : 0);
}

int
groups_open(void *groups, struct err *e)
{
	struct groups *gs = groups;
	struct hub *hub = gs->hub;
	uint64_t seed;

	if (hub_file_store(hub) == -1)
		return (0);
	gs->server_name = must_have(strdup(hub_options(hub)->server_name));
	gs->disk = must_have(disk_posix(hub_file_store(hub)));
	if (coding_chance(&seed, sizeof(seed)) != 0)
		fatal("raft: no random numbers");
	gs->clock_base = server_clock_base(hub_options(hub)->server_id);
	TAILQ_INIT(&gs->all);
	TAILQ_INIT(&gs->deferred);
	gs->host = raft_host_new(&env, gs, str_of(gs->server_name), seed, mono_now().ns / NS_PER_MS);
	if (open_store(gs, e) != 0)
		return (-1); /* no clean-up: the process exits */
	gs->js_seen = gs->disk_seen = mono_now().ns / NS_PER_MS;
	return (0);
}

/*
 * At a shutdown, hands over all leaderships; returns true while an election still needs this
 * server.  A member of an in-memory group restarts without its log, and its vote then counts only
 * for the leader that it last followed.  So a leader that shuts down waits until it has followed
 * its successor.
 */
bool
groups_await_successors(void *groups)
{
	struct groups *gs = groups;
	struct group *g;

	if (gs->store == NULL || hub_restarting(gs->hub))
		return (false);
	if (gs->host->patience > 0) {
		groups_read_clock(gs);
		check_leaving(gs);
		TAILQ_FOREACH(g, &gs->all, link)
			if (groups_awaits_step_down(gs, g) && g->raft->lead.successor == 0)
				return (true);
		gs->leaving = LEAVING_AT_ONCE;
		TAILQ_FOREACH(g, &gs->all, link) {
			raft_resign(g->raft);
			groups_apply_mode(gs, g);
		}
		raft_host_announce_absence(gs->host, false);
	}
	TAILQ_FOREACH(g, &gs->all, link)
		if (raft_may_elect_another(g->raft))
			return (true);
	return (false);
}

void
groups_close(void *groups, struct hub *hub)
{
	bool restart = hub_restarting(hub);
	struct groups *gs = groups;
	struct group *g, *next;

	if (gs->store == NULL)
		return;
	groups_read_clock(gs);
	TAILQ_FOREACH(g, &gs->all, link) {
		if (restart)
			raft_suspend(g->raft);
		else
			raft_stop(g->raft);
	}
	raft_host_announce_absence(gs->host, restart);
	(void)hub_flush(gs->hub);
	raft_store_stop(gs->store, restart);
	for (g = TAILQ_FIRST(&gs->all); g != NULL; g = next) {
		next = TAILQ_NEXT(g, link);
		group_free(g);
	}
	raft_store_free(gs->store);
	raft_host_free(gs->host);
	id_table_free(&gs->by_id);
	disk_free(gs->disk);
	free(gs->server_name);
	*gs = (struct groups){ .hub = hub, .vouched = gs->vouched };
}
