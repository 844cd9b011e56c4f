/* The old front's last step in a hand-over: it writes its state into shared memory, and sends its
 * sockets to the supervisor. */
#include "config.h"

#include <sys/param.h>

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include "common/base/killpoint.h"
#include "natsd-front/loop/pack.h"
#include "natsd-front/process/front.h"
#include "natsd-front/resolver/resolver.h"

static_assert(CTL_PARCEL_KEY_BYTES == IMAGE_KEY_BYTES, "the parcel's key is the image's");

uint64_t
parcel_bytes(struct front *f)
{
	struct image_out out;

	image_out_begin(&out, -1, NULL, mono_now());
	if (f->resolver != NULL)
		resolver_pack(f->resolver, &out);
	pack_tables(f->shared, &out);
	(void)image_out_end(&out, NULL);
	return (out.bytes);
}

static int
write_image(struct front *f, struct pack_sockets *sockets, struct err *e)
{
	struct image_out out;

	image_out_begin(&out, f->parcel.image, f->parcel.key, mono_now());
	pack_head(f->shared, &out);
	if (f->resolver != NULL)
		resolver_pack(f->resolver, &out);
	pack_rest(f->shared, &out, sockets);
	return (image_out_end(&out, e));
}

/* Waits until the control socket can take a message.  Queueing one instead would need a duplicate
 * descriptor for each socket in it. */
static int
await_room(struct ctl *ctl, struct err *e)
{
	do {
		struct pollfd room = { .fd = ctl_fd(ctl), .events = POLLOUT };

		if ((ctl_is_crowded(ctl) ? poll(NULL, 0, CTL_CROWDED_MS) : poll(&room, 1, -1)) == -1 && errno != EINTR)
			return (err_sys(e, "poll"));
		if (ctl_flush(ctl, e) != 0)
			return (-1);
	} while (ctl_wants_write(ctl));
	return (0);
}

/* Waits for CTL_TAKEN.  Other messages are dropped, since the supervisor tells the next front all
 * that it needs. */
static int
await_taken(struct front *f, struct err *e)
{
	struct ctl_msg m;

	do {
		if (front_await(f, &m, e) != 0)
			return (-1);
		ctl_msg_close(&m);
	} while (m.type != CTL_TAKEN);
	return (0);
}

/*
 * Sends the connections' sockets to the supervisor, which confirms each message with CTL_TAKEN.  At
 * most CTL_SOCKETS_WINDOW messages are unanswered.  A supervisor before version 4 sends no
 * CTL_TAKEN, so then only the kernel limits the pace.
 */
static int
send_sockets(struct front *f, const struct pack_sockets *sockets, struct err *e)
{
	for (uint32_t at = 0; at < sockets->n; at += CTL_FDS_MAX) {
		bool is_window_full = f->supervisor_version >= 4 && at / CTL_FDS_MAX >= CTL_SOCKETS_WINDOW;

		if (await_room(f->ctl, e) != 0 || (is_window_full && await_taken(f, e) != 0) ||
		    ctl_send_sockets(f->ctl, sockets->at + at, (int)MIN(sockets->n - at, CTL_FDS_MAX), e) != 0)
			return (-1);
		KILL_POINT("front: sockets sent");
	}
	return (0);
}

int
parcel_pack(struct front *f, struct err *e)
{
	struct pack_sockets sockets = { .n = 0 };
	int rc;

	front_hear(f);
	pack_settle(f->shared);
	KILL_POINT("front: settled");
	rc = write_image(f, &sockets, e) != 0 ? -1 : send_sockets(f, &sockets, e);
	free(sockets.at);
	if (rc != 0 || ctl_send_packed(f->ctl, &(struct ctl_packed){ .closed = f->retire.closed }, e) != 0 || await_room(f->ctl, e) != 0)
		return (-1);
	KILL_POINT("front: packed");
	return (0);
}
