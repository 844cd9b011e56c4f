#include "config.h"

#include "natsd-front/event/event.h"

#include <stdio.h>

#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/worker/worker.h"

#define ID_CHARS 22
#define SUBJECT_MAX 256

/* As NUIDs look. */
static struct str
make_id(struct worker *w, char id[ID_CHARS])
{
	static const char digits[] =
	    "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	unsigned i;

	for (i = 0; i < ID_CHARS; i++)
		id[i] = digits[worker_random(w, sizeof(digits) - 1)];
	return ((struct str){ id, ID_CHARS });
}

void
event_begin_typed(struct json_out *j, struct buf *out, struct worker *w, const char *type)
{
	char id[ID_CHARS];

	json_begin(j, out, 0);
	json_object_begin(j);
	json_kstr(j, "type", str_of(type));
	json_kstr(j, "id", make_id(w, id));
	json_ktime(j, "timestamp", wall_now(), false);
}

void
event_begin(struct json_out *j, struct buf *out, struct worker *w, const char *type)
{
	event_begin_typed(j, out, w, type);
	server_info(j, &w->settings->o);
}

int
event_end(struct json_out *j)
{
	json_object_end(j);
	return (json_end(j) != 0 ? -1 : buf_add(j->to, "\r\n", 2));
}

static void
submit(struct json_out *j, struct worker *w, struct account *a, const char *subject)
{
	if (json_end(j) == 0)
		sequencer_submit(w->shared->sequencer, a, str_of(subject), buf_str(j->to),
		    ENCODING_NONE);
	buf_free(j->to);
}

void
event_send(struct json_out *j, struct worker *w, struct account *a, const char *subject)
{
	json_object_end(j);
	submit(j, w, a, subject);
}

void
event_of_server(struct worker *w, const char *what)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX];
	struct json_out j;

	snprintf(subject, sizeof(subject), "$SYS.SERVER.%s.%s", w->settings->o.server_id, what);
	if (!own_msg_wanted(w, w->shared->accounts.system, str_of(subject)))
		return;
	json_begin(&j, &body, 0);
	server_info_value(&j, &w->settings->o);
	submit(&j, w, w->shared->accounts.system, subject);
}

void
event_leaf_connect(struct worker *w, const char *account)
{
	struct buf body = BUF_INIT(EVENT_MAX);
	char subject[SUBJECT_MAX + ACCOUNT_NAME_MAX];
	struct json_out j;

	snprintf(subject, sizeof(subject), "$SYS.ACCOUNT.%s.LEAFNODE.CONNECT", account);
	if (!own_msg_wanted(w, w->shared->accounts.system, str_of(subject)))
		return;
	json_begin(&j, &body, 0);
	json_object_begin(&j);
	server_info(&j, &w->settings->o);
	json_kstr(&j, "acc", str_of(account));
	event_send(&j, w, w->shared->accounts.system, subject);
}
