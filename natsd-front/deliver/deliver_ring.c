/* Messages to and from other workers. */
#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/conn/pending_links.h"
#include "natsd-front/deliver/confirm.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/queue_job.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/trail.h"
#include "natsd-front/worker/call.h"

#define PUT(from, len) (memcpy(p, from, len), p += (len))

/* ---- what goes out ---- */

static uint32_t
record_len(const struct local_msg *head, bool inline_body)
{
	size_t n = sizeof(*head) + (size_t)head->nhandles * sizeof(struct handle);

	n += (size_t)head->subject_n + head->to_n + head->job_n + head->line_n;
	if ((head->flags & LOCAL_REPLY_PATH) != 0)
		n += sizeof(struct reply_path);
	if (inline_body)
		n += (size_t)head->body_n + 2;
	assert(n <= UINT32_MAX);
	return ((uint32_t)n);
}

/* A record takes room for all that it keeps alive, so that a full ring stands for a small part of max_pending. */
static uint32_t
record_room(const struct worker *w, struct link *l, const struct blob *blob, uint32_t len)
{
	size_t weight = len, room;

	if (blob != NULL && blob != l->last_blob) {
		weight += blob->size;
		l->last_blob = blob;
	}
	if ((room = weight * w->settings->ring_weight / SETTINGS_RING_WEIGHT_ONE) <= len)
		return (len);
	room = room < LOCAL_ROOM_MAX ? room : LOCAL_ROOM_MAX;
	return (room > len ? (uint32_t)room : len);
}

static void
record_fill(uint8_t *p, const struct delivery *d, const struct local_msg *head,
    const struct handle *handles, struct str queue)
{
	const struct msg *m = d->msg;

	PUT(head, sizeof(*head));
	PUT(handles, head->nhandles * sizeof(*handles));
	if (m->reply_path != NULL)
		PUT(m->reply_path, sizeof(*m->reply_path));
	PUT(m->subject.p, m->subject.n);
	if (m->to.n != 0)
		PUT(m->to.p, m->to.n);
	if (head->job_n != 0)
		p = job_fill(p, d, queue);
	if (head->blob == NULL && m->joined) {
		PUT(m->line.p, m->line.n + m->body.n + 2);
	} else {
		PUT(m->line.p, m->line.n);
		if (head->blob == NULL) {
			PUT(m->body.p, m->body.n);
			PUT("\r\n", 2);
		}
	}
}

/* Who gets it may be gone when it arrives: a PONG of its publisher has to wait (confirm.h). */
static void
note_trust(const struct delivery *d, struct link *l, uint64_t at)
{
	if (d->publisher != NULL && d->source.worker == d->w->index && d->search == NULL) {
		d->publisher->flags |= CONN_TRUSTED;
		l->trusts = true;
	} else {
		l->passed = true;
		l->passed_at = at;
	}
}

/* queue: the groups of a job, which may be none; STR_NONE: the record has no job. */
static void
send_record(struct delivery *d, unsigned to, enum local_type type, const struct handle *handles,
    uint32_t nhandles, struct str queue, uint16_t flags)
{
	struct worker *w = d->w;
	struct link *l = &w->links[to];
	const struct msg *m = d->msg;
	bool inline_body = m->body.n < MSG_PASS_MIN || (m->blob == NULL && m->body.n < MSG_SHARE_MIN);
	struct local_msg head = {
		.cid = d->cid,
		.subs_made = d->subs_made,
		.source = d->source,
		.flags = (uint8_t)(flags | (m->reply_path != NULL ? LOCAL_REPLY_PATH : 0)),
		.source_kind = (uint8_t)m->source,
		.hop = d->hop,
		.account = d->account->id,
		.nhandles = nhandles,
		.subject_n = (uint32_t)m->subject.n,
		.to_n = (uint32_t)m->to.n,
		.job_n = queue.p == NULL ? 0 : (uint32_t)job_len(d, queue),
		.reply_n = (uint32_t)m->reply.n,
		.line_n = (uint32_t)m->line.n,
		.body_n = (uint32_t)m->body.n,
		.hdr = m->hdr,
		.trace = m->trace,
		.joint = d->joint,
	};
	uint32_t n;
	uint64_t at;
	uint8_t *p;

	if (!inline_body && m->blob != NULL) {
		head.blob = m->blob;
		head.blob_at = (size_t)((const uint8_t *)m->body.p - m->blob->data);
	} else if (!inline_body) {
		if (!delivery_share(d)) {
			delivery_lost(w, d->publisher);
			return;
		}
		head.blob = d->blob;
		head.blob_at = d->blob_at;
	}
	n = record_room(w, l, head.blob, record_len(&head, inline_body));
	p = ring_out_reserve(l->to, n);
	if (p == NULL) {
		delivery_lost(w, d->publisher);
		w->congested = true;
		return;
	}
	if (head.blob != NULL)
		blob_share(head.blob);
	msg_trace_hold(head.trace);
	if (head.joint != NULL)
		atomic_fetch_add(&head.joint->holders, 1);
	if ((l->uncounted += m->subject.n + m->line.n + m->body.n) >= STALL_COUNT_BYTES)
		stall_count_out(d, to, &head);
	record_fill(p, d, &head, handles, queue);
	ring_out_commit(l->to, (uint16_t)type, 0, n, &at);
	if (at == UINT64_MAX)
		w->congested = true;
	if (type == LOCAL_QUEUE || d->joint != NULL || ((flags & LOCAL_SOLE) != 0 && m->reply.n != 0))
		note_trust(d, l, at);
}

void
deliver_search_away(struct delivery *d, unsigned worker, struct handle member)
{
	d->search->passed_on = true;
	send_record(d, worker, LOCAL_QUEUE, &member, 1, d->search->queue, d->search->flags);
}

/* Routes and gateways tell the next server where a message came from.  A leaf connection only passes on a mark. */
void
deliver_remote_away(struct delivery *d, struct outlet to, bool is_leaf)
{
	const struct msg_origin *from = d->msg->origin;
	bool needs_origin = from != NULL && (!is_leaf || from->stream_subject_denied);
	struct str queues = d->queues;
	uint32_t hop = 0;

	if (queues.n == 0)
		queues = needs_origin || outlet_eq(to, OUTLET_OF_PREFIX) ? STR("") : STR_NONE;
	if (d->msg->trace != NULL && !outlet_eq(to, OUTLET_OF_PREFIX))
		hop = msg_trace_next_hop(d->msg->trace);
	d->hop = hop <= UINT16_MAX ? (uint16_t)hop : 0;
	send_record(d, to.worker, LOCAL_DELIVER, &to.handle, 1, queues, 0);
	d->hop = 0;
}

void
deliver_fan_out(struct delivery *d, uint16_t flags)
{
	struct worker *w = d->w;
	struct fan *f = w->fan;
	struct fan_list *l;
	uint32_t i, n, at;

	for (i = 0; f->remote != 0; i++) {
		l = &f->to[i];
		for (at = 0; at < l->n; at += n) {
			n = l->n - at < LOCAL_HANDLES_MAX ? l->n - at : LOCAL_HANDLES_MAX;
			send_record(d, i, LOCAL_DELIVER, l->at + at, n, STR_NONE, flags);
		}
		f->remote -= l->n;
		l->n = 0;
	}
	for (i = 0; i < f->nqueues; i++)
		send_record(d, f->queues[i].worker, LOCAL_QUEUE, &f->queues[i].member, 1, f->queues[i].name, flags);
	f->nqueues = 0;
}

/* ---- what comes in ---- */

/* The record's message; its strings lie in the record or its blob.  Returns the handles. */
static const struct handle *
record_msg(const struct ring_rec *rec, struct local_msg *head, struct msg *m, struct str *job)
{
	const char *p = (const char *)rec->data;
	const struct handle *handles;

	memcpy(head, p, sizeof(*head));
	p += sizeof(*head);
	handles = (const struct handle *)(const void *)p;
	p += head->nhandles * sizeof(struct handle);
	m->far = false;
	m->reply_path = (head->flags & LOCAL_REPLY_PATH) != 0 ? (const void *)p : NULL;
	p += m->reply_path != NULL ? sizeof(*m->reply_path) : 0;
	m->subject = (struct str){ p, head->subject_n };
	p += head->subject_n;
	m->to = (struct str){ p, head->to_n };
	p += head->to_n;
	*job = (struct str){ p, head->job_n };
	p += head->job_n;
	m->line = (struct str){ p, head->line_n };
	m->reply = (struct str){ p + 1, head->reply_n };
	m->source = (enum msg_source)head->source_kind;
	m->hdr = head->hdr;
	m->blob = head->blob;
	m->trace = head->trace;
	m->origin = NULL;
	m->joined = head->blob == NULL;
	m->body = (struct str){ head->blob == NULL ? p + head->line_n
						   : (const char *)head->blob->data + head->blob_at,
		head->body_n };
	return (handles);
}

static void
say_nobody(struct delivery *d)
{
	struct worker *w = d->w;
	struct local_nobody n = { d->source.conn, (uint32_t)d->msg->subject.n,
		(uint32_t)d->msg->reply.n, d->subs_made };
	struct link *l;
	struct conn *c;
	uint32_t len;
	uint8_t *p;

	if (n.conn.life == 0 || n.reply_n == 0)
		return;
	if (d->source.worker == w->index) {
		c = slots_find(&w->conns, n.conn);
		if (c != NULL)
			deliver_nobody(w, c, d->msg->subject, d->msg->reply, d->subs_made);
		return;
	}
	l = &w->links[d->source.worker];
	len = (uint32_t)sizeof(n) + n.subject_n + n.reply_n;
	p = ring_out_reserve(l->to, len);
	if (p == NULL)
		return;
	memcpy(p, &n, sizeof(n));
	memcpy(p + sizeof(n), d->msg->subject.p, n.subject_n);
	memcpy(p + sizeof(n) + n.subject_n, d->msg->reply.p, n.reply_n);
	ring_out_commit(l->to, LOCAL_NOBODY, 0, len, NULL);
}

void
joint_drop(struct delivery *d, struct joint *j, bool taken)
{
	if (j == NULL)
		return;
	if (taken)
		atomic_store(&j->taken, true);
	else if (d != NULL && d->denied)
		atomic_store(&j->denied, true);
	if (atomic_fetch_sub(&j->holders, 1) != 1)
		return;
	if (d != NULL && !atomic_load(&j->taken)) {
		say_nobody(d);
		d->denied = atomic_load(&j->denied);
		delivery_untaken(d);
	}
	free(j);
}

/* The chosen member or link has not taken the job.  The search begins in the account that it was published in. */
static bool
choose_again(struct delivery *d, const struct job *job, struct search *search)
{
	struct delivery again = *d;
	bool taken;

	if (d->exported != NULL) {
		again.account = d->exported->account;
		again.msg = d->exported->msg;
		again.exported = NULL;
	}
	again.blob = NULL;
	again.hop = 0;
	again.plain_line = STR_NONE;
	again.requested = job->head.requested;
	taken = queue_search(&again, job->queues, search);
	d->denied = again.denied;
	delivery_end(&again);
	return (taken);
}

/* Adds it to the links that the search leaves out. */
static bool
choose_another_link(struct delivery *d, const struct job *job, struct outlet refuser, struct search *search)
{
	struct buf refused = BUF_INIT(INT32_MAX);
	bool taken = false;

	if (buf_add(&refused, &refuser, sizeof(refuser)) != 0 || (job->refused.n != 0 && buf_add_str(&refused, job->refused) != 0)) {
		delivery_lost(d->w, d->publisher);
	} else {
		search->refused = buf_str(&refused);
		taken = choose_again(d, job, search);
	}
	buf_free(&refused);
	return (taken);
}

/* chosen: a member, a link, or nobody in particular.  search->passed_on: another worker has it now. */
static bool
offer_job(struct delivery *d, const struct job *job, enum local_type type, struct handle chosen, struct search *search)
{
	struct outlet link = { chosen, d->w->index };
	struct sub *s = slots_find(&d->w->subs, chosen);
	struct search step = *search;
	bool taken;

	if (outlet_eq(link, OUTLET_OF_PREFIX))
		return (d->w->hooks->follow_prefix(d->w, d->account, d->msg));
	if (type == LOCAL_DELIVER) {
		search->so_far.members_stay = true;
		return ((s != NULL && deliver_here(d, s)) || (job->queues.n != 0 && choose_another_link(d, job, link, search)));
	}
	if (job->head.round < ROUND_LINKS || chosen.life == 0) {
		search->refuser = s;
		return ((s != NULL && deliver_here(d, s)) || choose_again(d, job, search));
	}
	step.round = (enum round)job->head.round;
	step.queue = job->queues;
	d->search = &step;
	taken = trail_take(d, s);
	d->search = NULL;
	return (taken || (step.round != ROUNDS && choose_another_link(d, job, link, search)));
}

/* For one member or link.  *passed_on: another worker has it now. */
static bool
take_job(struct delivery *d, struct msg *m, const struct ring_rec *rec, struct str text, bool *passed_on)
{
	struct local_msg head;
	struct search search;
	struct handle chosen;
	struct delivery exported;
	struct msg before;
	struct job job;
	bool taken;

	memcpy(&head, rec->data, sizeof(head));
	memcpy(&chosen, (const uint8_t *)rec->data + sizeof(head), sizeof(chosen));
	job_read(d->w, text, &job);
	m->origin = job.head.link_source != INTEREST_LOCAL ? &job.origin : NULL;
	d->queues = job.queues;
	d->denied = job.head.denied;
	if (job.exported_subject.n != 0) {
		before = *m;
		msg_set_to(&before, job.exported_subject);
		delivery_begin(&exported, d->w, accounts_get(&d->w->shared->accounts, job.head.exporter), &before, NULL);
		d->exported = &exported;
	}
	search = (struct search){ .so_far = job.head.search, .refused = job.refused, .flags = head.flags & LOCAL_SOLE };
	taken = offer_job(d, &job, (enum local_type)rec->type, chosen, &search);
	*passed_on = search.passed_on;
	m->origin = NULL;
	d->exported = NULL;
	return (taken);
}

static void
on_msg(struct worker *w, const struct ring_rec *rec)
{
	struct local_msg head;
	struct msg m;
	struct str job;
	const struct handle *handles = record_msg(rec, &head, &m, &job);
	struct delivery d = { .w = w, .msg = &m, .source = head.source, .cid = head.cid,
		.subs_made = head.subs_made,
		.account = accounts_get(&w->shared->accounts, head.account),
		.claimed = true, .hop = head.hop, .joint = head.joint };
	bool taken = false, passed_on = false;
	struct handle h;
	struct sub *s;

	/* Its publisher may by now be one of ours: a queue member was chosen again. */
	if (head.source.worker == w->index && head.source.conn.life != 0)
		d.publisher = slots_find(&w->conns, head.source.conn);
	if (job.n != 0)
		taken = take_job(&d, &m, rec, job, &passed_on);
	for (uint32_t i = 0; job.n == 0 && i < head.nhandles; i++) {
		memcpy(&h, handles + i, sizeof(h));
		if ((s = slots_find(&w->subs, h)) != NULL)
			taken |= deliver_here(&d, s);
	}
	if (!taken && (head.flags & LOCAL_SOLE) != 0) {
		say_nobody(&d);
		delivery_untaken(&d);
	}
	joint_drop(&d, head.joint, taken && !passed_on);
	delivery_end(&d);
	if (head.counted != 0)
		stall_count_in(w, &head);
	if (head.blob != NULL)
		blob_drop(w->mem.blobs, head.blob);
	msg_trace_done(w, head.trace);
	msg_trace_send(w);
}

static void
on_nobody(struct worker *w, const struct ring_rec *rec)
{
	struct local_nobody n;
	const char *p = (const char *)rec->data + sizeof(n);
	struct conn *c;

	memcpy(&n, rec->data, sizeof(n));
	c = slots_find(&w->conns, n.conn);
	if (c != NULL)
		deliver_nobody(w, c, (struct str){ p, n.subject_n },
		    (struct str){ p + n.subject_n, n.reply_n }, n.subs_made);
}

void
deliver_record(struct worker *w, const struct ring_rec *rec)
{
	if (rec->type == LOCAL_DELIVER || rec->type == LOCAL_QUEUE)
		on_msg(w, rec);
	else if (rec->type == LOCAL_NOBODY)
		on_nobody(w, rec);
	else if (rec->type == LOCAL_HOLD || rec->type == LOCAL_RELEASE)
		stall_record(w, rec);
	else if (rec->type == LOCAL_CROWDED)
		pending_links_record(w, rec);
	else if (rec->type == LOCAL_CALL)
		call_run(w, rec);
	else
		confirm_record(w, rec);
}

void
deliver_discard(const struct ring_rec *rec)
{
	struct local_msg head;

	if (rec->type == LOCAL_CALL)
		call_discard(rec);
	if (rec->type != LOCAL_DELIVER && rec->type != LOCAL_QUEUE)
		return;
	memcpy(&head, rec->data, sizeof(head));
	if (head.blob != NULL)
		blob_drop(NULL, head.blob);
	msg_trace_done(NULL, head.trace);
	joint_drop(NULL, head.joint, true);
}
