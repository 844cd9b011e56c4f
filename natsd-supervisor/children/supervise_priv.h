/* supervise_priv - shared by supervise*.c and handover.c, nobody else. */
#ifndef SUPERVISOR_SUPERVISE_PRIV_H
#define SUPERVISOR_SUPERVISE_PRIV_H

#include <event2/event.h>
#include <limits.h>

#include "common/message/key_op.h"
#include "natsd-supervisor/children/child.h"
#include "natsd-supervisor/children/dialler.h"
#include "natsd-supervisor/children/parcel.h"
#include "natsd-supervisor/children/rings.h"
#include "natsd-supervisor/chore/chore.h"
#include "natsd-supervisor/children/supervise.h"

enum {
	SUPERVISE_FRONT,
	SUPERVISE_JS,
	SUPERVISE_RAFT,
	SUPERVISE_KEEPER,
	SUPERVISE_LOOKUP,
	SUPERVISE_CHILDREN
};

struct supervised {
	struct child child;
	struct supervise *owner;
	struct event *readable, *writable;
	struct event *uncrowded; /* a timer; see ctl_is_crowded() */
	struct program program;
	struct program spare; /* in a restart: the new executable until it runs, then the previous one */
	struct file_id installed; /* at the start, or at the last restart */
	bool wanted;	   /* runs in this natsd at all */
	bool was_up;	   /* in any of its lives */
	bool crashed;	   /* since it was last up */
	bool awaits_disk;  /* a full or failing disk keeps it from starting; the others serve meanwhile */
	bool disk_reported; /* that is in the log */
	bool offered;	   /* this process has the options of the reload under way */
	bool awaited;	   /* the present step of the reload waits for it */
	unsigned owed_counts; /* RETIRE messages that this process has not answered */
	unsigned probe;	   /* act that is being tried */
	unsigned starved_lives; /* in a row: short, and killed beside large memory streams */
};

/* The keeper and natsd-lookup have sockets to the front instead. */
static inline bool
has_rings(const struct supervised *sd)
{
	return (sd->child.role != ROLE_KEEPER && sd->child.role != ROLE_LOOKUP);
}

enum reload_step { RELOAD_IDLE, RELOAD_FILES, RELOAD_OFFER, RELOAD_STOP, RELOAD_ENABLE, RELOAD_HUBS,
	RELOAD_RAFT_STOP, RELOAD_RAFT_START, RELOAD_FRONT, RELOAD_PLAN };
enum restart_step { RESTART_IDLE, RESTART_OPEN, RESTART_TRIAL, RESTART_WAIT, RESTART_COUNT, RESTART_RESERVE,
	RESTART_STOP, RESTART_START, RESTART_FALLBACK };
enum restart_kind { RESTART_OF_HUB, RESTART_OF_FRONT, RESTART_OF_ALL };

/* The front's turn, which comes after those of the other programs. */
struct front_change {
	bool is_due;
	struct err unusable; /* why its executable did not open */
	bool is_reset;	     /* nothing is handed over */
	uint32_t image_version; /* of the new executable */
	enum { FRONT_UNASKED, FRONT_UNCOUNTED, FRONT_STAYS, FRONT_CLOSING, FRONT_CLOSED, FRONT_HANDING, FRONT_ADOPTED } fate;
	struct ctl_retiring counts; /* without its text, which is in `reasons` */
	char reasons[ERR_TEXT_MAX];
	struct err obstacle; /* why no client can be kept, though an image could hold some; empty: there is none */
	uint32_t closed;     /* by a front that has packed */
	struct ctl_adopted adopted;
	uint32_t lost_links; /* among those */
};

/* The memory for an image is taken before the commit, so that an upgrade can decline for lack of it. */
struct reservation {
	struct chore chore;
	uint64_t bytes, resident_bytes; /* of the image; of all programs */
	int memory;			/* -1: see why */
	struct err why;
};

struct restart {
	enum restart_step step;
	enum restart_kind kind;
	struct front_change front;
	struct file_id running[SUPERVISE_CHILDREN]; /* at the begin, for the chore */
	unsigned replaced; /* set of roles */
	struct chore opening; /* fills `installation`, each `installed` and `spare`, or `why` */
	unsigned untried, unchanged; /* sets of roles that still wait for these steps */
	struct supervised *target;
	struct child trial;
	struct event *trial_readable;
	bool trial_passed;
	struct err why; /* of the failure */
	void (*done)(void *ctx, const char *why);
	void *ctx;
};

struct ocsp_dirs {
	struct cache_dir {
		int fd;
		char path[PATH_MAX]; /* "": not needed */
	} peers, staples;
	bool kept; /* the keeper has OCSP responses at all */
};

/* What outlives the keeper and the front; a descriptor is -1 if the options do not need it. */
struct keeper_parts {
	int jwt_dir;
	int updates;			   /* pushed JWTs, if there is no directory for them */
	int channels[KEY_CHANNELS_MAX][2]; /* the front's end, the keeper's end */
	unsigned nchannels;
	struct ocsp_dirs ocsp;
};

/* What outlives natsd-lookup; a descriptor is -1 until options need it. */
struct lookup_parts {
	int roots;	    /* the system's authorities, in sealed memory */
	int key_channel[2]; /* its end, the keeper's end */
	bool serves_hosts;  /* the front has been given its socket for host names */
};

/* What a reload needs from the disk. */
struct reload_files {
	struct chore chore;
	bool await_front; /* they are open, and the front is being replaced */
	unsigned missing; /* roles that it needs, and whose executable is not open */
	struct program programs[SUPERVISE_CHILDREN];
	int roots;
	struct ocsp_dirs ocsp;
	struct err why; /* its text is empty unless the chore has failed */
};

/* Another attempt to open the store's directories. */
struct store_opening {
	struct chore chore;
	struct storage storage;
	struct err why; /* likewise */
};

struct disk_space {
	struct chore chore;
	int dir;
	uint64_t measured[2], known[2]; /* all bytes and the free ones; the first is the chore's */
	uint64_t token;			/* of the front's question that waits for it; 0: none */
	uint32_t life;			/* of that front */
};

/* Which executables are installed, for monitoring.  An upgrade looks for itself. */
struct installed_survey {
	struct chore chore;
	char installation[PATH_MAX];
	struct file_id found[SUPERVISE_CHILDREN], known[SUPERVISE_CHILDREN]; /* the first are the chore's */
	struct mono next_at;
};

/* The credentials files that the front has asked for. */
struct creds_asks {
	struct chore chore;
	struct buf waiting; /* each: a length u32, the name */
	uint32_t life;	    /* of the front that waits for those */
	uint32_t file_life; /* and for this one: */
	char file[CTL_TEXT_MAX + 1];
	size_t file_len;
	bool configured;
	int fd;
	struct err why;
};

struct supervise {
	struct supervise_setup setup;
	struct options options; /* committed */
	struct supervised children[SUPERVISE_CHILDREN];
	struct rings *rings;
	int accounts;
	struct program own; /* the executable that we run */
	char started_as[PATH_MAX];
	char installation[PATH_MAX]; /* to which supervisor that path led at the last restart */
	struct keeper_parts keeper;
	struct lookup_parts lookup;
	struct dialler dialler;
	struct event *tick, *wake, *deadline, *restart_deadline;
	uint64_t pings, highest_cid;
	uint64_t usage_cpu_ns;	/* at the front's last question */
	struct mono usage_asked;
	bool ready, stopping, lame;
	bool is_lame_due; /* when the restart under way has ended */
	bool awaits_mqtt; /* the shutdown waits for MQTT_STOPPED */
	unsigned overdue_hubs; /* deadlines of the shutdown that natsd-js or natsd-raft has missed */
	uint64_t usage_permille;
	uint64_t stop_ping; /* the front is stopped when it has answered this one; 0: not sent */

	struct restart restart;
	struct reservation reservation;
	struct parcel parcel;
	uint32_t ring_life; /* rises when the front's rings are made anew; natsd-js and natsd-raft take it for the front's life */
	struct store_opening store;
	struct disk_space space;
	struct installed_survey survey;
	struct creds_asks creds;

	enum reload_step reload;
	struct impact *impact;	  /* not NULL: it is a plan */
	unsigned reload_restarts; /* the roles that it restarts */
	struct err reload_setback;
	struct options next;
	struct reload_files files;
	char refused[CTL_TEXT_MAX];
	void (*reload_done)(void *ctx, const char *why);
	void *reload_ctx;
};

/* handover.c: everything from HELLO to GO, to a child just spawned. */
int handover(struct supervise *, struct supervised *, struct err *);
/* handover_config - the options that role may know, as a sealed memory object, in a CONFIG. */
int handover_config(struct child *, const struct options *, struct err *);
/* handover_hello - only HELLO and CONFIG, which a program of another version refuses. */
int handover_hello(struct supervise *, struct child *, struct err *);
/* handover_rings - the rings between `to` and `peer`, made anew since. */
void handover_rings(struct supervise *, struct supervised *to, enum role peer);
/* handover_peer - how `about` is doing, told to `to`. */
void handover_peer(struct supervised *to, const struct supervised *about);
/* handover_store - a descriptor, unless it is -1 or the child has no process. */
void handover_store(struct supervised *to, enum ctl_store, int fd);
/* handover_link - a new stream socket between the front and `other`, if both run.  0; -1. */
int handover_link(struct supervise *, struct supervised *other, enum ctl_store, struct err *);

/* supervise_lookup.c */
bool lookup_may_run(const struct options *);
/* lookup_read_roots - reads the system's authorities if the options need them, else sets -1.  0; -1. */
int lookup_read_roots(const struct options *, int *roots, struct err *);
/* lookup_prepare - for the first options, or offered ones; takes the roots over.  0; -1. */
int lookup_prepare(struct supervise *, const struct options *, int roots, struct err *);
void lookup_asked(struct supervise *); /* by the front */
int lookup_handover(struct supervise *, struct supervised *, struct err *); /* GO included */
int lookup_connect(struct supervise *, struct err *); /* after GO to the front or natsd-lookup */
void lookup_parts_free(struct lookup_parts *);

/* supervise_keeper.c */
bool keeper_wanted(const struct options *);
int keeper_parts_make(struct supervise *, struct err *);
void keeper_parts_free(struct keeper_parts *);
void keeper_hang_up(const struct keeper_parts *); /* no keeper will answer the front's calls any more */
/* keeper_handover - the end of the handover to the keeper or the front, GO included. */
int keeper_handover(struct supervise *, struct supervised *, struct err *);
/* keeper_open_ocsp - the directories for these options; those that stay are shared with the parts.
 * keeper_drop_ocsp - closes those that are not shared with `kept`. */
void keeper_open_ocsp(const struct keeper_parts *, const struct options *, struct ocsp_dirs *);
void keeper_drop_ocsp(struct ocsp_dirs *, const struct ocsp_dirs *kept);
int keeper_prepare(struct supervise *, const struct options *next, struct err *); /* of a reload */
void keeper_follow(struct supervise *); /* the reload is decided */

/* supervise_reload.c */
void reload_answered(struct supervise *, struct supervised *, uint32_t generation, struct str why);
void reload_impact(struct supervise *, const struct ctl_impact *);
void reload_used(struct supervise *, struct supervised *, uint32_t generation);
void reload_spawned(struct supervise *, struct supervised *);
void reload_ready(struct supervise *, struct supervised *);
void reload_lost(struct supervise *, struct supervised *); /* it exited or could not be started */
void reload_resume(struct supervise *); /* a restart has ended */

/* supervise_restart.c */
void restart_trial_exited(struct supervise *, int status);
void restart_ready(struct supervise *, const struct supervised *);
void restart_lost(struct supervise *, const struct supervised *);
void restart_resume(struct supervise *); /* a reload has ended */
void restart_free(struct supervise *);
void restart_finish(struct supervise *, const char *why); /* "": success */
int restart_check_running(const struct supervise *, const struct supervised *, struct err *); /* 0; -1: it must not be replaced */

/* supervise_front.c: the front's own steps in a restart.  Messages return 0; -1: the front broke the rules. */
void front_change_begin(struct supervise *); /* it runs, and has passed its trial */
void front_change_lost(struct supervise *);  /* the old front or a successor has ended */
void front_change_end(struct supervise *);
int front_counted(struct supervise *, const struct ctl_retiring *);
int front_packed(struct supervise *, const struct ctl_packed *);
int front_adopted(struct supervise *, const struct ctl_adopted *);
void front_stopped(struct supervise *, const struct supervised *); /* it has said STOPPED */
void front_inherits(struct supervise *); /* a successor has had the parcel's PARCEL and its GO */
void front_progresses(struct supervise *, const struct supervised *); /* it has said so unasked */
void restart_overdue(evutil_socket_t, short, void *supervise);
bool restart_holds_front(const struct supervise *); /* a reload has to wait */

/* supervise_stop.c */
void stop_ask(struct supervised *, bool restart); /* sends STOP */
void stop_hubs(struct supervise *);
void stop_next(struct supervise *); /* during a shutdown: after an exit or the front's PONG */
/* stop_tell_end - that program has ended and gets no successor, so nobody is to wait for it. */
void stop_tell_end(struct supervise *, const struct supervised *);
void stop_overdue(evutil_socket_t, short, void *supervise);

/* supervise_asks.c: questions of the front that need the disk. */
void usage_asked(struct supervise *, uint64_t token);
void usage_answer(struct supervise *); /* the waiting question, if any, with what is known */
void usage_note_installed(struct supervise *); /* a restart has just looked at the executables */
uint64_t usage_resident_bytes(const struct supervise *); /* of all programs and the memory streams */
void creds_asked(struct supervise *, struct str file);

/* supervise_said.c: one message.  0; -1: the child broke the rules. */
int supervise_said(struct supervise *, struct supervised *, struct ctl_msg *);

/* supervise.c */
void supervise_flush(struct supervised *); /* arms the write event when something is kept */
void supervise_tell_front(struct supervise *, const struct supervised *about);
void supervise_check_ready(struct supervise *); /* tells the setup once, when all are up */
void supervise_tell_hubs(struct supervise *);
void supervise_ping(struct supervise *, struct supervised *);
/* supervise_spawn - child_spawn with the sockets that lead to our log. */
int supervise_spawn(struct supervise *, struct child *, const struct program *, struct err *);
/* supervise_start_soon - starts a child that has no process, without back-off, in the next turn. */
void supervise_start_soon(struct supervise *, struct supervised *);

#endif
