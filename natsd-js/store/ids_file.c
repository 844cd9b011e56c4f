/*
 * The files of the log of ids, for the thread of the jobs.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>

#include "natsd-js/store/store_priv.h"

void
ids_file_name(char name[IDS_NAME_BYTES], uint32_t number)
{
	snprintf(name, IDS_NAME_BYTES, "%08x.ids", number);
}

int
job_ids_write(struct disk *disk, struct job *j, struct err *err)
{
	char name[BLOCK_NAME_BYTES];

	if (!j->with_ids)
		return (0);
	ids_file_name(name, j->ids_number);
	j->sync_folder |= j->ids_new;
	j->ids_handle = job_file_open(disk, j->folder, name,
	    j->ids_new ? DISK_CREATE : DISK_WRITE, err);
	if (j->ids_handle < 0)
		return (-1);
	if (j->ids.len > 0 && disk_write_all(disk, j->ids_handle, j->ids.data, j->ids.len,
		j->ids_at) != 0)
		return (err_sys(err, "write %s", name));
	return (0);
}

int
job_ids_sync(struct disk *disk, struct job *j, struct err *err)
{
	int result = 0;

	if (j->ids_handle >= 0 && disk_sync(disk, j->ids_handle) != 0)
		result = err_sys(err, "sync %08x.ids", j->ids_number);
	disk_close(disk, j->ids_handle);
	j->ids_handle = -1;
	return (result);
}

int
job_ids_unlink(struct disk *disk, struct job *j, struct err *err)
{
	char name[BLOCK_NAME_BYTES];

	for (uint32_t n = j->ids_unlink_from; n < j->ids_unlink_to; n++) {
		ids_file_name(name, n);
		if (disk_unlink(disk, j->folder, name) != 0 && errno != ENOENT)
			return (err_sys(err, "remove %s", name));
	}
	return (0);
}
