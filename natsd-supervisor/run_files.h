/*
 * run_files - keeps the pid file and the ports file in line with the server's options and state.
 * The ports file exists from the moment when all programs are up until the shutdown begins.
 */
#ifndef SUPERVISOR_RUN_FILES_H
#define SUPERVISOR_RUN_FILES_H

#include <limits.h>

#include "natsd-supervisor/chore/chore.h"
#include "natsd-supervisor/portsfile.h"

struct server;

struct run_files {
	struct chore chore;
	void (*settled)(struct server *);

	/* The chore's, while it is busy. */
	char pid_file[PATH_MAX], ports_dir[PATH_MAX]; /* as last attempted */
	bool pid_changed, ports_changed;
	struct buf ports_text;
	struct portsfile ports;
};

/* run_files_start - writes the pid file, before there is a loop.  0; -1. */
int run_files_start(struct server *, void (*settled)(struct server *), struct err *);

/* run_files_update - after a change.  `settled` is called, at once or later, when the files are in
 * line or the failure is logged. */
void run_files_update(struct server *);

#endif
