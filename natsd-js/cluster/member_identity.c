#include "config.h"

#include "natsd-js/cluster/member_identity.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/disk/store_user.h"

static struct store_user
this_server(const struct options *o)
{
	return ((struct store_user){ str_of(o->server_name), o->js_cluster_size > 0 });
}

/* Compares this server's name with the one recorded in the store, and fails if a cluster member
 * opens another member's store.  A standalone server may use a member's store, for instance to
 * rescue data; the recorded name then stays. */
int
identity_check(struct disk *disk, const struct options *o, enum identity *identity, struct err *err)
{
	struct store_user self = this_server(o), last;
	size_t bytes = 0;
	uint8_t *file = disk_load(disk, DISK_ROOT, STORE_USER_FILE, STORE_USER_BYTES_MAX, &bytes);
	int rc = 0;

	if (file == NULL && errno != ENOENT && errno != EFBIG)
		return (err_sys(err, "read the store's file \"" STORE_USER_FILE "\""));
	last = store_user_read((struct str){ (const char *)file, file == NULL ? 0 : bytes });
	*identity = !last.clustered && (self.clustered || !str_eq(last.name, self.name)) ? IDENTITY_OUTDATED : IDENTITY_RECORDED;
	if (!last.clustered && self.clustered && store_user_is_early(disk))
		*identity = IDENTITY_UNPROVEN;
	if (last.clustered && self.clustered && !str_eq(last.name, self.name))
		rc = err_set(err, "the store belongs to the cluster member \"" STR_FMT "\": set that server_name. To rename "
		    "a member, move its streams away, remove it from the cluster and empty its store_dir", STR_ARG(last.name));
	free(file);
	return (rc);
}

void
identity_record(struct disk *disk, const struct options *o)
{
	char text[STORE_USER_BYTES_MAX];
	struct str file = store_user_write(this_server(o), text);
	struct err err;

	if (disk_replace(disk, DISK_ROOT, STORE_USER_FILE, file.p, file.n, &err) != 0)
		log_warn("JetStream cannot record the server's name in its store: %s", err.text);
}

/* Records the server's name in a store from before 1.0.0.  Only the missing name shows that the
 * store is so old, so a marker file that says so is written first. */
void
identity_confirm(struct disk *disk, const struct options *o)
{
	struct err err;

	if (disk_replace(disk, DISK_ROOT, STORE_EARLY_FILE, "", 0, &err) == 0)
		identity_record(disk, o);
	else
		log_warn("JetStream cannot record the server's name in its store: %s", err.text);
}
