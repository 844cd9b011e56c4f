/*
 * ack_subject - the reply of a message that a consumer delivered, on which it is acknowledged (jetstream-consumers.md 14.1).
 *
 *	$JS.ACK.<stream>.<consumer>.<delivery>.<sequence>.<number>.<time>.<left>
 *	$JS.ACK.<domain>.<account>.<stream>.<consumer>.<delivery>. and so on, and whatever may follow
 */
#ifndef NATSD_JS_API_ACK_SUBJECT_H
#define NATSD_JS_API_ACK_SUBJECT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

struct ack_subject { /* what is no number counts as the largest, which nothing has */
	struct str stream, consumer;
	uint64_t delivery, seq, number;
	struct str time, pending; /* as text: acknowledgements do not need them */
};

/* ack_subject_read - borrowed from the subject.  false: it is none. */
bool ack_subject_read(struct str subject, struct ack_subject *);

#endif
