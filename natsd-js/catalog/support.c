#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/catalog/nodes.h"
#include "natsd-js/catalog/support.h"

/* or_unknown: also one that has not described itself to this server. */
static uint64_t
plain_host(const struct asset *a, bool or_unknown)
{
	const struct assignment *as = asset_latest(a);
	struct peers hosts;

	if (as == NULL)
		return (0);
	hosts = peers_union(&as->group.peers, &as->group.desired.peers);
	PEERS_FOREACH(id, &hosts) {
		const struct node *n = node_of(a->cluster, id);

		if (n->plain || (or_unknown && !n->described))
			return (id);
	}
	return (0);
}

uint64_t
support_plain_host(const struct asset *a)
{
	return (plain_host(a, false));
}

bool
support_may_have_plain_host(const struct asset *a)
{
	return (plain_host(a, true) != 0);
}

const struct asset *
support_letter_target(const struct asset *stream, const struct consumer_config *config)
{
	struct str subject = consumer_dead_letter(config);
	const struct asset *target =
	    subject_valid_publish(subject) ? filter_tree_first(&stream->catalog->subjects, subject) : NULL;

	return (target == stream ? NULL : target);
}

static int
check_hosts(const struct asset *stream, const char *setting, bool or_unknown, struct api_failure *why)
{
	uint64_t id = plain_host(stream, or_unknown);
	struct peer_text peer = peer_text(id);
	const struct node *n;

	if (id == 0)
		return (0);
	n = node_of(stream->cluster, id);
	return (api_failf(why, API_CONSUMER_CREATE, "%s is not %s by server " STR_FMT " of stream %s", setting,
	    n->plain ? "supported" : "known to be supported", STR_ARG(n->name.n > 0 ? n->name : str_of(peer.text)),
	    stream->name.p));
}

/* A consumer's servers are among those of its stream.  One that is down does not keep a setting from staying. */
int
support_check(const struct asset *stream, const struct consumer_config *config, const struct consumer_config *old,
    struct api_failure *why)
{
	const char *setting = consumer_natsd_only(config);
	bool is_new = old == NULL || consumer_natsd_only(old) == NULL;

	if (setting == NULL)
		return (0);
	if (check_hosts(stream, setting, is_new, why) != 0)
		return (-1);
	return (check_hosts(support_letter_target(stream, config), DEAD_LETTER_KEY, false, why));
}

static bool
end_search(void *arg, void *item)
{
	(void)arg;
	(void)item;
	return (false);
}

bool
support_is_needed(const struct catalog *catalog, const struct asset *stream, const struct stream_config *config)
{
	bool needed = stream != NULL && stream->extended_consumers > 0;

	for (unsigned i = 0; i < config->subjects.n && !needed; i++)
		needed = !filter_tree_overlap(&catalog->dead_letters, config->subjects.list[i], end_search, NULL);
	return (needed);
}
