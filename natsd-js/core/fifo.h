/*
 * fifo - a queue of bytes.  Zeroed, it is empty.
 */
#ifndef NATSD_JS_CORE_FIFO_H
#define NATSD_JS_CORE_FIFO_H

#include "common/base/cursor.h"
#include "common/base/must.h"

#define FIFO_KEPT_BYTES ((size_t)1 << 20) /* by an empty one */

struct fifo {
	struct buf bytes;
	size_t head;
	bool lingers; /* a large buffer stays until fifo_trim, since new pages cost more than their filling */
};

static inline size_t
fifo_size(const struct fifo *f)
{
	return (f->bytes.len - f->head);
}

/* fifo_push - appends n bytes, which the caller writes before the next call. */
static inline struct wr
fifo_push(struct fifo *f, size_t n)
{
	f->bytes.max = SIZE_MAX / 2;
	return (must_append(&f->bytes, n));
}

static inline void
fifo_add(struct fifo *f, struct str bytes)
{
	f->bytes.max = SIZE_MAX / 2;
	must(buf_add_str(&f->bytes, bytes));
}

/* fifo_peek - all of it, until the next change.  It is not empty. */
static inline struct rd
fifo_peek(const struct fifo *f)
{
	return (rd_of(f->bytes.data + f->head, fifo_size(f)));
}

static inline void
fifo_free(struct fifo *f)
{
	buf_free(&f->bytes);
	f->head = 0;
}

static inline bool
fifo_is_large(const struct fifo *f)
{
	return (f->bytes.size > FIFO_KEPT_BYTES);
}

static inline void
fifo_trim(struct fifo *f)
{
	if (fifo_size(f) == 0 && fifo_is_large(f))
		fifo_free(f);
}

/* fifo_drop_to - forgets what a cursor from fifo_peek has read. */
static inline void
fifo_drop_to(struct fifo *f, const struct rd *in)
{
	f->head = (size_t)(in->at - f->bytes.data);
	if (!f->lingers)
		fifo_trim(f);
	if (f->head > 4 * fifo_size(f)) {
		buf_drop_front(&f->bytes, f->head);
		f->head = 0;
	}
}

#endif
