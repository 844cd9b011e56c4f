/*
 * admin - the requests under $JS.API.
 *
 *	api.c		the table of requests; their checks, counting and audit events
 *	api_routing.c		which server of a cluster answers
 *	api_*.c		the handlers (serve/api_call.h), which decide through directory.h
 *	loaded.c	the directory of a single server; meta*.c: that of the meta leader
 */
#ifndef NATSD_JS_ADMIN_ADMIN_H
#define NATSD_JS_ADMIN_ADMIN_H

#include "natsd-js/admin/directory.h"
#include "natsd-js/consumer/consumer.h"

struct asset;
struct assignment;

extern const struct api_service api_service;

int api_check_call(struct api_call *); /* its API level and its account */

/* ---- api_routing.c ---- */

enum responder {
	SUBSCRIBER, /* the stream or consumer subscribes to it by itself */
	META_LEADER,
	PLACING_LEADER, /* the meta leader, once it knows the servers */
	RESTORE_PLACER, /* likewise, but the server that receives a backup resumes it */
	CONSUMER_PLACER, /* likewise, but the stream's leader for the consumer of a mirror or source */
	ASSET_LEADER,
	ASSET_READER, /* its leader, once a majority confirms that it still is */
	ASSET_INFO,   /* its leader or, without one, a member */
	EVERY_SERVER,
};

/* cluster_identify - gives a request in the system account the account of its client.  false: that
 * account is not known here. */
bool cluster_identify(struct request *);
void cluster_take_unknown(struct request *);
struct str cluster_client(const struct request *); /* as JSON */

/* cluster_admit - 0: this server handles the call, whose directory is then set.  -1: it is silent, refuses or defers. */
int cluster_admit(struct api_call *, enum responder);
/* cluster_confirm_refusal - the refusal of a change waits until a majority has confirmed the leader that decided it. */
void cluster_confirm_refusal(struct api_call *);
/* cluster_screen_refusal - the call was refused unseen.  That stands only if no other server would handle it.  Otherwise this
 * server is silent or, if it may be the new leader, leaves the outcome open. */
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
int api_names(struct api_call *); /* of streams or, if one is named, of its consumers */
int api_list(struct api_call *);  /* likewise */

/* In a cluster only. */
int api_stream_move(struct api_call *);
int api_stream_cancel_move(struct api_call *);
int api_peer_replace(struct api_call *);
int api_step_down(struct api_call *); /* of any leader */
int api_server_remove(struct api_call *);
int api_server_evacuate(struct api_call *);
int api_rescue(struct api_call *);
int api_orphan_list(struct api_call *);
int api_orphan_delete(struct api_call *); /* the server that is named answers */

/* ---- shared by the handlers ---- */

/* api_stream_check - all that a configuration must pass to create a stream that does not exist. */
int api_stream_check(struct api_call *, struct stream_config *);

/* api_with_config - reads a stream's configuration for `decide`, and frees it unless it is taken over. */
int api_with_config(struct api_call *, struct str json, int (*decide)(struct api_call *, struct stream_config **));

void alternates_write(const struct api_call *); /* that member of stream info, if there are mirrors */

/* ---- api_diagnosis.c, for info requests ---- */

bool diagnosis_is_asked(const struct request *);
bool diagnosis_is_only_member(struct str body);

/* diagnosis_route - makes such a request REQUEST_URGENT, and one of no stream, while the stream's disk hangs. */
void diagnosis_route(struct request *);

/* diagnosis_stand_by - this server does not lead, and answers later if it finds that nobody does.  -1. */
int diagnosis_stand_by(struct api_call *, bool member);

void diagnosis_write_error(const struct api_call *); /* the member "natsd", if it is asked for and explains call->why */

/* ---- loaded.c ---- */

/* loaded_awaits_count - after a change: true if the request has yielded until the consumer's num_pending is known.
 * loaded_reply_consumer - the reply to a creation or update that has yielded so. */
bool loaded_awaits_count(struct api_call *, struct js_consumer *);
int loaded_reply_consumer(struct api_call *);

/* ---- meta.c ---- */

/* Of the call's stream or, if one is named, of that consumer.
 * call_assignment - the latest.  NULL: it is missing or, if that matters, unsupported: call->why. */
struct asset *call_asset(const struct api_call *, struct str consumer);
const struct assignment *call_assignment(struct api_call *, struct str consumer, bool supported);

/* propose_for - an enum op for the meta log.  The asset's leader answers the call.  0. */
int propose_for(struct api_call *, unsigned op, struct assignment *);

/* For the table in meta.c. */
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
