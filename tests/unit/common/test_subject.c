#include "config.h"

#include <check.h>
#include <stdlib.h>

#include "common/subject/filter.h"
#include "common/subject/subject.h"
#include "tests/unit/unit.h"

/* One row a subject, one column a function of client.md 10.2. */
static const struct {
	struct str subject;
	bool valid, sub, literal, publish, wildcard;
} validity[] = {
	/* subject		valid  sub    literal publish wildcard */
	{ STR(""),		false, false, false,  false,  false },
	{ STR("."),		false, false, false,  false,  false },
	{ STR("a"),		true,  true,  true,   true,   false },
	{ STR("a.b"),		true,  true,  true,   true,   false },
	{ STR("a..b"),		false, false, false,  false,  false },
	{ STR(".a"),		false, false, false,  false,  false },
	{ STR("a."),		false, false, false,  false,  false },
	{ STR("*"),		true,  true,  false,  false,  true },
	{ STR(">"),		true,  true,  false,  false,  true },
	{ STR("a.*"),		true,  true,  false,  false,  true },
	{ STR("a.>"),		true,  true,  false,  false,  true },
	{ STR("a.>.b"),		false, false, false,  false,  true },
	{ STR(">.>"),		false, false, false,  false,  true },
	{ STR("*.*.>"),		true,  true,  false,  false,  true },
	{ STR("foo*"),		true,  true,  true,   true,   false },
	{ STR("*foo"),		true,  true,  true,   true,   false },
	{ STR(">x.b"),		true,  true,  true,   true,   false },
	{ STR("**"),		true,  true,  true,   true,   false },
	{ STR("a.>>.b"),	true,  true,  true,   true,   false },
	{ STR("a b"),		false, true,  true,   false,  false },
	{ STR("a. "),		false, true,  true,   false,  false },
	{ STR("a.\t.b"),	false, true,  true,   false,  false },
	{ STR("a\r"),		false, true,  true,   false,  false },
	{ STR("a\n.b"),		false, true,  true,   false,  false },
	{ STR("x\f"),		false, true,  true,   false,  false },
	{ STR("x\v"),		true,  true,  true,   true,   false },
	{ STR("a.\0b"),		true,  true,  true,   true,   false },
	{ STR("\xc3\xa9.b"),	true,  true,  true,   true,   false },
	{ STR("\xe2\x82\xac"),	true,  true,  true,   true,   false },
	{ STR("\xf0\x9f\x98\x80"), true, true, true,   true,   false },
	{ STR("\xef\xbf\xbd"),	true,  true,  true,   true,   false },
	{ STR("\xff"),		true,  true,  true,   true,   false },
	{ STR("a\x80"),		true,  true,  true,   true,   false },
	{ STR("\xc0\xaf"),	true,  true,  true,   true,   false },
	{ STR("\xe0\x80\xaf"),	true,  true,  true,   true,   false },
	{ STR("\xed\xa0\x80"),	true,  true,  true,   true,   false },
	{ STR("\xf4\x90\x80\x80"), true, true, true,  true,   false },
	{ STR("\xe2\x82"),	true,  true,  true,   true,   false },
	{ STR("\xe2\x82.b"),	true,  true,  true,   true,   false },
};

START_TEST(test_validity)
{
	struct str s = validity[_i].subject;

	ck_assert_int_eq(subject_valid(s), validity[_i].valid);
	ck_assert_int_eq(subject_valid_sub(s), validity[_i].sub);
	ck_assert_int_eq(subject_valid_literal(s), validity[_i].literal);
	ck_assert_int_eq(subject_valid_publish(s), validity[_i].publish);
	ck_assert_int_eq(subject_has_wildcard(s), validity[_i].wildcard);
}
END_TEST

static const struct {
	struct str literal, pattern;
	bool matches;
} matches[] = {
	{ STR("foo"), STR("foo"), true },
	{ STR("foo"), STR("bar"), false },
	{ STR("foo"), STR("*"), true },
	{ STR("foo"), STR(">"), true },
	{ STR("foo.bar"), STR("*"), false },
	{ STR("foo.bar"), STR(">"), true },
	{ STR("foo.bar"), STR("foo.>"), true },
	{ STR("foo"), STR("foo.>"), false },
	{ STR("foo.bar"), STR("*.bar"), true },
	{ STR("foo.bar"), STR("foo.*"), true },
	{ STR("foo.bar"), STR("foo.*.*"), false },
	{ STR("foo.bar.baz"), STR("foo.*.baz"), true },
	{ STR("foo.bar.baz"), STR("foo.bar"), false },
	{ STR("foo.bar"), STR("foo.bar.baz"), false },
	{ STR("foo.*"), STR("foo.*"), true },
	{ STR("foo.b*"), STR("foo.b*"), true },
	{ STR("foo.bar"), STR("foo.b*"), false },
	{ STR("foo.>"), STR("foo.>"), true },
	{ STR("foo..bar"), STR("foo.>"), false },
	{ STR("foo."), STR("foo.*"), false },
	{ STR(""), STR("*"), false },
	{ STR("foo"), STR(">.>"), false },
};

START_TEST(test_matches)
{
	ck_assert_int_eq(subject_matches(matches[_i].literal, matches[_i].pattern),
	    matches[_i].matches);
}
END_TEST

static const struct {
	struct str a, b;
	bool subset, collide;
} pairs[] = {
	/* a		    b		     a in b  collide */
	{ STR("foo.*"),	    STR(">"),	     true,   true },
	{ STR("foo.*"),	    STR("*.*"),	     true,   true },
	{ STR("foo.*"),	    STR("foo.*"),    true,   true },
	{ STR("foo.*"),	    STR("foo.bar"),  false,  true },
	{ STR("foo.>"),	    STR(">"),	     true,   true },
	{ STR("foo.>"),	    STR("*.>"),	     true,   true },
	{ STR("foo.>"),	    STR("foo.>"),    true,   true },
	{ STR("foo.>"),	    STR("foo.*"),    false,  true },
	{ STR("foo.>"),	    STR("foo.bar"),  false,  true },
	{ STR(">"),	    STR("*"),	     false,  true },
	{ STR(">"),	    STR(">"),	     true,   true },
	{ STR("foo..bar"),  STR("foo.*"),    false,  false },
	{ STR("foo.*"),	    STR("foo..bar"), false,  false },
	{ STR("foo.bar"),   STR("foo.bar"),  true,   true },
	{ STR("foo.bar"),   STR("foo.baz"),  false,  false },
	{ STR("foo"),	    STR("foo.*"),    false,  false },
	{ STR("foo.bar"),   STR("*.*.>"),    false,  false },
	{ STR("foo.*.bar"), STR("foo.baz.*"), false, true },
	{ STR("foo.*.bar"), STR("foo.*"),    false,  false },
	{ STR("foo.*"),	    STR("bar.>"),    false,  false },
	{ STR("foo.*.*"),   STR("foo.>"),    true,   true },
	{ STR("foo.*"),	    STR("foo.*.>"),  false,  false },
	{ STR("*.a"),	    STR("b.*"),	     false,  true },
	{ STR("*.a"),	    STR("*.b"),	     false,  false },
	{ STR("x.*foo"),    STR("*.bar"),    false,  false },
	{ STR("*.*foo"),    STR("*.bar"),    false,  false },
	{ STR("a.b"),	    STR("*foo.b"),   false,  false },
};

/* Every special byte at every place of every length, across the borders of the 16-byte blocks. */
START_TEST(test_plain)
{
	char text[70];

	for (size_t n = 1; n < sizeof(text); n++) {
		for (size_t at = 0; at < n; at++) {
			struct str s = { text, n };
			bool wrong = false;

			memset(text, 0xe9, sizeof(text));
			for (const char *c = " \t\r\n*>"; *c != '\0'; c++) {
				text[at] = *c;
				wrong |= subject_is_plain(s);
			}
			text[at] = '.';
			wrong |= subject_is_plain(s) != (at > 0 && at < n - 1);
			text[at + 1] = '.';
			ck_assert_msg(!wrong && !subject_is_plain(s), "byte %zu of %zu", at, n);
		}
	}
}
END_TEST

START_TEST(test_pairs)
{
	ck_assert_int_eq(subject_subset(pairs[_i].a, pairs[_i].b), pairs[_i].subset);
	ck_assert_int_eq(subject_collide(pairs[_i].a, pairs[_i].b), pairs[_i].collide);
	ck_assert_int_eq(subject_collide(pairs[_i].b, pairs[_i].a), pairs[_i].collide);
}
END_TEST

#define KINDS_OF_TOKEN 5u
#define TEXTS_OF_3_TOKENS (5u + 25u + 125u)
#define TEXTS_OF_4_TOKENS (TEXTS_OF_3_TOKENS + 625u)

/* All texts of some tokens, the shortest first.  Most are not valid, but clients can send them. */
static struct str
nth_text(unsigned n, char to[static 8])
{
	static const char tokens[KINDS_OF_TOKEN] = { 'a', 'b', '*', '>', '\0' };
	size_t length = 0;

	for (n++; n > 0; n = (n - 1) / KINDS_OF_TOKEN) {
		if (tokens[(n - 1) % KINDS_OF_TOKEN] != '\0')
			to[length++] = tokens[(n - 1) % KINDS_OF_TOKEN];
		to[length++] = '.';
	}
	return ((struct str){ to, length - 1 });
}

/* A purge removes all that its filter covers, without looking at the subjects. */
START_TEST(test_covers)
{
	char texts[3][8];
	struct filter f = filter_parse(nth_text((unsigned)_i, texts[0]));

	for (unsigned p = 0; p < TEXTS_OF_3_TOKENS; p++) {
		struct filter part = filter_parse(nth_text(p, texts[1]));

		for (unsigned n = 0; n < TEXTS_OF_4_TOKENS && filter_covers(f, part); n++) {
			struct str subject = nth_text(n, texts[2]);

			if (subject_matches(subject, STR(">")) && filter_takes(part, subject) && !filter_takes(f, subject))
				ck_abort_msg(STR_FMT " covers " STR_FMT " but does not take " STR_FMT,
				    STR_ARG(f.text), STR_ARG(part.text), STR_ARG(subject));
		}
	}
}
END_TEST

START_TEST(test_tokens)
{
	struct subject_iter it = subject_iter(STR("a..bc."));
	static const char *want[] = { "a", "", "bc", "" };
	struct str token;
	unsigned n = 0;

	while (subject_next(&it, &token)) {
		ck_assert_uint_lt(n, 4);
		ck_assert(str_eq(token, str_of(want[n])));
		n++;
	}
	ck_assert_uint_eq(n, 4);
	ck_assert_uint_eq(subject_tokens(STR("a..bc.")), 4);
	ck_assert_uint_eq(subject_tokens(STR("")), 1);
}
END_TEST

START_TEST(test_first_hash)
{
	ck_assert_uint_eq(subject_first_hash(STR("orders.new")), subject_first_hash(STR("orders")));
	ck_assert_uint_eq(subject_first_hash(STR("orders.new")),
	    (uint8_t)subject_hash(STR("orders")));
	ck_assert_uint_ne(subject_hash(STR("a.b")), subject_hash(STR("a.c")));
}
END_TEST

#define ROWS(table) (int)(sizeof(table) / sizeof((table)[0]))

int
main(void)
{
	Suite *suite = suite_create("subject");
	TCase *tc = tcase_create("subject");
	SRunner *runner = srunner_create(suite);
	int failed;

	suite_add_tcase(suite, tc);
	tcase_add_loop_test(tc, test_validity, 0, ROWS(validity));
	tcase_add_loop_test(tc, test_matches, 0, ROWS(matches));
	tcase_add_test(tc, test_plain);
	tcase_add_loop_test(tc, test_pairs, 0, ROWS(pairs));
	tcase_add_loop_test(tc, test_covers, 0, TEXTS_OF_3_TOKENS);
	tcase_add_test(tc, test_tokens);
	tcase_add_test(tc, test_first_hash);
	srunner_run_all(runner, CK_ENV);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return (failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}
