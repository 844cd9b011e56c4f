/*
 * peer - one of the roles natsd-js and natsd-raft as one worker sees it: a ring there, a ring back.
 *
 * A role is an internal client: its SUB frames stand in the tries, what matches one goes to it as a
 * MSG through the ring of the publisher's worker, and its PUB frames are routed like anybody's.
 * Its word is checked against frame_list.h and peer_rules.h; at the first violation the ring is
 * used no more and the supervisor is asked to replace the role.
 */
#ifndef FRONT_PEER_H
#define FRONT_PEER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/message/ctl.h"
#include "common/message/frame_io.h"
#include "common/base/role.h"
#include "natsd-front/role/answered.h"
#include "natsd-front/base/msg.h"
#include "natsd-front/base/seldom.h"
#include "natsd-front/role/dry_run.h"
#include "natsd-front/worker/worker.h"

struct delivery;
struct sub;

#define PEER_RESERVE_SHARES 61u

struct peer {
	unsigned index; /* PEER_JS or PEER_RAFT */
	enum role role;
	struct ring_out *to;
	struct ring *from;
	int bell_fd[2];
	struct frame_join join;
	struct buf taken; /* the record in work, copied out of the ring */
	struct answered answered;
	struct dry_runs dry_runs;
	uint64_t serials[FRAME_LANES]; /* the highest serial number of a PUB, by lane */
	struct buf scratch;  /* for a part of the MSG in work */
	uint64_t hello_life; /* of whoever writes the ring back now */
	uint64_t input_end;  /* peers_drain() reads the ring back up to here */
	uint64_t sent_at;    /* position of the last request; UINT64_MAX: it is still listed */
	uint64_t barrier;    /* the position that peer_caught_up waits for; 0: none */
	uint64_t pause_at;   /* position of the notice of a pause; UINT64_MAX: it is listed */
	struct seldom oversize_logged;
	uint32_t reserve_used[PEER_RESERVE_SHARES]; /* bytes listed beyond the limit, by account id */
	uint32_t life, state; /* as the supervisor says: enum ctl_peer_state */
	bool ready;	     /* up, and its ring has room */
	bool faulty;	     /* broke a rule: waits for fresh rings */
};

/* peer_new - takes rings and bells over, and writes nothing yet.  NULL: no memory. */
struct peer *peer_new(unsigned index, const struct local_peer_rings *);
void peer_free(struct peer *);

enum role peer_role(unsigned index);
/* peer_index - PEER_JS or PEER_RAFT; -1 for another role. */
int peer_index(uint32_t role);

static inline bool
peer_ready(const struct worker *w, unsigned index)
{
	return (w->peers[index] != NULL && w->peers[index]->ready);
}

/* peer_has_ended - it is configured, but no process of it runs or starts. */
static inline bool
peer_has_ended(const struct worker *w, unsigned index)
{
	return (w->peers[index] != NULL && ctl_peer_has_ended(w->peers[index]->state));
}

/* peer_js_has_ended_everywhere - and no link could lead to another JetStream. */
static inline bool
peer_js_has_ended_everywhere(const struct worker *w)
{
	return (peer_has_ended(w, PEER_JS) && w->shared->links == NULL);
}

static inline bool
peers_are_up(const struct worker *w)
{
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && w->peers[i]->state != CTL_PEER_UP)
			return (false);
	return (true);
}

/*
 * The struct sub_ops of SUB_ROLE: a MSG frame.  Clients wait while the ring is nearly full, and with an
 * API request also while the role is away.  Other servers never wait: their messages are listed behind
 * the ring.  A message that finds no room is counted, and refused if it has a reply subject.
 */
bool peer_take_msg(struct delivery *, struct sub *);
bool peer_must_wait(struct worker *, const struct sub *, struct str subject);

/* peers_note_input - notes how far the roles have written: the counterpart of reading a socket.
 * peers_drain - handles the frames up to there.  True when there were some. */
void peers_note_input(struct worker *);
bool peers_drain(struct worker *);

/* peers_check - after worker_publish(): looks whether they are ready. */
void peers_check(struct worker *);

/* peers_look - recomputes worker->roles_unready. */
void peers_look(struct worker *);

/* peer_caught_up - call it until it is true: then all that the role had written at the first call
 * is handled.  NULL is fine. */
bool peer_caught_up(struct peer *);

void peer_state(struct worker *, const struct local_peer_state *);
void peer_fresh_rings(struct worker *, const struct local_peer_rings *);

/* peer_send_heard - to natsd-js, if it is there: each of its lives asks anew. */
void peer_send_heard(struct worker *, const struct frame_heard *);

/* peer_tell_denial - tells natsd-js, if it has room, that permissions dropped the delivery with this reply subject. */
void peer_tell_denial(struct worker *, const struct account *, struct str reply);

/* peer_ask_status - STATUS_ASK; the answer reaches snapshot_status().  False: it cannot be
 * asked. */
bool peer_ask_status(struct worker *, unsigned index, const struct frame_status_ask *);

/* peer_account_changed - tells natsd-js to read its limits from the account table. */
void peer_account_changed(struct worker *, uint32_t account);

/* peer_leaf_news - FRAME_ACCOUNT_CUT_OFF or a later one to natsd-js, again after its restarts. */
void peer_leaf_news(struct worker *, struct account *, uint32_t what);

#endif
