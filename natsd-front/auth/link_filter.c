#include "config.h"

#include "natsd-front/auth/link_filter.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/crypto/name_hash.h"
#include "common/text/header.h"
#include "natsd-front/base/reserved.h"

#define GATEWAY_PREFIX_BYTES (sizeof("_GR_.123456.123456.") - 1)

struct link_filter *
link_filter_new(enum js_fence fence, const char *own_domain)
{
	size_t n = sizeof("$JS..API.") + strlen(own_domain);
	struct link_filter *f = calloc(1, sizeof(*f) + n);

	if (f == NULL)
		return (NULL);
	f->fence = fence;
	if (own_domain[0] != '\0')
		(void)snprintf(f->own_api, n, "$JS.%s.API.", own_domain);
	return (f);
}

static void
reclaim(struct qsbr_head *head)
{
	permit_free(((struct link_filter *)head)->permit);
	free(head);
}

void
link_filter_retire(struct qsbr *q, struct link_filter *f)
{
	if (f != NULL)
		qsbr_retire(q, &f->retire, reclaim);
}

int
link_filter_replace(struct qsbr *q, struct link_filter *f, struct permit *permit)
{
	struct link_filter *former = link_filter_new(JS_FENCE_NONE, "");

	if (former == NULL) {
		permit_free(permit);
		return (-1);
	}
	former->permit = atomic_exchange(&f->permit, permit);
	link_filter_retire(q, former);
	return (0);
}

/* Each server on the way may take off one prefix. */
struct str
link_filter_subject(struct str s)
{
	while (s.n > GATEWAY_PREFIX_BYTES && str_starts(s, STR("_GR_.")))
		s = (struct str){ s.p + GATEWAY_PREFIX_BYTES, s.n - GATEWAY_PREFIX_BYTES };
	return (s);
}

struct str
link_filter_content(const struct msg *m)
{
	struct str to = link_filter_subject(msg_to(m));

	if (!reserved_mqtt(to))
		return (STR_NONE);
	if (str_starts(to, STR("$MQTT.qos2.in.")))
		return (header_get((struct str){ m->body.p, m->hdr }, STR("Nmqtt-Subject")));
	return (reserved_mqtt_content(str_starts(to, STR("$MQTT.sub.")) ? m->subject : to));
}

bool
link_filter_passes_content(const struct link_filter *f, struct permit_cache *cache,
    const struct msg *m)
{
	const struct permit *permit = f->permit;
	struct str content = permit == NULL ? STR_NONE : link_filter_content(m);

	return (content.n == 0 || permit_cache_publish(cache, permit, content));
}

/* Every domain uses the same names for these.  A shared consumer delivers to a hash of its filter. */
static bool
is_mqtt_state(struct str s)
{
	return (str_starts(s, STR("$MQTT.qos2.")) || str_starts(s, STR("$MQTT.out.")) ||
	    str_starts(s, STR("$MQTT.deliver.")) ||
	    (str_starts(s, STR("$MQTT.sub.")) && s.n == strlen("$MQTT.sub.") + NAME_HASH_CHARS) ||
	    str_starts(s, STR("$JS.ACK.$MQTT_msgs.$MQTT_SHARE_")));
}

bool
link_filter_fences(const struct link_filter *f, struct str s)
{
	if (!str_starts(s, STR("$")) || f->fence == JS_FENCE_NONE)
		return (false);
	if (str_starts(s, STR("$NRG.")))
		return (true);
	if (f->fence == JS_FENCE_RAFT)
		return (false);
	if (f->fence == JS_FENCE_SERVERS_TOO && str_starts(s, STR("$JSC.")))
		return (true);
	if (f->fences_mqtt && is_mqtt_state(s))
		return (true);
	return (str_starts(s, STR("$JS.API.")) || str_starts(s, STR("$KV.")) ||
	    str_starts(s, STR("$OBJ.")));
}

bool
link_filter_confines(const struct link_filter *f, struct str subject)
{
	return (link_filter_fences(f, subject) ||
	    (f->own_api[0] != '\0' && str_starts(subject, str_of(f->own_api))));
}

bool
link_filter_passes(const struct link_filter *f, struct permit_cache *cache, struct str subject,
    struct str queue)
{
	const struct permit *permit = f->permit;

	subject = link_filter_subject(subject);
	if (link_filter_confines(f, subject))
		return (false);
	return (permit == NULL ||
	    (permit_cache_publish(cache, permit, subject) &&
		(queue.n == 0 || permit_cache_deliver(cache, permit, subject, queue))));
}
