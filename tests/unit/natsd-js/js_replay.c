#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/natsd-js/js_replay.h"
#include "tests/unit/unit.h"

#define SHOWN 400

struct lines {
	FILE *f;
	char *text;
	size_t room;
};

static bool
next_line(struct lines *l, struct str *line)
{
	ssize_t n = getline(&l->text, &l->room, l->f);

	*line = (struct str){ l->text, n > 0 ? (size_t)n - 1 : 0 };
	return (n > 0);
}

static void
open_file(struct lines *l, const char *name)
{
	const char *top = getenv("srcdir");
	char path[512];

	snprintf(path, sizeof(path), "%s/tests/js/%s", top == NULL ? "." : top, name);
	l->f = fopen(path, "re");
	ck_assert_msg(l->f != NULL, "%s", path);
}

/* false: they differ. */
static bool
compare(const char *question, struct str peer, struct str ours)
{
	if (str_eq(peer, ours))
		return (true);
	printf("%s\n  peer  " STR_FMT "\n  natsd " STR_FMT "\n", question, STR_ARG(peer), STR_ARG(ours));
	fflush(stdout);
	return (false);
}

void
js_replay(const char *name, unsigned least, js_replay_fn *fn, void *arg)
{
	struct lines l = { .text = NULL };
	unsigned cases = 0, wrong = 0;
	char question[SHOWN];
	struct str line;

	open_file(&l, name);
	while (next_line(&l, &line)) {
		const char *blank = memchr(line.p, ' ', line.n);
		size_t word = blank == NULL ? line.n : (size_t)(blank - line.p);
		struct buf out = BUF_INIT(1u << 20);

		if (line.n > 0 && line.p[0] != '#' && blank != NULL)
			fn(arg, (struct str){ line.p, word }, (struct str){ blank + 1, line.n - word - 1 }, &out);
		if (out.len == 0)
			continue;
		snprintf(question, sizeof(question), "%.*s", SHOWN - 1, line.p);
		ck_assert(next_line(&l, &line) && str_starts(line, STR("= ")));
		cases++;
		wrong += !compare(question, (struct str){ line.p + 2, line.n - 2 }, buf_str(&out));
		buf_free(&out);
	}
	fclose(l.f);
	free(l.text);
	ck_assert_uint_ge(cases, least);
	ck_assert_uint_eq(wrong, 0);
}

void
js_replay_error(const struct api_failure *why, struct buf *out)
{
	struct json_out j;

	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_key(&j, "error");
	api_failure_write(&j, why);
	json_object_end(&j);
	ck_assert_int_eq(json_end(&j), 0);
}

struct str
js_replay_part(struct str *rest)
{
	const char *tab = rest->n == 0 ? NULL : memchr(rest->p, '\t', rest->n);
	struct str part = { rest->p, tab == NULL ? rest->n : (size_t)(tab - rest->p) };

	*rest = tab == NULL ? STR_NONE : (struct str){ tab + 1, rest->n - part.n - 1 };
	return (part);
}
