/*
 * What must hold for an asset and its assignments, whatever the meta log contains.
 */
#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "natsd-js/catalog/catalog.h"

#define RECOUNTED_MAX 64u /* consumers; the check of a larger stream would need slices */

/* These return the rule that is broken, or NULL. */

static const char *
check_assignment(const struct asset *a, const struct assignment *as)
{
	bool is_stream = a->parent == NULL;

	if (as == NULL)
		return (NULL);
	if (!str_eq(as->account, a->catalog->name) || !str_eq(as->stream, is_stream ? a->name : a->parent->name) ||
	    !str_eq(as->consumer, is_stream ? STR("") : a->name))
		return ("its assignment has its names");
	if (as->unsupported == NULL && (is_stream ? as->stream_config == NULL : as->consumer_config == NULL))
		return ("a supported assignment has a configuration of its kind");
	return (NULL);
}

static const char *
check_progress(const struct asset *a)
{
	const struct cluster *cl = a->cluster;

	if (!a->unsettled && (a->removed || a->created || a->unseen || a->restoring || a->with_consumers))
		return ("a settled asset has no change left to follow");
	if (a->removed && cl->removals == 0)
		return ("a removal that is not carried out keeps the meta log from being cut");
	if (a->proposal > cl->meta.proposed || a->removal > a->proposal)
		return ("its proposals are among those of the meta group");
	if (asset_is_in_flight(a) && !cl->meta.leading)
		return ("only the meta leader has proposals in flight");
	return (NULL);
}

static const char *
check_consumer(const struct asset *a)
{
	if (a->consumers.count > 0)
		return ("only a stream has consumers");
	if (a->applied != NULL && a->parent->applied == NULL)
		return ("a consumer exists only while its stream does");
	if ((a->applied != NULL) != (a->applied_location != NULL) ||
	    (a->applied != NULL && !peers_equal(&a->applied_location->peers, &a->applied->group.peers)))
		return ("a consumer is counted at the location of its assignment");
	if (a->applied == NULL && name_list_find(&a->parent->listed, a->name) != NULL)
		return ("a removed consumer is not listed");
	return (NULL);
}

static const char *
check_stream(const struct asset *a)
{
	uint32_t located = 0, applied = 0, public_ones = 0;
	const struct asset *consumer;
	const struct location *l;

	if ((a->applied != NULL) != (name_list_find(&a->catalog->listed, a->name) == a))
		return ("a stream is listed while it exists");
	LIST_FOREACH(l, &a->applied_locations, link)
		located += l->consumers;
	if (located != a->applied_consumers || a->listed.count > a->applied_consumers)
		return ("its locations and its list agree with its number of consumers");
	if (a->consumers.count > RECOUNTED_MAX)
		return (NULL);
	NAME_LIST_FOREACH(consumer, &a->consumers) {
		applied += consumer->applied != NULL;
		public_ones += consumer->share.is_public;
	}
	return (applied == a->applied_consumers && public_ones == a->public_consumers ? NULL :
	    "its numbers of consumers equal a recount");
}

void
asset_require(const struct asset *a, bool holds, const char *rule)
{
	if (!holds)
		bug("JetStream asset '%s > %s%s%s' breaks the rule that %s", a->catalog->name.p,
		    a->parent == NULL ? "" : a->parent->name.p, a->parent == NULL ? "" : " > ", a->name.p, rule);
}

void
asset_check(const struct asset *a)
{
	const char *rule = check_progress(a);

	asset_require(a, rule == NULL, rule);
	for (; KILLPOINT_BUILD && a != NULL; a = a->parent) {
		const char *const broken[] = { check_assignment(a, a->applied), check_assignment(a, a->proposed),
			a->parent == NULL ? check_stream(a) : check_consumer(a) };

		for (size_t i = 0; i < sizeof(broken) / sizeof(*broken); i++)
			asset_require(a, broken[i] == NULL, broken[i]);
	}
}
