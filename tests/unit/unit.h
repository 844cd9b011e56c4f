/*
 * unit - the main() of a unit test over check: a suite of one test case, run, counted.
 *
 *	UNIT_MAIN("num", tcase_add_test(tc, parse_size); tcase_add_test(tc, put_u64);)
 */
#ifndef TESTS_UNIT_UNIT_H
#define TESTS_UNIT_UNIT_H

#include <check.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>

/*
 * check writes the place of every assertion that holds to a file, which costs more than most of the
 * code under test.  A failed assertion still names its line, and a crash its test.
 */
#define _mark_point(file, line) ((void)0)

/* unit_rows - one test for each row of a table; the test finds its row at _i. */
#define unit_rows(tc, test, table) \
	tcase_add_loop_test(tc, test, 0, (int)(sizeof(table) / sizeof((table)[0])))

/* A test that takes longer counts as hung.  Long forms do up to a hundred times the work, but check counts a test's
 * microseconds in an int, and reports an error for one that passes after 2,147 s. */
#define UNIT_SECONDS (getenv("NATSD_LONG") != NULL ? 2100 : 400)

/* unit_threads_only - a build that looks for races: who has no threads takes minutes there, and has nothing to say. */
static inline bool
unit_threads_only(void)
{
	return (getenv("NATSD_THREADS_ONLY") != NULL);
}

/* unit_step - for a loop over all places: a sanitized build, which is slow, and `make check-quick` meet each n-th of
 * them; others, and all with NATSD_LONG, each one. */
static inline unsigned
unit_step(unsigned n)
{
	const char *sanitized = getenv("NATSD_SANITIZED");

	if (getenv("NATSD_LONG") != NULL)
		return (1);
	return (getenv("NATSD_QUICK") != NULL || (sanitized != NULL && strcmp(sanitized, "yes") == 0) ? n : 1);
}

/* unit_may_die - a child that damaged files of LMDB may kill does so by a signal, also where a sanitizer would make an
 * error of it. */
static inline void
unit_may_die(void)
{
	(void)signal(SIGBUS, SIG_DFL);
	(void)signal(SIGSEGV, SIG_DFL);
}

#define UNIT_MAIN(NAME, ...)						\
	int								\
	main(void)							\
	{								\
		Suite *suite = suite_create(NAME);			\
		TCase *tc = tcase_create(NAME);				\
		SRunner *runner = srunner_create(suite);		\
		int failed;						\
									\
		tcase_set_timeout(tc, UNIT_SECONDS);			\
		__VA_ARGS__						\
		suite_add_tcase(suite, tc);				\
		srunner_run_all(runner, CK_ENV);			\
		failed = srunner_ntests_failed(runner);			\
		srunner_free(runner);					\
		return (failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE);	\
	}

#endif
