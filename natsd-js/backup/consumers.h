/*
 * consumers - those of a backup: which are asked for, and their entries in the archive, written in slices.
 */
#ifndef NATSD_JS_BACKUP_CONSUMERS_H
#define NATSD_JS_BACKUP_CONSUMERS_H

#include "common/json/json_in.h"
#include "natsd-js/archive/saved_consumer.h"
#include "natsd-js/stream/js_stream.h"

struct backup_choice {
	bool none;
	struct json_strs only, except; /* sorted */
};

/* backup_choice_of - from the request, in the arena. */
struct backup_choice backup_choice_of(struct json_value request, struct arena *);
bool backup_includes(const struct backup_choice *, struct str consumer);

/*
 * A consumer's leader answers {"saved":true} with the entry.  If the request also has "pieces":true, a long entry
 * comes in several replies with these headers.
 */
#define PIECE_OF "Natsd-Piece-Of"	/* a number that the pieces of one entry share */
#define PIECE_AT "Natsd-Piece-At"	/* the bytes before this one */
#define PIECE_LAST "Natsd-Piece-Last" /* 1; else 0 */

struct backup_piece {
	struct backup_piece *next;
	struct str text;
};

struct backup_consumer {
	struct str name;
	bool remote; /* another server leads it, and has to send its configuration and state as JSON, ... */
	struct backup_piece *first, *last; /* ... which has come so far */
	size_t bytes;
	uint64_t pieces_of;
	bool complete;
	bool arriving; /* a piece has come since it was last asked for */
};

struct backup_consumers {
	struct backup_consumer *list;
	size_t count;
	struct backup_choice choice; /* without a list: among the listed consumers of the stream, ... */
	uint32_t among;		     /* ... which has so many */
	struct arena memory;	     /* of all that */
};

/* backup_choose - on a single server, where no list is needed.  It costs by the names in the choice. */
void backup_choose(struct backup_consumers *, const struct js_stream *, struct backup_choice);

struct backup_entry { /* of a consumer of this server, while it is written */
	enum { ENTRY_HEAD, ENTRY_PENDING, ENTRY_REDELIVERED, ENTRY_TAIL } stage;
	struct saved_state positions;
	uint64_t from; /* the next delivery */
	uint32_t shown_changes; /* of the consumer, when the head was written */
	struct json_out json;
};

/* backup_write_entry - a slice.  The first one empties the text, from which the caller may take what has been
 * written.  The stream has to be frozen between the calls. */
enum result backup_write_entry(struct backup_entry *, struct js_consumer *, struct buf *text);

struct backup_saving { /* zeroed at first, but for the consumers and an unbounded text */
	struct backup_consumers consumers;
	size_t done;
	uint32_t place; /* among the listed consumers */
	struct backup_entry entry;
	struct buf text;
	struct backup_piece rest; /* of a complete entry, not yet in the archive */
};

/* backup_save_consumers - appends a slice of their entries.  The stream has to be frozen from the first call to
 * the last.  RESULT_ERROR: one has been deleted. */
enum result backup_save_consumers(struct backup_saving *, const struct js_stream *, int64_t time, struct buf *archive);
void backup_saving_free(struct backup_saving *);

#endif
