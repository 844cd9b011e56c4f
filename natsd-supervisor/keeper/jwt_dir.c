#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-supervisor/keeper/files.h"
#include "natsd-supervisor/keeper/jwt_dir.h"

#define LIVE ".jwt"
#define DELETED ".jwt.deleted"
#define SCAN_STEP 64 /* directory entries read in one step of a scan */

struct file_name {
	char text[NKEY_PUBLIC_TEXT + sizeof(DELETED)];
};

/* ---- files ---- */

static struct file_name
name_of(struct str account, const char *suffix)
{
	struct file_name name;

	snprintf(name.text, sizeof(name.text), STR_FMT "%s", STR_ARG(account), suffix);
	return (name);
}

static int
read_file(const struct jwt_dir *d, struct file_name name, struct str *text, struct arena *arena,
    struct err *e)
{
	return (keeper_file_read(d->fd, name.text, JWT_MAX, text, arena, e));
}

static int
remove_file(const struct jwt_dir *d, struct file_name name, struct err *e)
{
	if (unlinkat(d->fd, name.text, 0) != 0)
		return (errno == ENOENT ? 0 : err_sys(e, "remove %s", name.text));
	return (fsync(d->fd) != 0 ? err_sys(e, "remove %s", name.text) : 0);
}

static int
write_file(const struct jwt_dir *d, const struct keep_msg *m, const char *suffix, struct err *e)
{
	struct file_name name = name_of(m->account, suffix);

	return (keeper_file_write(d->fd, name.text, m->text, e));
}

/* ---- requests ---- */

static int
save(const struct jwt_dir *d, const struct keep_msg *m, struct arena *arena, struct err *e)
{
	struct str stored, deletion;
	struct jwt jwt;

	if (trust_account(d->trust, TRUST_NOW, m->account, m->text, &jwt, arena, e) != 0 ||
	    read_file(d, name_of(m->account, LIVE), &stored, arena, e) != 0 ||
	    read_file(d, name_of(m->account, DELETED), &deletion, arena, e) != 0 ||
	    trust_check_newer(d->trust, &jwt, stored, deletion, e) != 0)
		return (-1);
	if (!str_eq(stored, m->text) && write_file(d, m, LIVE, e) != 0)
		return (-1);
	return (remove_file(d, name_of(m->account, DELETED), e));
}

static int
delete_account(const struct jwt_dir *d, const struct keep_msg *m, struct arena *arena, struct err *e)
{
	struct str stored, earlier;
	struct strs accounts;
	struct jwt jwt;

	if (trust_deletion(d->trust, m->text, false, &jwt, &accounts, arena, e) != 0 ||
	    read_file(d, name_of(m->account, LIVE), &stored, arena, e) != 0 ||
	    read_file(d, name_of(m->account, DELETED), &earlier, arena, e) != 0)
		return (-1);
	if (!strs_has(accounts, m->account))
		return (err_set(e, "the request does not name this account"));
	if (trust_issued_at(d->trust, stored, JWT_ACCOUNT) > jwt.issued_at)
		return (err_set(e, TRUST_REISSUED));
	if (options_keep_deletions(d->trust->options) &&
	    trust_issued_at(d->trust, earlier, JWT_GENERIC) <= jwt.issued_at &&
	    write_file(d, m, DELETED, e) != 0)
		return (-1);
	return (remove_file(d, name_of(m->account, LIVE), e));
}

static int
evict(const struct jwt_dir *d, struct str account, struct arena *arena, struct err *e)
{
	struct str stored;
	struct jwt jwt;

	if (read_file(d, name_of(account, LIVE), &stored, arena, e) != 0)
		return (-1);
	if (d->trust->options->resolver == RESOLVER_FULL && stored.n > 0 &&
	    (jwt_parse(&jwt, stored, JWT_ACCOUNT, arena, e) != 0 || jwt.expires <= 0 ||
		jwt.expires > jwt_now()))
		return (err_set(e, "the JWT has not expired"));
	return (remove_file(d, name_of(account, LIVE), e));
}

static int
send_file(const struct jwt_dir *d, enum keep_type type, struct str account, struct evbuffer *out,
    struct err *e)
{
	struct keep_msg m = { .type = type, .account = account };
	struct arena arena = ARENA_INIT;
	int rc = read_file(d, name_of(account, type == KEEP_ACCOUNT ? LIVE : DELETED), &m.text,
	    &arena, e);

	if (m.text.n > 0 && keep_write(out, &m) != 0)
		rc = err_set(e, "out of memory");
	arena_free(&arena);
	return (rc);
}

static void
scan_file(const struct jwt_dir *d, const char *name, struct evbuffer *out)
{
	struct str account = { name, strcspn(name, ".") };
	bool live = strcmp(name + account.n, LIVE) == 0;
	struct err e;

	if (nkey_is(account, NKEY_ACCOUNT) && (live || strcmp(name + account.n, DELETED) == 0) &&
	    send_file(d, live ? KEEP_ACCOUNT : KEEP_DELETION, account, out, &e) != 0)
		log_error("Resolver directory: %s", e.text);
}

void
jwt_dir_end_scan(struct jwt_dir *d)
{
	if (d->scan != NULL)
		closedir(d->scan);
	d->scan = NULL;
}

static int
scan_step(struct jwt_dir *d, struct evbuffer *out, struct err *e)
{
	const struct dirent *entry;

	if (d->scan == NULL && (d->scan = keeper_dir_list(d->fd, e)) == NULL)
		return (-1);
	for (int i = 0; i < SCAN_STEP && d->scan != NULL; i++) {
		if ((entry = readdir(d->scan)) != NULL)
			scan_file(d, entry->d_name, out);
		else
			jwt_dir_end_scan(d);
	}
	return (0);
}

static int
execute(struct jwt_dir *d, const struct keep_msg *m, struct evbuffer *out, struct arena *arena,
    struct err *e)
{
	switch (m->type) {
	case KEEP_SCAN:
		return (scan_step(d, out, e));
	case KEEP_READ:
		return (send_file(d, KEEP_ACCOUNT, m->account, out, e));
	case KEEP_SAVE:
		return (save(d, m, arena, e));
	case KEEP_DELETE:
		return (delete_account(d, m, arena, e));
	case KEEP_EVICT:
		return (evict(d, m->account, arena, e));
	case KEEP_ACCOUNT:
	case KEEP_DELETION:
	case KEEP_DONE:
	case KEEP_OCSP:
	case KEEP_STAPLE:
		break;
	}
	return (err_set(e, "not a request"));
}

int
jwt_dir_serve(struct jwt_dir *d, struct evbuffer *in, struct evbuffer *out)
{
	struct keep_msg m, done = { .type = KEEP_DONE };
	struct arena arena = ARENA_INIT;
	int rc = keep_peek(in, &m);
	struct err e;

	if (rc != 1)
		return (rc);
	if (execute(d, &m, out, &arena, &e) != 0)
		done.text = str_of(e.text);
	arena_free(&arena);
	if (d->scan != NULL)
		return (1);
	keep_drain(in, &m);
	return (keep_write(out, &done) == 0 ? 1 : -1);
}
