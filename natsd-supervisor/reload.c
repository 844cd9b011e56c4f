#include "config.h"

#include "natsd-supervisor/reload.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/text/address.h"
#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "natsd-supervisor/children/cgroup.h"
#include "natsd-supervisor/config/cautions.h"
#include "natsd-supervisor/config/earlier_blocks.h"
#include "natsd-supervisor/config/jetstream_rules.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/log/syslog_sink.h"
#include "natsd-supervisor/notify.h"
#include "natsd-supervisor/config/options_load.h"
#include "natsd-supervisor/config/reload_diff.h"
#include "natsd-supervisor/requests.h"
#include "natsd-supervisor/server.h"
#include "natsd-supervisor/tls_watch.h"

/* ---- may it be taken? ---- */

/* A log file that cannot be written is found out before anything has changed. */
static int
check_log_file(const struct options *old, const struct options *next, struct err *e)
{
	int fd;

	if (next->log_file[0] == '\0' || strcmp(old->log_file, next->log_file) == 0)
		return (0);
	fd = open(next->log_file, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0640);
	if (fd == -1)
		return (err_sys(e, "log file: open %s", next->log_file));
	close(fd);
	return (0);
}

static int
check_syslog(const struct options *old, const struct options *next, struct err *e)
{
	struct logfile_options was, is;
	struct syslog_sink *sink;

	server_log_options(old, &was);
	server_log_options(next, &is);
	if (is.path[0] != '\0' || is.syslog == NULL ||
	    (was.path[0] == '\0' && was.syslog != NULL && strcmp(was.syslog, is.syslog) == 0))
		return (0);
	if ((sink = syslog_sink_open(is.syslog, e)) == NULL)
		return (err_wrap(e, "error connecting to syslog"));
	syslog_sink_close(sink);
	return (0);
}

/* finish() closes the storage again if JetStream ends up off. */
static int
prepare_storage(struct server *s, const struct options *next, struct err *e)
{
	if (next->jetstream == s->options.jetstream)
		return (0);
	if (s->cli.dev_roles)
		return (err_set(e, "config reload not supported for JetStream with --dev-roles"));
	return (next->jetstream ? storage_open(&s->reading.storage, next, e) : 0);
}

int
reload_check(const struct server *s, struct options *next, struct err *e)
{
	struct str host;
	int64_t port;
	struct err why;

	for (enum listener_id id = 0; id < LISTENER_TCP_COUNT; id++)
		if (*options_port_slot(next, id) == -1 && options_listener(&s->options, id).port != 0)
			*options_port_slot(next, id) = options_listener(&s->options, id).port;
	next->processors = s->options.processors;
	if (next->front_threads == 0)
		next->front_threads = s->options.front_threads;
	next->can_poll =
	    cgroup_can_poll(s->cores, s->quota, (uint64_t)next->front_threads, next->jetstream);
	if (options_check(next, e) != 0 || reload_diff_check(&s->options, next, &s->cli, e) != 0)
		return (-1);
	if (access_check_system(next, e) != 0)
		return (-1);
	if (next->client_advertise[0] != '\0' &&
	    address_told(str_of(next->client_advertise), next->port, &host, &port, &why) != 0)
		return (err_set(e, "invalid ClientAdvertise value of %s, err=%s", next->client_advertise,
		    why.text));
	return (0);
}

static int
check_next(struct server *s, struct options *next, struct err *e)
{
	if (reload_check(s, next, e) != 0)
		return (-1);
	if (check_log_file(&s->options, next, e) != 0 || check_syslog(&s->options, next, e) != 0)
		return (-1);
	next->leaf.given = s->options.leaf.given || next->leaf.nremotes > 0;
	leaf_read_credentials(next);
	return (prepare_storage(s, next, e));
}

/* ---- what changed ---- */

static void
apply_log(struct server *s, const struct options *old, const struct options *next)
{
	struct logfile_options o;

	if (strcmp(old->log_file, next->log_file) == 0 && old->logtime == next->logtime &&
	    old->logtime_utc == next->logtime_utc && old->syslog == next->syslog &&
	    strcmp(old->remote_syslog, next->remote_syslog) == 0)
		return;
	server_log_options(next, &o);
	logqueue_reconfigure(s->logqueue, &o);
}

/* ---- one reload ---- */

static void
fail(struct server *s, const char *why)
{
	char line[1024];

	snprintf(s->reload_why, sizeof(s->reload_why), "%s", why);
	/* several reasons are several lines */
	for (size_t n; *why != '\0'; why += n + (why[n] == '\n' ? 1 : 0)) {
		n = strcspn(why, "\n");
		snprintf(line, sizeof(line), "%.*s", (int)(n < 1000 ? n : 1000), why);
		log_error("Failed to reload server configuration: %s", line);
	}
}

static void
finish(struct server *s)
{
	s->reloading = false;
	report_free(&s->reading.report);
	if (!s->options.jetstream && !s->cli.dev_roles)
		storage_close(&s->storage);
	if (s->ready && !s->stopping && !s->lame_duck)
		notify_send("READY=1");
	if (s->reload_token != 0)
		supervise_reloaded(s->supervise, s->reload_token, s->reload_why);
	if (!s->reload_again) {
		requests_reloaded(s->requests, s->reload_why);
		return;
	}
	s->reload_again = false;
	reload_begin(s);
}

/* All programs have answered. */
static void
on_done(void *ctx, const char *why)
{
	struct server *s = ctx;
	struct options old = s->options;

	s->reload_failed = why[0] != '\0';
	if (why[0] != '\0') {
		fail(s, why);
		options_free(&s->next);
		finish(s);
		return;
	}
	s->gave_up_memory_streams = false;
	s->options = s->next;
	memset(&s->next, 0, sizeof(s->next));
	buf_free(&s->ignored);
	s->ignored = s->reading.report.ignored;
	s->reading.report.ignored = BUF_INIT(0);
	conf_free(s->tree);
	s->tree = s->reading.report.tree;
	s->reading.report.tree = NULL;
	options_set_log(&s->options);
	reload_diff_log(&old, &s->options); /* into the log as it was, as nats-server tells it */
	cautions_logins(&s->options, cautions_log);
	cautions_inert(&s->options, cautions_log);
	if (s->options.jetstream && !old.jetstream)
		jetstream_log_banner(supervise_options(s->supervise));
	apply_log(s, &old, &s->options);
	options_free(&old);
	s->listeners[LISTENER_CLIENT].scheme = server_client_scheme(&s->options);
	s->reload_awaits_files = true;
	run_files_update(s);
}

void
reload_files_settled(struct server *s)
{
	const char *setback;

	if (!s->reload_awaits_files)
		return;
	setback = supervise_reload_setback(s->supervise);
	s->reload_awaits_files = false;
	tls_watch_reloaded(s->tls_watch);
	if ((s->reload_failed = setback[0] != '\0'))
		fail(s, setback);
	else
		log_info("Reloaded server configuration (%s)", s->options.config_digest);
	finish(s);
}

static int
load_next(struct server *s, struct report *report)
{
	struct err e;

	if (s->cli.config == NULL) {
		(void)buf_addf(&report->errors,
		    "can only reload config when a file is provided using -c or --config");
		return (-1);
	}
	if (options_load(&s->next, &s->cli, s->guest, true, report) != 0)
		return (-1);
	if (earlier_blocks_check_reload(&s->ignored, report, &e) == 0 &&
	    check_next(s, &s->next, &e) == 0)
		return (0);
	(void)buf_addf(&report->errors, "%s", e.text);
	options_free(&s->next);
	return (-1);
}

/* A chore. */
static void
read_files(void *ctx)
{
	struct server *s = ctx;

	s->reading.result = load_next(s, &s->reading.report);
}

static int
offer_next(struct server *s, struct err *e)
{
	struct options offer;
	int rc;

	if (s->stopping || s->lame_duck)
		return (err_set(e, "the server is shutting down"));
	if (server_resolve(s, &s->next, &offer, e) != 0)
		return (-1);
	rc = supervise_reload(s->supervise, &offer, on_done, s, e);
	options_free(&offer);
	return (rc);
}

/* nats-server's own warnings are not logged at a reload: it drops them too. */
static void
on_files_read(void *ctx)
{
	struct server *s = ctx;
	struct report *report = &s->reading.report;
	struct err e;

	cautions_lines(buf_str(&report->cautions), cautions_log);
	if (s->reading.storage.outbox != -1)
		s->storage = s->reading.storage;
	if (s->reading.result != 0) {
		(void)buf_add(&report->errors, "", 1);
		on_done(s, report->errors.len < 2 ? "out of memory" : (const char *)report->errors.data);
	} else if (offer_next(s, &e) != 0) {
		on_done(s, e.text);
	}
}

/* The manager wants to know when by its own clock. */
static void
tell_manager(void)
{
	char text[64];

	snprintf(text, sizeof(text), "RELOADING=1\nMONOTONIC_USEC=%lld",
	    (long long)(mono_now().ns / NS_PER_US));
	notify_send(text);
}

void
reload_begin(struct server *s)
{
	if (s->reloading) {
		s->reload_again = true;
		return;
	}
	if (!s->stopping && !s->lame_duck)
		tell_manager();
	s->reloading = true;
	s->reload_token = s->reload_next_token;
	s->reload_next_token = 0;
	s->reload_why[0] = '\0';
	s->reading = (struct reading){ .report = REPORT_INIT, .storage = STORAGE_CLOSED };
	chore_start(s->chores, &s->reading.chore, read_files, on_files_read, s);
}

void
reload_asked(struct server *s, uint64_t token)
{
	if (s->stopping || s->lame_duck) {
		supervise_reloaded(s->supervise, token, "the server is shutting down");
		return;
	}
	s->reload_next_token = token;
	reload_begin(s);
}

/* ---- renewed certificates ---- */

bool
reload_hold(struct server *s)
{
	if (s->reloading)
		return (false);
	s->reloading = true;
	return (true);
}

void
reload_release(struct server *s)
{
	s->reloading = false;
	if (!s->reload_again)
		return;
	s->reload_again = false;
	reload_begin(s);
}

static void
on_certificates_done(void *ctx, const char *why)
{
	struct server *s = ctx;

	if (why[0] == '\0') {
		options_free(&s->options);
		s->options = s->next;
		memset(&s->next, 0, sizeof(s->next));
	}
	options_free(&s->next);
	tls_watch_applied(s->tls_watch, why);
	reload_release(s);
}

void
reload_certificates(struct server *s, struct options *next)
{
	struct options offer;
	struct err e;

	s->next = *next;
	memset(next, 0, sizeof(*next));
	if (server_resolve(s, &s->next, &offer, &e) != 0) {
		on_certificates_done(s, e.text);
		return;
	}
	offer.config_load_wall_ns = supervise_options(s->supervise)->config_load_wall_ns;
	if (supervise_reload(s->supervise, &offer, on_certificates_done, s, &e) != 0)
		on_certificates_done(s, e.text);
	options_free(&offer);
}
