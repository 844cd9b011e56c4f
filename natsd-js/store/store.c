/*
 * Creating, listing and deleting streams.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <unistd.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "common/base/mono.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/recovery/recovery.h"

enum result
stream_create(struct store *store, const struct stream_identity *c, struct stream **stream,
    struct err *err)
{
	size_t n = 8 + 8 + 2 + c->account.n + 2 + c->name.n;
	enum result result;
	struct stream *s;
	struct wr out;
	uint8_t *p;

	assert(store == store_owner(store, c->account, c->name));
	if (c->account.n > UINT16_MAX || c->name.n > UINT16_MAX || c->name.n == 0 ||
	    stream_find(store, c->account, c->name) != NULL) {
		err_set(err, "a stream of this name is there, or cannot be");
		return (RESULT_ERROR);
	}
	s = stream_new(store, store_uid_make(store), c->created, c->account, c->name);
	if (s == NULL || (c->first_seq > 1 && stream_apply_advance(s, c->first_seq - 1) != 0)) {
		if (s != NULL)
			stream_free(s);
		err_set(err, "out of memory");
		return (RESULT_ERROR);
	}
	p = store_begin(s, n, true, &result, err);
	if (p == NULL) {
		stream_free(s);
		return (result);
	}
	out = wr_of(p, n);
	wr_u64(&out, (uint64_t)c->created);
	wr_u64(&out, c->first_seq);
	wr_str16(&out, c->account);
	wr_str16(&out, c->name);
	store_end(s, STORE_J_CREATE, n);
	stream_mark_new(s);
	store_touch_catalogue(store);
	checkpoint_count_creation(store);
	*stream = s;
	return (RESULT_OK);
}

enum result
stream_delete(struct stream *s, struct err *err)
{
	struct store *store = s->store;
	enum result result = store_begin_delete(s, err);

	if (result != RESULT_OK)
		return (result);
	if (store_dead_add(store, s->uid, keep_is_needed(s)) != 0) {
		err_set(err, "out of memory");
		return (RESULT_ERROR);
	}
	store_end(s, STORE_J_DELETE, 0);
	store_expect_space(store, s->bytes);
	stream_free(s);
	return (RESULT_OK);
}

bool
store_replayed_refusal(const struct store *store)
{
	for (unsigned i = 0; i < store->shared->count; i++)
		if (store->shared->owners[i]->recovery->failed_seq != 0)
			return (true);
	return (false);
}

void
stream_each(struct store *store, bool (*fn)(void *, struct stream *), void *arg)
{
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (!s->hidden && !fn(arg, s))
			return;
}

uint32_t
store_stream_count(const struct store *store)
{
	return (store->stream_count);
}

void
stream_state(struct stream *s, struct stream_state *st)
{
	uint64_t first = stream_first_seq(s);

	*st = (struct stream_state){ .messages = s->messages, .bytes = s->bytes,
		.first_seq = first, .last_seq = s->last_seq, .last_time = s->last_time,
		.deleted = s->last_seq + 1 - first - s->messages, .lost = s->blocks->losses.seqs.size,
		.subjects = stream_sums_count(s), .blocks = s->blocks->count };
}
