#include "config.h"

#include "natsd-supervisor/plan.h"

#include <ctype.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "natsd-supervisor/config/earlier_blocks.h"
#include "natsd-supervisor/config/jetstream_rules.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/reload_diff.h"
#include "natsd-supervisor/reload.h"
#include "natsd-supervisor/server.h"

#define WITHHELD "[REDACTED]"
#define SEED_CHARS 58

/* Checks that a new log file could be opened, without creating it as a real reload would. */
static int
check_log_file(const struct options *old, const struct options *next, struct err *e)
{
	char path[PATH_MAX];

	if (next->log_file[0] == '\0' || strcmp(old->log_file, next->log_file) == 0 || access(next->log_file, W_OK) == 0)
		return (0);
	snprintf(path, sizeof(path), "%s", next->log_file);
	if (errno == ENOENT && access(dirname(path), W_OK | X_OK) == 0)
		return (0);
	return (err_sys(e, "log file: open %s", next->log_file));
}

/* Checks the new options as a reload would.  A change that needs a restart is not an error here,
 * since the plan lists it among the changes. */
static int
check_next(const struct server *s, struct options *next, struct err *e)
{
	struct err refusal;

	if (reload_check(s, next, e) == 0)
		return (check_log_file(&s->options, next, e));
	if (reload_diff_check(&s->options, next, &s->cli, &refusal) == 0 || strcmp(refusal.text, e->text) != 0)
		return (-1);
	return (jetstream_check_restart(&s->options, next, e));
}

/* Appends an error line with configuration values redacted.  They appear in single quotes or after
 * " got ". */
static void
add_without_values(struct buf *out, struct str line)
{
	const char *got = memmem(line.p, line.n, " got ", 5), *end = got != NULL ? got : line.p + line.n;
	const char *quoted = memmem(line.p, (size_t)(end - line.p), " '", 2), *rest = end;

	while (quoted != NULL && rest[-1] != '\'')
		rest--;
	if (quoted == NULL || rest == quoted + 2) /* no quote, or one that is not closed */
		rest = end;
	(void)buf_addf(out, "%.*s%s%.*s%s\n", (int)((quoted != NULL ? quoted : end) - line.p), line.p, quoted != NULL ? " " WITHHELD : "",
	    (int)(end - rest), rest, got != NULL ? " got " WITHHELD : "");
}

/* Appends a syntax error, which quotes at most a few characters of the file.  They are redacted,
 * unless they are punctuation, which is the mistake itself. */
static void
add_syntax_error(struct buf *out, struct str sentence)
{
	while (sentence.n > 0) {
		const char *end = sentence.p[0] == '\'' ? memchr(sentence.p + 1, '\'', MIN(sentence.n - 1, 5)) : NULL;
		size_t n = end == NULL ? 1 : (size_t)(end + 1 - sentence.p);
		bool is_value = n > 2 && !ispunct((unsigned char)sentence.p[1]);

		(void)buf_add_str(out, is_value ? STR(WITHHELD) : (struct str){ sentence.p, n });
		sentence = (struct str){ sentence.p + n, sentence.n - n };
	}
	(void)buf_add(out, "\n", 1);
}

/* Appends the configuration parser's error, with values redacted.  There is only one, but it may
 * quote several lines. */
static void
add_parse_error(struct buf *out, const struct conf_failure *at, struct str text)
{
	if (at->place.text[0] != '\0')
		(void)buf_addf(out, "%s: ", at->place.text);
	if (at->syntax.text[0] != '\0')
		add_syntax_error(out, str_of(at->syntax.text));
	else
		add_without_values(out, at->place.text[0] != '\0' ? str_of(at->reason.text) : text);
}

/* Masks nkey seeds: many errors quote a seed that was given in place of a public key. */
static void
overwrite_seeds(struct buf *text)
{
	for (size_t i = 0, run = 0; i < text->len; i++) {
		run = isupper(text->data[i]) || isdigit(text->data[i]) ? run + 1 : 0;
		if (run == SEED_CHARS && text->data[i + 1 - run] == 'S')
			memset(text->data + i + 2 - run, 'x', run - 1);
	}
}

/* Redacts configuration values in the errors, since a misplaced value may be a secret. */
static void
withhold_values(struct report *r)
{
	struct buf errors = r->errors;
	struct str lines = buf_str(&errors);

	r->errors = BUF_INIT(errors.max);
	if (r->tree == NULL && lines.n > 0)
		add_parse_error(&r->errors, &r->failure, lines);
	while (r->tree != NULL && lines.n > 0)
		add_without_values(&r->errors, str_cut(&lines, '\n'));
	overwrite_seeds(&r->errors);
	buf_free(&errors);
}

/* Loads and checks the configuration.  Runs off the event loop, since it may wait for the disk. */
static void
read_files(void *ctx)
{
	struct plan *p = ctx;
	const struct server *s = p->server;
	struct err e;

	if (s->cli.config == NULL) {
		(void)buf_addf(&p->report.errors, "the server was started without a configuration file");
		return;
	}
	if (options_load(&p->next, &s->cli, s->guest, true, &p->report) != 0) {
		withhold_values(&p->report);
		return;
	}
	if (earlier_blocks_check_reload(&s->ignored, &p->report, &e) != 0 || check_next(s, &p->next, &e) != 0) {
		(void)buf_addf(&p->report.errors, "%s", e.text);
		return;
	}
	p->next.leaf.given = s->options.leaf.given || p->next.leaf.nremotes > 0;
	p->is_loaded = true;
}

static void
on_answered(void *ctx, const char *why)
{
	struct plan *p = ctx;

	(void)buf_addf(&p->report.errors, "%s", why);
	p->done(p->ctx);
}

static bool
changes_keys_of_store(const struct options *old, const struct options *next)
{
	return (old->jetstream && next->jetstream && strcmp(old->store_dir, next->store_dir) == 0 &&
	    (options_change_key(old, next) || strcmp(old->js_prev_key, next->js_prev_key) != 0));
}

/* Asks whether a reload would accept the new encryption keys, by offering the running options with
 * only the keys changed.  Only natsd-js knows whether stored data still needs the previous key. */
static int
ask_about_keys(struct plan *p, struct err *e)
{
	struct options borrowed = *supervise_options(p->server->supervise);

	borrowed.js_key = p->next.js_key;
	borrowed.js_prev_key = p->next.js_prev_key;
	borrowed.js_cipher = p->next.js_cipher;
	return (supervise_plan(p->server->supervise, &borrowed, NULL, on_answered, p, e));
}

/*
 * Finds the changes, and asks the running programs what they would affect.  If a change needs a
 * restart, a reload would be refused and affect nothing, so only new encryption keys are checked.
 */
static int
compare_and_ask(struct plan *p, const struct options *resolved, struct err *e)
{
	const struct server *s = p->server;
	struct change_side old = { s->tree, &s->options, supervise_options(s->supervise) };
	struct change_side next = { p->report.tree, &p->next, resolved };

	if (s->stopping || s->lame_duck)
		return (err_set(e, "the server is shutting down"));
	if (changes_find(&p->changes, &old, &next, &s->cli) != 0)
		return (err_set(e, "out of memory"));
	if (p->changes.worst != CHANGE_NEEDS_RESTART)
		return (supervise_plan(s->supervise, resolved, &p->impact, on_answered, p, e));
	if (changes_keys_of_store(&s->options, &p->next))
		return (ask_about_keys(p, e));
	on_answered(p, "");
	return (0);
}

static void
on_files_read(void *ctx)
{
	struct plan *p = ctx;
	struct options resolved;
	struct err e;

	if (!p->is_loaded) {
		on_answered(p, p->report.errors.len > 0 ? "" : "out of memory");
	} else if (server_resolve(p->server, &p->next, &resolved, &e) != 0) {
		on_answered(p, e.text);
	} else {
		if (compare_and_ask(p, &resolved, &e) != 0)
			on_answered(p, e.text);
		options_free(&resolved);
	}
}

bool
plan_begin(struct plan *p, struct server *s, void (*done)(void *ctx), void *ctx)
{
	if (!reload_hold(s))
		return (false);
	*p = (struct plan){ .server = s, .done = done, .ctx = ctx, .report = REPORT_INIT,
		.had_jetstream = s->options.jetstream,
		.impact.streams = BUF_INIT((size_t)CTL_IMPACT_NAMES_MAX * (CTL_TEXT_MAX + 1)) };
	chore_start(s->chores, &p->chore, read_files, on_files_read, p);
	return (true);
}

void
plan_free(struct plan *p)
{
	changes_free(&p->changes);
	buf_free(&p->impact.streams);
	report_free(&p->report);
	options_free(&p->next);
}

void
plan_end(struct plan *p)
{
	plan_free(p);
	reload_release(p->server);
}
