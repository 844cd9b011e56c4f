/*
 * natsd-raft - the replicated logs of clustered JetStream.  With natsd-supervisor --dev-roles it
 * also serves the development echo, and runs even without a cluster.
 */
#include "config.h"

#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "common/crypto/library.h"
#include "natsd-raft/echo.h"
#include "natsd-raft/group/groups.h"

#define TRIM_MS 10000

struct service {
	struct hub *hub;
	struct echo echo;
	struct groups *groups; /* NULL: JetStream is not clustered */
	struct mono trim_at;
};

static int
service_recover(void *ctx, struct err *e)
{
	struct service *s = ctx;

	if (hub_file_store(s->hub) == -1)
		return (0);
	s->groups = groups_open(s->hub, e);
	return (s->groups == NULL ? -1 : 0);
}

static void
service_catalogue(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	echo_role.catalogue(&s->echo, h);
	if (s->groups != NULL)
		groups_subscribe(s->groups);
}

static void
service_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct service *s = ctx;

	if (s->groups == NULL || str_eq(rq->msg.subject, STR(ECHO_SUBJECT)))
		echo_role.message(&s->echo, h, rq);
	else
		groups_message(s->groups, rq);
}

static void
service_group(void *ctx, const struct frame_group *f)
{
	struct service *s = ctx;

	if (s->groups != NULL)
		groups_command(s->groups, f);
}

/* The heap would otherwise keep the size of the largest burst. */
static void
return_freed_pages(struct service *s)
{
	struct mono now = mono_now();

	if (mono_before(now, s->trim_at))
		return;
	s->trim_at = mono_add_ms(now, TRIM_MS);
#ifdef __GLIBC__
	(void)malloc_trim(0);
#endif
}

static int
service_turn(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	(void)h;
	if (s->groups == NULL)
		return (-1);
	return_freed_pages(s);
	return (groups_turn(s->groups));
}

static void
service_status(void *ctx, struct json_out *j)
{
	struct service *s = ctx;

	echo_role.status(&s->echo, j);
}

static enum result
service_report(void *ctx, const struct frame_query *query, struct json_out *j, bool first)
{
	struct service *s = ctx;

	(void)first;
	if (s->groups != NULL && query->parts == QUERY_RAFTZ)
		groups_raftz(s->groups, query, j);
	return (RESULT_OK);
}

static bool
service_lingers(void *ctx)
{
	struct service *s = ctx;

	return (s->groups != NULL && !hub_restarting(s->hub) && groups_await_successors(s->groups));
}

static void
service_stop(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	(void)h;
	if (s->groups != NULL)
		groups_close(s->groups);
	s->groups = NULL;
}

static const struct hub_role service_role = {
	.role = ROLE_RAFT,
	.disk_bound = true,
	.recover = service_recover,
	.catalogue = service_catalogue,
	.message = service_message,
	.group = service_group,
	.turn = service_turn,
	.status = service_status,
	.report = service_report,
	.lingers = service_lingers,
	.stop = service_stop,
};

/* A compaction frees megabytes of entries, and a busy group needs their pages again at once. */
static void
keep_freed_pages(void)
{
#ifdef __GLIBC__
	(void)mallopt(M_MMAP_THRESHOLD, 2 << 20);
	(void)mallopt(M_TRIM_THRESHOLD, 32 << 20);
#endif
}

int
main(void)
{
	struct service service = { 0 };

	service.hub = hub_new(&service_role, &service);
	crypto_begin();
	keep_freed_pages();
	hub_confine(service.hub);
	return (hub_run(service.hub));
}
