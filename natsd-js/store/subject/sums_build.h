/*
 * sums_build - writes a run from front to back: sections by rising uid, pairs by rising key.
 *
 * Calls return 0, or -1 with errno.  After a failure only build_free may follow.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_BUILD_H
#define NATSD_JS_STORE_SUBJECT_SUMS_BUILD_H

#include "natsd-js/store/subject/sums_run.h"

struct run_build;

/* build_new returns NULL with errno.  build_free accepts NULL, and removes an unfinished file. */
struct run_build *build_new(const struct run_folder *, struct coder *, uint64_t serial);
void build_free(struct run_build *);

/* build_section_end takes the uid, kind and point from its argument. */
int build_section_begin(struct run_build *, uint64_t most_keys);
int build_add(struct run_build *, struct sums_pair);
int build_section_end(struct run_build *, struct run_section);

/*
 * build_finish - makes the run durable in the place of any with its serial, and returns it open.
 *	NULL with errno: the whole run may or may not have got its name.
 */
struct sums_run *build_finish(struct run_build *, uint64_t previous);

#endif
