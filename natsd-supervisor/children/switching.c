#include "config.h"

#include "natsd-supervisor/children/switching.h"

#include <sys/stat.h>

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/disk/store_home.h"

struct start {
	bool clustered, replaces;
	const char *home;
	char beside[PATH_MAX];	    /* nats-server's store: <store_dir>/jetstream */
	/* Path of natsd.origin, which records the nats-server store that natsd took over from. */
	char origin_file[PATH_MAX];
};

static void
replace_member(struct start *s, const char *source)
{
	s->replaces = true;
	log_info("Replacing a nats-server of this cluster: the replicated streams in \"%s\" are "
	    "fetched from its peers", source);
	log_info("JetStream waits for a peer that has the cluster's data; switch one server at a "
	    "time. When the switch is final, \"natsd-store remove-source\" frees nats-server's space");
}

/* Checks a start at which natsd has no store yet.  Fails if store_dir holds streams of a
 * nats-server that cannot be fetched from cluster peers. */
static int
check_first_start(struct start *s, struct err *e)
{
	struct foreign_origin origin = { .from_peers = true, .path = FOREIGN_STORE_NAME };
	struct foreign_store old;

	if (foreign_store_survey(s->beside, &old, e) != 0)
		return (err_wrap(e, "cannot tell whether there are streams of a nats-server for "
		    "\"natsd-store import\""));
	if (old.streams == 0) {
		(void)unlink(s->origin_file); /* may be left from a removed natsd store */
		return (0);
	}
	if (!s->clustered || !old.clustered)
		return (err_set(e, "\"%s\" holds the streams of a nats-server; convert them with "
		    "\"natsd-store import%s\" or choose another store_dir", s->beside,
		    old.clustered ? " --replicated" : ""));
	if (old.single_streams.count > 0)
		return (err_set(e, "\"%s\" holds streams of a nats-server that have one replica or "
		    "are encrypted (%s); run \"natsd-store import\", which takes those that no peer "
		    "has", s->beside, old.single_streams.names));
	if (old.single_consumers.count > 0)
		log_warn("Consumers with one replica lose their positions in the switch: %s",
		    old.single_consumers.names);
	replace_member(s, s->beside);
	origin.fingerprint = old.fingerprint;
	if (mkdir(s->home, 0700) != 0 && errno != EEXIST)
		return (err_sys(e, "create \"%s\"", s->home));
	return (foreign_origin_write(s->origin_file, &origin, e));
}

static int
check_source(struct start *s, const struct foreign_origin *origin, const char *source, struct err *e)
{
	struct foreign_store old;

	if (foreign_store_survey(source, &old, e) != 0) {
		log_warn("Cannot tell whether nats-server has run since the import: %s; run "
		    "\"natsd-store remove-source\" when the switch is final", e->text);
		s->replaces = origin->from_peers && s->clustered;
		return (0);
	}
	if (old.streams == 0)
		return (0);
	if (old.fingerprint != origin->fingerprint)
		return (err_set(e, "\"%s\" has changed since natsd took over from it; move natsd's "
		    "directories away and switch again, or keep natsd's data by removing \"%s\"",
		    source, s->origin_file));
	if (origin->from_peers && !s->clustered)
		return (err_set(e, "the replicated streams of \"%s\" were not imported, and this "
		    "server has no cluster to fetch them from; use \"natsd-store import "
		    "--replicated\", or do without them by removing \"%s\"", source, s->origin_file));
	if (origin->from_peers)
		replace_member(s, source);
	return (0);
}

static int
check_later_start(struct start *s, struct err *e)
{
	struct foreign_origin origin;
	struct foreign_store old;
	int found = foreign_origin_read(s->origin_file, &origin, e);

	if (found > 0)
		return (check_source(s, &origin, origin.path[0] == '/' ? origin.path : s->beside, e));
	if (found == 0 && foreign_store_survey(s->beside, &old, NULL) == 0 && old.streams > 0)
		log_warn("\"%s\" holds streams of a nats-server, which are not served and may be "
		    "newer than natsd's", s->beside);
	return (found);
}

int
switching_check_nats_store(const char *store_dir, const char *home, bool clustered, bool *replaces, struct err *e)
{
	struct start s = { .clustered = clustered, .home = home };
	int rc;

	if (snprintf(s.beside, PATH_MAX, "%s/" FOREIGN_STORE_NAME, store_dir) >= PATH_MAX ||
	    snprintf(s.origin_file, PATH_MAX, "%s/" FOREIGN_ORIGIN_NAME, home) >= PATH_MAX)
		return (err_set(e, "the path of the storage directory is too long"));
	rc = store_home_is_used(home) ? check_later_start(&s, e) : check_first_start(&s, e);
	*replaces = s.replaces;
	return (rc);
}
