#include "config.h"

#include "natsd-supervisor/config/earlier_blocks.h"

#include "common/options/access.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/cautions.h"
#include "natsd-supervisor/config/loader.h"

#define SOCKET_KEY "unix_socket"

static const char *
file_of(const struct conf_item *item)
{
	return (item->key_pos.file == NULL ? "" : item->key_pos.file);
}

/* Returns how many there are. */
static size_t
ignore_all(const struct conf_value *block, bool ignored)
{
	size_t n = 0;

	for (size_t i = 0; i < block->map.n; i++) {
		struct conf_item *item = &block->map.at[i];

		item->ignored = item->earlier && ignored;
		n += item->earlier;
	}
	return (n);
}

static void
report_ignored(struct report *r, const struct conf_item *item, const struct err *why)
{
	char quoted[QUOTE_TEXT_MAX];

	quote(item->key, quoted);
	(void)buf_addf(&r->cautions, "%s:%u: %s in an earlier natsd block is ignored: %s\n",
	    file_of(item), item->key_pos.line, quoted, why->text);
	(void)buf_addf(&r->ignored, "%s\t%s:%u: %s\n", quoted, file_of(item), item->key_pos.line,
	    why->text);
	r->socket_ignored |= loader_key(item->key, SOCKET_KEY);
}

static void
sift_items(const struct conf_value *block, earlier_trial *trial, void *ctx, struct report *r)
{
	struct err why;

	for (size_t i = 0; i < block->map.n; i++) {
		struct conf_item *item = &block->map.at[i];

		if (!item->earlier)
			continue;
		item->ignored = false;
		item->ignored = trial(ctx, &why) != 0;
		if (item->ignored)
			report_ignored(r, item, &why);
	}
}

void
earlier_blocks_sift(struct conf *c, earlier_trial *trial, void *ctx, struct report *r)
{
	const struct conf_item *natsd = conf_find(conf_root(c), "natsd"), *socket;
	struct err why;

	if (natsd == NULL || natsd->value->kind != CONF_MAP || ignore_all(natsd->value, false) == 0)
		return;
	if ((socket = conf_find(natsd->value, SOCKET_KEY)) != NULL && socket->earlier)
		(void)buf_addf(&r->earlier_socket, "%s:%u", file_of(socket), socket->key_pos.line);
	if (trial(ctx, &why) == 0)
		return;
	(void)ignore_all(natsd->value, true);
	if (trial(ctx, &why) == 0)
		sift_items(natsd->value, trial, ctx, r);
	else
		(void)ignore_all(natsd->value, false);
}

void
earlier_blocks_guard(struct options *o, const struct report *r)
{
	for (size_t i = 0; i < o->access->nusers && r->socket_ignored; i++)
		if (cautions_socket_would_guard(o, &o->access->users[i]))
			o->access->users[i].types = ACCESS_IN_PROCESS;
}

static bool
has_key(struct str lines, struct str key)
{
	while (lines.n > 0) {
		struct str line = str_cut(&lines, '\n');

		if (str_eq(str_cut(&line, '\t'), key))
			return (true);
	}
	return (false);
}

int
earlier_blocks_check_reload(const struct buf *ignored, const struct report *next, struct err *e)
{
	for (struct str rest = buf_str(&next->ignored); rest.n > 0;) {
		struct str line = str_cut(&rest, '\n');

		if (!has_key(buf_str(ignored), str_cut(&line, '\t')))
			return (err_set(e, STR_FMT, STR_ARG(line)));
	}
	return (0);
}
