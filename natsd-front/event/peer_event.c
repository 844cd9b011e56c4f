#include "config.h"

#include "natsd-front/event/peer_event.h"

#include <stdio.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/event/event.h"

#define TYPE "io.natsd.server.advisory.v1.peer"
#define SUBJECT_MAX 128

void
peer_event(const struct server_link *l, const char *what)
{
	struct worker *w = l->conn->worker;
	struct account *system = w->shared->accounts.system;
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	(void)snprintf(subject, sizeof(subject), "$SYS.SERVER.%s.PEER.%s", w->settings->o.server_id,
	    what);
	if (!w->settings->o.events || w->stopping || !own_msg_wanted(w, system, str_of(subject)))
		return;
	event_begin(&j, &body, w, TYPE);
	json_kstr(&j, "peer", str_of(l->name));
	if (l->conn->listener == LISTENER_LEAF) {
		json_kstr_oe(&j, "cluster", str_of(l->cluster));
		json_kstr(&j, "acc", str_of(l->conn->account->name));
	}
	event_send(&j, w, system, subject);
}
