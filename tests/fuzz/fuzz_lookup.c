/* The input is what natsd-lookup sends to a front with one open request of each type. */
#include "config.h"

#include <sys/socket.h>

#include <event2/buffer.h>
#include <event2/event.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-front/net/lookup_link.h"
#include "tests/fuzz/fuzz.h"

struct asked {
	enum lookup_type type;
	struct lookup *lookup;
};

static void
must(bool holds)
{
	if (!holds)
		abort();
}

static void
on_done(void *arg, const struct lookup_result *r)
{
	uint8_t again[LOOKUP_ADDRESS_BYTES];
	union lookup_address address;
	struct asked *a = arg;

	must(a->lookup != NULL);
	a->lookup = NULL;
	if (r->failure != NULL) {
		must(r->failure[0] != '\0' && strchr(r->failure, '\n') == NULL);
		return;
	}
	if (a->type != LOOKUP_HOST) {
		must(r->data.n <= lookup_body_max(a->type));
		return;
	}
	must(r->data.n > 0);
	for (size_t at = 0; at < r->data.n; at += LOOKUP_ADDRESS_BYTES) {
		(void)lookup_address_decode(&address, (const uint8_t *)r->data.p + at, 1);
		must(lookup_address_encode(again, &address.any) && memcmp(again, r->data.p + at, 16) == 0);
	}
}

static void
as_answers(const uint8_t *data, size_t size)
{
	struct asked asked[] = { { LOOKUP_HOST, NULL }, { LOOKUP_ACCOUNT, NULL }, { LOOKUP_OCSP, NULL } };
	struct event_base *base = event_base_new();
	struct lookup_link *link = lookup_link_new(base, NULL, NULL);
	int pair[2];

	must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
	for (size_t i = 0; i < 3; i++) {
		struct lookup_request rq = { .type = asked[i].type, .text = STR("http://a"),
			.done = on_done, .arg = &asked[i] };

		must((asked[i].lookup = lookup_start(link, &rq, NULL)) != NULL);
	}
	lookup_link_connect(link, pair[0]);
	must(size == 0 || write(pair[1], data, size) > 0);
	event_base_loop(base, EVLOOP_NONBLOCK);
	for (size_t i = 0; i < 3; i++)
		lookup_cancel(asked[i].lookup);
	lookup_link_free(link);
	event_base_free(base);
	close(pair[1]);
}

/* Requests too: whatever is accepted is written again byte for byte. */
static void
round_trip(const uint8_t *data, size_t size)
{
	struct evbuffer *in = evbuffer_new(), *out = evbuffer_new();
	struct lookup_msg m;
	size_t n;

	must(evbuffer_add(in, data, size) == 0);
	for (; lookup_peek(in, &m) == 1; lookup_drain(in, &m))
		must(lookup_write(out, &m) == 0);
	n = evbuffer_get_length(out);
	must(n + evbuffer_get_length(in) == size);
	must(n == 0 || memcmp(evbuffer_pullup(out, -1), data, n) == 0);
	evbuffer_free(in);
	evbuffer_free(out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	log_set_levels(LOG_LVL_FATAL, false, false);
	round_trip(data, size);
	as_answers(data, size);
	return (0);
}
