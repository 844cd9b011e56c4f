#include "config.h"

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/ack_subject.h"

#define TOKENS_V1 9u
#define TOKENS_V2 11u /* and any that follow: domain and account stand in front of the stream */

/* What is no number is one that nothing has. */
static uint64_t
number_of(struct str token)
{
	uint64_t n;

	return (num_parse_u64(token, 0, UINT64_MAX, &n) == 0 ? n : UINT64_MAX);
}

bool
ack_subject_read(struct str subject, struct ack_subject *a)
{
	struct subject_iter rest = subject_iter(subject);
	struct str tokens[TOKENS_V2], token;
	unsigned n = 0, at;

	while (subject_next(&rest, &token))
		if (n++ < TOKENS_V2)
			tokens[n - 1] = token;
	if ((n != TOKENS_V1 && n < TOKENS_V2) || !str_starts(subject, STR("$JS.ACK.")))
		return (false);
	at = n == TOKENS_V1 ? 2 : 4;
	*a = (struct ack_subject){ .stream = tokens[at], .consumer = tokens[at + 1],
		.delivery = number_of(tokens[at + 2]), .seq = number_of(tokens[at + 3]),
		.number = number_of(tokens[at + 4]), .time = tokens[at + 5], .pending = tokens[at + 6] };
	return (true);
}
