/*
 * A consumer's state that finds no room in the store, and the output that depends on it.
 */
#include "config.h"

#include "natsd-js/consumer/consumer.h"
#include "tests/fuzz/js/rig.h"
#include "tests/unit/unit.h"

#define SENT STR("sent")

static bool is_full;

typeof(js_stream_flush) real_flush __asm__("__real_js_stream_flush"), wrap_flush __asm__("__wrap_js_stream_flush");
typeof(store_rule) wrap_rule __asm__("__wrap_store_rule");

enum result
wrap_flush(struct js_stream *s, struct str key, struct str value)
{
	return (is_full ? WAIT_ROOM : real_flush(s, key, value));
}

enum space_rule
wrap_rule(const struct store *store, enum space_use use)
{
	(void)store;
	return (space_rule(is_full ? LEVEL_EXHAUSTED : LEVEL_ROOMY, use));
}

static void
request(const char *subject, const char *body)
{
	rig_send(&(struct rig_message){ .subject = str_of(subject), .reply = STR("_INBOX.a"), .payload = str_of(body) });
	rig_settle();
}

static struct js_consumer *
changed_consumer(void)
{
	struct js_consumer *c;

	is_full = false;
	rig_begin(&(struct rig_setup){ .max_store = 1 << 30, .account_max_store = ACCESS_NO_LIMIT });
	request("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
	request("$JS.API.CONSUMER.CREATE.S.C", "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\"}}");
	c = js_consumer_find(js_stream_find(rig_account(), STR("S")), STR("C"));
	consumer_changed(c, 0);
	return (c);
}

START_TEST(a_consumer_stays_dirty_until_it_is_written)
{
	struct js_consumer *c = changed_consumer();

	is_full = true;
	consumer_write_changes(c);
	ck_assert(c->dirty.listed);
	is_full = false;
	consumer_write_changes(c);
	ck_assert(!c->dirty.listed);
	rig_end();
}
END_TEST

START_TEST(output_leaves_at_a_restart_only_with_its_state)
{
	struct lane *lane = changed_consumer()->stream->lane;
	bool refuses = _i != 0;

	lane_publish(lane, &(struct frame_pub){ .account = ACCOUNT_GLOBAL, .subject = STR("_INBOX.a"), .reply = SENT });
	is_full = refuses;
	rig_restart(RIG_RESTART_JS);
	is_full = false;
	rig_settle();
	ck_assert_int_eq(str_eq(rig_reply_subject(0), SENT), !refuses);
	rig_end();
}
END_TEST

UNIT_MAIN("js_flush",
    tcase_add_test(tc, a_consumer_stays_dirty_until_it_is_written);
    tcase_add_loop_test(tc, output_leaves_at_a_restart_only_with_its_state, 0, 2);)
