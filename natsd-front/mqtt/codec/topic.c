#include "config.h"

#include "natsd-front/mqtt/codec/topic.h"

#include "natsd-front/mqtt/codec/wire.h"

static bool
is_wildcard(char c)
{
	return (c == '+' || c == '#');
}

/* Most topics consist of letters, digits and slashes, which need no closer look. */
static bool
is_ordinary(struct str topic)
{
	for (size_t i = 0; i < topic.n; i++)
		if ((uint8_t)topic.p[i] <= '+' || (uint8_t)topic.p[i] > '~')
			return (false);
	return (topic.n <= UINT16_MAX);
}

const char *
mqtt_topic_fault(struct str topic, bool filter)
{
	if (topic.n == 0)
		return ("topic cannot be empty");
	if (is_ordinary(topic))
		return (NULL);
	if (!mqtt_is_text(topic))
		return ("invalid utf8 or null character in topic");
	for (size_t i = 0; i < topic.n; i++) {
		char c = topic.p[i];

		if (c == '\t' || c == '\n' || c == '\r' || c == '\f' || c == 0x7f)
			return ("character not supported for MQTT topics");
		if (!filter && is_wildcard(c))
			return ("wildcards not allowed in publish's topic");
	}
	return (NULL);
}

bool
mqtt_filter_is_strict(struct str f)
{
	for (size_t i = 0; i < f.n; i++)
		if (is_wildcard(f.p[i]) &&
		    ((i > 0 && f.p[i - 1] != '/') || (i + 1 < f.n && f.p[i + 1] != '/')))
			return (false);
	return (true);
}

static char
in_subject(char c)
{
	switch (c) {
	case '/':
		return ('.');
	case '.':
		return ('/');
	case ' ':
		return ('+');
	case '+':
		return ('*');
	case '#':
		return ('>');
	default:
		return (c);
	}
}

struct str
mqtt_to_subject(struct str topic, char *out)
{
	bool level_is_empty = true;
	size_t n = 0;

	for (size_t i = 0; i < topic.n; i++) {
		char c = topic.p[i];

		if (c == '.' || c == ' ' || (c == '/' && level_is_empty))
			out[n++] = '/';
		out[n++] = in_subject(c);
		level_is_empty = c == '/';
	}
	if (level_is_empty)
		out[n++] = '/';
	return ((struct str){ out, n });
}

struct str
mqtt_to_topic(struct str subject, char *out)
{
	size_t n = 0;

	for (size_t i = 0; i < subject.n; i++) {
		if (subject.p[i] == '.') {
			out[n++] = '/';
		} else if (subject.p[i] != '/') {
			out[n++] = subject.p[i];
		} else if (i + 1 < subject.n && (subject.p[i + 1] == '/' || subject.p[i + 1] == '+')) {
			out[n++] = subject.p[++i] == '/' ? '.' : ' ';
		}
	}
	return ((struct str){ out, n });
}
