/* Who may use which part of a link's structures.  A test build aborts at any other access. */
#include "config.h"

#include <signal.h>

#include "natsd-front/gateway/gateway.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/route/route.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/unit.h"

enum { HOLDER = 1, OTHER = 2 }; /* workers */
enum { FREE, LOCKED };

struct attempt {
	const void *(*access)(void);
	unsigned worker;
	int lock;
};

static struct settings settings;
static struct worker first = { .settings = &settings };
static struct links links = { .w = &first, .lock = PTHREAD_MUTEX_INITIALIZER };
static struct gateways gateways = { .links = &links };
static struct leaves leaves = { .w = &first };
static struct cluster cluster;
static struct member member;
static struct gateway gateway;
static struct conn conn;
static struct leaf_account home;
static struct route fresh = { .holder = ROUTE_WORKER }, moving = { .holder = OWNER_NOBODY };
static struct route moved = { .holder = HOLDER, .unchecked_facts.member = &member };
static struct route informed = { .holder = HOLDER, .post = POST_INFO };
static struct leaf greeted = { .worker = HOLDER };
static struct leaf joined = { .worker = HOLDER, .unchecked_public.home = &home,
	.unchecked_own.link.conn = &conn };
static struct leaf dismissed = { .worker = HOLDER, .unchecked_post.verdict = leaf_loop_detected,
	.unchecked_own.link.conn = &conn };

#define ACCESS(name, part) static const void *name(void) { return (part); }
ACCESS(own_of_moved, route_own(&moved))
ACCESS(own_of_moving, route_own(&moving))
ACCESS(read_early_facts, route_facts(&fresh))
ACCESS(read_facts, route_facts(&moved))
ACCESS(set_early_facts, route_facts_to_set(&fresh))
ACCESS(set_facts, route_facts_to_set(&moved))
ACCESS(books, route_control(&moved))
ACCESS(mail, route_mail(&moved))
ACCESS(unposted_news, route_news(&moved))
ACCESS(posted_news, route_news(&informed))
ACCESS(read_roster, cluster_roster(&cluster))
ACCESS(change_roster, cluster_roster_to_change(&cluster))
ACCESS(any_gateway, gateway_of(&gateway.link))
ACCESS(own_of_leaf, leaf_own(&joined))
ACCESS(read_shown, leaf_public(&joined))
ACCESS(change_shown, leaf_public_to_change(&joined))
ACCESS(change_shown_early, leaf_public_to_change(&greeted))
ACCESS(conn_of_joined, leaf_public_conn(&joined))
ACCESS(conn_of_dismissed, leaf_public_conn(&dismissed))
ACCESS(urls, cluster_urls(&cluster))
ACCESS(options_of_gateways, gateways_options(&gateways))
ACCESS(settings_of_leaves, &leaves_settings(&leaves))
ACCESS(interest, links_interest(&links))

static const struct attempt allowed[] = {
	{ own_of_moved, HOLDER, FREE }, { read_early_facts, ROUTE_WORKER, FREE },
	{ read_facts, OTHER, FREE }, { set_early_facts, ROUTE_WORKER, FREE },
	{ books, ROUTE_WORKER, FREE }, { mail, OTHER, LOCKED },
	{ unposted_news, HOLDER, FREE }, { posted_news, ROUTE_WORKER, FREE },
	{ read_roster, ROUTE_WORKER, FREE }, { read_roster, OTHER, LOCKED },
	{ change_roster, ROUTE_WORKER, LOCKED }, { any_gateway, ROUTE_WORKER, FREE },
	{ own_of_leaf, HOLDER, FREE }, { read_shown, HOLDER, FREE }, { read_shown, OTHER, LOCKED },
	{ change_shown, HOLDER, LOCKED }, { change_shown_early, HOLDER, FREE },
	{ conn_of_joined, OTHER, LOCKED }, { conn_of_dismissed, HOLDER, FREE },
	{ interest, OTHER, LOCKED }, { urls, ROUTE_WORKER, FREE },
	{ options_of_gateways, ROUTE_WORKER, FREE }, { settings_of_leaves, ROUTE_WORKER, FREE },
};

static const struct attempt forbidden[] = {
	{ own_of_moved, ROUTE_WORKER, LOCKED }, { own_of_moving, ROUTE_WORKER, LOCKED },
	{ read_early_facts, OTHER, LOCKED }, { set_early_facts, OTHER, LOCKED },
	{ set_facts, ROUTE_WORKER, LOCKED }, { books, HOLDER, LOCKED }, { mail, HOLDER, FREE },
	{ unposted_news, ROUTE_WORKER, LOCKED }, { posted_news, HOLDER, LOCKED },
	{ read_roster, OTHER, FREE }, { change_roster, ROUTE_WORKER, FREE },
	{ change_roster, OTHER, LOCKED }, { any_gateway, OTHER, LOCKED },
	{ own_of_leaf, OTHER, LOCKED }, { read_shown, OTHER, FREE }, { change_shown, HOLDER, FREE },
	{ change_shown, OTHER, LOCKED }, { conn_of_joined, OTHER, FREE },
	{ conn_of_dismissed, OTHER, LOCKED }, { interest, ROUTE_WORKER, FREE },
	{ urls, OTHER, LOCKED }, { options_of_gateways, OTHER, LOCKED }, { settings_of_leaves, OTHER, LOCKED },
};

#define COUNT(table) ((int)(sizeof(table) / sizeof((table)[0])))

/* The lock is taken and released first, so that one that was held earlier does not count. */
static void
attempt(const struct attempt *a)
{
	owner_note_turn(a->worker);
	links_lock(&links);
	if (a->lock == FREE)
		links_unlock(&links);
	ck_assert_ptr_nonnull(a->access());
	if (a->lock == LOCKED)
		links_unlock(&links);
	owner_note_turn(OWNER_NOBODY);
}

START_TEST(owners_have_access)
{
	attempt(&allowed[_i]);
}
END_TEST

START_TEST(others_abort_a_test_build)
{
	attempt(&forbidden[_i]);
}
END_TEST

START_TEST(another_thread_aborts_a_test_build_while_workers_run)
{
	static struct rig rig;

	rig_start(&rig, 1, NULL);
	rig_sync(rig_connect(&rig, 0, "{\"verbose\":false}"));
	ck_assert_ptr_nonnull(books());
	rig_stop(&rig);
}
END_TEST

START_TEST(it_has_access_to_everything_before_and_after)
{
	static struct rig rig;

	ck_assert_ptr_nonnull(set_facts());
	rig_start(&rig, 2, NULL);
	rig_stop(&rig);
	for (int i = 0; i < COUNT(forbidden); i++)
		ck_assert_ptr_nonnull(forbidden[i].access());
}
END_TEST

#define ABORTS (OWNER_CHECKS ? SIGABRT : 0)

UNIT_MAIN("owner",
    tcase_add_loop_test(tc, owners_have_access, 0, COUNT(allowed));
    tcase_add_loop_test_raise_signal(tc, others_abort_a_test_build, ABORTS, 0, COUNT(forbidden));
    tcase_add_test_raise_signal(tc, another_thread_aborts_a_test_build_while_workers_run, ABORTS);
    tcase_add_test(tc, it_has_access_to_everything_before_and_after);)
