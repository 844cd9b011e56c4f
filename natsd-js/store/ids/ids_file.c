/*
 * The files of the log of ids, for the thread of the jobs.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>

#include "natsd-js/store/ids/stream_ids.h"

void
ids_file_name(char name[IDS_NAME_BYTES], uint32_t number)
{
	snprintf(name, IDS_NAME_BYTES, "%08x.ids", number);
}

int
job_ids_write(struct disk *disk, int folder, struct ids_job *j, struct err *err)
{
	char name[IDS_NAME_BYTES];

	if (!j->wanted)
		return (0);
	ids_file_name(name, j->number);
	j->handle = store_file_open(disk, folder, name,
	    j->is_new ? DISK_CREATE : DISK_WRITE, err);
	if (j->handle < 0)
		return (-1);
	j->is_open = true;
	if (j->bytes.len > 0 && disk_write_all(disk, j->handle, j->bytes.data, j->bytes.len,
		j->at) != 0)
		return (err_sys(err, "write %s", name));
	return (0);
}

int
job_ids_sync(struct disk *disk, struct ids_job *j, struct err *err)
{
	int result = 0;

	if (!j->is_open)
		return (0);
	if (disk_sync(disk, j->handle) != 0)
		result = err_sys(err, "sync %08x.ids", j->number);
	disk_close(disk, j->handle);
	j->is_open = false;
	return (result);
}

int
job_ids_unlink(struct disk *disk, int folder, struct ids_job *j, struct err *err)
{
	char name[IDS_NAME_BYTES];

	for (uint32_t n = j->unlink_from; n < j->unlink_to; n++) {
		ids_file_name(name, n);
		if (disk_unlink(disk, folder, name) != 0 && errno != ENOENT)
			return (err_sys(err, "remove %s", name));
	}
	return (0);
}

void
ids_job_free(struct ids_job *j)
{
	buf_free(&j->bytes);
}
