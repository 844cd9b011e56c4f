/*
 * When all streams are deleted, their files and subscriptions have to go.  Each Raft group has
 * subscriptions, so this covers the groups too.
 */
#include "config.h"

#include "tests/sim/cluster/work/work.h"

#define RETRY_NS (250 * MS)

static unsigned first_subscriptions[PROGRAMS_EACH];

/* Only the meta leader has all of them. */
static unsigned
most_subscriptions(unsigned program, const struct server **server)
{
	unsigned most = 0;

	for (const struct server *s = servers; s < servers + cluster.servers; s++)
		if (front_subscriptions(&s->programs[program]) >= most) {
			most = front_subscriptions(&s->programs[program]);
			*server = s;
		}
	return (most);
}

void
leftovers_note_start(void)
{
	struct client *c = client_new("first", FIRST_CLIENT_ACCOUNT);
	int64_t deadline = now() + RECOVERY_NS;
	const struct server *s;

	while (!succeeded(request_next(client_send(c, NULL, "$JS.API.STREAM.NAMES", "", STR("")),
	    RETRY_NS)) && now() < deadline)
		fiber_sleep(RETRY_NS);
	for (unsigned i = 0; i < PROGRAMS_EACH; i++)
		first_subscriptions[i] = most_subscriptions(i, &s);
}

static const char *
find_leftover(void)
{
	const struct server *s = servers;
	const char *file;

	for (unsigned i = 0; i < PROGRAMS_EACH; i++)
		if (most_subscriptions(i, &s) > first_subscriptions[i])
			return (text_of("natsd-%s of %s has %u subscriptions instead of %u",
			    role_name(s->programs[i].role), s->label,
			    front_subscriptions(&s->programs[i]), first_subscriptions[i]));
	for (s = servers; s < servers + cluster.servers; s++)
		if (volume_usage(&s->programs[JS], "streams", &file) > 0)
			return (text_of("%s is still there", file));
	return (NULL);
}

void
leftovers_check(void)
{
	int64_t deadline = now() + RECOVERY_NS;
	const char *leftover;

	while ((leftover = find_leftover()) != NULL && now() < deadline)
		fiber_sleep(RETRY_NS);
	if (leftover != NULL)
		violation("leftover", NULL, "all streams are deleted, but %s", leftover);
}
