#include "config.h"

#include "common/base/id_table.h"
#include "natsd-front/auth/grants.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"
#include "common/base/keyed_hash.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/image/members.h"

#define PRUNE_EVERY_NS (1000 * NS_PER_MS)
#define PRUNE_EVERY 4096u /* replies kept since */

struct reply {
	uint64_t hash;
	int64_t at_ns;
	uint32_t answers, n;
	char text[];
};

struct grants MEMBERS(
	DERIVED(bool filters)
	KEPT(struct id_table replies, grant)
	TRANSIENT(size_t peak) /* of their number, at a pruning */
	TRANSIENT(uint32_t since_prune)
	TRANSIENT(int64_t pruned_ns)
);

static struct grants *
grants_get(struct grants **g)
{
	if (*g == NULL)
		*g = calloc(1, sizeof(**g));
	return (*g);
}

/* ---- the table of replies ---- */

static struct str
reply_text(const void *item)
{
	const struct reply *r = item;

	return ((struct str){ r->text, r->n });
}

static struct reply *
reply_find(struct grants *g, struct str s)
{
	return (g == NULL || g->replies.count == 0 ? NULL : id_table_find(&g->replies, keyed_hash(s), s, reply_text));
}

static void
reply_remove(struct grants *g, struct reply *r)
{
	id_table_remove_item(&g->replies, r->hash, r);
	free(r);
}

static int
reply_add(struct grants *g, struct str s, int64_t now_ns)
{
	struct reply *r;

	if (g->replies.count >= GRANTS_REPLIES_MAX || s.n > UINT32_MAX || (r = malloc(sizeof(*r) + s.n)) == NULL)
		return (-1);
	*r = (struct reply){ keyed_hash(s), now_ns, .n = (uint32_t)s.n };
	memcpy(r->text, s.p, s.n);
	if (id_table_add(&g->replies, r->hash, r) == 0)
		return (0);
	free(r);
	return (-1);
}

/* After a flood; without memory the table stays as large as it is. */
static void
replies_shrink(struct grants *g)
{
	struct id_table small = { .count = 0 };
	struct reply *r;

	for (size_t at = 0; (r = id_table_next(&g->replies, &at)) != NULL;)
		if (id_table_add(&small, r->hash, r) != 0) {
			id_table_free(&small);
			return;
		}
	id_table_free(&g->replies);
	g->replies = small;
	g->peak = 0;
}

static void
replies_forget(struct grants *g)
{
	for (size_t at = 0; !id_table_free_part(&g->replies, &at, true);)
		;
}

/* ---- answers ---- */

struct terms {
	int64_t max, ttl_ns;
};

static bool
is_over(const struct reply *r, const struct terms *t, int64_t now_ns)
{
	return ((t->max > 0 && (int64_t)r->answers >= t->max) ||
	    (t->ttl_ns > 0 && now_ns - r->at_ns > t->ttl_ns));
}

static void
prune(struct grants *g, const struct terms *t, int64_t now_ns)
{
	struct reply *r;

	if (g->since_prune <= PRUNE_EVERY && now_ns - g->pruned_ns <= PRUNE_EVERY_NS)
		return;
	if (g->replies.count > g->peak)
		g->peak = g->replies.count;
	for (size_t at = 0; (r = id_table_next(&g->replies, &at)) != NULL;)
		if (is_over(r, t, now_ns)) {
			reply_remove(g, r);
			at--;
		}
	if (g->replies.count * 8 <= g->peak)
		replies_shrink(g);
	g->since_prune = 0;
	g->pruned_ns = now_ns;
}

/* One answer to a reply that is known. */
static bool
may_answer(struct grants *g, const struct permit *p, struct str subject, int64_t now_ns)
{
	struct terms t;
	struct reply *r;

	if (!permit_responses(p, &t.max, &t.ttl_ns) || (r = reply_find(g, subject)) == NULL)
		return (false);
	if (is_over(r, &t, now_ns)) {
		reply_remove(g, r);
		return (false);
	}
	if (r->answers < UINT32_MAX)
		r->answers++;
	return (true);
}

bool
grants_publish(struct grants *g, const struct permit *p, struct permit_cache *cache,
    struct str subject, struct mono now)
{
	return (permit_cache_publish(cache, p, subject) || may_answer(g, p, subject, now.ns));
}

bool
grants_expects(struct grants *g, const struct permit *p, struct str subject, struct mono now)
{
	const struct reply *r = reply_find(g, subject);
	struct terms t;

	return (r != NULL && permit_responses(p, &t.max, &t.ttl_ns) && !is_over(r, &t, now.ns));
}

int
grants_delivered(struct grants **g, const struct permit *p, struct permit_cache *cache,
    struct str reply, struct mono now)
{
	struct terms t;

	if (!permit_responses(p, &t.max, &t.ttl_ns) || reply.n == 0 ||
	    reserved_js_request(reply).n != 0 || grants_publish(*g, p, cache, reply, now))
		return (0);
	if (grants_get(g) == NULL || reply_add(*g, reply, now.ns) != 0)
		return (-1);
	(*g)->since_prune++;
	prune(*g, &t, now.ns);
	return (0);
}

/* ---- deliveries ---- */

int
grants_subscribed(struct grants **g, const struct permit *p, struct str subject, struct str queue)
{
	if ((*g != NULL && (*g)->filters) || !permit_overlaps(p, subject, queue))
		return (0);
	if (grants_get(g) == NULL)
		return (-1);
	(*g)->filters = true;
	return (0);
}

bool
grants_filters(const struct grants *g)
{
	return (g != NULL && g->filters);
}

void
grants_moved(struct grants *g, const struct permit *from, const struct permit *to)
{
	struct terms a = { 0, 0 }, b = { 0, 0 };

	if (g == NULL)
		return;
	g->filters = false;
	if (from == NULL || to == NULL || !permit_responses(from, &a.max, &a.ttl_ns) ||
	    !permit_responses(to, &b.max, &b.ttl_ns) || a.max != b.max || a.ttl_ns != b.ttl_ns)
		replies_forget(g);
}

void
grants_free(struct grants *g)
{
	if (g == NULL)
		return;
	replies_forget(g);
	free(g);
}

/* ---- in an image ---- */

void
grants_pack(const struct grants *g, struct image_out *out)
{
	const struct reply *r;

	for (size_t at = 0; g != NULL && (r = id_table_next(&g->replies, &at)) != NULL;)
		image_put_grant(out, &(struct image_grant){ .reply = reply_text(r), .since = { r->at_ns }, .answers = r->answers });
}

int
grants_unpack(struct grants **g, const struct permit *p, const struct image_grant *r)
{
	struct terms t;

	if (p == NULL || !permit_responses(p, &t.max, &t.ttl_ns) || r->reply.n == 0 || reserved_js_request(r->reply).n != 0)
		return (0);
	if (grants_get(g) == NULL || (reply_find(*g, r->reply) == NULL && reply_add(*g, r->reply, r->since.ns) != 0))
		return (-1);
	reply_find(*g, r->reply)->answers = r->answers;
	return (0);
}
