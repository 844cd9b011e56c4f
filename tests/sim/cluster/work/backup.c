/*
 * Backups of streams that are in use.  One is restored in another account, where its messages count as
 * a reading of the original.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "common/base/buf.h"
#include "tests/sim/cluster/work/faults.h"
#include "tests/sim/cluster/work/work.h"

#define BACKUPS_MAX 4u

struct backup {
	struct stream *of;
	const struct request *request; /* its first reply has the configuration and the state */
	int64_t answered_at, ended_at;
	struct buf archive;
};

/* Even restart-js ends a transfer. */
static bool
judge(const struct backup *b, const struct stream *s, const char *what, bool success)
{
	JUDGE_UNLESS(is_troubled(s->history.scope, ALL_SERVERS | META_LEADER, ANY_HARM, b->request->sent_at, now()),
	    RULE_BACKUP, b->of->name, !success,
	    "no fault affects it, but the %s of #%u fails", what, b->request->number);
	return (success);
}

static bool
take_backup(struct client *c, struct backup *b)
{
	const char *subject = text_of("chunks.%s", c->name);
	struct request *rq;
	const struct reply *r;

	client_listen(c, b->of->name, subject, "");
	b->request = rq = api_send(c, b->of, "STREAM.SNAPSHOT",
	    json_of("{'deliver_subject':'%s','chunk_size':%" PRId64 ",'window_size':8192}", subject,
	    dice_scale(&c->dice, 1024, 65536)));
	if (!succeeded(request_next(rq, PROGRESS_NS / 4)))
		return (false);
	b->answered_at = now();
	while ((r = client_receive(c, PATIENCE_NS)) != NULL && r->packet->payload.n > 0) {
		(void)buf_add_str(&b->archive, r->packet->payload);
		fiber_sleep(dice_scale(&c->dice, MS, 50 * MS));
		if (r->packet->reply.n > 0)
			client_tell(c, b->of->name, r->packet->reply.p, "");
	}
	b->ended_at = now();
	return (r != NULL && (r->status == 0 || r->status == STATUS_END_OF_BATCH));
}

static bool
restore(struct client *c, const struct backup *b)
{
	const struct reply *r = api_ask(c, b->of, "STREAM.RESTORE",
	    json_of("{'config':%s}", json_dumps(reply_member(b->request->first, "config"), JSON_COMPACT)));
	const char *subject = succeeded(r) ? reply_text(r, "deliver_subject") : "";
	struct str rest = buf_str(&b->archive);

	for (size_t n = 1; n > 0 && succeeded(r); rest = (struct str){ rest.p + n, rest.n - n }) {
		n = (size_t)dice_scale(&c->dice, 512, 65536);
		n = MIN(n, rest.n);
		fiber_sleep(dice_scale(&c->dice, 10 * MS, 100 * MS));
		r = request_next(client_send(c, b->of->name, subject, "", (struct str){ rest.p, n }), PATIENCE_NS);
	}
	return (succeeded(r));
}

/* TTLs go on in the restored stream.  A leader that has been deposed may back up an earlier state. */
static void
compare(struct client *c, const struct backup *b, struct stream *restored)
{
	struct reading gap = { .request = b->request->number, .rule = RULE_BACKUP, .key = ANY_KEY, .transfer_end = b->ended_at,
		.stored_up_to = reply_number(b->request->first, "state.last_seq"), .sent_at = b->request->sent_at,
		.may_be_stale = planned(FEATURE_TTL) || b->of->kind == QUEUE ||
		    (cluster.servers > 1 && is_troubled(b->of->history.scope, ALL_SERVERS, LOSES_REPLIES, b->request->sent_at, b->answered_at)) };
	struct stored m;

	for (gap.first_seq = 1; gap.last_seq != NO_SEQ && read_stored(c, restored, gap.first_seq, &m);
	    gap.first_seq = m.seq + 1) {
		JUDGE(RULE_BACKUP, b->of->name, m.seq > gap.stored_up_to, "#%u has a message behind its state", gap.request);
		gap.found = m.seq == 0 ? NULL : stream_recognise(b->of, &m);
		gap.last_seq = m.seq == 0 ? NO_SEQ : m.seq - 1;
		gap.has_excuse = planned(FEATURE_TTL) && is_troubled(restored->history.scope, 0, WRONG_CLOCK, b->answered_at, now());
		history_add_reading(&b->of->history, &gap)->answered_at = planned(FEATURE_TTL) ? now() : b->answered_at;
	}
}

static void
restore_elsewhere(const struct backup *b)
{
	struct stream *s = stream_add(&(struct stream){ .name = b->of->name, .kind = AD_HOC, .in_memory = b->of->in_memory,
	    .replicas = (unsigned)reply_number(b->request->first, "config.num_replicas"),
	    .account = FIRST_CLIENT_ACCOUNT + (b->of->account - FIRST_CLIENT_ACCOUNT + 1) % CLIENT_ACCOUNTS });
	struct client *c = client_new("restore", s->account);

	if (!(s->exists = judge(b, s, "restore", restore(c, b))))
		return;
	if (b->of->has_consumer)
		(void)api_insist(c, s, "CONSUMER.INFO", "", 0);
	compare(c, b, s);
}

/* Damage that is still hidden could fail a backup, or take the only copy of a restored stream. */
bool
stream_restore_in_place(struct stream *s)
{
	struct client *c = client_new(text_of("in-place-%s", s->name), s->account);
	struct backup b = { .of = s, .archive = BUF_INIT(1u << 30) };

	if (is_troubled(s->history.scope, 0, ANY_HARM, now(), now()) || !judge(&b, s, "backup", take_backup(c, &b)))
		return (false);
	s->exists = false;
	(void)api_insist(c, s, "STREAM.DELETE", "", ERROR_NO_STREAM);
	s->exists = judge(&b, s, "restore", restore(c, &b));
	s->was_alone = true;
	s->created_at = now();
	buf_free(&b.archive);
	fiber_sleep(STALE_NS);
	return (s->exists);
}

/* A restore is confirmed while the stream has one copy, so no fault may take that. */
void
op_backup(struct client *worker, struct stream *s)
{
	static unsigned count, restores;
	struct backup b = { .of = s, .archive = BUF_INIT(1u << 30) };

	if (s->highest_seq < 8 || ++count > BACKUPS_MAX)
		return;
	if (judge(&b, s, "backup", take_backup(client_new(text_of("backup%u", count), worker->account), &b)) &&
	    !faults_include(DESTROYS_COPY) && !(s->in_memory && faults_include(LOSES_MEMORY)) && restores++ == 0)
		restore_elsewhere(&b);
	buf_free(&b.archive);
}
