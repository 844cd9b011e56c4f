/*
 * What rig.c, the server's life, and front.c, its hub and front, share.
 */
#ifndef TESTS_FUZZ_JS_RIG_PRIV_H
#define TESTS_FUZZ_JS_RIG_PRIV_H

#include "natsd-js/jetstream.h"
#include "tests/fuzz/js/rig.h"

struct hub {
	struct options options;
	struct account_table *accounts;
	uint32_t life;
	struct jetstream *js;
};

/* front_feed - hands over the requests and reports that natsd-js has not seen, for a slice.
 * front_forget_js - its subscriptions and watches end, and the next one gets the unfinished requests again.
 * front_reset - a new server: all is dropped. */
void front_feed(struct hub *);
void front_forget_js(void);
void front_reset(void);

bool front_has_input(void);
size_t front_unfinished(void);

#endif
