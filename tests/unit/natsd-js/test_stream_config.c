/*
 * Configurations of streams, as nats-server 2.15.4 takes and refuses them.
 */
#include "config.h"

#include "natsd-js/api/stream_check_priv.h"
#include "tests/unit/natsd-js/js_replay.h"
#include "tests/unit/unit.h"

#define OTHERS_MAX 16u

struct streams {
	struct stream_config *list[OTHERS_MAX];
	unsigned n;
};

static const struct stream_config *
find(void *arg, struct str name)
{
	const struct streams *s = arg;

	for (unsigned i = 0; i < s->n; i++)
		if (str_eq(s->list[i]->name, name))
			return (s->list[i]);
	return (NULL);
}

static int
meets_none(const struct streams *s, const struct stream_config *c, struct api_failure *why)
{
	for (unsigned i = 0; i < s->n; i++)
		for (unsigned k = 0; k < c->subjects.n; k++)
			if (stream_takes_any(s->list[i], c->subjects.list[k]))
				return (api_fail(why, API_STREAM_SUBJECT_OVERLAP, NULL, NULL));
	return (0);
}

/* What becomes of a request about the stream A; old: it is there.  NULL: why not. */
static struct stream_config *
asked(struct streams *s, struct str body, const struct stream_config *old, struct api_failure *why)
{
	const struct stream_around around = { .standalone = true, .find = find, .arg = s };
	struct stream_config *c = stream_config_read(body, true, why);
	int rc;

	if (c == NULL)
		return (NULL);
	rc = old == NULL ? stream_config_may_create(c, STR("A"), why) : 0;
	if (rc == 0)
		rc = stream_config_check(c, &around, why);
	if (rc == 0 && old != NULL && !str_eq(c->name, old->name))
		rc = api_fail(why, API_STREAM_MISMATCH, NULL, NULL);
	if (rc == 0 && old != NULL)
		rc = stream_config_may_replace(old, c, why);
	if (rc == 0 && meets_none(s, c, why) == 0)
		return (c);
	stream_config_free(c);
	return (NULL);
}

static void
tell(const struct stream_config *c, const struct api_failure *why, struct buf *out)
{
	struct json_out j;

	if (c == NULL) {
		js_replay_error(why, out);
		return;
	}
	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_key(&j, "config");
	stream_config_write(&j, c, true);
	json_object_end(&j);
	ck_assert_int_eq(json_end(&j), 0);
}

static void
line(void *arg, struct str word, struct str rest, struct buf *out)
{
	struct stream_config *old = NULL, *c;
	struct streams *s = arg;
	struct api_failure why;

	if (str_eq(word, STR("other"))) {
		ck_assert_uint_lt(s->n, OTHERS_MAX);
		c = stream_config_read(rest, true, &why);
		ck_assert_int_eq(stream_config_check(c, &(struct stream_around){ .standalone = true }, &why), 0);
		s->list[s->n++] = c;
		return;
	}
	if (str_eq(word, STR("update"))) {
		old = asked(s, js_replay_part(&rest), NULL, &why);
		ck_assert_ptr_nonnull(old);
	}
	c = asked(s, rest, old, &why);
	tell(c, &why, out);
	stream_config_free(old);
	stream_config_free(c);
}

START_TEST(as_the_peer)
{
	struct streams s = { .n = 0 };

	js_replay("stream_config.txt", 200, line, &s);
	for (unsigned i = 0; i < s.n; i++)
		stream_config_free(s.list[i]);
}
END_TEST

UNIT_MAIN("stream_config", tcase_add_test(tc, as_the_peer);)
