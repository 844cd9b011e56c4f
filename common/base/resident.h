/*
 * resident - what of a process stays in memory.
 */
#ifndef COMMON_RESIDENT_H
#define COMMON_RESIDENT_H

/*
 * resident_settle - pages of code that only the start needed are not counted as this process's any more: a
 *	library's initialisation touches megabytes that nobody runs again.  What is needed is mapped again when
 *	it runs, out of the page cache.  Once, when the start is over; never fails.
 */
void resident_settle(void);

#endif
