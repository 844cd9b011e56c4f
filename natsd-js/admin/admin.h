/*
 * admin - the requests under $JS.API.
 *
 *	api.c		the table of requests; their checks, counting and audit events
 *	api_routing.c		which server of a cluster answers
 *	api_*.c		the handlers (serve/api_call.h), which reach streams through asset_directory.h
 *	loaded.c	implements asset_directory.h for a single server; meta*.c for a cluster
 */
#ifndef NATSD_JS_ADMIN_ADMIN_H
#define NATSD_JS_ADMIN_ADMIN_H

#include "natsd-js/admin/asset_directory.h"
#include "natsd-js/consumer/consumer.h"

struct asset;
struct assignment;

extern const struct api_service api_service;

/* api_check_call - refuses the call if its API level or its account is not acceptable. */
int api_check_call(struct api_call *);

/* ---- api_routing.c ---- */

enum responder {
	/* No API handler replies: the stream or consumer subscribes to this request itself. */
	SUBSCRIBER,
	META_LEADER,
	/* The meta leader replies, once it knows the servers' limits and usage, which it needs to
	 * choose hosts. */
	PLACING_LEADER,
	/* The meta leader replies, except that an interrupted restore is resumed by the server that
	 * was receiving the backup. */
	RESTORE_PLACER,
	/* The meta leader replies, except that the stream's leader creates a direct consumer,
	 * through which a mirror or source reads the stream. */
	CONSUMER_PLACER,
	ASSET_LEADER,
	/* The leader of the stream or consumer, once a majority confirms that it still leads. */
	ASSET_READER,
	/* The leader of the stream or consumer or, if it has none, another member of its group. */
	ASSET_INFO,
	EVERY_SERVER,
};

/* cluster_identify - API requests arrive in the system account; this sets the request's account to
 * that of the client that sent it.  Returns false if that account is not known here. */
bool cluster_identify(struct request *);
void cluster_take_unknown(struct request *);
/* cluster_client - returns the description of the request's client, as JSON. */
struct str cluster_client(const struct request *);

/* cluster_admit - returns 0 if this server is to handle the call, and then the call's `directory`,
 * through which handlers reach streams and consumers, is set.  Returns -1 if this server ignores,
 * refuses or postpones the call. */
int cluster_admit(struct api_call *, enum responder);
/* cluster_confirm_refusal - holds back the error reply to a modifying request until a majority of
 * the responsible Raft group has confirmed that this server is still its leader. */
void cluster_confirm_refusal(struct api_call *);
/* cluster_screen_refusal - decides whether this server sends the error of a call that was refused
 * before its handler ran.  Only the server responsible for the call does.  Any other sends nothing
 * or, if it may be the new leader, API_CLUSTER_NOT_AVAIL. */
void cluster_screen_refusal(struct api_call *, enum responder);

/* ---- the handlers ---- */

int api_account_info(struct api_call *);
int api_account_purge(struct api_call *);
int api_stream_create(struct api_call *);
int api_stream_update(struct api_call *);
int api_stream_info(struct api_call *);
int api_stream_delete(struct api_call *);
int api_stream_purge(struct api_call *);
int api_stream_snapshot(struct api_call *);
int api_stream_restore(struct api_call *);
int api_message_get(struct api_call *);
int api_message_delete(struct api_call *);
int api_consumer_create(struct api_call *);
int api_consumer_info(struct api_call *);
int api_consumer_delete(struct api_call *);
int api_consumer_pause(struct api_call *);
int api_consumer_reset(struct api_call *);
int api_consumer_unpin(struct api_call *);
/* api_names - lists the names of the streams or, if the call names a stream, of its consumers. */
int api_names(struct api_call *);
/* api_list - like api_names, but lists the full info of each stream or consumer. */
int api_list(struct api_call *);

/* Handlers of the requests that exist only in a cluster. */
int api_stream_move(struct api_call *);
int api_stream_cancel_move(struct api_call *);
int api_peer_replace(struct api_call *);
/* api_step_down - makes the leader of the meta group, a stream or a consumer step down. */
int api_step_down(struct api_call *);
int api_server_remove(struct api_call *);
int api_server_evacuate(struct api_call *);
int api_rescue(struct api_call *);
int api_orphan_list(struct api_call *);
/* api_orphan_delete - deletes a stream that is on a server's disk but has no assignment.  Only the
 * server named in the request replies. */
int api_orphan_delete(struct api_call *);

/* ---- shared by the handlers ---- */

/* api_stream_check - runs all checks on the configuration of a new stream.  Returns 0 if it
 * passes. */
int api_stream_check(struct api_call *, struct stream_config *);

/* api_with_config - parses a stream configuration and passes it to `decide`.  Frees it afterwards,
 * unless `decide` has taken ownership by setting the pointer to NULL. */
int api_with_config(struct api_call *, struct str json, int (*decide)(struct api_call *, struct stream_config **));

/* alternates_write - writes the JSON member "alternates" of stream info, if there are mirrors. */
void alternates_write(const struct api_call *);

/* ---- api_diagnosis.c, for info requests ---- */

bool diagnosis_is_asked(const struct request *);
bool diagnosis_is_only_member(struct str body);

/* diagnosis_route - lets an info request that asks for a diagnosis bypass a hanging disk.  If the
 * stream's disk hangs, the request is detached from the stream and marked REQUEST_URGENT. */
void diagnosis_route(struct request *);

/* diagnosis_stand_by - handles an info request that asks for a diagnosis, on a server that is not
 * the leader.  Keeps the call, and replies later if it finds that there is no leader.  member: this
 * server is in the Raft group.  Returns -1. */
int diagnosis_stand_by(struct api_call *, bool member);

/* diagnosis_write_error - adds the JSON member "natsd" to an error reply, if the client asked for a
 * diagnosis and there is one for call->why. */
void diagnosis_write_error(const struct api_call *);

/* ---- loaded.c ---- */

/* loaded_awaits_count - called after a consumer is created or updated.  Returns true if the request
 * is suspended until the consumer's num_pending has been counted.
 * loaded_reply_consumer - writes the reply when such a request resumes. */
bool loaded_awaits_count(struct api_call *, struct js_consumer *);
int loaded_reply_consumer(struct api_call *);

/* ---- meta.c ---- */

/* call_asset - the catalogue entry of the call's stream or, unless `consumer` is empty, of that
 * consumer.
 * call_assignment - the latest assignment of that entry.  Returns NULL and sets call->why if there
 * is none or, with `supported`, if this server does not support its settings. */
struct asset *call_asset(const struct api_call *, struct str consumer);
const struct assignment *call_assignment(struct api_call *, struct str consumer, bool supported);

/* propose_for - proposes the assignment to the meta log as `op` (an enum op).  The leader of the
 * stream or consumer replies to the call after the commit.  Returns 0. */
int propose_for(struct api_call *, unsigned op, struct assignment *);

/* The meta leader's operations on streams and consumers, which API handlers call through struct
 * directory; meta.c has the table. */
int meta_create_stream(struct api_call *, struct stream_config **);
int meta_restore_stream(struct api_call *, struct stream_config **, struct str resume);
int meta_update_stream(struct api_call *, struct stream_config **);
int meta_create_consumer(struct api_call *, struct str name, struct consumer_config **);
int meta_update_consumer(struct api_call *, void *asset, struct consumer_config **);
int meta_pause_consumer(struct api_call *, void *asset, struct consumer_config **);
bool meta_has_interest(struct api_call *, void *asset);
int meta_await_list(struct api_call *);
int meta_write_infos(struct api_call *, const struct list_page *);

#endif
