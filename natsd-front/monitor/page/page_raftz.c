/*
 * /raftz: the replicated groups of an account.  natsd-raft supplies the content.
 */
#include "config.h"

#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page.h"

static int
raftz_parse(struct page_call *call)
{
	call->acc = params_text(&call->params, "acc");
	call->group = params_text(&call->params, "group");
	return (0);
}

static void
raftz_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->js = (struct frame_query){ .parts = QUERY_RAFTZ, .account = str_of(call->acc),
		.stream = str_of(call->group) };
}

static int
refuse(struct page_call *call, struct buf *out, int status, struct str why)
{
	call->status = status;
	call->text = true;
	return (buf_add_str(out, why));
}

static int
raftz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	bool clustered = f->o->js_cluster_size > 0;
	struct json_out j;

	if (!clustered && !call->message)
		return (refuse(call, out, 404, STR("No Raft nodes registered")));
	if (clustered && f->js_report == NULL)
		return (refuse(call, out, 503, STR("natsd-raft is temporarily unavailable")));
	json_begin(&j, out, page_indent(call, 3));
	json_object_begin(&j);
	if (clustered)
		js_copy_members(&j, pick_path(js_report(f), "raftz"));
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_raftz = {
	.path = "/raftz",
	.counter = FACTS_UNCOUNTED,
	.parse = raftz_parse,
	.needs = raftz_needs,
	.build = raftz_build,
};
