/* supervise_asks - answers the front's requests that need file access: resource usage, outdated
 * executables, and the credentials of leaf connections. */
#include "config.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cursor.h"
#include "natsd-supervisor/children/store_dir.h"
#include "natsd-supervisor/children/supervise_priv.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/platform/usage.h"

#define CREDS_WAITING_BYTES ((size_t)16 << 20)
#define SURVEY_EVERY_MS 1000

/* ---- outdated programs ---- */

static void
survey_installed(void *ctx)
{
	struct supervise *s = ctx;
	struct installed_survey *v = &s->survey;

	(void)program_resolve_start_path(s->started_as, &s->own, v->installation);
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		v->found[i] = program_installed(s->children[i].child.role, v->installation);
}

static void
on_surveyed(void *ctx)
{
	struct installed_survey *v = &((struct supervise *)ctx)->survey;

	memcpy(v->known, v->found, sizeof(v->known));
}

/*
 * Starts a background check of which executables are installed, to find outdated programs.  The
 * previous result is used until it ends.  Skipped during a restart, when another thread may be
 * writing s->installation.
 */
static void
begin_survey(struct supervise *s)
{
	struct installed_survey *v = &s->survey;

	if (v->chore.busy || s->restart.step != RESTART_IDLE || mono_before(mono_now(), v->next_at))
		return;
	v->next_at = mono_add_ms(mono_now(), SURVEY_EVERY_MS);
	memcpy(v->installation, s->installation, sizeof(v->installation));
	chore_start(s->setup.chores, &v->chore, survey_installed, on_surveyed, s);
}

void
usage_note_installed(struct supervise *s)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		s->survey.known[i] = s->children[i].installed;
}

static bool
is_outdated(const struct program *running, struct file_id installed)
{
	return (installed.ino != 0 && !file_id_equal(running->id, installed));
}

/* Returns the ROLE_* bits of the programs whose installed executable is not the one running.  The
 * supervisor is compared with the keeper's entry, since they share an executable. */
static uint32_t
outdated_roles(const struct supervise *s)
{
	uint32_t roles = is_outdated(&s->own, s->survey.known[SUPERVISE_KEEPER]) ? ROLE_SUPERVISOR : 0;

	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && is_outdated(&s->children[i].program, s->survey.known[i]))
			roles |= s->children[i].child.role;
	return (roles);
}

/* ---- processor, memory and disk ---- */

static struct usage
usage_of_all(const struct supervise *s)
{
	pid_t pids[SUPERVISE_CHILDREN + 1];
	unsigned n = 0;

	pids[n++] = getpid();
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].child.pid != 0)
			pids[n++] = s->children[i].child.pid;
	return (usage_of(pids, n));
}

static uint64_t
cpu_permille(struct supervise *s, uint64_t cpu_ns)
{
	struct mono now = mono_now();
	int64_t passed = mono_diff_ns(now, s->usage_asked);

	if (passed >= NS_PER_S) { /* the kernel counts in ticks, too coarse for a shorter time */
		s->usage_permille = cpu_ns > s->usage_cpu_ns ?
		    (cpu_ns - s->usage_cpu_ns) * 1000 / (uint64_t)passed : 0;
		s->usage_asked = now;
		s->usage_cpu_ns = cpu_ns;
	}
	return (s->usage_permille);
}

static uint64_t
resident_bytes(const struct supervise *s, struct usage u)
{
	return (u.rss_bytes + (s->setup.storage == NULL ? 0 : volatile_bytes(&s->setup.storage->memory)));
}

uint64_t
usage_resident_bytes(const struct supervise *s)
{
	return (resident_bytes(s, usage_of_all(s)));
}

void
usage_answer(struct supervise *s)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	const struct storage *st = s->setup.storage;
	struct ctl_usage m = { .token = s->space.token };
	struct usage u;
	struct err e;

	s->space.token = 0;
	if (m.token == 0 || front->child.ctl == NULL || front->child.life != s->space.life)
		return;
	u = usage_of_all(s);
	m.cpu_ns = u.cpu_ns;
	m.cpu_permille = cpu_permille(s, u.cpu_ns);
	m.rss_bytes = resident_bytes(s, u);
	if (st != NULL && st->files != -1) {
		m.disk_bytes = s->space.known[0];
		m.disk_free_bytes = s->space.known[1];
	}
	m.reload_failed = *s->setup.reload_failed;
	m.gave_up_memory_streams = *s->setup.gave_up_memory_streams;
	m.outdated = outdated_roles(s);
	m.log_dropped = logserver_dropped(s->setup.log);
	if (ctl_send_usage(front->child.ctl, &m, &e) != 0)
		log_warn("usage: %s", e.text);
	supervise_flush(front);
}

static void
measure_space(void *ctx)
{
	struct disk_space *d = &((struct supervise *)ctx)->space;

	store_dir_space(d->dir, &d->measured[0], &d->measured[1]);
	close(d->dir);
}

static void
on_space_measured(void *ctx)
{
	struct supervise *s = ctx;

	s->space.known[0] = s->space.measured[0];
	s->space.known[1] = s->space.measured[1];
	usage_answer(s);
}

/* Answers the front's request for resource usage after measuring the disk in the background.  If
 * the file system hangs, the next tick or request answers with the last known space. */
void
usage_asked(struct supervise *s, uint64_t token)
{
	const struct storage *st = s->setup.storage;
	struct disk_space *d = &s->space;

	begin_survey(s);
	d->token = token;
	d->life = s->children[SUPERVISE_FRONT].child.life;
	if (!d->chore.busy && st != NULL && st->files != -1 &&
	    (d->dir = fcntl(st->files, F_DUPFD_CLOEXEC, 0)) != -1)
		chore_start(s->setup.chores, &d->chore, measure_space, on_space_measured, s);
	else
		usage_answer(s);
}

/* ---- credentials of leaf remotes ---- */

static void read_next_creds(struct supervise *);

static void
read_creds(void *ctx)
{
	struct creds_asks *c = &((struct supervise *)ctx)->creds;

	c->fd = leaf_share_credentials(c->configured ? c->file : NULL, &c->why);
}

/* Sends the front the credentials that were read for a leaf remote, and starts the next read.  The
 * leaf connection waits for this reply, so if it cannot be sent, the front is killed and
 * restarted. */
static void
on_creds_read(void *ctx)
{
	struct supervise *s = ctx;
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	struct creds_asks *c = &s->creds;
	struct ctl_creds m = { { c->file, c->file_len } };

	if (front->child.ctl != NULL && front->child.life == c->file_life &&
	    (c->fd == -1 || ctl_send_creds(front->child.ctl, &m, c->fd, &c->why) != 0))
		child_kill_after(&front->child, &c->why);
	if (c->fd != -1)
		close(c->fd);
	supervise_flush(front);
	read_next_creds(s);
}

static void
read_next_creds(struct supervise *s)
{
	struct creds_asks *c = &s->creds;
	struct rd in = rd_of(c->waiting.data, c->waiting.len);
	struct str file;

	if (c->chore.busy || c->waiting.len == 0 || s->stopping)
		return;
	file = rd_str32(&in);
	str_terminate(c->file, sizeof(c->file), file);
	c->file_len = strlen(c->file);
	c->file_life = c->life;
	c->configured = leaf_has_credentials(&s->options, file);
	buf_drop_front(&c->waiting, c->waiting.len - rd_left(&in));
	chore_start(s->setup.chores, &c->chore, read_creds, on_creds_read, s);
}

void
creds_asked(struct supervise *s, struct str file)
{
	struct child *front = &s->children[SUPERVISE_FRONT].child;
	struct creds_asks *c = &s->creds;
	size_t bytes = sizeof(uint32_t) + file.n;
	uint8_t *room;
	struct wr out;

	if (c->life != front->life) {
		buf_free(&c->waiting);
		c->waiting = BUF_INIT(CREDS_WAITING_BYTES);
		c->life = front->life;
	}
	if ((room = buf_room(&c->waiting, bytes)) == NULL) {
		child_kill(front, "too many requests for credentials");
		return;
	}
	out = wr_of(room, bytes);
	wr_str32(&out, file);
	c->waiting.len += bytes;
	read_next_creds(s);
}
