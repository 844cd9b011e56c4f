#include "config.h"

#include "common/base/checksum.h"
#include "common/base/id_table.h"
#include "common/base/varint.h"
#include "natsd-js/archive/saved_progress.h"
#include "natsd-js/schedule/schedule.h"
#include "natsd-js/source/source.h"

#define FILE_VERSION 1u

struct entry {
	struct str name;	   /* of a source; the subject of a schedule */
	uint64_t seq;		   /* in the source's origin; of the schedule's message */
	char identity[NAME_SHORT]; /* of the source's origin */
	int64_t at;		   /* of the schedule's next message; ns since the epoch */
};

struct table {
	struct id_table entries;
	uint64_t seed;	   /* of the hash: clients cannot make names collide */
	uint64_t next_seq; /* the first message that the file does not reflect */
};

struct saved_progress {
	const struct stream_config *config;
	struct table sources, schedules;
	struct entry *configured[]; /* the sources, in the order of the configuration */
};

/* ---- tables ---- */

static uint64_t
hash_of(const struct table *t, struct str name)
{
	return (XXH3_64bits_withSeed(name.p, name.n, t->seed));
}

static struct entry *
find(const struct table *t, struct str name)
{
	return (id_table_get(&t->entries, hash_of(t, name)));
}

static void
forget(struct table *t, struct str name)
{
	free(find(t, name));
	id_table_remove(&t->entries, hash_of(t, name));
}

static struct entry *
put(struct table *t, struct str name, uint64_t seq)
{
	struct entry *e = must_alloc(sizeof(*e) + name.n);
	char *text = (char *)(e + 1);

	forget(t, name);
	*e = (struct entry){ .name = str_place(&text, name), .seq = seq };
	must(id_table_put(&t->entries, hash_of(t, name), e));
	return (e);
}

static void
table_free(struct table *t)
{
	struct entry *e;

	for (size_t i = 0; (e = id_table_next(&t->entries, &i)) != NULL;)
		free(e);
	id_table_free(&t->entries);
}

struct saved_progress *
saved_progress_new(const struct stream_config *c)
{
	struct saved_progress *p = must_alloc(sizeof(*p) + c->sources.n * sizeof(struct entry *));
	struct buf text = BUF_UNBOUNDED;

	p->config = c;
	p->sources = p->schedules = (struct table){ .seed = random_u64() };
	for (unsigned i = 0; i < c->sources.n; i++) {
		struct str name = source_name(c->sources.list[i], &text);

		if ((p->configured[i] = find(&p->sources, name)) == NULL)
			p->configured[i] = put(&p->sources, name, 0);
	}
	buf_free(&text);
	return (p);
}

void
saved_progress_free(struct saved_progress *p)
{
	if (p == NULL)
		return;
	table_free(&p->sources);
	table_free(&p->schedules);
	free(p);
}

/* ---- the files ---- */

static struct str
read_text(struct rd *in)
{
	return (rd_bytes(in, (size_t)rd_uvarint(in)));
}

static void
read_source(struct table *t, struct rd *in)
{
	struct str name = read_text(in);
	uint64_t seq = rd_uvarint(in);
	struct str identity = read_text(in);
	struct entry *e = in->short_ ? NULL : find(t, name);

	if (e != NULL && seq <= STORE_SEQ_MAX) {
		e->seq = seq;
		str_terminate(e->identity, sizeof(e->identity), identity);
	}
}

static void
read_schedule(struct table *t, struct rd *in)
{
	struct str subject = rd_str16(in);
	int64_t at = rd_varint(in);
	uint64_t seq = rd_uvarint(in);

	if (!in->short_ && subject.n > 0)
		put(t, subject, seq)->at = at;
}

static int
read_file(struct table *t, void (*read_entry)(struct table *, struct rd *), struct str file,
    struct err *err)
{
	struct rd in = rd_of(file.p, file.n);
	unsigned version = rd_u8(&in);
	uint64_t count = rd_u64(&in);

	t->next_seq = rd_u64(&in);
	if (!in.short_ && version != FILE_VERSION)
		return (err_set(err, "its version %u is not known", version));
	for (; count > 0 && !in.short_; count--)
		read_entry(t, &in);
	return (rd_end(&in) == 0 ? 0 : err_set(err, "it is damaged"));
}

int
saved_progress_read_sources(struct saved_progress *p, struct str file, struct err *err)
{
	return (read_file(&p->sources, read_source, file, err));
}

int
saved_progress_read_schedules(struct saved_progress *p, struct str file, struct err *err)
{
	return (read_file(&p->schedules, read_schedule, file, err));
}

/* ---- later messages ---- */

static void
see_copy(struct saved_progress *p, struct str header)
{
	for (unsigned i = 0; i < p->config->sources.n; i++) {
		struct entry *e = p->configured[i];

		source_read_position(p->config->sources.list[i], e->name, header, &e->seq, e->identity);
	}
}

static void
see_scheduling(struct table *t, const struct store_message *m, const struct js_headers *h)
{
	struct entry *fired;
	bool repeats;
	int64_t at;

	if (h->schedule.n > 0 && schedule_next(h, m->time, m->time, &at, &repeats) == 0)
		put(t, m->subject, m->seq)->at = at;
	else
		forget(t, m->subject);
	if (h->scheduler.n == 0 || (fired = find(t, h->scheduler)) == NULL)
		return;
	if (str_eq(h->schedule_next, STR("purge")))
		forget(t, h->scheduler);
	else
		(void)schedule_announced(h->schedule_next, &fired->at);
}

void
saved_progress_see(struct saved_progress *p, const struct store_message *m, const struct js_headers *h)
{
	if (h->source.n > 0 && m->seq >= p->sources.next_seq)
		see_copy(p, h->source);
	if (p->config->allow_msg_schedules && m->seq >= p->schedules.next_seq)
		see_scheduling(&p->schedules, m, h);
}

/* ---- the result ---- */

int
saved_progress_store(const struct saved_progress *p, struct stream *s, struct err *err)
{
	const struct entry *e;

	for (size_t i = 0; (e = id_table_next(&p->sources.entries, &i)) != NULL;)
		if (e->seq > 0 && source_store_detached(s, e->name, e->seq, e->identity, err) != RESULT_OK)
			return (-1);
	if (!p->config->allow_msg_schedules)
		return (0);
	for (size_t i = 0; (e = id_table_next(&p->schedules.entries, &i)) != NULL;)
		if (schedule_store_detached(s, e->name, e->seq, e->at, err) != RESULT_OK)
			return (-1);
	return (schedules_complete_detached(s, err) == RESULT_OK ? 0 : -1);
}
