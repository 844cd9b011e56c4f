#include "config.h"

#include <sys/mman.h>

#include <link.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include "common/base/resident.h"

/* Code is never written to, so that its pages are those of the file. */
static int
settle_one(struct dl_phdr_info *info, size_t size, void *arg)
{
	uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE), from, to;

	(void)size;
	(void)arg;
	for (unsigned i = 0; i < info->dlpi_phnum; i++) {
		const ElfW(Phdr) *p = &info->dlpi_phdr[i];

		if (p->p_type != PT_LOAD || (p->p_flags & PF_X) == 0 || (p->p_flags & PF_W) != 0)
			continue;
		from = (info->dlpi_addr + p->p_vaddr) & ~(page - 1);
		to = info->dlpi_addr + p->p_vaddr + p->p_memsz;
		(void)madvise((void *)from, to - from, MADV_DONTNEED);
	}
	return (0);
}

void
resident_settle(void)
{
	dl_iterate_phdr(settle_one, NULL);
}
