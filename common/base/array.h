/*
 * array - growth of a plain C array on the heap.
 *
 * The owner keeps the pointer, the capacity `room` (uint32_t or size_t) and its own count.  NULL with a
 * capacity of 0 is an empty array, and free() releases one.  The capacity doubles, so it is a power of two
 * unless the owner has set it.
 *
 *	if (ARRAY_RESERVE(l->at, l->room, l->count + 1) != 0)
 *		return (-1);
 *	l->at[l->count++] = item;
 */
#ifndef NATSD_COMMON_BASE_ARRAY_H
#define NATSD_COMMON_BASE_ARRAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/*
 * ARRAY_RESERVE - makes room for `need` elements, which may move the array.  The arguments are evaluated
 * more than once.  0; -1: no memory, or more than `room` can count; the array is unchanged.
 * ARRAY_RESERVE_ZEROED - also zeroes the elements that it adds.
 */
#define ARRAY_RESERVE(at, room, need) ARRAY_GROW(at, room, need, false)
#define ARRAY_RESERVE_ZEROED(at, room, need) ARRAY_GROW(at, room, need, true)

/* The rest is private.  `pointer` is the address of the array's pointer. */
#define ARRAY_GROW(at, room, need, zeroed)                                                         \
	((at) != NULL && (need) <= (room) ? 0 :                                                    \
	_Generic((room), uint32_t: array_grow32, default: array_grow)(&(at), &(room), (need),      \
	    sizeof(typeof(*(at))), (zeroed)))

int array_grow(void *pointer, size_t *room, size_t need, size_t each, bool zeroed);
int array_grow32(void *pointer, uint32_t *room, size_t need, size_t each, bool zeroed);

#endif
