/*
 * api_call - one request under $JS.API, as its handler sees it.
 *
 * A handler adds its members to call->j and returns 0, or fills call->why and returns -1.  admin/api.c
 * does the checks, the counting and the audit event that all requests have.
 */
#ifndef NATSD_JS_SERVE_API_CALL_H
#define NATSD_JS_SERVE_API_CALL_H

#include "common/json/json_record.h"
#include "common/json/json_when.h"
#include "natsd-js/serve/account.h"

struct group;

struct api_call {
	struct jetstream *js;
	struct js_account *account;
	struct request *rq;
	const struct directory *directory; /* admin/asset_directory.h */
	struct group *authority;	   /* whose leader handles it; NULL: there is no cluster */
	struct str stream, consumer;	   /* the names in the subject */
	struct json_out *j;		   /* inside the reply's object, behind its type */
	struct api_failure why;
	char headers[64]; /* of the reply; empty: none */
	bool not_run;	  /* it was refused unseen, so a repetition may run */
	bool restores;	  /* its configuration is that of a stream that has existed */
	bool silent;	  /* no reply, or not yet */
};

typedef int api_writer(struct api_call *, void *arg);

/* The API, for the layers below its table of requests. */
struct api_service {
	struct endpoint_ops endpoint;
	/* reply_later - to a request whose handler was silent, with what `write` adds.  If that is NULL, the
	 * request is handled as on a single server. */
	void (*reply_later)(struct request *, api_writer *write, void *arg);
};

struct requester { /* of an API call that another server, or a later turn, answers */
	struct str client; /* JSON */
	struct str subject, reply, body;
};

struct requester requester_of(const struct request *);

/* answer_requester - reply_later, for a request that came through the system account.  false: it deferred. */
bool answer_requester(struct js_account *, struct lane *, const struct requester *, api_writer *, void *arg);

/* api_refuse - with an error that has no text to fill in.  -1. */
int api_refuse(struct api_call *, enum api_error);

/* api_succeed - the member "success".  0.  The argument is not used. */
int api_succeed(struct api_call *, void *);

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

void write_when(struct json_out *, const struct json_when *); /* the zero time if absent */

#endif
