/*
 * groups - the running Raft groups.  Connects the protocol code (core/) to the log on disk (log/),
 * to natsd-front for network messages, and to natsd-js for GROUP frames
 * (common/message/group_frame.h).  Used only on the hub thread.
 */
#ifndef RAFT_GROUP_GROUPS_H
#define RAFT_GROUP_GROUPS_H

#include "common/hub/hub.h"
#include "natsd-raft/log/store.h"

#define JS_AWAY_MS 5000

struct group {
	TAILQ_ENTRY(group) link, deferred_link;
	struct raft *raft;
	uint64_t id;
	char *account;
	bool observer; /* natsd-js has asked that this server not lead the group */
	bool deferred; /* in the list of groups with reports still to send to natsd-js */
	bool failed;

	uint64_t delivered, unconsumed;
	struct {	    /* progress of the entry or snapshot that goes to natsd-js in pieces */
		uint64_t index;
		bool snapshot;
		size_t sent;
	} pieces;
	struct buf state, items; /* a snapshot and a proposal that arrive in pieces */
	/* The token and term of a linearizable read (GROUP_READ) that a quorum has confirmed, until
	 * the reply is sent to natsd-js.  Term 0: none. */
	uint64_t read_token, read_term;
	struct {
		uint64_t term;
		/* Hashes of the last STATUS sent, without and with the fields that change with each
		 * entry; 0: none since OPEN. */
		uint64_t urgent, all;
	} reported;
	uint64_t led_term; /* the last term that this server has led */
	uint64_t blocked_term; /* the last value of the core's lead.blocked_term that was logged */
};

static inline struct stored_group *
stored_of(const struct group *g)
{
	return (g->raft->owner);
}

/* How far the server is in giving up its leaderships, in lame duck mode or at a shutdown.  No group
 * campaigns then. */
enum leaving {
	LEAVING_NO,
	/* natsd-js is asked to give up the leadership of its streams and consumers, and natsd-raft
	 * waits a limited time for that. */
	LEAVING_THROUGH_JS,
	LEAVING_AT_ONCE,
};

struct groups { /* the caller zeroes it and sets `hub` */
	struct hub *hub;
	struct disk *disk;
	struct raft_host *host;
	struct raft_store *store; /* NULL: JetStream is not clustered */
	char *server_name;
	/* Descriptor of the file in which a test lists the running servers, or -1; the caller sets
	 * it. */
	int vouched;
	TAILQ_HEAD(, group) all, deferred;
	struct id_table by_id;
	/* One bit per account, set once we have subscribed to Raft replies in that account. */
	uint8_t inboxes[ACCOUNTS_MAX / 8 + 1];
	const struct hub_request *request; /* the message being handled, or NULL */
	uint64_t serial; /* the highest frame serial from natsd-js, to drop repeats */
	/* Limit, per group, on the bytes of committed entries sent to natsd-js and not yet
	 * consumed. */
	uint64_t window;
	int64_t js_seen, statuses_at, contacts_at;
	int64_t clock_base;
	/* After this server wins an election, the front is asked to PING its routes, since requests
	 * that arrive after the PONG were sent after the election.  This is the election time
	 * (monotonic ns) for which it was last asked, to avoid asking twice. */
	int64_t pinged;
	uint64_t key_id; /* identifies the encryption key with which the store was opened */
	int64_t disk_seen;    /* when the disk was last seen idle or making progress */
	uint64_t disk_synced; /* host->synced at the previous check for a hung disk */
	int64_t space_at;	/* when the free space was last measured */
	uint64_t js_life;   /* life number of the newest natsd-js that has opened a group */
	/* Deadline for a restarted natsd-js to reopen its groups; 0: none.  This server gives up
	 * leading any group that is not reopened by then. */
	int64_t reopen_end;
	bool announced;	 /* READY was sent */
	bool blocked;	 /* the ring to natsd-js was full */
	bool standing_by; /* the disk fails or natsd-js is down, so this server leads no group */
	enum leaving leaving;
	int64_t leaving_since;
};

static inline struct group *
group_of(const struct raft *raft)
{
	return (((const struct stored_group *)raft->owner)->user);
}

/* Hooks of struct hub_role, whose context is a struct groups.
 * groups_await_successors - at a shutdown: hands all leaderships over.  true: an election still needs this server. */
int groups_open(void *, struct err *);
void groups_command(void *, const struct frame_group *);
enum result groups_raftz(void *, const struct frame_query *, struct json_out *, bool first);
bool groups_await_successors(void *);
void groups_close(void *, struct hub *);

/* groups.c */
void groups_subscribe(struct groups *); /* tells a new front all subscriptions */
void groups_message(struct groups *, const struct hub_request *);
/* Does the work of one turn of the event loop; returns the ms until the next is due. */
int groups_turn(struct groups *);
void groups_read_clock(struct groups *);
void groups_listen(struct groups *, const struct group *, uint32_t account);
void groups_unlisten(struct groups *, const struct group *);
/* Whether the server is leaving and waits for natsd-js to hand over this group's leadership. */
bool groups_awaits_step_down(const struct groups *, const struct group *);
void groups_apply_mode(const struct groups *, struct group *);

/* command.c */
void group_free(struct group *);

/* Tells natsd-js that natsd-raft is ready (GROUP_READY).  Defined in report_frames.c. */
void report_ready(struct groups *);
int report_frame(struct groups *, struct frame_group);
/* Records that this server has become leader; call it before the first message of the term. */
void report_election(struct groups *, struct group *);
void report_other_history(struct groups *, const struct group *, uint64_t leader, const struct wire_credentials *);
void report_group(struct groups *, struct group *, bool status_due);
void report_forget(struct groups *, struct group *);
/* Sends the periodic and deferred reports to natsd-js; returns when to call it again, in ms. */
int64_t report_turn(struct groups *);

#endif
