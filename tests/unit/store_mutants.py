#!/usr/bin/env python3
"""Deliberate faults in the journal and the store: each must be found by the tests.

Run by hand: tests/unit/store_mutants.py <build tree> [name...].  Each mutant is one replacement in a copy of the sources,
linked ahead of the libraries of the build tree.  The tests named run until one fails.
Exit 1: a mutant survived, or no longer applies.
"""
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile

TOP = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
JOURNAL = "test_store_journal", "test_store_journal_faults"
MODEL, DAMAGE, CARE = "test_store_model", "test_store_damage", "test_store_care"
LARGE, FAULTS = "test_store_large", "test_store_faults"
SNAPSHOT, RESTORE = "test_store_snapshot", "test_store_restore"
CODING, CODED, SEALED = "test_store_coding", "test_store_coded", "test_store_sealed"
OPEN, RESTARTS = "test_store_open_commit", "test_store_journal_restarts"
MUTANTS = [
    ("nonce used again", "common/crypto/coding.c", "if (coding_chance(out, CODING_NONCE) != 0 ||", "if (memset(out, 7, CODING_NONCE) == NULL ||", [CODING]),
    ("salt ignored", "common/crypto/coding.c", "(struct str){ (const char *)salt, CODING_SALT }, STR(", "(struct str){ (const char *)salt, 0 }, STR(", [CODING]),
    ("place not authenticated", "common/crypto/coding.c", "\tmemcpy(bytes, place.p, place.n);", "\tmemset(bytes, 0, place.n);", [CODING]),
    ("key not looked for", "natsd-js/store/core/keys_file.c", "if (c->ids[i] != 0 && coding_keys_find(", "if (false && coding_keys_find(", [SEALED]),
    ("erasure leaves the old frame", "common/disk/coded_erase.c", "result = slot_write(e, x, used);", "result = 0;", [CODED]),
    ("erased frame without a copy", "common/disk/coded_erase.c", "return (result != 0 ? -1 : disk_sync(e->c->below, e->handle));", "return (result);", [CODED]),
    ("what is written over stays below", "common/disk/coded_write.c", "frames, used, true);", "frames, used, false);", [CODED]),
    ("the journal is not sealed", "common/journal/journal_priv.h", "return (j->options.packed || j->coding.keys.cipher != CIPHER_NONE);", "return (j->options.packed);", [SEALED]),
    ("the index is not sealed", "natsd-js/store/subject/stream_sums.c", ".keys = store->options.keys,", ".keys = &(struct coding_keys){ .cipher = CIPHER_NONE },", [SEALED]),
    ("both copies of the state in one frame", "natsd-js/store/checkpoint/state_file.c", "j->state_again = j->state.len;", "j->state_again = 0;", [SEALED]),
    ("both tombstones in one frame", "natsd-js/store/block/blocks_job.c", "uint32_t n = b->again > b->cut;", "uint32_t n = 0;", [SEALED]),
    ("an outdated carry is replayed", "natsd-js/store/commit/carry.c", " || !same_mark(c->base, first->commit->mark))", ")", [OPEN]),
    ("messages are carried", "natsd-js/store/commit/carry.c", "(e.type != STORE_J_SMALL && e.type != STORE_J_REMOVE) ||", "", [OPEN]),
    ("a recovered carry misses the journal", "natsd-js/store/commit/carry.c", "journal_end(owner->writer, e->type, e->owner, e->payload.n);", "", [OPEN]),
    ("a failed bundle saves only its first message", "natsd-js/store/block/large_write.c", "x < l->records + l->count", "x == l->records", [OPEN]),
    ("a bundle grows behind its commit", "natsd-js/store/block/large.c", "l->ticket == journal_ticket(b->stream->store->writer) && ", "", [OPEN]),
    ("ack before sync", "common/journal/journal.c",
     "if (j->options.policy == JOURNAL_DURABLE && disk_sync(j->disk, j->active->handle) != 0)", "if (false)", [*JOURNAL]),
    ("sync retried on the same file", "common/journal/journal.c",
     'return (broken(j, "sync", err));\n\tj->active->head_due', "return (-1);\n\tj->active->head_due", [*JOURNAL, MODEL]),
    ("a serial is used again", "common/journal/journal_open.c", "j->serial += (uint32_t)random_nonzero();", "", [RESTARTS]),
    ("a full disk continues no segment", "common/journal/journal_open.c", "if (j->no_room && tail.segment", "if (false && tail.segment", [RESTARTS]),
    ("a continued segment is not cleared", "common/journal/journal_segment.c", "segment_append(j, room + 1, 1) != 0", "room[1].iov_len == 0", [RESTARTS]),
    ("a continued page loses its start", "common/journal/journal_scan.c", "s->end - before, before);", "s->end - before, 0);", [RESTARTS]),
    ("a torn end is continued", "common/journal/journal_scan.c", "if (s->ended || s->damage ||", "if (s->damage ||", [RESTARTS]),
    ("void commits count", "common/journal/journal_scan.c", "uint64_t first = UINT64_MAX;", "return (UINT64_MAX); uint64_t first = 0;",
     [*JOURNAL]),
    ("torn commit counts", "common/journal/journal_scan.c", "if (c->number > s->durable && !(commit_is_whole(s, g, at, c) && commit_holds(s, g, at, c))) {",
     "if (false) {", [*JOURNAL]),
    ("cut at the first bad record", "common/journal/journal_scan.c", "if (c->number > s->durable && !(commit_is_whole",
     "if (!(commit_is_whole", [*JOURNAL]),
    ("segments used again too early", "common/journal/journal_segment.c", "if (s->last > released)", "if (s->last > released + 3)",
     [*JOURNAL, MODEL]),
    ("name of a segment not synced", "common/journal/journal_segment.c",
     "\n\t    disk_rename(j->disk, j->dir, fresh, j->dir, name) != 0 ||\n\t    disk_sync(j->disk, j->dir) != 0) {",
     "\n\t    disk_rename(j->disk, j->dir, fresh, j->dir, name) != 0) {", [*JOURNAL]),
    ("recovered commits not synced", "common/journal/journal_scan.c",
     "else if (j->options.policy != JOURNAL_NONE &&\n\t\t\t    disk_sync(j->disk, g->handle) != 0)", "else if (false)", [MODEL, *JOURNAL]),
    ("an empty stream that only the journal has is not written", "natsd-js/store/recovery/recover.c",
     "stream_touch(s); /* the journal is all that has it */", "", ["test_store_stuck"]),
    ("an owner goes while others write", "natsd-js/store/owners.c",
     "\t\tcheckpoint_stop(shared->owners[i]);\n", "\t\tcontinue;\n", ["test_store_owners"]),
    ("lost tombstone", "natsd-js/store/change/remove.c", "store_end(s, STORE_J_REMOVE, RANGE_BYTES);", "", [MODEL]),
    ("new file not synced before its rename", "common/disk/disk.c",
     'if (disk_sync(disk, handle) != 0) {\n\t\terr_sys(err, "sync %s", fresh);', 'if (false) {\n\t\terr_sys(err, "sync %s", fresh);', [MODEL]),
    ("rename not synced", "common/disk/disk.c",
     'if (disk_sync(disk, dir) != 0)\n\t\treturn (err_sys(err, "sync the directory of %s", name));\n\treturn (0);', "return (0);", [MODEL]),
    ("block not synced", "natsd-js/store/block/blocks_write.c", "b->done = disk_sync(disk, b->handle) == 0;", "b->done = true;", [MODEL]),
    ("name of a block not synced", "natsd-js/store/block/blocks_write.c",
     "if (!needed || disk_sync(disk, folder) == 0)", "if (true)", [MODEL]),
    ("state not synced", "natsd-js/store/checkpoint/job_stream.c", "if (disk_sync(disk, j->state_handle) != 0)", "if (false)", [MODEL]),
    ("torn batch of the state counts", "natsd-js/store/checkpoint/state_file.c", "if (x.copies > 0 && x.whole == 0 && x.last_end > 0)", "if (false)", [MODEL]),
    ("tombstone stands once", "natsd-js/store/block/tail.c", "for (unsigned copy = 0; copy < 2; copy++)",
     "for (unsigned copy = 0; copy < 1; copy++)", [CARE]),
    ("tombstone not written", "natsd-js/store/block/blocks_job.c", "if (b->fresh.count > 0 && block_write_dead(b) != 0)", "if (false)", [CARE]),
    ("removed before the state says so", "natsd-js/store/checkpoint/job_stream.c",
     "\tsums_do(g->at, g);\n", "\tsums_do(g->at, g);\n\teach(g->at->disk, g, replaced_do);\n", [MODEL]),
    ("cut not in the journal", "natsd-js/store/change/remove.c", "\tstore_end(s, type, 8);", "\tif (type != STORE_J_CUT) store_end(s, type, 8);", [MODEL]),
    ("journal not wiped", "natsd-js/store/checkpoint/checkpoint.c", "store->checkpoint->wipe = journal_wipe(store->journal);", "store->checkpoint->wipe = 0;", [CARE]),
    ("erasure not written", "natsd-js/store/block/blocks_write.c",
     "if (erase_one(", "if (false && erase_one(", [CARE]),
    ("expired too late", "natsd-js/store/change/expire.c", "d->at[i].rank <= now) {", "d->at[i].rank <= now - 40) {", [MODEL]),
    ("written anew without the last", "natsd-js/store/reclaim/rewrite.c", "if (r.type != RECORD_MESSAGE || r.seq < m->from->first || r.seq > m->from->last)",
     "if (r.type != RECORD_MESSAGE || r.seq < m->from->first || r.seq >= m->from->last)", [MODEL, CARE]),
    ("a file goes that a snapshot needs", "natsd-js/store/block/blocks_job.c",
     "if (s->blocks->gone[i].held)\n\t\t\tcontinue;", "", [SNAPSHOT]),
    ("what was dead is not copied", "natsd-js/store/block/block.c", "if (b->pins > 0 && snapshot_before_kill(b) != 0)", "if (false)", [SNAPSHOT]),
    ("a snapshot shows what is erased", "natsd-js/store/block/list.c", "\tsnapshot_erased(b, seq);\n", "", [SNAPSHOT]),
    ("not erased where it stays for a snapshot", "natsd-js/store/block/list.c",
     "erase_ghosts(b->stream, seq, err) != 0", "false", [SNAPSHOT]),
    ("files that stayed are forgotten", "natsd-js/store/block/blocks_job.c",
     "}\n\ts->blocks->gone_count = kept;", "}\n\ts->blocks->gone_count = 0 * kept;", [SNAPSHOT]),
    ("shown before its files are written", "natsd-js/store/transfer/restore.c", "if (!s->dirty && s->job == NULL && stream_has_folder(s))", "if (true)", [RESTORE, SNAPSHOT]),
    ("restored without an end", "natsd-js/store/transfer/restore.c", "if (!r->whole) {", "if (false) {", [RESTORE, SNAPSHOT]),
    ("what was not ended stays", "natsd-js/store/transfer/restore.c",
     "(void)store_dead_add(store, s->uid, keep_is_needed(s));", "(void)0;", [RESTORE, SNAPSHOT]),
    ("hidden in no catalogue", "natsd-js/store/checkpoint/catalogue.c", "if (s->hidden)\n\t\treturn (ENTRY_HIDDEN);", "", [RESTORE, SNAPSHOT]),
    ("an id is not in the journal", "natsd-js/store/ids/stream_ids.c", "\tstore_end(s, STORE_J_ID, IDS_ENTRY_BYTES);", "\tstream_touch(s);", [MODEL]),
    ("ids not synced", "natsd-js/store/ids/ids_file.c", "disk_sync(disk, j->handle) != 0", "false", [MODEL]),
    ("name of a file of ids not synced", "natsd-js/store/checkpoint/cut.c", "(j->ids.wanted && j->ids.is_new) || ", "", [MODEL]),
    ("ids survive what is cut", "natsd-js/store/ids/stream_ids.c", "return (s->ids == NULL ? 0 : stream_ids_apply(s, &e));",
     "return (s->ids == NULL ? 0 : 0 * (int)e.seq);", [MODEL]),
    ("ids are known too long", "natsd-js/store/ids/ids.c", " time <= ids->now - ids->window)", " time < ids->now - ids->window - 30)", [MODEL]),
    ("a file of ids that failed is written again", "natsd-js/store/ids/stream_ids.c", "ids->renew |= j->wanted || j->erasure != NULL;", "", ["test_store_ids"]),
    ("files of ids are not read", "natsd-js/store/ids/stream_ids.c", "\tids->known = count == 0;", "\tids->known = true;", [MODEL]),
    ("new subjects are not seen", "natsd-js/store/change/append.c", "(sum->count == 1 || s->find->append_watchers > 0)", "s->find->append_watchers > 0", ["test_store_find"]),
    ("an unfinished call misses appends", "natsd-js/store/change/append.c", "(sum->count == 1 || s->find->append_watchers > 0)", "sum->count == 1", ["test_store_slices"]),
    ("a count misses removals", "natsd-js/store/find/find_count.c", "\tt->n -= c->seq >= t->from;\n", "", ["test_store_slices"]),
    ("candidates of another block are used", "natsd-js/store/find/find_next.c", "k->block == b->number && ", "k->block != 0 && ", ["test_store_find"]),
    ("subjects that share a hash are counted as one", "natsd-js/store/find/find_count.c", " || !c->distinct)", ")", ["test_store_costs"]),
    ("place not in the check", "natsd-js/store/base/record.c", "\treturn (mix(uid", "\treturn (7); return (mix(uid", [DAMAGE, "test_store_parts"]),
    ("journal released before the files are written", "natsd-js/store/checkpoint/checkpoint.c",
     "\tcut_set_commit(store);", "\tcut_set_commit(store);\n\tjournal_release(store->writer, store->checkpoint->commit);", [MODEL, DAMAGE]),
    ("what a killed process left is trusted", "natsd-js/store/recovery/recover.c",
     "\tstream_resync(s);\n\tstream_replays(", "\tstream_replays(", [MODEL]),
    ("bytes not checked when read", "natsd-js/store/base/record.c", "if ((XXH3_64bits(p + RECORD_HASHED, r->bytes - RECORD_HASHED) ^ place) != r->check)",
     "if (false)", [DAMAGE]),
    ("large record not synced", "natsd-js/store/block/large_write.c", "if (disk_sync(w->disk, handle) != 0)", "if (false)", [LARGE, MODEL]),
    ("name of a large record's block not synced", "natsd-js/store/block/large_write.c", "if (f->is_new && disk_sync(w->disk, folder) != 0)",
     "if (false)", [MODEL]),
    ("large record not synced in the interval", "natsd-js/store/block/large_write.c", "\t\tinterval_sync(w);", "\t\t(void)interval_sync;", [LARGE]),
    ("file with large records is written again after a crash", "natsd-js/store/block/list_load.c",
     "block_break(block_numbered(s, number));", "", [MODEL]),
    ("number of a file with large records is used again", "natsd-js/store/block/list_load.c",
     "blocks_use_number(s, number);", "", [MODEL, LARGE]),
    ("large record that was never committed is a witness", "natsd-js/store/recovery/recover.c", "(r->flags & RECORD_EARLY) == 0", "true", [MODEL]),
    ("large record that failed is read from its file", "natsd-js/store/block/large.c", "e != NULL && l->failed", "false", [LARGE]),
    ("failed large record's file is written again", "natsd-js/store/checkpoint/submit.c",
     "block_break(l->block);", "", [LARGE, MODEL]),
    ("failed large record is not in the journal", "natsd-js/store/block/large_write.c", "x->ahead.type = STORE_J_MESSAGE;", "", [LARGE]),
    ("checkpoint sent with a large record that failed", "natsd-js/store/checkpoint/submit.c",
     "job_fail(&s->job->job, err);", "(void)0;", [LARGE, MODEL]),
    ("job empties the file of a large record", "natsd-js/store/change/append.c", "return (!block_is_new(b) || b->flight == NULL);", "return (true);", [LARGE, MODEL]),
    ("large record without its bytes counts", "natsd-js/store/recovery/payloads.c", "return (!large_is_absent(&err));", "return (true);", [LARGE]),
    ("rewritten while a large record is on its way", "natsd-js/store/reclaim/rewrite.c", "if (extent_on_way(b))", "if (false)", [LARGE, MODEL]),
    ("unlinked block comes back behind a new state", "natsd-js/store/checkpoint/cut.c", "(j->state_whole && s->files->state_bytes > 0)", "false", [MODEL]),
    ("what an unfinished checkpoint left is forgotten", "natsd-js/store/block/list_load.c", "->file = BLOCK_FILE_STALE;", "->file = BLOCK_FILE_NONE;", [MODEL]),
    ("folder without a catalogue is not looked at", "natsd-js/store/recovery/recover.c", "\t(void)in_work(s, NULL);\n\t/* One",
     "\tif (!stream_has_folder(s))\n\t\treturn;\n\t/* One", [MODEL]),
    ("second neighbour is not moved", "natsd-js/store/reclaim/rewrite.c", "result = move_block(&m, s->blocks->list[i], err);",
     "result = i > at ? 0 : move_block(&m, s->blocks->list[i], err);", [CARE]),
    ("files of neighbours stay", "natsd-js/store/block/list.c",
     "if (block_has_file(b))\n", "if (i == at && block_has_file(b))\n", [CARE]),
    ("last sequence from nowhere", "natsd-js/store/checkpoint/state_file.c",
     "stream_ends_at(s, r->seq,", "stream_ends_at(s, 0,", [FAULTS]),
    ("falls of the time are not stored", "natsd-js/store/checkpoint/state_file.c", "\t\tput_falls(o);", "\t\t(void)put_falls;", [MODEL]),
    ("small state not read back", "natsd-js/store/recovery/recover.c", "result = replay_small(s, &in);", "result = 0;", [FAULTS]),
    ("small state stands once", "natsd-js/store/checkpoint/state_file.c", "\tput_smalls(o);\n\tif", "\tstatic int k; if (k++ % 2 == 0) put_smalls(o);\n\tif", [FAULTS]),
    ("what a read finds does not count", "natsd-js/store/block/messages.c", "\tblock_lost(b, seq);", "", [FAULTS]),
    ("nothing is set aside", "natsd-js/store/open.c", 'if (store_quarantine(store, store->top, "catalogue", name, err) != 0)',
     'if (disk_unlink(store->disk, store->top, "catalogue") != 0)', [FAULTS]),
    ("one stream's error is everybody's", "natsd-js/store/checkpoint/probe.c", "\tstream_fence(s, err);\n\ts->files->probe_at",
     "\tfor (struct stream *o = s->store->all; o != NULL; o = o->next_all)\n\t\tstream_fence(o, err);\n\ts->files->probe_at", [FAULTS]),
    ("half a removal is not in the journal", "natsd-js/store/change/remove.c", "result == RESULT_OK ? last : done - 1", "result == RESULT_OK ? last : 0", [MODEL]),
]
MEMORY, READ, FIND = "test_store_memory", "test_store_read", "test_store_find"
MUTANTS += [
    ("sums wait without end", "natsd-js/store/subject/stream_sums.c", "unwritten >= most / 4 * quarters);", "false && unwritten >= most / 4 * quarters);", [MEMORY]),
    ("bytes wait without end", "natsd-js/store/commit/room.c", "waits / 2 > store->options.write_cache)", "waits / 2000 > store->options.write_cache)", [MEMORY]),
    ("sums are never given up", "natsd-js/store/subject/stream_sums.c", "\tif (total <= most)\n\t\treturn;", "\treturn;", [MEMORY]),
    ("indexes of blocks are never given up", "natsd-js/store/block/hashes.c", "if (bytes > store->options.read_cache && b != newest)", "if (false && b != newest)", [MEMORY]),
    ("what is known goes before it is in the file", "natsd-js/store/block/block.c", "\t    b->synced == b->len && b->flight == NULL && b->kept.len", "\t    b->kept.len", [READ]),
]
MUTANTS += [
    ("a block is looked through that says what it has", "natsd-js/store/find/find_next.c", "struct contents *c = block_contents(b);", "struct contents *c = NULL;", [FIND]),
    ("a search skips what is appended after it", "natsd-js/store/find/find_next.c", "\t\tx->quiet_to = c->seq;", "\t\tx->quiet_to = c->seq + 1;", ["test_store_slices"]),
    ("the pattern of subjects does not grow", "natsd-js/store/subject/pattern.c", "if (matches(p, subject))",
     "if (p->len > 0)", [FIND, MODEL]),
    ("a part that does not arrive is ignored", "natsd-js/store/block/blocks_write.c", "(n > part && disk_push(disk, handle) != 0)",
     "(n > part && disk_push(disk, handle) > 0)", [FAULTS]),
    ("a large part that does not arrive is ignored", "natsd-js/store/block/large_write.c", "disk_push(w->disk, handle) != 0", "disk_push(w->disk, handle) > 0", [LARGE]),
    ("hashes of a block that dropped some are used", "natsd-js/store/block/hashes.c", "\tb->hashed = HASHES_UNTRIED;\n", "", [READ]),
    ("contents that changed are believed", "natsd-js/store/block/contents_read.c", "if (block_file_read(c->block, p->data, len, from) != 0 ||\n\t    check_of(p->data, len) != *check_at(c, offset))",
     "if (block_file_read(c->block, p->data, len, from) != 0)", [READ]),
    ("contents are not checked", "natsd-js/store/block/contents_read.c", "\t\tp = NULL;\n\t(void)XXH3_freeState(state);", "\t\tp = p + 0;\n\t(void)XXH3_freeState(state);", [READ, DAMAGE]),
    ("contents behind which something waits", "natsd-js/store/block/blocks_job.c", "if (jb->contents_bytes > 0 && b->tail.len == 0 && b->sealed)", "if (jb->contents_bytes > 0)", [READ, MODEL]),
    ("removed since the contents, and forgotten", "natsd-js/store/block/load.c", "(say_pairs(x) != 0 || say_since(x, next) != 0)", "(say_pairs(x) != 0 || next == 0)", [READ, MODEL]),
    ("the state file says all of the dead", "natsd-js/store/block/load.c", "\treturn (live == b->live);", "\treturn (live >= b->live);", [READ, MODEL]),
    ("a mapped file is not cut by anybody", "common/disk/file_map.c", "\tcopying = &out;\n", "", [READ]),
    ("a map that ended is used", "natsd-js/store/block/read.c", "if (file_map_copy(&o->map, to, n, at, mono_now()) == 0)", "if (file_map_copy(&o->map, to, n, at, mono_now()) <= 0)", [READ]),
    ("a map stays when its file is dropped", "natsd-js/store/block/read.c", "\tfile_map_close(&o->map);\n\to->handle = -1;", "\to->handle = -1;", [READ, "test_store_care"]),
    ("spare buffers stay", "natsd-js/store/block/tail.c", "\tif (!s->used)\n\t\tstore_spares_free(store);\n", "", [MEMORY]),
    ("spare buffers beside what waits", "natsd-js/store/block/tail.c", "while (s->count > 0 && too_much(store))", "while (false)", [MEMORY]),
]
STUCK, FULL = "test_store_stuck", "test_store_full"
MUTANTS += [
    ("an append asks the index", "natsd-js/store/change/append.c", "s->store->replaying || (!s->sums->doubtful && s->find->append_watchers == 0) ?", "s->store->replaying ?", ["test_store_index"]),
    ("a run does not name the one before it", "natsd-js/store/subject/sums_build.c", "wr_u64(&out, previous);", "wr_u64(&out, 0 * previous);", ["test_store_sums"]),
    ("a run is not synced", "natsd-js/store/subject/sums_build.c", " || disk_sync(f->disk, b->handle) != 0", "", ["test_store_sums"]),
    ("what is gone comes back from an older run", "natsd-js/store/subject/sums_merge.c", " && m->section.kind != SECTION_CHANGES", "", ["test_store_sums"]),
    ("what is void in a run counts again", "natsd-js/store/subject/sums_scan.c", " && chain->oldest == SECTION_CHANGES", "", ["test_store_sums"]),
    ("a merge hides damage", "natsd-js/store/subject/sums_merge.c", "if (m->scan.result == RESULT_ERROR)", "if (false)", ["test_store_sums"]),
    ("the base does not name its run", "natsd-js/store/subject/sums_base.c", "c.head[HEAD_RUN] = run;", "(void)run;", ["test_store_sums"]),
    ("the base forgets a removed subject", "natsd-js/store/subject/sums_base.c", "if (c->head[HEAD_RUN] == 0)", "if (true)", ["test_store_sums"]),
    ("a stream is cleared only in the base", "natsd-js/store/subject/sums_write.c", "fits = !needs_run(s, &batches[i]);", "(void)needs_run(s, &batches[i]);", ["test_store_sums"]),
    ("the base counts without its runs", "natsd-js/store/subject/sums_write.c", "base_reset(s->base, err) != 0", "false", ["test_store_sums"]),
    ("the journal's messages are not added to the index", "natsd-js/store/subject/stream_sums.c", "\t\tsum->count += found.count;\n", "", [MODEL]),
    ("what is stuck is not kept", "natsd-js/store/checkpoint/keep_file.c", "if (store->checkpoint->stuck_records != STUCK_RECORDS_COPIED)", "if (true)", [STUCK]),
    ("the journal forgets what is stuck", "natsd-js/store/checkpoint/checkpoint.c", "owes ? STUCK_RECORDS_HELD : STUCK_RECORDS_NONE", "STUCK_RECORDS_NONE", [STUCK]),
    ("what is stuck holds up the journal", "natsd-js/store/checkpoint/checkpoint.c", "(c->erasing || c->has_tried_rescue || journal_is_half_full(store))", "false", [STUCK]),
    ("kept files go while they are needed", "natsd-js/store/commit/keep.c", "atomic_load(&x->kept_streams) == 0 &&\n\t    atomic_load(&x->stuck) == 0", "true", [STUCK]),
    ("kept files go before a job has written it", "natsd-js/store/recovery/recover.c",
     "\tkeep_count_in(s);\n\tstream_touch(s);", "\tstream_touch(s);", [STUCK]),
    ("kept files stay", "natsd-js/store/checkpoint/keep_file.c",
     "j->drop = keep_ends(store);", "", [STUCK]),
    ("kept files are not read", "natsd-js/store/open.c", "keep_replay(first, err) != 0 || ", "", [STUCK]),
    ("a kept file makes a stream", "natsd-js/store/recovery/recover.c", "if (s == NULL && store->id != 0)", "if (false)", [STUCK]),
    ("kept, but not up to the cut", "natsd-js/store/checkpoint/keep_file.c",
     "if (e->commit > j->upto ||", "if (e->commit > j->upto - 1 ||", [STUCK]),
    ("a young stream is lost", "natsd-js/store/recovery/recover.c", "if (result != 0 && stream_is_young(s) && err->sys == ENOENT)", "if (false)", [STUCK]),
    ("what had files begins anew", "natsd-js/store/recovery/recover.c", "\tif (stream_is_young(s))\n\t\tfiles_are_gone(s);\n\tif (stream_is_offline(s)) {", "\tif (stream_is_offline(s)) {", [STUCK]),
    ("nobody looks whether it can be written", "natsd-js/store/checkpoint/probe.c",
     "\t\t\tstream_unstick(s);\n", "", [STUCK]),
    ("the reserve takes no writes", "common/reserve/reserve.c", "!is_lack_of_space(errno) || r->bytes == 0 :", "true :", [FULL]),
    ("a full disk takes messages", "natsd-js/store/commit/commit.c", "(data && space_refuses(s->store, err)) || ", "", [FULL]),
    ("once full, always full", "natsd-js/store/commit/space.c", "x->level = level;", "x->level = x->level >= LEVEL_FULL ? x->level : level;", [FULL]),
    ("segments that cannot be made count as free", "common/journal/journal_segment.c", "if (files < j->options.segments && !j->no_room)", "if (files < j->options.segments)", [FULL, *JOURNAL]),
    ("commits are counted from 1 again", "natsd-js/store/open.c", "known = s->point_commit > known ? s->point_commit : known;", "(void)s;", [DAMAGE]),
]
OWNERS = "test_store_owners"
MUTANTS += [
    ("who begins again needs nothing", "common/journal/journal.c", "\t\tatomic_store(&w->needs, journal_synced(w->j));\n", "\t\t;\n", [OWNERS, *JOURNAL]),
    ("what a slower owner needs is forgotten", "common/journal/journal.c", "least = needs < least ? needs : least;", "(void)needs;", [OWNERS, *JOURNAL]),
    ("what was found is nobody's", "common/journal/journal.c", "w->needs = atomic_load(&j->released);", "w->needs = NEEDS_NONE;", [OWNERS, *JOURNAL]),
    ("the first writer before all others", "common/journal/journal.c", "j->first = w == j->first ? writer_behind(j, w) : w;", "", [*JOURNAL]),
    ("erased, but another owner's journal has it", "natsd-js/store/checkpoint/checkpoint.c", "journal_wiped(store->journal) >= store->checkpoint->wipe ? store->checkpoint->cuts : store->checkpoint->cuts_wiped", "store->checkpoint->cuts", [OWNERS]),
]
HELPERS = ["store_model", "store_rig", "snapshot_rig", "journal_rig", "slice_rig"]
# What the items of spec/faults.md ask for, where nothing above takes it away: their numbers come first.
OOM, REFUSED = "test_store_oom", "test_store_refused"
MUTANTS += [
    ("19: a purge of a subject in two commits", "natsd-js/store/change/purge.c", "\t\tp->from += run;\n", "\t\tp->from += run;\n\t\t(void)store_wait(s->store, NULL);\n", [FAULTS]),
    ("22: created is forgotten", "natsd-js/store/core/stream.c",
     "uid;\n\ts->created = created;", "uid;\n\ts->created = created - 1;", [FAULTS]),
    ("33: nothing is read behind what is damaged", "natsd-js/store/base/record.c",
     "\t\tif (claim < RECORD_HEAD || claim > n - at)\n\t\t\tcontinue;", "\t\tif (claim < RECORD_HEAD || claim > n - at)\n\t\t\treturn (n);", [DAMAGE]),
    ("44: nothing is scrubbed", "natsd-js/store/reclaim/scrub.c",
     "(b);\n\t(void)block_verify(b, NULL);\n", "(b);\n", [CARE]),
    ("44: the scrub knows no rate", "natsd-js/store/reclaim/scrub.c", "\tstore->reclaim->scrub_at.ns += (int64_t)((double)bytes / (double)store->options.care_rate * 1e9);\n", "\t(void)bytes;\n", [CARE]),
    ("52: a quota is an error like any other", "natsd-js/store/core/owner.h",
     "err->sys == ENOSPC || err->sys == EDQUOT", "err->sys == ENOSPC", [REFUSED]),
    ("53: what cannot be opened is absent", "natsd-js/store/recovery/recover.c", "if (result != 0 && stream_is_young(s) && err->sys == ENOENT)", "if (result != 0)", [REFUSED]),
    ("53: what is offline takes messages", "natsd-js/store/core/stream.c", "\ts->state = STREAM_OFFLINE;\n", "", [REFUSED]),
    ("55: nobody is asked whether it is in use", "natsd-js/store/core/directory.c", "if ((store->lock >= 0 && disk_lock(disk, store->lock) != 0) ||\n\t    disk_lock(disk, store->top) != 0) {",
     "if (false) {", [REFUSED]),
    ("62: who kills is opened again", "natsd-js/store/recovery/recover.c", "if (o->closed[i] == s->uid) {", "if (false) {", [FAULTS]),
    ("62: nobody hears what is opened", "natsd-js/store/recovery/recover.c", "o->opening(o->arg, s->uid);", "o->opening(o->arg, 0);", [FAULTS]),
    ("77: what was set apart is forgotten without memory", "natsd-js/store/block/blocks_job.c",
     "\t\tb->tail = j->tails[i].bytes;\n\t\tj->tails[i].bytes = BUF_INIT(0);\n", "", [OOM]),
    ("77: a job leaks", "natsd-js/store/checkpoint/cut.c",
     "\t\tjob_free(NULL, &j->job);\n", "", [OOM]),
    ("81: any clock is believed", "natsd-js/store/change/expire.c", "stream_expire_at(s, stream_expiry_time(s, now),", "stream_expire_at(s, now,", [CARE]),
]
LIBRARIES = "natsd-js/store/libstore.a", "tests/libdisktest.a", "common/libcommon.a"


def flags(*packages):
    return subprocess.run(["pkg-config", "--cflags", "--libs", *packages], capture_output=True, text=True, check=True).stdout.split()


def sources():
    """These are compiled for a mutant in a header."""
    for folder in ("common/disk", "common/journal", "natsd-js/store"):
        yield from sorted(glob.glob(folder + "/**/*.c", root_dir=TOP, recursive=True))


class Broken(Exception):
    """This is no mutant: it does not apply, compile or link, or its test fails without it."""


class Tree:
    """A copy of the sources in which only the tests and the mutated files are compiled."""

    def __init__(self, build, top):
        self.top = top
        self.flags = ["-std=gnu23", "-O1", "-w", "-I" + build, "-I."]
        self.mutated = []
        self.libs = [*(os.path.join(build, name) for name in LIBRARIES),
                     *flags("check", "libxxhash", "libzstd", "libcrypto", "libsodium"), "-llmdb", "-lpthread"]
        self.good = set()
        for folder in ("common", "natsd-js", "tests/support", "tests/unit"):
            shutil.copytree(os.path.join(TOP, folder), os.path.join(top, folder))

    def command(self, command, files=()):
        made = subprocess.run(command, input="\n".join(files), capture_output=True, text=True, cwd=self.top)
        if made.returncode != 0:
            raise Broken("does not compile: " + made.stderr[:600])

    def compile(self, files):
        self.command(["xargs", "-P2", "-I{}", "cc", *self.flags, "-c", "{}", "-o", "{}.o"], files)

    def program(self, test):
        with open(os.path.join(self.top, "tests/unit/natsd-js", test + ".c"), encoding="utf-8") as f:
            text = f.read()
        return ["tests/unit/natsd-js/%s.c" % name for name in (test, *HELPERS) if name == test or '/%s.h"' % name in text or
                (name == "store_model" and "/damage_rig.h" in text)]

    def run(self, test):
        """What the test says against it; None: it passes."""
        files = self.program(test)
        self.compile(f for f in files if not os.path.exists(os.path.join(self.top, f + ".o")))
        wrap = ["-Wl,--wrap=" + name for name in ("malloc", "calloc", "realloc", "reallocarray", "free")] if test == OOM else []
        self.command(["cc", *(f + ".o" for f in (*self.mutated, *files)), "-o", test, *self.libs, *wrap])
        try:
            run = subprocess.run([os.path.join(self.top, test)], capture_output=True, timeout=900, text=True, errors="replace", cwd=self.top,
                                 env={**os.environ, "CK_TIMEOUT_MULTIPLIER": "4"})
        except subprocess.TimeoutExpired:
            return test + " does not end"
        said = [line for line in run.stdout.splitlines() if re.search(r"\.c:\d+:[EF]:", line)]
        return None if run.returncode == 0 else "%s: %s" % (test, said[0].split(":", 2)[2] if said else "exit %d" % run.returncode)

    def change(self, path, text, tests):
        with open(os.path.join(self.top, path), "w", encoding="utf-8") as f:
            f.write(text)
        self.mutated = [path] if path.endswith(".c") else list(sources())
        self.compile(self.mutated if path.endswith(".c") else [*self.mutated, *{f for t in tests for f in self.program(t)}])

    def find(self, path, old, new, tests):
        """What the first test that fails says; None: the mutant survives."""
        with open(os.path.join(self.top, path), encoding="utf-8") as f:
            text = f.read()
        if text.count(old) != 1:
            raise Broken("applies to %d places" % text.count(old))
        try:
            self.change(path, text.replace(old, new), tests)
            test, why = next(((t, w) for t in tests if (w := self.run(t)) is not None), (None, None))
        finally:
            self.change(path, text, tests)
        if test is not None and test not in self.good:
            without = self.run(test)
            if without is not None:
                raise Broken("fails without it: " + without)
            self.good.add(test)
        return why


def applies():
    """Does each replacement still fit exactly one place?"""
    stale = 0
    for name, path, old, *_ in MUTANTS:
        with open(os.path.join(TOP, path), encoding="utf-8") as f:
            if f.read().count(old) != 1:
                print(f"does not apply: {name}: {path}: {old!r}")
                stale = 1
    return stale


def main():
    if sys.argv[1:] == ["--applies"]:
        return applies()
    build, only = os.path.abspath(sys.argv[1]), sys.argv[2:]
    todo = [m for m in MUTANTS if not only or m[0] in only]
    bad = 0 if todo else 1
    subprocess.run(["make", "-s", "-C", build, *LIBRARIES], check=True)
    with tempfile.TemporaryDirectory() as top:
        tree = Tree(build, os.path.join(top, "work"))
        for name, *mutant in todo:
            try:
                why = tree.find(*mutant)
            except Broken as e:
                why = None
                name += ": %s" % e
            print("MISSED\t%s" % name if why is None else "found\t%s: %s" % (name, why), flush=True)
            bad += why is None
    return 1 if bad else 0


sys.exit(main())
