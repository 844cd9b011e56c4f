#include "config.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/account/sub.h"
#include "common/base/keyed_hash.h"

static struct sub *
sub_alloc(enum sub_kind kind, struct str sid, struct str subject, struct str queue, size_t extra)
{
	struct sub *s = calloc(1, sizeof(*s) + sid.n + subject.n + queue.n + extra);

	if (s == NULL)
		return (NULL);
	s->kind = (uint8_t)kind;
	s->sid_n = (uint32_t)sid.n;
	s->subject_n = (uint32_t)subject.n;
	s->queue_n = (uint32_t)queue.n;
	s->sid_hash = (uint32_t)keyed_hash(sid);
	if (sid.n != 0)
		memcpy(s->text, sid.p, sid.n);
	if (subject.n != 0)
		memcpy(s->text + sid.n, subject.p, subject.n);
	if (queue.n != 0)
		memcpy(s->text + sid.n + subject.n, queue.p, queue.n);
	return (s);
}

struct sub *
sub_new(enum sub_kind kind, struct str sid, struct str subject, struct str queue)
{
	return (sub_alloc(kind, sid, subject, queue, 0));
}

struct sub *
sub_new_remote(struct str sid, struct str subject, struct str queue, struct str origin)
{
	struct sub *s = sub_alloc(SUB_REMOTE, sid, subject, queue, origin.n);

	if (s != NULL && origin.n != 0) {
		memcpy(s->text + sid.n + subject.n + queue.n, origin.p, origin.n);
		s->origin_n = origin.n;
	}
	return (s);
}

static void
denials_reclaim(struct qsbr_head *head)
{
	permit_free(((struct sub_denials *)head)->permit);
	free(head);
}

void
sub_show_permit(struct qsbr *q, struct sub *s, const struct permit *permit)
{
	struct sub_denials *now = NULL, *former;

	if (s->queue_n == 0)
		return;
	if (permit != NULL && permit_overlaps(permit, sub_subject(s), sub_queue(s)) && (now = malloc(sizeof(*now))) != NULL)
		*now = (struct sub_denials){ .permit = permit_hold(permit) };
	if ((former = atomic_exchange(&s->denials, now)) != NULL)
		qsbr_retire(q, &former->retire, denials_reclaim);
}

void
sub_free(struct sub *s)
{
	struct sub_denials *denials = s != NULL && s->kind == SUB_CONN ? s->denials : NULL;

	if (denials != NULL)
		denials_reclaim(&denials->retire);
	free(s);
}

static void
sub_reclaim(struct qsbr_head *head)
{
	sub_free((struct sub *)(void *)((char *)head - offsetof(struct sub, retire)));
}

void
sub_retire(struct qsbr *q, struct sub *s)
{
	qsbr_retire(q, &s->retire, sub_reclaim);
}

static struct str
sid_of(const void *s)
{
	return (sub_sid(s));
}

struct sub *
sub_map_find(const struct id_table *m, struct str sid)
{
	return (id_table_find(m, (uint32_t)keyed_hash(sid), sid, sid_of));
}

int
sub_map_add(struct id_table *m, struct sub *s)
{
	return (id_table_add(m, s->sid_hash, s));
}

void
sub_map_remove(struct id_table *m, struct sub *s)
{
	id_table_remove_item(m, s->sid_hash, s);
	if (m->count == 0)
		id_table_free(m);
}
