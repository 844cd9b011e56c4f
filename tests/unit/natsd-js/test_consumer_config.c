/*
 * Configurations of consumers, as nats-server 2.15.4 takes and refuses them.
 */
#include "config.h"

#include "natsd-js/api/consumer_config.h"
#include "tests/unit/natsd-js/js_replay.h"
#include "tests/unit/unit.h"

#define PREFIX "$JS.API.CONSUMER."

/* What becomes of a request; old: the consumer is there.  NULL: why not. */
static struct consumer_config *
asked(const struct stream_config *stream, struct str subject, struct str body, const struct consumer_config *old,
    struct api_failure *why)
{
	const struct consumer_around around = { .stream = stream, .standalone = true };
	struct consumer_config *c = consumer_config_read(body, true, why);

	if (c == NULL)
		return (NULL);
	if (consumer_config_placed(c, subject, why) == 0 && consumer_config_check(c, &around, why) == 0 &&
	    (old == NULL || consumer_config_may_replace(old, c, why) == 0))
		return (c);
	consumer_config_free(c);
	return (NULL);
}

static void
tell(const struct consumer_config *c, const struct api_failure *why, struct buf *out)
{
	struct json_out j;

	if (c == NULL) {
		js_replay_error(why, out);
		return;
	}
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_key(&j, "config");
	consumer_config_write(&j, c, true);
	json_object_end(&j);
	ck_assert_int_eq(json_end(&j), 0);
}

static void
stream_made(struct stream_config **stream, struct str body)
{
	const struct stream_around around = { .standalone = true };
	struct api_failure why;

	stream_config_free(*stream);
	*stream = stream_config_read(body, true, &why);
	ck_assert_ptr_nonnull(*stream);
	ck_assert_int_eq(stream_config_check(*stream, &around, &why), 0);
}

static void
line(void *arg, struct str word, struct str rest, struct buf *out)
{
	struct buf subject = BUF_INIT(1u << 16);
	struct consumer_config *old = NULL, *c;
	struct stream_config **stream = arg;
	struct api_failure why;
	struct str first;

	if (str_eq(word, STR("stream"))) {
		stream_made(stream, rest);
		return;
	}
	ck_assert_int_eq(buf_add_str(&subject, STR(PREFIX)), 0);
	ck_assert_int_eq(buf_add_str(&subject, js_replay_part(&rest)), 0);
	first = js_replay_part(&rest);
	c = asked(*stream, buf_str(&subject), first, NULL, &why);
	if (rest.n > 0) {
		old = c;
		ck_assert_ptr_nonnull(old);
		c = asked(*stream, buf_str(&subject), rest, old, &why);
	}
	tell(c, &why, out);
	consumer_config_free(old);
	consumer_config_free(c);
	buf_free(&subject);
}

START_TEST(as_the_peer)
{
	struct stream_config *stream = NULL;

	js_replay("consumer_config.txt", 150, line, &stream);
	stream_config_free(stream);
}
END_TEST

UNIT_MAIN("consumer_config", tcase_add_test(tc, as_the_peer);)
