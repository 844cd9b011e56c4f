#include "config.h"

#include "natsd-front/base/unsent.h"

size_t
unsent_bytes(int fd)
{
	(void)fd;
	return (0);
}
