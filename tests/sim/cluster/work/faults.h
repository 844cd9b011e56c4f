/*
 * faults - what happens to the cluster while clients use it: faults, and an operator's requests.
 *
 * A run has up to FAULTS_MAX at random times, which may overlap on any servers.  Those that destroy
 * data all strike the same server of a cluster, so that a majority keeps everything.
 */
#ifndef SIM_CLUSTER_FAULTS_H
#define SIM_CLUSTER_FAULTS_H

#include "tests/sim/cluster/world/server.h"

enum fault_trait {
	NEEDS_CLUSTER = 1,
	CAN_LAST = 2,	   /* a majority has to serve while it stays */
	LOSES_MEMORY = 4,  /* memory streams need not survive it */
	DESTROYS_COPY = 8, /* nor need streams with one replica */
	CUTS_POWER = 16,
	INVISIBLE = 32, /* every request gets its reply all the same */
	LOSES_NO_REPLY = 64, /* but it may cause errors */
	DAMAGES_LOG = 128,
	LOSES_UNSYNCED = 256, /* it cuts the power in a way that loses no acknowledged message even with sync_interval */
	STRIKES_ALL = 512,    /* servers at once */
	IS_ORDERLY = 1024,    /* the server stops when it is asked to */
	SETS_CLOCK = 2048,
	DELAYS_ROUTES = 4096,
	FILLS_DISK = 8192,
	LOOKS_LIKE_DAMAGE = 16384, /* a replica fetches again what it cannot read */
	LEAVES_ONLY_ROOM = 32768,  /* that max_bytes has reserved, so streams can outgrow the disk */
};

/* fault_name - of each kind; NULL behind the last. */
const char *fault_name(unsigned kind);

/* faults_include - whether the plan has a kind with that trait. */
bool faults_include(enum fault_trait);

/* faults_with - the set of the kinds with that trait. */
uint64_t faults_with(enum fault_trait);

/* faults_begin - schedules those of the run, between now and the end. */
void faults_begin(int64_t end);

/* faults_begin_lasting - one that stays, on the returned server, which clients avoid.  NULL: the plan has none. */
const struct server *faults_begin_lasting(void);

/* faults_begin_second - likewise on another server, beside the first.  faults_end_second - waits until it is over. */
const struct server *faults_begin_second(bool *is_orderly);
void faults_end_second(void);

/* faults_restart_all - restarts or kills each natsd-js, so that it has only what it has stored. */
void faults_restart_all(void);

/* faults_await_end - ends a lasting one, and waits until all are over. */
void faults_await_end(void);

#endif
