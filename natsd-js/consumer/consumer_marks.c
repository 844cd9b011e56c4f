#include "config.h"

#include "natsd-js/consumer/consumer_marks.h"

#include "natsd-js/api/consumer_extension.h"

/* One that is being restored or imported has no server yet; loading it corrects its marks. */
unsigned
consumer_features(const struct js_consumer *c)
{
	return (consumer_stored_features(c->config, c->js != NULL && !c->js->standalone));
}

bool
consumer_flush_marks(struct js_consumer *c, struct str key)
{
	struct buf value = BUF_UNBOUNDED;
	struct str stored, text;

	c->marks_changed = false;
	if (stream_get(c->stream->stored, key, &stored) != STORE_OK || stored.n < STORED_HEAD_BYTES)
		return (true);
	text = (struct str){ stored.p + STORED_HEAD_BYTES, stored.n - STORED_HEAD_BYTES };
	(void)stored_features_cut(&text, &(unsigned){ 0 }, NULL);
	must(buf_add(&value, stored.p, STORED_HEAD_BYTES + text.n));
	must(stored_features_add(&value, consumer_features(c)));
	c->marks_changed = !js_stream_flush(c->stream, key, buf_str(&value));
	buf_free(&value);
	return (!c->marks_changed);
}
