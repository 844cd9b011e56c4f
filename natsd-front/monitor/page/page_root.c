/*
 * The root page: status.html, which is ASCII, with the links to the other pages filled in.
 */
#include "config.h"

#include <string.h>

#include "natsd-front/monitor/http/http_url.h"
#include "natsd-front/monitor/page/page.h"

#define SOURCE "https://github.com/nats-io/nats-server/tree/v" NATS_VERSION
#define HELP "https://docs.nats.io/running-a-nats-service/nats_admin/monitoring"
#define LINKS_MARK "<!-- links -->\n"

extern const char status_html[]; /* the build makes it from status.html */

static const struct {
	const char *path, *label;
} links[] = {
	{ "/varz", "General" },
	{ "/jsz", "JetStream" },
	{ "/connz", "Connections" },
	{ "/accountz", "Accounts" },
	{ "/accstatz", "Account Stats" },
	{ "/subsz", "Subscriptions" },
	{ "/routez", "Routes" },
	{ "/leafz", "LeafNodes" },
	{ "/gatewayz", "Gateways" },
	{ "/raftz", "Raft Groups" },
	{ "/healthz", "Health Probe" },
	{ "/debug/vars", "Expvar" },
};

static int
write_links(const struct facts *f, struct buf *out)
{
	struct buf base = BUF_INIT(4096), shown = BUF_INIT(65536);
	unsigned i;
	int rc = -1;

	if (http_base_clean(str_of(f->o->http_base_path), &base) != 0)
		goto out;
	if (base.len > 1 && http_path_encode(buf_str(&base), &shown) != 0)
		goto out;
	for (i = 0; i < sizeof(links) / sizeof(links[0]); i++) {
		if (buf_addf(out, "<a href=." STR_FMT "%s>%s</a>\n", (int)shown.len,
			shown.len == 0 ? "" : (const char *)shown.data, links[i].path,
			links[i].label) != 0)
			goto out;
	}
	rc = buf_add_str(out, STR("<a href=\"" HELP "\">Help</a>\n"
	    "<a href=\"" SOURCE "\">v" NATS_VERSION "</a>\n"));
out:
	buf_free(&base);
	buf_free(&shown);
	return (rc);
}

static int
root_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const char *mark = strstr(status_html, LINKS_MARK);

	(void)call;
	if (buf_add(out, status_html, (size_t)(mark - status_html)) != 0 || write_links(f, out) != 0)
		return (-1);
	return (buf_add_str(out, str_of(mark + strlen(LINKS_MARK))));
}

const struct page page_root = {
	.path = "/",
	.counter = FACTS_ROOT,
	.count_first = true,
	.kind = PAGE_HTML,
	.build = root_build,
};
