/*
 * throttle - holds a client to the rate limits of its user and its account (account/rate_limit.h).
 *
 * Only a connection with a limit has a struct throttle.  A message that comes too early stays in its
 * input; the connection is paused (CONN_PAUSE_RATE) and resumed by its own timer.  Only its worker
 * comes here.
 *
 * If the peer of a held connection closes, the connection becomes a leftover (CONN_LEFTOVER): it is
 * read to its end at the limited rate, but has left its queue groups and counts against no
 * max_connections.  TCP shows no close before the peer's unsent data has arrived, so the queue
 * subscriptions of a connection that is behind are chosen only if no other member is available.
 */
#ifndef FRONT_CONN_THROTTLE_H
#define FRONT_CONN_THROTTLE_H

#include "common/options/rate_rule.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/image/image.h"

#define THROTTLE_LEFTOVERS_MAX 1024u /* of one account; further ones are closed unread */

struct throttle_report {
	bool limited, behind; /* it has a limit; throttle_is_behind() */
	int64_t held_ns;      /* in all */
	enum rate_kind holder; /* the limit that has held it last */
};

/* throttle_bind - looks its limits up: after a login, and under new settings, which own them.
 * Without memory the connection is closed.  throttle_end - it is closed. */
void throttle_bind(struct conn *);
void throttle_end(struct conn *);

/* throttle_admit - for a connection with a throttle.  False: it is paused, and has to offer the
 * same message again. */
bool throttle_admit(struct conn *, uint32_t bytes);

/* throttle_defer - the admitted message waits for something else, and is not to be charged again. */
void throttle_defer(struct conn *);

/* throttle_wake - when its timer has to fire; 0: never.  throttle_on_timer - that timer has fired. */
struct mono throttle_wake(const struct conn *);
void throttle_on_timer(struct conn *);

/* throttle_is_behind - it is held, or was a moment ago, so more input may wait in its socket.
 * throttle_held_within - it was held during the last ns. */
bool throttle_is_behind(const struct conn *);
bool throttle_held_within(const struct conn *, int64_t ns);

/* throttle_leave_account - before it moves to another one, where it is no leftover until it is held. */
void throttle_leave_account(struct conn *);

/* throttle_write_failed - because the peer has closed.  True: it stays as a leftover. */
bool throttle_write_failed(struct conn *);

struct throttle_report throttle_report(const struct conn *);

/* For an image.  throttle_unpack - after the login; the debt itself belongs to the limits. */
void throttle_pack(const struct conn *, struct image_out *);
void throttle_unpack(struct conn *, const struct image_throttle *);

#endif
