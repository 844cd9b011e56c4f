/* Rounds of dead letters and their replies: the parts of one that is accepted add up to no more than its bytes. */
#include "config.h"

#include <assert.h>

#include "natsd-js/replica/letters.h"
#include "tests/fuzz/fuzz.h"

static void
read_request(struct str body)
{
	struct store_message m;
	struct round round;
	uint64_t seq;
	size_t used;

	if (!round_read(body, &round))
		return;
	assert(round.origin.n <= ORIGIN_MAX && round.subject.n > 0);
	used = 8 + 8 + 1 + 2 + round.origin.n + 4 + round.subject.n;
	while (round_next(&round, &seq, &m)) {
		used += 8 + 4 + m.headers.n + 4 + m.payload.n;
		assert(used + rd_left(&round.letters) == body.n);
	}
}

static void
read_reply(struct str body)
{
	struct round_reply reply;

	if (!round_reply_read(body, &reply))
		return;
	assert(reply.stored.n % 8 == 0 && reply.refused.n % 8 == 0);
	assert(8 + 3 * 2 + reply.stored.n + reply.refused.n + reply.why.n <= body.n);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str body = { (const char *)data, size };

	read_request(body);
	read_reply(body);
	return (0);
}
