/*
 * The input arrives on a route of a real worker, in reads that end at each byte 0xfd.  Afterwards no
 * interest and no member may be left.  The event loop never runs, so no address is dialled.
 */
#include "config.h"

#include <sys/socket.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/account/sub_log.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/route/route.h"
#include "tests/fuzz/fuzz.h"
#include "natsd-front/base/cluster_name.h"

#define READ_MAX 4096u

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static struct settings *
make_settings(struct err *e)
{
	struct settings *s;
	struct options o;
	uint8_t *p;
	size_t n;

	must(options_init(&o, e) == 0);
	must(option_set_string(&o, options_row("server_name"), STR("own"), e) == 0);
	o.cluster_port = 1;
	o.cluster_no_advertise = true;
	must(options_encode(&o, ROLE_FRONT, &p, &n, e) == 0);
	must((s = settings_new(p, n, e)) != NULL);
	free(p);
	options_free(&o);
	return (s);
}

static struct worker *
make_worker(void)
{
	struct err e;
	struct settings *s = make_settings(&e);
	struct shared *sh = assembly_shared_new(1, 1, 1);
	struct worker *w;

	must(sh != NULL && settings_bind(s, &sh->accounts, &e) == 0);
	must(doorbell_make(&sh->pub[0].bell, &e) == 0 && (sh->sub_log = sub_log_new(&e)) != NULL);
	must((w = assembly_worker_new(sh, 0, s, &e)) != NULL);
	must((sh->links = links_new(w, &e)) != NULL && (sh->cluster = cluster_new(w, &e)) != NULL);
	return (w);
}

static void
feed(struct conn *c, int fd, struct str input)
{
	while (input.n > 0 && c->state == CONN_OPEN) {
		struct str part = str_cut(&input, '\xfd');

		c->worker->subs_left = c->worker->receivers_left = UINT32_MAX;
		if (write(fd, part.p, part.n < READ_MAX ? part.n : READ_MAX) > 0)
			conn_input(c);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct worker *w;
	struct trie_stats left;
	struct route *r;
	int fds[2];

	if (w == NULL)
		w = make_worker();
	cluster_name_adopt(STR("c"), true);
	must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
	must((r = route_new(w->shared->cluster, &(struct local_adopt){ .fd = fds[0] }, NULL)) != NULL);
	feed(r->link.conn, fds[1], (struct str){ (const char *)data, size });
	conn_close(r->link.conn, REASON_READ_ERROR);
	conn_end_turn(w);
	close(fds[1]);
	targets_free(w->shared->cluster);
	qsbr_reclaim(w->shared->qsbr);
	trie_stats(w->shared->accounts.global->trie, &left);
	must(left.subs == 0 && cluster_servers(w->shared->cluster) == NULL);
	return (0);
}
