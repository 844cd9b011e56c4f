/*
 * The MQTT core in the simulator: random histories, and scripted ones for what takes minutes or exact timing.
 * NATSD_SEED=<hex> is the first seed of the random ones, NATSD_SIM_SEEDS their number.
 */
#include "config.h"

#include "tests/sim/mqtt/sim.h"
#include "tests/unit/unit.h"

static uint64_t
setting(const char *name, int base, uint64_t otherwise)
{
	const char *text = getenv(name);

	return (text == NULL ? otherwise : strtoull(text, NULL, base));
}

/* _i is an enum chaos. */
START_TEST(random_histories)
{
	uint64_t first = setting("NATSD_SEED", 16, 0);
	uint64_t count = setting("NATSD_SIM_SEEDS", 10, (_i == CHAOS_ANY ? 150 : 60) / unit_step(5));

	printf("random_histories: %" PRIu64 " from NATSD_SEED=%" PRIx64 "\n", count, first);
	for (uint64_t i = 0; i < count; i++)
		chaos_run(first + i, (enum chaos)_i);
}
END_TEST

/* Returns the whole seconds until CONNACK. */
static int64_t
connect_to_first(struct sim_client *c)
{
	int64_t began = c->sim->now;

	client_disconnect(c);
	sim_run(c->sim, 50);
	client_connect(c, c->sim->servers);
	while (!c->online && c->conn != NULL)
		sim_run(c->sim, 10);
	ck_assert(c->online);
	ck_assert_int_le((c->sim->now - began) % 1000, 200);
	return ((c->sim->now - began) / 1000);
}

START_TEST(a_flapper_waits_up_to_30_seconds_and_is_forgotten_after_60)
{
	static const int64_t delays[] = { 0, 0, 0, 1, 2, 4, 8, 16, 30, 30 };
	struct sim *sim = sim_new(0, 1);

	sim->servers->options.mqtt_flapper = true;
	for (size_t i = 0; i < sizeof(delays) / sizeof(delays[0]); i++)
		ck_assert_int_eq(connect_to_first(sim->clients), delays[i]);
	sim_run(sim, 59000);
	ck_assert_int_eq(connect_to_first(sim->clients), 30);
	sim_run(sim, 60000);
	ck_assert_int_eq(connect_to_first(sim->clients), 0);
	sim_free(sim);
}
END_TEST

/* The same topic, payload and QoS, at each moment of the SUBSCRIBE. */
START_TEST(a_live_message_does_not_replace_the_retained_one)
{
	struct sim *sim = sim_new((uint64_t)_i, 1);
	struct sim_client *sensor = sim->clients, *panel = sim->clients + 1;

	(void)connect_to_first(sensor);
	(void)connect_to_first(panel);
	client_publish(sensor, true);
	sim_run(sim, 100);
	sensor->last_sent = 0;
	sensor->sent[1].done = false;
	client_subscribe(panel);
	sim_run(sim, _i);
	client_publish(sensor, false);
	sim_run(sim, 100);
	ck_assert_uint_eq(panel->from[0].highest_retained, 1);
	sim_free(sim);
}
END_TEST

/* natsd-js goes away at each moment of a QoS 2 publish, so the message may wait in the outbox during the SUBSCRIBE. */
START_TEST(a_message_that_was_queued_before_a_subscribe_arrives)
{
	struct sim *sim = sim_new((uint64_t)_i, 1);
	struct sim_client *sensor = sim->clients, *panel = sim->clients + 1;

	sensor->publish_qos = 2;
	(void)connect_to_first(sensor);
	(void)connect_to_first(panel);
	client_publish(sensor, true);
	sim_run(sim, _i);
	server_cut(sim->servers, 100);
	sim_run(sim, 50);
	client_subscribe(panel);
	sim_run(sim, 500);
	ck_assert(panel->from[0].highest_retained == 1 || panel->from[0].highest == 1);
	sim_free(sim);
}
END_TEST

/* The subscriber has a clean session, and its server's requests take at least _i ms to reach JetStream. */
START_TEST(a_message_that_follows_the_suback_arrives_only_live)
{
	struct sim *sim = sim_new((uint64_t)_i, 2);
	struct sim_client *sensor = sim->clients, *panel = sim->clients + 1;

	sim->latency = 20;
	panel->clean = panel->first_only = true;
	client_connect(sensor, sim->servers + 1);
	sim_run(sim, 2000);
	client_connect(panel, sim->servers);
	sim_run(sim, 2000);
	client_subscribe(panel);
	while (!panel->subscribed) {
		sim->arrival[0][SIM_JETSTREAM] = sim->now + _i;
		sim_run(sim, 1);
	}
	client_publish(sensor, true);
	client_publish(sensor, true);
	sim_run(sim, 500);
	ck_assert_uint_eq(panel->from[0].highest_retained, 0);
	ck_assert_uint_eq(panel->from[0].highest, 2);
	sim_free(sim);
}
END_TEST

START_TEST(a_crash_after_suback_keeps_the_retained_message)
{
	struct sim *sim = sim_new((uint64_t)_i, 1);
	struct sim_client *sensor = sim->clients, *panel = sim->clients + 1;

	(void)connect_to_first(sensor);
	(void)connect_to_first(panel);
	client_publish(sensor, true);
	sim_run(sim, 100);
	client_subscribe(panel);
	while (!panel->subscribed)
		sim_run(sim, 1);
	server_crash(sim->servers);
	server_start(sim->servers);
	(void)connect_to_first(panel);
	sim_run(sim, 100);
	ck_assert_uint_eq(panel->from[0].highest_retained, 1);
	sim_free(sim);
}
END_TEST

START_TEST(a_missed_move_leaves_no_member_behind)
{
	struct sim *sim = sim_new(0, 2);
	struct sim_client *mover = sim->clients, *last = sim->clients + 1;

	for (struct sim_client *c = mover; c <= last; c++) {
		c->v5 = false;
		c->shares = true;
		(void)connect_to_first(c);
		client_subscribe(c);
		sim_run(sim, 500);
	}
	client_disconnect(mover);
	sim_run(sim, 500);
	server_cut(sim->servers, 1000);
	mqtt_tenant_evict(server_enter(sim->servers + 1), mover->id, sim);
	sim_run(sim, 60000);
	ck_assert_uint_eq(jetstream_consumers(sim->jetstream, false), 1);
	mqtt_tenant_evict(server_enter(sim->servers), last->id, sim);
	sim_run(sim, 500);
	ck_assert_uint_eq(jetstream_consumers(sim->jetstream, false), 0);
	sim_free(sim);
}
END_TEST

/* With 3.1.1 its store waits for JetStream, and with 5.0 its claim; the third time, the claim is lost on its way. */
START_TEST(a_will_that_waits_through_a_hand_over_is_stored_once)
{
	struct sim *sim = sim_new(0, 2);
	struct sim_client *c = sim->clients;
	const struct sim_conn *conn;

	c->v5 = _i > 0;
	(void)connect_to_first(c);
	conn = c->conn;
	client_drop(c);
	while (_i == 2 && !conn->ended)
		sim_run(sim, 1);
	server_cut(sim->servers, 4000);
	sim_run(sim, 100);
	server_hand_over(sim->servers);
	sim_run(sim, 60000);
	ck_assert_uint_eq(conn->wills, 1);
	sim_free(sim);
}
END_TEST

/* Many clients subscribe again after each CONNECT. */
START_TEST(a_subscribe_that_times_out_deletes_no_consumer)
{
	struct sim *sim = sim_new(0, 1 + (unsigned)_i);
	struct sim_client *c = sim->clients;

	c->publish_qos = c->subscribe_qos = 1;
	(void)connect_to_first(c);
	client_subscribe(c);
	sim_run(sim, 500);
	ck_assert_uint_eq(jetstream_consumers(sim->jetstream, false), 1);
	server_cut(sim->servers, 6000);
	c->wants_subscription = false;
	client_subscribe(c);
	sim_run(sim, 20000);
	ck_assert_uint_eq(jetstream_consumers(sim->jetstream, false), 1);
	sim_free(sim);
}
END_TEST

/* A server is cut off amid a SUBSCRIBE, and its client goes on with the new consumer elsewhere. */
START_TEST(a_server_that_was_cut_off_keeps_the_consumer_of_a_moved_session)
{
	chaos_run(0x467596967, CHAOS_ANY);
}
END_TEST

START_TEST(a_late_unsubscribe_keeps_the_consumer_of_a_moved_session)
{
	struct sim *sim = sim_new(0, 2);
	struct sim_client *c = sim->clients;

	(void)connect_to_first(c);
	client_connect(c + 1, sim->servers + 1);
	client_subscribe(c);
	sim_run(sim, 500);
	server_cut(sim->servers, 1000);
	client_unsubscribe(c);
	sim_run(sim, 50);
	client_connect(c, sim->servers + 1);
	sim_run(sim, 200);
	client_subscribe(c);
	sim_run(sim, 2000);
	ck_assert(c->subscribed);
	client_publish(c + 1, false);
	sim_run(sim, 500);
	client_check_complete(c);
	sim_free(sim);
}
END_TEST

/* The first server gets a PUBCOMP while it is cut off, and queues an empty ledger.  The client receives the next
 * message from the other server, and falls silent before its PUBREL. */
START_TEST(a_late_ledger_does_not_replace_the_new_owners)
{
	struct sim *sim = sim_new(0, 2);
	struct sim_client *c = sim->clients, *sensor = sim->clients + 1;

	c->subscribe_qos = sensor->publish_qos = 2;
	(void)connect_to_first(c);
	client_connect(sensor, sim->servers + 1);
	client_subscribe(c);
	sim_run(sim, 500);
	client_publish(sensor, false);
	while (c->unreleased.count == 0)
		sim_run(sim, 1);
	while (c->unreleased.count > 0)
		sim_run(sim, 1);
	server_cut(sim->servers, 1000);
	sim_run(sim, 50);
	client_connect(c, sim->servers + 1);
	sim_run(sim, 200);
	client_publish(sensor, false);
	while (c->unreleased.count == 0)
		sim_run(sim, 1);
	c->conn->cut = true;
	sim_run(sim, 2000);
	ck_assert(jetstream_lists_id(sim->jetstream, c->id, (unsigned)mqtt_set_next(&c->unreleased, &(size_t){ 0 })));
	sim_free(sim);
}
END_TEST

START_TEST(a_retained_message_keeps_its_identifier_from_others)
{
	struct sim *sim = sim_new(0, 1);
	struct sim_client *panel = sim->clients, *sensor = sim->clients + 1;

	panel->subscribe_qos = sensor->publish_qos = 2;
	(void)connect_to_first(sensor);
	(void)connect_to_first(panel);
	client_publish(sensor, true);
	sim_run(sim, 100);
	client_subscribe(panel);
	while (panel->unreleased.count == 0)
		sim_run(sim, 1);
	ck_assert(jetstream_lists_id(sim->jetstream, panel->id, (unsigned)mqtt_set_next(&panel->unreleased, &(size_t){ 0 })));
	sim_free(sim);
}
END_TEST

UNIT_MAIN("mqtt",
	tcase_add_test(tc, a_late_unsubscribe_keeps_the_consumer_of_a_moved_session);
	tcase_add_test(tc, a_late_ledger_does_not_replace_the_new_owners);
	tcase_add_test(tc, a_retained_message_keeps_its_identifier_from_others);
	tcase_add_loop_test(tc, a_subscribe_that_times_out_deletes_no_consumer, 0, 2);
	tcase_add_test(tc, a_server_that_was_cut_off_keeps_the_consumer_of_a_moved_session);
	tcase_add_test(tc, a_missed_move_leaves_no_member_behind);
	tcase_add_loop_test(tc, a_will_that_waits_through_a_hand_over_is_stored_once, 0, 3);
	tcase_add_test(tc, a_flapper_waits_up_to_30_seconds_and_is_forgotten_after_60);
	tcase_add_loop_test(tc, a_live_message_does_not_replace_the_retained_one, 0, 16);
	tcase_add_loop_test(tc, a_message_that_was_queued_before_a_subscribe_arrives, 0, 24);
	tcase_add_loop_test(tc, a_message_that_follows_the_suback_arrives_only_live, 16, 64);
	tcase_add_loop_test(tc, a_crash_after_suback_keeps_the_retained_message, 0, 4);
	suite_add_tcase(suite, tc);
	tc = tcase_create("random");
	tcase_set_timeout(tc, UNIT_SECONDS);
	tcase_add_loop_test(tc, random_histories, CHAOS_ANY, CHAOS_MOVES + 1);
)
