#include "config.h"

#include "natsd-supervisor/config/cautions.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/mono.h"

void
cautions_log(const char *text)
{
	log_warn("%s", text);
}

void
cautions_lines(struct str lines, caution_fn *tell)
{
	char text[LOG_TEXT_MAX];

	while (lines.n > 0) {
		str_terminate(text, sizeof(text), str_cut(&lines, '\n'));
		tell(text);
	}
}

void
cautions_inert(const struct options *o, caution_fn *tell)
{
	static const char *const fields[] = { "prof_port", "prof_block_rate", "js_max_concurrent_io",
		"js_meta_compact_sync" };
	struct err e;

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		const struct option_row *r = options_row(fields[i]);

		if (option_number(o, r) == r->number)
			continue;
		err_set(&e, "option \"%s\" has no effect: it tunes Go's runtime, which natsd does "
		    "not use", r->keys);
		tell(e.text);
	}
}

static bool
is_writable(const char *path)
{
	char copy[PATH_MAX];

	if (access(path, W_OK) == 0)
		return (true);
	if (errno != ENOENT)
		return (false);
	snprintf(copy, sizeof(copy), "%s", path);
	return (access(dirname(copy), W_OK | X_OK) == 0);
}

static void
check_file(const char *option, const char *path, caution_fn *tell)
{
	struct err e;

	if (path[0] == '\0' || is_writable(path))
		return;
	err_sys(&e, "%s: a server started here by this user could not write \"%s\"", option, path);
	tell(e.text);
}

void
cautions_files(const struct options *o, caution_fn *tell)
{
	check_file("log_file", o->log_file, tell);
	check_file("pid_file", o->pid_file, tell);
}

void
cautions_certificates(const struct options *o, caution_fn *tell)
{
	const struct tls_options *const blocks[] = { o->tls, o->ws_tls, o->mqtt_tls, o->cluster_tls,
		o->leaf_tls, o->gateway_tls };
	struct err e;

	for (size_t i = 0; i < sizeof(blocks) / sizeof(blocks[0]); i++) {
		if (blocks[i] == NULL || blocks[i]->not_after_s == 0 ||
		    blocks[i]->not_after_s >= wall_now().ns / NS_PER_S)
			continue;
		err_set(&e, "the certificate in \"%s\" has expired, so peers will refuse it", blocks[i]->cert_file);
		tell(e.text);
	}
}
