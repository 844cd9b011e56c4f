/*
 * What a request on the system account says: the first byte picks the service, the rest is its body.
 */
#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/options/options.h"
#include "natsd-front/request/service.h"
#include "tests/fuzz/fuzz.h"

static const struct options *
server(void)
{
	static struct options o;
	static bool made;

	if (!made) {
		assert(options_init(&o, NULL) == 0);
		free(o.server_id);
		o.server_id = strdup("NABC");
		assert(o.server_id != NULL);
		made = true;
	}
	return (&o);
}

static unsigned
count(void)
{
	unsigned n = 0;

	while (service_at(n) != NULL)
		n++;
	return (n);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct request_options o = { .cid = 0 };
	char why[JSON_RECORD_WHY_MAX] = "";
	const struct service *s;
	struct str body;

	if (size == 0)
		return (0);
	s = service_at(data[0] % count());
	body = (struct str){ (const char *)data + 1, size - 1 };
	if (s->options == NULL)
		return (0);
	if (json_record_read(body, s->options, &o, why) == 0)
		(void)request_is_for(&o, server());
	else
		assert(why[0] != '\0');
	request_options_free(&o);
	return (0);
}
