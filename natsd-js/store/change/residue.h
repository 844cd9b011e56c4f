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
	struct seqset seqs;	/* messages with bytes in outdated records of the state file */
	bool of_any;		/* outdated state file records may have bytes of any message */
	/* Once the requested overwrites of the journal are done, the journal holds no bytes of the
	 * messages up to this sequence. */
	uint64_t wiped;
	/* lowest and highest sequence erased since the last checkpoint; zeroed: none */
	struct seqrange erased;
};

/*
 * residue_add - a state file record with bytes of message `seq` has become outdated.  `seq` may be
 *	STORE_QUOTES_NONE or STORE_QUOTES_ANY.
 * residue_add_small - the same for the record of a key and value.
 * residue_journal - the journal may get bytes of this message, and of later ones.
 * residue_journal_small - the journal gets this key and value.
 * residue_erase - the message is erased.  Has the state file rewritten if it has bytes of the
 *	message, now or before the next checkpoint.
 * residue_cut - a checkpoint takes the stream's changes.  `whole`: it rewrites the state file.
 *	`erases`: it overwrites messages.  Returns true if the journal must be wiped afterwards.
 */
void residue_add(struct stream *, uint64_t seq);
void residue_add_small(struct stream *, struct str key, struct str value);
void residue_journal(struct stream *, uint64_t seq);
void residue_journal_small(struct stream *, struct str key, struct str value);
void residue_erase(struct stream *, uint64_t seq);
bool residue_cut(struct stream *, bool whole, bool erases);

#endif
