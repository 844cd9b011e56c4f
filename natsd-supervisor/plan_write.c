/* plan_write - formats what a reload would do (plan.h) as text or as JSON. */
#include "config.h"

#include <inttypes.h>
#include <string.h>

#include "common/json/json_out.h"
#include "common/text/quote.h"
#include "natsd-supervisor/plan.h"

#define STATUS_FAILS 1

static const struct {
	const char *text, *key;
	int status;
} effects[] = { [CHANGE_LIVE] = { "live", "live", 0 },
	[CHANGE_RESTARTS_JS] = { "restarts JetStream", "restarts_jetstream", 2 },
	[CHANGE_NEEDS_RESTART] = { "needs a restart", "needs_restart", 3 } };

static const char *const edits[] = { [TREE_CHANGED] = "changed", [TREE_ADDED] = "added", [TREE_REMOVED] = "removed" };

static const struct {
	const char *text, *key;
} impacts[] = { [IMPACT_CLOSED] = { "connections that close", "connections_closed" },
	[IMPACT_RECHECKED] = { "connections that are checked again", "connections_rechecked" },
	[IMPACT_SUBSCRIPTIONS] = { "subscriptions that are removed", "subscriptions_removed" },
	[IMPACT_STREAMS] = { "streams that lose their account", "streams_orphaned" },
	/* No text: write_outcome() reports this count. */
	[IMPACT_MEMORY_STREAMS] = { NULL, "memory_streams_destroyed" } };

int
plan_status(const struct plan *p)
{
	return (p->report.errors.len > 0 ? STATUS_FAILS : effects[p->changes.worst].status);
}

static bool
would_reload(const struct plan *p)
{
	return (p->report.errors.len == 0 && p->changes.worst != CHANGE_NEEDS_RESTART);
}

/* Takes the next NUL-terminated "account stream" off `names`.  Splits at the last blank, since only
 * the account's name can contain one. */
static bool
next_stream(struct str *names, struct str *account, struct str *stream)
{
	if (names->n == 0)
		return (false);
	*account = str_cut(names, '\0');
	*stream = (struct str){ account->p + account->n, 0 };
	while (account->n > 0 && account->p[--account->n] != ' ')
		*stream = (struct str){ stream->p - 1, stream->n + 1 };
	return (true);
}

/* ---- text ---- */

/* Returns the text without its quotes, with control characters escaped. */
static struct str
printable(const char *text, char *out, size_t size)
{
	size_t n = quote_into(out, size, str_of(text));

	return ((struct str){ out + 1, n - 2 });
}

/* Returns the words for a change's effect.  Only this text tells starting or stopping JetStream
 * from restarting it; the exit status and the JSON output do not. */
static const char *
effect_text(const struct plan *p, enum change_effect effect)
{
	if (effect != CHANGE_RESTARTS_JS || p->next.jetstream == p->had_jetstream)
		return (effects[effect].text);
	return (p->had_jetstream ? "stops JetStream" : "starts JetStream");
}

static int
write_outcome(const struct plan *p, struct buf *out)
{
	uint64_t lost = would_reload(p) ? p->impact.counts[IMPACT_MEMORY_STREAMS] : 0;
	int rc = buf_addf(out, "outcome: %s", p->changes.n == 0 ? "no change" : effect_text(p, p->changes.worst));

	if (lost > 0)
		rc |= buf_addf(out, ", and destroys %" PRIu64 " memory stream%s", lost, lost == 1 ? "" : "s");
	return (rc | buf_addf(out, " (%s)\n", p->next.config_digest));
}

static int
write_change(const struct plan *p, const struct change *c, struct buf *out)
{
	char text[2 * ERR_TEXT_MAX];
	struct str setting = printable(c->setting, text, sizeof(text));
	int rc = c->place.file == NULL ? 0 : buf_addf(out, "%s:%u: ", c->place.file, c->place.line);

	rc |= buf_addf(out, STR_FMT " %s: %s\n", STR_ARG(setting), edits[c->edit], effect_text(p, c->effect));
	return (rc | (c->reason == NULL ? 0 : buf_addf(out, "\t%s\n", c->reason)));
}

static int
write_text(const struct plan *p, struct buf *out)
{
	struct str names = buf_str(&p->impact.streams), errors = buf_str(&p->report.errors), account, stream;
	char first[QUOTE_TEXT_MAX], second[QUOTE_TEXT_MAX];
	int rc = 0;

	for (size_t i = 0; i < p->changes.n; i++)
		rc |= write_change(p, &p->changes.at[i], out);
	while (errors.n > 0) {
		struct str line = str_cut(&errors, '\n');

		rc |= buf_addf(out, "the reload would fail: " STR_FMT "\n", STR_ARG(line));
	}
	for (size_t i = 0; would_reload(p) && i < IMPACT_KINDS; i++)
		if (impacts[i].text != NULL)
			rc |= buf_addf(out, "%s: %" PRIu64 "\n", impacts[i].text, p->impact.counts[i]);
	while (would_reload(p) && next_stream(&names, &account, &stream))
		rc |= buf_addf(out, "\t%s in account %s\n", quote(stream, first), quote(account, second));
	return (p->report.errors.len > 0 ? rc : rc | write_outcome(p, out));
}

/* ---- JSON ---- */

static void
write_json_change(struct json_out *j, const struct change *c)
{
	json_object_begin(j);
	json_kstr(j, "setting", str_of(c->setting));
	json_kstr(j, "edit", str_of(edits[c->edit]));
	if (c->place.file != NULL) {
		json_kstr(j, "file", str_of(c->place.file));
		json_ku64(j, "line", c->place.line);
	}
	json_kstr(j, "effect", str_of(effects[c->effect].key));
	if (c->reason != NULL)
		json_kstr(j, "reason", str_of(c->reason));
	json_object_end(j);
}

static void
write_json_impact(struct json_out *j, const struct impact *impact)
{
	struct str names = buf_str(&impact->streams), account, stream;

	for (size_t i = 0; i < IMPACT_KINDS; i++)
		json_ku64(j, impacts[i].key, impact->counts[i]);
	json_key(j, "streams");
	json_array_begin(j);
	while (next_stream(&names, &account, &stream)) {
		json_object_begin(j);
		json_kstr(j, "account", account);
		json_kstr(j, "name", stream);
		json_object_end(j);
	}
	json_array_end(j);
}

static int
write_json(const struct plan *p, struct buf *out)
{
	struct json_out j;

	json_begin(&j, out, 2);
	json_object_begin(&j);
	json_kstr(&j, "outcome", str_of(p->report.errors.len > 0 ? "fails" : effects[p->changes.worst].key));
	json_kstr_oe(&j, "error", buf_str(&p->report.errors));
	if (p->is_loaded)
		json_kstr(&j, "config_digest", str_of(p->next.config_digest));
	json_key(&j, "changes");
	json_array_begin(&j);
	for (size_t i = 0; i < p->changes.n; i++)
		write_json_change(&j, &p->changes.at[i]);
	json_array_end(&j);
	if (would_reload(p))
		write_json_impact(&j, &p->impact);
	json_object_end(&j);
	return (json_end(&j) != 0 ? -1 : buf_add(out, "\n", 1));
}

int
plan_write(const struct plan *p, bool json, struct buf *out)
{
	return (json ? write_json(p, out) : write_text(p, out));
}
