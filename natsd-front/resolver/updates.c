/*
 * Without a directory, a JWT that replaces the one in service is noted in memory that the
 * supervisor keeps, so that a revocation outlives this process.  The next front verifies it again.
 *
 * The memory has two halves, of which one holds a log of lines "account TAB JWT".  When that has
 * doubled, the current lines are written to the other half.  One store commits either change.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/cursor.h"
#include "common/message/ctl.h"
#include "common/ring/shm.h"
#include "natsd-front/resolver/resolver_priv.h"

struct update_log {
	_Atomic uint64_t state; /* length * 2 + half */
	uint64_t half_bytes;
	char halves[];
};

struct update_log *
resolver_map_updates(int fd, struct err *err)
{
	size_t bytes = CTL_UPDATES_BYTES;
	struct update_log *log = shm_map_up_to(fd, &bytes, err);

	if (log != NULL)
		log->half_bytes = (bytes - sizeof(*log)) / 2;
	return (log);
}

static char *
half_at(struct update_log *log, size_t half)
{
	return (log->halves + half * log->half_bytes);
}

static void
write_line(struct wr *out, const struct entry *e)
{
	struct str token = str_of(e->update);

	wr_bytes(out, e->name, strlen(e->name));
	wr_u8(out, '\t');
	wr_bytes(out, token.p, token.n);
	wr_u8(out, '\n');
}

static int
rewrite(struct resolver *r)
{
	struct update_log *log = r->setup.updates;
	size_t half = 1 - log->state % 2;
	struct wr out = wr_of(half_at(log, half), log->half_bytes);
	const struct entry *e;

	NAME_LIST_FOREACH(e, &r->entries)
		if (e->update != NULL)
			write_line(&out, e);
	if (wr_end(&out) != 0)
		return (-1);
	log->state = wr_len(&out) * 2 + half;
	r->updates_limit = wr_len(&out) < log->half_bytes / 2 ? wr_len(&out) * 2 : log->half_bytes;
	return (0);
}

static int
append(struct resolver *r, const struct entry *e)
{
	struct update_log *log = r->setup.updates;
	size_t length = log->state / 2;
	struct wr out;

	if (length >= r->updates_limit)
		return (-1);
	out = wr_of(half_at(log, log->state % 2) + length, r->updates_limit - length);
	write_line(&out, e);
	if (wr_end(&out) != 0)
		return (-1);
	log->state += wr_len(&out) * 2;
	return (0);
}

int
updates_note(struct entry *e, struct str token, struct err *err)
{
	struct resolver *r = e->resolver;
	char *previous = e->update;

	if (r->setup.updates == NULL || str_eq(token, str_of(previous)))
		return (0);
	e->update = token.n == 0 ? NULL : strndup(token.p, token.n);
	if ((token.n > 0 && e->update == NULL) || (append(r, e) != 0 && rewrite(r) != 0)) {
		free(e->update);
		e->update = previous;
		return (err_set(err, "no memory to keep the updated JWT"));
	}
	free(previous);
	return (0);
}

int
updates_restore(struct resolver *r, struct err *err)
{
	struct update_log *log = r->setup.updates;

	if (log == NULL)
		return (0);
	if (log->state / 2 > log->half_bytes)
		return (err_set(err, "the log of updated JWTs is damaged"));
	for (struct str rest = { half_at(log, log->state % 2), log->state / 2 }; rest.n > 0;) {
		struct str token = str_cut(&rest, '\n');
		struct entry *e = entry_get(r, str_cut(&token, '\t'));

		if (e == NULL)
			return (err_set(err, "the log of updated JWTs is damaged, or out of memory"));
		free(e->update);
		e->update = NULL;
		if (token.n > 0 && (e->update = strndup(token.p, token.n)) == NULL)
			return (err_set(err, "no memory for the updated JWTs"));
	}
	return (0);
}

struct str
updates_latest(const struct entry *e, struct str token)
{
	const struct trust *trust = e->resolver->settings->trust;

	if (e->update == NULL || trust_issued_at(trust, token, JWT_ACCOUNT) >
	    trust_issued_at(trust, str_of(e->update), JWT_ACCOUNT))
		return (token);
	return (str_of(e->update));
}
