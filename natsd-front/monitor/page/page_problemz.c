/* /problemz: the server's present problems, each with its description and remedy.  The status page
 * shows them. */
#include "config.h"

#include "natsd-front/monitor/page/page.h"
#include "natsd-front/monitor/problem/survey.h"

static void
write_finding(struct json_out *j, enum problem p, const struct finding *found)
{
	char sentence[PROBLEM_TEXT_MAX];

	json_object_begin(j);
	json_kstr(j, "sentence", str_of(problem_sentence(p, found->subject, sentence)));
	json_kstr_oe(j, "subject", found->subject);
	json_kstr_oe(j, "detail", found->detail);
	json_object_end(j);
}

static void
write_problem(struct json_out *j, enum problem p, const struct findings *found)
{
	json_object_begin(j);
	json_kstr(j, "cause", str_of(problem_rows[p].cause));
	json_kstr(j, "severity", str_of(severity_names[problem_rows[p].severity]));
	json_kstr(j, "cure", str_of(problem_rows[p].cure));
	json_key(j, "findings");
	json_array_begin(j);
	for (unsigned i = 0; i < found->n; i++)
		write_finding(j, p, &found->listed[i]);
	json_array_end(j);
	json_ku64_oe(j, "unlisted", found->unlisted);
	json_object_end(j);
}

static int
write_survey(const struct survey *s, struct buf *out)
{
	struct json_out j;

	json_begin(&j, out, 2);
	json_object_begin(&j);
	json_kstr(&j, "state", str_of(state_names[survey_worst(s)]));
	json_key(&j, "problems");
	json_array_begin(&j);
	for (enum problem p = 0; p < PROBLEMS; p++)
		if (s->of[p].count > 0)
			write_problem(&j, p, &s->of[p]);
	json_array_end(&j);
	json_object_end(&j);
	return (json_end(&j));
}

static void
problemz_needs(const struct page_call *call, struct facts_needs *needs)
{
	survey_needs(needs);
	needs->accounts = call->survey == NULL;
}

static int
problemz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct survey survey = { .is_partial = false };
	int rc = survey_take(&survey, f) == 0 ? write_survey(&survey, out) : -1;

	(void)call;
	survey_free(&survey);
	return (rc);
}

static int
survey_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	(void)out;
	return (survey_take(call->survey, f));
}

const struct page page_problemz = {
	.path = "/problemz",
	.counter = FACTS_UNCOUNTED,
	.needs = problemz_needs,
	.build = problemz_build,
};

const struct page page_survey = {
	.path = "survey",
	.counter = FACTS_UNCOUNTED,
	.needs = problemz_needs,
	.build = survey_build,
};
