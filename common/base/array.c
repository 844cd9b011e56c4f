#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

#define FIRST_BYTES 64u /* the first allocation holds as many elements as fit into this, or one */

int
array_grow(void *pointer, size_t *room, size_t need, size_t each, bool zeroed)
{
	size_t larger = *room == 0 ? 1 : *room;
	char *array;

	if (need <= *room)
		return (0);
	if (need > SIZE_MAX / 4 / each)
		return (-1);
	while (larger < need || 2 * larger * each <= FIRST_BYTES)
		larger *= 2;
	memcpy(&array, pointer, sizeof(array));
	if ((array = reallocarray(array, larger, each)) == NULL)
		return (-1);
	if (zeroed)
		memset(array + *room * each, 0, (larger - *room) * each);
	memcpy(pointer, &array, sizeof(array));
	*room = larger;
	return (0);
}

int
array_grow32(void *pointer, uint32_t *room, size_t need, size_t each, bool zeroed)
{
	size_t wide = *room;

	if (need > UINT32_MAX / 2 || array_grow(pointer, &wide, need, each, zeroed) != 0)
		return (-1);
	*room = (uint32_t)wide;
	return (0);
}
