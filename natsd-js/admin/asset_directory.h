/*
 * asset_directory - the streams and consumers of an account, as the API's handlers read and change them.
 *
 * Each request is decided by one function, whichever directory its call has:
 *
 *	loaded_directory	those in service on this server.  A change is proposed to the store, and answered.
 *	meta_directory		the assignments, on the meta leader.  A change is placed and proposed to the meta
 *				log, and the leader of the stream or consumer answers it.
 *
 * A stream or consumer is a pointer that only its directory reads.  Functions that return int give 0, or
 * -1 with call->why; they may also defer the request.
 */
#ifndef NATSD_JS_ADMIN_ASSET_DIRECTORY_H
#define NATSD_JS_ADMIN_ASSET_DIRECTORY_H

#include "natsd-js/api/consumer_config.h"
#include "natsd-js/serve/api_call.h"

#define NAMES_PAGE 1024u
#define LIST_PAGE 256u

enum need { /* of a stream or consumer that may be offline */
	NEED_NAME,
	NEED_CONSUMERS, /* the names of a stream's */
	NEED_CONFIG,
};

struct account_entry {
	const struct name_list *streams, *listed; /* all; as the API lists them */
	const struct filter_tree *subjects;
	/* In a cluster, nats-server lists a stream without subjects as if its name were one.  NULL: it does not. */
	const struct filter_tree *subjectless;
};

struct stream_entry {
	void *self;
	struct str name;
	const struct stream_config *config;
	int64_t created;
	const struct name_list *consumers, *listed; /* all; as the API lists them */
	uint64_t public_consumers;		    /* all but those of mirrors and sources */
	const struct filter_tree *filters;	    /* of those at least, in a work queue */
};

struct list_page {
	const char *key; /* "streams" or "consumers" */
	uint64_t total;
	int64_t offset;
	struct name_list items; /* borrowed */
};

/* A decided change to the call's stream, or to a consumer of that. */
struct directory_change {
	enum {
		CREATE_STREAM, /* also if the same exists */
		RESTORE_STREAM,
		UPDATE_STREAM,
		DELETE_STREAM,
		CREATE_CONSUMER,
		UPDATE_CONSUMER,
		PAUSE_CONSUMER, /* its reply is already written */
		DELETE_CONSUMER,
		PURGE_ACCOUNT, /* that the call names in place of a stream */
	} verb;
	struct str name; /* of a new consumer, or the token that resumes a restore */
	void *consumer;
	/* A configuration that the directory takes over becomes NULL. */
	struct stream_config **stream_config;
	struct consumer_config **consumer_config;
};

struct directory {
	/* In a cluster, nats-server reports overlapping subjects before a limit of the account or of a consumer. */
	bool overlap_first;
	/* There it also gives an empty list for the consumer infos of a missing stream, and for names behind the end. */
	bool lists_empty;

	/* ---- reading: the call's account, its stream, and a consumer of that ---- */
	struct account_entry (*account)(const struct api_call *);
	struct account_figures (*figures)(struct js_account *, unsigned tier); /* 0: all */
	void *(*find)(struct api_call *, struct str consumer, enum need); /* the stream, without a name; NULL: call->why */
	/* The configurations are NULL for one that does not exist, or that this release cannot read. */
	struct stream_entry (*stream_entry)(void *stream);
	const struct consumer_config *(*consumer_config)(const void *consumer);

	int (*may_reserve)(struct api_call *, const struct stream_config *, const struct stream_config *old);
	bool (*has_interest)(struct api_call *, void *consumer); /* in its deliver subject; it may defer */
	int (*write_infos)(struct api_call *, const struct list_page *);

	int (*commit)(struct api_call *, const struct directory_change *); /* and replies */
};

extern const struct directory loaded_directory, meta_directory;

static inline bool
directory_has_stream(struct api_call *c)
{
	return (c->directory->find(c, STR_NONE, NEED_NAME) != NULL);
}

static inline int
directory_find_stream(struct api_call *c, enum need need, struct stream_entry *entry)
{
	void *stream = c->directory->find(c, STR_NONE, need);

	if (stream == NULL)
		return (-1);
	*entry = c->directory->stream_entry(stream);
	return (0);
}

#define DIRECTORY_COMMIT(call, ...) (call)->directory->commit((call), &(struct directory_change){ .verb = __VA_ARGS__ })

#endif
