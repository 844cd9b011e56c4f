/*
 * survey - the one place that decides what is wrong with this server.  It turns monitoring data
 * (struct facts) into findings.  A finding is a row of problem_list.h and what it concerns, such as
 * a stream or a server.
 */
#ifndef FRONT_PROBLEM_SURVEY_H
#define FRONT_PROBLEM_SURVEY_H

#include "common/base/arena.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/monitor/problem/problem_list.h"

/* the parts of natsd-js's status report that a survey needs */
#define SURVEY_QUERY (QUERY_STATS | QUERY_TOTALS | QUERY_HEALTH | QUERY_TROUBLE)
#define FINDINGS_MAX 16u /* most findings listed for one problem; further ones are only counted */
#define PROBLEM_TEXT_MAX 1280

#define PROBLEM_ENUM(NAME, ...) PROBLEM_##NAME,
enum problem { PROBLEM_LIST(PROBLEM_ENUM) PROBLEMS };
#undef PROBLEM_ENUM

enum severity { SEVERITY_HINT, SEVERITY_WARNING, SEVERITY_CRITICAL, SEVERITIES };
enum course { COURSE_MAY_PASS, COURSE_STAYS };

struct problem_row {
	const char *cause, *sentence, *cure;
	enum severity severity;
	enum course course;
	unsigned minutes;
};

extern const struct problem_row problem_rows[PROBLEMS];
extern const char *const severity_names[SEVERITIES];
/* "ok", "degraded" or "unavailable", by the severity of the server's worst problem */
extern const char *const state_names[SEVERITIES];

struct finding {
	/* What the problem concerns, such as a stream; may be empty, and may be text that a client
	 * has chosen.  It stays the same while the problem lasts. */
	struct str subject;
	struct str detail;  /* further explanation; may be empty */
	uint64_t count;	    /* cases that this finding covers, such as the replicas on one server */
};

struct survey { /* the problems that one check of the server has found; zeroed, it is empty */
	struct arena memory; /* holds the strings of the findings */
	struct findings {
		struct finding listed[FINDINGS_MAX];
		unsigned n;
		uint64_t count, unlisted;
	} of[PROBLEMS];
	/* a worker, the supervisor or natsd-js has not answered, so problems may be missing */
	bool is_partial;
};

/* survey_needs - adds the data that survey_take() needs.  The accounts are optional and not added:
 * without them only the hint about expired accounts is missing. */
void survey_needs(struct facts_needs *);

/* survey_take - fills an empty survey, which does not borrow from the facts.  0; -1: no memory.  Free it either way. */
int survey_take(struct survey *, const struct facts *);
void survey_free(struct survey *);

/* The highest severity among the findings; SEVERITY_HINT if there are none. */
enum severity survey_worst(const struct survey *);

/* problem_sentence - writes the problem's description, with `subject` in place of "{}".  Returns
 * `out`. */
const char *problem_sentence(enum problem, struct str subject, char out[PROBLEM_TEXT_MAX]);

#endif
