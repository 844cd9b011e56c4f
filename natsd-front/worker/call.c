#include "config.h"

#include "natsd-front/worker/call.h"

#include <stdlib.h>

bool
call_on(struct worker *w, unsigned worker, const struct call *call)
{
	uint32_t n = (uint32_t)(sizeof(*call) + call->texts[0].n + call->texts[1].n);
	uint8_t *room;
	struct wr out;

	if (worker == w->index) {
		call->fn(w, call);
		return (true);
	}
	if ((room = ring_out_reserve(w->links[worker].to, n)) == NULL)
		return (false);
	out = wr_of(room, n);
	wr_bytes(&out, call, sizeof(*call));
	wr_bytes(&out, call->texts[0].p, call->texts[0].n);
	wr_bytes(&out, call->texts[1].p, call->texts[1].n);
	ring_out_commit(w->links[worker].to, LOCAL_CALL, 0, n, NULL);
	return (true);
}

void
call_run(struct worker *w, const struct ring_rec *rec)
{
	struct rd in = rd_of(rec->data, rec->len);
	struct call call;

	local_read(&in, &call, sizeof(call));
	call.texts[0] = rd_bytes(&in, call.texts[0].n);
	call.texts[1] = rd_bytes(&in, call.texts[1].n);
	call.fn(w, &call);
}

void
call_discard(const struct ring_rec *rec)
{
	struct call call;

	memcpy(&call, rec->data, sizeof(call));
	free(call.block);
}
