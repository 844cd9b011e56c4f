/* What only leaf connections read: CONNECT, HTTP responses, and a request's identity header. */
#include "config.h"

#include <assert.h>

#include "common/json/json_in.h"
#include "common/options/leaf_options.h"
#include "common/text/header.h"
#include "natsd-front/base/http_request.h"
#include "natsd-front/leaf/wire.h"
#include "natsd-front/websocket/upgrade.h"
#include "tests/fuzz/fuzz.h"

static void
read_connect(struct str json)
{
	struct leaf_connect connect = { .protocol = 0 };
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];

	if (leaf_connect_read(json, &connect, &arena, why) == 0) {
		assert(leaf_version(connect.version) >= -1);
		if (connect.cluster.n != 0 && leaf_cluster_fault(connect.cluster) == NULL)
			assert(memchr(connect.cluster.p, '\n', connect.cluster.n) == NULL);
	}
	arena_free(&arena);
}

static void
read_response(struct str text)
{
	struct ws_offer offer = { .key = "dGhlIHNhbXBsZSBub25jZQ==", .mode.deflate = true };
	struct str head = { text.p, http_head_end(text, 0) };

	if (ws_check_response(&offer, head) == NULL)
		assert(str_starts(http_response_status(head), STR("101")) && !offer.mode.unmasked);
}

/* Whatever the header said, a reader finds our account in it and no other. */
static void
bind_header(struct str headers)
{
	struct buf out = BUF_INIT(1u << 24);
	struct json_value object, value;
	char why[JSON_IN_WHY];
	struct str info, key;

	if (leaf_bind_request_info(&out, headers, STR("A")) == 0 &&
	    (info = header_get(buf_str(&out), LEAF_REQUEST_INFO)).p != NULL) {
		assert(json_in_check(info, why) == 0);
		object = json_in_value(info);
		for (size_t at = 0; json_in_next_member(&object, &at, &key, &value);)
			assert(!json_in_key_is(key, "acc") || str_eq(value.text, STR("\"A\"")));
	}
	buf_free(&out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str text = { (const char *)data, size };

	read_connect(text);
	read_response(text);
	bind_header(text);
	return (0);
}
