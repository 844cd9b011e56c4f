#include "config.h"

#include "natsd-supervisor/children/dialler.h"

#include <unistd.h>

#include "common/message/lookup.h"
#include "common/sandbox/sandbox.h"

#define CHILDREN_PER_SECOND 200u

void
dialler_init(struct dialler *d)
{
	*d = (struct dialler){ .uid = sandbox_user_id(ROLE_FRONT), .gid = sandbox_group_id(ROLE_FRONT) };
}

static bool
may_start_child(struct dialler *d)
{
	struct mono now = mono_now();

	if (!mono_before(now, d->second_ends)) {
		d->second_ends = mono_add_ns(now, NS_PER_S);
		d->children = 0;
	}
	return (d->children++ < CHILDREN_PER_SECOND);
}

/* The saved user stays root, so that no other process of the front's user can trace this one. */
static bool
become_front(const struct dialler *d)
{
	return (geteuid() == d->uid || (setegid(d->gid) == 0 && seteuid(d->uid) == 0));
}

void
dialler_answer(struct dialler *d, struct ctl *front, const struct ctl_dial_ask *m)
{
	int fd, error;

	/* The child would send the messages that are still kept a second time. */
	if (ctl_wants_write(front) || !may_start_child(d) || fork() != 0)
		return;
	if (become_front(d) &&
	    (fd = lookup_address_connect((const uint8_t *)m->address.p, m->port, &error)) != -1)
		(void)ctl_send_dial(front, &(struct ctl_dial){ m->token, (uint16_t)error }, fd, NULL);
	_exit(0);
}
