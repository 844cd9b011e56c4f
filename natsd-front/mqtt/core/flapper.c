#include "config.h"

#include "natsd-front/mqtt/core/flapper.h"

#include <stdlib.h>

#include "natsd-front/mqtt/core/env.h"

/* After CYCLES connections within WINDOW_NS the delay doubles, until STABLE_S pass without one. */
#define CYCLES 3
#define WINDOW_NS (10 * NS_PER_S)
#define DELAY_MAX_S 30u
#define STABLE_S 60

struct mqtt_flapper {
	TAILQ_ENTRY(mqtt_flapper) link;
	uint64_t key;
	struct mono seen, banned_until;
	struct mono connects[CYCLES]; /* oldest first; 0: none */
	unsigned delay_s;
};

static uint64_t
key_of(const struct mqtt_device *d)
{
	return (mqtt_hash_key(str_of(d->id)) ^ d->user << 1);
}

static bool
is_stable(const struct mqtt_flapper *f, struct mono now)
{
	return (mono_diff_ns(now, f->seen) > (STABLE_S + (int64_t)f->delay_s) * NS_PER_S);
}

static void
prune(struct mqtt_tenant *t, struct mono now)
{
	for (struct mqtt_flapper *f = TAILQ_FIRST(&t->flappers_by_age), *next;
	    f != NULL && is_stable(f, now); f = next) {
		next = TAILQ_NEXT(f, link);
		TAILQ_REMOVE(&t->flappers_by_age, f, link);
		id_table_remove(&t->flappers, f->key);
		free(f);
	}
}

/* NULL: no memory, and the device is not slowed down. */
static struct mqtt_flapper *
touch(struct mqtt_tenant *t, uint64_t key)
{
	struct mono now = t->broker->now;
	struct mqtt_flapper *f;

	prune(t, now);
	if ((f = id_table_get(&t->flappers, key)) != NULL) {
		TAILQ_REMOVE(&t->flappers_by_age, f, link);
	} else if ((f = calloc(1, sizeof(*f))) == NULL || id_table_put(&t->flappers, key, f) != 0) {
		free(f);
		return (NULL);
	}
	if (is_stable(f, now))
		f->delay_s = 0;
	f->key = key;
	f->seen = now;
	TAILQ_INSERT_TAIL(&t->flappers_by_age, f, link);
	return (f);
}

unsigned
mqtt_flapper_delay(struct mqtt_tenant *t, const struct mqtt_device *d)
{
	struct mqtt_flapper *f;

	if (!mqtt_options(t)->mqtt_flapper || d->assigned_id || (f = touch(t, key_of(d))) == NULL)
		return (0);
	if (f->delay_s > 0)
		f->delay_s = 2 * f->delay_s < DELAY_MAX_S ? 2 * f->delay_s : DELAY_MAX_S;
	else if (f->connects[0].ns != 0 && mono_diff_ns(f->seen, f->connects[0]) <= WINDOW_NS)
		f->delay_s = 1;
	memmove(f->connects, f->connects + 1, (CYCLES - 1) * sizeof(f->connects[0]));
	f->connects[CYCLES - 1] = f->seen;
	return (f->delay_s);
}

void
mqtt_flapper_ban(struct mqtt_tenant *t, const struct mqtt_device *d)
{
	struct mqtt_flapper *f = touch(t, key_of(d));

	if (f != NULL)
		f->banned_until = mono_add_ns(f->seen, MQTT_BAN_NS);
}

bool
mqtt_flapper_is_banned(const struct mqtt_tenant *t, const struct mqtt_device *d)
{
	const struct mqtt_flapper *f = id_table_get(&t->flappers, key_of(d));

	return (f != NULL && mono_before(t->broker->now, f->banned_until));
}

void
mqtt_flappers_free(struct mqtt_tenant *t)
{
	prune(t, (struct mono){ INT64_MAX });
	id_table_free(&t->flappers);
}
