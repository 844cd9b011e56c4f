#include "config.h"

#include <inttypes.h>

#include "natsd-js/archive/stream_loader.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

#define CONSUMERS_BYTES_MAX ((size_t)512 << 20)
/* Overhead that each consumer entry counts towards CONSUMERS_BYTES_MAX, beyond its own size. */
#define CONSUMER_BYTES_LEAST 512u

int
loader_begin(struct loader *l, struct store *store, struct str account,
    const struct stream_config *config, struct err *err)
{
	struct stream_identity id = { .account = account, .name = config->name,
		.created = wall_now().ns };
	bool compress = config->storage == STORAGE_FILE && config->compression != 0;

	*l = (struct loader){ .config = config, .began = id.created, .max_payload = UINT64_MAX,
		.around = { .stream = config, .standalone = true, .existing = true }, .annex = BUF_UNBOUNDED };
	if (restore_begin(store, &id, &l->restore, err) != RESULT_OK)
		return (-1);
	stream_compress(restore_stream(l->restore), compress);
	return (0);
}

void
loader_free(struct loader *l)
{
	struct saved_consumer *c;

	NAME_LIST_FOREACH(c, &l->consumers)
		saved_consumer_free(c);
	name_list_free(&l->consumers);
	buf_free(&l->annex);
	saved_progress_free(l->progress);
	restore_abandon(l->restore);
	*l = (struct loader){ .restore = NULL };
}

/* ---- messages ---- */

void
loader_reach(struct loader *l, uint64_t seq, int64_t time)
{
	if (seq > l->last_seq) {
		l->last_seq = seq;
		l->last_time = time;
	}
}

/* Whether the subject can be sent in a MSG line: it has no white space, and is neither empty nor
 * too long. */
static bool
is_deliverable(struct str subject)
{
	for (size_t i = 0; i < subject.n; i++)
		if (subject.p[i] != '\0' && strchr(" \t\r\n", subject.p[i]) != NULL)
			return (false);
	return (subject.n > 0 && subject.n <= FRAME_SUBJECT_MAX);
}

int
loader_message(struct loader *l, const struct store_message *from, struct err *err)
{
	int64_t window = l->config->duplicate_window, ttl;
	struct store_message m = *from;
	struct js_headers h;

	if (!is_deliverable(m.subject))
		return (err_set(err, "message sequence %" PRIu64 " has an invalid subject", m.seq));
	l->stored_seq = m.seq;
	loader_reach(l, m.seq, m.time);
	headers_read(&h, m.headers);
	if (l->progress != NULL)
		saved_progress_see(l->progress, &m, &h);
	if (window > 0 && later(m.time, window) > l->began)
		m.id = h.id;
	if (l->config->allow_msg_ttl && h.ttl.n > 0 && ttl_parse(h.ttl, &ttl) == 0) {
		m.expires = later(m.time, ttl);
		if (m.expires <= l->began && !l->keep_expired)
			return (0);
	}
	return (restore_message(l->restore, &m, err));
}

/* ---- consumers ---- */

struct saved_consumer *
loader_consumer(struct loader *l, struct str name, size_t bytes, struct err *err)
{
	struct saved_consumer *c = name_list_find(&l->consumers, name);

	l->consumer_bytes += CONSUMER_BYTES_LEAST + name.n + bytes;
	if (l->consumer_bytes > CONSUMERS_BYTES_MAX) {
		err_set(err, "the consumers take more than %zu bytes", CONSUMERS_BYTES_MAX);
		return (NULL);
	}
	if (c == NULL) {
		c = must_have(saved_consumer_new(name));
		must(name_list_add(&l->consumers, c->name, c));
	}
	return (c);
}

static int
check_consumer(struct loader *l, const struct saved_consumer *c, struct err *err)
{
	struct api_failure why;

	if (c->config == NULL)
		return (err_set(err, "it has no configuration"));
	if (c->name.n > JS_NAME_MAX || !js_name_valid(c->name) ||
	    memchr(c->name.p, '\0', c->name.n) != NULL ||
	    (c->config->durable_name.n > 0 && !str_eq(c->config->durable_name, c->name)))
		return (err_set(err, "invalid name"));
	if (consumer_config_check(c->config, &l->around, &why) != 0 ||
	    (l->admit != NULL && l->admit(l, c->config, &why) != 0))
		return (err_set(err, "%s", why.text));
	return (0);
}

static uint64_t
consumer_id(struct loader *l)
{
	if (l->consumer_id == 0)
		l->consumer_id = random_u64() | 1;
	return (l->consumer_id);
}

/* Stores the last part of a restored consumer's pending deliveries, and removes it from s->list.  A
 * part covers one range of CONSUMER_CHUNK stream sequences. */
static int
store_last_deliveries(struct loader *l, struct saved_state *s, struct err *err)
{
	uint64_t chunk = s->list[s->count - 1].stream_seq / CONSUMER_CHUNK;
	struct js_consumer c = { .id = consumer_id(l) };
	struct saved_state part = *s;
	int result;

	while (s->count > 0 && s->list[s->count - 1].stream_seq / CONSUMER_CHUNK == chunk)
		s->count--;
	part.list += s->count;
	part.count -= s->count;
	saved_state_unpack(&part, 0, &c.progress);
	result = consumer_store_deliveries(restore_stream(l->restore), &c, err);
	deliveries_free(&c.progress.open);
	return (result);
}

int
loader_store_consumer(struct loader *l, const struct saved_consumer *from, struct err *err)
{
	struct js_consumer c = { .config = from->config, .name = from->name, .id = consumer_id(l),
		.created_wall = from->created != 0 ? from->created : l->created != 0 ? l->created : l->began };
	struct progress *p = &c.progress;
	int result;

	l->consumer_id = 0;
	if (check_consumer(l, from, err) != 0)
		return (-1);
	if (from->has_state)
		saved_state_unpack(&from->state, 0, p);
	else if (c.config->deliver_policy == DELIVER_NEW)
		progress_start(p, l->last_seq + 1);
	else
		progress_start(p, c.config->opt_start_seq > 0 ? c.config->opt_start_seq : 1);
	p->lasts_until = p->lasts_until < l->last_seq ? p->lasts_until : l->last_seq;
	/* The consumer was saved with a position beyond the restored stream's last message.  Move
	 * it back, or it would skip the new messages that get those sequences. */
	if (p->delivered.number > 0 && p->delivered.seq > l->last_seq) {
		p->next_seq = l->last_seq + 1;
		p->delivered.seq = l->last_seq;
		p->floor.seq = p->floor.seq < l->last_seq ? p->floor.seq : l->last_seq;
	}
	if (p->key_seed != 0 && p->delivered.number > 0 && p->next_seq > l->last_seq)
		p->next_seq = l->last_seq + 1;
	result = consumer_store_detached(restore_stream(l->restore), &c, l->epoch, err);
	deliveries_free(&p->open);
	return (result);
}

enum result
loader_store_consumers(struct loader *l, struct err *err)
{
	int rc;

	if (l->last_seq == 0 && l->config->first_seq > 0)
		l->last_seq = l->config->first_seq - 1;
	while (l->consumers_stored < l->consumers.count) {
		struct saved_consumer *c = l->consumers.at[l->consumers_stored].item;

		if (c->has_state && c->state.count > 0) {
			rc = store_last_deliveries(l, &c->state, err);
		} else {
			STEPS_UNIT(rc = loader_store_consumer(l, c, err));
			/* Freed one by one, to spread the cost over turns. */
			consumer_config_free(c->config);
			c->config = NULL;
			l->consumers_stored++;
		}
		if (rc != 0)
			return (result_of(err_wrap(err, "failed to add consumer \"" STR_FMT "\"", STR_ARG(c->name))));
		if (steps_spent())
			return (l->consumers_stored < l->consumers.count ? RESULT_AGAIN : RESULT_OK);
	}
	return (RESULT_OK);
}

int
loader_complete(struct loader *l, struct err *err)
{
	struct stream *stored = restore_stream(l->restore);

	if (loader_store_consumers(l, err) != RESULT_OK)
		return (-1);
	if (l->progress != NULL && saved_progress_store(l->progress, stored, err) != 0)
		return (-1);
	if (js_stream_store_config(stored, l->config, err) != RESULT_OK ||
	    tasks_store_cleanup(stored, l->config, err) != RESULT_OK)
		return (-1);
	if (l->begins_at_one && stream_info_begin_at_one(stored, err) != RESULT_OK)
		return (-1);
	return (restore_complete(l->restore, l->created, l->last_seq, l->last_time, err));
}
