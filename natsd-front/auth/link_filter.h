/*
 * link_filter - which messages may be sent on a leaf connection.
 *
 * Each of its subscriptions points here, so that a publisher on any worker passes over a denied
 * queue member, and knows when nobody takes a request.  Only the permit can be replaced.
 */
#ifndef FRONT_AUTH_LINK_FILTER_H
#define FRONT_AUTH_LINK_FILTER_H

#include "common/base/qsbr.h"
#include "natsd-front/auth/permit_cache.h"
#include "natsd-front/base/msg.h"

/* Which of JetStream's subjects stay on their own side. */
enum js_fence {
	JS_FENCE_NONE,
	JS_FENCE_RAFT,	      /* $NRG */
	JS_FENCE_CLIENTS,     /* and $JS.API, $KV, $OBJ */
	JS_FENCE_SERVERS_TOO, /* and $JSC */
};

struct link_filter {
	struct qsbr_head retire; /* first */
	struct permit *_Atomic permit; /* as for publishing, and its queue denials; NULL: all */
	enum js_fence fence;
	bool fences_mqtt; /* MQTT's QoS 2 state and shared consumers stay on their own side too */
	char own_api[]; /* "$JS.<domain>.API.", which is not sent either; may be empty */
};

/* link_filter_new - without a permit.  The domain may be empty.  NULL: no memory.
 * link_filter_retire - frees it and its permit when no worker can hold it.  NULL is fine. */
struct link_filter *link_filter_new(enum js_fence, const char *own_domain);
void link_filter_retire(struct qsbr *, struct link_filter *);

/* link_filter_replace - takes the permit over, and retires the former.  0; -1: no memory. */
int link_filter_replace(struct qsbr *, struct link_filter *, struct permit *);

bool link_filter_fences(const struct link_filter *, struct str subject); /* in both directions */
bool link_filter_confines(const struct link_filter *, struct str subject); /* fenced, or own API */
bool link_filter_passes(const struct link_filter *, struct permit_cache *, struct str subject,
    struct str queue);

/* link_filter_subject - what permissions apply to: the subject without a gateway's reply prefix. */
struct str link_filter_subject(struct str);

/*
 * link_filter_content - the subject of the MQTT message that this one stores, stages or delivers to
 *	a session.  Permissions apply to it as well as to the wrapper.  Empty: it wraps none.
 * link_filter_passes_content - that subject may be sent.
 */
struct str link_filter_content(const struct msg *);
bool link_filter_passes_content(const struct link_filter *, struct permit_cache *, const struct msg *);

#endif
