/*
 * script - a fixed dialogue of one client with a stream of its own, beside the faults of the run.
 *
 * Scripts cover the settings and requests that the model does not know.  Since nobody else uses the
 * stream, each reply is known.  A script ends early when a fault leaves the outcome of a step open.
 *
 * In all texts ' stands for ", @ for the name of the stream and ~ for the prefix of its subjects.
 * Of the last delivery, ^ stands for the reply subject and % for the Nats-Pin-Id.
 */
#ifndef SIM_CLUSTER_SCRIPT_H
#define SIM_CLUSTER_SCRIPT_H

#include <stdbool.h>

#define SCRIPT_MANY 150u

enum step_kind {
	STEP_END,
	STEP_CHANGE, /* sent once; a fault excuses an error, but no wrong success */
	STEP_READ,   /* linearizable; repeated until it is answered */
	STEP_SOON,   /* repeated until it gets the stated reply */
	STEP_OWN,    /* the same for a message of the server, which gives that up if a fault makes it refuse messages */
	STEP_CALM,   /* sent once; a fault excuses any reply, since it may lose or repeat deliveries */
	STEP_HEAR,   /* the same for the next message on "heard.@" */
	STEP_BURST,  /* the same for a request that is sent SCRIPT_MANY times; the last reply counts */
	STEP_BATCH,  /* the same for the last of SCRIPT_MANY replies */
	STEP_CLUSTER, /* a single server ends the script here */
	STEP_CONFIG, /* a change: creates or updates the stream, with the settings in the body */
};

struct step {
	enum step_kind kind;
	unsigned error; /* the err_code or status of the reply */
	const char *subject, *headers, *body;
	const char *shows; /* words that its subject, headers or payload contain; "!word": do not contain */
};

struct script {
	const char *name;
	const struct step *steps;
	bool is_durable; /* between any two steps, all that it depends on is stored */
};

extern const struct script scripts[];
extern const unsigned script_count;

#endif
