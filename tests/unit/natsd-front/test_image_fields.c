/*
 * No field of an image is forgotten.  A sample, in which each field has a value other than zero, is
 * packed, unpacked and packed again, twice, and each of its records must come back unchanged.
 */
#include "config.h"

#include <sys/socket.h>

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/link/interest_set.h"
#include "natsd-front/loop/pack.h"
#include "natsd-front/loop/unpack.h"
#include "natsd-front/request/server_reports.h"
#include "tests/unit/natsd-front/front_rig.h"
#include "tests/unit/natsd-front/image_sample.h"
#include "tests/unit/unit.h"

#define CONNS_MAX 16

/* These fields cannot come back here.  Another test has each of them. */
static const struct {
	enum image_type type;
	const char *field; /* NULL: all */
} exempt[] = {
	{ IMAGE_ACCOUNT, NULL },    /* the resolver belongs to the main thread: supervisor/front_logins.py */
	{ IMAGE_CENSUS, "secret" }, /* each front draws its own, and only reads with the former */
};

static struct {
	FILE *image;
	struct sample sample;
	int ends[CONNS_MAX];
	unsigned nends;
	struct buf faults;
} t;

/* ---- comparing ---- */

static bool
is_exempt(enum image_type type, const struct image_field *f)
{
	for (size_t i = 0; i < sizeof(exempt) / sizeof(exempt[0]); i++)
		if (exempt[i].type == type && (exempt[i].field == NULL || strcmp(exempt[i].field, f->name) == 0))
			return (true);
	return (false);
}

/* Output may have grown by what a link is told of new interest, and a body by the rest of its memory. */
static bool
is_same(const struct image_record *a, const struct image_record *b, const struct image_field *f)
{
	const void *x = (const char *)&a->server + f->at, *y = (const char *)&b->server + f->at;

	if (a->type == IMAGE_OUTPUT || a->type == IMAGE_BODY)
		return (str_starts(*(const struct str *)y, *(const struct str *)x));
	return (f->kind == FIELD_TEXT ? str_eq(*(const struct str *)x, *(const struct str *)y) : memcmp(x, y, f->size) == 0);
}

struct likeness {
	unsigned differences; /* from the most similar record so far */
	char names[200];
};

static void
note_likeness(const struct image_record *wanted, const struct image_record *got, struct likeness *best)
{
	struct likeness this = { 0, "" };

	for (const struct image_field *f = image_fields(got->type); f->name != NULL; f++)
		if (!is_exempt(got->type, f) && !is_same(wanted, got, f)) {
			size_t n = strlen(this.names);

			this.differences++;
			(void)snprintf(this.names + n, sizeof(this.names) - n, " %s", f->name);
		}
	if (this.differences < best->differences)
		*best = this;
}

static void
expect_in_image(size_t place)
{
	const struct image_record *wanted = &t.sample.records[place];
	struct likeness best = { UINT_MAX, " the whole record" };
	struct image_record got = { .type = IMAGE_NONE };
	struct image_in in;

	ck_assert_int_eq(image_in_begin(&in, fileno(t.image), NULL, t.sample.now, NULL), 0);
	while (got.type != IMAGE_END) {
		ck_assert_int_eq(image_get(&in, &got, NULL), 0);
		if (got.type == wanted->type)
			note_likeness(wanted, &got, &best);
	}
	image_in_end(&in);
	if (best.differences > 0)
		(void)buf_addf(&t.faults, "\n%s, record %zu of the sample, has lost%s", image_name(wanted->type), place, best.names);
}

/* ---- one hand-over ---- */

static int
take_socket(void *ctx, enum listener_id listener, struct local_adopt *a, struct err *e)
{
	int fds[2];

	(void)ctx, (void)listener, (void)e;
	ck_assert(t.nends < CONNS_MAX && socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
	a->fd = fds[0];
	t.ends[t.nends++] = fds[1];
	return (1);
}

static struct ring *
make_ring(uint64_t serial, enum ring_side side, const struct doorbell *bell)
{
	int fd = ring_make(RING_BYTES_MIN, serial, NULL);
	struct ring *r = ring_attach(fd, side, bell, NULL);

	ck_assert(r != NULL && close(fd) == 0);
	return (r);
}

static void
unpack_image(struct unpack *u, struct mono now)
{
	struct image_record record = { .type = IMAGE_NONE };
	struct err e = { .text = "" };
	struct image_in in;

	ck_assert_int_eq(image_in_begin(&in, fileno(t.image), NULL, now, &e), 0);
	for (unsigned i = 0; record.type != IMAGE_END; i++) {
		bool ok = image_get(&in, &record, &e) == 0 && unpack_record(u, &record, &e) == 0;

		ck_assert_msg(ok && u->refused == 0, "record %u: %s", i, ok ? "a connection is refused" : e.text);
	}
	image_in_end(&in);
	ck_assert_int_eq(fclose(t.image), 0);
}

static void
begin_image(struct image_out *out, struct mono now)
{
	ck_assert_ptr_nonnull(t.image = tmpfile());
	image_out_begin(out, fileno(t.image), NULL, now);
}

/* No turn runs between the two, and no time passes, so nothing is sent, parsed or timed out. */
static void
unpack_and_pack(struct rig *r)
{
	struct local_peer_rings rings[SAMPLE_WORKERS][PEER_COUNT] = { 0 };
	struct unpack u = { .shared = r->shared, .take_socket = take_socket, .rings = rings };
	struct pack_sockets sockets = { .n = 0 };
	struct mono now = mono_now();
	struct image_out out;

	for (unsigned i = 0; i < SAMPLE_WORKERS; i++)
		rings[i][PEER_JS] = (struct local_peer_rings){ ROLE_JS, make_ring(1, RING_PRODUCER, &r->bells[i]),
			make_ring(2, RING_CONSUMER, &r->bells[i]), { -1, -1 } };
	ck_assert_ptr_nonnull(r->shared->census = server_reports_new(r->workers[0], true));
	ck_assert_ptr_nonnull(account_track_latency(accounts_get(&r->shared->accounts, ACCOUNT_GLOBAL), STR(SAMPLE_SERVICE)));
	r->shared->last_cid = r->cid = CONNS_MAX;
	unpack_image(&u, now);
	interest_set_serve(r->shared->links);
	begin_image(&out, now);
	pack_head(r->shared, &out);
	pack_rest(r->shared, &out, &sockets);
	ck_assert_int_eq(image_out_end(&out, NULL), 0);
	free(sockets.at);
	unpack_serve(&u);
	for (unsigned i = 0; i < SAMPLE_WORKERS; i++) {
		ring_detach(rings[i][PEER_JS].to);
		ring_detach(rings[i][PEER_JS].from);
	}
}

static void
hand_over(void)
{
	struct rig r;

	rig_start_prepared(&r, SAMPLE_WORKERS, sample_options, unpack_and_pack);
	while (t.nends > 0)
		close(t.ends[--t.nends]);
	rig_stop(&r);
}

/* ---- the cases ---- */

static void
begin(void)
{
	sample_make(&t.sample, mono_now());
	t.faults = BUF_INIT(4000);
}

static void
end(void)
{
	ck_assert_msg(t.faults.len == 0, STR_FMT, STR_ARG(buf_str(&t.faults)));
	buf_free(&t.sample.token);
	buf_free(&t.faults);
}

START_TEST(each_record_comes_back)
{
	struct image_out out;

	begin();
	begin_image(&out, t.sample.now);
	for (size_t i = 0; i < t.sample.n; i++)
		image_put(&out, t.sample.records[i].type, &t.sample.records[i].server);
	ck_assert_int_eq(image_out_end(&out, NULL), 0);
	for (int round = 0; round < 2 && t.faults.len == 0; round++) {
		hand_over();
		for (size_t i = 0; i < t.sample.n; i++)
			expect_in_image(i);
	}
	ck_assert_int_eq(fclose(t.image), 0);
	end();
}
END_TEST

static bool
has_value(enum image_type type, const struct image_field *f)
{
	static const struct image_record zero;

	for (size_t i = 0; i < t.sample.n; i++)
		if (t.sample.records[i].type == type && !is_same(&t.sample.records[i], &zero, f))
			return (true);
	return (false);
}

START_TEST(the_sample_leaves_no_field_at_zero)
{
#define TYPE(NAME, ...) IMAGE_##NAME,
	static const enum image_type types[] = { IMAGE_RECORDS(TYPE) };
#undef TYPE

	begin();
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
		for (const struct image_field *f = image_fields(types[i]); f->name != NULL; f++)
			if (!is_exempt(types[i], f) && !has_value(types[i], f))
				(void)buf_addf(&t.faults, "\n%s has no value for %s", image_name(types[i]), f->name);
	end();
}
END_TEST

UNIT_MAIN("image_fields",
    (void)signal(SIGPIPE, SIG_IGN);
    tcase_add_test(tc, each_record_comes_back);
    tcase_add_test(tc, the_sample_leaves_no_field_at_zero);)
