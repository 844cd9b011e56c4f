#include "config.h"

#include "common/disk/store_user.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#define HEAD_BYTES (sizeof("member 0123456789abcdef ") - 1)

struct str
store_user_write(struct store_user user, char out[STORE_USER_BYTES_MAX])
{
	(void)snprintf(out, STORE_USER_BYTES_MAX, "%s %016" PRIx64 " " STR_FMT "\n", user.clustered ? "member" : "single",
	    (uint64_t)XXH3_64bits(user.name.p, user.name.n), STR_ARG(user.name));
	return (str_of(out));
}

struct store_user
store_user_read(struct str file)
{
	struct store_user nobody = { .name = STR("") }, user;
	char expected[STORE_USER_BYTES_MAX];

	if (file.n <= HEAD_BYTES)
		return (nobody);
	user.name = (struct str){ file.p + HEAD_BYTES, file.n - HEAD_BYTES - 1 };
	user.clustered = str_starts(file, STR("member "));
	return (str_eq(store_user_write(user, expected), file) ? user : nobody);
}
