#include "config.h"

#include "natsd-front/role/early.h"

#include <stdlib.h>

#include "common/message/ctl.h"
#include "common/options/access.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/role/peer.h"

#define EARLY_MS 30000	 /* then natsd-js counts as absent */
#define COPY_BYTES 128u /* beside its texts: more than a copy takes here or in the ring */

struct copy {
	struct copy *next;
	struct account *account;
	size_t subject_len, reply_len, body_len;
	uint32_t header_len;
	char text[]; /* subject, reply, body */
};

struct early {
	struct copy *first, **end;
	size_t room; /* all copies must fit into the ring at once */
	struct mono until;
	bool synced;
};

void
early_begin(struct worker *w)
{
	struct early *early = calloc(1, sizeof(*early));

	if (early == NULL)
		fatal("no memory for worker %u", w->index);
	early->end = &early->first;
	early->room = ring_size(ring_out_ring(w->peers[PEER_JS]->to)) / 4;
	early->until = mono_add_ms(w->now, EARLY_MS);
	w->early = early;
}

void
early_free(struct early *early)
{
	struct copy *copy;

	while (early != NULL && (copy = early->first) != NULL) {
		early->first = copy->next;
		free(copy);
	}
	free(early);
}

static void
send_copy(struct worker *w, const struct copy *copy)
{
	struct account *a = copy->account;
	struct msg m = { .subject = { copy->text, copy->subject_len },
		.reply = { copy->text + copy->subject_len, copy->reply_len },
		.body = { copy->text + copy->subject_len + copy->reply_len, copy->body_len },
		.hdr = copy->header_len };
	struct delivery d = { .w = w, .account = a, .msg = &m };
	const struct trie_result *r = trie_cache_match(w->cache, a->id, a->trie, m.subject);

	for (uint32_t i = 0; r != NULL && i < r->plain; i++) {
		struct sub *s = (struct sub *)r->subs[i];

		if (s->kind == SUB_ROLE && s->role == PEER_JS)
			(void)peer_take_msg(&d, s);
	}
}

static void
finish(struct worker *w)
{
	struct early *early = w->early;

	w->early = NULL;
	peers_look(w);
	for (const struct copy *copy = early->first; copy != NULL; copy = copy->next)
		if (early->synced)
			send_copy(w, copy);
		else
			w->stats.unstored++;
	if (!early->synced && early->first != NULL)
		log_warn("natsd-js is not ready: streams miss what was published since the start");
	early_free(early);
	while (w->role_wait.head != NULL)
		conn_resume(w->role_wait.head, CONN_PAUSE_ROLE);
}

void
early_update(struct worker *w, bool synced)
{
	const struct peer *js = w->peers[PEER_JS];

	if (w->early == NULL)
		return;
	w->early->synced |= synced;
	if (js != NULL &&
	    (js->state == CTL_PEER_STARTING || (js->state == CTL_PEER_UP && !w->early->synced)))
		return;
	finish(w);
}

static bool
must_wait(const struct conn *c, struct str subject, struct str reply, size_t size)
{
	if (str_starts(subject, STR("$JS.")))
		return (true);
	if (c->worker->settings->imports != NULL && deliver_must_wait(c->worker, c->account, subject))
		return (true); /* copies do not cross into other accounts */
	if (!c->limits->said->jetstream.enabled)
		return (false);
	return (COPY_BYTES + subject.n + reply.n + size > c->worker->early->room ||
	    (reply.n != 0 && !trie_has(c->account->trie, subject)));
}

bool
early_hold(struct conn *c, struct str subject, struct str reply, size_t size)
{
	struct worker *w = c->worker;

	if (!mono_before(w->now, w->early->until)) {
		finish(w);
		return (false);
	}
	if (!must_wait(c, subject, reply, size))
		return (false);
	conn_pause(c, CONN_PAUSE_ROLE, w->early->until);
	return (true);
}

void
early_keep(struct conn *c, const struct msg *m)
{
	size_t n = m->subject.n + m->reply.n + m->body.n;
	struct early *early = c->worker->early;
	struct copy *copy;
	struct wr text;

	if (!c->limits->said->jetstream.enabled || msg_trace_only(m->trace))
		return;
	if ((copy = malloc(sizeof(*copy) + n)) == NULL) {
		c->worker->stats.dropped++;
		return;
	}
	*copy = (struct copy){ .account = c->account, .subject_len = m->subject.n,
		.reply_len = m->reply.n, .body_len = m->body.n, .header_len = m->hdr };
	text = wr_of(copy->text, n);
	wr_bytes(&text, m->subject.p, m->subject.n);
	wr_bytes(&text, m->reply.p, m->reply.n);
	wr_bytes(&text, m->body.p, m->body.n);
	*early->end = copy;
	early->end = &copy->next;
	early->room = early->room > COPY_BYTES + n ? early->room - COPY_BYTES - n : 0;
}
