#include "config.h"

#include "natsd-front/event/peer_event.h"

#include <stdio.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/event.h"

#define TYPE "io.natsd.server.advisory.v1.peer"
#define SUBJECT_MAX 128

/* False: nobody wants it. */
static bool
begin(struct json_out *j, struct buf *body, char subject[SUBJECT_MAX], struct worker *w, const char *peer,
    const char *family, const char *what)
{
	(void)snprintf(subject, SUBJECT_MAX, "$SYS.SERVER.%s.%s.%s", w->settings->o.server_id, family, what);
	if (!w->settings->o.events || w->stopping ||
	    !own_msg_wanted(w, w->shared->accounts.system, str_of(subject)))
		return (false);
	event_begin(j, body, w, TYPE);
	json_kstr(j, "peer", str_of(peer));
	return (true);
}

void
peer_event_of_server(struct worker *w, const char *name, const char *what)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	if (begin(&j, &body, subject, w, name, "PEER", what))
		event_send(&j, w, w->shared->accounts.system, subject);
}

void
peer_event(const struct server_link *l, const char *what)
{
	struct worker *w = l->conn->worker;
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	if (!begin(&j, &body, subject, w, l->name, "PEER", what))
		return;
	json_kstr_oe(&j, "cluster", str_of(l->cluster));
	json_kstr(&j, "acc", str_of(l->conn->account->name));
	event_send(&j, w, w->shared->accounts.system, subject);
}

void
peer_event_route_ended(const struct server_link *l)
{
	const struct conn *c = l->conn;
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	if ((c->reason != REASON_ROUTE_REMOVED && c->reason != REASON_CLUSTER_NAME) ||
	    !begin(&j, &body, subject, c->worker, l->name, "NATSD", "ROUTE_REMOVED"))
		return;
	json_ku64(&j, "rid", c->cid);
	json_kstr(&j, "reason", str_of(reason_text((enum reason)c->reason)));
	event_send(&j, c->worker, c->worker->shared->accounts.system, subject);
}
