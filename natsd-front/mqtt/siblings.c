#include "config.h"

#include "natsd-front/mqtt/siblings.h"

#include <sodium.h>
#include <stdlib.h>

/* longest wait of a SUBSCRIBE for the retained messages in another worker's queue */
#define PATIENCE_NS (5 * NS_PER_S)

struct mqtt_siblings {
	uint8_t home_key[crypto_shorthash_KEYBYTES], topic_key[crypto_shorthash_KEYBYTES];
	pthread_mutex_t lock;
	/* counters that all workers share, such as a shared subscription's members; each is an
	 * int64_t, removed at 0 */
	struct id_table tallies;
	/* topics with waiting retained messages (core/overwrite.c); `lock` guards both tables */
	struct id_table contests;
	atomic_bool has_contests;
	/* The last serial number given to a retained message; these numbers order such messages
	 * across workers. */
	_Atomic uint64_t last_version;
	_Atomic size_t queued;		 /* sum of mqtt_queued_bytes() of all workers */
	_Atomic int64_t unsent_since[]; /* by worker: when it queued its oldest retained message; 0: it has none */
};

struct mqtt_siblings *
mqtt_siblings_new(unsigned nworkers)
{
	struct mqtt_siblings *all = calloc(1, sizeof(*all) + nworkers * sizeof(all->unsent_since[0]));

	if (all == NULL)
		return (NULL);
	crypto_shorthash_keygen(all->home_key);
	crypto_shorthash_keygen(all->topic_key);
	pthread_mutex_init(&all->lock, NULL);
	return (all);
}

void
mqtt_siblings_free(struct mqtt_siblings *all)
{
	int64_t *sum;

	if (all == NULL)
		return;
	for (size_t at = 0; (sum = id_table_next(&all->tallies, &at)) != NULL;)
		free(sum);
	id_table_free(&all->tallies);
	id_table_free(&all->contests);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

static uint64_t
in_account(const struct mqtt_tenant *t, uint64_t key)
{
	return (key ^ t->account->id * UINT64_C(0x9e3779b97f4a7c15));
}

/* ---- counters that the workers share ---- */

static int64_t
add(struct id_table *tallies, uint64_t key, int64_t delta)
{
	int64_t *sum = id_table_get(tallies, key);

	if (sum == NULL && delta <= 0)
		return (0);
	if (sum == NULL && ((sum = calloc(1, sizeof(*sum))) == NULL || id_table_put(tallies, key, sum) != 0)) {
		free(sum);
		return (-1);
	}
	if ((*sum += delta) > 0)
		return (*sum);
	id_table_remove(tallies, key);
	free(sum);
	return (0);
}

int64_t
mqtt_siblings_tally(const struct mqtt_tenant *t, uint64_t key, int64_t delta)
{
	struct mqtt_siblings *all = mqtt_worker(t->broker)->shared->mqtt_siblings;
	int64_t sum;

	pthread_mutex_lock(&all->lock);
	sum = add(&all->tallies, in_account(t, key), delta);
	pthread_mutex_unlock(&all->lock);
	return (sum);
}

/* ---- which worker has a session ---- */

/*
 * The worker that has the session of this client ID.  Client IDs with the same name_hash() share a
 * stored record, so they must get the same worker.  The secret key keeps clients from choosing
 * their worker.
 */
unsigned
mqtt_session_worker(const struct worker *w, struct str id)
{
	char hash[NAME_HASH_CHARS + 1];
	uint64_t n;

	(void)crypto_shorthash((uint8_t *)&n, (const uint8_t *)name_hash(id, hash).p, NAME_HASH_CHARS, w->shared->mqtt_siblings->home_key);
	return ((unsigned)(n % w->shared->nworkers));
}

struct str
mqtt_home_key(const struct mqtt_siblings *all)
{
	return ((struct str){ (const char *)all->home_key, sizeof(all->home_key) });
}

int
mqtt_set_home_key(struct mqtt_siblings *all, struct str key)
{
	if (key.n != sizeof(all->home_key))
		return (-1);
	memcpy(all->home_key, key.p, key.n);
	return (0);
}

bool
mqtt_is_home(const struct mqtt_broker *b, struct str id)
{
	return (mqtt_session_worker(mqtt_worker(b), id) == b->index);
}

int
mqtt_pass_review(struct mqtt_tenant *t, const char *id)
{
	struct worker *w = mqtt_worker(t->broker);
	struct local_session m = { .to = mqtt_session_worker(w, str_of(id)), .account = t->account, .id = strdup(id) };

	if (m.id != NULL && local_say(&w->main, LOCAL_MQTT_REVIEW, &m, sizeof(m)))
		return (0);
	free(m.id);
	return (-1);
}

/* ---- queued requests ---- */

struct id_table *
mqtt_lock_contests(struct mqtt_broker *b, bool always)
{
	struct mqtt_siblings *all = mqtt_worker(b)->shared->mqtt_siblings;

	if (!always && !atomic_load(&all->has_contests))
		return (NULL);
	pthread_mutex_lock(&all->lock);
	return (&all->contests);
}

void
mqtt_unlock_contests(struct mqtt_broker *b)
{
	struct mqtt_siblings *all = mqtt_worker(b)->shared->mqtt_siblings;

	atomic_store(&all->has_contests, all->contests.count > 0);
	pthread_mutex_unlock(&all->lock);
}

static struct mqtt_version
next_version(struct mqtt_siblings *all, const struct mqtt_tenant *t, struct str subject)
{
	uint64_t last = atomic_load(&all->last_version), floor = t->broker->last_call;
	struct mqtt_version v;

	do
		v.number = (last > floor ? last : floor) + 1;
	while (!atomic_compare_exchange_weak(&all->last_version, &last, v.number));
	(void)crypto_shorthash((uint8_t *)&v.topic, (const uint8_t *)subject.p, subject.n, all->topic_key);
	v.topic = in_account(t, v.topic) | 1;
	return (v);
}

/*
 * Numbers a new retained message, and shows other workers in unsent_since that this one has such a
 * message queued.  A publisher sets unsent_since and then matches subscriptions; a subscriber
 * subscribes and then reads unsent_since.  So either the retained message is delivered directly, or
 * the subscriber waits until it has been sent to the stream.
 */
struct mqtt_version
mqtt_number_retained(struct mqtt_tenant *t, struct str subject)
{
	struct mqtt_broker *b = t->broker;
	struct worker *w = mqtt_worker(b);

	if (!w->mqtt->retaining && b->siblings > 0) {
		w->mqtt->retaining = true;
		atomic_store(&w->shared->mqtt_siblings->unsent_since[w->index], w->now.ns);
	}
	return (next_version(w->shared->mqtt_siblings, t, subject));
}

void
mqtt_siblings_update(struct worker *w)
{
	struct mqtt_siblings *all = w->shared->mqtt_siblings;
	struct mqtt_host *h = w->mqtt;
	size_t queued = mqtt_queued_bytes(&h->broker);

	if (queued != h->queued_bytes_reported)
		atomic_fetch_add(&all->queued, queued - h->queued_bytes_reported);
	h->queued_bytes_reported = queued;
	h->broker.queued_elsewhere = atomic_load(&all->queued) - queued;
	if (!h->retaining || h->broker.outbox.len > 0)
		return;
	worker_publish(w);
	h->retaining = false;
	atomic_store(&all->unsent_since[w->index], 0);
}

bool
mqtt_earlier_retained_are_sent(struct mqtt_broker *b, struct mono *since)
{
	struct worker *w = mqtt_worker(b);
	struct shared *sh = w->shared;

	if (b->siblings == 0)
		return (true);
	if (since->ns == 0)
		*since = mono_now();
	for (unsigned i = 0; i < sh->nworkers && mono_diff_ns(w->now, *since) < PATIENCE_NS; i++) {
		int64_t unsent = atomic_load(&sh->mqtt_siblings->unsent_since[i]);

		if (i != w->index && unsent != 0 && unsent <= since->ns)
			return (false);
	}
	/*
	 * natsd-js handles the requests of different workers in the order of their stamps.  Take a
	 * new stamp, so that this worker's next reads follow the retained messages that other
	 * workers have sent.
	 */
	w->stamp = atomic_fetch_add(&sh->stamps, 1) + 1;
	return (true);
}
