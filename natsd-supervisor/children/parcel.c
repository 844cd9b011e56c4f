#include "config.h"

#include "natsd-supervisor/children/parcel.h"

#include <sys/param.h>
#include <sys/socket.h>

#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

/* Descriptors that the supervisor needs beside the connections' sockets: for one queued SOCKETS
 * message, and for the rings, sockets and files of a starting program. */
#define SPARE_DESCRIPTORS (CTL_FDS_MAX + 64U)

/* Whether the supervisor has enough free descriptors to hold `sockets` sockets during a hand-over.
 * It tests this by duplicating `any` that often, which also makes the kernel grow the descriptor
 * table now instead of while clients wait. */
bool
parcel_has_descriptors(uint32_t sockets, int any)
{
	size_t wanted = (size_t)sockets + SPARE_DESCRIPTORS, n = 0;
	int *fds = (long)wanted <= sysconf(_SC_OPEN_MAX) ? calloc(wanted, sizeof(*fds)) : NULL;
	bool enough;

	while (fds != NULL && n < wanted && (fds[n] = fcntl(any, F_DUPFD_CLOEXEC, n > 0 ? fds[n - 1] : 0)) != -1)
		n++;
	enough = n == wanted;
	while (n > 0)
		close(fds[--n]);
	free(fds);
	return (enough);
}

int
parcel_open(struct parcel *p, int image, uint32_t most_sockets)
{
	*p = (struct parcel){ .state = PARCEL_FILLING, .image = image, .most = most_sockets,
		.sockets = calloc(most_sockets, sizeof(*p->sockets)) };
	randombytes_buf(p->key, sizeof(p->key));
	if (p->sockets != NULL)
		return (0);
	parcel_drop(p);
	return (-1);
}

int
parcel_announce(const struct parcel *p, struct ctl *ctl, struct err *e)
{
	return (ctl_send_parcel(ctl, &(struct ctl_parcel){ .sockets = p->n, .key = { (const char *)p->key, sizeof(p->key) } }, p->image, e));
}

int
parcel_take(struct parcel *p, struct ctl_msg *m)
{
	if (p->state != PARCEL_FILLING)
		return (-1);
	if ((uint32_t)m->nfds > p->most - p->n) {
		parcel_drop(p);
		return (-1);
	}
	for (int i = 0; i < m->nfds; i++) {
		p->sockets[p->n++] = m->fds[i];
		m->fds[i] = -1;
	}
	return (0);
}

int
parcel_mark_complete(struct parcel *p)
{
	if (p->state != PARCEL_FILLING)
		return (-1);
	p->state = PARCEL_WHOLE;
	return (0);
}

void
parcel_begin_giving(struct parcel *p)
{
	p->state = PARCEL_GIVING;
	p->given = p->unanswered = 0;
}

void
parcel_recall(struct parcel *p)
{
	if (p->state == PARCEL_GIVING)
		p->state = PARCEL_WHOLE;
}

int
parcel_give(struct parcel *p, struct ctl *ctl, struct err *e)
{
	while (p->state == PARCEL_GIVING && p->given < p->n && p->unanswered < CTL_SOCKETS_WINDOW &&
	    !ctl_wants_write(ctl)) {
		uint32_t n = MIN(p->n - p->given, CTL_FDS_MAX);

		if (ctl_send_sockets(ctl, p->sockets + p->given, (int)n, e) != 0)
			return (-1);
		p->given += n;
		p->unanswered++;
	}
	return (0);
}

int
parcel_taken(struct parcel *p)
{
	if (p->state != PARCEL_GIVING || p->unanswered == 0)
		return (-1);
	p->unanswered--;
	return (0);
}

/* Closes the sockets and the saved state that were held for the next front.  SO_LINGER, which a
 * front may have set, is turned off so that close() cannot block. */
void
parcel_drop(struct parcel *p)
{
	const struct linger off = { .l_onoff = 0 };

	if (p->state == PARCEL_NONE)
		return;
	for (uint32_t i = 0; i < p->n; i++) {
		(void)setsockopt(p->sockets[i], SOL_SOCKET, SO_LINGER, &off, sizeof(off));
		close(p->sockets[i]);
	}
	close(p->image);
	free(p->sockets);
	explicit_bzero(p, sizeof(*p));
}
