#include "config.h"

#include <ctype.h>
#include <string.h>

#include "common/options/options.h"
#include "natsd-front/request/service.h"
#include "natsd-front/base/cluster_name.h"

#define TAG_MAX 4096 /* bytes of one that is looked for */

void
request_options_free(struct request_options *o)
{
	struct json_text *texts[] = { &o->sort, &o->mqtt_client, &o->user, &o->acc, &o->account,
		&o->filter_subject, &o->test, &o->stream, &o->consumer, &o->filter, &o->name,
		&o->server_name, &o->cluster, &o->host, &o->domain };
	size_t i;

	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		json_text_wipe(texts[i]);
}

static bool
names(const struct json_text *wanted, const char *is, bool exactly)
{
	if (wanted->n == 0)
		return (true);
	if (exactly)
		return (strcmp(is, wanted->p) == 0);
	return (strstr(is, wanted->p) != NULL);
}

/* Among the lines of server_tags, which are in lower case. */
static bool
has_tag(const char *tags, struct str quoted)
{
	char tag[JSON_IN_TEXT_MAX(TAG_MAX)], *at = tag;
	size_t n, i, len;
	bool has = false;

	if (quoted.n > TAG_MAX)
		return (false);
	n = json_in_text(tag, quoted);
	while (n > 0 && isspace((unsigned char)at[n - 1]))
		n--;
	while (n > 0 && isspace((unsigned char)*at))
		at++, n--;
	for (i = 0; i < n; i++)
		at[i] = (char)tolower((unsigned char)at[i]);
	for (; *tags != '\0' && !has; tags += len + (tags[len] == '\n')) {
		len = strcspn(tags, "\n");
		has = len == n && memcmp(tags, at, n) == 0;
	}
	return (has);
}

bool
request_is_for(const struct request_options *r, const struct options *o)
{
	const char *name = o->server_name[0] != '\0' ? o->server_name : o->server_id;
	struct json_value tag;
	size_t at = 0;

	if (!names(&r->server_name, name, r->exact_match) ||
	    !names(&r->host, o->host, r->exact_match) ||
	    !names(&r->cluster, cluster_name(o).p, r->exact_match) ||
	    !names(&r->domain, o->js_domain, true))
		return (false);
	while (r->tags.kind == JSON_ARRAY && json_in_next(&r->tags, &at, &tag))
		if (tag.kind == JSON_STRING && !has_tag(o->server_tags, tag.text))
			return (false);
	return (true);
}
