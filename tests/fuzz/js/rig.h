/*
 * rig - the JetStream of one server in this process, on one thread, with disks in memory and a virtual clock.
 *
 * The rig defines the functions of common/hub and common/base/mono in their place, and routes messages like a front:
 * mirrors, sources and republishing work.  Subjects under _INBOX have a client, which keeps the latest reply subjects.
 */
#ifndef TESTS_FUZZ_JS_RIG_H
#define TESTS_FUZZ_JS_RIG_H

#include "natsd-js/serve/account.h"

struct rig_setup {
	bool tiny;	/* blocks, caches and slices are so small that a few messages exceed them */
	bool encrypted;
	int64_t max_store;	   /* of the server, for each storage */
	int64_t account_max_store; /* likewise; ACCESS_NO_LIMIT */
};

enum rig_restart {
	RIG_RESTART_JS, /* memory streams stay, and unfinished requests come again */
	RIG_STOP,
	RIG_KILL, /* nothing more is written */
};

void rig_begin(const struct rig_setup *);
void rig_restart(enum rig_restart);
void rig_end(void);

struct rig_message {
	struct str subject, reply, headers, payload;
};

/* rig_send - a client's message, for the next turn.  Copied. */
void rig_send(const struct rig_message *);

/* rig_turn - one turn; returns the milliseconds until the next is due.
 * rig_settle - turns until all requests are finished and no stream is busy.  Aborts if that takes a virtual minute.
 * rig_wait - lets that much time pass. */
int rig_turn(void);
void rig_settle(void);
void rig_wait(int64_t ns);

/* rig_reply_subject - of a recent message to the client, 0 for the newest; empty: there is none. */
struct str rig_reply_subject(unsigned age);

struct js_account *rig_account(void); /* until the next restart */

#endif
