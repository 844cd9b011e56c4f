/*
 * stored_feature - what a store may hold that an earlier release would misread.
 *
 * Such state is labelled with the name of its feature, behind a newline at the end of a consumer's stored
 * configuration.  Every release takes the stream offline if it finds a name that it does not know;
 * those without this list cannot parse the configuration.  Clients and peers never see a label.
 *
 * A new setting, kind of task or stored field needs a row here unless ignoring it is harmless.
 */
#ifndef NATSD_JS_API_STORED_FEATURE_H
#define NATSD_JS_API_STORED_FEATURE_H

#include "common/base/buf.h"
#include "common/base/err.h"

#define STORED_HEAD_BYTES 24u /* in front of a consumer's configuration */

/* The names are part of the format.  The comments say what an earlier release would do. */
#define STORED_FEATURE_LIST(F) \
	F(ORDER_KEY, "order_key")		/* skip the messages that are held */ \
	F(CLUSTER_LETTERS, "cluster_letters")	/* store dead letters on one server only */ \
	F(CONSUMER_TASK, "consumer_task")	/* leave a start or a reset half done */ \
	F(REPAIR, "repair")			/* serve a replica that lacks messages */

#define STORED_FEATURE_INDEX(NAME, text) STORED_INDEX_##NAME,
enum { STORED_FEATURE_LIST(STORED_FEATURE_INDEX) STORED_FEATURES };

#define STORED_FEATURE_BIT(NAME, text) STORED_##NAME = 1 << STORED_INDEX_##NAME,
enum stored_feature { STORED_HARMLESS = 0, STORED_FEATURE_LIST(STORED_FEATURE_BIT) };

/* stored_features_add - appends the label of a set of features; nothing for an empty set.  0; -1. */
int stored_features_add(struct buf *, unsigned features);

/* stored_features_cut - takes the label off the end of a text.  0; -1: it names an unknown feature. */
int stored_features_cut(struct str *text, unsigned *features, struct err *);

#endif
