/*
 * allocator - mallopt and malloc_trim of glibc.  They do nothing with other allocators, which return free pages by themselves.
 */
#ifndef COMMON_BASE_ALLOCATOR_H
#define COMMON_BASE_ALLOCATOR_H

#include <stdlib.h>

#ifdef __GLIBC__
#include <malloc.h>
#else
#define mallopt(parameter, value) 0
#define malloc_trim(keep) 0
#endif

#endif
