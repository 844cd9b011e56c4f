/*
 * A delivery that permissions deny is noticed by the server of the subscriber.  That server tells the others, one of
 * which leads the consumer.  Of a row of denials for one consumer only the last is sent.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"

#define DENIED_SUBJECT "$JSC.DENIED" /* no nats-server subscribes to it */
#define GATHER_NS (20 * NS_PER_MS)

static void
send_denial(struct timer *t)
{
	struct control *control = OWNER_OF(t, struct control, denial.timer);
	struct jetstream *js = control->cluster->js;
	struct json_out j;

	call_body_begin(js, &j);
	json_kstr(&j, "account", control->denial.account->name);
	json_kstr(&j, "reply", buf_str(&control->denial.reply));
	call_publish(js, STR(DENIED_SUBJECT), STR_NONE, call_body_end(&j));
	control->denial.account = NULL;
}

static bool
is_same_consumer(const struct control *control, const struct js_account *a, const struct ack_subject *delivery)
{
	struct ack_subject kept;

	return (control->denial.account == a && ack_subject_read(buf_str(&control->denial.reply), &kept) &&
	    str_eq(kept.stream, delivery->stream) && str_eq(kept.consumer, delivery->consumer));
}

void
denials_forward(struct cluster *cl, struct js_account *a, struct str reply)
{
	struct control *control = cl->control;
	struct lane *lane = js_memory_lane(cl->js);
	struct ack_subject delivery;

	if (cl->endpoints == NULL || !ack_subject_read(reply, &delivery) || !lane_has_room(lane, 0))
		return;
	if (control->denial.account != NULL && !is_same_consumer(control, a, &delivery))
		send_denial(&control->denial.timer);
	control->denial.account = a;
	control->denial.reply.len = 0;
	must(buf_add_str(&control->denial.reply, reply));
	timer_advance(&lane->timers, &control->denial.timer, cl->js->now + GATHER_NS);
}

static void
take_denial(struct request *rq, void *arg)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct arena memory = ARENA_INIT;
	struct js_account *a = name_list_find(&rq->js->accounts, pick_str(body, "account", &memory));
	struct ack_subject delivery;
	struct js_consumer *c;

	(void)arg;
	if (a != NULL && (c = consumer_of_delivery(a, pick_str(body, "reply", &memory), &delivery)) != NULL)
		consumer_track_denial(c, &delivery);
	arena_free(&memory);
}

void
denials_start(struct cluster *cl)
{
	static const struct endpoint_ops ops = CALL_ENDPOINT(take_denial);

	cl->control->denial.reply = BUF_UNBOUNDED;
	cl->control->denial.timer.fire = send_denial;
	call_listen(cl->js, &cl->endpoints, &ops, cl, DENIED_SUBJECT);
}

void
denials_stop(struct cluster *cl)
{
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->control->denial.timer);
	buf_free(&cl->control->denial.reply);
}
