#include "config.h"

#include "natsd-front/link/pause.h"

#include <poll.h>

#include "natsd-front/link/link.h"

/* ---- the hand-over of our own front ---- */

static bool
is_natsd(const struct server_link *l)
{
	return (link_knows_trails(l));
}

void
link_pause_announce(struct server_link *l)
{
	if (is_natsd(l))
		(void)link_send_ping(l, STR("PING pause\r\n"));
}

/*
 * Whether the socket is readable.  A close by the other server may hide behind unread input, so any
 * readable socket may have been closed.
 */
static bool
may_have_ended(const struct server_link *l)
{
	return (poll(&(struct pollfd){ .fd = l->conn->fd, .events = POLLIN }, 1, 0) != 0);
}

void
link_pause_end(struct server_link *l)
{
	bool is_doubtful = may_have_ended(l);
	struct mono sent;

	if (!is_doubtful && !is_natsd(l))
		return;
	sent = link_send_ping(l, is_natsd(l) ? STR("PING resume\r\n") : STR("PING\r\n"));
	if (is_doubtful) {
		l->probed = sent;
		l->conn->worker->shared->links->unconfirmed++;
	}
}

static void
clear_unconfirmed(struct server_link *l)
{
	l->probed = (struct mono){ 0 };
	l->conn->worker->shared->links->unconfirmed--;
}

void
link_pause_answered(struct server_link *l)
{
	if (l->probed.ns != 0 && l->pinged >= l->probed.ns)
		clear_unconfirmed(l);
}

void
link_pause_closed(struct server_link *l)
{
	if (l->probed.ns == 0)
		return;
	conn_log(l->conn, LOG_LVL_WARN, "The connection to \"%s\" was lost while natsd-front was "
	    "replaced, so subscribers may have missed messages", l->name);
	l->conn->worker->shared->links->lost++;
	clear_unconfirmed(l);
}

/* ---- the hand-over of the other server's front ---- */

void
link_pause_on_ping(struct server_link *l, char remark)
{
	struct mono now = l->conn->worker->now;
	bool is_paused = mono_before(now, l->paused_until);

	if (remark == 'p' && !is_paused)
		l->paused_until = mono_add_ns(now, LINK_PAUSE_MAX_NS);
	else if (remark == 'r' && is_paused)
		l->paused_until = now;
}
