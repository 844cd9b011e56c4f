/*
 * When all streams are deleted, their files and subscriptions have to go.  Each Raft group has
 * subscriptions, so this covers the groups too.
 *
 * The feature "heap" checks memory twice.  A running program may keep the buffers that it has made on
 * first use, so that check has some slack, and finds tables that keep growing.  At its exit it must
 * have no block more than after a life without streams, which finds a single leaked one.
 */
#include "config.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define RETRY_NS (250 * MS)
#define FORGETTING_NS (150 * SECONDS) /* served requests and deleted groups are remembered for a while */
#define SPARE_FILE_BYTES (16 << 20)   /* the segments of a journal are reused */
#define SPARE_VOLATILE_BYTES (8 << 20)
/* LMDB keeps the pages of its largest transaction, which grows with the streams and their subjects. */
#define INDEX_PAGES 32
#define WIDE_INDEX_PAGES 128

static const struct heap slack[PROGRAMS_EACH] = { [JS] = { 80, 6 << 20 }, [RAFT] = { 16, 4 << 20 } };

static unsigned first_subscriptions[PROGRAMS_EACH];
static struct heap first_heap[PROGRAMS_EACH], first_exit[PROGRAMS_EACH];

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

static struct heap
largest_heap(unsigned program)
{
	struct heap most = { 0, 0 };

	for (const struct server *s = servers; s < servers + cluster.servers; s++) {
		struct heap h = lockstep->processes[s->programs[program].process].heap;

		most = (struct heap){ MAX(most.blocks, h.blocks), MAX(most.bytes, h.bytes) };
	}
	return (most);
}

static const struct reply *
await_reply(uint32_t account, const char *subject)
{
	static unsigned count;
	struct client *c = client_new(text_of("leftovers%u", ++count), account);
	int64_t deadline = now() + RECOVERY_NS;
	const struct reply *r;

	while (!succeeded(r = request_next(client_send(c, NULL, subject, "", STR("")), RETRY_NS)) &&
	    now() < deadline)
		fiber_sleep(RETRY_NS);
	client_disconnect(c);
	return (r);
}

static void
for_each_server(void (*act)(struct server *))
{
	for (unsigned i = 0; i < cluster.servers; i++)
		act(&servers[i]);
}

void
leftovers_note_start(void)
{
	const struct server *s;

	(void)await_reply(FIRST_CLIENT_ACCOUNT, "$JS.API.STREAM.NAMES");
	for (unsigned i = 0; i < PROGRAMS_EACH; i++) {
		first_subscriptions[i] = most_subscriptions(i, &s);
		first_heap[i] = largest_heap(i);
	}
	if (!planned(FEATURE_HEAP))
		return;
	for_each_server(server_stop);
	for (unsigned i = 0; i < PROGRAMS_EACH; i++)
		first_exit[i] = largest_heap(i);
	for_each_server(server_start);
	(void)await_reply(FIRST_CLIENT_ACCOUNT, "$JS.API.STREAM.NAMES");
}

static const char *
find_files(const struct server *s)
{
	const char *file;
	struct stat st;

	(void)volume_usage(&s->programs[JS], "streams", &file);
	if (file != NULL)
		return (text_of("%s is still there", file));
	for (const struct program *p = s->programs; p < s->programs + PROGRAMS_EACH; p++)
		if (volume_usage(p, ".", &file) > SPARE_FILE_BYTES)
			return (text_of("natsd-%s of %s has %" PRId64 " bytes of files", role_name(p->role),
			    s->label, volume_usage(p, ".", &file)));
	if (planned(FEATURE_HEAP) && fstat(s->memory_store, &st) == 0 && st.st_blocks * 512 > SPARE_VOLATILE_BYTES)
		return (text_of("the volatile store of %s has %lld KiB", s->label, (long long)st.st_blocks / 2));
	return (NULL);
}

static const char *
find_memory(void)
{
	for (unsigned i = 0; i < PROGRAMS_EACH; i++) {
		int64_t pages = i != JS || cluster.servers > 1 ? 0 : planned(FEATURE_WIDE) ? WIDE_INDEX_PAGES : INDEX_PAGES;
		struct heap h = largest_heap(i);

		h = (struct heap){ h.blocks - first_heap[i].blocks, h.bytes - first_heap[i].bytes };
		if (h.blocks > slack[i].blocks + pages || h.bytes > slack[i].bytes)
			return (text_of("a natsd-%s has grown by %" PRId64 " blocks and %" PRId64 " bytes",
			    role_name(servers[0].programs[i].role), h.blocks, h.bytes));
	}
	for (uint32_t id = FIRST_CLIENT_ACCOUNT; id < FIRST_CLIENT_ACCOUNT + CLIENT_ACCOUNTS; id++) {
		const struct reply *r = await_reply(id, "$JS.API.INFO");

		if (!succeeded(r) || (reply_number(r, "memory") | reply_number(r, "storage") |
		    reply_number(r, "streams") | reply_number(r, "consumers")) != 0)
			return (text_of("account %s shows %s", account_name(id), r == NULL ? "nothing" : r->packet->payload.p));
	}
	return (NULL);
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
		if ((file = find_files(s)) != NULL)
			return (file);
	return (planned(FEATURE_HEAP) ? find_memory() : NULL);
}

static void
check_exits(void)
{
	for_each_server(server_stop);
	for (unsigned i = 0; i < PROGRAMS_EACH; i++)
		JUDGE(RULE_LEFTOVER, NULL, largest_heap(i).blocks > first_exit[i].blocks,
		    "a natsd-%s exits with %" PRId64 " blocks instead of %" PRId64,
		    role_name(servers[0].programs[i].role), largest_heap(i).blocks, first_exit[i].blocks);
}

void
leftovers_check(void)
{
	int64_t deadline = now() + (planned(FEATURE_HEAP) ? FORGETTING_NS : RECOVERY_NS);
	const char *leftover;

	while ((leftover = find_leftover()) != NULL && now() < deadline)
		fiber_sleep(RETRY_NS);
	JUDGE(RULE_LEFTOVER, NULL, leftover != NULL, "all streams are deleted, but %s", leftover);
	if (planned(FEATURE_HEAP))
		check_exits();
}
