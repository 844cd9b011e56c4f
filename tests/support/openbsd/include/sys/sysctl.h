/* What natsd uses of OpenBSD's sys/sys/sysctl.h. */
#ifndef TESTS_SUPPORT_OPENBSD_SYS_SYSCTL_H
#define TESTS_SUPPORT_OPENBSD_SYS_SYSCTL_H

#include <stddef.h>
#include <stdint.h>

enum { CTL_KERN = 1, KERN_PROC_ARGS = 55, KERN_PROC = 66, KERN_PROC_CWD = 78 };
enum { KERN_PROC_ALL = 0, KERN_PROC_ARGV = 1 };

struct kinfo_proc {
	int32_t p_pid, p_ppid;
	char p_comm[24];
};

int sysctl(const int *name, unsigned length, void *old, size_t *old_bytes, void *new, size_t new_bytes);

#endif
