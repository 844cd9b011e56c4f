/*
 * Appends entries to a lane's outbox, sends them after their commit, and recovers them after a
 * crash.  Most entries are encoded frames, whose entry type is the frame's type.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/must.h"
#include "common/message/group_frame.h"
#include "natsd-js/core/lane.h"

enum { ENTRY_FINISHED = 0x8000, ENTRY_CONDITION, ENTRY_MEMO, ENTRY_PROGRESS };

/* An outbox entry that only earlier releases write.  For a large publish they queued both a success
 * and a failure reply, each preceded by this entry; `written` marks the success reply. */
struct condition {
	uint64_t uid, first, last;
	bool written;
};

struct progress {
	struct hub_place place;
	uint64_t verdict;
};

/* Some replies are sent before their store changes are committed.  A copy of those changes is then
 * put into the outbox for crash recovery, as an ENTRY_MEMO that starts with this tag.  Any other
 * ENTRY_MEMO starts with its expiry time, so an earlier release takes the tagged entry for expired,
 * and ignores it. */
#define COPY_TAG STR("\0\0\0\0\0\0\0\0")

#define HELD_KEPT_BYTES ((size_t)1 << 20)
/* Outbox space that messages leave free, for entries that must not be dropped. */
#define RESERVE_BYTES ((size_t)32 << 20)

/* ---- appending ---- */

struct held_head { /* precedes the body of each entry in lane.held */
	uint32_t bytes;
	uint16_t type;
};

static void *
reserve(struct lane *l, uint16_t type, size_t bytes)
{
	struct held_head head = { (uint32_t)bytes, type };
	char *at;

	l->entries++;
	l->promises |= type != ENTRY_FINISHED;
	steps_take_bytes(bytes);
	if (!l->forked && !l->bypass.active)
		return (outbox_append(&l->first->outbox, type, bytes));
	at = must_have(buf_room(&l->held, sizeof(head) + bytes));
	l->held.len += sizeof(head) + bytes;
	memcpy(at, &head, sizeof(head));
	return (at + sizeof(head));
}

static struct wr
append(struct lane *l, uint16_t type, size_t bytes)
{
	return (wr_of(reserve(l, type, bytes), bytes));
}

static uint64_t
next_serial(const struct lane *l)
{
	return ((uint64_t)l->index << FRAME_LANE_SHIFT | (l->first->outbox.end + 1));
}

static bool
message_fits(struct lane *l, size_t bytes)
{
	if (bytes <= frame_max(FRAME_PUB) &&
	    (l->forked || bytes + MIN(RESERVE_BYTES, l->first->outbox.half_bytes / 4) <= outbox_room(&l->first->outbox)))
		return (true);
	log_warn("JetStream dropped an outgoing message of %zu bytes: too large", bytes);
	return (false);
}

void
lane_publish(struct lane *l, struct frame_pub *pub)
{
	struct wr out;
	size_t bytes;

	pub->tail.serial = next_serial(l);
	bytes = frame_pub_size(pub);
	if (!message_fits(l, bytes))
		return;
	out = append(l, FRAME_PUB, bytes);
	frame_pub_encode(&out, pub);
}

void
lane_deliver(struct lane *l, struct frame_pub *pub)
{
	bool promises = l->promises;

	lane_publish(l, pub);
	l->promises = promises;
}

void
lane_tell_raft(struct lane *l, struct frame_group *f)
{
	struct wr out;
	size_t bytes;

	f->tail.serial = next_serial(l);
	bytes = frame_group_size(f);
	if (bytes > frame_max(FRAME_GROUP) || bytes > outbox_room(&l->first->outbox))
		/* Dropping the frame would let Raft commit a log with a gap. */
		fatal("JetStream cannot pass %zu bytes to natsd-raft", bytes);
	out = append(l, FRAME_GROUP, bytes);
	frame_group_encode(&out, f);
}

void
lane_subscribe(struct lane *l, const struct frame_sub *sub)
{
	struct wr out = append(l, FRAME_SUB, frame_sub_size(sub));

	frame_sub_encode(&out, sub);
}

void
lane_unsubscribe(struct lane *l, const struct frame_unsub *unsub)
{
	struct wr out = append(l, FRAME_UNSUB, frame_unsub_size(unsub));

	frame_unsub_encode(&out, unsub);
}

void
lane_finish(struct lane *l, const struct hub_place *place)
{
	memcpy(reserve(l, ENTRY_FINISHED, sizeof(*place)), place, sizeof(*place));
}

void
lane_progress(struct lane *l, const struct hub_place *place, uint64_t number)
{
	struct progress p = { *place, verdict_make(VERDICT_STORED, number) };

	memcpy(reserve(l, ENTRY_PROGRESS, sizeof(p)), &p, sizeof(p));
}

void
lane_memo(struct lane *l, struct str memo)
{
	memcpy(reserve(l, ENTRY_MEMO, memo.n), memo.p, memo.n);
}

void
lane_memo_copy(struct lane *l, struct str copy)
{
	struct wr out = append(l, ENTRY_MEMO, COPY_TAG.n + copy.n);

	wr_bytes(&out, COPY_TAG.p, COPY_TAG.n);
	wr_bytes(&out, copy.p, copy.n);
}

static void
append_held(struct lane *l, uint8_t *held, size_t bytes)
{
	struct held_head head;

	for (size_t at = 0; at < bytes; at += sizeof(head) + head.bytes) {
		uint8_t *body = held + at + sizeof(head);

		memcpy(&head, held + at, sizeof(head));
		if (head.type == FRAME_PUB) {
			if (!message_fits(l, head.bytes))
				continue;
			frame_pub_renumber(body, head.bytes, next_serial(l));
		}
		memcpy(outbox_append(&l->first->outbox, head.type, head.bytes), body, head.bytes);
	}
}

void
lane_pass_held(struct lane *l, size_t from, struct lane *to)
{
	if (l->held.len > from && to->forked)
		must(buf_add(&to->held, l->held.data + from, l->held.len - from));
	else if (l->held.len > from)
		append_held(to, l->held.data + from, l->held.len - from);
	l->held.len = from;
	if (from == 0 && l->held.size > HELD_KEPT_BYTES)
		buf_free(&l->held);
}

void
lane_release_held(struct lane *l)
{
	lane_pass_held(l, 0, l);
}

/* ---- sending ---- */

static void
keep_progress(struct lane *l, const struct progress *p)
{
	hub_keep_verdict(l->hub, &p->place, p->verdict);
}

void
lane_recover_output(struct lane *l)
{
	struct outbox_entry entry;

	l->send_at = l->outbox.released;
	l->recovered_end = l->outbox.end;
	for (uint64_t at = l->send_at; at < l->recovered_end;) {
		at = outbox_read(&l->outbox, at, &entry);
		if (entry.type == ENTRY_FINISHED)
			hub_finished_before(l->hub, (const void *)entry.body.p);
		else if (entry.type == ENTRY_PROGRESS)
			keep_progress(l, (const void *)entry.body.p);
	}
}

/* If the outbox entry holds a copy of uncommitted store changes, made for crash recovery, returns
 * that copy; otherwise an empty string. */
static struct str
copy_in(const struct outbox_entry *entry)
{
	if (entry->type != ENTRY_MEMO || !str_starts(entry->body, COPY_TAG))
		return (STR_NONE);
	return ((struct str){ entry->body.p + COPY_TAG.n, entry->body.n - COPY_TAG.n });
}

uint64_t
lane_read_unsent_copies(struct lane *l, memo_reader *read, void *arg)
{
	struct outbox_entry entry;
	uint64_t end = 0;

	for (uint64_t at = l->send_at; at < l->recovered_end;) {
		at = outbox_read(&l->outbox, at, &entry);
		if (copy_in(&entry).n > 0) {
			read(arg, copy_in(&entry));
			end = at;
		}
	}
	return (end);
}

void
lane_use_memos(struct lane *l, struct memos *memos, memo_reader *read, void *arg)
{
	struct outbox_entry entry;

	l->memos = memos;
	for (uint64_t at = l->send_at; at < l->recovered_end;) {
		at = outbox_read(&l->outbox, at, &entry);
		if (entry.type == ENTRY_MEMO && copy_in(&entry).n == 0)
			read(arg, entry.body);
	}
}

/* Whether to send a conditional reply that an earlier release of natsd-js left in the outbox.  For
 * a large publish, that release queued both a success and a failure reply; `c` says which this is.
 * The failure reply is never sent.  The success reply is sent unless the journal showed a failed
 * write at startup, which may have been this message's. */
static bool
holds(const struct lane *l, const struct condition *c)
{
	return (c->written && !store_replayed_refusal(l->store));
}

/* Sends or applies the next outbox entry.  Without a front, output is dropped: its clients are
 * gone.  false: the ring is full. */
static bool
send_entry(struct lane *l)
{
	struct outbox_entry entry;
	uint64_t next = outbox_read(&l->outbox, l->send_at, &entry);
	struct hub_link *link;
	bool wanted = true;

	while (entry.type == ENTRY_CONDITION && next < l->outbox.committed) {
		wanted = holds(l, (const void *)entry.body.p);
		next = outbox_read(&l->outbox, next, &entry);
	}
	/* Drop a SUB or UNSUB that an earlier natsd-js process queued.  This process has sent its
	 * own subscriptions to the front, and would never remove one that it does not know of. */
	if ((entry.type == FRAME_SUB || entry.type == FRAME_UNSUB) && l->send_at < l->recovered_end)
		wanted = false;
	if (entry.type == ENTRY_FINISHED) {
		if (l->send_at >= l->recovered_end)
			hub_finish(l->hub, (const void *)entry.body.p);
	} else if (entry.type == ENTRY_PROGRESS) {
		if (l->send_at >= l->recovered_end)
			keep_progress(l, (const void *)entry.body.p);
	} else if (entry.type == ENTRY_MEMO) {
		if (copy_in(&entry).n > 0 && l->copies.disk != NULL)
			memos_add(&l->copies, copy_in(&entry));
		else if (l->memos != NULL)
			memos_add(l->memos, entry.body);
	} else if (entry.type != ENTRY_CONDITION && wanted &&
	    (link = entry.type == FRAME_GROUP ? hub_sibling(l->hub) : hub_front(l->hub, 0)) != NULL) {
		if (hub_is_held(link))
			return (false);
		if (hub_send(link, entry.type, entry.body) != 0)
			log_warn("JetStream dropped an outgoing message of %zu bytes: "
				 "natsd.ring_bytes is too small", entry.body.n);
	}
	l->send_at = next;
	return (true);
}

void
lane_send(struct lane *l)
{
	if (lane_awaits_bypass_output(l))
		return;
	while (l->outbox.released < l->outbox.committed) {
		while (l->send_at < l->outbox.committed && send_entry(l))
			;
		if (!hub_flush(l->hub))
			return; /* the ring is full; the front wakes us when it has made room */
		KILL_POINT("js: sent");
		outbox_release(&l->outbox, l->send_at);
		l->events |= WAIT_ROOM;
	}
	l->sent = l->durable;
	l->part_sent = l->part_safe;
}
