/*
 * The Raft core of server n1 in a group with n2 and n3.  The input is a row of | step u8 | str16 |:
 * stored records, and then messages, which get the tokens that the core expects, and local events.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-raft/core/raft.h"
#include "tests/fuzz/fuzz.h"

enum { STEP_WAIT = CHANNEL_SIGNAL + 1, STEP_SYNC, STEP_COMPACT, STEP_READ, STEP_RECORD };
enum { STEP_MASK = 15, REPLY_FOREIGN = 16, REPLY_NATIVE = 32 };

static void
on_send(void *ctx, const struct raft_message *m)
{
	(void)ctx;
	if (!str_starts(m->subject, STR("$NRG.")) ||
	    memchr(m->subject.p, ' ', m->subject.n) != NULL)
		abort();
}

static uint64_t
on_write(void *position, struct raft *g, uint16_t type, struct str record)
{
	struct wire_append a;

	(void)g;
	if (type == RAFT_RECORD_ENTRY && wire_append_decode(record, &a) != 0)
		abort();
	return (++*(uint64_t *)position);
}

static void
on_changed(void *ctx, struct raft *g)
{
	(void)ctx;
	if (g->log.base.index > g->snapshot->at.index || g->snapshot->at.index > g->commit ||
	    g->commit > g->log.last.index)
		abort();
}

static void
on_read(void *ctx, struct raft *g, uint64_t token, uint64_t index)
{
	(void)ctx;
	(void)token;
	if (index > g->commit)
		abort();
}

static uint64_t
expected_token(const struct raft *g, enum wire_channel channel)
{
	if (channel == CHANNEL_PRE_VOTE)
		return (g->election.token);
	return (channel == CHANNEL_ACK ? g->lead.round : g->catchup.token);
}

static void
receive(struct raft *g, unsigned step, struct str payload)
{
	enum wire_channel channel = (enum wire_channel)(step & STEP_MASK);
	struct wire_subject to = { channel, STR("G"), g->host->id, expected_token(g, channel) };
	char subject[WIRE_SUBJECT_MAX], reply[WIRE_SUBJECT_MAX];
	struct raft_message m = {.subject = wire_subject_encode(subject, &to), .payload = payload};

	to.channel = (enum wire_channel)(CHANNEL_ACK + (step >> 6));
	if ((step & REPLY_NATIVE) != 0)
		m.reply = wire_subject_encode(reply, &to);
	else if ((step & REPLY_FOREIGN) != 0)
		m.reply = STR("$NRG.CP.abcdefgh");
	raft_receive(g->host, &m);
	(void)wire_subject_decode(payload, &to);
}

static void
run_step(struct raft *g, unsigned step, struct str bytes)
{
	unsigned kind = step & STEP_MASK, argument = step >> 4;

	if (!g->started && kind == STEP_RECORD) {
		(void)raft_restore(g, (uint16_t)argument, bytes);
		return;
	}
	if (!g->started)
		raft_start(g, (struct raft_mode){ .open = argument % 2 == 1 });
	if (kind <= CHANNEL_SIGNAL)
		receive(g, step, bytes);
	else if (kind == STEP_WAIT)
		g->host->now += (int64_t)1 << argument;
	else if (kind == STEP_SYNC)
		raft_synced(g->host, g->written);
	else if (kind == STEP_COMPACT)
		raft_compact(g, g->commit, bytes);
	else if (kind == STEP_READ)
		raft_read(g, 1);
	else
		raft_transfer(g, peer_of_text(bytes));
	(void)raft_flush(g->host);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct raft_env env = { on_send, on_write, on_changed, on_read, NULL, NULL };
	uint64_t position = 0;
	struct raft_host *host = raft_host_new(&env, &position, STR("n1"), 1, 1);
	struct wire_members members = { .size = 3, .count = 3,
		.ids = { host->id, peer_of_text(STR("44jzkV9D")), peer_of_text(STR("BXScrY9i")) } };
	struct raft *g = raft_new(host, STR("G"), NULL);

	raft_create(g, &members, false);
	for (struct rd in = rd_of(data, size);;) {
		unsigned step = rd_u8(&in);
		struct str bytes = rd_str16(&in);

		if (in.short_)
			break;
		run_step(g, step, bytes);
	}
	raft_save(g);
	raft_stop(g);
	raft_free(g);
	raft_host_free(host);
	return (0);
}
