#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/annex.h"
#include "natsd-js/stream/publish.h"

void
annex_write(struct json_out *j, struct js_stream *s)
{
	json_object_begin(j);
	json_ku64(j, "last_seq", stream_last_seq(s->stored));
	if (!message_last_waits(s)) { /* else the reader keeps what it knows */
		json_ki64_oe(j, "last_time", message_last_time(s));
		json_kstr_oe(j, "last_id", message_lasting_id(message_last_used(s)));
	}
	STEPS_UNIT(sources_write_positions(j, s));
	json_object_end(j);
}

void
annex_apply(struct js_stream *s, struct json_value annex)
{
	uint64_t time = pick_u64(annex, "last_time");
	struct arena memory = ARENA_INIT;

	if (time > 0 && time <= INT64_MAX && pick_u64(annex, "last_seq") == stream_last_seq(s->stored)) {
		message_restore_last(s, (int64_t)time, pick_str(annex, "last_id", &memory));
		schedules_follow(s, (int64_t)time);
	}
	STEPS_UNIT(sources_read_positions(s, annex));
	arena_free(&memory);
}
