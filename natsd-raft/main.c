/*
 * natsd-raft - the replicated logs of clustered JetStream.  With natsd-supervisor --dev-roles it
 * also serves the development echo, and runs even without a cluster.
 */
#include "config.h"

#include "common/base/allocator.h"
#include "common/crypto/library.h"
#include "natsd-raft/echo.h"
#include "natsd-raft/group/groups.h"
#include "natsd-raft/group/vouch.h"

#define TRIM_MS 10000

struct service {
	struct groups groups; /* first, since its hooks get the same context */
	struct echo echo;
	int64_t trim_at;
};

static void
service_catalogue(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	echo_role.catalogue(&s->echo, h);
	groups_subscribe(&s->groups);
}

static void
service_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct service *s = ctx;

	if (s->groups.store == NULL || str_eq(rq->msg.subject, STR(ECHO_SUBJECT)))
		echo_role.message(&s->echo, h, rq);
	else
		groups_message(&s->groups, rq);
}

/* The heap would otherwise keep the size of the largest burst. */
static int
service_turn(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	(void)h;
	if (s->groups.store == NULL)
		return (-1);
	if (s->groups.host->now >= s->trim_at) {
		s->trim_at = s->groups.host->now + TRIM_MS;
		(void)malloc_trim(0);
	}
	return (groups_turn(&s->groups));
}

static void
service_status(void *ctx, struct json_out *j)
{
	struct service *s = ctx;

	echo_role.status(&s->echo, j);
}

static const struct hub_role service_role = {
	.role = ROLE_RAFT,
	.disk_bound = true,
	.recover = groups_open,
	.catalogue = service_catalogue,
	.message = service_message,
	.group = groups_command,
	.turn = service_turn,
	.status = service_status,
	.report = groups_raftz,
	.lingers = groups_await_successors,
	.stop = groups_close,
};

/* A compaction frees megabytes of entries, and a busy group needs their pages again at once. */
static void
keep_freed_pages(void)
{
	(void)mallopt(M_MMAP_THRESHOLD, 2 << 20);
	(void)mallopt(M_TRIM_THRESHOLD, 32 << 20);
}

int
main(void)
{
	struct service service = { 0 };

	service.groups.hub = hub_new(&service_role, &service);
	service.groups.vouched = vouch_open();
	crypto_begin();
	keep_freed_pages();
	hub_confine(service.groups.hub);
	return (hub_run(service.groups.hub));
}
