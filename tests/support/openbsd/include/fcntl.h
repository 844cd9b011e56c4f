/* OpenBSD's sys/sys/fcntl.h lacks these. */
#include_next <fcntl.h>

#undef O_DIRECT
#undef O_NOATIME
#undef FALLOC_FL_KEEP_SIZE
#undef FALLOC_FL_PUNCH_HOLE
#undef SYNC_FILE_RANGE_WRITE
