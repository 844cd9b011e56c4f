/* The notes of a leaf connection stay as long as a job that refers to them may return. */
#include "config.h"

#include "natsd-front/leaf/notes.h"
#include "tests/unit/unit.h"

static struct notes notes;

static struct mono
at(int64_t seconds)
{
	return ((struct mono){ (1000 + seconds) * NS_PER_S });
}

static bool
has(uint64_t place, const char *text)
{
	return (str_starts(notes_from(&notes, place), str_of(text)));
}

START_TEST(a_text_takes_room_once_and_is_never_displaced)
{
	uint64_t first = notes_add(&notes, STR("first"), 11), second = notes_add(&notes, STR("second"), 11);

	ck_assert_uint_eq(notes_add(&notes, STR("third"), 11), NOTES_FULL);
	ck_assert_uint_eq(notes_add(&notes, STR("first"), 11), first);
	ck_assert(has(first, "first") && has(second, "second"));
	ck_assert_uint_eq(notes_from(&notes, 11).n, 0);
	notes_free(&notes);
}
END_TEST

START_TEST(a_note_expires_after_its_last_job_was_read)
{
	uint64_t early = notes_add(&notes, STR("text"), 4), late;

	notes_age(&notes, at(0), at(1));
	late = notes_add(&notes, STR("text"), 4);
	notes_age(&notes, at(NOTES_GRACE_S), at(500)); /* a slow reader */
	ck_assert(has(early, "text") && has(late, "text"));
	notes_age(&notes, at(501), at(502));
	ck_assert(notes_from(&notes, early).n == 0 && has(late, "text"));
	notes_age(&notes, at(502 + NOTES_GRACE_S), at(600));
	ck_assert_uint_eq(notes.bytes.size, 0);
	ck_assert_uint_gt(notes_add(&notes, STR("next"), 4), late);
	notes_free(&notes);
}
END_TEST

UNIT_MAIN("notes",
    tcase_add_test(tc, a_text_takes_room_once_and_is_never_displaced);
    tcase_add_test(tc, a_note_expires_after_its_last_job_was_read);)
