#include "config.h"

#include "natsd-front/mqtt/core/env.h"

#include <stdio.h>

#define LINE_MAX_BYTES 1024 /* texts from clients are quoted, and thereby short */

int
mqtt_inbox_open(struct mqtt_tenant *t, struct mqtt_inbox *inbox, struct str subject, struct str queue)
{
	if (inbox->sub == NULL)
		inbox->sub = t->broker->env->listen(t, inbox, subject, queue);
	return (inbox->sub == NULL ? -1 : 0);
}

void
mqtt_inbox_close(struct mqtt_tenant *t, struct mqtt_inbox *inbox)
{
	if (inbox->sub != NULL)
		t->broker->env->unsubscribe(inbox->sub);
	inbox->sub = NULL;
}

const char *
mqtt_unique(struct mqtt_broker *b, char out[MQTT_UNIQUE_CHARS + 1])
{
	static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

	b->env->random(b, out, MQTT_UNIQUE_CHARS);
	for (size_t i = 0; i < MQTT_UNIQUE_CHARS; i++)
		out[i] = digits[(uint8_t)out[i] % (sizeof(digits) - 1)];
	out[MQTT_UNIQUE_CHARS] = '\0';
	return (out);
}

uint32_t
mqtt_random(struct mqtt_broker *b)
{
	uint32_t n;

	b->env->random(b, &n, sizeof(n));
	return (n);
}

uint64_t
mqtt_hash_key(struct str name)
{
	char hash[NAME_HASH_CHARS + 1];
	uint64_t key;

	memcpy(&key, name_hash(name, hash).p, sizeof(key));
	return (key);
}

void
mqtt_log(const struct mqtt_tenant *t, const struct mqtt_device *d, enum log_level level,
    const char *fmt, ...)
{
	const struct mqtt_broker *b = d != NULL ? d->broker : t->broker;
	char text[LINE_MAX_BYTES];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	b->env->log(t, d, level, false, text);
}
