#include "config.h"

#include <stdlib.h>

#include "common/base/steps.h"
#include "common/s2/s2.h"
#include "natsd-js/archive/natsarc.h"
#include "natsd-js/archive/tar.h"
#include "natsd-js/archive/unpack_backup.h"

#define WAITING_MAX (((size_t)64 << 20) + S2_CHUNK_MAX)
#define SLICE_NS NS_PER_MS
#define STEPS_PER_LOOK 16u /* steps of work between two readings of the clock */

struct queue {
	struct buf bytes;
	size_t read;
};

struct unpack {
	struct s2_reader s2;
	struct queue packed, plain;
	size_t undetected; /* bytes read before the format was known */
	enum { FORMAT_UNKNOWN, FORMAT_NATSARC, FORMAT_TAR } format;
	struct natsarc natsarc;
	struct tar tar;
};

struct unpack *
unpack_new(struct loader *loader)
{
	struct unpack *u = calloc(1, sizeof(*u));

	if (u == NULL)
		return (NULL);
	u->packed.bytes = BUF_INIT(WAITING_MAX);
	u->plain.bytes = BUF_INIT(BLOCKS_FILE_MAX + 2 * S2_BLOCK_MAX);
	u->natsarc.loader = u->tar.blocks.loader = loader;
	return (u);
}

void
unpack_free(struct unpack *u)
{
	if (u == NULL)
		return;
	buf_free(&u->packed.bytes);
	buf_free(&u->plain.bytes);
	blocks_free(&u->tar.blocks);
	free(u);
}

static struct str
unread(const struct queue *q)
{
	if (q->bytes.len == 0)
		return (STR(""));
	return ((struct str){ (const char *)q->bytes.data + q->read, q->bytes.len - q->read });
}

static void
drop_read(struct queue *q)
{
	if (q->read > 0)
		buf_drop_front(&q->bytes, q->read);
	q->read = 0;
}

int
unpack_add(struct unpack *u, struct str bytes, struct err *err)
{
	drop_read(&u->packed);
	if (buf_add_str(&u->packed.bytes, bytes) != 0)
		return (err_set(err, "too many chunks were sent without waiting for their replies"));
	return (0);
}

static enum result
decompress(struct unpack *u, struct err *err)
{
	struct str in = unread(&u->packed);
	size_t before = in.n;
	int result;

	drop_read(&u->plain);
	result = s2_read(&u->s2, &in, &u->plain.bytes, err);
	u->packed.read += before - in.n;
	if (u->format == FORMAT_UNKNOWN && (u->undetected += before - in.n) > S2_CHUNK_MAX)
		result = err_set(err, "snapshot format not detected within size limit");
	if (result < 0)
		return (RESULT_ERROR);
	return (result > 0 ? RESULT_AGAIN : WAIT_PEER);
}

static enum result
detect(struct unpack *u, struct str *in)
{
	const struct str magic = NATSARC_MAGIC;

	if (in->n < magic.n)
		return (WAIT_PEER);
	u->format = str_starts(*in, magic) ? FORMAT_NATSARC : FORMAT_TAR;
	if (u->format == FORMAT_NATSARC)
		*in = (struct str){ in->p + magic.n, in->n - magic.n };
	return (RESULT_AGAIN);
}

static enum result
parse(struct unpack *u, struct err *err)
{
	struct str in = unread(&u->plain);
	enum result step;

	if (u->format == FORMAT_UNKNOWN)
		step = detect(u, &in);
	else if (u->format == FORMAT_NATSARC)
		step = natsarc_step(&u->natsarc, &in, err);
	else
		step = tar_step(&u->tar, &in, err);
	u->plain.read = u->plain.bytes.len - in.n;
	return (step);
}

static enum result
cut_off(const struct unpack *u, struct err *err)
{
	if (unread(&u->packed).n > 0)
		err_set(err, "s2: corrupt input");
	else if (u->format == FORMAT_TAR)
		err_set(err, "unexpected EOF");
	else if (u->format == FORMAT_NATSARC && unread(&u->plain).n > 0)
		err_set(err, "archive: invalid archive stream");
	else
		err_set(err, "EOF");
	return (RESULT_ERROR);
}

enum result
unpack_slice(struct unpack *u, bool ended, struct err *err)
{
	struct mono began = mono_now();
	enum result step = RESULT_AGAIN;

	for (unsigned n = 1; step == RESULT_AGAIN; n++) {
		if (n > 1 && steps_spent())
			break;
		step = parse(u, err);
		if (step == WAIT_PEER)
			step = decompress(u, err);
		else if (n % STEPS_PER_LOOK != 0)
			continue;
		if (mono_diff_ns(mono_now(), began) > SLICE_NS)
			break;
	}
	return (step == WAIT_PEER && ended ? cut_off(u, err) : step);
}
