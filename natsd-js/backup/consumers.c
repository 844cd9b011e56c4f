#include "config.h"

#include <stdio.h>

#include "common/base/sort.h"
#include "common/json/pick.h"
#include "natsd-js/archive/natsarc.h"
#include "natsd-js/backup/consumers.h"
#include "natsd-js/consumer/consumer.h"

#define CONFIG_STEPS 50u
#define DELIVERY_STEPS 4u
#define PIECE_BYTES ((size_t)32 << 10)

/* ---- the choice ---- */

static struct json_strs
sorted_names(struct json_value array, struct arena *memory)
{
	struct json_value v;
	struct str *list;
	unsigned n = 0;

	for (size_t at = 0; pick_next(array, &at, &v);)
		n++;
	list = must_have(arena_get(memory, ((size_t)n + 1) * sizeof(*list)));
	for (size_t at = 0, i = 0; pick_next(array, &at, &v); i++)
		list[i] = pick_text(v, memory);
	qsort(list, n, sizeof(*list), sort_by_str);
	return ((struct json_strs){ .list = list, .n = n });
}

struct backup_choice
backup_choice_of(struct json_value request, struct arena *memory)
{
	return ((struct backup_choice){ .none = pick_bool(request, "no_consumers"),
	    .only = sorted_names(pick(request, "natsd_consumers"), memory),
	    .except = sorted_names(pick(request, "natsd_exclude"), memory) });
}

static bool
is_named(const struct json_strs *names, struct str name)
{
	return (bsearch(&name, names->list, names->n, sizeof(name), sort_by_str) != NULL);
}

bool
backup_includes(const struct backup_choice *choice, struct str consumer)
{
	return (!choice->none && !is_named(&choice->except, consumer) &&
	    (choice->only.n == 0 || is_named(&choice->only, consumer)));
}

/* Those that exist and are not among the `others`, each once. */
static size_t
count_named(const struct js_stream *s, const struct json_strs *names, const struct json_strs *others)
{
	size_t count = 0;

	for (unsigned i = 0; i < names->n; i++)
		count += (i == 0 || !str_eq(names->list[i - 1], names->list[i])) &&
		    (others == NULL || !is_named(others, names->list[i])) &&
		    name_list_find(&s->listed_consumers, names->list[i]) != NULL;
	return (count);
}

void
backup_choose(struct backup_consumers *all, const struct js_stream *s, struct backup_choice choice)
{
	all->choice = choice;
	all->among = s->listed_consumers.count;
	if (choice.none)
		all->count = 0;
	else if (choice.only.n > 0)
		all->count = count_named(s, &choice.only, &choice.except);
	else
		all->count = all->among - count_named(s, &choice.except, NULL);
}

/* ---- one entry ---- */

static void
begin_deliveries(struct json_out *j, struct backup_entry *e, const char *key)
{
	json_key(j, key);
	json_object_begin(j);
	e->from = 0;
}

static enum result
write_deliveries(struct json_out *j, struct backup_entry *e, struct js_consumer *c)
{
	struct deliveries *open = consumer_shown_deliveries(c);

	for (struct delivery *d = deliveries_from(open, e->from); d != NULL; d = deliveries_after(open, d)) {
		struct saved_delivery saved = saved_delivery_of(c, open, d);

		if (steps_spent()) {
			e->from = d->seq;
			return (RESULT_AGAIN);
		}
		steps_take(e->stage == ENTRY_PENDING ? DELIVERY_STEPS : 1);
		saved_delivery_write(j, &saved, e->stage == ENTRY_PENDING);
	}
	json_object_end(j);
	return (RESULT_OK);
}

static void
write_head(struct json_out *j, struct backup_entry *e, struct js_consumer *c)
{
	struct consumer_config named = *c->config;

	named.name = c->name;
	e->positions = saved_positions_of(c);
	saved_consumer_write_head(j, &named, &e->positions);
	steps_take(CONFIG_STEPS);
	e->stage = deliveries_from(consumer_shown_deliveries(c), 0) == NULL ? ENTRY_TAIL : ENTRY_PENDING;
	if (e->stage == ENTRY_PENDING)
		begin_deliveries(j, e, "pending");
}

static enum result
write_members(struct json_out *j, struct backup_entry *e, struct js_consumer *c)
{
	if (e->stage == ENTRY_HEAD)
		STEPS_UNIT(write_head(j, e, c));
	if (e->stage == ENTRY_PENDING && write_deliveries(j, e, c) == RESULT_OK) {
		e->stage = ENTRY_REDELIVERED;
		begin_deliveries(j, e, "redelivered");
	}
	if (e->stage != ENTRY_TAIL && (e->stage == ENTRY_PENDING || write_deliveries(j, e, c) != RESULT_OK))
		return (RESULT_AGAIN);
	saved_consumer_write_tail(j, &e->positions);
	e->stage = ENTRY_HEAD;
	return (RESULT_OK);
}

/* After a change of leader the deliveries are others than those that the head counts, so it begins anew. */
enum result
backup_write_entry(struct backup_entry *e, struct js_consumer *c, struct buf *text)
{
	if (e->shown_changes != c->shown_changes)
		e->stage = ENTRY_HEAD;
	if (e->stage == ENTRY_HEAD) {
		text->len = 0;
		e->shown_changes = c->shown_changes;
		json_begin(&e->json, text, 0);
		json_object_begin(&e->json);
	}
	if ((c->being_saved = write_members(&e->json, e, c) != RESULT_OK))
		return (RESULT_AGAIN);
	json_object_end(&e->json);
	must(json_end(&e->json));
	return (RESULT_OK);
}

/* ---- all entries ---- */

/* RESULT_ERROR: the consumer has been deleted. */
static enum result
prepare(struct backup_saving *x, const struct backup_consumer *next, const struct js_stream *s, int64_t time,
    struct buf *archive)
{
	char name[sizeof(NATSARC_CONSUMERS) + JS_NAME_MAX];
	struct js_consumer *c = js_consumer_find(s, next->name);
	enum result result;

	if (!next->remote && c == NULL)
		return (RESULT_ERROR);
	if (!next->remote && ((result = consumer_catch_up(c)) != RESULT_OK ||
	    (result = backup_write_entry(&x->entry, c, &x->text)) != RESULT_OK))
		return (result);
	x->rest = next->remote ? *next->first : (struct backup_piece){ .text = buf_str(&x->text) };
	snprintf(name, sizeof(name), NATSARC_CONSUMERS STR_FMT, STR_ARG(next->name));
	must(natsarc_write_head(archive, &(struct store_message){ .subject = str_of(name), .time = time,
	    .payload.n = next->remote ? next->bytes : x->text.len }));
	x->done++;
	return (RESULT_OK);
}

static enum result
prepare_next(struct backup_saving *x, const struct js_stream *s, int64_t time, struct buf *archive)
{
	struct backup_consumer next = { .remote = false };
	enum result result;

	if (x->consumers.list != NULL)
		return (prepare(x, &x->consumers.list[x->done], s, time, archive));
	if (s->listed_consumers.count != x->consumers.among || x->place == x->consumers.among)
		return (RESULT_ERROR);
	steps_take(1);
	next.name = s->listed_consumers.at[x->place].name;
	result = backup_includes(&x->consumers.choice, next.name) ? prepare(x, &next, s, time, archive) : RESULT_OK;
	x->place += result == RESULT_OK;
	return (result);
}

static void
append_piece(struct backup_saving *x, struct buf *archive)
{
	struct str text = x->rest.text;
	size_t n = text.n < PIECE_BYTES ? text.n : PIECE_BYTES;

	must(buf_add(archive, text.p, n));
	x->rest.text = (struct str){ text.p + n, text.n - n };
	if (n == text.n && x->rest.next != NULL)
		x->rest = *x->rest.next;
	steps_take_bytes(16 * n); /* it is compressed, too */
}

enum result
backup_save_consumers(struct backup_saving *x, const struct js_stream *s, int64_t time, struct buf *archive)
{
	while (x->rest.text.n > 0 || x->done < x->consumers.count) {
		enum result result;

		if (steps_spent())
			return (RESULT_AGAIN);
		if (x->rest.text.n > 0)
			append_piece(x, archive);
		else if ((result = prepare_next(x, s, time, archive)) != RESULT_OK)
			return (result);
	}
	return (RESULT_OK);
}

void
backup_saving_free(struct backup_saving *x)
{
	arena_free(&x->consumers.memory);
	buf_free(&x->text);
	*x = (struct backup_saving){ .text = BUF_UNBOUNDED };
}
