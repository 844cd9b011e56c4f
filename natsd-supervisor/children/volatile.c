#include "config.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/disk/disk_shm.h"
#include "common/ring/shm_object.h"
#include "natsd-supervisor/children/volatile.h"

int
volatile_make(struct volatile_store *v, uint64_t bytes, struct err *e)
{
	*v = (struct volatile_store){ .room = bytes, .fd = shm_object_make("natsd-memory-streams", e) };
	if (v->fd == -1)
		return (-1);
	if (disk_shm_format(v->fd, &v->room) == 0)
		return (0);
	err_sys(e, "shared memory for memory streams");
	volatile_remove(v);
	return (-1);
}

int
volatile_renew(struct volatile_store *v, struct err *e)
{
	struct volatile_store empty;

	if (volatile_make(&empty, v->room, e) != 0)
		return (-1);
	volatile_remove(v);
	*v = empty;
	return (0);
}

void
volatile_remove(struct volatile_store *v)
{
	if (v->fd != -1)
		close(v->fd);
	v->fd = -1;
}

uint64_t
volatile_bytes(const struct volatile_store *v)
{
	struct stat st;

	return (v->fd != -1 && fstat(v->fd, &st) == 0 ? (uint64_t)st.st_blocks * 512 : 0);
}
