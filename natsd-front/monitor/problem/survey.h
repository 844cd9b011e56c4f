/*
 * survey - the only judge of what is wrong with this server.  It turns facts into findings, each a row of
 * problem_list.h with its subject.
 */
#ifndef FRONT_PROBLEM_SURVEY_H
#define FRONT_PROBLEM_SURVEY_H

#include "common/base/arena.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/monitor/problem/problem_list.h"

#define SURVEY_QUERY (QUERY_STATS | QUERY_TOTALS | QUERY_HEALTH | QUERY_TROUBLE) /* what it needs of natsd-js */
#define FINDINGS_MAX 16u /* that are listed of one problem; all are counted */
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
extern const char *const state_names[SEVERITIES]; /* of a server, by its worst finding */

struct finding {
	struct str subject; /* stays the same while the problem lasts; may be empty.  Clients may have chosen it. */
	struct str detail;  /* may be empty */
	uint64_t count;	    /* what it stands for, such as the replicas of a server */
};

struct survey { /* zeroed, it is empty */
	struct arena memory; /* of the texts */
	struct findings {
		struct finding listed[FINDINGS_MAX];
		unsigned n;
		uint64_t count, unlisted;
	} of[PROBLEMS];
	bool is_partial; /* a worker, the supervisor or natsd-js has not answered, so there may be more */
};

/* survey_needs - without the accounts, it only misses the hint that one has expired. */
void survey_needs(struct facts_needs *);

/* survey_take - fills an empty survey, which does not borrow from the facts.  0; -1: no memory.  Free it either way. */
int survey_take(struct survey *, const struct facts *);
void survey_free(struct survey *);

enum severity survey_worst(const struct survey *); /* SEVERITY_HINT also if it has found nothing */

/* problem_sentence - with the subject in its place.  Returns `out`. */
const char *problem_sentence(enum problem, struct str subject, char out[PROBLEM_TEXT_MAX]);

#endif
