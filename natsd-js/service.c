#include "config.h"

#include <fcntl.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "natsd-js/echo.h"
#include "natsd-js/jetstream/jetstream.h"
#include "natsd-js/service.h"

struct service {
	struct echo *echo;
	struct jetstream *jetstream;
	struct hub *hub;
	int store; /* until it is recovered */
};

struct service *
service_new(void)
{
	struct service *s = calloc(1, sizeof(*s));

	if (s == NULL)
		fatal("no memory");
	s->echo = echo_new();
	s->jetstream = jetstream_new();
	s->store = -1;
	return (s);
}

static int
service_open(void *ctx, struct hub *h, int store, struct err *e)
{
	struct service *s = ctx;

	s->hub = h;
	if (hub_dev(h) && store != -1)
		s->store = fcntl(store, F_DUPFD_CLOEXEC, 3);
	return (echo_role.open(s->echo, h, store, e));
}

/* Without its store JetStream is not there; the rest is. */
static int
service_recover(void *ctx, struct err *e)
{
	struct service *s = ctx;
	struct err why;

	if (s->store != -1 && jetstream_open(s->jetstream, s->hub, s->store, &why) != 0)
		log_error("JetStream is off: %s", why.text);
	return (echo_role.recover(s->echo, e));
}

static void
service_catalogue(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	echo_role.catalogue(s->echo, h);
	jetstream_catalogue(s->jetstream, h);
}

static void
service_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct service *s = ctx;

	if (!jetstream_message(s->jetstream, h, rq))
		echo_role.message(s->echo, h, rq);
}

static void
service_nobody(void *ctx, struct hub *h, const struct frame_nobody *f)
{
	struct service *s = ctx;

	(void)h;
	jetstream_nobody(s->jetstream, f);
}

static void
service_heard(void *ctx, struct hub *h, const struct frame_heard *f)
{
	struct service *s = ctx;

	(void)h;
	jetstream_heard(s->jetstream, f);
}

static int
service_turn(void *ctx, struct hub *h)
{
	struct service *s = ctx;

	return (jetstream_turn(s->jetstream, h));
}

static void
service_status(void *ctx, struct json_out *j)
{
	struct service *s = ctx;

	echo_role.status(s->echo, j);
	jetstream_status(s->jetstream, j);
}

const struct hub_role service_role = {
	.role = ROLE_JS,
	.open = service_open,
	.recover = service_recover,
	.catalogue = service_catalogue,
	.message = service_message,
	.turn = service_turn,
	.nobody = service_nobody,
	.heard = service_heard,
	.status = service_status,
};
