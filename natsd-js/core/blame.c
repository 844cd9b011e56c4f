#include "config.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>

#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/message/ctl.h"
#include "natsd-js/core/blame.h"

#define LONG_ABSENCE_NS (2 * NS_PER_S)
#define BACKLOG_NS (2 * NS_PER_S)
#define FILE_KEY (UINT64_C(1) << 63)
#define FAULT_POINTS 2u /* a fault in a request has 1 */
#define POINTS_MAX 4u
#define KILLS_MAX 3u
#define REOPEN_PAUSE_MAX_NS (3600 * NS_PER_S)

struct suspect {
	uint64_t key;
	int64_t died_at; /* monotonic */
	unsigned points, kills;
	enum work work;
};

struct shared {
	_Atomic uint64_t in_work;
	int64_t alive_at;
	uint32_t count;
	struct suspect suspects[BLAME_SUSPECTS];
	int64_t reopen_at, reopen_pause; /* see blame_allows_reopening */
};
static_assert(sizeof(struct shared) <= HUB_BLAME_BYTES, "it fits its memory");

static struct shared unattached, *shared = &unattached;
static uint32_t process_number;
static int64_t first_turn_at, absence;
_Atomic uint64_t *blame_slot = &unattached.in_work;

uint64_t
blame_key(uint64_t parent, struct str name)
{
	return (XXH3_64bits_withSeed(name.p, name.n, parent) & BLAME_KEY_MASK & ~FILE_KEY);
}

uint64_t
blame_key_of_file(unsigned storage, uint64_t uid)
{
	return (FILE_KEY | uid << 4 | storage << 3);
}

void
blame_alive(int64_t now)
{
	if (first_turn_at == 0) {
		first_turn_at = now;
		absence = shared->alive_at == 0 ? 0 : now - shared->alive_at;
	}
	if (absence < LONG_ABSENCE_NS || now - first_turn_at > BACKLOG_NS)
		shared->alive_at = now;
}

int64_t
blame_absence(void)
{
	if (first_turn_at == 0)
		blame_alive(mono_now().ns);
	return (absence);
}

bool
blame_allows_reopening(int64_t now)
{
	if (now < shared->reopen_at)
		return (false);
	if (shared->reopen_pause == 0 || now - shared->reopen_at > REOPEN_PAUSE_MAX_NS)
		shared->reopen_pause = NS_PER_S;
	else if (shared->reopen_pause < REOPEN_PAUSE_MAX_NS)
		shared->reopen_pause *= 2;
	shared->reopen_at = now + shared->reopen_pause;
	return (true);
}

/* ---- the suspects ---- */

static bool
is_guilty(const struct suspect *s)
{
	return (s->points >= POINTS_MAX || s->kills >= KILLS_MAX);
}

static struct suspect *
find(uint64_t key)
{
	for (uint32_t i = 0; i < shared->count; i++)
		if (shared->suspects[i].key == key)
			return (&shared->suspects[i]);
	return (NULL);
}

static void
drop(struct suspect *s)
{
	*s = shared->suspects[shared->count - 1];
	shared->count--;
}

static void
count_death(uint64_t key, enum work work, bool fault, int64_t now)
{
	struct suspect *s = find(key);

	if ((!fault && work == WORK_REQUEST) || (s == NULL && shared->count == BLAME_SUSPECTS))
		return;
	if (s == NULL) {
		*(s = &shared->suspects[shared->count]) = (struct suspect){ .key = key };
		shared->count++;
	}
	if (is_guilty(s))
		return;
	s->died_at = now;
	s->work = work;
	if (fault)
		s->points += work == WORK_REQUEST ? 1 : FAULT_POINTS;
	s->kills += work != WORK_REQUEST;
}

static void
forget_kills_in_loading(uint64_t except)
{
	for (struct suspect *s = shared->suspects; s < shared->suspects + shared->count; s++)
		if (s->work == WORK_LOAD && s->key != except && !is_guilty(s))
			s->kills = 0;
}

void
blame_attach(void *memory, bool after_fault, uint32_t life)
{
	int64_t now = mono_now().ns;
	uint64_t in_work;

	shared = memory;
	blame_slot = &shared->in_work;
	process_number = life;
	for (uint32_t i = shared->count; i-- > 0;)
		if (!is_guilty(&shared->suspects[i]) && now - shared->suspects[i].died_at > BLAME_WINDOW_NS)
			drop(&shared->suspects[i]);
	in_work = atomic_exchange(&shared->in_work, 0);
	if ((in_work & ~BLAME_KEY_MASK) != WORK_LOAD)
		forget_kills_in_loading(in_work & BLAME_KEY_MASK);
	if (in_work != 0)
		count_death(in_work & BLAME_KEY_MASK, (enum work)(in_work & ~BLAME_KEY_MASK), after_fault, now);
}

/* One more death takes such an asset offline again. */
void
blame_detach(void)
{
	for (struct suspect *s = shared->suspects; s < shared->suspects + shared->count; s++)
		if (is_guilty(s))
			*s = (struct suspect){ .key = s->key, .died_at = mono_now().ns,
				.points = POINTS_MAX - 1, .kills = KILLS_MAX - 1 };
	blame_nobody();
	shared = &unattached;
	blame_slot = &shared->in_work;
}

const char *
blame_reason(uint64_t key)
{
#define REASON(work) "natsd-js died repeatedly while " work "; delete it, or try it again with --signal restart-js"
	static const char *const reasons[] = { [WORK_LOAD] = REASON("loading it"),
		[WORK_TIMER] = REASON("running its timers"), [WORK_APPLY] = REASON("applying its log"),
		[WORK_REPORT] = REASON("reporting on it"), [WORK_REQUEST] = REASON("serving its requests"),
		[WORK_ASSIGNMENT] = REASON("reading its assignment") };
#undef REASON
	const struct suspect *s = find(key);

	return (s != NULL && is_guilty(s) ? reasons[s->work] : NULL);
}

unsigned
blame_files(unsigned storage, uint64_t *uids)
{
	unsigned n = 0;

	for (const struct suspect *s = shared->suspects; s < shared->suspects + shared->count; s++)
		if (is_guilty(s) && (s->key & (FILE_KEY | 0xf)) == blame_key_of_file(storage, 0))
			uids[n++] = (s->key & ~FILE_KEY) >> 4;
	return (n);
}

bool
blame_is_suspect(uint64_t key)
{
	return (find(key) != NULL);
}

void
blame_changed(uint64_t key)
{
	struct suspect *s = find(key);

	if (s != NULL && !is_guilty(s))
		s->kills = 0;
}

void
blame_forget(uint64_t key)
{
	struct suspect *s = find(key);

	if (s != NULL)
		drop(s);
}

#ifdef NATSD_KILLPOINTS
void
blame_stage(struct str name, enum work work)
{
	static const char *const names[] = { [WORK_LOAD] = "load", [WORK_TIMER] = "timer",
		[WORK_APPLY] = "apply", [WORK_REPORT] = "report", [WORK_REQUEST] = "request",
		[WORK_ASSIGNMENT] = "assignment" };
	static unsigned visits;
	struct str how = str_cut(&name, '-'), what = str_cut(&name, '-');
	uint64_t last;

	if (name.n == 0 || !str_eq(what, str_of(names[work])) || num_parse_u64(name, 0, 1000, &last) != 0 ||
	    process_number > last || (work == WORK_ASSIGNMENT && process_number == 1))
		return;
	if (str_eq(how, STR("fault")))
		bug("a staged fault");
	if (str_eq(how, STR("kill")) || (str_eq(how, STR("later")) && ++visits == 4))
		(void)raise(SIGKILL);
}
#endif
