/*
 * child - one of the other programs: its process, its control channel, its lives.
 *
 *	WAITING --spawn--> STARTING --READY--> UP --STOP--> STOPPING --exit--> GONE
 *	   ^			|	       |
 *	   `--- exit, killed, silent ----------'
 *
 * child.c knows processes and states; what is handed over and what a death means for the others is
 * supervise.c.
 */
#ifndef SUPERVISOR_CHILD_H
#define SUPERVISOR_CHILD_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/message/ctl.h"
#include "common/base/err.h"
#include "common/base/mono.h"
#include "natsd-supervisor/children/program.h"
#include "natsd-supervisor/log/logserver.h"

enum child_state { CHILD_WAITING, CHILD_STARTING, CHILD_UP, CHILD_STOPPING, CHILD_GONE };

#define CHILD_WHY_MAX (128 + LAST_WORDS_MAX)

struct child {
	enum role role;
	enum child_state state;
	pid_t pid;	     /* 0 when there is no process */
	uint32_t life;	     /* of the process, from 1 */
	uint32_t restarts;   /* deaths that were not asked for */
	uint32_t useless;    /* lives in a row that did nothing useful */
	uint64_t useful;     /* what this life has done, as far as we know; 0: nothing yet */
	struct ctl *ctl;     /* NULL when there is no process */
	struct mono started;
	unsigned silent; /* ticks of ours without an answer: time in which we did not run counts for nothing */
	struct mono wait_until;	    /* WAITING: not before */
	unsigned blocked; /* the last of those, in a row, in which none of its threads could run */
	bool after_fault; /* a fault signal or the watchdog ended its last process */
	uint64_t silent_cpu_ns; /* what it had used when it was first late to answer */
	uint64_t ping, pong; /* numbers of the last ones; equal: all is answered */
	bool replaced_rings; /* its rings are to be made anew before the next life */
	char killed_for[CHILD_WHY_MAX]; /* why we are killing this life; "" */
	char why[CHILD_WHY_MAX];	/* of the last death */
	struct last_words words;	/* of this life */
};

/* The policy is data (STYLE.md 31). */
struct child_policy {
	int64_t first_ms, step_ms, longest_ms; /* backoff: first, then step more each useless life */
	int64_t useful_after_ms;		/* a life that lasted this long was useful */
	int64_t silent_ms;			/* no PONG for this long: kill it */
	int64_t enough_ms;			/* of a processor's time to answer in */
	int64_t ping_ms;
};
extern const struct child_policy child_policy;

/*
 * child_spawn - fork and exec of the role's program, with the control socket, the log socket, a
 * socket for what it says to stderr (-1: ours), and nothing else; the last two are taken over.
 * wrapper: test builds, words before the program's path; NULL.  The child dies with us; why it could
 * not be executed stands in the log.  0; -1: state is unchanged.
 */
int child_spawn(struct child *, const struct program *, int log_fd, int err_fd, char *const *wrapper,
    struct err *);

/* child_buried - its process was reaped with this status: fills why, closes the channel.  asked: we
 * wanted it to end.  The next state is WAITING until wait_until, or GONE. */
void child_buried(struct child *, int status, bool asked);

void child_kill(struct child *, const char *why); /* SIGKILL; "": its own death will tell */
/* child_kill_after - a failed send.  If the child had died before, its death stays the logged reason. */
void child_kill_after(struct child *, const struct err *);

/* child_not_started - there was no process to begin with: waits as after a useless life. */
void child_not_started(struct child *, const char *why);

#endif
