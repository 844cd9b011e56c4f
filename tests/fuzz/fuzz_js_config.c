/* The configurations of streams and consumers, as requests have them: what is taken can be said again, and is the same. */
#include "config.h"

#include <assert.h>

#include "common/json/json_out.h"
#include "natsd-js/api/consumer_config.h"
#include "natsd-js/api/stream_config.h"
#include "tests/fuzz/fuzz.h"

static struct str
written(const struct json_out *j)
{
	assert(json_end(j) == 0);
	return ((struct str){ (const char *)j->to->data, j->to->len });
}

static void
stream_is_kept(const struct stream_config *c)
{
	struct buf b = BUF_INIT(SIZE_MAX);
	struct json_out j;
	struct api_failure why;
	struct stream_config *again;

	json_begin(&j, &b, 0);
	stream_config_write(&j, c, false);
	again = stream_config_read(written(&j), true, &why);
	assert(again != NULL && stream_config_same(c, again));
	stream_config_free(again);
	buf_free(&b);
}

static void
consumer_is_kept(const struct consumer_config *c)
{
	struct buf b = BUF_INIT(SIZE_MAX);
	struct json_out j;
	struct api_failure why;
	struct consumer_config *again;

	json_begin(&j, &b, 0);
	json_object_begin(&j);
	json_key(&j, "config");
	consumer_config_write(&j, c, false);
	json_object_end(&j);
	again = consumer_config_read(written(&j), true, &why);
	assert(again != NULL && consumer_config_same(c, again));
	consumer_config_free(again);
	buf_free(&b);
}

static void
as_stream(struct str body)
{
	const struct stream_around around = { .standalone = true };
	struct api_failure why;
	struct stream_config *c = stream_config_read(body, false, &why);

	if (c == NULL)
		return;
	stream_is_kept(c);
	if (stream_config_check(c, &around, &why) == 0) {
		stream_is_kept(c);
		assert(stream_config_check(c, &around, &why) == 0);
	}
	stream_config_free(c);
}

static void
as_consumer(struct str body)
{
	struct api_failure why;
	struct consumer_config *c = consumer_config_read(body, false, &why);

	if (c == NULL)
		return;
	consumer_is_kept(c);
	consumer_config_free(c);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str body = { (const char *)data, size };

	as_stream(body);
	as_consumer(body);
	return (0);
}
