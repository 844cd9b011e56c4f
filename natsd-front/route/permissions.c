/* Imports limit the subscriptions that we announce, exports those that we accept. */
#include "config.h"

#include <stdlib.h>

#include "natsd-front/auth/permit.h"
#include "natsd-front/route/route.h"

/* With room for one more entry. */
static bool
make_list(struct access_list *to, const struct json_strs *from, bool given)
{
	*to = (struct access_list){ calloc(from->n + 1, sizeof(*to->at)), from->n, given };
	for (unsigned i = 0; to->at != NULL && i < from->n; i++)
		to->at[i].subject = from->list[i];
	return (to->at != NULL);
}

int
permissions_compile(const struct link_subjects *lists, bool imports, struct permit **out)
{
	struct access_permissions p = { .index = 0 };
	struct access_list *allow = imports ? &p.pub_allow : &p.sub_allow;
	struct access_list *deny = imports ? &p.pub_deny : &p.sub_deny;
	struct err e;

	*out = NULL;
	if (lists == NULL || lists->allow.n + lists->deny.n == 0)
		return (0);
	if (make_list(allow, &lists->allow, lists->allow.n != 0) &&
	    make_list(deny, &lists->deny, lists->deny.n != 0)) {
		allow->at[allow->n++].subject = STR("$MQTT.>"); /* only a deny list stops these */
		*out = permit_new(&p, &e);
	}
	free(allow->at);
	free(deny->at);
	return (*out != NULL ? 0 : -1);
}

static int
load_one(struct str json, bool imports, struct permit **out)
{
	struct link_subjects lists = { .allow.n = 0 };
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	int rc = 0;

	if (json.n != 0)
		rc = json_record_take(json, &link_subjects_record, &lists, &arena, false, why);
	if (rc == 0)
		rc = permissions_compile(&lists, imports, out);
	arena_free(&arena);
	return (rc);
}

struct cluster_permits *
permissions_load(const struct options *o)
{
	struct cluster_permits *p = calloc(1, sizeof(*p));
	struct str text = str_of(o->cluster_permissions);

	if (p == NULL || (load_one(str_cut(&text, '\n'), true, &p->imports) == 0 && load_one(text, false, &p->exports) == 0))
		return (p);
	permissions_free(&p->retire);
	return (NULL);
}

void
permissions_free(struct qsbr_head *head)
{
	struct cluster_permits *p = (struct cluster_permits *)head;

	permit_free(p->imports);
	permit_free(p->exports);
	free(p);
}

void
cluster_write_permissions(struct json_out *j, struct str text)
{
	static const char *const keys[] = { "import", "export" };

	for (unsigned i = 0; i < 2; i++) {
		struct str json = str_cut(&text, '\n');

		if (json.n != 0) {
			json_key(j, keys[i]);
			json_raw(j, json);
		}
	}
}

void
permissions_print(struct buf *out, const struct link_info *info)
{
	const struct link_subjects *lists[] = { info->import, info->export };
	struct json_out j;

	out->len = 0;
	for (unsigned i = 0; i < 2; i++) {
		json_begin(&j, out, 0);
		if (lists[i] != NULL)
			json_record_write(&j, &link_subjects_record, lists[i]);
		if (j.failed || buf_add(out, "\n", 1) != 0) {
			out->len = 0;
			return;
		}
	}
}

bool
permissions_import(const struct permit *p, struct str subject)
{
	return (p == NULL || permit_publish(p, subject));
}

bool
permissions_export(const struct permit *p, struct str subject)
{
	return (p == NULL || permit_subscribe(p, subject, STR_NONE));
}
