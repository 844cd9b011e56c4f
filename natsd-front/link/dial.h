/*
 * dial - one attempt to connect: a delay, the name lookup, and connect(2).
 *
 * The owner embeds a zeroed struct dial, and decides in `done` whether and when to try again.
 * An attempt tries the addresses of a name in random order, until one of them accepts.
 */
#ifndef FRONT_LINK_DIAL_H
#define FRONT_LINK_DIAL_H

#include "natsd-front/link/links.h"

struct dial {
	/*
	 * The owner sets these four members.  `done` takes over `socket`; if that is NULL, `why`
	 * has the reason.  `done` is never called from within dial_start(), and may restart or free
	 * the dial.
	 */
	void (*done)(struct dial *, const struct local_adopt *socket, const char *why);
	/* Optional, called when an attempt to connect is due; false cancels it, without a call of
	 * `done`. */
	bool (*wanted)(struct dial *);
	/*
	 * Optional, called after the name lookup; may remove addresses from `untried`.  If it
	 * removes all, `done` gets NULL for both `socket` and `why`.
	 */
	void (*resolved)(struct dial *);
	/* Time allowed for connecting to each address; 0: one second. */
	int64_t timeout_ms;

	struct links *links;
	struct event ev;
	void (*next_step)(struct dial *, short what);
	struct lookup *lookup; /* the name lookup in progress; NULL: none */
	struct err lookup_failure;
	struct buf untried;    /* resolved addresses not yet tried, LOOKUP_ADDRESS_BYTES each */
	uint8_t address[LOOKUP_ADDRESS_BYTES]; /* the address that was tried last */
	struct local_adopt socket;
	uint64_t token; /* id of the pending request to the supervisor for a socket; 0: none */
	bool connecting;
	unsigned addresses; /* number of addresses that the host last resolved to */
	uint16_t port;
	char host[SERVER_URL_HOST_MAX];
};

void dial_start(struct dial *, struct links *, const struct server_url *, int64_t delay_ms);
void dial_cancel(struct dial *); /* safe even if the attempt is over or never began */

/* dial_take_socket - continues an attempt with the socket that the supervisor has opened for it. */
void dial_take_socket(struct links *, const struct local_dial *);

/*
 * dial_retry_ms - the delay after that many failures in a row: 1 s, or with `backoff` doubling up
 *	to 30 s.
 * dial_reports - whether this failure is to be logged as an error.
 */
int64_t dial_retry_ms(int64_t failures, bool backoff);
bool dial_reports(const struct options *, int64_t failures, bool reconnecting);

#endif
