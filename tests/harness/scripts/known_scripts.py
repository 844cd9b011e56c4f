"""Scripts for invisible.py in which an event once changed what clients saw."""

PLAIN = ("stream", "S", {"subjects": ["s.>"]})
QUEUE = ("stream", "Q", {"subjects": ["q.>"], "retention": "workqueue"})
SOURCED = ("stream", "Q", QUEUE[2] | {"sources": [{"name": "S"}]})


def publish(*subjects):
	return [("publish", subject, "", {}) for subject in subjects]


SCRIPTS = {
	"last_per_subject_keeps_its_bound": [
		("begin", 3), PLAIN, *publish("s.a", "s.a", "s.b", "s.b"),
		("consumer", "S", "C", {"deliver_policy": "last_per_subject", "filter_subject": "s.>"}), ("fetch", "S", "C", 1),
		*publish("s.a", "s.a"), ("scale_consumer", "S.C", 1), ("scale_consumer", "S.C", 3), ("elect", "S.C", 1),
		("backup", "S"), ("fetch", "S", "C", 100)],
	"last_per_subject_releases_what_it_passes_over": [
		("begin", 3), ("stream", "S", PLAIN[2] | {"retention": "interest"}), ("consumer", "S", "D", {}),
		*publish("s.b", "s.a", "s.a", "s.c", "s.c"),
		("consumer", "S", "C", {"deliver_policy": "last_per_subject", "filter_subject": "s.>"}), ("work", "S", "D"),
		("fetch", "S", "C", 2), ("elect", "S", 1), ("elect", "S", 2), ("work", "S", "C"), ("elect", "S", 1)],
	"a_new_filter_is_answered_after_all_slices_of_its_sweep": [
		("begin", 3), ("stream", "S", PLAIN[2] | {"retention": "interest"}), ("consumer", "S", "C", {"filter_subject": "s.a"}),
		*publish(*["s.a"] * 24), ("fetch", "S", "C", 100), ("consumer", "S", "C", {"filter_subject": "s.b"})],
	"the_floor_stays_below_an_exhausted_message": [
		("begin", 3), PLAIN, ("consumer", "S", "C", {"max_deliver": 1}), *publish(*["s.a"] * 4), ("fetch", "S", "C", 1),
		("nak", "S", "C", 0), ("fetch", "S", "C", 2), ("ack", "S", "C", 0, "+ACK"), ("ack", "S", "C", 0, "+ACK"),
		("consumer", "S", "C", {"max_deliver": 5}), ("restart_js", 0), ("elect", "S.C", 1), ("fetch", "S", "C", 100)],
	"held_messages_stay_held": [
		("begin", 3), QUEUE, ("consumer", "Q", "C", {"metadata": {"natsd.order_key": "2"}}),
		*publish("q.a", "q.b", "q.a", "q.c", "q.b", "q.a", "q.a", "q.b", "q.c"), ("fetch", "Q", "C", 100),
		("ack", "Q", "C", 1, "+ACK"), ("elect", "Q.C", 1), ("stop", 2), ("fetch", "Q", "C", 100), ("remove", "Q", 1),
		("nak", "Q", "C", 0), *publish("q.a"), ("work", "Q", "C"), ("resume",), ("elect", "Q", 1), ("scale", "Q", 1),
		("ack", "Q", "C", 0, "+ACK"), ("crash", 0), ("scale", "Q", 3), ("elect", "Q.C", 2), ("backup", "Q"),
		("ack", "Q", "C", 0, "+ACK"), ("ack", "Q", "C", 0, "+ACK"), *[("work", "Q", "C")] * 4],
	"a_wider_filter_removes_no_job": [
		("begin", 3), QUEUE, *publish("q.b", "q.a", "q.b", "q.a"), ("consumer", "Q", "C", {"filter_subject": "q.a"}),
		("work", "Q", "C"), ("consumer", "Q", "C", {"filter_subject": "q.>"}), ("elect", "Q", 1), ("backup", "Q"),
		*publish("q.a", "q.a"), ("reset", "Q", "C", 6), ("elect", "Q", 1), ("read", "Q")],
	"a_purge_reaches_deliveries_of_an_earlier_filter": [
		("begin", 0), PLAIN, *publish("s.a", "s.b"), ("consumer", "S", "C", {"filter_subject": "s.a"}), ("fetch", "S", "C", 1),
		("consumer", "S", "C", {"filter_subject": "s.b"}), ("restart_js", 0), ("purge", "S", {"filter": "s.a"})],
	"finished_jobs_are_not_copied_again": [
		("begin", 1), PLAIN, SOURCED, ("consumer", "Q", "C", {}), *publish("s.a", "s.b"), ("work", "Q", "C"),
		("scale", "Q", 3), ("elect", "Q", 1), *publish("s.a"), ("work", "Q", "C"),
		("stream", "Q", {"sources": [{"name": "S", "filter_subject": "s.a"}]}), ("elect", "Q", 1), ("backup", "Q"),
		*publish("s.a"), ("work", "Q", "C")],
	"a_changed_source_keeps_its_start": [
		("begin", 0), PLAIN, SOURCED, ("consumer", "Q", "C", {}), *publish("s.a", "s.a"), ("work", "Q", "C"),
		("stream", "Q", {"sources": [{"name": "S", "filter_subject": "s.a"}]}), ("restart", 0), *publish("s.a"),
		("work", "Q", "C")],
	"a_mirror_that_is_purged_ahead_keeps_its_sequences": [
		("begin", 0), PLAIN, ("stream", "M", {"mirror": {"name": "S"}}), *publish("s.a"), ("purge", "M", {"seq": 4}),
		*publish("s.a", "s.b", "s.c"), ("restart", 0), *publish("s.a"), ("read", "M")],
	"an_absent_follower_changes_its_limits_at_the_same_place": [
		("begin", 3), ("stream", "S", PLAIN[2] | {"max_msgs_per_subject": 1}), ("pause", 2), *publish("s.a", "s.a"),
		("stream", "S", {"max_msgs_per_subject": 64}), *publish("s.a", "s.a"), ("stream", "S", {"max_msgs": 2}),
		("stream", "S", {"max_msgs": -1}), *publish("s.a"), ("resume",)],
	"a_backup_has_the_consumers_of_other_servers": [
		("begin", 3), PLAIN, *publish("s.a", "s.a", "s.a"), ("consumer", "S", "C", {}), ("fetch", "S", "C", 2),
		("ack", "S", "C", 1, "+ACK"), ("scale_consumer", "S.C", 1), ("backup", "S"), ("elect", "S", 1), ("backup", "S"),
		("elect", "S", 2), ("backup", "S"), ("fetch", "S", "C", 100)],
	"a_purge_with_keep_ends_alike_after_a_catch_up": [
		("begin", 3), PLAIN, ("stop", 2), *publish(*["s.a", "s.b"] * 16), ("purge", "S", {"keep": 3, "filter": "s.a"}),
		("remove", "S", 17), ("remove", "S", 15), ("resume",), ("read", "S")],
	"dead_letters_arrive_once": [
		("begin", 3), QUEUE, ("stream", "L", {"subjects": ["l.>"]}), *publish(*["q.a"] * 4),
		("consumer", "Q", "C", {"max_deliver": 1, "metadata": {"natsd.max_deliver_policy": "dead_letter", "natsd.dead_letter": "l.a"}}),
		("fetch", "Q", "C", 100), ("nak", "Q", "C", 1), ("elect", "Q.C", 1), ("nak", "Q", "C", 0), ("backup", "Q"),
		("backup", "L"), ("nak", "Q", "C", 0), ("restart_js", 0), ("nak", "Q", "C", 0), ("read", "L")],
	"a_sealed_stream_stays_in_service": [
		("begin", 3), ("stream", "S", PLAIN[2] | {"allow_msg_schedules": True}), *publish("s.a"),
		("stream", "S", {"sealed": True}), ("backup", "S"), ("read", "S")],
}
