/*
 * residue - tracks which messages may have left bytes in the journal, or in outdated records of a
 * stream's state file.  Erasing a message has to destroy those bytes too.
 *
 * Both files are append-only, so that means rewriting the state file with all consumers, or wiping
 * the journal with all recent commits.  An erasure does either only if its message may be there.
 */
#ifndef NATSD_JS_STORE_CHANGE_RESIDUE_H
#define NATSD_JS_STORE_CHANGE_RESIDUE_H

#include "natsd-js/store/base/seqset.h"
#include "natsd-js/store/core/stream.h"

struct residue {
	/* Sequences of the messages of which parts, such as the subject, may remain in superseded
	 * records of the state file. */
	struct seqset seqs;
	/* Outdated records in the state file may hold bytes of any message, not only of those in
	 * `seqs`. */
	bool of_any;
	/* Once the requested overwrites of the journal are done, the journal holds no bytes of the
	 * messages up to this sequence. */
	uint64_t wiped;
	/* lowest and highest sequence erased since the last checkpoint; zeroed: none */
	struct seqrange erased;
};

/*
 * These functions track where copies of a message's bytes may remain, so that erasing it destroys
 * them too.
 *
 * residue_add - notes that an outdated record in the state file has bytes of message `seq`.
 * STORE_QUOTES_NONE stands for no message, STORE_QUOTES_ANY for any.
 *
 * residue_journal - notes that the journal may get bytes of message `seq` and of later ones.
 *
 * residue_add_small, residue_journal_small - variants of these two for a key-value record, which
 * may contain bytes of a message.
 *
 * residue_erase - notes that the message is erased.  The state file will be rewritten if it has
 * bytes of the message, now or before the next checkpoint.
 *
 * residue_cut - call when a checkpoint takes the stream's changes.  `whole`: it rewrites the state
 * file.  `erases`: it overwrites messages.  Returns true if the journal must be wiped afterwards.
 */
void residue_add(struct stream *, uint64_t seq);
void residue_add_small(struct stream *, struct str key, struct str value);
void residue_journal(struct stream *, uint64_t seq);
void residue_journal_small(struct stream *, struct str key, struct str value);
void residue_erase(struct stream *, uint64_t seq);
bool residue_cut(struct stream *, bool whole, bool erases);

#endif
