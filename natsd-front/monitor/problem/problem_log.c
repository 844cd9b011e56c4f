#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/monitor/problem/problem_log.h"
#include "natsd-front/monitor/problem/survey.h"
#include "natsd-front/worker/helpers.h"

#define EVERY_NS (10 * NS_PER_S)
#define MINUTE_NS (60 * NS_PER_S)

struct episode { /* a problem that every check has found, beginning at `since` */
	char *subject; /* what it concerns, such as a stream; NULL: this slot is free */
	struct mono since;
	bool is_logged;
};

struct problem_log {
	struct helper_job job; /* must be first, for casts */
	struct shared *shared;

	/* Only worker 0 uses these. */
	struct mono due;
	bool is_busy;

	/* Only the helper thread uses this. */
	struct episode episodes[PROBLEMS][FINDINGS_MAX];
};

/* ---- on the helper thread ---- */

static bool
is_found(const struct findings *found, const struct episode *e)
{
	for (unsigned i = 0; i < found->n; i++)
		if (str_eq(found->listed[i].subject, str_of(e->subject)))
			return (true);
	return (false);
}

/* Forgets the cases of problem `p` that the latest health survey no longer finds, and logs the end
 * of those whose start was logged.  If the survey is incomplete, logged cases are kept, since they
 * may still exist. */
static void
end_episodes(struct episode *episodes, enum problem p, const struct survey *s)
{
	bool is_certain = !s->is_partial && s->of[p].unlisted == 0;
	char sentence[PROBLEM_TEXT_MAX];

	for (struct episode *e = episodes; e < episodes + FINDINGS_MAX; e++) {
		if (e->subject == NULL || is_found(&s->of[p], e) || (e->is_logged && !is_certain))
			continue;
		if (e->is_logged)
			log_info("Problem %s has ended. It was: %s", problem_rows[p].cause,
			    problem_sentence(p, str_of(e->subject), sentence));
		free(e->subject);
		*e = (struct episode){ .subject = NULL };
	}
}

/* Finds or adds the entry for this subject.  NULL: no free slot, or no memory. */
static struct episode *
episode_of(struct episode *episodes, struct str subject, struct mono now)
{
	struct episode *vacant = NULL;

	for (struct episode *e = episodes; e < episodes + FINDINGS_MAX; e++) {
		if (e->subject == NULL)
			vacant = e;
		else if (str_eq(str_of(e->subject), subject))
			return (e);
	}
	if (vacant == NULL || (vacant->subject = strndup(subject.n > 0 ? subject.p : "", subject.n)) == NULL)
		return (NULL);
	vacant->since = now;
	return (vacant);
}

static void
log_beginning(enum problem p, const struct finding *found)
{
	char sentence[PROBLEM_TEXT_MAX];
	bool has_detail = found->detail.n > 0;

	log_warn("Problem %s: %s%s" STR_FMT "%s Cure: %s", problem_rows[p].cause, problem_sentence(p, found->subject, sentence),
	    has_detail ? " (" : "", STR_ARG(found->detail), has_detail ? ")" : "", problem_rows[p].cure);
}

static void
begin_episodes(struct episode *episodes, enum problem p, const struct findings *found, struct mono now)
{
	int64_t patience = problem_rows[p].course == COURSE_STAYS ? 0 : problem_rows[p].minutes * MINUTE_NS;

	for (unsigned i = 0; i < found->n; i++) {
		struct episode *e = episode_of(episodes, found->listed[i].subject, now);

		if (e != NULL && !e->is_logged && mono_diff_ns(now, e->since) >= patience) {
			log_beginning(p, &found->listed[i]);
			e->is_logged = true;
		}
	}
}

static void
follow(struct problem_log *l, const struct survey *s)
{
	for (enum problem p = 0; p < PROBLEMS; p++) {
		if (problem_rows[p].severity == SEVERITY_HINT)
			continue;
		end_episodes(l->episodes[p], p, s);
		begin_episodes(l->episodes[p], p, &s->of[p], mono_now());
	}
}

static void
take_survey(struct helper_job *job)
{
	struct problem_log *l = (struct problem_log *)job;
	struct survey survey = { .is_partial = false };
	struct page_call call = { .page = &page_survey, .survey = &survey };
	struct err e;

	if (press_make(l->shared->press, &call, NULL, &e) == 0)
		follow(l, &survey);
	else
		log_debug("survey of problems: %s", e.text);
	survey_free(&survey);
}

/* ---- on the first worker ---- */

static void
on_done(struct helper_job *job, struct worker *w)
{
	struct problem_log *l = (struct problem_log *)job;

	l->is_busy = false;
	l->due = mono_add_ns(w->now, EVERY_NS);
}

static void
on_drop(struct helper_job *job)
{
	(void)job;
}

/* On worker 0, starts a check for problems if one is due.  There is none during shutdown or lame
 * duck mode, when links are closed on purpose. */
void
problem_log_tick(struct worker *w)
{
	struct problem_log *l = w->shared->problem_log;

	if (w->index == 0 && l != NULL && !l->is_busy && !w->lame && !w->stopping && !mono_before(w->now, l->due))
		l->is_busy = helpers_submit(w->shared->helpers, &l->job);
}

/* ---- start and end ---- */

struct problem_log *
problem_log_new(struct shared *sh)
{
	struct problem_log *l = calloc(1, sizeof(*l));

	if (l == NULL)
		return (NULL);
	l->job = (struct helper_job){ .class = HELPER_PAGES, .is_never_refused = true, .work = take_survey,
		.done = on_done, .drop = on_drop };
	l->shared = sh;
	l->due = mono_add_ns(mono_now(), EVERY_NS);
	return (l);
}

void
problem_log_free(struct problem_log *l)
{
	if (l == NULL)
		return;
	for (enum problem p = 0; p < PROBLEMS; p++)
		for (unsigned i = 0; i < FINDINGS_MAX; i++)
			free(l->episodes[p][i].subject);
	free(l);
}
