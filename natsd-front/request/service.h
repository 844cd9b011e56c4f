/*
 * service - the table of what can be asked of the server, and with which options.
 */
#ifndef FRONT_REQUEST_SERVICE_H
#define FRONT_REQUEST_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/json/json_in.h"
#include "common/json/json_record.h"
#include "natsd-front/monitor/page/page.h"

struct buf;
struct conn;
struct options;
struct request;

/* What a request may say; each service reads some of it. */
struct request_options {
	bool auth, subscriptions, subscriptions_detail, details, all, include_unused;
	int64_t offset, limit, state;
	uint64_t cid;
	struct json_text sort, mqtt_client, user, acc, account, filter_subject, test, stream,
	    consumer, filter, name;
	struct json_value accounts; /* JSON_NULL: not said */
	bool trace, js_enabled, js_enabled_only, js_server_only, operators_valid, leaf_remotes;
	struct page_jsz jsz;

	/* Whom it is for (20.2). */
	bool exact_match;
	struct json_text server_name, cluster, host, domain;
	struct json_value tags;
};

enum service_where {
	SERVICE_SYSTEM, /* in the system account */
	SERVICE_OTHERS, /* in every other one */
};

struct service {
	const char *subject; /* @: the id of this server */
	enum service_where where;
	const struct json_record *options; /* NULL: the body is not read */

	/* The ways to answer, one of them: */

	/* write - on the worker, while whoever asks is at hand: the object `data`.  0; -1: no memory. */
	int (*write)(struct buf *out, const struct conn *);
	/* act - does something.  NULL; else why not. */
	const char *(*act)(struct request *, const struct request_options *);
	bool mute; /* without options nothing is done, and wrong ones are not answered */
	/* page - with options out of the request (fill.h). */
	const struct page *page;
	int (*fill)(struct page_call *, const struct request *, const struct request_options *);

	bool bare;	/* the page is the whole answer */
	bool sums;	/* the counts of other servers are added (subscribers.h) */
	bool announces; /* without a reply subject it goes to whom it may concern */
};

#define SERVICE_STATSZ 0u /* the first row */

/* service_at - by number from 0; NULL: no more. */
const struct service *service_at(unsigned i);

/* request_options_free - what json_record_read took memory for. */
void request_options_free(struct request_options *);

/* request_is_for - this server is among those that it names. */
bool request_is_for(const struct request_options *, const struct options *);

#endif
