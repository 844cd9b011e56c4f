/*
 * stream_config - how a stream is to be: what a client says, what is made of it, and what is said no to
 * (jetstream-streams.md 4).
 *
 * Read from the body of a request, checked against what is around the stream, and never changed from then
 * on: an update is another one.  Everything it points to is its own.
 */
#ifndef NATSD_JS_API_STREAM_CONFIG_H
#define NATSD_JS_API_STREAM_CONFIG_H

#include "common/json/json_record.h"
#include "natsd-js/api/api_error.h"

#define JS_NAME_MAX 255u
#define JS_DESCRIPTION_MAX 4096u
#define JS_METADATA_MAX (128u << 10) /* bytes of keys and values */
#define JS_REPLICAS_MAX 5

enum retention { RETENTION_LIMITS, RETENTION_INTEREST, RETENTION_WORKQUEUE };
enum discard { DISCARD_OLD, DISCARD_NEW };
enum storage { STORAGE_FILE, STORAGE_MEMORY };
enum persist { PERSIST_DEFAULT, PERSIST_ASYNC };

struct subject_transform {
	struct str src, dest;
};

struct republish {
	struct str src, dest;
	bool headers_only;
};

struct placement {
	struct str cluster;
	struct json_strs tags;
	struct str preferred;
};

struct source_external {
	struct str api, deliver;
};

struct source_consumer {
	struct str name, deliver_subject;
};

struct stream_source { /* of a mirror, or one of several */
	struct str name;
	uint64_t opt_start_seq;
	struct json_when opt_start_time;
	struct str filter_subject;
	struct json_records subject_transforms; /* struct subject_transform */
	struct source_external *external;
	struct source_consumer *consumer;
};

/* A null in the list is an empty transform. */
static inline const struct subject_transform *
source_transform_at(const struct stream_source *s, unsigned i)
{
	static const struct subject_transform empty;

	return (s->subject_transforms.list[i] != NULL ? s->subject_transforms.list[i] : &empty);
}

struct consumer_limits {
	int64_t inactive_threshold; /* ns */
	int64_t max_ack_pending;
};

struct stream_config { /* the names are those of the JSON; -1 is no limit; times in ns */
	struct arena memory;
	struct str name, description;
	struct json_strs subjects;
	unsigned retention, discard, storage, compression, persist_mode; /* enums, as above; 1: s2 */
	int64_t max_consumers, max_msgs, max_bytes, max_age, max_msgs_per_subject, max_msg_size;
	int64_t num_replicas, duplicate_window, subject_delete_marker_ttl;
	uint64_t first_seq;
	struct placement *placement;
	struct stream_source *mirror;
	struct json_records sources; /* struct stream_source; none is NULL once it is checked */
	struct subject_transform *subject_transform;
	struct republish *republish;
	struct consumer_limits consumer_limits;
	bool no_ack, allow_direct, mirror_direct, discard_new_per_subject;
	bool sealed, deny_delete, deny_purge, allow_rollup_hdrs;
	bool allow_msg_ttl, allow_msg_counter, allow_atomic, allow_msg_schedules, allow_batched;
	bool pedantic; /* of the request: what would be corrected is refused */
	struct json_pairs metadata;
};

/* stream_config_read - of the body of a request; strict: other members are refused.  Yours to
 * stream_config_free().  NULL: why. */
struct stream_config *stream_config_read(struct str body, bool strict, struct api_failure *);
void stream_config_free(struct stream_config *); /* NULL is fine */

/* stream_config_write - the object that is answered; told: with what every answer says of this server. */
void stream_config_write(struct json_out *, const struct stream_config *, bool told);

/* What a configuration is checked against. */
struct stream_around {
	bool accepted; /* it has passed this check before, so its subjects are not compared again */
	bool existing; /* a stream has had it, so it shows what sealing and this check have changed */
	bool standalone;	  /* no cluster: there can be one replica */
	int64_t duplicate_window; /* the server's limit, ns; 0: none */
	bool max_bytes_required;  /* of the account, for this storage, likewise: */
	int64_t max_stream_bytes; /* 0: no limit */
	/* find - the configuration of another stream of the account; NULL: there is none of that name. */
	const struct stream_config *(*find)(void *arg, struct str name);
	void *arg;
};

/*
 * stream_config_may_create - what is asked first of a request to create the stream `name`.  0; -1: why.
 * stream_config_check - fills in what was left out, and corrects what can be.  0; -1: why.
 * stream_config_may_replace - an update of `old` that was checked: what cannot be changed, and what sealing changes.
 *	0; -1: why.
 * stream_config_same - the same stream would come of both.
 */
int stream_config_may_create(const struct stream_config *, struct str name, struct api_failure *);
int stream_config_check(struct stream_config *, const struct stream_around *, struct api_failure *);
int stream_config_may_replace(const struct stream_config *old, struct stream_config *,
    struct api_failure *);
bool stream_config_same(const struct stream_config *, const struct stream_config *);

/* stream_mirror_same - what both mirror, and how. */
bool stream_mirror_same(const struct stream_config *, const struct stream_config *);

/* js_name_valid - of a stream or a consumer: not empty, without white space . * > / \ */
bool js_name_valid(struct str);

#endif
