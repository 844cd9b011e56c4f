#include "config.h"

#include "common/base/leaks.h"

void
leaks_search(const void *root)
{
	(void)root;
}
