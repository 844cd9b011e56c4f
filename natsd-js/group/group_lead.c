/*
 * The leader's proposals, and the output that must not leave before they are committed.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/group/group.h"

#define FRAME_BYTES   ((size_t)256 << 10) /* of proposals that are sent before the end of the turn */
#define RELEASED_LEAST 64u /* messages, even if applying has spent the slice ... */
#define RELEASED_BYTES ((size_t)256 << 10) /* ... unless they are larger than this together */

/*
 * Proposals and held output are in flight.  With their copies in rings, queues and the log they take about ten times
 * their size, so all groups share a small part of a container's memory.
 */
#define IN_FLIGHT_MAX	((size_t)8 << 20)  /* for one group */
#define IN_FLIGHT_LEAST ((size_t)64 << 10) /* for one group, once the shared part is taken */
#define IN_FLIGHT_PARTS 128u

/* ---- bytes in flight ---- */

static size_t
in_flight(const struct group *g)
{
	return (fifo_size(&g->pending) + fifo_size(&g->held));
}

static struct wr
push_counted(struct group *g, struct fifo *f, size_t bytes)
{
	g->js->groups->in_flight += bytes;
	return (fifo_push(f, bytes));
}

static void
drop_counted(struct group *g, struct fifo *f, const struct rd *in)
{
	g->js->groups->in_flight -= fifo_size(f) - rd_left(in);
	fifo_drop_to(f, in);
	js_signal(g->js, WAIT_PEER);
}

/* ---- proposals ---- */

/* Proposals stay in the commit of their requests.  Only a snapshot is large enough to wait for room. */
static bool
send_pieces(struct group *g, const char *end, size_t most)
{
	while (g->unsent > 0) {
		struct str piece = { end - g->unsent, g->unsent < most ? g->unsent : most };

		if (g->pieces_sent > 0 && g->unsent > FRAME_MESSAGE_MAX && !lane_has_room(js_memory_lane(g->js), 0)) {
			group_resume(g, WAIT_ROOM);
			return (false);
		}
		STEPS_UNIT(group_command(g, GROUP_ITEMS_PIECE, g->pieces_sent, piece));
		g->pieces_sent += piece.n;
		g->unsent -= piece.n;
	}
	return (true);
}

void
group_send_unsent(struct group *g)
{
	size_t most = group_piece_bytes(g->js->options->ring_bytes);
	const char *end;

	if (g->unsent == 0)
		return;
	end = (const char *)g->pending.bytes.data + g->pending.bytes.len;
	if (g->sending && (g->unsent > most || g->pieces_sent > 0)) {
		if (!send_pieces(g, end, most))
			return;
		group_command(g, GROUP_PROPOSE, 0, STR_NONE);
	} else if (g->sending) {
		group_command(g, GROUP_PROPOSE, g->awaited == 0, (struct str){ end - g->unsent, g->unsent });
	}
	g->unsent = g->pieces_sent = g->awaited = 0;
}

static enum result
flush(struct dirty *d)
{
	group_send_unsent(OWNER_OF(d, struct group, dirty));
	return (RESULT_OK);
}

struct wr
group_propose(struct group *g, enum group_item_type type, size_t bytes)
{
	struct wr out;

	if (g->unsent >= FRAME_BYTES)
		group_send_unsent(g);
	out = push_counted(g, &g->pending, GROUP_ITEM_HEAD + bytes);
	group_item_head(&out, type, bytes);
	g->proposed++;
	g->awaited++;
	g->unsent += GROUP_ITEM_HEAD + bytes;
	g->dirty.flush = flush;
	lane_dirty(js_memory_lane(g->js), &g->dirty, bytes);
	return (out);
}

void
group_propose_bytes(struct group *g, enum group_item_type type, struct str bytes)
{
	struct wr out = group_propose(g, type, bytes.n);

	wr_bytes(&out, bytes.p, bytes.n);
}

/* A group without room has bytes of its own in flight, so it never waits for another group. */
static size_t
room(const struct group *g, enum admission kind)
{
	uint64_t shared = options_budget(g->js->options, UINT64_MAX, IN_FLIGHT_PARTS);

	if (kind != ADMIT_BULK)
		return (IN_FLIGHT_MAX + (size_t)MIN(shared, IN_FLIGHT_MAX));
	return (g->js->groups->in_flight >= shared ? IN_FLIGHT_LEAST : IN_FLIGHT_MAX);
}

/* The bytes that all groups may have in flight to a server; 0 if it is down. */
static uint64_t
flight_limit(const struct groups *all, uint64_t server)
{
	struct rd in = rd_of(all->flight_limits.data, all->flight_limits.len);

	while (rd_left(&in) >= 8 + 8) {
		uint64_t id = rd_u64(&in), limit = rd_u64(&in);

		if (id == server)
			return (limit);
	}
	return (UINT64_MAX);
}

/*
 * Whether more proposals might not fit on this server's disk, or on those of a majority.  Such
 * proposals could no longer be refused, only dropped by an election.  A follower that the majority
 * does not need slows nothing.
 */
static bool
may_overrun_disks(const struct group *g)
{
	const struct groups *all = g->js->groups;
	unsigned limited = 0, available = 1;

	if (all->flight_limits.len == 0 || fifo_size(&g->pending) < IN_FLIGHT_LEAST || (g->opening.options & GROUP_VOLATILE) != 0)
		return (false);
	for (unsigned i = 0; i < g->peer_count; i++) {
		const struct group_peer *p = &g->peers[i];
		uint64_t limit = flight_limit(all, p->id);

		if (p->id == all->self || (p->state & PEER_MEMBER) == 0 || limit == 0)
			continue;
		if (all->in_flight >= limit)
			limited++;
		else if ((p->state & PEER_LIVE) != 0)
			available++;
	}
	return (all->in_flight >= flight_limit(all, all->self) || (limited > 0 && available < g->status.quorum));
}

enum result
group_admit(const struct group *g, enum admission kind)
{
	if (kind == ADMIT_MESSAGE && (g->status.state & (GROUP_CONGESTED | GROUP_REFUSES)) != 0)
		return ((g->status.state & GROUP_REFUSES) != 0 ? RESULT_FULL : WAIT_PEER);
	if (in_flight(g) >= room(g, kind) || fifo_size(&g->pending) >= 2 * g->js->groups->log_budget || hub_restarting(g->js->hub))
		return (WAIT_PEER);
	return (kind == ADMIT_BULK && may_overrun_disks(g) ? WAIT_PEER : RESULT_OK);
}

/* Other members may put items between the leader's own.  A snapshot takes many slices, and is compared once. */
bool
group_is_next_own(struct group *g, const struct log_item *item)
{
	struct log_item next;
	struct rd in;

	if (fifo_size(&g->pending) <= g->unsent)
		return (false);
	in = fifo_peek(&g->pending);
	if (!g->next_is_own)
		g->next_is_own = group_item_next(&in, &next.type, &next.bytes) && next.type == item->type &&
		    str_eq(next.bytes, item->bytes);
	return (g->next_is_own);
}

void
group_confirm_own(struct group *g)
{
	struct rd in = fifo_peek(&g->pending);

	(void)rd_str32(&in);
	drop_counted(g, &g->pending, &in);
	g->confirmed++;
}

/* The whole log is applied, so what is still pending never reached it. */
void
group_resume_sending(struct group *g)
{
	g->sending = true;
	g->unsent = fifo_size(&g->pending);
	g->pieces_sent = 0;
	STEPS_UNIT(group_send_unsent(g));
	if (g->reads_confirmed < g->reads_asked)
		group_command(g, GROUP_READ, g->reads_asked, STR_NONE);
}

void
group_drop_proposals(struct group *g)
{
	lane_clean(js_memory_lane(g->js), &g->dirty);
	g->js->groups->in_flight -= in_flight(g);
	fifo_free(&g->pending);
	fifo_free(&g->held);
	g->leading = g->sending = g->next_is_own = false;
	g->unsent = g->pieces_sent = 0;
	g->confirmed = g->proposed;
	g->reads_confirmed = g->reads_asked;
}

/* ---- output ---- */

void
group_confirm_read(struct group *g)
{
	group_command(g, GROUP_READ, ++g->reads_asked, STR_NONE);
}

void
group_publish(struct gate *gate, struct frame_pub *pub)
{
	struct group *g = OWNER_OF(gate, struct group, gate);
	size_t bytes = frame_pub_size(pub);
	struct wr out;

	if (bytes > frame_max(FRAME_PUB) || (group_is_drained(g) && fifo_size(&g->held) == 0 &&
	    g->reads_confirmed >= g->reads_asked)) {
		lane_publish(js_memory_lane(g->js), pub);
		return;
	}
	out = push_counted(g, &g->held, 8 + 8 + 4 + bytes);
	wr_u64(&out, g->proposed);
	wr_u64(&out, g->reads_asked);
	wr_u32(&out, (uint32_t)bytes);
	frame_pub_encode(&out, pub);
}

enum result
group_release_output(struct group *g)
{
	struct lane *lane = js_memory_lane(g->js);
	size_t released = 0;
	enum result result;

	for (unsigned n = 0; fifo_size(&g->held) > 0; n++) {
		struct rd in = fifo_peek(&g->held), frame;
		struct frame_pub pub;
		struct str bytes;

		if (rd_u64(&in) > g->confirmed || rd_u64(&in) > g->reads_confirmed)
			break;
		result = n < RELEASED_LEAST && released < RELEASED_BYTES ? lane_room(lane, 0) : lane_may_go_on(lane);
		if (result != RESULT_OK)
			return (result);
		bytes = rd_str32(&in);
		released += bytes.n;
		frame = rd_of(bytes.p, bytes.n);
		if (frame_pub_decode(&frame, &pub) == 0)
			lane_publish(lane, &pub);
		drop_counted(g, &g->held, &in);
	}
	return (RESULT_OK);
}
