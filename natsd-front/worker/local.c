#include "config.h"

#include <netinet/in.h>
#include <string.h>

#include "natsd-front/worker/local.h"

int
link_make(struct link *a, const struct doorbell *bell_a, struct link *b,
    const struct doorbell *bell_b, uint32_t bytes, struct err *e)
{
	struct ring *there, *back;

	*a = *b = (struct link){ .to = NULL };
	if (ring_make_local(bytes, bell_a, bell_b, &there, &b->from, e) != 0)
		return (-1);
	a->to = ring_out_new(there, LOCAL_LIST_MAX);
	if (ring_make_local(bytes, bell_b, bell_a, &back, &a->from, e) != 0)
		return (-1);
	b->to = ring_out_new(back, LOCAL_LIST_MAX);
	if (a->to == NULL || b->to == NULL)
		return (err_set(e, "no memory for a ring between threads"));
	return (0);
}

void
link_free(struct link *l)
{
	if (l->to != NULL)
		ring_out_free(l->to);
	ring_detach(l->from);
	*l = (struct link){ .to = NULL };
}

bool
local_say(struct link *l, enum local_type type, const void *what, uint32_t n)
{
	uint8_t *p = ring_out_reserve(l->to, n);

	if (p == NULL)
		return (false);
	if (n != 0)
		memcpy(p, what, n);
	ring_out_commit(l->to, (uint16_t)type, 0, n, NULL);
	return (true);
}

bool
link_flush(struct link *l)
{
	return (!ring_out_pending(l->to) || ring_out_flush(l->to));
}

void
local_adopt_address(struct local_adopt *a, const struct sockaddr *sa)
{
	const struct sockaddr_in *in4 = (const struct sockaddr_in *)(const void *)sa;
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)sa;

	a->family = (uint8_t)sa->sa_family;
	if (sa->sa_family == AF_INET) {
		memcpy(a->addr, &in4->sin_addr, 4);
		a->port = ntohs(in4->sin_port);
	} else if (sa->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
		a->family = AF_INET;
		memcpy(a->addr, in6->sin6_addr.s6_addr + 12, 4);
		a->port = ntohs(in6->sin6_port);
	} else if (sa->sa_family == AF_INET6) {
		memcpy(a->addr, &in6->sin6_addr, 16);
		a->port = ntohs(in6->sin6_port);
	}
}
