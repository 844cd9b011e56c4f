/*
 * The header block of a published message: read and rewritten, with its TTL and its schedule.  The
 * time zone header is taken as a TZ rule.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/mono.h"
#include "natsd-js/schedule/schedule_pattern.h"
#include "natsd-js/stream/headers.h"
#include "tests/fuzz/fuzz.h"

#define NOW (INT64_C(1900000000) * NS_PER_S)

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const ttl[] = { "Nats-TTL:", NULL };
	struct str block = { (const char *)data, size };
	struct arena memory = ARENA_INIT;
	struct js_headers h, rewritten;
	struct pattern pattern;
	struct zone zone;
	int64_t ns;

	headers_read(&h, block);
	headers_read(&rewritten, headers_without(&memory, block, ttl));
	if (rewritten.ttl.p != NULL || !str_eq(rewritten.id, h.id))
		abort();
	if (h.ttl.n > 0 && ttl_parse(h.ttl, &ns) == 0 && ns < NS_PER_S)
		abort();
	if (zone_parse(h.schedule_zone, &zone) != 0)
		zone = (struct zone){ .standard = 0 };
	if (pattern_parse(h.schedule, &pattern) == 0 && pattern.kind != PATTERN_AT &&
	    pattern_next(&pattern, &zone, NOW, NOW, &ns) == 0 && ns <= NOW)
		abort();
	arena_free(&memory);
	return (0);
}
