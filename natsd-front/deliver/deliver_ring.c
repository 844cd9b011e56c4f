/* Messages to and from other workers. */
#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/confirm.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/trail.h"

#define PUT(from, len) (memcpy(p, from, len), p += (len))

/* ---- jobs ---- */

static size_t
job_len(const struct delivery *d, struct str queues)
{
	const struct msg_origin *from = d->msg->origin;

	return (sizeof(struct local_job) + queues.n + (d->exported != NULL ? msg_to(d->exported->msg).n : 0) +
	    (from != NULL ? sizeof(*from) + from->cluster.n + from->trail.n + from->way_back.n : 0));
}

static uint8_t *
put_text(uint8_t *p, struct str text)
{
	return (text.n == 0 ? p : mempcpy(p, text.p, text.n));
}

static uint8_t *
job_fill(uint8_t *p, const struct delivery *d, struct str queues)
{
	const struct msg_origin *from = d->msg->origin;
	struct str subject = d->exported != NULL ? msg_to(d->exported->msg) : STR_NONE;
	struct local_job job = { .exporter = d->exported != NULL ? d->exported->account->id : 0,
		.subject_n = (uint32_t)subject.n, .queues_n = (uint32_t)queues.n, .requested = d->requested,
		.denied = d->denied, .link_source = (uint8_t)(from != NULL ? from->link->source : INTEREST_LOCAL) };

	if (d->search != NULL)
		job.search = d->search->so_far;
	job.search.no_echo = trail_no_echo_of(d);
	if (from != NULL && from->link->outlet != NULL)
		job.search.link = from->link->outlet->handle;
	PUT(&job, sizeof(job));
	p = put_text(put_text(p, queues), subject);
	if (from == NULL)
		return (p);
	PUT(from, sizeof(*from));
	return (put_text(put_text(put_text(p, from->cluster), from->trail), from->way_back));
}

/* Only ROUTE_WORKER may look at a link. */
static const struct server_link *
link_of_job(const struct worker *w, const struct local_job *job)
{
	static const struct server_link stand_ins[INTEREST_SOURCES] = { [INTEREST_LEAF].source = INTEREST_LEAF,
		[INTEREST_HUB].source = INTEREST_HUB, [INTEREST_ROUTE].source = INTEREST_ROUTE,
		[INTEREST_GATEWAY].source = INTEREST_GATEWAY };
	const struct sub *outlet = w->index == ROUTE_WORKER ? slots_find(&w->subs, job->search.link) : NULL;

	return (outlet != NULL ? outlet->conn->link : &stand_ins[job->link_source]);
}

struct job {
	struct local_job head;
	struct str queues, exported_subject;
	struct msg_origin origin; /* unless head.link_source is INTEREST_LOCAL */
};

static void
job_read(const struct worker *w, struct str text, struct job *job)
{
	struct rd in = rd_of(text.p, text.n);

	memcpy(&job->head, rd_bytes(&in, sizeof(job->head)).p, sizeof(job->head));
	job->queues = rd_bytes(&in, job->head.queues_n);
	job->exported_subject = rd_bytes(&in, job->head.subject_n);
	if (job->head.link_source == INTEREST_LOCAL)
		return;
	memcpy(&job->origin, rd_bytes(&in, sizeof(job->origin)).p, sizeof(job->origin));
	job->origin.link = link_of_job(w, &job->head);
	job->origin.cluster = rd_bytes(&in, job->origin.cluster.n);
	job->origin.trail = rd_bytes(&in, job->origin.trail.n);
	job->origin.way_back = rd_bytes(&in, job->origin.way_back.n);
	job->origin.unmapped = STR_NONE;
	job->origin.offered = NULL;
	job->origin.queues = NULL;
	job->origin.nqueues = 0;
}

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
	if (queue.n != 0)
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
		.account = d->account->id,
		.nhandles = nhandles,
		.subject_n = (uint32_t)m->subject.n,
		.to_n = (uint32_t)m->to.n,
		.job_n = queue.n == 0 ? 0 : (uint32_t)job_len(d, queue),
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

void
deliver_remote_away(struct delivery *d, struct handle outlet)
{
	send_record(d, ROUTE_WORKER, LOCAL_DELIVER, &outlet, 1, d->queues, 0);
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
	again.plain_line = STR_NONE;
	again.requested = job->head.requested;
	taken = queue_search(&again, job->queues, search);
	d->denied = again.denied;
	delivery_end(&again);
	return (taken);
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
	struct sub *s;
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
	s = slots_find(&d->w->subs, chosen);
	if (!(taken = s != NULL && deliver_here(d, s))) {
		search = (struct search){ .so_far = job.head.search, .refuser = s, .flags = head.flags & LOCAL_SOLE };
		search.so_far.members_stay |= rec->type == LOCAL_DELIVER;
		taken = choose_again(d, &job, &search);
		*passed_on = search.passed_on;
	}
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
		.claimed = true, .joint = head.joint };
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
	else
		confirm_record(w, rec);
}

void
deliver_discard(const struct ring_rec *rec)
{
	struct local_msg head;

	if (rec->type != LOCAL_DELIVER && rec->type != LOCAL_QUEUE)
		return;
	memcpy(&head, rec->data, sizeof(head));
	if (head.blob != NULL)
		blob_drop(NULL, head.blob);
	msg_trace_done(NULL, head.trace);
	joint_drop(NULL, head.joint, true);
}
