/*
 * Checks whether nats-server's store has changed since natsd imported it.  The natsd-store tool
 * does this for installations in which natsd runs as a user who cannot read that store.
 */
#include "config.h"

#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/disk/store_home.h"
#include "natsd-js/tool/import_store.h"

/* If run as root, switches to the user and group that own `path`.  The path may come from a file
 * that natsd's unprivileged user can write, so it should be read with no more than its owner's
 * rights. */
static int
become_owner(const char *path, struct err *err)
{
	struct stat st;

	if (geteuid() != 0 || stat(path, &st) != 0 || st.st_uid == 0)
		return (0);
	if (setgroups(0, NULL) != 0 || setgid(st.st_gid) != 0 || setuid(st.st_uid) != 0)
		return (err_sys(err, "become the owner of the source"));
	return (0);
}

int
import_check_origin(const char *store_dir)
{
	char file[PATH_MAX], beside[PATH_MAX];
	struct foreign_origin origin;
	struct foreign_store old;
	const char *source;
	struct err err;
	struct store_home home;
	int found = store_home_find(&home, store_dir, &err) != 0 ? -1 :
	    foreign_origin_read(import_path(file, home.path, FOREIGN_ORIGIN_NAME), &origin, &err);

	if (found == 0)
		return (EXIT_SUCCESS);
	source = found > 0 && origin.path[0] == '/' ? origin.path : import_path(beside, store_dir, FOREIGN_STORE_NAME);
	if (found < 0 || become_owner(source, &err) != 0 || foreign_store_survey(source, &old, &err) != 0) {
		fprintf(stderr, "natsd-store: cannot tell whether nats-server has run since the import: %s\n", err.text);
		return (EXIT_SUCCESS);
	}
	if (old.streams == 0 || old.fingerprint == origin.fingerprint)
		return (EXIT_SUCCESS);
	fprintf(stderr, "natsd-store: \"%s\" has changed since natsd took over from it; move natsd's directories away and "
	    "switch again, or keep natsd's data by removing \"%s\"\n", source, file);
	return (EXIT_FAILURE);
}
