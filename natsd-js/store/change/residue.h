/*
 * residue - the messages of which outdated records of the state file, or the journal, may have bytes.
 *
 * Both are logs, so a record stays until the file is written anew or the journal is wiped.  That
 * costs as much as all consumers of the stream, or as all recent commits.  An erasure causes either
 * only if its message may be there.
 */
#ifndef NATSD_JS_STORE_CHANGE_RESIDUE_H
#define NATSD_JS_STORE_CHANGE_RESIDUE_H

#include "natsd-js/store/base/seqset.h"
#include "natsd-js/store/core/stream.h"

struct residue {
	struct seqset seqs;	/* in the state file */
	bool of_any;		/* there, of messages that are not known */
	uint64_t wiped;		/* after the wipes asked for, the journal has no message up to this */
	struct seqrange erased; /* spans the erasures since the last cut; zeroed: there was none */
};

/*
 * residue_add - a record of the state file with bytes of that message is outdated.  seq: as from
 *	options.quotes.  residue_add_small - likewise, for a record of the small state.
 * residue_journal - the journal may get bytes of this message, and of later ones.
 * residue_journal_small - it gets this record of the small state.
 * residue_erase - the message is erased.  Residue of it that is added before the cut counts too.
 * residue_cut - a job has all changes so far.  whole: it writes the state file anew.  erases: it
 *	overwrites messages.  true: the journal has to be wiped after it.
 */
void residue_add(struct stream *, uint64_t seq);
void residue_add_small(struct stream *, struct str key, struct str value);
void residue_journal(struct stream *, uint64_t seq);
void residue_journal_small(struct stream *, struct str key, struct str value);
void residue_erase(struct stream *, uint64_t seq);
bool residue_cut(struct stream *, bool whole, bool erases);

#endif
