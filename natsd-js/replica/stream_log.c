/*
 * Turns a replicated stream's changes into Raft proposals, on its leader.
 *
 * A publish is checked against the stream as applied so far.  If proposals in flight could change
 * the outcome of its checks, it waits until they are applied.  All other publishes are pipelined.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/keyed_hash.h"
#include "common/subject/subject.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/publish.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

/* Most bytes by which a stored message may be larger than its Raft proposal. */
#define STORED_OVERHEAD 16u
/* A longer gap in the sequences is logged as one range, not as an item per sequence, even if
 * js_raft_delete_range is off. */
#define SINGLE_SKIPS_MAX 100000u

enum { KEY_SUBJECT, KEY_ID };

static uint64_t
last_seq(const struct js_stream *s)
{
	if (group_is_drained(&s->replica->group))
		return (stream_last_seq(s->stored));
	return (s->replica->log.last_proposed);
}

/* ---- what is in flight ---- */

/* The number of the last proposal whose effect is in the store.  The messages of an atomic batch
 * are committed one by one, but stored only when the last one is. */
static uint64_t
last_stored(const struct replica *r)
{
	const struct group *g = &r->group;

	return (group_is_drained(g) ? g->confirmed : g->confirmed - MIN(g->confirmed, r->log.batch.count));
}

static uint64_t
key_of(unsigned kind, struct str text)
{
	return (keyed_hash(text) + kind);
}

/* Whether the subjects and ids of unapplied proposals are recorded in log.touched.  That normally
 * begins with the first lookup.  A stream with subject delete markers always records them: its
 * expiry looks up subjects while its own proposal is still pending, and an unrecorded proposal
 * counts as touching every subject. */
static bool
is_tracking(const struct replica *r)
{
	return (r->log.tracking || r->stream->config->subject_delete_marker_ttl > 0);
}

/* Notes that the latest proposal concerns this subject or message id, so that the check of a later
 * publish can tell whether such a message is proposed but not stored yet. */
static void
touch(struct replica *r, unsigned kind, struct str text)
{
	uint64_t key;
	struct wr out;

	if (!is_tracking(r) || text.n == 0)
		return;
	key = key_of(kind, text);
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	must(id_table_put(&r->log.touched, key, (void *)(uintptr_t)(r->group.proposed * 2 + 1)));
	out = fifo_push(&r->log.touches, 8 + 8);
	wr_u64(&out, r->group.proposed);
	wr_u64(&out, key);
}

void
stream_log_forget_applied(struct replica *r)
{
	while (fifo_size(&r->log.touches) > 0) {
		struct rd in = fifo_peek(&r->log.touches);
		uint64_t number = rd_u64(&in), key = rd_u64(&in);

		if (number > last_stored(r))
			break;
		if ((uintptr_t)id_table_get(&r->log.touched, key) == (uintptr_t)(number * 2 + 1))
			id_table_remove(&r->log.touched, key);
		fifo_drop_to(&r->log.touches, &in);
	}
}

/* Whether a proposal that is not applied yet may involve this subject or message id.  Most streams
 * never need to know, so proposals are normally tracked only from the first call on.  The result is
 * true until all untracked ones are applied. */
static bool
is_touched(struct replica *r, unsigned kind, struct str text)
{
	if (!is_tracking(r))
		r->log.barrier = r->group.proposed;
	r->log.tracking = true;
	return (r->log.barrier > last_stored(r) ||
	    id_table_get(&r->log.touched, key_of(kind, text)) != NULL);
}

static bool
touches(struct js_stream *s, struct str subject)
{
	return (s->standby || (stream_is_replicated(s) && (!s->replica->group.leading || s->replica->parks ||
	    is_touched(s->replica, KEY_SUBJECT, subject))));
}

static uint64_t
bytes_in_flight(const struct replica *r)
{
	return (fifo_size(&r->group.pending) + fifo_size(&r->log.batch.items) + (r->group.proposed - last_stored(r)) * STORED_OVERHEAD);
}

/* Whether `m`, together with the proposals that are not stored yet, might exceed an account limit
 * or a limit of a discard-new stream.  If so, whether it fits is known only once those proposals
 * are applied. */
static bool
is_near_limit(const struct js_stream *s, const struct store_message *m)
{
	const struct stream_limits *l = &s->limits;
	uint64_t count = s->replica->group.proposed - last_stored(s->replica) + 1;
	uint64_t bytes = bytes_in_flight(s->replica) + STORED_OVERHEAD;
	struct api_failure why;

	if (js_account_may_store(s->account, s->config, bytes + store_message_bytes(m), &why) != 0)
		return (true);
	return (l->discard_new &&
	    ((l->max_msgs > 0 && stream_messages(s->stored) + count > l->max_msgs) ||
	    (l->max_bytes > 0 &&
	    stream_bytes(s->stored) + 2 * (bytes + store_message_bytes(m)) > l->max_bytes)));
}

static bool
depends_on_flight(struct publish *p)
{
	const struct js_headers *h = p->h;
	struct js_stream *s = p->stream;
	struct str subject = p->proposed.m.subject;

	if (h->batch_commit.p != NULL || h->expected_id.n > 0 || h->expected_subject.n > 0 ||
	    h->scheduler.n > 0 || is_near_limit(s, &p->proposed.m) ||
	    (h->id.n > 0 && is_touched(s->replica, KEY_ID, h->id)))
		return (true);
	if (h->expected_subject_seq.n == 0 && !s->config->allow_msg_counter &&
	    !s->limits.discard_new_per_subject)
		return (false);
	if (s->transform != NULL)
		(void)js_transform(s->transform, &subject, &p->memory);
	return (is_touched(s->replica, KEY_SUBJECT, subject));
}

static bool
defers(struct publish *p)
{
	const struct group *g = &p->stream->replica->group;

	if (!stream_is_replicated(p->stream))
		return (false);
	/* If only the ADMIT_BULK limit on proposals in flight is reached, defer just this publish.
	 * A busy stream may be at that limit all the time, and pausing the whole stream, as below,
	 * would stop its delete markers and backups. */
	if (group_admit(g, ADMIT_MESSAGE) != WAIT_PEER && (group_is_drained(g) || !depends_on_flight(p)))
		return (p->origin != FROM_SERVER && group_admit(g, ADMIT_BULK) != RESULT_OK);
	p->stream->replica->awaits_log = true;
	replica_update_parking(p->stream->replica);
	return (true);
}

/* ---- proposals ---- */

static void
propose_item(struct replica *r, const struct op_message *m)
{
	struct wr out = group_propose(&r->group, ITEM_NORMAL, op_message_size(m));
	const struct asset *a = asset_of(r);

	op_message_encode(&out, m);
	if (a != NULL && a->applied_consumers == 0 && !r->stream->config->allow_direct && !r->stream->config->mirror_direct)
		/* Followers do not need this item urgently, since no client reads from them. */
		r->group.awaited--;
}

/* Proposes to skip the unused sequences below `end`, as a mirror must where its origin has a
 * gap. */
static void
propose_gap(struct replica *r, uint64_t end)
{
	uint64_t first = r->log.last_proposed + 1;
	char item[OP_RANGE_MAX];

	if (first >= end)
		return;
	if (!r->stream->js->options->js_raft_delete_range && end - first <= SINGLE_SKIPS_MAX)
		for (; first < end; first++)
			propose_item(r, &(struct op_message){ .number = first - 1 + r->log.failed });
	else
		group_propose_bytes(&r->group, ITEM_NORMAL,
		    op_range_encode((struct seq_range){ first, end - first }, false, item));
}

static void
propose_message(struct replica *r, const struct proposed_message *pm)
{
	const struct stream_config *c = r->stream->config;
	struct op_message m = { .number = pm->m.seq - 1 + r->log.failed, .time = pm->m.time,
		.subject = pm->sent_subject.n > 0 ? pm->sent_subject : pm->m.subject,
		.reply = c->no_ack ? STR_NONE : pm->reply, .headers = pm->m.headers,
		.payload = pm->m.payload, .flags = c->mirror != NULL ? MESSAGE_MIRRORED : 0,
		.batch = pm->batch, .batch_seq = pm->batch_seq, .batch_ends = pm->batch_ends, .drawn = pm->m.subject,
		.receipt = pm->receipt };

	propose_gap(r, pm->m.seq + (m.subject.n == 0));
	r->log.last_proposed = pm->m.seq;
	if (m.subject.n == 0)
		return;
	if (m.receipt.n > 0)
		m.flags |= MESSAGE_LETTER;
	if (c->retention == RETENTION_INTEREST)
		m.flags |= pm->skipped ? MESSAGE_UNWANTED : MESSAGE_WANTED;
	if (r->stream->transform != NULL && pm->sent_subject.n == 0)
		m.flags |= MESSAGE_VERBATIM;
	else if (r->stream->transform != NULL && transform_is_random(r->stream->transform))
		m.flags |= MESSAGE_DRAWN;
	propose_item(r, &m);
	touch(r, KEY_SUBJECT, pm->m.subject);
	touch(r, KEY_SUBJECT, pm->ends_schedule);
	touch(r, KEY_ID, pm->id);
	if (pm->rollup == ROLLUP_ALL || (pm->rollup == ROLLUP_SUBJECT && subject_has_wildcard(pm->m.subject)))
		r->log.barrier = r->group.proposed;
}

static void
write_purge(struct json_out *j, struct replica *r, const struct proposed_purge *what)
{
	json_ku64(j, "last_seq", r->log.last_proposed);
	json_key(j, "request");
	json_object_begin(j);
	json_ku64_oe(j, "seq", what->below);
	json_kstr_oe(j, "filter", what->filter.text);
	json_ku64_oe(j, "keep", what->keep);
	json_object_end(j);
	if (filter_is_any(what->filter) && what->below > r->log.last_proposed + 1)
		r->log.last_proposed = what->below - 1;
}

static void
propose_removal(struct replica *r, const struct proposal *p)
{
	static const struct frame_msg nobody;
	const struct frame_msg *asked = p->request != NULL ? p->request : &nobody;
	uint8_t op = p->kind == PROPOSE_PURGE ? OP_PURGE : OP_DELETE_MESSAGE;
	struct buf *item = &r->cluster->text;
	struct json_out j;

	item->len = 0;
	must(buf_add(item, &op, 1));
	json_begin(&j, item, 0);
	json_object_begin(&j);
	write_raw(&j, "client", asked->tail.client);
	json_kstr(&j, "stream", r->stream->name);
	if (op == OP_PURGE) {
		write_purge(&j, r, &p->purge.what);
	} else {
		json_ku64(&j, "seq", p->removal.seq);
		json_kbool_oe(&j, "no_erase", !p->removal.erase);
	}
	json_kstr(&j, "subject", asked->subject);
	json_kstr(&j, "reply", asked->reply);
	json_object_end(&j);
	must(json_end(&j) | buf_add_str(item, STR("\n")));
	group_propose_bytes(&r->group, ITEM_NORMAL, buf_str(item));
	if (p->request != NULL)
		r->log.barrier = r->group.proposed;
}

static int
propose_to_group(struct proposal *p, struct api_failure *why)
{
	struct replica *r = p->stream->replica;

	if (!r->group.leading)
		return (api_fail(why, API_CLUSTER_NOT_LEADER, NULL, NULL));
	r->log.last_proposed = last_seq(p->stream);
	if (p->kind == PROPOSE_MESSAGE)
		propose_message(r, p->message);
	else
		propose_removal(r, p);
	return (0);
}

static void
read_for_term(const struct replica *r)
{
	struct js_stream *s = r->stream;
	uint64_t first, last = 0;
	struct err err;

	(void)message_last_used(s);
	while (r->logging == LOGGING_PARTIAL && stream_next_run(s->stored, last + 1, &first, &last, &err) == RESULT_OK)
		;
}

enum result
stream_log_prepare_lead(struct replica *r)
{
	bounded_reads_begin();
	STEPS_UNIT(read_for_term(r));
	return (store_tried(RESULT_OK));
}

/* Called when this replica begins to lead its stream.  If the stream holds data from before it had
 * a Raft log, proposes a snapshot, so that the other members get that data too. */
void
stream_log_lead(struct replica *r)
{
	enum result taken = RESULT_NONE;
	struct buf state = BUF_UNBOUNDED;

	r->log.last_proposed = stream_last_seq(r->stream->stored);
	if (r->logging == LOGGING_PARTIAL)
		STEPS_UNIT(taken = stream_group_ops.snapshot(&r->group, &state));
	if (taken == RESULT_OK)
		group_propose_bytes(&r->group, ITEM_SNAPSHOT, buf_str(&state));
	buf_free(&state);
	task_lead_sweeps(r->stream);
	note_config(r, true);
	retention_review(r->stream);
}

/* ---- the table; a copy without peers has a closed group ---- */

/* Whether this server's list of the stream's consumers may lag behind the meta log, so that other
 * members may serve consumers unknown here. */
static bool
is_behind_meta(const struct replica *r)
{
	return (!consumer_sets_are_known(r) || r->log.consumers_counted_epoch != r->cluster->currency || r->log.consumers_counted_index < r->log.configured);
}

static bool
has_followed_meta(const struct replica *r)
{
	const struct asset *a = asset_of(r);

	return (r->cluster->current && a != NULL && asset_is_settled(a) && r->cluster->js->now >= r->log.update_owed_until);
}

static struct log_status
status(const struct js_stream *s)
{
	const struct replica *r = s->replica;
	const struct group *g = &r->group;
	bool has_room = group_admit(g, ADMIT_RESERVE) == RESULT_OK, fetches = sync_is_fetching(r->log.stage);

	if (!replica_has_log(r))
		return ((struct log_status){ .has_room = true, .leads = true, .owns_entry = true,
		    .expires_alone = r->duty == DUTY_LEAD, .pauses = r->log.parking > 0, .lacks_consumers = r->log.lacks_consumers });
	return ((struct log_status){ g->proposed, last_stored(r), bytes_in_flight(r), g->leader_changed_at,
	    .has_room = has_room, .leads = g->leading,
	    .delays_expiry = g->leading && !has_room && support_plain_host(asset_of(r)) != 0,
	    .lacks_credit = group_admit(g, ADMIT_MESSAGE) == RESULT_FULL,
	    .owns_entry = group_owns_entry(g) && !fetches, .pauses = r->log.parking > 0,
	    .expires_alone = !note_orders_config(r) && group_is_current(g) && !fetches && has_followed_meta(r),
	    .lacks_consumers = r->log.lacks_consumers || (s->config->retention == RETENTION_INTEREST && is_behind_meta(r)) });
}

static void
withdrawals_changed(struct js_stream *s)
{
	replica_changed(s->replica);
}

/* Whether the stream is to keep, or may have kept, messages that no consumer needs. */
static bool
changes_retention(const struct asset *a)
{
	const struct assignment *as = a->applied;

	return (as != NULL && as->unsupported == NULL &&
	    (as->stream_config->retention != RETENTION_INTEREST || as->group.desired.origin.retention.n > 0));
}

/* A leader that logs no configuration is taken for a nats-server, unless all members are known to be natsd. */
static enum follower_state
follower_state(const struct js_stream *s)
{
	const struct replica *r = s->replica;
	const struct asset *a;

	if (r->log.noted_term != 0 || r->group.leading)
		return (FOLLOWER_RELIES_ON_LOG);
	if ((a = asset_of(r)) == NULL)
		return (FOLLOWER_LACKS_CONSUMERS);
	if (!support_may_have_plain_host(a) || changes_retention(a))
		return (FOLLOWER_RELIES_ON_LOG);
	if (!r->cluster->current || a->unsettled_consumers > 0 || sync_is_fetching(r->log.stage) || retention_lacks_consumers(s))
		return (FOLLOWER_LACKS_CONSUMERS);
	return (group_is_current(&r->group) ? FOLLOWER_IS_CURRENT : FOLLOWER_CATCHES_UP);
}

static void
explain_shortage(const struct js_stream *s, struct err *why)
{
	const struct group *g = &s->replica->group;
	struct peers causes = group_peers(g, PEER_LACKS_CREDIT);
	const char *resource = (g->status.state & GROUP_LACKS_MEMORY) != 0 ? "memory" : "disk space";

	if (causes.n == 0)
		(void)err_set(why, "too few copies are complete, and the log that they need has used up its %s", resource);
	else
		(void)err_set(why, "the copy on " STR_FMT " is needed for a majority, and its log has used up its %s",
		    STR_ARG(node_of(s->replica->cluster, causes.id[0])->name), resource);
}

static void
confirm_read(struct js_stream *s)
{
	if (stream_is_replicated(s))
		group_confirm_read(&s->replica->group);
}

static void
confirm_refusal(struct js_stream *s)
{
	if (stream_is_replicated(s) && !node_majority_has_shut_down(&s->replica->group))
		confirm_read(s);
}

static struct stream_description
describe(const struct js_stream *s)
{
	const struct asset *a = asset_of(s->replica);
	const struct assignment *as = a == NULL ? NULL : a->applied;

	return ((struct stream_description){ s->replica->created, a != NULL ? a->applied_consumers : s->listed_consumers.count,
	    as != NULL && as->group.desired.set && as->unsupported == NULL ? as->stream_config : s->config });
}

static void
free_replica(struct js_stream *s)
{
	replica_free(s->replica);
}

const struct stream_log_ops replica_stream_log = {
	.assigned = true,
	.propose = propose_to_group,
	.propose_note = note_propose,
	.status = status,
	.explain_shortage = explain_shortage,
	.confirm_read = confirm_read,
	.confirm_refusal = confirm_refusal,
	.withdrawals_changed = withdrawals_changed,
	.follower_state = follower_state,
	.leader_evicts = copy_audit_leader_evicts,
	.ask_to_evict = copy_audit_ask_to_evict,
	.last_seq = last_seq,
	.touches = touches,
	.defers = defers,
	.describe = describe,
	.write_info = replica_write_cluster,
	.diagnose = replica_diagnose,
	.free = free_replica,
};
