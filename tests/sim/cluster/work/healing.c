/*
 * When the cluster is whole, which ends the troubles of the faults that are over (model/trouble.h).
 */
#include "config.h"

#include "tests/sim/cluster/work/work.h"

#define LOOK_NS (250 * MS)

static const char *obstacle = "nobody has looked";

static const char *
group_is_whole(const struct reply *info, const char *what, uint64_t replicas)
{
	json_t *others = succeeded(info) ? reply_member(info, "cluster.replicas") : NULL;

	if (!succeeded(info))
		return (text_of("the %s's info fails: %s", what, info == NULL ? "no reply" : info->packet->payload.p));
	if (cluster.servers == 1)
		return (NULL);
	if (reply_text(info, "cluster.leader")[0] == '\0')
		return (text_of("the %s has no leader", what));
	if (reply_member(info, "cluster.desired") != NULL)
		return (text_of("the %s is still moving: %s", what, json_dumps(reply_member(info, "cluster"), JSON_COMPACT)));
	for (size_t i = 0; i < json_array_size(others); i++)
		if (!json_is_true(json_object_get(json_array_get(others, i), "current")))
			return (text_of("a replica of the %s is not current: %s", what,
			    json_dumps(json_array_get(others, i), JSON_COMPACT)));
	if (json_array_size(others) + 1 != replicas)
		return (text_of("the %s has %zu replicas", what, json_array_size(others) + 1));
	return (NULL);
}

const char *
stream_is_whole(struct client *c, const struct stream *s, const struct reply *info)
{
	uint64_t replicas = succeeded(info) ? reply_number(info, "config.num_replicas") : 0;
	const char *wrong = group_is_whole(info, "stream", replicas);

	if (wrong != NULL || !s->has_consumer)
		return (wrong);
	return (group_is_whole(api_ask(c, s, "CONSUMER.INFO", ""), "consumer", replicas));
}

static struct client *
client_for(uint32_t account)
{
	static struct client *clients[ACCOUNT_IDS];

	if (clients[account] == NULL)
		clients[account] = client_new(text_of("watch-%s", account_name(account)), account);
	return (clients[account]);
}

static bool
is_due(const struct trouble *t, int64_t time)
{
	return (!t->is_latent && t->healed_at == NEVER && t->ended_at <= time - LOOK_NS);
}

static bool
is_awaited(const struct scope *scope, int64_t time)
{
	EACH_TROUBLE(t)
		if (is_due(t, time) && trouble_affects(t, scope, META_LEADER))
			return (true);
	return (false);
}

static const char *
find_obstacle(int64_t time)
{
	const char *wrong = servers_are_healthy();

	EACH_STREAM(s) {
		struct client *c = client_for(s->account);

		if (wrong == NULL && s->exists && is_awaited(s->history.scope, time) &&
		    (wrong = stream_is_whole(c, s, api_ask(c, s, "STREAM.INFO", ""))) != NULL)
			wrong = text_of("in %s, %s", s->name, wrong);
	}
	return (wrong);
}

static void
watch(void *unused)
{
	(void)unused;
	for (;;) {
		int64_t time = now();

		if (is_awaited(NULL, time) && (obstacle = find_obstacle(time)) == NULL)
			EACH_TROUBLE(t)
				if (is_due(t, time)) {
					trace(NULL, "FAULT %u has healed", t->fault);
					t->healed_at = now();
				}
		fiber_sleep(LOOK_NS);
	}
}

void
healing_begin(void)
{
	fiber_start(watch, NULL);
}

const char *
healing_obstacle(void)
{
	EACH_TROUBLE(t)
		if (!t->is_latent && t->healed_at == NEVER)
			return (obstacle != NULL ? obstacle : "a fault is not over");
	return (NULL);
}
