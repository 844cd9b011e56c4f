/*
 * In the stream's small state, under source/<hash of the source's name>: the origin's sequence u64
 * and identity str16; then, valid in that epoch u64 of the outbox, the running consumer: its last
 * delivery u64, heartbeat i64, name str16 and deliver subject str16; then u8 1 if it is still filling.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "common/text/header.h"
#include "natsd-js/api/ack_subject.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/source/position.h"
#include "natsd-js/source/source.h"

#define KEY_BYTES (sizeof("source/") + NAME_SHORT)
#define STATE_BYTES (4 * 8 + 3 * 2 + 1 + NAME_SHORT + JS_NAME_MAX) /* and the deliver subject */
#define SEARCH_SPAN 4096u				     /* sequences of one slice */

/* ---- the stored state ---- */

static struct str
key_of(const struct source *src, char key[KEY_BYTES])
{
	char hash[NAME_SHORT];

	name_hash(src->name, hash);
	(void)snprintf(key, KEY_BYTES, "%s/%s", src->mirror ? "mirror" : "source", hash);
	return (str_of(key));
}

/* subject: the deliver subject of its running consumer; epoch: 0 if none is running. */
static struct str
encode(const struct source *src, uint64_t epoch, struct str subject, struct buf *value)
{
	struct wr out;

	value->len = 0;
	out = wr_of(must_have(buf_room(value, STATE_BYTES + subject.n)), STATE_BYTES + subject.n);
	wr_u64(&out, src->committed_seq);
	wr_str16(&out, str_of(src->identity));
	wr_u64(&out, epoch);
	wr_u64(&out, src->number);
	wr_u64(&out, (uint64_t)src->heartbeat);
	wr_str16(&out, str_of(src->consumer));
	wr_str16(&out, subject);
	wr_u8(&out, src->filling);
	value->len = wr_len(&out);
	return (buf_str(value));
}

static enum result
flush(struct dirty *d)
{
	struct source *src = OWNER_OF(d, struct source, dirty);
	bool running = src->state == SOURCE_COPYING && src->endpoints != NULL && !src->stream->log->assigned;
	struct lane *lane = src->stream->lane;
	char key[KEY_BYTES];

	return (js_stream_flush(src->stream, key_of(src, key), encode(src, running ? lane->epoch : 0,
	    running ? src->endpoints->subject : STR_NONE, &lane->scratch)));
}

enum result
source_store_detached(struct stream *stored, struct str name, uint64_t seq, const char *identity,
    struct err *err)
{
	struct source src = { .name = name, .committed_seq = seq };
	struct buf value = BUF_UNBOUNDED;
	enum result result;
	char key[KEY_BYTES];

	str_terminate(src.identity, sizeof(src.identity), str_of(identity));
	result = stream_put(stored, key_of(&src, key), encode(&src, 0, STR_NONE, &value), err);
	buf_free(&value);
	return (result);
}

void
source_changed(struct source *src)
{
	if (!stream_is_replicated(src->stream))
		src->committed_seq = src->seq;
	if (!src->dirty.listed)
		lane_dirty(src->stream->lane, &src->dirty, STATE_BYTES + STORE_CHANGE_BYTES);
}

static void
load(struct source *src)
{
	struct js_stream *s = src->stream;
	char key[KEY_BYTES];
	struct str value, subject;
	uint64_t epoch;
	struct rd in;

	timer_set(&s->lane->timers, &src->timer, s->js->now);
	if (stream_get(s->stored, key_of(src, key), &value) != RESULT_OK) {
		src->state = src->mirror ? SOURCE_WAITING : SOURCE_SEARCHING;
		src->search_below = stream_last_seq(s->stored) + 1;
		src->search_span = SEARCH_SPAN;
		if ((src->filling = src->mirror && stream_last_seq(s->stored) == 0))
			source_changed(src);
		return;
	}
	in = rd_of(value.p, value.n);
	src->seq = src->committed_seq = rd_u64(&in);
	str_terminate(src->identity, sizeof(src->identity), rd_str16(&in));
	epoch = rd_u64(&in);
	src->number = rd_u64(&in);
	src->heartbeat = (int64_t)rd_u64(&in);
	str_terminate(src->consumer, sizeof(src->consumer), rd_str16(&in));
	subject = rd_str16(&in);
	src->filling = rd_u8(&in) != 0;
	src->state = SOURCE_WAITING;
	if (epoch == s->lane->epoch)
		source_copy_from(src, subject);
}

/* ---- gets for the origin ---- */

static struct source *
mirror_of(const struct js_stream *s)
{
	struct source *src;

	NAME_LIST_FOREACH(src, &s->sources)
		return (src->mirror ? src : NULL);
	return (NULL);
}

static void
offer_gets(struct source *src, bool direct)
{
	struct filter_tree *direct_mirrors = &src->stream->account->direct_mirrors;

	filter_tree_remove(direct_mirrors, &src->direct);
	if (direct && !src->filling)
		must(filter_tree_add(direct_mirrors, src->config->name, src->stream, &src->direct));
}

bool
sources_have_mirrored(const struct js_stream *s)
{
	const struct source *src = mirror_of(s);

	return (src != NULL && !src->filling);
}

void
sources_set_mirrored(struct js_stream *s)
{
	struct source *src = mirror_of(s);

	if (src == NULL || !src->filling)
		return;
	src->filling = false;
	source_changed(src);
	offer_gets(src, s->config->mirror_direct);
}

void
source_set_lag(struct source *src, uint64_t messages)
{
	struct js_stream *s = src->stream;

	src->lag = messages;
	if (messages == 0 && src->filling && s->log->propose_note(s, NOTE_MIRRORED) == RESULT_NONE)
		sources_set_mirrored(s);
}

/* ---- the position, from the stored copies ---- */

/* "<origin> <sequence> <filters> <destinations> <subject> <identity>"; older servers wrote the first
 * two words or an acknowledgement subject. */
static void
track_position(struct source *src, struct str rest)
{
	struct str origin = str_cut(&rest, ' '), seq = str_cut(&rest, ' '), mapping = src->mapping;
	struct ack_subject old;

	if (ack_subject_read(origin, &old) && str_eq(old.stream, src->config->name))
		src->committed_seq = old.seq;
	if (!str_eq(origin, src->origin))
		return;
	while (rest.n > 0 && mapping.n > 0)
		if (!str_eq(str_cut(&rest, ' '), str_cut(&mapping, ' ')))
			return;
	(void)str_cut(&rest, ' ');
	if (num_parse_u64(seq, 1, STORE_SEQ_MAX, &src->committed_seq) == 0)
		str_terminate(src->identity, sizeof(src->identity), rest);
}

void
source_read_position(const struct stream_source *c, struct str name, struct str header, uint64_t *seq,
    char identity[NAME_SHORT])
{
	struct source src = { .config = c, .mapping = name };

	src.origin = str_cut(&src.mapping, ' ');
	track_position(&src, header);
	if (src.committed_seq == 0)
		return;
	*seq = src.committed_seq;
	memcpy(identity, src.identity, NAME_SHORT);
}

static void
follow_committed(struct source *src)
{
	if (src->stream->standby || src->seq < src->committed_seq)
		src->seq = src->committed_seq;
	if (src->state == SOURCE_SEARCHING)
		src->state = SOURCE_WAITING;
	source_changed(src);
}

/* The position goes back only with a new origin. */
void
sources_see(struct js_stream *s, struct str header)
{
	char identity[NAME_SHORT];
	struct source *src;

	NAME_LIST_FOREACH(src, &s->sources) {
		uint64_t before = src->committed_seq;

		memcpy(identity, src->identity, sizeof(identity));
		if (!src->mirror)
			track_position(src, header);
		if (src->committed_seq > before || strcmp(identity, src->identity) != 0)
			follow_committed(src);
		else
			src->committed_seq = before;
	}
}

uint64_t
sources_summarize(const struct js_stream *s, struct buf *positions)
{
	const struct source *src;
	uint64_t count = 0;

	positions->len = 0;
	NAME_LIST_FOREACH(src, &s->sources)
		if (!src->mirror && src->committed_seq > 0) {
			must(source_position_encode(positions, &(struct source_position){ src->name,
			    str_of(src->identity), src->committed_seq }));
			count++;
		}
	return (count);
}

void
sources_take_summary(struct js_stream *s, struct str positions)
{
	for (struct rd in = rd_of(positions.p, positions.n); rd_left(&in) > 0;) {
		struct source_position p = source_position_decode(&in);
		struct source *src = name_list_find(&s->sources, p.name);

		if (src == NULL || p.seq > STORE_SEQ_MAX)
			continue;
		src->committed_seq = p.seq;
		str_terminate(src->identity, sizeof(src->identity), p.identity);
		follow_committed(src);
	}
}

void
sources_write_positions(struct json_out *j, const struct js_stream *s)
{
	const struct source *src;

	json_key(j, "sources");
	json_array_begin(j);
	NAME_LIST_FOREACH(src, &s->sources) {
		if (src->mirror || (src->committed_seq == 0 && src->identity[0] == '\0'))
			continue;
		json_object_begin(j);
		json_kstr(j, "name", src->name);
		json_ku64(j, "seq", src->committed_seq);
		json_kstr_oe(j, "identity", str_of(src->identity));
		json_object_end(j);
	}
	json_array_end(j);
}

void
sources_read_positions(struct js_stream *s, struct json_value annex)
{
	struct json_value list = pick(annex, "sources"), v;
	struct arena memory = ARENA_INIT;

	for (size_t at = 0; pick_next(list, &at, &v);) {
		struct source *src = name_list_find(&s->sources, pick_str(v, "name", &memory));
		struct str identity = pick_str(v, "identity", &memory);
		uint64_t seq = pick_u64(v, "seq");

		if (src == NULL || src->mirror || seq > STORE_SEQ_MAX || (identity.n > 0 && !js_name_valid(identity)) ||
		    (seq <= src->committed_seq && (identity.n == 0 || str_eq(identity, str_of(src->identity)))))
			continue;
		src->committed_seq = seq;
		str_terminate(src->identity, sizeof(src->identity), identity);
		follow_committed(src);
	}
	arena_free(&memory);
}

void
sources_follow_standby(struct js_stream *s)
{
	struct source *src;

	NAME_LIST_FOREACH(src, &s->sources) {
		src->seq = src->committed_seq;
		src->failures = 0;
		if (src->state != SOURCE_SEARCHING)
			source_restart(src);
	}
}

/* The store reads forwards, so a slice is a span of sequences, widened across gaps. */
enum result
source_search(struct source *src)
{
	struct stream *stored = src->stream->stored;
	struct stream_filter *all = must_have(stream_filter_new(stored, FILTERS_ALL));
	uint64_t from = src->search_below > src->search_span ? src->search_below - src->search_span : 0;
	struct store_message m;
	uint64_t before = src->committed_seq;
	enum result r;
	bool empty = true;
	struct err err;

	for (uint64_t seq = from;
	     (r = STORE_TRY(stream_next_surviving(all, seq, &m, &err))) == RESULT_OK && m.seq < src->search_below; seq = m.seq + 1) {
		struct str header = header_get(m.headers, STR("Nats-Stream-Source"));

		if (header.n > 0)
			track_position(src, header);
		empty = false;
	}
	stream_filter_free(all);
	if (is_unfinished(r) || r == RESULT_DAMAGED) { /* the span is read again */
		src->committed_seq = before;
		return (r);
	}
	src->seq = src->committed_seq;
	src->search_below = from;
	src->search_span = empty && src->search_span <= from / 2 ? src->search_span * 2 : SEARCH_SPAN;
	if (src->seq != 0 || from <= stream_first_seq(stored)) {
		src->state = SOURCE_WAITING;
		source_changed(src);
	}
	return (RESULT_AGAIN);
}

/* ---- following the configuration ---- */

static void
add_hash(struct buf *name, const char *before, struct str text)
{
	char hash[NAME_SHORT];

	name_hash(text, hash);
	must(buf_addf(name, "%s%s", before, hash));
}

static void
add_subjects(struct buf *name, const struct stream_source *c, bool destinations)
{
	const struct subject_transform only = { .src = c->filter_subject };
	unsigned n = c->subject_transforms.n;

	for (unsigned i = 0; i < n || i == 0; i++) {
		const struct subject_transform *t = n == 0 ? &only : source_transform_at(c, i);
		struct str subject = destinations ? t->dest : t->src;

		must(buf_add_str(name, i == 0 ? STR(" ") : STR("\f")));
		must(buf_add_str(name, subject.n > 0 ? subject : STR(">")));
	}
}

struct str
source_name(const struct stream_source *c, struct buf *name)
{
	name->len = 0;
	must(buf_add_str(name, c->name));
	if (c->external != NULL)
		add_hash(name, ":", c->external->api);
	if (c->consumer != NULL)
		add_hash(name, ":C=", c->consumer->name);
	add_subjects(name, c, false);
	add_subjects(name, c, true);
	return (buf_str(name));
}

static struct source *
source_new(struct js_stream *s, const struct stream_source *c, struct str name, bool mirror)
{
	struct source *src = must_alloc(sizeof(*src));
	struct err err;

	*src = (struct source){ .stream = s, .config = c, .mirror = mirror, .dirty.flush = flush,
		.timer.fire = source_on_timer, .transform_count = c->subject_transforms.n };
	src->name = src->mapping = must_copy(&src->memory, name);
	src->origin = str_cut(&src->mapping, ' ');
	src->transforms =
	    must_have(arena_get(&src->memory, src->transform_count * sizeof(struct transform *)));
	for (unsigned i = 0; i < src->transform_count; i++) {
		const struct subject_transform *t = source_transform_at(c, i);

		if (t->dest.n > 0)
			src->transforms[i] = transform_new(t->src, t->dest, false, &err);
	}
	load(src);
	return (src);
}

static void
source_free(struct source *src)
{
	struct js_stream *s = src->stream;

	endpoints_close(&src->endpoints);
	watch_end(s->js, &src->origin_api);
	timer_stop(&s->lane->timers, &src->timer);
	lane_clean(s->lane, &src->dirty);
	filter_tree_remove(&s->account->direct_mirrors, &src->direct);
	for (unsigned i = 0; i < src->transform_count; i++)
		transform_free(src->transforms[i]);
	arena_free(&src->memory);
	free(src->error);
	free(src->refusal);
	free(src);
}

/* One that is in `before` goes on, and is taken out of it. */
static struct source *
start(struct js_stream *s, struct name_list *before, const struct stream_source *c, bool mirror)
{
	struct str name = source_name(c, &s->lane->scratch);
	struct source *src = name_list_find(&s->sources, name);

	if (src != NULL)
		return (src);
	if ((src = name_list_find(before, name)) != NULL && src->mirror == mirror)
		name_list_remove(before, name);
	else
		src = source_new(s, c, name, mirror);
	src->config = c;
	must(name_list_add(&s->sources, src->name, src));
	return (src);
}

void
sources_configure(struct js_stream *s, const struct stream_config *c)
{
	struct name_list before = s->sources;
	char key[KEY_BYTES];
	struct source *src;

	s->sources = (struct name_list){ .at = NULL };
	if (c != NULL && c->mirror != NULL)
		offer_gets(start(s, &before, c->mirror, true), c->mirror_direct);
	for (unsigned i = 0; c != NULL && i < c->sources.n; i++)
		(void)start(s, &before, c->sources.list[i], false);
	NAME_LIST_FOREACH(src, &before) {
		if (c != NULL || s->stored == NULL)
			source_delete_consumer(src);
		if (c != NULL)
			(void)js_stream_flush(s, key_of(src, key), STR_NONE);
		source_free(src);
	}
	name_list_free(&before);
}

/* ---- info ---- */

void
source_set_error(struct source *src, struct str json)
{
	if (src->error == NULL || json.n == 0)
		src->failing_wall = json.n == 0 ? 0 : src->stream->js->wall;
	free(src->error);
	src->error = json.n == 0 ? NULL : must_have(strndup(json.p, json.n));
}

void
source_fail(struct source *src, enum api_error error, const char *text)
{
	struct buf *out = &src->stream->lane->scratch;
	struct api_failure why;
	struct json_out j;

	api_fail(&why, error, text, NULL);
	out->len = 0;
	json_begin(&j, out, 0);
	api_failure_write(&j, &why);
	must(json_end(&j));
	source_set_error(src, buf_str(out));
}

static void
write_pair(struct json_out *j, const char *first, struct str a, const char *second, struct str b)
{
	json_object_begin(j);
	json_kstr(j, first, a);
	json_kstr(j, second, b);
	json_object_end(j);
}

static void
write_source(struct json_out *j, const struct source *src, bool with_diagnosis)
{
	const struct stream_source *c = src->config;

	json_object_begin(j);
	json_kstr(j, "name", c->name);
	if (c->external != NULL) {
		json_key(j, "external");
		write_pair(j, "api", c->external->api, "deliver", c->external->deliver);
	}
	json_ku64(j, "lag", src->lag);
	json_ku64_oe(j, "seq", src->mirror ? 0 : src->seq);
	json_ki64(j, "active", src->heard_at == 0 ? -1 : mono_now().ns - src->heard_at);
	if (src->error != NULL) {
		json_key(j, "error");
		json_raw(j, str_of(src->error));
	}
	json_kstr_oe(j, "filter_subject", c->filter_subject);
	if (c->subject_transforms.n > 0) {
		json_key(j, "subject_transforms");
		json_array_begin(j);
		for (unsigned i = 0; i < c->subject_transforms.n; i++)
			write_pair(j, "src", source_transform_at(c, i)->src, "dest",
			    source_transform_at(c, i)->dest);
		json_array_end(j);
	}
	if (with_diagnosis)
		source_write_diagnosis(j, src);
	json_object_end(j);
}

void
sources_write(struct json_out *j, const struct js_stream *s, bool with_diagnosis)
{
	const struct source *src = name_list_last(&s->sources);

	if (src == NULL)
		return;
	json_key(j, src->mirror ? "mirror" : "sources");
	if (src->mirror) {
		write_source(j, src, with_diagnosis);
		return;
	}
	json_array_begin(j);
	NAME_LIST_FOREACH(src, &s->sources)
		write_source(j, src, with_diagnosis);
	json_array_end(j);
}
