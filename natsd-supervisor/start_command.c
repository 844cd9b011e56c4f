/* start_command - the phases before there is a log: flags and configuration. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/version.h"
#include "common/text/quote.h"
#include "common/sandbox/sandbox.h"
#include "natsd-supervisor/config/cautions.h"
#include "natsd-supervisor/config/earlier_blocks.h"
#include "natsd-supervisor/config/options_load.h"
#include "natsd-supervisor/reload.h"
#include "natsd-supervisor/selftest.h"
#include "natsd-supervisor/server.h"
#include "natsd-supervisor/signal_command.h"
#include "natsd-supervisor/start.h"
#include "natsd-supervisor/config/tls_names.h"
#include "natsd-supervisor/config/operator.h"

#define EXIT_NEEDS_RESTART 3 /* of --test_reload */

[[noreturn]] static void
die(const char *why)
{
	fprintf(stderr, "%s: %s\n", CLI_NAME, why);
	exit(1);
}

/* The first line is what tools parse. */
[[noreturn]] static void
print_version(void)
{
	printf("%s: v%s\nnatsd: v%s\n", CLI_NAME, NATS_VERSION, PACKAGE_VERSION);
	if (version_commit[0] != '\0')
		printf("commit: %s\n", version_commit);
	exit(0);
}

[[noreturn]] static void
print_usage(void)
{
	fputs(cli_usage(), stdout);
	exit(0);
}

static void
do_command(const char *command)
{
	char quoted[QUOTE_TEXT_MAX], text[QUOTE_TEXT_MAX + 64];

	if (strcasecmp(command, "version") == 0)
		print_version();
	if (strcasecmp(command, "help") == 0)
		print_usage();
	snprintf(text, sizeof(text), "unrecognized command: %s", quote(str_of(command), quoted));
	die(text);
}

static void
do_signal(const char *text)
{
	struct err e;
	int status = signal_command(text, &e);

	if (status < 0)
		die(e.text);
	exit(status);
}

void
start_command_line(struct server *s, int argc, char *argv[])
{
	struct err e;

	s->argv0 = argc > 0 ? argv[0] : CLI_NAME;
	if (cli_parse(&s->cli, argc, argv, &e) != 0) {
		fprintf(stderr, "%s\n", e.text);
		print_usage(); /* and success, which is what nats-server says to a wrong flag */
	}
	if (s->cli.version)
		print_version();
	if (s->cli.help)
		print_usage();
	if (s->cli.help_tls) {
		fputs(cli_help_tls(), stdout);
		tls_names_print(stdout);
		exit(0);
	}
	if (s->cli.command != NULL)
		do_command(s->cli.command);
	if (s->cli.signal != NULL)
		do_signal(s->cli.signal);
	if (s->cli.selftest)
		selftest_run(&s->cli);
}

/* ---- configuration ---- */

/*
 * Warnings, then errors; one a line, and a line end behind the last, as nats-server.  What is wrong
 * with the flags comes when the file's warnings have been told.
 */
[[noreturn]] static void
die_of(const struct report *r)
{
	struct str errors = buf_str(&r->errors);
	bool of_flags = errors.n > 0 && errors.p[errors.n - 1] != '\n';

	if (of_flags)
		fprintf(stderr, STR_FMT "%s: " STR_FMT "\n", STR_ARG(buf_str(&r->warnings)), CLI_NAME,
		    STR_ARG(errors));
	else
		fprintf(stderr, "%s: " STR_FMT STR_FMT "\n", CLI_NAME, STR_ARG(buf_str(&r->warnings)),
		    STR_ARG(errors));
	exit(1);
}

static void
print_caution(const char *text)
{
	fprintf(stderr, "%s: warning: %s\n", CLI_NAME, text);
}

/* Everything that would stop a start on any machine. */
static int
check_start(const struct options *o, struct err *e)
{
	if (options_check(o, e) != 0 || operator_check_start(o, e) != 0 ||
	    access_check_system(o, e) != 0)
		return (-1);
	return (options_check_monitor(o, e));
}

static void
test_reload(struct server *s, const struct report *running)
{
	struct report report = REPORT_INIT;
	struct cli cli = s->cli;
	struct err e;

	cli.config = cli.test_reload;
	if (options_load(&s->next, &cli, s->guest, true, &report) != 0)
		die_of(&report);
	if (earlier_blocks_check_reload(&running->ignored, &report, &e) != 0)
		die(e.text);
	report_free(&report);
	if (reload_check(s, &s->next, &e) == 0)
		return;
	if (!str_starts(str_of(e.text), STR("config reload not supported")))
		die(e.text);
	fprintf(stderr, "%s: %s\n", CLI_NAME, e.text);
	exit(EXIT_NEEDS_RESTART);
}

[[noreturn]] static void
end_test(struct server *s, const struct report *r)
{
	struct err e;

	if (r->warnings.len > 0 || r->errors.len > 0)
		die_of(r);
	if (check_start(&s->options, &e) != 0)
		die(e.text);
	cautions_lines(buf_str(&r->cautions), print_caution);
	cautions_inert(&s->options, print_caution);
	cautions_files(&s->options, print_caution);
	if (s->cli.test_reload != NULL)
		test_reload(s, r);
	fprintf(stderr, "%s: configuration file %s is valid (%s)\n", CLI_NAME, s->cli.config,
	    s->options.config_digest);
	if (s->cli.test_reload != NULL)
		fprintf(stderr, "%s: configuration file %s can be reloaded\n", CLI_NAME,
		    s->cli.test_reload);
	exit(0);
}

void
start_configuration(struct server *s)
{
	struct report report = REPORT_INIT;
	struct err e;
	int rc;

	if (s->cli.test_reload != NULL && !s->cli.test)
		die("--test_reload can only be used together with -t");
	if (s->cli.test && s->cli.config == NULL)
		die("must specify [-c, --config] option to check configuration file syntax");
	if (access_guest_make(s->guest, &e) != 0)
		die(e.text);
	rc = options_load(&s->options, &s->cli, s->guest, false, &report);
	if (s->cli.test)
		end_test(s, &report);
	if (rc != 0)
		die_of(&report);
	fprintf(stderr, STR_FMT, STR_ARG(buf_str(&report.warnings)));
	s->cautions = report.cautions;
	s->ignored = report.ignored;
	s->tree = report.tree;
	report.tree = NULL;
	s->earlier_socket = report.earlier_socket;
	report.cautions = report.ignored = report.earlier_socket = BUF_INIT(0);
	report_free(&report);
	if (options_check(&s->options, &e) != 0 || operator_check_start(&s->options, &e) != 0 ||
	    access_check_system(&s->options, &e) != 0 ||
	    sandbox_users_exist(&e) != 0)
		die(e.text);
}
