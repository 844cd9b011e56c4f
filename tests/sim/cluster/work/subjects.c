/*
 * The subjects of a stream: a prefix, and a token for the key.  Some seeds make them long, deep or odd.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define LONGEST 3500

/* Lengths at which an encoding grows, or natsd stops keeping a subject in a cache or an index. */
static const int64_t lengths[] = { 64, 128, 256, 400, 408, 512, 1024 };

/* The store groups subjects by at most 12 leading tokens. */
const char *
stream_prefix(const struct stream *s)
{
	struct dice dice = dice_for(plan.seed, "depth", s->number);
	bool is_deep = planned(FEATURE_LONG_SUBJECTS) && (s->kind & PUBLISHED) != 0 && dice_percent(&dice, 30);

	return (text_of("%s.%u%.*s", s->name, s->number, is_deep ? 2 * (int)dice_between(&dice, 8, 12) : 0,
	    ".a.b.c.d.e.f.g.h.i.j.k.l"));
}

unsigned
key_position(const struct stream *s)
{
	unsigned position = 2;

	for (const char *dot = s->prefix; (dot = strchr(dot, '.')) != NULL; dot++)
		position++;
	return (position);
}

static const char *
token_of(const struct stream *s, uint32_t key)
{
	struct dice dice = dice_for(plan.seed, s->prefix, key);
	const char *token = text_of("k%" PRIu32, key);
	int64_t length;

	if (s->kind != AD_HOC && s->kind != TIMETABLE && (key == s->keys + STAR_KEY || key == s->keys + ARROW_KEY))
		return (key == s->keys + STAR_KEY ? "*" : ">");
	if (!planned(FEATURE_LONG_SUBJECTS) || s->kind == AD_HOC || !dice_percent(&dice, 40))
		return (token);
	length = dice_percent(&dice, 30) ? dice_scale(&dice, lengths[0], LONGEST) :
	    lengths[dice_below(&dice, sizeof(lengths) / sizeof(lengths[0]))] + dice_between(&dice, -1, 1);
	return (text_of("%s~%.*d", token, (int)(length - (int64_t)(strlen(s->prefix) + strlen(".~") + strlen(token))), 0));
}

const char *
stream_subject(const struct stream *s, uint32_t key)
{
	return (text_of("%s.%s", s->prefix, key == ANY_KEY ? "*" : token_of(s->origin != NULL ? s->origin : s, key)));
}

uint32_t
choose_key(const struct stream *s, struct dice *dice)
{
	if (planned(FEATURE_ODD_SUBJECTS) && dice_percent(dice, 25))
		return (s->keys + STAR_KEY + dice_below(dice, 2));
	return (dice_below(dice, s->keys));
}
