#include "config.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/keyed_hash.h"
#include "natsd-front/image/image.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/account/sub_log.h"

struct key {
	uint64_t sid;
	uint32_t account, role;
};

struct entry {
	struct key key;
	struct sub *sub;
	uint64_t life;
	unsigned ring;
};

struct interest {
	pthread_mutex_t lock;
	struct id_table entries;
};

struct interest *
interest_new(void)
{
	struct interest *in = calloc(1, sizeof(*in));

	if (in == NULL)
		return (NULL);
	pthread_mutex_init(&in->lock, NULL);
	return (in);
}

static struct str
bytes_of(const void *key) /* or an entry, which begins with its key */
{
	return ((struct str){ key, sizeof(struct key) });
}

static struct entry *
find(const struct interest *in, unsigned role, uint32_t account, uint64_t sid)
{
	struct key key = { sid, account, role };

	return (id_table_find(&in->entries, keyed_hash(bytes_of(&key)), bytes_of(&key), bytes_of));
}

static void
sub_out(struct shared *sh, struct sub *s)
{
	trie_remove(s->account->trie, &s->node);
	sub_log_remove(sh->sub_log, s);
	sub_retire(sh->qsbr, s);
}

/* The requests that every account imports from the system account. */
static bool
is_built_in_import(unsigned role, const struct account *a, struct str subject)
{
	if (role == INTEREST_OWN && str_starts(subject, STR("$JS.")))
		return (true);
	return (a->id != ACCOUNT_SYSTEM &&
	    (str_eq(subject, STR("$JS.API.>")) || str_starts(subject, STR("$SYS.REQ."))));
}

static struct sub *
role_sub(struct shared *sh, unsigned role, struct account *a, uint64_t sid, struct str subject,
    struct str queue)
{
	struct sub *s = sub_new(role == INTEREST_OWN ? SUB_OWN : SUB_ROLE, STR_NONE, subject, queue);

	if (s == NULL)
		return (NULL);
	s->account = a;
	s->role = (uint8_t)role;
	s->role_sid = sid;
	s->source = is_built_in_import(role, a, subject) ? INTEREST_SERVICE : INTEREST_LOCAL;
	if (trie_insert(a->trie, &s->node, subject, queue) != 0) {
		sub_free(s);
		return (NULL);
	}
	if (sub_log_add(sh->sub_log, s))
		return (s);
	sub_out(sh, s);
	return (NULL);
}

static void
entry_remove(struct interest *in, struct shared *sh, struct entry *e)
{
	id_table_remove_item(&in->entries, keyed_hash(bytes_of(e)), e);
	if (e->sub != NULL)
		sub_out(sh, e->sub);
	free(e);
}

/* Known under that id already: the same again, or another subject in its place. */
static int
renew(struct shared *sh, struct entry *e, struct str subject, struct str queue)
{
	struct sub *s;

	if (str_eq(sub_subject(e->sub), subject) && str_eq(sub_queue(e->sub), queue) && !(e->sub->traits & SUB_WITHDRAWN))
		return (0);
	s = role_sub(sh, e->key.role, e->sub->account, e->key.sid, subject, queue);
	if (s == NULL)
		return (-1);
	sub_out(sh, e->sub);
	e->sub = s;
	return (0);
}

static struct entry *
entry_new(struct interest *in, struct shared *sh, unsigned role, struct account *a, uint64_t sid,
    struct str subject, struct str queue)
{
	struct entry *e = calloc(1, sizeof(*e));

	if (e == NULL)
		return (NULL);
	e->key = (struct key){ sid, a->id, role };
	if (id_table_add(&in->entries, keyed_hash(bytes_of(e)), e) == 0 &&
	    (e->sub = role_sub(sh, role, a, sid, subject, queue)) != NULL)
		return (e);
	entry_remove(in, sh, e);
	return (NULL);
}

int
interest_sub(struct interest *in, struct shared *sh, unsigned role, unsigned ring, uint64_t life,
    struct account *a, uint64_t sid, struct str subject, struct str queue)
{
	struct entry *e;
	int rc = -1;

	pthread_mutex_lock(&in->lock);
	e = find(in, role, a->id, sid);
	if (e == NULL)
		e = entry_new(in, sh, role, a, sid, subject, queue);
	if (e != NULL && renew(sh, e, subject, queue) == 0) {
		e->ring = ring;
		e->life = life;
		rc = 0;
	}
	pthread_mutex_unlock(&in->lock);
	return (rc);
}

int
interest_announce(struct interest *in, struct shared *sh)
{
	struct entry *e;
	bool ok = true;

	pthread_mutex_lock(&in->lock);
	for (size_t at = 0; (e = id_table_next(&in->entries, &at)) != NULL;)
		ok &= e->sub->announced || (e->sub->traits & SUB_WITHDRAWN) || sub_log_add(sh->sub_log, e->sub);
	pthread_mutex_unlock(&in->lock);
	return (ok ? 0 : -1);
}

struct str
interest_unsub(struct interest *in, struct shared *sh, unsigned role, struct account *a,
    uint64_t sid)
{
	struct str subject = STR_NONE;
	struct entry *e;

	pthread_mutex_lock(&in->lock);
	if ((e = find(in, role, a->id, sid)) != NULL) {
		subject = sub_subject(e->sub);
		entry_remove(in, sh, e);
	}
	pthread_mutex_unlock(&in->lock);
	return (subject);
}

void
interest_withdraw(struct interest *in, struct shared *sh, unsigned role, const struct account *a, uint64_t sid)
{
	struct entry *e;

	pthread_mutex_lock(&in->lock);
	if ((e = find(in, role, a->id, sid)) != NULL) {
		e->sub->traits |= SUB_WITHDRAWN;
		sub_log_remove(sh->sub_log, e->sub);
		e->sub->announced = false;
	}
	pthread_mutex_unlock(&in->lock);
}

void
interest_synced(struct interest *in, struct shared *sh, unsigned role, unsigned ring,
    uint64_t life)
{
	struct entry *e;

	pthread_mutex_lock(&in->lock);
	for (size_t at = 0; (e = id_table_next(&in->entries, &at)) != NULL;)
		if (e->key.role == role && e->ring == ring && e->life < life) {
			entry_remove(in, sh, e);
			at--;
		}
	pthread_mutex_unlock(&in->lock);
}

void
interest_free(struct interest *in, struct shared *sh)
{
	struct entry *e;

	for (size_t at = 0; (e = id_table_next(&in->entries, &at)) != NULL; at--)
		entry_remove(in, sh, e);
	id_table_free(&in->entries);
	pthread_mutex_destroy(&in->lock);
	free(in);
}

void
interest_pack(struct interest *in, struct image_out *out)
{
	const struct entry *e;

	pthread_mutex_lock(&in->lock);
	for (size_t at = 0; (e = id_table_next(&in->entries, &at)) != NULL;)
		if (e->key.role != INTEREST_OWN)
			image_put_interest(out, &(struct image_interest){ .role = peer_role(e->key.role), .worker = e->ring,
			    .account = e->key.account, .life = e->life, .sid = e->key.sid, .subject = sub_subject(e->sub),
			    .queue = sub_queue(e->sub) });
	pthread_mutex_unlock(&in->lock);
}
