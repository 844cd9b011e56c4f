/*
 * On a consumer's leader: sends the consumer's state to the server that is making a backup of the
 * stream.  A large state is encoded over several turns, during which this server's copy of the
 * stream does not change.  If the leadership is lost meanwhile, the other server repeats its
 * request.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "natsd-js/backup/consumers.h"
#include "natsd-js/replica/replica.h"

struct saving {
	struct replica *replica;
	struct timer timer;
	struct backup_entry entry;
	struct buf text; /* the part of the consumer's encoded state that is not sent yet */
	struct str reply;
	bool in_pieces; /* the requester accepts the consumer's state split over several messages */
	uint64_t id, sent;
};

static void
send_text(struct saving *x, bool last)
{
	char headers[160] = "";

	if (!last || x->sent > 0)
		(void)snprintf(headers, sizeof(headers),
		    "NATS/1.0\r\n" PIECE_OF ": %" PRIu64 "\r\n" PIECE_AT ": %" PRIu64 "\r\n" PIECE_LAST ": %d\r\n\r\n",
		    x->id, x->sent, last);
	lane_publish(js_memory_lane(x->replica->stream->js), &(struct frame_pub){ .account = ACCOUNT_SYSTEM,
	    .subject = x->reply, .headers = str_of(headers), .payload = buf_str(&x->text) });
	x->sent += x->text.len;
	x->text.len = 0;
}

static void
write_slice(struct timer *t)
{
	struct saving *x = OWNER_OF(t, struct saving, timer);
	struct js_consumer *c = x->replica->consumer;
	bool last;

	consumer_at_work(c, WORK_REQUEST);
	timer_resume(&js_memory_lane(c->js)->background, t, RESULT_AGAIN, c->js->now);
	last = backup_write_entry(&x->entry, c, &x->text) == RESULT_OK;
	if (last || (x->in_pieces && x->text.len > 0))
		send_text(x, last);
	if (last)
		consumer_backup_stop(x->replica);
}

void
consumer_backup_begin(struct replica *r, struct str reply, bool in_pieces)
{
	struct saving *x;
	char *text;

	if (r->duty != DUTY_LEAD || r->saving != NULL || reply.n == 0 || str_starts(reply, STR("$JS.")))
		return;
	r->saving = x = must_alloc(sizeof(*x) + reply.n + 1);
	text = (char *)(x + 1);
	*x = (struct saving){ .replica = r, .timer.fire = write_slice, .text = BUF_UNBOUNDED,
		.reply = str_place(&text, reply), .in_pieces = in_pieces, .id = random_u64() };
	r->stream->frozen++;
	write_slice(&x->timer);
}

void
consumer_backup_stop(struct replica *r)
{
	struct saving *x = r->saving;

	if (x == NULL)
		return;
	r->saving = NULL;
	js_stream_thaw(r->stream);
	r->consumer->being_saved = false;
	timer_stop(&js_memory_lane(r->stream->js)->background, &x->timer);
	buf_free(&x->text);
	free(x);
}
