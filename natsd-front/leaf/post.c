/*
 * Work that any worker can queue for a leaf connection's own worker: announcing subscriptions,
 * sending new URLs, or closing the connection.
 */
#include "config.h"

#include "natsd-front/leaf/leaf.h"

/*
 * Most bytes of queued subscriptions per connection; comparable to a link's limit on pending
 * output.
 */
#define SUBS_BYTES_MAX ((size_t)128 << 20)

/* A queued subscription to announce.  Its subject and queue name follow it; it is not aligned. */
struct posted_sub {
	uint32_t weight, subject_n, queue_n;
};

static void
notify(struct leaf *l, const struct worker *by)
{
	if (!leaf_post(l)->is_listed)
		LIST_INSERT_HEAD(&leaves_shared(l->all)->posted[l->worker], l, unchecked_post.entry);
	leaf_post(l)->is_listed = true;
	links_wake(by, l->worker);
}

void
leaf_dismiss(struct leaf *l, const struct worker *by, leaf_fn *verdict)
{
	if (leaf_post(l)->verdict != NULL)
		return;
	leaf_post(l)->verdict = verdict;
	notify(l, by);
}

void
leaf_close_for_memory(struct leaf *l)
{
	conn_no_memory(leaf_conn(l), REASON_WRITE_ERROR, "the subscriptions to announce to it");
}

void
leaf_post_sub(struct leaf *l, const struct worker *by, struct str subject, struct str queue, uint64_t weight)
{
	struct posted_sub head = { weight < UINT32_MAX ? (uint32_t)weight : UINT32_MAX, (uint32_t)subject.n, (uint32_t)queue.n };
	size_t n = sizeof(head) + subject.n + queue.n;
	uint8_t *room;
	struct wr out;

	if (leaf_post(l)->verdict != NULL)
		return;
	if (leaf_post(l)->subs.len == 0)
		leaf_post(l)->subs = BUF_INIT(SUBS_BYTES_MAX);
	if ((room = buf_room(&leaf_post(l)->subs, n)) == NULL) {
		leaf_dismiss(l, by, leaf_close_for_memory);
		return;
	}
	out = wr_of(room, n);
	wr_bytes(&out, &head, sizeof(head));
	wr_bytes(&out, subject.p, subject.n);
	wr_bytes(&out, queue.p, queue.n);
	leaf_post(l)->subs.len += n;
	notify(l, by);
}

void
leaf_post_urls(struct leaf *l, const struct worker *by)
{
	if (leaf_post(l)->verdict != NULL)
		return;
	leaf_post(l)->urls = true;
	notify(l, by);
}

/* ---- on the connection's own worker ---- */

/*
 * Removes and returns the work queued for the connection.  A request to close it (`verdict`) stays
 * set, so that other workers still see it as closing.
 */
static struct leaf_post
take(struct leaf *l)
{
	struct leaf_post post = *leaf_post(l);

	if (leaf_post(l)->is_listed)
		LIST_REMOVE(leaf_to_unlist(l), unchecked_post.entry);
	*leaf_post(l) = (struct leaf_post){ .verdict = post.verdict };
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
		link_write_sub(leaf_link(l), "LS", &line);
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

/*
 * Does the work queued for this worker's leaf connections.  Handles each connection at most once
 * per call, so that other workers cannot keep this one busy by queueing more work.
 */
void
leaf_post_collect(void *leaves, struct worker *w)
{
	struct leaves *all = leaves;
	LIST_HEAD(, leaf) due = LIST_HEAD_INITIALIZER(due);
	struct leaf *l;

	links_lock(all->links);
	while ((l = LIST_FIRST(&leaves_shared(all)->posted[w->index])) != NULL) {
		LIST_REMOVE(leaf_to_unlist(l), unchecked_post.entry);
		LIST_INSERT_HEAD(&due, l, unchecked_post.entry);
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
	leaf_post(l)->verdict = has_ended;
	links_unlock(l->all->links);
	buf_free(&post.subs);
}
