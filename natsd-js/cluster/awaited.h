/*
 * awaited - an API request that this server answers when something else has happened, or its time is over.
 *
 * Unless it awaits an event that it has caused, it stays unfinished meanwhile, so the next natsd-js would run it again.
 */
#ifndef NATSD_JS_CLUSTER_AWAITED_H
#define NATSD_JS_CLUSTER_AWAITED_H

#include "natsd-js/cluster/cluster.h"

enum awaited_event { AWAITS_NOTHING, AWAITS_ELECTION /* in a group */, AWAITS_REMOVAL /* of a server */ };

struct awaited {
	LIST_ENTRY(awaited) link;
	struct js_account *account;
	struct arena memory;
	struct requester requester;
	struct hub_place place; /* of the unfinished request; zeroed: it is finished */
	api_writer *write;
	void *state; /* its argument, in `memory` */
	struct arena taken; /* more memory that is freed with it */
	struct call call;
	enum awaited_event event; /* and the id of its group or server: */
	uint64_t subject;
	struct timer timeout;
};

struct awaited *awaited_new(struct api_call *, api_writer *, size_t state_bytes, int64_t ns);
void awaited_answer(struct awaited *); /* and frees it, unless `write` defers and sets the timeout again */
void awaited_free(struct awaited *);

/* answer_after_election - success, when the group has its next leader or after a second.
 * answer_after_removal - success when the server has left the meta group, or an error after ten seconds. */
void answer_after_election(struct api_call *, const struct group *);
void answer_election(const struct group *);
void answer_after_removal(struct api_call *, uint64_t peer);
void answer_removal(struct cluster *, uint64_t peer);
bool removal_is_awaited(const struct cluster *);

/* refuse_later - after half a second, so that a server that knows better answers first.  -1. */
int refuse_later(struct api_call *, enum api_error, const char *text);

#endif
