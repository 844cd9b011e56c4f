/*
 * keeper - the process that reads and writes account JWTs for natsd-front, which opens no file.
 *
 * It is the supervisor's executable, started as "natsd-keeper" and confined to the resolver's
 * directory.  It has no state beyond those files and may be killed at any time.
 */
#ifndef SUPERVISOR_KEEPER_KEEPER_H
#define SUPERVISOR_KEEPER_KEEPER_H

/* keeper_main - runs it; the exit status. */
int keeper_main(void);

#endif
