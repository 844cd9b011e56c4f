/*
 * Two copies find their highest differing losses, however many reports the list takes.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/replica/loss_match.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define LAST 10000u /* both have lost every fourth sequence up to here */
#define REPORTS 3u  /* that list those */

static const struct {
	uint64_t only_own, only_peer;
} cases[] = { { 0, 0 }, { 6, 0 }, { 0, 6 }, { 9998, 2 }, { 2, 9998 }, { 5905, 5903 }, { 5903, 5905 }, { 1809, 4002 } };

static struct stream *
copy_with_losses(struct store *store, const char *name, uint64_t extra)
{
	struct stream *s = rig_make(store, name);
	struct err err;

	for (uint64_t seq = 1; seq <= LAST; seq++) {
		if (seq % 4 != 0 && seq != extra)
			continue;
		ck_assert_int_eq(stream_advance(s, seq, &err), RESULT_OK);
		stream_inherit_losses(s, seq);
		if (seq % 200 == 0)
			rig_checkpoint(store);
	}
	return (s);
}

static struct loss_match
take_report(const struct stream *own, const struct stream *peer, struct loss_match m, uint64_t *unlisted)
{
	struct buf text = BUF_INIT(1u << 20);
	struct json_out j;

	json_begin(&j, &text, 0);
	json_object_begin(&j);
	loss_match_write(&j, peer, unlisted);
	json_object_end(&j);
	ck_assert_int_eq(json_end(&j), 0);
	m = loss_match_report(own, m, pick_document(buf_str(&text)), UINT64_MAX);
	buf_free(&text);
	return (m);
}

START_TEST(a_long_list_is_compared_in_parts)
{
	uint64_t offers = cases[_i].only_own, needs = cases[_i].only_peer, unlisted = 0;
	struct disk *disk = any_disk(64u << 20);
	struct store *store = rig_open(disk);
	const struct stream *own = copy_with_losses(store, "OWN", offers), *peer = copy_with_losses(store, "PEER", needs);
	struct loss_match m = { .offers = 0 };

	(void)take_report(own, peer, m, &unlisted); /* the first one does not arrive */
	for (unsigned n = 0; n < 2 * REPORTS; n++) {
		m = take_report(own, peer, m, &unlisted);
		ck_assert(m.offers >= offers && m.needs >= needs && m.last_lost == LAST);
	}
	ck_assert_uint_eq(m.offers, offers);
	ck_assert_uint_eq(m.needs, needs);
	ck_assert_uint_eq(m.lost_below, offers - offers % 4);
	store_abandon(store);
	disk_free(disk);
}
END_TEST

UNIT_MAIN("loss_match", tcase_add_loop_test(tc, a_long_list_is_compared_in_parts, 0, sizeof(cases) / sizeof(cases[0]));)
