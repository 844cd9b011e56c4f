/*
 * Finds the store's streams when it is opened.  They are read from the catalogue, the file that
 * lists them, or failing that from the streams' own folders.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/core/directory.h"
#include "natsd-js/store/recovery/recovery.h"

static int
entry_load(void *arg, const struct catalogue_entry *x, struct err *err)
{
	const struct store_entry *e = &x->e;
	struct store *store = store_owner(arg, e->account, e->name);
	struct stream *s;

	if (store_by_uid(store, e->uid) != NULL)
		return (err_set(err, "catalogue: entry %016" PRIx64 " stands twice", e->uid));
	if (x->what == ENTRY_DELETED && e->created != 0) {
		(void)store_add_tombstone(store->shared->owners[0], e->uid);
		return (0);
	}
	if (x->what == ENTRY_DELETED)
		return (store_dead_add(store, e->uid, false) == 0 ? 0 : err_set(err, "catalogue: out of memory"));
	if (x->what != ENTRY_HIDDEN && stream_find(store, e->account, e->name) != NULL)
		return (err_set(err, "catalogue: a name stands twice"));
	s = stream_new(store, e->uid, e->created, e->account, e->name);
	if (s == NULL || catalogue_remember(s, x) != 0)
		return (err_set(err, "catalogue: out of memory"));
	if (x->what == ENTRY_HIDDEN)
		stream_hide(s);
	stream_found_folder(s, x->what == ENTRY_YOUNG ? FOLDER_UNCHECKED : FOLDER_MADE);
	return (0);
}

int
catalogue_load(struct store *store, struct err *err)
{
	uint64_t id;

	if (catalogue_read(store->disk, store->top, &id, entry_load, store, err) != 0)
		return (-1);
	directory_identify(store->shared, id);
	return (0);
}

/* ---- without the file ---- */

static bool
uid_parse(const char *name, uint64_t *uid)
{
	char again[20];
	char *end;

	*uid = 0;
	for (end = again; *name != '\0' && end < again + 16; name++, end++) {
		if (*name >= '0' && *name <= '9')
			*uid = *uid << 4 | (uint64_t)(*name - '0');
		else if (*name >= 'a' && *name <= 'f')
			*uid = *uid << 4 | (uint64_t)(*name - 'a' + 10);
		else
			return (false);
	}
	return (end == again + 16 && *name == '\0' && *uid != 0);
}

static void
twin_report(struct store *store, uint64_t uid)
{
	store_report(store, true, "folder %016" PRIx64 ": another stream has its name", uid);
}

bool
catalogue_is_dead(const struct store *store, uint64_t uid)
{
	const struct store_shared *shared = store->shared;

	for (unsigned i = 0; i < shared->count; i++)
		for (const struct dead_stream *d = shared->owners[i]->dead; d != NULL; d = d->next)
			if (d->uid == uid)
				return (true);
	return (false);
}

bool
catalogue_is_twin(const struct store *store, uint64_t uid)
{
	return (seqset_has(&store->recovery->twins, uid));
}

void
catalogue_settle(struct store *store)
{
	struct seqset *twins = &store->recovery->twins;

	for (uint64_t uid = 0; uid < UINT64_MAX && (uid = seqset_next(twins, uid + 1)) != 0;)
		if (store_by_uid(store, uid) == NULL && !catalogue_is_dead(store, uid))
			twin_report(store, uid);
	seqset_free(twins);
}

/* ---- folders that are nobody's ---- */

int
store_quarantine(struct store *store, int dir, const char *name, const char *as, struct err *err)
{
	int quarantine = disk_open_dir(store->disk, store->top, "quarantine", err), result;
	char beside[DISK_NAME_MAX + 1];

	if (quarantine < 0)
		return (-1);
	result = disk_rename(store->disk, dir, name, quarantine, as);
	disk_close(store->disk, quarantine);
	/* Landlock before Linux 5.19 refuses every rename between two directories. */
	if (result != 0 && errno == EXDEV) {
		snprintf(beside, sizeof(beside), "quarantine.%s", as);
		result = disk_rename(store->disk, dir, name, dir, beside);
	}
	return (result == 0 ? 0 : err_sys(err, "move %s to quarantine", name));
}

struct strays {
	struct store *store;
	char (*names)[20];
	unsigned count, room;
};

static bool
is_known(const struct store_shared *shared, uint64_t uid)
{
	for (unsigned i = 0; i < shared->count; i++)
		if (store_by_uid(shared->owners[i], uid) != NULL)
			return (true);
	return (catalogue_is_dead(shared->owners[0], uid));
}

static bool
stray_found(void *arg, const char *name, bool is_dir)
{
	struct strays *x = arg;
	uint64_t uid;

	if (!is_dir || !uid_parse(name, &uid) || is_known(x->store->shared, uid))
		return (true);
	if (ARRAY_RESERVE(x->names, x->room, x->count + 1) != 0)
		return (false);
	snprintf(x->names[x->count++], sizeof(*x->names), "%s", name);
	return (true);
}

/*
 * Quarantines stream folders that neither the catalogue nor the journal knows.  One of those two
 * may be outdated or damaged, or someone else put the folders there.  It is unknown whether these
 * streams were deleted, so they are neither loaded nor removed.
 */
void
catalogue_quarantine_strays(struct store *store)
{
	struct strays x = { .store = store };
	bool move = disk_list(store->disk, store->streams_dir, stray_found, &x) == 0 &&
	    !store->options.read_only;

	for (unsigned i = 0; i < x.count; i++) {
		bool moved = move &&
		    store_quarantine(store, store->streams_dir, x.names[i], x.names[i], NULL) == 0;

		store_report(store, true, "folder %s belongs to no stream that is known%s",
		    x.names[i], moved ? ": it is in quarantine" : "");
	}
	free(x.names);
}

/* ---- all of them ---- */

static bool
folder_found(void *arg, const char *name, bool is_dir)
{
	struct store *store = arg, *owner;
	struct stream *s = NULL;
	struct record r;
	uint8_t *data;
	uint64_t uid;
	int folder;

	if (!is_dir || !uid_parse(name, &uid))
		return (true);
	folder = disk_open(store->disk, store->streams_dir, name, DISK_DIR);
	if (folder < 0 || state_identity(store, folder, uid, &r, &data) != 0) {
		store_report(store, store->recovery->catalogue_damaged,
		    "folder %s does not say which stream it is", name);
		disk_close(store->disk, folder);
		return (true);
	}
	disk_close(store->disk, folder);
	owner = store_owner(store, r.subject, r.headers);
	if (r.payload.n > 0 || stream_find(owner, r.subject, r.headers) == NULL)
		s = stream_new(owner, uid, r.time, r.subject, r.headers);
	/* A second folder has the same account and stream name.  Note it until the journal's replay
	 * shows which of the two streams was deleted. */
	else if (seqset_add(&owner->recovery->twins, uid, uid) != 0)
		twin_report(owner, uid);
	if (s != NULL) {
		stream_found_folder(s, FOLDER_MADE);
		if (r.payload.n > 0)
			stream_hide(s);
	}
	free(data);
	return (true);
}

int
catalogue_rebuild(struct store *store, bool damaged, struct err *err)
{
	store->recovery->catalogue_damaged = damaged;
	store_touch_catalogue(store);
	if (disk_list(store->disk, store->streams_dir, folder_found, store) != 0)
		return (err_sys(err, "list the streams"));
	return (0);
}
