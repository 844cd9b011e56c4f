/*
 * A filter, and what it remembers between calls.
 *
 * A call that ends with RESULT_AGAIN leaves its state here.  The filter is then entered in the stream's
 * `listing`, and every change of a matching subject updates that state, so the next call goes on with
 * facts that are still true.  Changes that are not reported one by one (purge of all, truncation, loss,
 * sums made again) increment the stream's epoch, and the filter forgets everything.
 */
#ifndef NATSD_JS_STORE_FIND_FILTER_H
#define NATSD_JS_STORE_FIND_FILTER_H

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/find/subject_census.h"
#include "natsd-js/store/find/find.h"

/*
 * A list has the stored hashes of the subjects that match, or did.  Blocks are searched by them.
 *
 * It is no id_table, since its slots have nearly the order of a block's contents, which are read page by page.  In the
 * order of an id_table, 16,384 hashes needed 16,122 reads of 128 pages, and took 32 bytes each instead of 8.
 */
struct list {
	enum { LIST_NONE, LIST_MADE, LIST_BROAD /* too many */ } state;
	uint32_t *slots; /* by the high bits, so nearly sorted; 0: free */
	uint32_t size, count;
	uint32_t subjects; /* in `few`; LIST_FEW + 1: there are more */
	struct buf few;	   /* a str16 of each */
};
#define LIST_FEW 32u

/* Numbers low..high of one block: a bit for each message with a listed hash. */
struct candidates {
	uint32_t block; /* 0: none */
	uint32_t low, high;
	uint32_t beyond; /* the next one above high; INDEX_NONE */
	uint64_t *bits;
	uint32_t words;
};

struct search {
	uint64_t low, at; /* nothing in low..at - 1 matches */
	bool hit;	  /* at does; kept only while removals are watched */
	/* While it is unfinished: nothing in quiet_from..quiet_to - 1 matches.  quiet_from 0: it is not. */
	uint64_t quiet_from, quiet_to;
	struct candidates candidates;
};

struct span {
	uint64_t low, high; /* empty: low > high */
};

struct postings { /* an unfinished count in one block's contents */
	uint32_t block; /* 0: none */
	uint32_t low, high;
	uint32_t live, listed; /* of the block and of the list, when it began */
	uint32_t slot;	       /* of the list */
	uint64_t messages, last;
	uint32_t disturbed; /* a block that is counted by messages instead */
};

/* The matches from `from` on are n, plus those in `tail`, plus or minus those in `shift`. */
struct tally {
	bool valid, running;
	bool subtract;
	uint64_t from, n;
	struct span shift, tail; /* while it is not running, the tail has no end */
	uint64_t last;		 /* nothing above it matches, but in the tail */
	bool last_exact;
	uint32_t idle; /* removals since it was last asked for */
	struct search search;
	struct postings postings;
};

/* A census that adds up the sums, and makes the list. */
struct survey {
	struct census census;
	bool for_tally;
	uint64_t allowance, used; /* steps, after which reading the blocks is taken to be cheaper */
	uint64_t from;
	uint64_t total, after; /* messages; from `from` on */
	bool split;	       /* a subject has some on both sides: `after` is too low */
	uint64_t first, last;  /* bounds: from `from` on; of all */
	bool first_exact, last_exact;
};

struct stream_filter {
	struct stream *stream;
	struct str *subjects; /* copies; at least one */
	unsigned count;
	bool exact;    /* they are subjects; the trees take their tokens for wildcards, and so find too much */
	bool literal;  /* one subject without wildcards */
	bool literals; /* none has wildcards */
	bool all;      /* it covers the stream's pattern ... */
	uint32_t pattern_version; /* ... of this version */
	struct filter_tree tree;  /* of its subjects; made when it is needed */
	struct filter_entry *in_tree, *in_listing;
	uint64_t epoch;
	uint64_t change; /* the last one that it was told of */
	bool watches_appends, watches_removals;
	uint64_t began; /* steps_taken() when this call began */
	struct list list;
	uint64_t scanned;     /* steps spent on messages for want of a list */
	uint64_t damaged; /* the last record that passed for a match because its subject cannot be read; 0: none */
	uint64_t list_at;     /* so many, and it is tried again to make one */
	uint64_t survey_cost; /* steps that the last one took, or more than which it would have */
	struct survey *survey;
	struct search next; /* of stream_next */
	struct tally tally;
	struct census *rows; /* of stream_lasts, stream_subjects or a page: the head of an allocation */
};

static inline struct filters
filter_texts(const struct stream_filter *f)
{
	return ((struct filters){ f->subjects, f->count, f->exact });
}

static inline uint32_t
number_from(const struct block *b, uint64_t seq)
{
	return (seq > b->first ? (uint32_t)(seq - b->first) : 0);
}

static inline uint32_t
number_upto(const struct block *b, uint64_t seq)
{
	return ((uint32_t)((seq < b->last ? seq : b->last) - b->first));
}

/* filter.c */
/*
 * filter_begin, filter_end - around each call that uses what the filter remembers; the latter returns
 *	the call's result.  filter_begin is false when it had to forget that.
 * filter_is_all - it matches every message of the stream.
 * filter_census - begins one of its subjects.  0; -1: no memory.
 * filter_rows - a zeroed allocation that begins with a census of this kind becomes f->rows; NULL.
 */
bool filter_begin(struct stream_filter *);
enum result filter_end(struct stream_filter *, enum result, struct err *);
bool filter_is_all(struct stream_filter *);
bool filter_matches(const struct stream_filter *, struct str subject);
int filter_census(struct stream_filter *, struct census *, const struct census_kind *, void *arg);
void *filter_rows(struct stream_filter *, const struct census_kind *, size_t bytes);
void filter_rows_free(struct stream_filter *);

/* find.c */
/* subject_seek - in one block: the first number in from.. with the subject; or, `prev`, the last in ..from.
 * subject_prev - the last sequence in from..upto with it; 0: none.
 * sum_settle - makes first and last of a copy of a sum exact. */
enum result subject_seek(struct block *, struct str subject, uint32_t from, bool prev,
    uint32_t *number, struct err *);
enum result subject_prev(struct stream *, struct str subject, uint64_t from, uint64_t upto,
    uint64_t *seq, struct err *);
enum result sum_settle(struct stream *, struct str subject, struct sum *, struct err *);

/* find_list.c */
/* list_add - a subject; without room or memory the list becomes broad.
 * list_add_hash - the same for a subject of which only the stored hash is known.
 * list_try - makes the list if that seems worth while.  RESULT_OK also when there is none. */
void list_add(struct list *, struct str subject);
void list_add_hash(struct list *, uint32_t hash);
bool list_has(const struct list *, uint32_t hash);
void list_clear(struct list *);
enum result list_try(struct stream_filter *);
/* survey_run - RESULT_OK: it is complete; RESULT_NONE: it failed, or is not worth going on; RESULT_AGAIN. */
void survey_begin(struct stream_filter *, uint64_t from, uint64_t allowance, bool for_tally);
enum result survey_run(struct stream_filter *);
void survey_free(struct stream_filter *);

/* find_next.c */
/*
 * message_matches - RESULT_OK, RESULT_NONE: a live message does, does not match.
 * search_step - looks at the next message in *at..last that may match.  RESULT_OK: it does, and is *at.
 *	RESULT_NONE: *at has moved on.  search_step_back - the same downwards, to `first` (at least 1).
 * search_next - the first sequence at or after `from` that matches; 0: none.
 * filter_next - the same, as a call of its own.
 * search_key - loads a message with the subject of a key in the index, from within its sum.  RESULT_NONE: all are gone.
 */
enum result message_matches(struct stream_filter *, struct block *, uint32_t number,
    struct err *);
enum result search_step(struct stream_filter *, struct candidates *, uint64_t *at,
    uint64_t last, struct err *);
enum result search_step_back(struct stream_filter *, struct candidates *, uint64_t *at,
    uint64_t first, struct err *);
enum result search_next(struct stream_filter *, struct search *, uint64_t from, uint64_t *seq,
    struct err *);
enum result filter_next(struct stream_filter *, uint64_t from, uint64_t *seq, struct err *);
enum result search_key(struct stream *, struct str key, const struct sum *, struct store_message *, struct err *);
void search_change(struct search *, const struct change *);
void search_clear(struct search *);

/* find_count.c */
void tally_change(struct tally *, const struct change *);

#endif
