/*
 * requests - turns the fuzzer's bytes into messages that a client may send.
 *
 * Each is a template in which `%` and a letter stand for one entry of a table, which may have such marks itself.
 * One byte chooses each entry, so a mutation changes one setting, header or subject.
 */
#ifndef TESTS_FUZZ_JS_REQUESTS_H
#define TESTS_FUZZ_JS_REQUESTS_H

#include "common/base/cursor.h"

/* choose - a number below n; 0 when the input is used up. */
static inline unsigned
choose(struct rd *in, size_t n)
{
	return ((unsigned)(rd_u8(in) % n));
}

/* send_api_request - any but a publish.  send_publish - one message.
 * send_series - many alike, which may be a batch.  send_reply - an acknowledgement of a recent delivery. */
void send_api_request(struct rd *);
void send_stream_creation(struct rd *);
void send_publish(struct rd *);
void send_series(struct rd *);
void send_reply(struct rd *);

#endif
