#include "config.h"

#include <dirent.h>
#include <fcntl.h>
#include <sodium.h>
#include <time.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-supervisor/keeper/files.h"
#include "natsd-supervisor/keeper/staple_dir.h"

#define NAME_CHARS ((size_t)2 * OCSP_FINGERPRINT_BYTES)
#define STAPLES_MAX 2000u /* so many fit into the table, which therefore bounds the files */

static void
load_file(struct staple_dir *d, const char *name)
{
	uint8_t fingerprint[OCSP_FINGERPRINT_BYTES];
	const struct ocsp_entry *entry = NULL;
	struct arena arena = ARENA_INIT;
	struct str der;
	struct err e;

	if (strlen(name) != NAME_CHARS ||
	    sodium_hex2bin(fingerprint, sizeof(fingerprint), name, NAME_CHARS, NULL, NULL, NULL) != 0)
		return;
	if (keeper_file_read(d->fd, name, OCSP_RESPONSE_MAX, &der, &arena, &e) == 0)
		entry = ocsp_table_put(&d->table, fingerprint, der, NULL);
	else
		log_warn("Unable to load OCSP staple: %s", e.text);
	arena_free(&arena);
	if (entry != NULL && entry->answer.next_update != 0 &&
	    entry->answer.next_update < time(NULL) && unlinkat(d->fd, name, 0) == 0)
		ocsp_table_remove(&d->table, fingerprint);
}

void
staple_dir_load(struct staple_dir *d)
{
	const struct dirent *entry;
	struct err e;
	DIR *list;

	if (d->fd == -1)
		return;
	if ((list = keeper_dir_list(d->fd, &e)) == NULL) {
		log_warn("Unable to load OCSP staples: %s", e.text);
		return;
	}
	while ((entry = readdir(list)) != NULL)
		load_file(d, entry->d_name);
	closedir(list);
}

void
staple_dir_put(struct staple_dir *d, const uint8_t *fingerprint, struct str der)
{
	const struct ocsp_entry *old = ocsp_table_find(&d->table, fingerprint);
	struct err e = { .text = "it is malformed, or there are too many" };
	char name[NAME_CHARS + 1];

	if (old != NULL && str_eq(old->der, der))
		return;
	sodium_bin2hex(name, sizeof(name), fingerprint, OCSP_FINGERPRINT_BYTES);
	if ((old == NULL && d->table.entries.count >= STAPLES_MAX) ||
	    ocsp_table_put(&d->table, fingerprint, der, NULL) == NULL ||
	    (d->fd != -1 && keeper_file_write(d->fd, name, der, &e) != 0))
		log_error("Unable to save OCSP staple: %s", e.text);
}
