#include "config.h"

#include "natsd-js/stream/quotes.h"

#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/stream/task.h"

/* Prefixes of a stream's metadata keys whose values contain no subject, header or payload of a
 * message, so that erasing a message can leave them alone. */
static const char *const impersonal[] = {
	"cursor/", "open/", "pull/", "replica/", "losses", "letters/", "mirror/", "source/", "bypassed",
};

static uint64_t
quotes_of_last(struct str value)
{
	struct rd in = rd_of(value.p, value.n);
	uint64_t seq = rd_u64(&in);

	(void)rd_u64(&in);
	/* Any bytes after the sequence and the time are the message's id. */
	return (rd_left(&in) > 0 ? seq : STORE_QUOTES_NONE);
}

static bool
has_filter(struct str consumer)
{
	struct str name = STR("\"filter_subject");

	return (consumer.n > 0 && memmem(consumer.p, consumer.n, name.p, name.n) != NULL);
}

uint64_t
quotes_of(struct str key, struct str value)
{
	for (size_t i = 0; i < sizeof(impersonal) / sizeof(impersonal[0]); i++)
		if (str_starts(key, str_of(impersonal[i])))
			return (STORE_QUOTES_NONE);
	if (str_eq(key, STR("last")))
		return (quotes_of_last(value));
	if (str_eq(key, STR("tasks")) && !tasks_may_quote(value))
		return (STORE_QUOTES_NONE);
	if (str_starts(key, STR("consumer/")) && !has_filter(value))
		return (STORE_QUOTES_NONE);
	return (STORE_QUOTES_ANY);
}
