#include "config.h"

#include <sys/socket.h>
#include <unistd.h>

#include "natsd-front/account/sub_log.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/route/cluster.h"
#include "tests/fuzz/link_rig.h"

#define READ_MAX 4096u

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
	must(option_set_string(&o, options_row("gateway_name"), STR("A"), e) == 0);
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
	sh->sub_log = sub_log_new(&e);
	must(doorbell_make(&sh->pub[0].bell, &e) == 0 && sh->sub_log != NULL);
	must((w = assembly_worker_new(sh, 0, s, &e)) != NULL);
	sh->links = links_new(w, &e);
	must(sh->links != NULL && (sh->cluster = cluster_new(w, &e)) != NULL);
	return (w);
}

void
rig_feed(struct conn *c, int fd, struct str input)
{
	while (input.n > 0 && c->state == CONN_OPEN) {
		struct str part = str_cut(&input, '\xfd');

		c->worker->subs_left = c->worker->receivers_left = UINT32_MAX;
		if (write(fd, part.p, part.n < READ_MAX ? part.n : READ_MAX) > 0)
			conn_input(c);
	}
}

struct worker *
rig_worker(void)
{
	static struct worker *w;

	if (w == NULL)
		w = make_worker();
	return (w);
}

struct local_adopt
rig_socket(int *far_end)
{
	int fds[2];

	must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
	*far_end = fds[1];
	return ((struct local_adopt){ .fd = fds[0] });
}

void
rig_close(struct conn *c, int far_end)
{
	conn_close(c, REASON_READ_ERROR);
	conn_end_turn(c->worker);
	close(far_end);
}

uint64_t
rig_subscriptions(void)
{
	struct shared *sh = rig_worker()->shared;
	struct trie_stats left;

	qsbr_reclaim(sh->qsbr);
	trie_stats(sh->accounts.global->trie, &left);
	return (left.subs);
}
