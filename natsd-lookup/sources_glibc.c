#include "config.h"

#include <sys/utsname.h>

#include <nss.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/buf.h"
#include "natsd-lookup/sources.h"

#define BLANKS " \t\r\n"
#define LIST_MAX 4096

static bool has_myhostname;

/* A source, or a whole "[...]" of actions.  Empty: the line has ended. */
static struct str
next_item(const char **line)
{
	struct str item = { *line + strspn(*line, BLANKS), 0 };

	item.n = strcspn(item.p, item.p[0] == '[' ? "]" : BLANKS "[#");
	item.n += item.p[0] == '[' && item.p[item.n] == ']';
	*line = item.p + item.n;
	return (item);
}

/* False: it is listed already. */
static bool
add_source(struct buf *list, const char *source)
{
	return ((list->len == 0 || memmem(list->data, list->len, source, strlen(source)) == NULL) &&
	    buf_addf(list, "%s ", source) == 0);
}

static void
translate(const char *line, struct buf *list)
{
	bool kept = false; /* the source before these actions */

	for (struct str item; (item = next_item(&line)).n > 0;) {
		if (item.p[0] == '[' && kept)
			(void)buf_addf(list, STR_FMT " ", STR_ARG(item));
		if (str_eq(item, STR("resolve"))) {
			(void)add_source(list, "files");
			(void)add_source(list, "dns");
		}
		has_myhostname |= str_eq(item, STR("myhostname"));
		kept = (str_eq(item, STR("files")) && add_source(list, "files")) ||
		    (str_eq(item, STR("dns")) && add_source(list, "dns"));
	}
}

/* What follows "hosts:"; NULL: the line is about something else. */
static const char *
hosts_entry(const char *line)
{
	line += strspn(line, BLANKS);
	if (strcspn(line, BLANKS ":") != strlen("hosts") || !str_starts(str_of(line), STR("hosts")))
		return (NULL);
	line += strlen("hosts");
	return (line + strspn(line, BLANKS ":"));
}

/* Without an entry, the C library's default needs no module.  Of several, the last one counts. */
int
sources_choose(struct err *e)
{
	FILE *file = fopen(SOURCES_FILE, "re");
	struct buf list = BUF_INIT(LIST_MAX);
	char *line = NULL;
	size_t size = 0;
	int rc = 0;

	if (file == NULL)
		return (0);
	while (getline(&line, &size, file) != -1) {
		const char *entry = hosts_entry(line);

		if (entry == NULL)
			continue;
		list.len = 0;
		has_myhostname = false;
		translate(entry, &list);
	}
	if (list.len > 0 && (buf_add(&list, "", 1) != 0 ||
	    __nss_configure_lookup("hosts", (const char *)list.data) != 0))
		rc = err_set(e, "unable to use the hosts entry of " SOURCES_FILE);
	buf_free(&list);
	free(line);
	(void)fclose(file);
	return (rc);
}

static bool
is_within(struct str name, struct str domain)
{
	size_t at = name.n - domain.n;

	return (name.n >= domain.n && (at == 0 || name.p[at - 1] == '.') &&
	    str_eq_fold((struct str){ name.p + at, domain.n }, domain));
}

bool
sources_is_own_name(const char *name)
{
	struct str s = str_of(name);
	struct utsname own;

	s.n -= str_ends(s, STR("."));
	return (has_myhostname && (is_within(s, STR("localhost")) ||
	    is_within(s, STR("localhost.localdomain")) ||
	    (uname(&own) == 0 && str_eq_fold(s, str_of(own.nodename)))));
}
