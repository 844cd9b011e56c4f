/*
 * keeper - the process that holds what natsd-front must not: the TLS private keys, and the files
 * of account JWTs and OCSP responses.
 *
 * It is the supervisor's executable, started as "natsd-keeper" and confined to the directories of
 * those files.  It may be killed at any time.
 */
#ifndef SUPERVISOR_KEEPER_KEEPER_H
#define SUPERVISOR_KEEPER_KEEPER_H

/* keeper_main - runs it; the exit status. */
int keeper_main(void);

#endif
