#include "config.h"

#include "natsd-front/base/heap.h"

void
heap_begin(void)
{
}

void
heap_give_back(void)
{
}

size_t
heap_usable(void *p)
{
	(void)p;
	return (0);
}
