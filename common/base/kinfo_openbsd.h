/* kinfo - OpenBSD's process table. */
#ifndef COMMON_KINFO_OPENBSD_H
#define COMMON_KINFO_OPENBSD_H

#include <sys/types.h>
#include <sys/sysctl.h>

/* kinfo_list - the entries that a KERN_PROC_* filter selects; yours to free.  NULL: *count is 0. */
struct kinfo_proc *kinfo_list(int filter, int argument, size_t *count);

#endif
