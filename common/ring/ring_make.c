#include "config.h"

#include <unistd.h>

#include "common/ring/ring_shared.h"
#include "common/ring/shm.h"

int
ring_make(uint32_t bytes, uint64_t serial, struct err *err)
{
	struct ring_shared *shared;
	int fd;

	assert(ring_size_is_possible(bytes));
	if ((fd = shm_make("natsd-ring", RING_HEAD_BYTES + (size_t)bytes, err)) == -1)
		return (-1);
	if ((shared = shm_map_ring(fd, RING_HEAD_BYTES, bytes, err)) == NULL) {
		close(fd);
		return (-1);
	}
	shared->size = bytes;
	shared->serial = serial;
	shared->stamp = RING_STAMP;
	shm_unmap_ring(shared, RING_HEAD_BYTES, bytes);
	return (fd);
}
