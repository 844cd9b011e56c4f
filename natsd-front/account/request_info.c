#include "config.h"

#include "common/json/json_record.h"
#include "common/text/header.h"
#include "natsd-front/account/request_info.h"

struct account *
request_info_account(struct accounts *all, struct str headers, bool importer)
{
	static const struct json_field fields[] = {
		{ .name = "acc", .type = JSON_TYPE_STR, .at = 0 },
		{ .name = "svc", .type = JSON_TYPE_STR, .at = sizeof(struct str) },
	};
	static const struct json_record record = JSON_RECORD("ClientInfo", fields);
	struct str info = header_get(headers, STR("Nats-Request-Info"));
	struct str names[2] = { STR(""), STR("") };
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct account *a = NULL;

	if (info.n != 0 && json_record_take(info, &record, names, &arena, false, why) == 0)
		a = accounts_find(all, names[importer && names[1].n != 0]);
	arena_free(&arena);
	return (a);
}
