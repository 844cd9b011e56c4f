/* ctl_codec - shared by the files that encode control messages. */
#ifndef COMMON_MESSAGE_CTL_CODEC_H
#define COMMON_MESSAGE_CTL_CODEC_H

#include "common/message/ctl.h"

#define BUFFER_BYTES (64u + CTL_TEXT_MAX)

/*
 * Each message: what is written and what is read, side by side.  PLAIN makes the public pair of
 * one whose descriptors, if any, are told apart by the caller.
 */
#define PLAIN(NAME, name)								\
	int										\
	ctl_send_##name(struct ctl *ctl, const struct ctl_##name *m, struct err *err)	\
	{										\
		uint8_t bytes[BUFFER_BYTES];						\
		struct wr out = wr_of(bytes, sizeof(bytes));				\
											\
		put_##name(&out, m);							\
		return (send_payload(ctl, CTL_##NAME, &out, NULL, 0, err));		\
	}										\
	GETTER(name, ctl_##name)

#define GETTER(name, type)								\
	int										\
	ctl_get_##name(struct ctl_msg *msg, struct type *m)				\
	{										\
		struct rd in = msg->body;						\
											\
		return (get_##name(&in, m) && rd_end(&in) == 0 ? 0 : -1);		\
	}

static inline int
send_payload(struct ctl *ctl, enum ctl_type type, const struct wr *out, const int *fds, int nfds,
    struct err *err)
{
	if (wr_end(out) != 0)
		return (err_set(err, "%s is too long", ctl_name((uint16_t)type)));
	return (ctl_send(ctl, type, out->start, wr_len(out), fds, nfds, err));
}

#endif
