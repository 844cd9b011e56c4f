/*
 * api - the requests under $JS.API: one table of subjects in api.c, and a handler for each.
 *
 * A handler adds its members to call->j and returns 0, or fills call->why and returns -1.  api.c
 * does the checks, the counting and the audit event that all requests have.
 */
#ifndef NATSD_JS_ADMIN_API_H
#define NATSD_JS_ADMIN_API_H

#include "common/json/json_when.h"
#include "natsd-js/stream/js_stream.h"

struct api_call {
	struct jetstream *js;
	struct js_account *account;
	struct request *rq;
	struct str stream, consumer; /* the names in the subject */
	struct json_out *j;	     /* inside the reply's object, behind its type */
	struct api_failure why;
	char headers[64]; /* of the reply; empty: none */
	bool not_run;	  /* it was refused unseen, so a repetition may run */
	bool restores;	  /* its configuration is that of a stream that has existed */
	bool silent;	  /* no reply, or not yet */
};

extern const struct endpoint_ops api_endpoint;

/* api_reply_later - replies to a request whose handler was silent, with what `write` adds. */
void api_reply_later(struct request *, int (*write)(struct api_call *, void *), void *arg);

/* api_refuse - with an error that has no text to fill in.  -1. */
int api_refuse(struct api_call *, enum api_error);

/* api_stream - the stream in the subject.  NULL: it is missing or offline, see call->why. */
struct js_stream *api_stream(struct api_call *);

/*
 * api_read - the JSON body; unknown members are refused if the server is strict.
 * api_read_optional - the same, but a body that is no object or array counts as absent.
 * 0; -1: call->why.
 */
int api_read(struct api_call *, const struct json_record *, void *to, struct arena *);
int api_read_optional(struct api_call *, const struct json_record *, void *to, struct arena *);
bool api_is_empty(struct str body); /* an object without members is, too */

/* api_write_page - "total", "offset" and "limit"; returns the offset, clamped to the total. */
uint64_t api_write_page(struct json_out *, uint64_t total, int64_t offset, unsigned limit);

/* api_cut_page - the same, and returns that part of the list, which is borrowed. */
struct name_list api_cut_page(struct json_out *, const struct name_list *, int64_t offset, unsigned limit);
void write_when(struct json_out *, const struct json_when *); /* the zero time if absent */

/* api_stream_check - everything that a configuration must pass to create a stream that does not
 * exist, limits and overlap included.  0; -1: call->why. */
int api_stream_check(struct api_call *, struct stream_config *);

/* ---- the parts of the handlers that the meta leader shares; 0, or -1 with call->why ---- */

struct consumer_config;
struct js_consumer;

int api_check_call(struct api_call *); /* its API level and its account */
int api_stream_check_config(struct api_call *, struct stream_config *);
struct stream_config *api_stream_restore_config(struct api_call *); /* NULL: call->why */

/* api_consumer_adapt - before its name is looked up.  api_consumer_check - after; old may be NULL. */
int api_consumer_adapt(struct api_call *, struct consumer_config *, const struct stream_config *,
    int64_t stream_created);
int api_consumer_check(struct api_call *, struct consumer_config *, const struct stream_config *,
    const struct consumer_config *old);
int api_consumer_check_name(struct api_call *, struct str);
int64_t api_consumer_limit(const struct js_account *, const struct stream_config *); /* <= 0: none */

/* api_consumer_created - the reply of its leader.
 * api_consumer_paused - the reply, and the new configuration; NULL: call->why. */
int api_consumer_created(struct api_call *, struct js_consumer *);
struct consumer_config *api_consumer_paused(struct api_call *, const struct consumer_config *);

/* ---- the handlers ---- */

int api_account_info(struct api_call *);
int api_account_purge(struct api_call *);
int api_stream_create(struct api_call *);
int api_stream_update(struct api_call *);
int api_stream_info(struct api_call *);
int api_stream_names(struct api_call *);
int api_stream_list(struct api_call *);
int api_stream_delete(struct api_call *);
int api_stream_purge(struct api_call *);
int api_stream_snapshot(struct api_call *);
int api_stream_restore(struct api_call *);
int api_message_get(struct api_call *);
int api_message_delete(struct api_call *);
int api_consumer_create(struct api_call *);
int api_consumer_info(struct api_call *);
int api_consumer_names(struct api_call *);
int api_consumer_list(struct api_call *);
int api_consumer_delete(struct api_call *);
int api_consumer_pause(struct api_call *);
int api_consumer_reset(struct api_call *);
int api_consumer_unpin(struct api_call *);

#endif
