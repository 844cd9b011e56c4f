/* What other workers leave for a leaf connection: subscriptions to announce, news, or a reason to close. */
#include "config.h"

#include "natsd-front/leaf/leaf.h"

#define SUBS_BYTES_MAX ((size_t)128 << 20) /* like the output that a link may have pending */

struct posted_sub { /* followed by subject and queue; not aligned */
	uint32_t weight, subject_n, queue_n;
};

static void
notify(struct leaf *l, const struct worker *by)
{
	if (!l->post.is_listed)
		LIST_INSERT_HEAD(&l->all->posted[l->link.id.worker], l, post.entry);
	l->post.is_listed = true;
	links_wake(by, l->link.id.worker);
}

void
leaf_dismiss(struct leaf *l, const struct worker *by, leaf_fn *verdict)
{
	if (l->post.verdict != NULL)
		return;
	l->post.verdict = verdict;
	notify(l, by);
}

void
leaf_close_for_memory(struct leaf *l)
{
	conn_no_memory(l->link.conn, REASON_WRITE_ERROR, "the subscriptions to announce to it");
}

void
leaf_post_sub(struct leaf *l, const struct worker *by, struct str subject, struct str queue, uint64_t weight)
{
	struct posted_sub head = { weight < UINT32_MAX ? (uint32_t)weight : UINT32_MAX, (uint32_t)subject.n, (uint32_t)queue.n };
	size_t n = sizeof(head) + subject.n + queue.n;
	uint8_t *room;
	struct wr out;

	if (l->post.verdict != NULL)
		return;
	if (l->post.subs.len == 0)
		l->post.subs = BUF_INIT(SUBS_BYTES_MAX);
	if ((room = buf_room(&l->post.subs, n)) == NULL) {
		leaf_dismiss(l, by, leaf_close_for_memory);
		return;
	}
	out = wr_of(room, n);
	wr_bytes(&out, &head, sizeof(head));
	wr_bytes(&out, subject.p, subject.n);
	wr_bytes(&out, queue.p, queue.n);
	l->post.subs.len += n;
	notify(l, by);
}

void
leaf_post_urls(struct leaf *l, const struct worker *by)
{
	if (l->post.verdict != NULL)
		return;
	l->post.urls = true;
	notify(l, by);
}

/* ---- its own worker ---- */

/* The verdict stays, since it says that the connection has left. */
static struct leaf_post
take(struct leaf *l)
{
	struct leaf_post post = l->post;

	if (l->post.is_listed)
		LIST_REMOVE(l, post.entry);
	l->post = (struct leaf_post){ .verdict = post.verdict };
	return (post);
}

static void
announce(struct leaf *l, struct rd in)
{
	while (rd_left(&in) > 0) {
		struct posted_sub head;
		struct link_sub line;

		local_read(&in, &head, sizeof(head));
		line = (struct link_sub){ .weight = head.weight, .subject = rd_bytes(&in, head.subject_n) };
		line.queue = rd_bytes(&in, head.queue_n);
		link_write_sub(&l->link, "LS", &line);
	}
}

static void
obey(struct leaf *l, const struct leaf_post *post)
{
	if (post->subs.len != 0)
		announce(l, rd_of(post->subs.data, post->subs.len));
	if (post->urls)
		leaf_send_urls(l);
	if (post->verdict != NULL && !leaf_is_closing(l))
		post->verdict(l);
}

/* Post that comes meanwhile for one that is served already waits for the next call, so others cannot keep this worker here. */
void
leaf_post_collect(void *leaves, struct worker *w)
{
	struct leaves *all = leaves;
	LIST_HEAD(, leaf) due = LIST_HEAD_INITIALIZER(due);
	struct leaf *l;

	links_lock(all->links);
	while ((l = LIST_FIRST(&all->posted[w->index])) != NULL) {
		LIST_REMOVE(l, post.entry);
		LIST_INSERT_HEAD(&due, l, post.entry);
	}
	while ((l = LIST_FIRST(&due)) != NULL) {
		struct leaf_post post = take(l);

		links_unlock(all->links);
		obey(l, &post);
		buf_free(&post.subs);
		links_lock(all->links);
	}
	links_unlock(all->links);
}

static void
has_ended(struct leaf *l)
{
	(void)l;
}

void
leaf_post_end(struct leaf *l)
{
	struct leaf_post post;

	links_lock(l->all->links);
	post = take(l);
	l->post.verdict = has_ended;
	links_unlock(l->all->links);
	buf_free(&post.subs);
}
