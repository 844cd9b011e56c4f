/* Encodes and decodes the control messages with which the front is replaced. */
#include "config.h"

#include "common/message/ctl_codec.h"

/* ---- the request that the old front prepare for its replacement, and its reply ---- */

static void
put_retire(struct wr *out, const struct ctl_retire *m)
{
	wr_u32(out, m->cancel);
}

static bool
get_retire(struct rd *in, struct ctl_retire *m)
{
	m->cancel = rd_u32(in);
	return (m->cancel <= 1);
}

PLAIN(RETIRE, retire)

static void
write_retiring(int front_version, struct wr *out, const struct ctl_retiring *m)
{
	wr_u32(out, m->clients + (front_version < 2 ? m->opening : 0));
	wr_u32(out, m->links);
	if (front_version >= 2) {
		wr_u32(out, m->opening);
		wr_u32(out, m->keepable);
		wr_u8(out, m->is_early);
		wr_u32(out, m->image_version);
		wr_u64(out, m->image_bytes);
	}
	if (front_version >= 3) {
		wr_u32(out, m->keepable_links);
		wr_u8(out, m->has_stalled_devices);
	}
	if (front_version >= 4)
		wr_str16(out, m->reasons);
}

int
ctl_send_retiring_to(int front_version, struct ctl *ctl, const struct ctl_retiring *m, struct err *err)
{
	uint8_t bytes[BUFFER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	write_retiring(front_version, &out, m);
	return (send_payload(ctl, CTL_RETIRING, &out, NULL, 0, err));
}

static void
put_retiring(struct wr *out, const struct ctl_retiring *m)
{
	write_retiring(CTL_FRONT_VERSION, out, m);
}

static bool
get_retiring(struct rd *in, struct ctl_retiring *m)
{
	m->clients = rd_u32(in);
	m->links = rd_u32(in);
	m->opening = rd_u32(in);
	m->keepable = rd_u32(in);
	m->is_early = rd_u8(in) != 0;
	m->image_version = rd_u32(in);
	m->image_bytes = rd_u64(in);
	m->keepable_links = rd_u32(in);
	m->has_stalled_devices = rd_u8(in) != 0;
	m->reasons = rd_str16(in);
	/* Each connection has a descriptor, so their total cannot exceed INT32_MAX. */
	return ((uint64_t)m->clients + m->links + m->opening <= INT32_MAX &&
	    m->keepable <= m->clients && m->keepable_links <= m->links && m->image_bytes <= INT64_MAX);
}
PLAIN(RETIRING, retiring)

/* ---- control messages of the hand-over to the new front ---- */

#define ONE_NUMBER(NAME, name, member)					\
	static void							\
	put_##name(struct wr *out, const struct ctl_##name *m)		\
	{								\
		wr_u32(out, m->member);					\
	}								\
									\
	static bool							\
	get_##name(struct rd *in, struct ctl_##name *m)			\
	{								\
		m->member = rd_u32(in);					\
		return (true);						\
	}								\
	PLAIN(NAME, name)
ONE_NUMBER(READY, ready, lost_links)
ONE_NUMBER(FIT, fit, image_version)
ONE_NUMBER(PACKED, packed, closed)
#undef ONE_NUMBER

int
ctl_send_parcel(struct ctl *ctl, const struct ctl_parcel *m, int fd, struct err *err)
{
	uint8_t bytes[sizeof(m->sockets) + CTL_PARCEL_KEY_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u32(&out, m->sockets);
	wr_bytes(&out, m->key.p, m->key.n);
	return (send_payload(ctl, CTL_PARCEL, &out, &fd, 1, err));
}

static bool
get_parcel(struct rd *in, struct ctl_parcel *m)
{
	m->sockets = rd_u32(in);
	m->key = rd_bytes(in, CTL_PARCEL_KEY_BYTES);
	return (true);
}
GETTER(parcel, ctl_parcel)

int
ctl_send_sockets(struct ctl *ctl, const int *fds, int nfds, struct err *err)
{
	uint8_t bytes[sizeof(uint32_t)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u32(&out, 0);
	return (send_payload(ctl, CTL_SOCKETS, &out, fds, nfds, err));
}

static bool
get_sockets(struct rd *in, struct ctl_sockets *m)
{
	m->unused = rd_u32(in);
	return (true);
}
GETTER(sockets, ctl_sockets)

int
ctl_send_adopted_2(struct ctl *ctl, const struct ctl_adopted *m, struct err *err)
{
	uint8_t bytes[2 * sizeof(uint32_t)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u32(&out, m->kept);
	wr_u32(&out, m->refused);
	return (send_payload(ctl, CTL_ADOPTED, &out, NULL, 0, err));
}

static void
put_adopted(struct wr *out, const struct ctl_adopted *m)
{
	wr_u32(out, m->kept);
	wr_u32(out, m->refused);
	wr_u32(out, m->kept_links);
}

static bool
get_adopted(struct rd *in, struct ctl_adopted *m)
{
	m->kept = rd_u32(in);
	m->refused = rd_u32(in);
	m->kept_links = rd_u32(in);
	return (m->kept_links <= m->kept);
}
PLAIN(ADOPTED, adopted)
