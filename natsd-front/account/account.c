#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/keyed_hash.h"
#include "natsd-front/account/account.h"

static struct str
name_of(const void *account)
{
	const struct account *a = account;

	return ((struct str){ a->name, strlen(a->name) });
}

static int
account_link(struct accounts *all, struct account *a)
{
	int rc;

	pthread_mutex_lock(&all->lock);
	rc = id_table_add(&all->by_name, keyed_hash(name_of(a)), a);
	pthread_mutex_unlock(&all->lock);
	return (rc);
}

static struct account *
account_new(struct accounts *all, uint32_t id, struct str name)
{
	struct account *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return (NULL);
	a->id = id;
	memcpy(a->name, name.p, name.n);
	a->trie = trie_new(all->qsbr);
	if (a->trie == NULL || account_link(all, a) != 0) {
		trie_free(a->trie);
		free(a);
		return (NULL);
	}
	atomic_store_explicit(&all->by_id[id], a, memory_order_release);
	if (id > all->highest)
		all->highest = id;
	return (a);
}

static void
account_free(struct account *a)
{
	if (a == NULL)
		return;
	for (struct export_latency *l = a->latencies, *next; l != NULL; l = next) {
		next = l->next;
		pthread_mutex_destroy(&l->lock);
		free(l);
	}
	trie_free(a->trie);
	free(a);
}

int
accounts_init(struct accounts *all, struct qsbr *qsbr)
{
	all->qsbr = qsbr;
	pthread_mutex_init(&all->lock, NULL);
	pthread_mutex_init(&all->adding, NULL);
	all->by_id = calloc(ACCOUNTS_MAX, sizeof(*all->by_id)); /* touched as far as used */
	if (all->by_id == NULL)
		return (-1);
	all->global = account_new(all, ACCOUNT_GLOBAL, STR("$G"));
	all->system = account_new(all, ACCOUNT_SYSTEM, STR("$SYS"));
	return (all->global == NULL || all->system == NULL ? -1 : 0);
}

void
accounts_free(struct accounts *all)
{
	for (uint32_t id = 1; id <= all->highest; id++)
		account_free(all->by_id[id]);
	free(all->by_id);
	id_table_free(&all->by_name);
}

struct account *
accounts_get(const struct accounts *all, uint32_t id)
{
	if (id >= ACCOUNTS_MAX)
		return (NULL);
	return (atomic_load_explicit(&all->by_id[id], memory_order_acquire));
}

static struct account *
find(const struct accounts *all, struct str name)
{
	return (id_table_find(&all->by_name, keyed_hash(name), name, name_of));
}

struct account *
accounts_find(struct accounts *all, struct str name)
{
	struct account *a;

	pthread_mutex_lock(&all->lock);
	a = find(all, name);
	pthread_mutex_unlock(&all->lock);
	return (a);
}

static uint32_t
number_for(struct accounts *all, struct str name, struct err *e)
{
	if (all->table != NULL)
		return (account_table_add(all->table, name, e));
	if (name.n == 0 || name.n > ACCOUNT_NAME_MAX || all->highest == ACCOUNTS_MAX - 1) {
		err_set(e, "account name of %zu bytes, or too many accounts", name.n);
		return (0);
	}
	return (all->highest + 1);
}

static struct account *
find_or_make(struct accounts *all, struct str name, struct err *e)
{
	struct account *a = find(all, name);
	uint32_t id;

	if (a != NULL)
		return (a);
	if ((id = number_for(all, name, e)) == 0)
		return (NULL);
	if ((a = account_new(all, id, name)) == NULL)
		err_set(e, "no memory for account " STR_FMT, STR_ARG(name));
	return (a);
}

struct account *
accounts_named(struct accounts *all, struct str name, struct err *e)
{
	struct account *a;

	pthread_mutex_lock(&all->adding);
	a = find_or_make(all, name, e);
	pthread_mutex_unlock(&all->adding);
	return (a);
}

int
accounts_use_table(struct accounts *all, struct account_table *table, struct err *e)
{
	uint32_t id, count = account_table_count(table);
	char name[ACCOUNT_NAME_MAX + 1];

	all->table = table;
	for (id = ACCOUNT_SYSTEM + 1; id <= count; id++) {
		if (account_table_name(table, id, name) != 0)
			return (err_set(e, "account %u has no name", id));
		if (find(all, str_of(name)) == NULL &&
		    account_new(all, id, str_of(name)) == NULL)
			return (err_set(e, "no memory for account %s", name));
	}
	return (0);
}

int
accounts_name_system(struct accounts *all, struct str name, struct err *e)
{
	struct account *a = all->system;

	if (name.n == 0 || name.n > ACCOUNT_NAME_MAX)
		return (err_set(e, "system account name of %zu bytes", name.n));
	id_table_remove_item(&all->by_name, keyed_hash(name_of(a)), a);
	memset(a->name, 0, sizeof(a->name));
	memcpy(a->name, name.p, name.n);
	return (account_link(all, a) == 0 ? 0 : err_set(e, "no memory for the system account"));
}

void
accounts_each(const struct accounts *all, void (*fn)(struct account *, void *), void *arg)
{
	uint32_t id, last = all->highest;
	struct account *a;

	for (id = 1; id <= last; id++)
		if ((a = accounts_get(all, id)) != NULL)
			fn(a, arg);
}

struct export_latency *
account_latency(const struct account *a, struct str subject)
{
	uint64_t hash = XXH3_64bits(subject.p, subject.n);
	struct export_latency *l = a->latencies;

	while (l != NULL && l->subject_hash != hash)
		l = l->next;
	return (l);
}

struct export_latency *
account_track_latency(struct account *a, struct str subject)
{
	struct export_latency *l = account_latency(a, subject);

	if (l != NULL || (l = calloc(1, sizeof(*l))) == NULL)
		return (l);
	l->subject_hash = XXH3_64bits(subject.p, subject.n);
	pthread_mutex_init(&l->lock, NULL);
	l->next = a->latencies;
	a->latencies = l;
	return (l);
}
