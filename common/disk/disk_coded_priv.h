/*
 * What the files of the coded disk share.
 *
 * Locks.  `append` is held by who opens, makes, grows or cuts a file, and by who looks at one that has
 * grown: so nobody sees a frame by half.  A desk belongs to who holds its lock, which is taken first.
 */
#ifndef COMMON_DISK_CODED_PRIV_H
#define COMMON_DISK_CODED_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/disk/disk_coded.h"

#define CODED_HEAD 64u
#define CODED_COPY 4096u			/* where it stands again */
#define CODED_START (CODED_COPY + CODED_HEAD)	/* the first frame */
#define FRAME_HEAD 56u
#define FRAME_MAX 16384u			/* bytes in one */
#define FRAME_ROOM (FRAME_HEAD + FRAME_MAX + CODING_SEALED + 8u)
#define FRAMES_AT_ONCE 16u			/* of one write below */
#define RUNS_MAX 256u
#define RUN_LEAST 16384u			/* bytes of a run in the file */
#define MAP_EACH 65536u				/* bytes from one map to the next, at least */
#define MAP_ROOM (FRAME_HEAD + 16u + RUNS_MAX * 24u)

struct coded_head {
	bool packed;
	enum cipher cipher;
	uint64_t key;
	uint8_t salt[CODING_SALT];
};

enum frame_kind {
	FRAME_DATA = 1,
	FRAME_VOID, /* these bytes are zeros; 0 of them: all behind */
	FRAME_COPY, /* data, which stands elsewhere too: counts only when it is whole */
	FRAME_MAP,  /* where which bytes are, of all frames before it */
};

struct frame {
	uint64_t at;   /* where it stands; not in its head */
	enum frame_kind kind;
	bool packed;
	uint32_t stored; /* bytes behind the head, without the zeros up to a multiple of 8 */
	uint32_t bytes; /* of the file as its users see it, from `from` on */
	uint64_t from;
	uint64_t size; /* of the file, behind it */
	uint64_t map;  /* where the last map before it stands; 0: none does */
	uint64_t check; /* of the bytes behind the head; 0: they are sealed */
};

/* Frames that stand from `at` on, up to the next run, say something of bytes in from..to. */
struct run {
	uint64_t at, from, to;
};

struct view { /* of what a file holds; it may have grown since */
	uint64_t end;  /* of the frames that are known */
	uint64_t torn; /* behind it: where one that is not whole would end; the next stands behind that */
	uint64_t size;
	uint64_t map;
	uint64_t stride; /* bytes of a run, at least */
	unsigned count, room;
	struct run *runs;
	uint64_t erasures; /* of the disk, when it was made */
};

struct coded_file {
	uint64_t serial; /* of the handle: none is used again */
	struct coded_head head;
	struct file_key key;
	uint64_t check; /* seed of the checks of its frames */
	struct view view; /* under `append` */
};

/* What one call works with; it remembers what it read last. */
#define DESKS 4u
struct desk {
	pthread_mutex_t lock;
	struct coder *coder; /* NULL: never used */
	uint8_t *out;	     /* frames on their way: OUT_ROOM */
	uint8_t *plain;	     /* of the frame `at` */
	uint64_t serial, erasures; /* which file that was, and when */
	uint64_t at;	     /* 0: none */
	uint32_t bytes;
	uint8_t *raw;	     /* bytes of the file below */
	uint64_t raw_at;
	size_t raw_len;
	struct frame *frames; /* of one run */
	unsigned frame_count, frame_room;
	uint64_t run_at, run_end; /* 0: of none */
	bool in_order;	     /* they rise, and say nothing twice */
};
#define RAW_BYTES (128u << 10)
#define OUT_ROOM (FRAME_HEAD + FRAMES_AT_ONCE * FRAME_ROOM + MAP_ROOM)

#define SWEPT 64u
#define HANDLES_PAGE 1024u
#define HANDLES_PAGES 1024u
struct handles {
	_Atomic(struct coded_file *) of[HANDLES_PAGE];
};

struct coded {
	struct disk disk;
	struct disk *below;
	struct coding_keys keys;
	_Atomic bool looks;
	pthread_mutex_t append;
	_Atomic(struct handles *) handles[HANDLES_PAGES]; /* by handle; made under `append` */
	_Atomic uint64_t erasures; /* odd: one is in work */
	uint64_t serial;	   /* under `append` */
	uint64_t swept[SWEPT];	   /* files without what an erasure of an earlier life left: their seeds */
	struct desk desks[DESKS];
};

static inline uint64_t
frame_pad(uint64_t n)
{
	return ((n + 7) & ~UINT64_C(7));
}

static inline uint64_t
frame_end(const struct frame *f)
{
	return (f->at + FRAME_HEAD + frame_pad(f->stored));
}

/* What it says something of. */
static inline uint64_t
frame_to(const struct frame *f)
{
	if (f->kind == FRAME_MAP)
		return (f->from);
	return (f->bytes == 0 ? UINT64_MAX : f->from + f->bytes);
}

/* ---- coded_format.c: bytes.  Decoding answers -1 for what does not verify. ---- */

void coded_head_encode(uint8_t *, const struct coded_head *);
int coded_head_decode(const uint8_t *, struct coded_head *);
uint64_t coded_check(const struct coded_head *); /* the seed for its frames */
void frame_head_encode(uint8_t *, uint64_t seed, const struct frame *);
int frame_head_decode(const uint8_t *, uint64_t seed, struct frame *);
/* frame_seal - the frame with n bytes of data, its head still to be encoded, to `out` (FRAME_ROOM); -1.
 * frame_open - its bytes; `stored` are those behind its head. */
int frame_seal(struct coder *, const struct coded_file *, struct frame *, const uint8_t *,
    uint8_t *out);
int frame_open(struct coder *, const struct coded_file *, const struct frame *,
    const uint8_t *stored, uint8_t *out);
/* map_encode - a map with its head, as far as that is known, to `out` (MAP_ROOM).  map_decode - its
 * bytes; the view has room for all runs. */
void map_encode(uint8_t *out, struct frame *, const struct view *);
int map_decode(const struct frame *, const uint8_t *stored, struct view *);

/* ---- coded_view.c ---- */

void view_free(struct view *);
int view_reserve(struct view *); /* room for all runs there may be; -1: no memory */
/* view_add - the next frame of the file. */
void view_add(struct view *, const struct frame *);
/* view_refresh - what the file holds now, under `append`.  0; -1 with errno. */
int view_refresh(struct coded *, struct desk *, int handle, struct coded_file *);
/* raw_get - n bytes (at most FRAME_ROOM) of the file below; NULL: errno, or 0 when it has fewer. */
const uint8_t *raw_get(struct coded *, struct desk *, int handle, uint64_t at, size_t n);
/* frame_next - the first frame whose head verifies at or behind `at` and that ends up to `end`.  1; 0:
 * there is none; -1: errno. */
int frame_next(struct coded *, struct desk *, int handle, const struct coded_file *, uint64_t at,
    uint64_t end, struct frame *);
/* run_load - the desk has the frames of the run that stands from at to end.  -1: errno. */
int run_load(struct coded *, struct desk *, int handle, const struct coded_file *, uint64_t at,
    uint64_t end);

/* ---- disk_coded.c ---- */

struct coded_file *coded_file_of(struct coded *, int handle); /* NULL: it is as it is below */
/* coded_file_put - of a handle, under `append`; the file is the disk's.  -1: errno. */
int coded_file_put(struct coded *, int handle, struct coded_file *);
void coded_file_free(struct coded_file *); /* NULL is fine */
/* coded_head_make - of a file that is empty below, under `append`: packed or not as its head says. */
int coded_head_make(struct coded *, int handle, struct coded_file *);
struct desk *desk_take(struct coded *, const struct coded_file *); /* NULL: no memory */
void desk_give(struct desk *);
void coded_desk_forget(struct desk *, uint64_t erasures); /* what it remembers, since that many */
/* coded_read - as pread, at a desk. */
ssize_t coded_read(struct coded *, struct desk *, int handle, struct coded_file *, void *, size_t n,
    uint64_t at);

/* ---- coded_write.c ---- */

ssize_t coded_write(struct coded *, int handle, struct coded_file *, const struct iovec *, int n,
    uint64_t at);
/* coded_append - frames that stand in the desk's `out` from FRAME_HEAD on, `count` of them with their
 * bytes, go to the end of the file, under `append`; kind, from, bytes, stored and check are filled.
 * `over`: what was said of their bytes before does not count any more. */
int coded_append(struct coded *, struct desk *, int handle, struct coded_file *, struct frame *,
    unsigned count, bool over);
int coded_truncate(struct coded *, int handle, struct coded_file *, uint64_t bytes);
/* coded_empty - the file, which may be one that was not coded (NULL), begins anew. */
int coded_empty(struct coded *, int handle, struct coded_file *);

/* ---- coded_erase.c ---- */

int coded_erase(struct coded *, int handle, struct coded_file *, const void *, size_t n,
    uint64_t at);

#endif
