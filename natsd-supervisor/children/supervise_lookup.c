/*
 * supervise_lookup - when natsd-lookup runs, and what it is handed.
 *
 * Options that use HTTP start it at once.  A server that only dials other servers may never meet a
 * host name, so there it starts when the front asks for it.  Once started it stays.
 */
#include "config.h"

#include <sys/socket.h>

#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/options/staple.h"
#include "common/ring/shm.h"
#include "natsd-supervisor/children/supervise_priv.h"
#include "natsd-supervisor/config/tls_files.h"

static bool
uses_http(const struct options *o)
{
	return (o->resolver == RESOLVER_URL || options_check_peers(o) || options_need_staples(o));
}

static void
start(struct supervise *s)
{
	struct supervised *lookup = &s->children[SUPERVISE_LOOKUP];

	if (lookup->wanted)
		return;
	lookup->wanted = true;
	supervise_start_soon(s, lookup);
}

bool
lookup_may_run(const struct options *o)
{
	return (uses_http(o) || options_have_links(o));
}

int
lookup_read_roots(const struct options *o, int *roots, struct err *e)
{
	char *pem;

	*roots = -1;
	if (!uses_http(o))
		return (0);
	if ((pem = tls_files_system_unchecked(e)) != NULL)
		*roots = shm_make_sealed_copy("natsd-roots", pem, strlen(pem) + 1, e);
	free(pem);
	return (*roots == -1 ? -1 : 0);
}

/* We keep both ends, as of the front's channels, so that a request survives the keeper. */
static int
make_key_channel(struct supervise *s, struct err *e)
{
	int *pair = s->lookup.key_channel;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return (err_sys(e, "socket from natsd-lookup to natsd-keeper"));
	handover_store(&s->children[SUPERVISE_LOOKUP], CTL_STORE_LOOKUP_KEY, pair[0]);
	handover_store(&s->children[SUPERVISE_KEEPER], CTL_STORE_LOOKUP_KEY, pair[1]);
	return (0);
}

int
lookup_prepare(struct supervise *s, const struct options *o, int roots, struct err *e)
{
	if (!uses_http(o))
		return (0);
	if (s->lookup.roots != -1)
		close(s->lookup.roots);
	s->lookup.roots = roots;
	handover_store(&s->children[SUPERVISE_LOOKUP], CTL_STORE_ROOTS, roots);
	if (o->resolver_cert[0] != '\0' && s->lookup.key_channel[0] == -1 && make_key_channel(s, e) != 0)
		return (-1);
	start(s);
	return (0);
}

/* A front without links has no use for host names, and could send data out in them. */
static int
connect_hosts(struct supervise *s, struct err *e)
{
	if (!(s->lookup.serves_hosts = options_have_links(&s->options)))
		return (0);
	return (handover_link(s, &s->children[SUPERVISE_LOOKUP], CTL_STORE_LOOKUP_HOSTS, e));
}

void
lookup_asked(struct supervise *s)
{
	struct err e;

	if (!options_have_links(&s->options))
		return;
	if (!s->lookup.serves_hosts && connect_hosts(s, &e) != 0)
		log_error("%s", e.text);
	start(s);
}

int
lookup_connect(struct supervise *s, struct err *e)
{
	struct supervised *lookup = &s->children[SUPERVISE_LOOKUP];

	if (connect_hosts(s, e) != 0)
		return (-1);
	return (handover_link(s, lookup, CTL_STORE_LOOKUP_HTTP, e));
}

int
lookup_handover(struct supervise *s, struct supervised *sd, struct err *e)
{
	if (ctl_send_go(sd->child.ctl, &(struct ctl_go){ 0 }, e) != 0)
		return (-1);
	handover_store(sd, CTL_STORE_ROOTS, s->lookup.roots);
	handover_store(sd, CTL_STORE_LOOKUP_KEY, s->lookup.key_channel[0]);
	return (lookup_connect(s, e));
}

void
lookup_parts_free(struct lookup_parts *parts)
{
	const int fds[] = { parts->roots, parts->key_channel[0], parts->key_channel[1] };

	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
		if (fds[i] != -1)
			close(fds[i]);
}
