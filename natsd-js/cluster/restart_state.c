/*
 * What only this process knows of the cluster goes to the next natsd-js, as a JSON file in the volatile store:
 *
 *	names		of the servers, since a dead one does not describe itself again
 *	index, items	how far the meta log was applied: the requests of later entries have had no reply
 *	answers		the replies that are still owed for earlier ones
 *
 * The last three are written at an orderly stop, and are removed when they are read.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/json/pick.h"
#include "natsd-js/catalog/answer.h"
#include "natsd-js/catalog/nodes.h"
#include "natsd-js/cluster/cluster.h"

#define HANDOVER_FILE "cluster"
#define FILE_MAX ((size_t)512 << 20)

bool
restart_state_owes_reply(const struct cluster *cl)
{
	struct log_position at = cl->meta.applied, from = cl->control->unanswered_from;

	return (cl->recovered || at.index > from.index || (at.index == from.index && at.items >= from.items));
}

/* ---- writing ---- */

static void
write_names(struct json_out *j, const struct cluster *cl)
{
	const struct node *n;

	json_key(j, "names");
	json_array_begin(j);
	for (size_t i = 0; (n = id_table_next(&cl->nodes, &i)) != NULL;)
		if (n->name.n > 0)
			json_str(j, n->name);
	json_array_end(j);
}

static void
write_answers(struct json_out *j, const struct asset *a)
{
	const struct answer *x;

	STAILQ_FOREACH(x, &a->answers, link) {
		if (a->cluster->js->now - x->at > ANSWER_NS)
			continue;
		json_object_begin(j);
		write_asset_names(j, a);
		write_raw(j, "client", x->requester.client);
		json_kstr(j, "subject", x->requester.subject);
		json_kstr(j, "reply", x->requester.reply);
		json_kstr_oe(j, "body", x->requester.body);
		json_kbool_oe(j, "deletion", x->deletion);
		json_object_end(j);
	}
}

static void
write_debts(struct json_out *j, const struct cluster *cl)
{
	struct log_position from = restart_state_owes_reply(cl) ? cl->meta.applied : cl->control->unanswered_from;
	struct name_walk walk = { .depth = 0 };

	if (from.index == UINT64_MAX)
		return;
	json_ku64(j, "index", from.index);
	json_ku64(j, "items", from.items);
	json_key(j, "answers");
	json_array_begin(j);
	while (catalog_walk(cl, &walk))
		if (walk.depth > 1)
			write_answers(j, walk.item[walk.depth - 1]);
	json_array_end(j);
}

void
restart_state_save(struct cluster *cl, bool stops)
{
	struct disk *disk = js_memory_lane(cl->js)->disk;
	struct json_out j;
	struct str text;
	struct err err;

	cl->has_new_names = false;
	call_body_begin(cl->js, &j);
	write_names(&j, cl);
	if (stops)
		write_debts(&j, cl);
	text = call_body_end(&j);
	if (disk_replace(disk, DISK_ROOT, HANDOVER_FILE, text.p, text.n, &err) == 0)
		return;
	log_warn("JetStream cannot write to its volatile store: %s", err.text);
	(void)disk_unlink(disk, DISK_ROOT, HANDOVER_FILE);
}

/* ---- reading ---- */

/* Restores an API request that the previous natsd-js had yet to answer.  Its asset is queued to be
 * compared with its assignment, which happens only after the meta log is replayed. */
static void
read_answer(struct cluster *cl, struct json_value v, struct arena *memory)
{
	struct assignment names = { .account = pick_str(v, "account", memory), .stream = pick_str(v, "stream", memory),
		.consumer = pick_str(v, "consumer", memory) };
	struct requester asked = { .client = pick_object(v, "client"), .subject = pick_str(v, "subject", memory),
		.reply = pick_str(v, "reply", memory), .body = pick_str(v, "body", memory) };
	struct asset *a = asset_get(cl, &names);

	answers_add(a, &asked, pick_bool(v, "deletion"));
	asset_unsettle(a);
}

void
restart_state_load(struct cluster *cl)
{
	size_t bytes = 0;
	uint8_t *file = disk_load(js_memory_lane(cl->js)->disk, DISK_ROOT, HANDOVER_FILE, FILE_MAX, &bytes);
	struct json_value all, names, answers, v;
	struct arena memory = ARENA_INIT;

	cl->control->unanswered_from.index = UINT64_MAX;
	if (file == NULL)
		return;
	all = pick_document((struct str){ (const char *)file, bytes });
	names = pick(all, "names");
	answers = pick(all, "answers");
	for (size_t at = 0; pick_next(names, &at, &v);)
		nodes_add_name(cl, pick_text(v, &memory));
	for (size_t at = 0; pick_next(answers, &at, &v);)
		read_answer(cl, v, &memory);
	if (answers.kind == JSON_ARRAY)
		cl->control->unanswered_from = (struct log_position){ pick_u64(all, "index"), (uint32_t)pick_u64(all, "items") };
	arena_free(&memory);
	free(file);
	restart_state_save(cl, false);
}
