#include "config.h"

#include "natsd-front/base/reserved.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/role/admission.h"
#include "natsd-front/worker/shared.h"

#define RECORD_OVERHEAD_BYTES 128u

bool
admission_is_api_request(const struct peer *p, struct str subject)
{
	return (p->index != PEER_JS || reserved_js_request(subject).n != 0 || str_starts(subject, STR("$SYS.")));
}

static void
refuse_link_message(struct worker *w, struct account *a, const struct msg *m)
{
	struct buf body = BUF_INIT(256);

	if (m->reply.n == 0 || a->id == ACCOUNT_SYSTEM || str_starts(m->reply, STR("$JS.")))
		return;
	if (buf_add_str(&body, STR("{\"error\":{\"code\":429,\"err_code\":10167,\"description\":"
	    "\"too many requests\"},\"stream\":\"\",\"seq\":0}\r\n")) == 0)
		own_msg_later(w, a, m->reply, &body);
}

static bool
takes_room(const struct options *o, struct peer *p, const struct account *a, const struct msg *m)
{
	uint32_t *used = &p->reserve_used[a->id % PEER_RESERVE_SHARES];
	size_t listed = ring_out_listed_bytes(p->to);
	uint64_t buffer = options_budget(o, LINK_BUFFER_BYTES, 16), reserve = options_budget(o, RESERVE_BYTES, 32);

	if (p->faulty || p->index != PEER_JS)
		return (!p->faulty && listed == 0);
	if (listed <= buffer / 2)
		*used = 0;
	if (listed <= buffer)
		return (true);
	if (listed > buffer + reserve || *used >= reserve / 8)
		return (false);
	*used += (uint32_t)(m->subject.n + m->body.n + RECORD_OVERHEAD_BYTES);
	return (true);
}

bool
admission_is_of_client(const struct peer *p, const struct msg *m)
{
	return (m->origin == NULL && !(p->index == PEER_JS && m->source == MSG_FROM_JETSTREAM));
}

bool
admission_grants(struct worker *w, struct peer *p, struct account *a, const struct msg *m)
{
	/* natsd-js's own messages skip the next two tests: it publishes, also to itself, before the
	 * supervisor has reported it as up. */
	bool of_client = admission_is_of_client(p, m);

	if (of_client && p->index == PEER_JS && w->early != NULL)
		return (false); /* natsd-js is starting; early.c keeps a copy for later */
	if (of_client && p->state != CTL_PEER_UP && admission_is_api_request(p, m->subject))
		return (false);
	if (takes_room(&w->settings->o, p, a, m))
		return (true);
	if (m->origin == NULL) {
		w->stats.unstored++;
		return (false);
	}
	w->stats.overrun++;
	if (p->index == PEER_JS)
		refuse_link_message(w, a, m);
	return (false);
}
