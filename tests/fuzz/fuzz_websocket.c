/*
 * The upgrade request, and frames: how input and output are split must not change the result.
 * The first byte selects the mode and the split.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-front/base/http_request.h"
#include "natsd-front/websocket/reader.h"
#include "natsd-front/websocket/upgrade.h"
#include "tests/fuzz/fuzz.h"

#define INFLATED_MAX 5000
#define STEP_MAX 4096

struct outcome {
	uint32_t hash, pings;
	enum ws_event end;
};

static void
upgrade(struct str input)
{
	static char origins[] = "https://a.example\n", name[] = "c", headers[] = "A\tb\n";
	const struct options o = { .ws_compression = true, .ws_same_origin = input.n % 2 == 0,
		.ws_allowed_origins = origins, .ws_headers = headers, .ws_jwt_cookie = name,
		.ws_user_cookie = name, .ws_pass_cookie = name, .ws_token_cookie = name };
	struct buf response = BUF_INIT(WS_RESPONSE_MAX);
	struct ws_upgrade u;
	const char *why;

	if ((input.n = http_head_end(input, 0)) == 0)
		return;
	why = ws_upgrade(input, &o, &u, &response);
	if ((why == NULL) != str_starts(buf_str(&response), STR("HTTP/1.1 101 ")))
		abort();
	buf_free(&response);
}

static void
read_piece(struct ws_reader *r, struct str piece, size_t step, struct outcome *o)
{
	uint8_t payload[STEP_MAX];

	while (o->end == WS_EVENT_NONE && (piece.n > 0 || r->has_output)) {
		struct ws_output out = { payload, step };
		enum ws_event event = ws_read(r, &piece, &out);

		o->hash = (uint32_t)crc32(o->hash, payload, (uInt)(step - out.room));
		if (event == WS_EVENT_PING)
			o->pings++;
		else
			o->end = event;
	}
}

static struct outcome
read_frames(struct str input, struct ws_mode mode, size_t step)
{
	struct ws_codec codec = { .deflater = NULL };
	struct ws_reader r = { .codec = &codec, .mode = mode, .inflated_max = INFLATED_MAX };
	struct outcome o = { .end = WS_EVENT_NONE };

	for (size_t at = 0; at < input.n; at += step)
		read_piece(&r, (struct str){ input.p + at, input.n - at < step ? input.n - at : step },
		    step, &o);
	ws_reader_end(&r);
	ws_codec_free(&codec);
	return (o);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct outcome whole, split;
	struct ws_mode mode;
	struct str input;

	if (size < 2)
		return (0);
	input = (struct str){ (const char *)data + 1, size - 1 };
	mode = (struct ws_mode){ .deflate = (data[0] & 1) != 0, .unmasked = (data[0] & 2) != 0 };
	upgrade(input);
	whole = read_frames(input, mode, STEP_MAX);
	split = read_frames(input, mode, 1u + (data[0] >> 2));
	if (whole.hash != split.hash || whole.pings != split.pings || whole.end != split.end)
		abort();
	return (0);
}
