/*
 * client - a connection that sends requests and collects their replies.
 *
 * It connects to a random server, and to another one when that is gone.  What it sends keeps its
 * order.  It repeats nothing by itself.
 */
#ifndef SIM_CLUSTER_CLIENT_H
#define SIM_CLUSTER_CLIENT_H

#include <sys/queue.h>

#include <jansson.h>

#include "tests/sim/cluster/world/server.h"

#define STATUS_NO_RESPONDERS 503u

struct reply {
	struct reply *next;
	const struct request *request;
	int64_t arrived_at;
	const struct packet *packet; /* its texts are terminated */
	unsigned status;	     /* of its headers; 0: none */
	json_t *json;		     /* NULL: the payload is no JSON object */
	unsigned error;		     /* the API's err_code, or else the status; 0: none */
};

struct request {
	STAILQ_ENTRY(request) unsent;
	struct client *client;
	unsigned number;
	const char *topic;
	struct packet *packet; /* until it has left */
	int64_t sent_at;
	const struct server *via; /* NULL: it has not left */
	bool is_for_all;	  /* it belongs to the part of the API that goes to every server */
	struct reply *first, *last, *read;
	unsigned replies;
	int64_t waited_ns; /* for its first reply, or in vain for a later one; NEVER: one is due and has not come */
	/* Called for each reply, also for one that nobody waits for any more.  May be NULL. */
	void (*on_reply)(struct request *, const struct reply *);
	void *arg;
};

struct client {
	const char *name;
	uint32_t account;
	struct dice dice;
	struct server *server; /* NULL: not connected */
	unsigned front_life;
	struct subscription *inbox;
	struct request *deliveries; /* see client_listen */
	struct subscription listening, *listens;
	bool stays;	  /* on its server, also if other clients avoid that */
	bool stays_local; /* its direct gets take no route */
	void (*after_wait)(const struct request *, bool has_timed_out); /* may be NULL */
	struct fiber *waiting;
	STAILQ_HEAD(, request) unsent;
};

struct client *client_new(const char *name, uint32_t account);

/* client_connect - to just that server, which is up. */
void client_connect(struct client *, struct server *);

/* clients_avoid - clients leave the servers with these bits, as for a failing health check. */
void clients_avoid(unsigned servers);

/* client_send - headers: "Key: value\r\n" for each, or empty.  topic: for the trace. */
struct request *client_send(struct client *, const char *topic, const char *subject,
    const char *headers, struct str payload);

/* client_tell - a message without a reply subject. */
void client_tell(struct client *, const char *topic, const char *subject, const char *payload);

/* request_extend_inbox - appends tokens to the reply subject of a request that has just been made. */
void request_extend_inbox(struct request *, const char *tokens);

/*
 * client_listen - subscribes to one subject beside the inbox, in a queue group unless that is empty.
 * client_receive - waits so long for the next message there.  NULL: none came.
 */
void client_listen(struct client *, const char *topic, const char *subject, const char *queue);
const struct reply *client_receive(struct client *, int64_t patience_ns);

/* client_disconnect - ends its subscriptions, until it is used again. */
void client_disconnect(struct client *);

/* request_next - waits for its next reply, until so long after it was sent.  NULL: none came. */
const struct reply *request_next(struct request *, int64_t patience_ns);

/* client_late_request - one that has not had its reply so long after it was sent; NULL.  It waits for that. */
const struct request *client_late_request(const struct client *, int64_t patience_ns);

/* reply_header - the last of that key, since a server appends its own; "": none. */
const char *reply_header(const struct reply *, const char *key);

/* reply_member - by a path such as "state.last_seq".  NULL, 0 and "" stand for none. */
json_t *member_at(json_t *, const char *path);
json_t *reply_member(const struct reply *, const char *path);
uint64_t reply_number(const struct reply *, const char *path);
const char *reply_text(const struct reply *, const char *path);

#endif
