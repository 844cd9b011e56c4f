/*
 * A disk with just the room that a stream's max_bytes needs, which its messages outgrow.
 *
 * Only then does natsd remove messages early (docs/internals/storage-rules.md).  The stream has too many for the model,
 * so the rule is their count: nothing but such an eviction removes any.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/fault.h"

#define MESSAGE_BYTES 35u /* as max_bytes counts an empty message with a subject of five; it takes half as much again */
#define BURST 500u
#define BURSTS 8u
/* One more is sent at each step of filling.  Those steps also take what natsd gives back of its journal and reserve. */
#define MESSAGES_MAX (BURSTS * BURST + 352)
#define KEYS 64u
#define VOLUME_BYTES (24 << 20)
#define SCARCE_BYTES (4500 << 10) /* with so much of it free, natsd admits no limit, but its store lacks nothing yet */
#define LEAST_STEP_BYTES (8 << 10)
#define SHRINK_STEP_BYTES (32 << 10) /* less than an eviction gives back */
#define LOOK_NS (60 * MS)	     /* natsd looks at the free space more often */
#define REFUSALS 3u

struct outgrowing {
	struct client *client;
	struct stream *stream;
	int64_t *free_bytes, taken;
	unsigned sent, acknowledged;
	uint64_t first_seq; /* of those; 0 */
};

static struct outgrowing outgrowing;

static void
create(struct outgrowing *o, struct fault *f)
{
	static const char *const retentions[] = { "limits", "workqueue", "interest" };
	struct stream s = stream_basics("OUTGROWN", AD_HOC, &f->dice);

	s.is_private = true;
	s.in_memory = s.compressed = false;
	s.replicas = cluster.servers < 3 ? 1 : cluster.servers;
	s.retention = retentions[dice_percent(&f->dice, 60) ? 0 : 1 + dice_below(&f->dice, 2)];
	s.has_consumer = strcmp(s.retention, "limits") != 0;
	s.history.discard = dice_percent(&f->dice, 40) ? DISCARD_OLD : DISCARD_NEW + dice_below(&f->dice, 2);
	s.history.max_bytes = MESSAGES_MAX * MESSAGE_BYTES;
	s.history.max_messages = dice_percent(&f->dice, 50) ? MESSAGES_MAX : 0;
	if (s.history.discard == DISCARD_NEW_PER_KEY || dice_percent(&f->dice, 30))
		s.history.max_per_key = MESSAGES_MAX / KEYS;
	s.settings = "'subjects':['O.>']";
	*o = (struct outgrowing){ operator_of(f, s.account), stream_add(&s), .free_bytes = &machine_of(f->server)->free_bytes };
	stream_create(o->stream);
	o->stream->exists = false; /* the audit would read it message by message */
}

/* ---- the disk ---- */

static void
take(struct outgrowing *o, int64_t bytes)
{
	*o->free_bytes -= bytes;
	o->taken += bytes;
}

/* The programs choose the sizes of their files at their start. */
static void
shrink_volume(struct outgrowing *o, struct server *server)
{
	take(o, MAX(*o->free_bytes - VOLUME_BYTES, 0));
	program_stop(&server->programs[JS], true);
	program_stop(&server->programs[RAFT], true);
	fiber_sleep(300 * MS);
}

/* natsd measures the room of a stream anew when it admits a higher limit. */
static bool
admits_higher_limit(const struct outgrowing *o)
{
	o->stream->history.max_bytes++;
	return (succeeded(stream_configure(o->client, o->stream, "UPDATE")));
}

/* A bisection.  In a cluster, only the member that answers the update looks at its disk. */
static void
take_all_but_room(struct outgrowing *o)
{
	for (int64_t step = (*o->free_bytes - SCARCE_BYTES) / 2; step >= LEAST_STEP_BYTES; step /= 2) {
		take(o, step);
		if (!admits_higher_limit(o))
			take(o, -step);
	}
	fiber_sleep(2 * LOOK_NS);
	(void)admits_higher_limit(o);
	fiber_sleep(2 * LOOK_NS);
}

/* ---- the messages ---- */

static void
count_acknowledgement(struct request *rq, const struct reply *r)
{
	struct outgrowing *o = rq->arg;
	uint64_t seq = reply_number(r, "seq");

	if (r != rq->first || !succeeded(r))
		return;
	o->acknowledged++;
	o->first_seq = o->first_seq == 0 ? seq : MIN(o->first_seq, seq);
}

static bool
publish_some(struct outgrowing *o, unsigned count)
{
	struct request *rq = NULL;

	while (rq == NULL || --count > 0) {
		rq = client_send(o->client, "flood", text_of("O.%03x", o->sent++ % KEYS), "", STR(""));
		rq->on_reply = count_acknowledgement;
		rq->arg = o;
	}
	return (succeeded(request_next(rq, PATIENCE_NS)));
}

static void
take_rest_slowly(struct outgrowing *o)
{
	take(o, MAX(*o->free_bytes - SCARCE_BYTES, 0));
	for (unsigned refusals = 0; refusals < REFUSALS && *o->free_bytes > SHRINK_STEP_BYTES && o->sent < MESSAGES_MAX;) {
		take(o, SHRINK_STEP_BYTES);
		fiber_sleep(LOOK_NS);
		refusals += !publish_some(o, 1);
	}
}

void
outgrow_disk(struct fault *f)
{
	static bool has_run;
	struct outgrowing *o = &outgrowing;

	if (has_run)
		return;
	has_run = true;
	create(o, f);
	f->server->had_disk_fault = true;
	announce(f, "");
	shrink_volume(o, f->server);
	for (unsigned i = 0; i < BURSTS; i++)
		(void)publish_some(o, BURST);
	take_all_but_room(o);
	take_rest_slowly(o);
	trace(NULL, "FAULT %u ends with %" PRId64 " bytes free", f->number, *o->free_bytes);
	take(o, -o->taken);
}

void
outgrown_check(void)
{
	struct outgrowing *o = &outgrowing;
	const struct reply *first, *info;

	if (o->acknowledged == 0)
		return;
	first = api_insist(o->client, o->stream, "STREAM.MSG.GET", json_of("{'seq':%" PRIu64 "}", o->first_seq), ERROR_NO_MESSAGE);
	info = api_insist(o->client, o->stream, "STREAM.INFO", "", 0);
	JUDGE_UNLESS(o->stream->history.may_evict_early, RULE_LOST, o->stream->name,
	    !succeeded(first) || reply_number(info, "state.messages") < o->acknowledged,
	    "of %u acknowledged messages from %" PRIu64 " on, a full disk has left %" PRIu64 " from %" PRIu64 " on", o->acknowledged,
	    o->first_seq, reply_number(info, "state.messages"), reply_number(info, "state.first_seq"));
}
