#include "config.h"

#include "natsd-js/consumer/consumer_labels.h"

#include <inttypes.h>
#include <stdio.h>

#include "natsd-js/api/consumer_extension.h"

void
consumer_write_head(struct wr *out, const struct js_consumer *c, uint64_t epoch)
{
	wr_u64(out, c->id);
	wr_u64(out, (uint64_t)c->created_wall);
	wr_u64(out, c->config->mem_storage || c->config->direct ? epoch : 0);
}

/* One that is being restored or imported has no server yet; loading it corrects its labels. */
unsigned
consumer_features(const struct js_consumer *c)
{
	return (consumer_stored_features(c->config, c->js != NULL && !c->js->standalone));
}

enum result
consumer_flush_labels(struct js_consumer *c, struct str key)
{
	struct buf value = BUF_UNBOUNDED;
	struct str stored, text;

	c->labels_changed = false;
	if (stream_get(c->stream->stored, key, &stored) != RESULT_OK || stored.n < STORED_HEAD_BYTES)
		return (RESULT_OK);
	text = (struct str){ stored.p + STORED_HEAD_BYTES, stored.n - STORED_HEAD_BYTES };
	(void)stored_features_cut(&text, &(unsigned){ 0 }, NULL);
	must(buf_add(&value, stored.p, STORED_HEAD_BYTES + text.n));
	must(stored_features_add(&value, consumer_features(c)));
	c->labels_changed = js_stream_flush(c->stream, key, buf_str(&value)) != RESULT_OK;
	buf_free(&value);
	return (c->labels_changed ? WAIT_ROOM : RESULT_OK);
}

/* The label has the consumer's run, so that the next run drops both or neither. */
enum result
consumer_flush_start_label(const struct js_consumer *c, bool unstarted)
{
	char key[SMALL_KEY_MAX], head[STORED_HEAD_BYTES];
	struct wr out = wr_of(head, sizeof(head));
	struct buf value = BUF_UNBOUNDED;
	struct str stored;
	enum result result;

	snprintf(key, sizeof(key), STR_FMT ".%" PRIx64, STR_ARG(STREAM_LABELS_KEY), c->id);
	if (c->stream->offline != NULL ||
	    unstarted == (stream_get(c->stream->stored, str_of(key), &stored) == RESULT_OK))
		return (RESULT_OK);
	if (unstarted) {
		consumer_write_head(&out, c, c->stream->lane->epoch);
		must(buf_add(&value, head, sizeof(head)));
		must(stored_features_add(&value, STORED_CONSUMER_TASK));
	}
	result = js_stream_flush(c->stream, str_of(key), buf_str(&value));
	buf_free(&value);
	return (result);
}
