/* Executes the commands that natsd-js sends in GROUP frames. */
#include "config.h"

#include <inttypes.h>

#include "natsd-raft/group/groups.h"

static void
read_ids(struct str ids, struct wire_members *m)
{
	m->count = 0;
	m->history = m->lineage.count = 0;
	for (size_t at = 0; at + PEER_ID_BYTES <= ids.n; at += PEER_ID_BYTES)
		wire_members_add(m, peer_of_text((struct str){ ids.p + at, PEER_ID_BYTES }));
	m->size = m->count;
}

static struct stored_group *
find_or_create(struct groups *gs, const struct group_open *o)
{
	bool joining = (o->options & GROUP_JOINING) != 0;
	const struct stored_group *old = raft_store_find(gs->store, o->name);
	struct wire_members members;

	if (old != NULL && old->raft->diverged && raft_log_is_expendable(old->raft)) {
		if (old->raft->history.abandoned)
			log_info("JetStream has no streams, and joins a cluster that was founded apart from its own");
		else
			/* Our in-memory log is discarded.  Rejoin as a non-voting member, since our
			 * copy of the data may be older than that of the server being elected. */
			joining = true;
		raft_stop(old->raft);
		raft_forget(old->raft);
	} else if (old != NULL && raft_log_is_stranded(old->raft)) {
		raft_forget(old->raft);
	}
	read_ids(o->peers, &members);
	if (joining)
		wire_members_remove(&members, gs->host->id);
	members.size = joining ? members.count : o->size;
	return (raft_store_create(gs->store, o->name, &members,
	    joining || (o->options & GROUP_NEW) == 0, (o->options & GROUP_VOLATILE) != 0));
}

static struct group *
group_new(struct groups *gs, struct stored_group *stored, struct str account)
{
	struct group *g = must_alloc(sizeof(*g));

	g->account = must_have(strndup(account.p, account.n));
	g->raft = stored->raft;
	stored->user = g;
	TAILQ_INSERT_TAIL(&gs->all, g, link);
	return (g);
}

void
group_free(struct group *g)
{
	buf_free(&g->state);
	buf_free(&g->items);
	free(g->account);
	free(g);
}

static void
release_id(struct groups *gs, const struct group *g)
{
	if (id_table_get(&gs->by_id, g->id) == g)
		id_table_remove(&gs->by_id, g->id);
}

static void
run(struct groups *gs, struct group *g, const struct group_open *o)
{
	struct raft_mode mode = { .open = (o->options & GROUP_MANAGED) == 0,
		.observer = g->observer || gs->standing_by || gs->leaving != LEAVING_NO, .in_memory = stored_of(g)->in_memory,
		.successor = (o->options & GROUP_SUCCESSOR) != 0, .account = o->traffic_account };

	mode.has_lineage = !mode.in_memory;
	if (g->raft->started && g->raft->mode.account != mode.account)
		groups_unlisten(gs, g);
	if (g->raft->mode.account != mode.account)
		groups_listen(gs, g, mode.account);
	if (g->raft->started) {
		raft_set_mode(g->raft, mode);
		return;
	}
	raft_start(g->raft, mode);
	if (g->raft->log.last.index == 0)
		raft_resize(g->raft, o->size);
	if ((o->options & GROUP_PREFERRED) != 0 && g->raft->term == 0)
		raft_campaign(g->raft);
}

/*
 * natsd-js applies only entries that are durable here.  So a log that ends before `applied` has
 * lost synced records, even if the journal looked intact.  All groups share the journal, so all are
 * marked as having possibly lost data.
 */
static void
doubt_if_shortened(struct groups *gs, const struct stored_group *opened, uint64_t applied)
{
	const struct raft *r = opened->raft;

	/* r->doubt && r->term_unsure holds for a group that was opened without a stored log, and
	 * already marks it as having possibly lost data.  Its log may simply have been deleted, so
	 * it does not prove that the journal is damaged. */
	if (applied <= r->log.last.index || opened->in_memory || r->started || (r->doubt && r->term_unsure))
		return;
	log_error("Raft log has lost its end, groups will catch up from their peers: %s ends at %" PRIu64 ", and %" PRIu64
	    " was applied", r->name, r->log.last.index, applied);
	for (struct stored_group *g = raft_store_first(gs->store); g != NULL; g = TAILQ_NEXT(g, link))
		raft_record_data_loss(g->raft);
}

static bool
is_foreign(const struct raft *r)
{
	return (!r->started && r->log.last.index > 0 && !r->self->member && r->self->removed == 0);
}

static void
open_group(struct groups *gs, const struct frame_group *f)
{
	struct stored_group *stored;
	struct group_open o;
	struct group *g;

	if (group_open_decode(f->data, &o) != 0 || !wire_group_valid(o.name) ||
	    o.traffic_account == 0 ||
	    o.traffic_account > account_table_count(hub_accounts(gs->hub)) ||
	    (stored = find_or_create(gs, &o)) == NULL) {
		log_error("Raft group \"" STR_FMT "\" has an unusable name or account",
		    STR_ARG(o.name));
		return;
	}
	if ((o.options & GROUP_UNPROVEN) != 0 && is_foreign(stored->raft)) {
		(void)report_frame(gs, (struct frame_group){ .verb = GROUP_FOREIGN, .id = f->id });
		return;
	}
	g = stored->user != NULL ? stored->user : group_new(gs, stored, o.account);
	/* A restarted natsd-js reuses read tokens, and would mistake an old answer for a
	 * new one. */
	if (g->id != f->id)
		raft_forget_reads(g->raft);
	release_id(gs, g);
	must(id_table_put(&gs->by_id, f->id, g));
	g->id = f->id;
	if (f->id >> GROUP_ID_LIFE_SHIFT > gs->js_life) {
		gs->js_life = f->id >> GROUP_ID_LIFE_SHIFT;
		gs->reopen_end = gs->host->now + JS_AWAY_MS;
	}
	g->observer = (o.options & GROUP_OBSERVER) != 0;
	g->unconsumed = g->read_term = g->pieces.index = 0;
	g->failed = false;
	memset(&g->reported, 0, sizeof(g->reported));
	doubt_if_shortened(gs, stored, f->index);
	run(gs, g, &o);
	if ((o.options & GROUP_HAS_COPY) != 0)
		raft_note_copy(g->raft, f->term);
	g->delivered = f->index <= g->raft->log.last.index ? f->index : 0;
	/* Send the status before new entries arrive: natsd-js compares its applied index with the
	 * end of the log as it was restored. */
	report_group(gs, g, false);
}

static void
delete_group(struct groups *gs, struct str name)
{
	struct stored_group *stored = raft_store_find(gs->store, name);
	struct group *g;

	if (stored == NULL)
		return;
	if ((g = stored->user) != NULL) {
		raft_stop(g->raft);
		groups_unlisten(gs, g);
		report_forget(gs, g);
		release_id(gs, g);
		TAILQ_REMOVE(&gs->all, g, link);
		group_free(g);
	}
	raft_store_delete(stored);
}

static void
prune(struct groups *gs, const struct frame_group *f)
{
	struct id_table named = { .count = 0 };
	struct stored_group *stored, *next;
	struct rd in = rd_of(f->data.p, f->data.n);

	while (rd_left(&in) > 0 && !in.short_)
		must(id_table_put(&named, raft_key(rd_str16(&in)), gs));
	for (stored = raft_store_first(gs->store); stored != NULL && !in.short_; stored = next) {
		const struct group *g = stored->user;

		next = TAILQ_NEXT(stored, link);
		if ((g != NULL && g->id >= f->index) || id_table_get(&named, stored->key) != NULL)
			continue;
		log_info("Deleting the Raft group %s, which is no longer assigned here",
		    stored->raft->name);
		delete_group(gs, str_of(stored->raft->name));
	}
	id_table_free(&named);
}

static void
propose(struct raft *raft, struct str items, bool unawaited)
{
	struct wire_item item;

	for (struct rd in = rd_of(items.p, items.n); group_item_next(&in, &item.type, &item.data);)
		if (item.type == ITEM_NORMAL && unawaited)
			(void)raft_propose_unawaited(raft, &item);
		else if (item.type == ITEM_NORMAL || item.type == ITEM_SNAPSHOT)
			(void)raft_propose(raft, &item);
}

/* Returns why the membership change was refused, or NULL. */
static const char *
change_members(struct raft *raft, const struct frame_group *f)
{
	uint32_t number = f->index <= GROUP_PEERS_MAX ? (uint32_t)f->index : GROUP_PEERS_MAX;
	struct peer_text id = peer_text(f->index);
	struct wire_members peers;

	read_ids(f->data, &peers);
	switch (f->verb) {
	case GROUP_ADD_PEER:
		return (raft_add(raft, peer_of_text(str_of(id.text))));
	case GROUP_REMOVE_PEER:
		return (raft_remove(raft, f->index));
	case GROUP_EVICT:
		return (raft_evict(raft, &peers, f->index != 0));
	case GROUP_RESCUE:
		return (raft_rescue(raft, number));
	case GROUP_JOINED:
		raft_assign(raft, &peers);
		return (NULL);
	case GROUP_RESIZE:
		raft_resize(raft, number);
		return (NULL);
	default:
		return ("unknown request");
	}
}

static void
command(struct groups *gs, struct group *g, const struct frame_group *f)
{
	const char *refusal;

	switch (f->verb) {
	case GROUP_PROPOSE:
		if (f->term == g->raft->term)
			propose(g->raft, f->data.n > 0 ? f->data : buf_str(&g->items), f->index == 1);
		buf_free(&g->items);
		break;
	case GROUP_STATE_PIECE:
	case GROUP_ITEMS_PIECE:
		if (group_pieces_add(f->verb == GROUP_STATE_PIECE ? &g->state : &g->items, f->index, f->data) != 0)
			fatal("raft: a piece from natsd-js cannot be kept");
		break;
	case GROUP_FORWARD:
		raft_forward(g->raft, f->data);
		break;
	case GROUP_CREDIT:
		g->unconsumed -= f->index < g->unconsumed ? f->index : g->unconsumed;
		raft_touch(g->raft);
		break;
	case GROUP_COMPACT:
		raft_compact(g->raft, f->index, f->data.n > 0 ? f->data : buf_str(&g->state));
		buf_free(&g->state);
		break;
	case GROUP_VACANT:
		raft_note_no_streams(g->raft, f->index);
		break;
	case GROUP_OBSERVE:
		g->observer = f->index != 0;
		groups_apply_mode(gs, g);
		break;
	case GROUP_READ:
		if (f->term == g->raft->term)
			raft_read(g->raft, f->index);
		break;
	case GROUP_STEP_DOWN:
		raft_transfer(g->raft, f->index);
		break;
	default:
		if ((refusal = change_members(g->raft, f)) != NULL)
			log_debug("Raft group %s: %s", g->raft->name, refusal);
		break;
	}
}

void
groups_command(void *groups, const struct frame_group *f)
{
	struct groups *gs = groups;
	struct group *g;

	if (gs->store == NULL)
		return;
	if (f == NULL) {
		report_ready(gs);
		return;
	}
	if (f->life != hub_life(gs->hub) || (f->tail.serial != 0 && f->tail.serial <= gs->serial))
		return;
	if (f->tail.serial != 0)
		gs->serial = f->tail.serial;
	groups_read_clock(gs);
	if (f->verb == GROUP_OPEN)
		open_group(gs, f);
	else if (f->verb == GROUP_DELETE)
		delete_group(gs, f->data);
	else if (f->verb == GROUP_PRUNE)
		prune(gs, f);
	else if ((g = id_table_get(&gs->by_id, f->id)) != NULL)
		command(gs, g, f);
}
