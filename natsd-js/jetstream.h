/*
 * jetstream - streams and consumers as clients know them, between the hub and the stores.
 *
 * The functions are those of struct hub_role, on the hub's thread.  docs/internals/js.md follows a request
 * through the files.
 */
#ifndef NATSD_JS_JETSTREAM_H
#define NATSD_JS_JETSTREAM_H

#include "common/hub/hub.h"

struct jetstream;

/* The disks of the two stores, which jetstream_open takes over, and memory for the outbox that
 * lives exactly as long as the volatile store. */
struct jetstream_storage {
	struct disk *files; /* NULL: only memory streams can be created */
	struct disk *memory;
	const char *index; /* folder of the file store's index; NULL: it stays in memory */
	void *outbox;
	size_t outbox_bytes;
	unsigned owners; /* threads over which the streams are spread */
};

/* jetstream_open - recovers the stores and the streams of all enabled accounts.  NULL: the reason. */
struct jetstream *jetstream_open(struct hub *, const struct jetstream_storage *, struct err *);

/* jetstream_close - commits and frees.  shutdown: the whole server stops, not only natsd-js. */
void jetstream_close(struct jetstream *, bool shutdown);

void jetstream_configured(struct jetstream *);
void jetstream_catalogue(struct jetstream *);
enum result jetstream_announce(struct jetstream *);
bool jetstream_is_loading(const struct jetstream *);
void jetstream_message(struct jetstream *, const struct hub_request *);
void jetstream_nobody(struct jetstream *, const struct frame_nobody *);
void jetstream_account(struct jetstream *, const struct frame_account *);
void jetstream_heard(struct jetstream *, const struct frame_heard *);
void jetstream_group(struct jetstream *, const struct frame_group *);
int jetstream_turn(struct jetstream *);

#endif
