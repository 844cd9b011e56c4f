#include "config.h"

#include "natsd-supervisor/run_files.h"

#include <stdio.h>
#include <string.h>

#include "natsd-supervisor/pidfile.h"
#include "natsd-supervisor/server.h"

/* Returns whether the path has changed. */
static bool
take_path(char path[PATH_MAX], const char *wanted)
{
	bool changed = strncmp(path, wanted, PATH_MAX - 1) != 0;

	snprintf(path, PATH_MAX, "%s", wanted);
	return (changed);
}

int
run_files_start(struct server *s, void (*settled)(struct server *), struct err *e)
{
	struct run_files *f = &s->files;

	f->settled = settled;
	return (take_path(f->pid_file, s->options.pid_file) ? pidfile_write(f->pid_file, e) : 0);
}

static void
write_files(void *ctx)
{
	struct server *s = ctx;
	struct run_files *f = &s->files;
	struct err e;

	if (f->pid_changed && pidfile_write(f->pid_file, &e) != 0)
		log_error("Failed to write pidfile: %s", e.text);
	if (f->ports_changed &&
	    portsfile_write(&f->ports, f->ports_dir, s->argv0, buf_str(&f->ports_text), &e) != 0)
		log_error("Error writing ports file %s", e.text);
}

/* More may have changed meanwhile. */
static void
on_written(void *ctx)
{
	struct server *s = ctx;

	buf_free(&s->files.ports_text);
	run_files_update(s);
}

void
run_files_update(struct server *s)
{
	struct run_files *f = &s->files;

	if (f->chore.busy)
		return;
	f->pid_changed = take_path(f->pid_file, s->options.pid_file) && f->pid_file[0] != '\0';
	f->ports_changed = take_path(f->ports_dir,
	    s->programs_up && !s->stopping ? s->options.ports_file_dir : "");
	if (f->ports_changed && f->ports_dir[0] != '\0')
		f->ports_text = portsfile_text(s->listeners, &s->monitor);
	if (f->pid_changed || f->ports_changed)
		chore_start(s->chores, &f->chore, write_files, on_written, s);
	else
		f->settled(s);
}
