/* Handles the front's reports on leaf connections.  While a remote with jetstream_cluster_migrate
 * is down, this server gives up leading that account's streams and consumers.  If the system
 * account's upstream server is in another JetStream domain, this server may lead its own meta
 * group. */
#include "config.h"

#include "natsd-js/cluster/cluster.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/replica/replica.h"

bool
leaf_link_is_immovable(const struct js_stream *s, const struct js_consumer *c)
{
	if (c == NULL)
		return (s->config->num_replicas <= 1);
	return (s->config->num_replicas > 1 && (c->replica == NULL || c->replica->group.id == 0));
}

/* Appends, for a log line, the names of the account's streams and consumers that have no other
 * replica to take over, as many as fit. */
static void
list_immovable(const struct js_account *a, struct buf *names)
{
	const struct js_consumer *c;
	const struct js_stream *s;

	NAME_LIST_FOREACH(s, &a->streams) {
		if (leaf_link_is_immovable(s, NULL) && buf_addf(names, " " STR_FMT, STR_ARG(s->name)) != 0)
			return;
		NAME_LIST_FOREACH(c, &s->consumers)
			if (leaf_link_is_immovable(s, c))
				(void)buf_addf(names, " " STR_FMT ">" STR_FMT, STR_ARG(s->name), STR_ARG(c->name));
	}
}

static void
log_migration(const struct js_account *a)
{
	struct buf names = BUF_INIT(LOG_TEXT_MAX);
	struct str list;

	STEPS_UNIT(list_immovable(a, &names));
	list = names.len != 0 ? buf_str(&names) : STR(" none");
	log_warn("Moving the leaders of account %s away, since its leaf remote is down. "
	    "Without a replica to move to:" STR_FMT, a->name.p, STR_ARG(list));
	buf_free(&names);
}

void
leaf_link_changed(struct jetstream *js, const struct frame_account *f)
{
	struct js_account *a = id_table_get(&js->account_by_id, f->account);
	bool cut_off = f->what == FRAME_ACCOUNT_CUT_OFF;

	if (js->cluster == NULL || a == NULL)
		return;
	if (f->what == FRAME_ACCOUNT_OWN_DOMAIN) {
		group_observe(&js->cluster->meta, false, false);
	} else if (a->isolated != cut_off) {
		if (cut_off)
			log_migration(a);
		a->isolated = cut_off;
		host_account_changed(a);
	}
}
