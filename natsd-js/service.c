#include "config.h"

#include <sys/param.h>

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/zone.h"
#include "common/disk/disk_shm.h"
#include "common/message/ctl.h"
#include "common/ring/shm.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/echo/echo.h"
#include "natsd-js/jetstream.h"
#include "natsd-js/monitor.h"
#include "natsd-js/reload.h"
#include "natsd-js/serve/state.h"
#include "natsd-js/service.h"
#include "natsd-js/stream/hold.h"

#define OUTBOX_UNIT ((size_t)1 << 20) /* keeps all parts aligned to pages */

struct service {
	struct echo *echo;	     /* NULL without --dev-roles */
	struct jetstream *jetstream; /* NULL: not open */
	struct hub *hub;
	struct jetstream_storage storage; /* until it is open */
	bool reopens;			  /* it restarts of its own accord */
};

struct service *
service_new(void)
{
	struct service *s = calloc(1, sizeof(*s));

	if (s == NULL)
		fatal("no memory");
	return (s);
}

static struct disk *
disk_of(int dir, struct disk *(*of_directory)(int))
{
	int copy = fcntl(dir, F_DUPFD_CLOEXEC, 3);
	struct disk *disk = copy == -1 ? NULL : disk_is_directory(copy) ? of_directory(copy) : disk_shm(copy);

	if (disk == NULL)
		fatal("no descriptor or memory for a store");
	return (disk);
}

static unsigned
owner_count(const struct options *o)
{
	if (o->js_cluster_size > 0)
		return (1);
	if (o->js_threads > 0)
		return ((unsigned)o->js_threads);
	return (o->processors < 8 ? 1 : 4); /* Two threads gain too little for their hand-overs. */
}

/* Under a limit on file sizes the memory is smaller than HUB_KEPT_BYTES; the outbox then gets up to three quarters. */
static int
attach_kept(struct service *s, struct hub *h, struct err *e)
{
	size_t bytes = HUB_KEPT_BYTES, outbox;
	char *kept = shm_map_up_to(hub_outbox_memory(h), &bytes, e);

	if (kept == NULL)
		return (err_wrap(e, "the outbox"));
	outbox = MIN(HUB_OUTBOX_BYTES, bytes / 4 * 3 / OUTBOX_UNIT * OUTBOX_UNIT);
	s->storage.outbox = kept;
	s->storage.outbox_bytes = outbox;
	blame_attach(kept + outbox, hub_after_fault(h), hub_life(h));
	hub_use_spill(h, kept + outbox + HUB_BLAME_BYTES, bytes - outbox - HUB_BLAME_BYTES);
	return (0);
}

static int
service_open(void *ctx, struct hub *h, int store, struct err *e)
{
	struct service *s = ctx;

	s->hub = h;
	if (store == -1)
		return (err_set(e, "no volatile store"));
	if (hub_outbox_memory(h) != -1) {
		if (attach_kept(s, h, e) != 0)
			return (-1);
		s->storage.memory = disk_of(store, disk_posix_unbounded);
		s->storage.owners = owner_count(hub_options(h));
		must(zones_load());
	}
	if (hub_file_store(h) != -1) {
		/* LMDB opens by path, in the working directory that the sandbox would set. */
		if (killpoint_no_sandbox() && fchdir(hub_file_store(h)) != 0)
			return (err_sys(e, "the store directory"));
		s->storage.files = disk_of(hub_file_store(h), disk_posix);
		s->storage.index = "index";
	}
	return (hub_dev(h) ? echo_role.open(s->echo = echo_new(s->storage.memory), h, store, e) : 0);
}

/* With --dev-roles alone, the echo serves even if JetStream cannot. */
static int
service_recover(void *ctx, struct err *e)
{
	struct service *s = ctx;

	if (s->storage.outbox != NULL && (s->jetstream = jetstream_open(s->hub, &s->storage, e)) == NULL) {
		if (hub_options(s->hub)->jetstream)
			return (-1);
		log_error("JetStream is off: %s", e->text);
	}
	return (s->echo != NULL ? echo_role.recover(s->echo, e) : 0);
}

static void
service_catalogue(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	if (s->echo != NULL)
		echo_role.catalogue(s->echo, h);
	if (s->jetstream != NULL)
		jetstream_catalogue(s->jetstream);
}

static enum result
service_announce(void *ctx)
{
	struct service *s = ctx;

	return (s->jetstream == NULL ? RESULT_OK : jetstream_announce(s->jetstream));
}

static bool
service_is_loading(void *ctx)
{
	const struct service *s = ctx;

	return (s->jetstream != NULL && jetstream_is_loading(s->jetstream));
}

static void
service_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct service *s = ctx;

	if (s->jetstream != NULL && (rq->msg.sid & JETSTREAM_SID) != 0)
		jetstream_message(s->jetstream, rq);
	else if (s->echo != NULL)
		echo_role.message(s->echo, h, rq);
	else
		hub_done(rq->link, rq->at, rq->end);
}

static void
service_nobody(void *ctx, struct hub *h, const struct frame_nobody *f)
{
	struct service *s = ctx;

	(void)h;
	if (s->jetstream != NULL)
		jetstream_nobody(s->jetstream, f);
}

static void
service_account(void *ctx, const struct frame_account *account)
{
	struct service *s = ctx;

	if (s->jetstream != NULL)
		jetstream_account(s->jetstream, account);
}

static void
service_heard(void *ctx, struct hub *h, const struct frame_heard *f)
{
	struct service *s = ctx;

	(void)h;
	if (s->jetstream != NULL)
		jetstream_heard(s->jetstream, f);
}

static void
service_group(void *ctx, const struct frame_group *f)
{
	struct service *s = ctx;

	if (s->jetstream != NULL && f != NULL)
		jetstream_group(s->jetstream, f);
}

/* A restart is the one way from a stream's files and journal records to a stream in service. */
static void
reopen_if_wanted(struct service *s)
{
	struct lane *files = s->jetstream->lanes[STORAGE_FILE], *l;
	bool wanted = false;

	if (files == NULL || files->failure != NULL || s->reopens)
		return;
	LANE_FOREACH(l, files)
		wanted |= store_wants_reopening(l->store);
	if (!wanted || store_is_full(files->store) || !blame_allows_reopening(s->jetstream->now))
		return;
	log_info("Restarting natsd-js to open a stream that could not be read");
	s->reopens = true;
	hub_restart(s->hub);
}

static void
begin_shutdown(struct jetstream *js)
{
	js->shutdown_deadline = mono_now().ns + NS_PER_S;
	if (js->cluster != NULL)
		cluster_leave(js->cluster);
}

static int
service_turn(void *ctx, struct hub *h)
{
	struct service *s = ctx;
	int sleep_ms;

	if (s->jetstream == NULL)
		return (-1);
	if (hub_shuts_down(h) && s->jetstream->shutdown_deadline == 0)
		begin_shutdown(s->jetstream);
	sleep_ms = jetstream_turn(s->jetstream);
	reopen_if_wanted(s);
	return (sleep_ms);
}

static void
service_status(void *ctx, struct json_out *j)
{
	struct service *s = ctx;

	if (s->echo != NULL)
		echo_role.status(s->echo, j);
}

static enum result
service_report(void *ctx, const struct frame_query *query, struct json_out *j, bool first)
{
	struct service *s = ctx;

	return (s->jetstream == NULL ? RESULT_OK : jetstream_report(s->jetstream, query, j, first));
}

static void
service_configured(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	(void)h;
	if (s->jetstream != NULL)
		jetstream_configured(s->jetstream);
}

static int
service_accepts(void *ctx, const struct options *next, struct err *e)
{
	const struct service *s = ctx;

	if (s->jetstream != NULL && next->is_plan)
		reload_tell_impact(s->jetstream, next);
	return (s->jetstream == NULL || !next->jetstream ? 0 : reload_check(s->jetstream, next, e));
}

static bool
service_owes_output(void *ctx)
{
	const struct jetstream *js = ((struct service *)ctx)->jetstream;

	if (js != NULL && hub_shuts_down(js->hub))
		return ((js->queue_count > 0 && js->now < js->shutdown_deadline) ||
		    (js->cluster != NULL && cluster_is_leaving(js->cluster)));
	return (js != NULL && hub_restarting(js->hub) &&
	    (holds_owe_output(js) ||
		(js->cluster != NULL && !hub_has_ended(js->hub, ROLE_RAFT) && cluster_owes_output(js->cluster))));
}

static void
service_stop(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	if (!KILLPOINT_BUILD) /* test builds search for leaks */
		store_process_ends();
	if (s->jetstream != NULL)
		jetstream_close(s->jetstream, !hub_restarting(h));
	s->jetstream = NULL;
	if (s->reopens)
		blame_nobody(); /* the assets that have ended natsd-js stay offline */
	else
		blame_detach();
}

const struct hub_role service_role = {
	.role = ROLE_JS,
	.slice_steps = js_slice_steps,
	.open = service_open,
	.recover = service_recover,
	.catalogue = service_catalogue,
	.announce = service_announce,
	.is_loading = service_is_loading,
	.message = service_message,
	.turn = service_turn,
	.nobody = service_nobody,
	.group = service_group,
	.heard = service_heard,
	.account = service_account,
	.status = service_status,
	.report = service_report,
	.configured = service_configured,
	.accepts = service_accepts,
	.lingers = service_owes_output,
	.stop = service_stop,
};
