/*
 * From a seed and the words of the command line to a plan, and back.
 */
#include "config.h"

#include <inttypes.h>
#include <stddef.h>

#include "common/base/num.h"
#include "tests/sim/cluster/drill/drills.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/work/faults.h"

struct setting {
	const char *name;
	size_t offset;
	uint64_t least, most;		     /* of a number */
	const char *(*member)(unsigned bit); /* of a set: the name of a bit; NULL behind the last */
};

struct plan plan;

static const char *
feature_name(unsigned feature)
{
#define FEATURE_NAME(NAME, name, percent) name,
	static const char *const names[] = { FEATURE_LIST(FEATURE_NAME) NULL };

	return (names[feature]);
}

static const struct setting settings[] = {
	{ "servers", offsetof(struct plan, servers), 1, SERVERS_MAX, NULL },
	{ "clients", offsetof(struct plan, clients), 1, 32, NULL },
	{ "seconds", offsetof(struct plan, seconds), 1, 600, NULL },
	{ "features", offsetof(struct plan, features), 0, 0, feature_name },
	{ "faults", offsetof(struct plan, faults), 0, 0, fault_name },
	{ "lasting", offsetof(struct plan, lasting), 0, 0, fault_name },
	{ "second", offsetof(struct plan, second), 0, 0, fault_name },
	{ "off", offsetof(struct plan, off), 0, 0, rule_name },
	{ "skip", offsetof(struct plan, skip), 0, UINT32_MAX, NULL },
};
#define SETTINGS_END (settings + sizeof(settings) / sizeof(settings[0]))

/* ---- words ---- */

static bool
parse_set(const struct setting *s, struct str list, uint64_t *set)
{
	for (*set = 0; list.n > 0;) {
		struct str name = str_cut(&list, ',');
		uint64_t bits = 0;

		for (unsigned i = 0; s->member(i) != NULL; i++)
			if (str_eq(name, STR("all")) || str_eq(name, str_of(s->member(i))))
				bits |= UINT64_C(1) << i;
		if (bits == 0)
			return (false);
		*set |= bits;
	}
	return (true);
}

/* A set takes "=" for just these, "+=" for these too and "-=" for not these. */
static bool
apply_setting(struct plan *p, const struct setting *s, struct str sign, struct str value)
{
	uint64_t *field = (uint64_t *)((char *)p + s->offset), set;

	if (s->member == NULL)
		return (sign.n == 0 && num_parse_u64(value, s->least, s->most, field) == 0);
	if (!parse_set(s, value, &set))
		return (false);
	if (str_eq(sign, STR("-")))
		*field &= ~set;
	else
		*field = sign.n == 0 ? set : *field | set;
	return (sign.n == 0 || str_eq(sign, STR("-")) || str_eq(sign, STR("+")));
}

static bool
apply_word(struct plan *p, const char *word)
{
	struct str value = str_of(word), name = str_cut(&value, '=');
	uint64_t level;

	if (value.p == NULL)
		return (false);
	for (const struct setting *s = settings; s < SETTINGS_END; s++) {
		size_t n = strlen(s->name);

		if (str_starts(name, str_of(s->name)) && (name.n == n || strchr("+-", name.p[n]) != NULL))
			return (apply_setting(p, s, (struct str){ name.p + n, name.n - n }, value));
	}
	if (str_eq(name, STR("about")))
		p->trace.topic = value.p;
	else if (str_eq(name, STR("drills")) && drills_exist(value))
		p->drills = value.p;
	else if (str_eq(name, STR("trace")) && num_parse_u64(value, 0, TRACE_MESSAGES, &level) == 0)
		p->trace.level = (enum trace_level)level;
	else
		return (false);
	return (true);
}

bool
plan_is_word(const char *word)
{
	return (apply_word(&(struct plan){ 0 }, word));
}

const char *
plan_words(const struct plan *p)
{
	const char *words = text_of("seed=%" PRIu64, p->seed);

	for (const struct setting *s = settings; s < SETTINGS_END; s++) {
		uint64_t value = *(const uint64_t *)((const char *)p + s->offset);
		const char *comma = "";

		words = text_of("%s %s=", words, s->name);
		if (s->member == NULL)
			words = text_of("%s%" PRIu64, words, value);
		for (unsigned i = 0; s->member != NULL && s->member(i) != NULL; i++)
			if ((value >> i & 1) != 0) {
				words = text_of("%s%s%s", words, comma, s->member(i));
				comma = ",";
			}
	}
	return (text_of("%s drills=%s", words, p->drills));
}

/* ---- what a seed chooses ---- */

/* Each member draws for itself, so a new feature or fault changes no other choice of a seed. */
static uint64_t
choose_set(uint64_t seed, const char *(*member)(unsigned), unsigned salt, unsigned percent)
{
	uint64_t set = 0;

	for (unsigned i = 0; member(i) != NULL; i++) {
		struct dice dice = dice_for(seed, member(i), salt);

		set |= (uint64_t)dice_percent(&dice, percent) << i;
	}
	return (set);
}

static uint64_t
choose_features(uint64_t seed)
{
#define FEATURE_PERCENT(NAME, name, percent) percent,
	static const unsigned percents[] = { FEATURE_LIST(FEATURE_PERCENT) };
	uint64_t set = 0;

	for (unsigned i = 0; i < FEATURES; i++)
		set |= choose_set(seed, feature_name, 0, percents[i]) & UINT64_C(1) << i;
	return (set);
}

struct plan
plan_make(uint64_t seed, char *const *words)
{
	static const unsigned sizes[] = { 1, 1, 3, 3, 3, 3, 3, 3, 4, 5 };
	struct dice dice = dice_for(seed, "plan", 0);
	struct plan p = { .seed = seed, .trace.topic = "" };

	p.servers = sizes[dice_below(&dice, sizeof(sizes) / sizeof(sizes[0]))];
	p.clients = (uint64_t)dice_between(&dice, 2, 5);
	p.seconds = (uint64_t)dice_between(&dice, 2, 8);
	p.features = choose_features(seed);
	p.faults = choose_set(seed, fault_name, 0, (unsigned)dice_scale(&dice, 4, 45));
	p.lasting = choose_set(seed, fault_name, 1, 15);
	p.second = dice_percent(&dice, 15) ? faults_with(IS_ORDERLY) : choose_set(seed, fault_name, UINT32_MAX, 2);
	p.drills = drill_of_seed(seed);
	for (; *words != NULL; words++)
		(void)apply_word(&p, *words);
	return (p);
}
