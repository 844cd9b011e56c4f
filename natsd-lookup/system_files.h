/*
 * system_files - the files that getaddrinfo(3) reads, which are all that the sandbox lets us open.
 *
 * Landlock allows a file, not its name.  A file that is edited in place stays readable.  When one is
 * replaced or newly created, as DHCP clients and editors do, only a new process can read it.
 * nsswitch.conf is read only once (sources.h), so an edit of it counts as a replacement.
 */
#ifndef LOOKUP_SYSTEM_FILES_H
#define LOOKUP_SYSTEM_FILES_H

#include <stdbool.h>

extern const char *const system_files[]; /* ends with NULL */

/* system_files_note - remembers which file each name stands for.  Before the sandbox. */
void system_files_note(void);

/* system_files_replaced - the first name that stands for another file now; NULL: none does. */
const char *system_files_replaced(void);

#endif
