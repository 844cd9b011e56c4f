/*
 * server - what the supervisor's own files share: one running natsd.
 *
 * Made by main() phase by phase and passed along.  It belongs to the loop's thread, except
 * for what is lent to a chore.
 */
#ifndef SUPERVISOR_SERVER_H
#define SUPERVISOR_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/message/ctl.h"
#include "common/options/options.h"
#include "natsd-supervisor/config/access_resolve.h"
#include "natsd-supervisor/config/cli.h"
#include "natsd-supervisor/children/identity.h"
#include "natsd-supervisor/children/listen.h"
#include "natsd-supervisor/config/options_load.h"
#include "natsd-supervisor/log/logqueue.h"
#include "natsd-supervisor/log/logserver.h"
#include "natsd-supervisor/run_files.h"
#include "natsd-supervisor/children/supervise.h"

struct event;
struct event_base;
struct requests;
struct signals;
struct tls_watch;

struct server {
	const char *argv0;
	struct cli cli;
	struct options options; /* as configured, ports and thread count resolved; committed ones */
	struct options next;	/* offered by the reload under way */
	bool reloading;		/* `options` stay as they are, so a chore may read them */
	bool reload_again, reload_awaits_files, reload_failed;
	bool gave_up_memory_streams; /* since the last reload */
	struct reading {	/* the first step of a reload; it also fills `next` */
		struct chore chore;
		struct report report;
		struct storage storage; /* open if `next` turns JetStream on */
		int result;
	} reading;
	uint64_t reload_token, reload_next_token; /* who wants to know the outcome of it, of the next one; 0 */
	char reload_why[CTL_TEXT_MAX]; /* it failed */
	uint32_t generation; /* of the last configuration offered */
	int64_t start_wall_ns;
	uint64_t cores, quota; /* at the start; the quota is as in children/cgroup.h */
	struct buf cautions; /* about the configuration file, until there is a log */
	struct buf ignored, earlier_socket; /* of the report on the running configuration */
	struct conf *tree;		    /* likewise; NULL: no file */
	char guest[ACCESS_GUEST_TEXT];

	struct identity identity;
	struct listener listeners[LISTENER_COUNT], monitor;
	struct listener old_socket; /* the Unix-domain one, while its file is being removed */
	struct chore socket_removal;
	struct run_files files;
	struct storage storage;

	struct event_base *base;
	struct chores *chores;
	struct logqueue *logqueue;
	struct logserver *log;
	struct signals *signals;
	struct requests *requests;
	struct tls_watch *tls_watch;
	struct event *child_event, *watchdog_event;
	struct supervise *supervise;

	bool programs_up, ready, stopping, lame_duck;
	bool failed; /* stopping because it could not start */
};

/*
 * server_resolve - what the children are given for configured options: the server's names and keys, the
 * bound ports, times, the next generation.  0; -1.
 */
int server_resolve(struct server *, const struct options *configured, struct options *out,
    struct err *);

/* server_client_scheme - of the clients' URL: "tls" when nothing else will do, else "nats". */
const char *server_client_scheme(const struct options *);

void server_log_options(const struct options *, struct logfile_options *);

#endif
