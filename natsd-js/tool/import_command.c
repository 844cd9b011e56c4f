/* Finds out from a running nats-server's command line and configuration which store it uses.  The
 * store itself may not show that: nats-server takes no lock, and closes the files of idle
 * streams. */
#include "config.h"

#include <sys/stat.h>

#include <stdio.h>

#include "common/conf/conf.h"
#include "common/disk/foreign_store.h"
#include "natsd-js/tool/import_store.h"

struct search {
	const struct import_process *process;
	struct stat identity; /* identifies the directory that is to be imported */
	bool found;
};

/* Resolves `path` against the root or working directory of s->process.  Empty if the result is too
 * long. */
static const char *
path_of_process(const struct search *s, struct str path, char out[PATH_MAX])
{
	const char *start = str_starts(path, STR("/")) ? s->process->root : s->process->cwd;

	if (snprintf(out, PATH_MAX, "%s/" STR_FMT, start, STR_ARG(path)) >= PATH_MAX)
		out[0] = '\0';
	return (out);
}

static void
try_store_dir(struct search *s, struct str store_dir)
{
	char dir[PATH_MAX], path[PATH_MAX];
	struct stat st;

	s->found |=
	    stat(import_path(path, path_of_process(s, store_dir, dir), FOREIGN_STORE_NAME), &st) == 0 &&
	    st.st_dev == s->identity.st_dev && st.st_ino == s->identity.st_ino;
}

static void
try_block(struct search *s, const struct conf_value *block)
{
	static const char *const keys[] = { "store_dir", "storedir", "store" };
	const struct conf_item *item;

	for (size_t i = 0; block->kind == CONF_MAP && i < sizeof(keys) / sizeof(keys[0]); i++)
		if ((item = conf_find(block, keys[i])) != NULL && item->value->kind == CONF_STRING)
			try_store_dir(s, item->value->string);
}

static void
try_configuration(struct search *s, struct str file)
{
	const struct conf_item *jetstream;
	char path[PATH_MAX];
	struct conf *c;
	struct stat st;
	struct err err;

	if (stat(path_of_process(s, file, path), &st) != 0 || !S_ISREG(st.st_mode) ||
	    (c = conf_parse_file(path, &conf_reader_files, &err)) == NULL)
		return;
	try_block(s, conf_root(c));
	if ((jetstream = conf_find(conf_root(c), "jetstream")) != NULL)
		try_block(s, jetstream->value);
	conf_free(c);
}

static void
try_flags(struct search *s, struct str words)
{
	while (words.n > 0) {
		struct str value = str_cut(&words, '\0'), flag, rest = words;

		while (str_starts(value, STR("-")))
			value = (struct str){ value.p + 1, value.n - 1 };
		flag = str_cut(&value, '=');
		if (value.n == 0)
			value = str_cut(&rest, '\0');
		if (str_eq(flag, STR("sd")) || str_eq(flag, STR("store_dir")))
			try_store_dir(s, value);
		else if (str_eq(flag, STR("c")) || str_eq(flag, STR("config")))
			try_configuration(s, value);
	}
}

bool
import_command_uses(const struct import_process *process, const char *source)
{
	struct search s = { .process = process };

	if (stat(source, &s.identity) == 0)
		try_flags(&s, process->words);
	return (s.found);
}
