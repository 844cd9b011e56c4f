#include "config.h"

#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/role/dry_run.h"

void
dry_run_ask(struct dry_runs *runs, struct ring_out *to, const struct frame_msg *msg,
    struct msg_trace *t)
{
	struct frame_msg copy = *msg;

	copy.flags |= FRAME_MSG_DRY_RUN;
	copy.tail.serial = ++runs->asked;
	if (frame_send_msg(to, &copy, NULL) == 0 && id_table_put(&runs->traces, runs->asked, t) == 0)
		msg_trace_hold(t);
}

void
dry_run_answer(struct dry_runs *runs, struct worker *w, const struct frame_traced *f)
{
	if (f->stream.n != 0)
		msg_trace_jetstream(id_table_get(&runs->traces, f->token), f);
	while (runs->answered < f->token && runs->answered < runs->asked) {
		msg_trace_done(w, id_table_get(&runs->traces, ++runs->answered));
		id_table_remove(&runs->traces, runs->answered);
	}
}

void
dry_runs_end(struct dry_runs *runs, struct worker *w)
{
	dry_run_answer(runs, w, &(struct frame_traced){ .token = runs->asked });
}

void
dry_runs_free(struct dry_runs *runs)
{
	dry_runs_end(runs, NULL);
	id_table_free(&runs->traces);
}
