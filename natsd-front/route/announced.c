#include "config.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-front/account/account.h"
#include "natsd-front/route/announced.h"

struct entry {
	struct entry *next; /* with the same hash */
	const struct account *account;
	uint32_t count, subject_n, queue_n;
	char text[]; /* subject, queue */
};

int
announced_init(struct announced *a, struct err *e)
{
	pthread_mutex_init(&a->lock, NULL);
	a->lines = BUF_INIT(ANNOUNCED_LINES_MAX);
	return (doorbell_make(&a->bell, e));
}

void
announced_free(struct announced *a)
{
	struct entry *e, *next;

	for (size_t at = 0; (e = id_table_next(&a->by_hash, &at)) != NULL;)
		for (; e != NULL; e = next) {
			next = e->next;
			free(e);
		}
	id_table_free(&a->by_hash);
	buf_free(&a->lines);
	doorbell_close(&a->bell);
	pthread_mutex_destroy(&a->lock);
}

static bool
add_word(struct buf *out, const char *p, size_t n)
{
	return (n == 0 || (buf_add(out, " ", 1) == 0 && buf_add(out, p, n) == 0));
}

static bool
add_line(struct buf *out, const struct entry *e)
{
	char weight[24];
	size_t digits = e->queue_n != 0 && e->count != 0 ? num_put_u64(weight, e->count) : 0;

	return (buf_add(out, e->count != 0 ? "RS+" : "RS-", 3) == 0 &&
	    add_word(out, e->account->name, strlen(e->account->name)) &&
	    add_word(out, e->text, e->subject_n) &&
	    add_word(out, e->text + e->subject_n, e->queue_n) && add_word(out, weight, digits) &&
	    buf_add(out, "\r\n", 2) == 0);
}

static void
note_change(struct announced *a, const struct entry *e)
{
	a->lost |= !add_line(&a->lines, e);
	if (!atomic_exchange(&a->changed, true))
		doorbell_ring(&a->bell);
}

static uint64_t
hash_of(const struct sub *s)
{
	return (subject_hash(sub_subject(s)) + 31 * subject_hash(sub_queue(s)) + s->account->id);
}

/* The link that points at its entry, or the last one of the chain. */
static struct entry **
find(struct entry **at, const struct sub *s)
{
	for (const struct entry *e; (e = *at) != NULL; at = &(*at)->next)
		if (e->account == s->account &&
		    str_eq((struct str){ e->text, e->subject_n }, sub_subject(s)) &&
		    str_eq((struct str){ e->text + e->subject_n, e->queue_n }, sub_queue(s)))
			break;
	return (at);
}

static struct entry *
find_or_insert(struct announced *a, const struct sub *s)
{
	uint64_t hash = hash_of(s);
	size_t n = (size_t)s->subject_n + s->queue_n;
	struct entry *first = id_table_get(&a->by_hash, hash), *e = *find(&first, s);

	if (e != NULL || (e = malloc(sizeof(*e) + n)) == NULL)
		return (e);
	*e = (struct entry){ first, s->account, 0, s->subject_n, s->queue_n };
	memcpy(e->text, sub_subject(s).p, n);
	if (id_table_put(&a->by_hash, hash, e) == 0)
		return (e);
	free(e);
	return (NULL);
}

bool
announced_add(struct announced *a, const struct sub *s)
{
	struct entry *e;

	pthread_mutex_lock(&a->lock);
	if ((e = find_or_insert(a, s)) != NULL && (++e->count == 1 || e->queue_n != 0))
		note_change(a, e);
	pthread_mutex_unlock(&a->lock);
	return (e != NULL);
}

void
announced_remove(struct announced *a, const struct sub *s)
{
	uint64_t hash = hash_of(s);
	struct entry *first, **at, *e;

	pthread_mutex_lock(&a->lock);
	first = id_table_get(&a->by_hash, hash);
	at = find(&first, s);
	if ((e = *at) != NULL && (--e->count == 0 || e->queue_n != 0))
		note_change(a, e);
	if (e != NULL && e->count == 0) {
		*at = e->next;
		free(e);
		id_table_remove(&a->by_hash, hash);
		if (first != NULL)
			(void)id_table_put(&a->by_hash, hash, first); /* into the room just made */
	}
	pthread_mutex_unlock(&a->lock);
}

int
announced_take(struct announced *a, struct buf *changes, struct buf *all)
{
	const struct entry *e;
	bool whole;

	pthread_mutex_lock(&a->lock);
	*changes = a->lines;
	whole = !a->lost;
	a->lines = BUF_INIT(ANNOUNCED_LINES_MAX);
	a->lost = false;
	atomic_store(&a->changed, false);
	for (size_t at = 0; all != NULL && (e = id_table_next(&a->by_hash, &at)) != NULL;)
		for (; whole && e != NULL; e = e->next)
			whole = add_line(all, e);
	pthread_mutex_unlock(&a->lock);
	return (whole ? 0 : -1);
}
