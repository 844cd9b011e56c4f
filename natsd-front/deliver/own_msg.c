#include "config.h"

#include "natsd-front/deliver/own_msg.h"

#include <stdlib.h>
#include <string.h>

#include "common/options/access.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/base/msg.h"
#include "natsd-front/worker/worker.h"

struct own_msg {
	struct own_msg *next;
	struct account *account;
	struct buf body;
	size_t subject_n;
	char subject[];
};

void
own_msg_publish(struct worker *w, struct account *a, struct str subject, const struct buf *body,
    size_t hdr)
{
	(void)own_msg_request(w, a, subject, STR_NONE, body, hdr);
}

static bool
send_with_body(struct worker *w, struct account *a, struct msg m, const struct buf *body)
{
	char line[MSG_LINE_MAX(OWN_MSG_REPLY_MAX)];

	m.source = a->id == ACCOUNT_SYSTEM ? MSG_FROM_SYSTEM : MSG_FROM_ACCOUNT;
	m.body = (struct str){ (const char *)body->data, body->len - 2 };
	m.line = (struct str){ line, msg_line_write(line, m.reply, m.hdr, m.body.n) };
	return (deliver(w, a, &m, NULL) == DELIVER_TAKEN);
}

bool
own_msg_request(struct worker *w, struct account *a, struct str subject, struct str reply,
    const struct buf *body, size_t hdr)
{
	struct msg m = { .subject = subject, .reply = reply, .hdr = (uint32_t)hdr };

	return (send_with_body(w, a, m, body));
}

bool
own_msg_request_far(struct worker *w, struct account *a, struct str subject, struct str reply,
    const struct buf *body)
{
	struct msg m = { .subject = subject, .reply = reply, .far = true };

	return (send_with_body(w, a, m, body));
}

/* ---- at the end of a turn ---- */

bool
own_msg_wanted(const struct worker *w, const struct account *a, struct str subject)
{
	return (w->settings->o.access->system_account != ACCESS_NO_ACCOUNT && !w->stopping &&
	    trie_has(a->trie, subject));
}

void
own_msg_later(struct worker *w, struct account *a, struct str subject, struct buf *body)
{
	struct own_msg *m = malloc(sizeof(*m) + subject.n);

	if (m == NULL) {
		buf_free(body);
		return;
	}
	*m = (struct own_msg){ .account = a, .body = *body, .subject_n = subject.n };
	memcpy(m->subject, subject.p, subject.n);
	if (w->own == NULL)
		w->own = m;
	else
		w->own_last->next = m;
	w->own_last = m;
}

static struct own_msg *
take(struct worker *w)
{
	struct own_msg *m = w->own;

	if (m != NULL)
		w->own = m->next;
	return (m);
}

static void
own_msg_free(struct own_msg *m)
{
	buf_free(&m->body);
	free(m);
}

void
own_msg_send(struct worker *w)
{
	struct own_msg *m;

	while ((m = take(w)) != NULL) {
		own_msg_publish(w, m->account, (struct str){ m->subject, m->subject_n }, &m->body, 0);
		own_msg_free(m);
	}
}

void
own_msg_discard(struct worker *w)
{
	struct own_msg *m;

	while ((m = take(w)) != NULL)
		own_msg_free(m);
}
