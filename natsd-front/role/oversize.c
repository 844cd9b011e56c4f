#include "config.h"

#include "natsd-front/role/oversize.h"

#include "common/base/log.h"
#include "common/text/quote.h"
#include "natsd-front/account/account.h"
#include "natsd-front/role/peer.h"

void
oversize_log(struct peer *p, const struct account *a, const struct frame_msg *f)
{
	struct ring *ring = ring_out_ring(p->to);
	size_t size = frame_msg_size(f), body = f->headers.n + f->payload.n;
	size_t in_ring = size + (size / ring_record_max(ring) + 1) * (RING_RECORD_HEAD + 8);
	char again[SELDOM_TEXT], quoted[QUOTE_TEXT_MAX];

	if ((size <= FRAME_MESSAGE_MAX && in_ring <= ring_size(ring)) || !seldom_tell(&p->oversize_logged, again))
		return;
	log_warn("A message of %zu bytes on %s in account %s is too large for natsd-%s: %s%s", body, quote(f->subject, quoted),
	    a->name, role_name(p->role), body > FRAME_PAYLOAD_MAX ? "the limit is 64 MiB, so send smaller messages" :
	    "it exceeds the ring, so set natsd.ring_bytes above that size and restart the server", again);
}
