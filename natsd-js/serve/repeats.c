#include "config.h"

#include "common/base/checksum.h"
#include "common/text/header.h"
#include "natsd-js/serve/account.h"
#include "natsd-js/serve/repeats.h"

#define KEPT_NS (5 * NS_PER_S)
#define AWAITED_NS (600 * NS_PER_S)
#define SERVED_NS (60 * NS_PER_S)
#define SERVED_BYTES_MAX ((size_t)8 << 20)
/* Memory for all kept replies.  An account may use no more than remains free for other accounts. */
#define BYTES_MAX ((size_t)128 << 20)

/* A remembered request or reply.  The bytes of `headers` and `payload` follow the struct. */
struct kept {
	STAILQ_ENTRY(kept) link;
	uint64_t key;
	/* A second hash key.  For a request that awaits its reply: the key under which the reply
	 * will be kept.  For a Nats-Request-Id in the `served` list: the key of the last request
	 * that carried this id.  Otherwise 0. */
	uint64_t request;
	uint32_t account;
	struct js_account *counted; /* account charged for the memory; NULL after a restart */
	int64_t until;
	struct lane *lane;
	struct str headers, payload;
};

struct kept_list {
	STAILQ_HEAD(, kept) by_age;
	struct id_table by_key;
	size_t bytes;
};

struct repeats {
	struct kept_list replies, awaited, served;
};

/* The header with which a remembered reply (struct kept) is saved to survive a restart.  The
 * reply's headers and payload follow it. */
struct memo_head {
	int64_t until;
	uint64_t key, request;
	uint32_t account, header_bytes;
};

static size_t
bytes_of(const struct kept *k)
{
	return (sizeof(*k) + k->headers.n + k->payload.n);
}

static void
list_expire(struct kept_list *l, int64_t now)
{
	struct kept *k;

	while ((k = STAILQ_FIRST(&l->by_age)) != NULL && k->until <= now && !steps_spent()) {
		steps_take(1);
		if (k->counted != NULL)
			k->counted->repeat_bytes -= bytes_of(k);
		STAILQ_REMOVE_HEAD(&l->by_age, link);
		if (id_table_get(&l->by_key, k->key) == k)
			id_table_remove(&l->by_key, k->key);
		l->bytes -= bytes_of(k);
		free(k);
	}
}

static void
list_add(struct kept_list *l, const struct kept *like)
{
	struct kept *k = must_alloc(bytes_of(like));
	char *text = (char *)(k + 1);

	*k = *like;
	k->headers = str_place(&text, like->headers);
	k->payload = str_place(&text, like->payload);
	STAILQ_INSERT_TAIL(&l->by_age, k, link);
	must(id_table_put(&l->by_key, k->key, k));
	l->bytes += bytes_of(k);
	if (k->counted != NULL)
		k->counted->repeat_bytes += bytes_of(k);
}

static struct repeats *
repeats_of(struct jetstream *js)
{
	struct repeats *r = js->repeats;

	if (r == NULL) {
		r = js->repeats = must_alloc(sizeof(*r));
		STAILQ_INIT(&r->replies.by_age);
		STAILQ_INIT(&r->awaited.by_age);
		STAILQ_INIT(&r->served.by_age);
	}
	return (r);
}

static void
remember(struct jetstream *js, const struct kept *k)
{
	struct repeats *r = repeats_of(js);

	list_add(k->request != 0 ? &r->awaited : &r->replies, k);
}

static void
keep(const struct request *rq, struct kept *k)
{
	struct memo_head head = { k->until, k->key, k->request, k->account, (uint32_t)k->headers.n };
	const struct repeats *r = rq->js->repeats;
	struct buf memo = BUF_UNBOUNDED;

	if (rq->account->repeat_bytes + bytes_of(k) + (r == NULL ? 0 : r->replies.bytes + r->awaited.bytes) >
	    options_budget(rq->js->options, BYTES_MAX, 32))
		return;
	k->counted = rq->account;
	remember(rq->js, k);
	if (rq->kind & REQUEST_READS)
		return;
	must(buf_add(&memo, &head, sizeof(head)));
	must(buf_add_str(&memo, k->headers));
	must(buf_add_str(&memo, k->payload));
	lane_memo(rq->lane, buf_str(&memo));
	buf_free(&memo);
}

static void
read_memo(void *arg, struct str memo)
{
	struct jetstream *js = arg;
	struct memo_head head;
	struct kept k;
	struct rd in;

	if (memo.n < sizeof(head))
		return;
	memcpy(&head, memo.p, sizeof(head));
	in = rd_of(memo.p + sizeof(head), memo.n - sizeof(head));
	k = (struct kept){ .key = head.key, .request = head.request, .account = head.account,
		.until = head.until, .lane = js->lanes[STORAGE_MEMORY],
		.headers = rd_bytes(&in, head.header_bytes) };
	k.payload = rd_bytes(&in, rd_left(&in));
	remember(js, &k);
}

void
repeats_load(struct jetstream *js)
{
	js->memos = (struct memos){ .disk = js->lanes[STORAGE_MEMORY]->disk, .file = "notes" };
	memos_load(&js->memos, read_memo, js);
	for (unsigned i = 0; i < STORAGES; i++)
		if (js->lanes[i] != NULL)
			lane_use_memos(js->lanes[i], &js->memos, read_memo, js);
}

static uint64_t
hash_on(uint64_t hash, struct str text)
{
	return (XXH3_64bits_withSeed(text.p, text.n, hash) | 1);
}

/* Hashes the request's account and subject with `text`.  The seed is random and secret, so clients
 * cannot make keys collide. */
static uint64_t
key_of(const struct request *rq, struct str text)
{
	uint64_t seed = rq->js->lanes[STORAGE_MEMORY]->epoch + rq->account->id;

	return (hash_on(hash_on(seed, rq->msg.subject), text));
}

/* Hashes the request's Nats-Request-Id, subject and body.  0: it has no such header. */
static uint64_t
request_key(const struct request *rq)
{
	struct str id = header_get(rq->msg.headers, STR("Nats-Request-Id"));

	return (id.n == 0 ? 0 : hash_on(key_of(rq, id), rq->msg.payload));
}

bool
repeats_answer(struct request *rq)
{
	uint64_t key = rq->js->repeats == NULL ? 0 : request_key(rq);
	const struct kept *k = key == 0 ? NULL : id_table_get(&rq->js->repeats->replies.by_key, key);

	if (k == NULL || k->until <= rq->js->now || k->account != rq->account->id)
		return (false);
	/* Use the original reply's lane, so that this copy also waits until the change is
	 * durable. */
	rq->lane = k->lane;
	if (request_needs_room(rq, 0))
		request_reply(rq, k->headers, k->payload);
	return (true);
}

static uint64_t
served_key(const struct jetstream *js, struct str subject, struct str reply)
{
	return (hash_on(hash_on(js_memory_lane(js)->epoch, subject), reply));
}

static void
add_served(struct jetstream *js, uint64_t key, uint64_t attempt)
{
	struct kept_list *served = &repeats_of(js)->served;

	if (served->bytes > options_budget(js->options, SERVED_BYTES_MAX, 64))
		list_expire(served, STAILQ_FIRST(&served->by_age)->until);
	list_add(served, &(struct kept){ .key = key, .request = attempt, .until = js->now + SERVED_NS });
}

/* Whether the request is a client's retry of one that was served within KEPT_NS, possibly by
 * another server.  The first lookup finds the earlier request with the same Nats-Request-Id, and
 * the second whether that request was served. */
static bool
repeats_served_attempt(const struct request *rq)
{
	const struct repeats *r = rq->js->repeats;
	uint64_t key = r == NULL ? 0 : request_key(rq);
	const struct kept *link = key == 0 ? NULL : id_table_get(&r->served.by_key, key);
	const struct kept *attempt = link == NULL ? NULL : id_table_get(&r->served.by_key, link->request);

	return (attempt != NULL && rq->js->now < attempt->until - SERVED_NS + KEPT_NS);
}

void
repeats_await(const struct request *rq)
{
	uint64_t key = request_key(rq);

	if (key == 0 || repeats_served_attempt(rq))
		return;
	keep(rq, &(struct kept){ .key = key_of(rq, rq->msg.reply), .request = key, .until = rq->js->now + AWAITED_NS });
	if (!rq->js->standalone)
		add_served(rq->js, key, served_key(rq->js, rq->msg.subject, rq->msg.reply));
}

void
repeats_keep(const struct request *rq, struct str headers, struct str payload)
{
	uint64_t key = request_key(rq);
	struct repeats *r = rq->js->repeats;
	const struct kept *awaited;

	if (r == NULL && key == 0)
		return;
	awaited = key != 0 ? NULL : id_table_get(&r->awaited.by_key, key_of(rq, rq->msg.reply));
	if (awaited != NULL) {
		key = awaited->request;
		id_table_remove(&r->awaited.by_key, awaited->key);
	}
	if (key != 0)
		keep(rq, &(struct kept){ .key = key, .account = rq->account->id,
		    .until = rq->js->now + KEPT_NS, .lane = rq->lane, .headers = headers,
		    .payload = payload });
}

/* Remembers that the request with this subject and reply subject was served.  Only reply subjects
 * that a service import has generated ("_R_.") are unique; a client may reuse any other. */
void
repeats_record_served(struct jetstream *js, struct str subject, struct str reply)
{
	if (str_starts(reply, STR("_R_.")))
		add_served(js, served_key(js, subject, reply), 0);
}

bool
repeats_was_served(const struct request *rq)
{
	const struct repeats *r = rq->js->repeats;

	return (r != NULL && (repeats_served_attempt(rq) ||
	    id_table_get(&r->served.by_key, served_key(rq->js, rq->msg.subject, rq->msg.reply)) != NULL));
}

void
repeats_expire(struct jetstream *js, int64_t now)
{
	struct repeats *r = js->repeats;

	if (r == NULL)
		return;
	list_expire(&r->replies, now);
	list_expire(&r->awaited, now);
	list_expire(&r->served, now);
	if (r->replies.bytes + r->awaited.bytes + r->served.bytes > 0)
		return;
	id_table_free(&r->replies.by_key);
	id_table_free(&r->awaited.by_key);
	id_table_free(&r->served.by_key);
	free(r);
	js->repeats = NULL;
}
