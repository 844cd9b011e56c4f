#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/replica/letters.h"

bool
round_read(struct str body, struct round *round)
{
	struct rd in = rd_of(body.p, body.n);

	round->ticket = rd_u64(&in);
	round->meta_index = rd_u64(&in);
	round->more = rd_u8(&in) != 0;
	round->origin = rd_str16(&in);
	round->subject = rd_str32(&in);
	round->letters = in;
	return (!in.short_ && round->origin.n > 0 && round->origin.n <= ORIGIN_MAX && subject_valid_publish(round->subject));
}

bool
round_next(struct round *round, uint64_t *seq, struct store_message *m)
{
	*seq = rd_u64(&round->letters);
	*m = (struct store_message){ .subject = round->subject, .headers = rd_str32(&round->letters) };
	m->payload = rd_str32(&round->letters);
	return (!round->letters.short_);
}

bool
round_reply_read(struct str body, struct round_reply *reply)
{
	struct rd in = rd_of(body.p, body.n);

	reply->ticket = rd_u64(&in);
	reply->stored = rd_str16(&in);
	reply->refused = rd_str16(&in);
	reply->why = rd_str16(&in);
	return (!in.short_ && reply->stored.n % sizeof(uint64_t) == 0 && reply->refused.n % sizeof(uint64_t) == 0);
}
