/*
 * carry - a copy of the open commit in memory that outlives the process (store_carry in store.h).
 *
 * The copy names the mark of the last commit before it.  The commit that takes its records into the
 * journal has another mark, so the next process needs the copy exactly if it recovers that same mark.
 */
#ifndef NATSD_JS_STORE_COMMIT_CARRY_H
#define NATSD_JS_STORE_COMMIT_CARRY_H

#include "natsd-js/store/core/owner.h"

/*
 * carry_next - opening, after the journal was read: the next record that it lacks; *at begins at 0.
 * carry_stage - that record is in the owner's open commit again.  0; -1: no memory.
 * carry_restore_mark - after the last of them.
 */
bool carry_next(const struct store *, size_t *at, struct journal_entry *);
int carry_stage(struct store *, const struct journal_entry *);
void carry_restore_mark(struct store *);

#endif
