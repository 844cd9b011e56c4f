/*
 * Nodes stand in one array, the edges between them in one hash table by (node, token); a wildcard
 * is an edge like the others, with a token that no subject's token is compared with.
 */
#include "config.h"

#include "common/base/array.h"
#include "common/base/id_table.h"
#include "common/subject/subject_set.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/subject/subject.h"

#define NONE UINT32_MAX
#define ROOT 0u

struct set_queue {
	struct str pattern;
	uint32_t next; /* of the same node; NONE */
};

struct set_node {
	uint32_t star, rest; /* nodes behind `*` and `>`; NONE */
	uint32_t queues;     /* first of them; NONE */
	uint32_t child;	     /* the last one behind a literal token; NONE */
	uint32_t sibling;    /* the one before it, of the same parent; NONE */
	bool plain;	     /* a subject without queue ends here */
	bool inner;	     /* some subject goes on from here */
};

struct set_edge {
	struct str token;
	uint32_t from, to;
};

struct set_text { /* copies of subjects and queues: edges point into them */
	struct set_text *next;
	struct set_edge edges[]; /* one for each token, used or not; then the bytes */
};

struct subject_set {
	struct set_node *nodes;
	struct set_queue *queues;
	struct id_table edges;
	struct set_text *texts;
	uint32_t nnodes, nodes_size, nqueues, queues_size;
};

/* ---- edges ---- */

static uint64_t
edge_hash(uint32_t from, struct str token)
{
	return (subject_hash(token) + from); /* for one token, it differs with the node */
}

static struct str
token_of(const void *edge)
{
	return (((const struct set_edge *)edge)->token);
}

static uint32_t
edge_find(const struct subject_set *s, uint32_t from, struct str token)
{
	const struct set_edge *e = id_table_find(&s->edges, edge_hash(from, token), token, token_of);

	return (e == NULL ? NONE : e->to);
}

/* ---- building ---- */

static int
reserve(struct subject_set *s, uint32_t tokens)
{
	if (ARRAY_RESERVE(s->nodes, s->nodes_size, s->nnodes + tokens) != 0 ||
	    ARRAY_RESERVE(s->queues, s->queues_size, s->nqueues + 1) != 0)
		return (-1);
	return (0);
}

static uint32_t
node_add(struct subject_set *s)
{
	assert(s->nnodes < s->nodes_size);
	s->nodes[s->nnodes] = (struct set_node){ .star = NONE, .rest = NONE, .queues = NONE,
		.child = NONE, .sibling = NONE };
	return (s->nnodes++);
}

/* Returns the node behind the token, and uses `e` if that needs a new edge.  NONE: no memory. */
static uint32_t
step(struct subject_set *s, uint32_t from, struct str token, struct set_edge *e)
{
	uint32_t *wild;

	*e = (struct set_edge){ .token = token, .from = from };
	s->nodes[from].inner = true;
	if (token.n == 1 && (token.p[0] == '*' || token.p[0] == '>')) {
		wild = token.p[0] == '*' ? &s->nodes[from].star : &s->nodes[from].rest;
		if (*wild == NONE)
			*wild = s->nnodes;
		else
			return (*wild);
		return (node_add(s));
	}
	if ((e->to = edge_find(s, from, token)) != NONE)
		return (e->to);
	if (id_table_add(&s->edges, edge_hash(from, token), e) != 0)
		return (NONE);
	e->to = node_add(s);
	s->nodes[e->to].sibling = s->nodes[from].child;
	return (s->nodes[from].child = e->to);
}

/* Returns the subject's node.  NONE: no memory, and the new branch is cut off again. */
static uint32_t
path_add(struct subject_set *s, struct str subject, struct set_edge *edges)
{
	struct subject_iter it = subject_iter(subject);
	uint32_t old_nodes = s->nnodes, at = ROOT, fork = ROOT, n = 0;
	struct set_node before = s->nodes[ROOT];
	struct str token;

	while (at != NONE && subject_next(&it, &token)) {
		if (at < old_nodes)
			before = s->nodes[fork = at];
		at = step(s, at, token, &edges[n++]);
	}
	if (at != NONE)
		return (at);
	while (n-- > 0)
		id_table_remove_item(&s->edges, edge_hash(edges[n].from, edges[n].token), &edges[n]);
	s->nodes[fork] = before;
	s->nnodes = old_nodes;
	return (NONE);
}

int
subject_set_add(struct subject_set *s, struct str subject, struct str queue)
{
	uint32_t tokens = subject_tokens(subject), at;
	struct set_text *t;
	char *bytes;

	assert(subject_valid_sub(subject));
	if (reserve(s, tokens) != 0 ||
	    (t = malloc(sizeof(*t) + tokens * sizeof(*t->edges) + subject.n + queue.n)) == NULL)
		return (-1);
	t->next = s->texts;
	s->texts = t;
	bytes = memcpy(t->edges + tokens, subject.p, subject.n);
	if ((at = path_add(s, (struct str){ bytes, subject.n }, t->edges)) == NONE)
		return (-1);
	if (queue.n == 0) {
		s->nodes[at].plain = true;
		return (0);
	}
	memcpy(bytes + subject.n, queue.p, queue.n);
	s->queues[s->nqueues] = (struct set_queue){ .pattern = { bytes + subject.n, queue.n },
		.next = s->nodes[at].queues };
	s->nodes[at].queues = s->nqueues++;
	return (0);
}

struct subject_set *
subject_set_new(void)
{
	struct subject_set *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return (NULL);
	if (reserve(s, 1) != 0) {
		subject_set_free(s);
		return (NULL);
	}
	node_add(s);
	return (s);
}

void
subject_set_free(struct subject_set *s)
{
	struct set_text *t;

	if (s == NULL)
		return;
	while ((t = s->texts) != NULL) {
		s->texts = t->next;
		free(t);
	}
	free(s->nodes);
	free(s->queues);
	id_table_free(&s->edges);
	free(s);
}

/* ---- asking ---- */

struct look {
	const struct subject_set *set;
	struct str queue;
	bool filter;	 /* a `>` of the subject is a wildcard */
	bool plain_only; /* stop at the first one without queue */
	struct subject_set_match *m;
};

/* A queue named like a pattern is that one first; `*` and `>` are names, too. */
static bool
queue_fits(struct str queue, struct str pattern)
{
	return (str_eq(queue, pattern) ||
	    (subject_has_wildcard(pattern) && subject_subset(queue, pattern)));
}

static void
meet(const struct look *l, uint32_t at)
{
	const struct set_node *n = &l->set->nodes[at];

	if (n->plain)
		l->m->plain = true;
	for (uint32_t q = n->queues; q != NONE; q = l->set->queues[q].next) {
		l->m->queued = true;
		if (l->queue.n != 0 && queue_fits(l->queue, l->set->queues[q].pattern))
			l->m->fits = true;
	}
}

static void
walk(const struct look *l, uint32_t at, struct subject_iter rest)
{
	const struct set_node *n = &l->set->nodes[at];
	struct str token;
	uint32_t next;

	if (!subject_next(&rest, &token)) {
		meet(l, at);
		return;
	}
	if (n->rest != NONE)
		meet(l, n->rest);
	if (l->filter && str_eq(token, STR(">")))
		return;
	if (n->star != NONE && !(l->plain_only && l->m->plain))
		walk(l, n->star, rest);
	if (!(l->plain_only && l->m->plain) && (next = edge_find(l->set, at, token)) != NONE)
		walk(l, next, rest);
}

static bool
has_empty_token(struct str s)
{
	if (s.n == 0 || s.p[0] == '.' || s.p[s.n - 1] == '.')
		return (true);
	return (memmem(s.p, s.n, "..", 2) != NULL);
}

void
subject_set_match(const struct subject_set *s, struct str subject, struct str queue,
    struct subject_set_match *m)
{
	struct look l = { .set = s, .queue = queue, .m = m };

	*m = (struct subject_set_match){ 0 };
	if (!has_empty_token(subject))
		walk(&l, ROOT, subject_iter(subject));
}

void
subject_set_cover(const struct subject_set *s, struct str filter, struct str queue,
    struct subject_set_match *m)
{
	struct look l = { .set = s, .queue = queue, .filter = true, .m = m };

	*m = (struct subject_set_match){ 0 };
	if (!has_empty_token(filter))
		walk(&l, ROOT, subject_iter(filter));
}

bool
subject_set_plain(const struct subject_set *s, struct str subject)
{
	struct subject_set_match m = { 0 };
	struct look l = { .set = s, .plain_only = true, .m = &m };

	if (!has_empty_token(subject))
		walk(&l, ROOT, subject_iter(subject));
	return (m.plain);
}

static bool
ends_here(const struct subject_set *s, uint32_t at)
{
	return (s->nodes[at].plain || s->nodes[at].queues != NONE);
}

static bool
collide(const struct subject_set *s, uint32_t at, struct subject_iter rest)
{
	const struct set_node *n = &s->nodes[at];
	struct str token;
	uint32_t next;

	if (!subject_next(&rest, &token))
		return (ends_here(s, at));
	if (n->rest != NONE)
		return (true);
	if (token.n == 1 && token.p[0] == '>')
		return (n->inner);
	if (n->star != NONE && collide(s, n->star, rest))
		return (true);
	if (token.n != 1 || token.p[0] != '*')
		return ((next = edge_find(s, at, token)) != NONE && collide(s, next, rest));
	for (next = n->child; next != NONE; next = s->nodes[next].sibling)
		if (collide(s, next, rest))
			return (true);
	return (false);
}

bool
subject_set_collides(const struct subject_set *s, struct str subject)
{
	return (s->nnodes > 1 && !has_empty_token(subject) &&
	    collide(s, ROOT, subject_iter(subject)));
}
