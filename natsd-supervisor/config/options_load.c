#include "config.h"

#include "natsd-supervisor/config/options_load.h"

#include <stdlib.h>
#include <string.h>

#include "common/crypto/coding.h"
#include "common/options/access.h"
#include "common/text/duration.h"
#include "natsd-supervisor/config/access_resolve.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/earlier_blocks.h"
#include "natsd-supervisor/config/features.h"
#include "natsd-supervisor/config/gateway_rules.h"
#include "natsd-supervisor/config/jetstream_rules.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/options_tree.h"
#include "natsd-supervisor/config/mqtt_rules.h"
#include "natsd-supervisor/config/rate_tree.h"
#include "natsd-supervisor/config/unix_rules.h"
#include "natsd-supervisor/config/websocket_rules.h"
#include "natsd-supervisor/config/operator.h"
#include "natsd-supervisor/config/ocsp_tree.h"

void
report_free(struct report *r)
{
	buf_free(&r->warnings);
	buf_free(&r->errors);
	buf_free(&r->cautions);
	buf_free(&r->ignored);
	buf_free(&r->earlier_socket);
	conf_free(r->tree);
	r->tree = NULL;
}

static void
report_error(struct report *r, const char *text)
{
	(void)buf_addf(&r->errors, "%s", text);
}

/* Values that mean "the default" when a file or a flag says 0 (config.md 5). */
static void
apply_defaults(struct options *o)
{
	static const char *const zero_is_default[] = { "port", "max_connections", "max_control_line",
		"max_payload", "max_pending", "ping_interval", "ping_max", "write_deadline",
		"max_closed_clients", "lame_duck_duration", "lame_duck_grace_period",
		"js_default_max_consumers" };

	for (size_t i = 0; i < sizeof(zero_is_default) / sizeof(zero_is_default[0]); i++) {
		const struct option_row *r = options_row(zero_is_default[i]);

		if (option_number(o, r) == 0)
			option_set_number(o, r, r->number);
	}
	if (o->max_connect_line == 0 && o->max_control_line > 0)
		o->max_connect_line = o->max_control_line;
}

static int
default_hosts(struct options *o, struct err *e)
{
	const struct option_row *host = options_row("host"), *http = options_row("http_host");

	if (o->host[0] == '\0' && option_set_string(o, host, str_of(host->string), e) != 0)
		return (-1);
	if (o->ws_host[0] == '\0' &&
	    option_set_string(o, options_row("ws_host"), str_of(host->string), e) != 0)
		return (-1);
	if (o->mqtt_host[0] == '\0' &&
	    option_set_string(o, options_row("mqtt_host"), str_of(host->string), e) != 0)
		return (-1);
	if (o->cluster_host[0] == '\0' &&
	    option_set_string(o, options_row("cluster_host"), str_of(host->string), e) != 0)
		return (-1);
	if (o->http_host[0] == '\0' && option_set_string(o, http, str_of(o->host), e) != 0)
		return (-1);
	return (0);
}

static int
load_file(struct options *o, const struct conf *c, const char *path, bool *authorization,
    struct report *report, struct err *e)
{
	char digest[CONF_DIGEST_BYTES];

	if (conf_warning(c) != NULL)
		(void)buf_addf(&report->warnings, "%s\n", conf_warning(c));
	options_tree(o, c, path, report, authorization);
	if (conf_digest(c, digest, e) != 0)
		return (-1);
	free(o->config_digest);
	if ((o->config_digest = strdup(digest)) == NULL)
		return (err_set(e, "out of memory"));
	return (report->errors.len == 0 ? 0 : -1);
}

/* Nothing is resolved yet: no $SYS, no time to authenticate. */
static int
begin_access(struct options *o, struct err *e)
{
	struct access *bare = access_new_bare(e);

	if (bare == NULL)
		return (-1);
	bare->timeout_ns = 0;
	access_free(o->access);
	o->access = bare;
	return (0);
}

/* A second line is more likely a comment or a mistake than a part of the key. */
static int
set_key_from(struct options *o, const struct option_row *key, struct str text, struct err *e)
{
	if (coding_key_of_file(text, &text, e) != 0)
		return (-1);
	if (memchr(text.p, '\n', text.n) != NULL)
		return (err_set(e, "it must hold the key as one line of UTF-8 text"));
	return (option_set_string(o, key, text, e));
}

static int
read_key_file(struct options *o, const char *field, const char *path, struct err *e)
{
	const struct option_row *key = options_row(field);
	char *data;
	size_t n;
	int rc;

	if (path[0] == '\0')
		return (0);
	if (option_string(o, key)[0] != '\0')
		return (err_set(e, "key file %s: %.*s is set too", path, (int)strcspn(key->keys, "|"), key->keys));
	if (conf_reader_files.read(conf_reader_files.ctx, path, &data, &n, e) != 0)
		return (err_wrap(e, "key file"));
	rc = set_key_from(o, key, (struct str){ data, n }, e);
	explicit_bzero(data, n);
	free(data);
	return (rc == 0 ? 0 : err_wrap(e, "key file %s", path));
}

struct source {
	struct conf *conf; /* NULL: no file */
	const struct cli *cli;
	const char *guest;
	bool reload;
};

static int
load(struct options *o, const struct source *from, struct report *report)
{
	const struct cli *cli = from->cli;
	struct err e = { .sys = 0 };
	bool authorization = false;

	if (options_init(o, &e) != 0)
		goto fail;
	if (begin_access(o, &e) != 0)
		goto fail;
	if (from->conf != NULL && load_file(o, from->conf, cli->config, &authorization, report, &e) != 0)
		goto fail;
	if (cli_apply(cli, o, from->reload, &e) != 0 || operator_resolve(o, &e) != 0)
		goto fail;
	apply_defaults(o);
	if (default_hosts(o, &e) != 0 || access_resolve(o, authorization, from->guest, &e) != 0)
		goto fail;
	if (gateway_resolve(o, &e) != 0)
		goto fail;
	if (read_key_file(o, "js_key", o->js_key_file, &e) != 0 || read_key_file(o, "js_prev_key", o->js_prev_key_file, &e) != 0)
		goto fail;
	if (jetstream_resolve(o, cli->dev_roles, &e) != 0 || leaf_resolve(o, &e) != 0)
		goto fail;
	features_resolve(o);
	return (0);
fail:
	if (e.text[0] != '\0')
		report_error(report, e.text);
	options_free(o);
	return (-1);
}

static int
try_source(void *from, struct err *e)
{
	struct report report = REPORT_INIT;
	struct options o = { 0 };
	int rc = load(&o, from, &report);
	struct str errors = buf_str(&report.errors), first = str_cut(&errors, '\n');

	if (rc == 0)
		rc = options_check(&o, e);
	else
		err_set(e, STR_FMT, STR_ARG(first));
	options_free(&o);
	report_free(&report);
	return (rc);
}

int
options_load(struct options *o, const struct cli *cli, const char *guest, bool reload,
    struct report *report)
{
	struct source from = { .cli = cli, .guest = guest, .reload = reload };
	struct err e = { .sys = 0 };
	int rc;

	if (cli->config == NULL)
		return (load(o, &from, report));
	if ((from.conf = conf_parse_file_locating(cli->config, &conf_reader_files, &report->failure, &e)) == NULL) {
		*o = (struct options){ 0 };
		report_error(report, e.text);
		return (-1);
	}
	earlier_blocks_sift(from.conf, try_source, &from, report);
	if ((rc = load(o, &from, report)) == 0)
		earlier_blocks_guard(o, report);
	conf_free(report->tree);
	report->tree = from.conf;
	return (rc);
}

/* What a flag said has not been compared with the table yet. */
static int
check_bounds(const struct options *o, struct err *e)
{
	const struct option_row *r;
	size_t n;

	r = options_rows(&n);
	for (size_t i = 0; i < n; i++)
		if (!option_is_string(&r[i]) && !option_in_bounds(&r[i], option_number(o, &r[i])))
			return (err_set(e, "%s %lld is not between %lld and %lld", r[i].field,
			    (long long)option_number(o, &r[i]), (long long)r[i].min, (long long)r[i].max));
	return (0);
}

int
options_check(const struct options *o, struct err *e)
{
	char grace[DURATION_TEXT_MAX], whole[DURATION_TEXT_MAX];

	if (check_bounds(o, e) != 0)
		return (-1);
	if (o->lame_duck_grace_period >= o->lame_duck_duration)
		return (err_set(e, "lame duck grace period (%s) should be strictly lower than lame duck "
		    "duration (%s)", duration_print(o->lame_duck_grace_period, grace),
		    duration_print(o->lame_duck_duration, whole)));
	if (o->max_payload > o->max_pending)
		return (err_set(e, "max_payload (%lld) cannot be higher than max_pending (%lld)",
		    (long long)o->max_payload, (long long)o->max_pending));
	if (strchr(o->server_name, ' ') != NULL)
		return (err_set(e, "server name cannot contain spaces"));
	if (operator_check(o, e) != 0 || ocsp_check(o, e) != 0 || rate_check(o, e) != 0)
		return (-1);
	if (access_check(o, e) != 0 || jetstream_check(o, e) != 0 || websocket_check(o, e) != 0 ||
	    leaf_check(o, e) != 0 || mqtt_check(o, e) != 0 || gateway_check(o, e) != 0)
		return (-1);
	if (unix_check(o, e) != 0)
		return (-1);
	if ((o->ring_bytes & (o->ring_bytes - 1)) != 0)
		return (err_set(e, "natsd.ring_bytes (%lld) is not a power of two",
		    (long long)o->ring_bytes));
	return (cluster_check(o, e));
}

int
options_check_monitor(const struct options *o, struct err *e)
{
	if (o->http_port != 0 && o->https_port != 0)
		return (err_set(e, "can't specify both HTTP (%lld) and HTTPs (%lld) ports",
		    (long long)o->http_port, (long long)o->https_port));
	if (o->https_port != 0 && o->tls == NULL)
		return (err_set(e, "TLS cert and key required for HTTPS"));
	return (0);
}
