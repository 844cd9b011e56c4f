/*
 * Snapshots.  nats-server sends one as a single append.  Between natsd servers the follower pulls
 * it in windows of chunks: first its size and checksum, then its bytes.
 */
#include "config.h"

#include "common/base/checksum.h"
#include "natsd-raft/core/raft_priv.h"

#define SNAPSHOT_HEAD 20u
#define CHUNK_BYTES ((size_t)64 << 10)
#define WINDOW_BYTES (16 * CHUNK_BYTES)
/* Special offset that marks the first chunk of a snapshot transfer, which holds the snapshot's size
 * and checksum instead of data. */
#define OFFSET_ANNOUNCE UINT64_MAX

struct raft_download {
	uint64_t index, checksum;
	/* The snapshot's bytes received so far; bytes.max is the total size that the leader has
	 * announced. */
	struct buf bytes;
	/* The missing chunks were requested again, and no chunk has been accepted since. */
	bool asked_again;
};

struct raft_snapshot *
snapshot_new(struct wire_point at, struct str members, struct str data)
{
	size_t size = SNAPSHOT_HEAD + members.n + data.n;
	struct raft_snapshot *s = must_have(malloc(sizeof(*s) + size));
	struct wr out;

	*s = (struct raft_snapshot){ .at = at, .references = 1, .size = size };
	out = wr_of(s->bytes, size);
	wr_u64(&out, at.term);
	wr_u64(&out, at.index);
	wr_str32(&out, members);
	wr_bytes(&out, data.p, data.n);
	s->members = bytes_of(s->bytes + SNAPSHOT_HEAD, members.n);
	s->data = bytes_of(s->bytes + SNAPSHOT_HEAD + members.n, data.n);
	return (s);
}

/* Creates a snapshot, or returns NULL if its term, index or member list is invalid.  The index may
 * be only half the maximum, so that the entries after it still get valid indexes. */
static struct raft_snapshot *
new_if_valid(struct wire_point at, struct str members, struct str data)
{
	struct wire_members decoded;

	return (at.term <= WIRE_NUMBER_MAX && at.index <= WIRE_NUMBER_MAX / 2 &&
	    wire_members_decode(members, &decoded) == 0 ? snapshot_new(at, members, data) : NULL);
}

struct raft_snapshot *
snapshot_decode(struct str bytes)
{
	struct rd in = rd_of(bytes.p, bytes.n);
	struct wire_point at;
	struct str members;

	at.term = rd_u64(&in);
	at.index = rd_u64(&in);
	members = rd_str32(&in);
	return (in.short_ ? NULL : new_if_valid(at, members, rd_bytes(&in, rd_left(&in))));
}

void
snapshot_release(struct raft_snapshot *s)
{
	if (s != NULL && --s->references == 0)
		free(s);
}

void
snapshot_drop(struct raft *g)
{
	if (g->snapshot != NULL) {
		g->host->snapshot_bytes -= g->snapshot->size;
		g->host->file_bytes -= on_disk(g, g->snapshot->size);
	}
	snapshot_release(g->snapshot);
	g->snapshot = NULL;
}

/* Makes `s` the group's snapshot.  If the log contains the snapshot's last entry, later entries are
 * kept, since they may have been acknowledged. */
void
snapshot_adopt(struct raft *g, struct raft_snapshot *s)
{
	bool continues = g->snapshot != NULL && entries_have(g, s->at);

	snapshot_drop(g);
	g->snapshot = s;
	g->host->snapshot_bytes += s->size;
	g->host->file_bytes += on_disk(g, s->size);
	if (continues) {
		entries_trim(g);
	} else {
		entries_reset(g, s->at);
		members_rebuild(g);
	}
	g->commit = MAX(g->commit, s->at.index);
}

void
snapshot_install(struct raft *g, struct raft_snapshot *s)
{
	if (s->at.index <= g->snapshot->at.index ||
	    (s->at.index <= g->commit && !entries_have(g, s->at))) {
		snapshot_release(s);
		return;
	}
	s->position = host_write(g, RAFT_RECORD_SNAPSHOT, bytes_of(s->bytes, s->size));
	snapshot_adopt(g, s);
}

/* Handles a snapshot from the leader.  If our log already has the snapshot's last entry, only the
 * commit index advances: installing the snapshot, which has no messages, would discard entries
 * whose messages may still be needed.  That case arises in a new term, when we have reported our
 * commit index rather than the end of our log. */
void
snapshot_catch_up(struct raft *g, struct raft_snapshot *s)
{
	if (!entries_have(g, s->at)) {
		compaction_install_from_leader(g, s);
		return;
	}
	g->commit = MAX(g->commit, s->at.index);
	snapshot_release(s);
}

/* ---- in one message ---- */

void
snapshot_send(struct raft *g, struct str inbox)
{
	const struct raft_snapshot *s = g->snapshot;
	struct wr out = host_scratch(g->host, s->size + WIRE_APPEND_HEAD);

	wire_append_head(&out, &(struct wire_append){ .leader = g->host->id, .term = g->term,
	    .commit = s->at.index, .previous = s->at, .count = 2 });
	wire_item_encode(&out, &(struct wire_item){ ITEM_SNAPSHOT, s->data });
	wire_item_encode(&out, &(struct wire_item){ ITEM_MEMBERS, s->members });
	wr_u8(&out, 0);
	host_send(g, inbox, STR_NONE, bytes_of(out.start, wr_len(&out)));
}

bool
snapshot_receive(const struct wire_append *a, struct raft_snapshot **s)
{
	struct rd in = rd_of(a->items.p, a->items.n);
	struct wire_item data, members;

	*s = NULL;
	if (a->count != 2 || !group_item_next(&in, &data.type, &data.data) || data.type != ITEM_SNAPSHOT ||
	    !group_item_next(&in, &members.type, &members.data) || members.type != ITEM_MEMBERS)
		return (false);
	*s = new_if_valid(a->previous, members.data, data.data);
	return (true);
}

/* ---- in chunks: the leader ---- */

static void
send_chunk(struct raft *g, const struct raft_peer *p, uint64_t offset, struct str data)
{
	remote_signal(g, p, (struct wire_signal){ .type = SIGNAL_CHUNK,
	    .index = p->feed->snapshot->at.index, .value = offset, .data = data });
}

static void
send_window(struct raft *g, struct raft_peer *p, size_t offset)
{
	const struct raft_snapshot *s = p->feed->snapshot;
	size_t end = MIN(s->size, offset - offset % WINDOW_BYTES + WINDOW_BYTES);

	p->heard = p->feed->active = g->host->now;
	for (; offset < end; offset += CHUNK_BYTES)
		send_chunk(g, p, offset,
		    bytes_of(s->bytes + offset, MIN(CHUNK_BYTES, end - offset)));
}

void
snapshot_upload(struct raft *g, struct raft_peer *p)
{
	struct raft_snapshot *s = g->snapshot;
	uint8_t bytes[2 * sizeof(uint64_t)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	s->references++;
	p->feed->snapshot = s;
	wr_u64(&out, s->size);
	wr_u64(&out, XXH3_64bits(s->bytes, s->size));
	send_chunk(g, p, OFFSET_ANNOUNCE, bytes_of(bytes, sizeof(bytes)));
	send_window(g, p, 0);
}

void
snapshot_chunks_asked(struct raft *g, struct raft_peer *p, const struct wire_signal *ask)
{
	struct raft_feed *f = p->feed;

	if (f == NULL || f->snapshot == NULL || f->snapshot->at.index != ask->index)
		return;
	if (ask->value < f->snapshot->size) {
		send_window(g, p, (size_t)ask->value);
		return;
	}
	snapshot_release(f->snapshot);
	f->snapshot = NULL;
	feed_continue(g, p);
}

/* ---- in chunks: the follower ---- */

void
snapshot_end_download(struct raft *g)
{
	if (g->catchup.download != NULL)
		buf_free(&g->catchup.download->bytes);
	free(g->catchup.download);
	g->catchup.download = NULL;
}

static void
ask_chunks(struct raft *g, const struct raft_peer *leader)
{
	const struct raft_download *d = g->catchup.download;

	g->catchup.progress_at = g->host->now;
	remote_signal(g, leader, (struct wire_signal){ .type = SIGNAL_CHUNK_ASK, .index = d->index,
	    .value = d->bytes.len });
}

bool
snapshot_ask_again(struct raft *g, struct raft_peer *leader)
{
	if (g->catchup.download == NULL || g->catchup.download->asked_again)
		return (false);
	g->catchup.download->asked_again = true;
	ask_chunks(g, leader);
	return (true);
}

static void
begin_download(struct raft *g, const struct wire_signal *chunk)
{
	struct rd in = rd_of(chunk->data.p, chunk->data.n);
	uint64_t size = rd_u64(&in), checksum = rd_u64(&in);

	if (in.short_ || size < SNAPSHOT_HEAD || size > RAFT_SNAPSHOT_MAX || g->catchup.token == 0)
		return;
	snapshot_end_download(g);
	g->catchup.download = must_alloc(sizeof(*g->catchup.download));
	*g->catchup.download = (struct raft_download){ .index = chunk->index, .checksum = checksum,
		.bytes = BUF_INIT((size_t)size) };
}

/* Verifies and installs a snapshot whose last chunk has arrived from the leader.  An invalid one is
 * just dropped; the catch-up then stalls, and is requested anew. */
static void
finish_download(struct raft *g, const struct raft_peer *leader)
{
	const struct raft_download *d = g->catchup.download;
	struct raft_snapshot *s;

	if (XXH3_64bits(d->bytes.data, d->bytes.len) == d->checksum &&
	    (s = snapshot_decode(buf_str(&d->bytes))) != NULL) {
		snapshot_catch_up(g, s);
		ask_chunks(g, leader);
	}
	snapshot_end_download(g);
}

void
snapshot_receive_chunk(struct raft *g, struct raft_peer *leader, const struct wire_signal *chunk)
{
	struct raft_download *d = g->catchup.download;

	if (chunk->value == OFFSET_ANNOUNCE) {
		begin_download(g, chunk);
		return;
	}
	if (d == NULL || d->index != chunk->index || chunk->value < d->bytes.len)
		return;
	if (chunk->value > d->bytes.len || buf_add_str(&d->bytes, chunk->data) != 0) {
		(void)snapshot_ask_again(g, leader);
		return;
	}
	d->asked_again = false;
	g->catchup.progress_at = g->host->now;
	if (d->bytes.len == d->bytes.max)
		finish_download(g, leader);
	else if (d->bytes.len % WINDOW_BYTES == 0)
		ask_chunks(g, leader);
}
