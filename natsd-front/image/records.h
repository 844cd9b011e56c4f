/*
 * records - the record types of an image, the state that a front saves for its successor
 * (docs/internals/restart-front.md).  It holds protocol facts, never pointers, flags words or
 * permissions.
 *
 * A struct mono is saved relative to the moment of packing, so deadlines stand still during the
 * hand-over; 0 stays "none".  An account is saved as its number in the account table, which
 * outlives the front.  record_list.h has the fields.  After a change there or here, raise
 * IMAGE_VERSION unless it is still unreleased.
 */
#ifndef FRONT_IMAGE_RECORDS_H
#define FRONT_IMAGE_RECORDS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"
#include "common/base/str.h"

#define IMAGE_VERSION 4u

/*
 * R(NAME, name, code, owner, rank, repeats)
 * Records must appear in rising order of `rank`, and may follow one of the same rank only if
 * `repeats`.  A record with an `owner` follows a record of that type and belongs to it.
 */
/* clang-format off */
#define IMAGE_RECORDS(R) \
	R(SERVER,	server,		1,  NONE, 1, false) \
	R(ACCOUNT,	account,	2,  NONE, 2, true) \
	R(COUNTER,	counter,	3,  NONE, 3, true) \
	R(RATE,		rate,		4,  NONE, 4, true) \
	R(CLUSTER,	cluster,	31, NONE, 5, false) \
	R(TARGET,	target,		32, NONE, 6, true) \
	R(NEIGHBOUR,	neighbour,	34, NONE, 7, true) \
	R(MQTT,		mqtt,		50, NONE, 20, true) \
	R(MQTT_REQUEST,	mqtt_request,	51, MQTT, 1, true) \
	R(MQTT_TENANT,	mqtt_tenant,	52, MQTT, 1, true) \
	R(MQTT_SESSION,	mqtt_session,	53, MQTT, 1, true) \
	R(MQTT_WILL,	mqtt_will,	54, MQTT, 1, true) \
	R(MQTT_FILTER,	mqtt_filter,	55, MQTT, 1, true) \
	R(MQTT_CONSUMER, mqtt_consumer,	56, MQTT, 1, true) \
	R(MQTT_BACKLOG,	mqtt_backlog,	57, MQTT, 1, true) \
	R(MQTT_LIVE,	mqtt_live,	58, MQTT, 1, true) \
	R(MQTT_FLIGHT,	mqtt_flight,	59, MQTT, 1, true) \
	R(CONN,		conn,		5,  NONE, 20, true) \
	R(OUTPUT,	output,		6,  CONN, 1, true) \
	R(BODY,		body,		7,  CONN, 1, true) \
	R(SHARE,	share,		8,  CONN, 1, true) \
	R(TLS,		tls,		25, CONN, 2, false) \
	R(TLS_DIAL,	tls_dial,	40, CONN, 3, false) \
	R(CERTS,	certs,		26, CONN, 4, false) \
	R(S2,		s2,		27, CONN, 5, false) \
	R(WS,		ws,		9,  CONN, 6, false) \
	R(CLIENT,	client,		10, CONN, 7, false) \
	R(LINK,		link,		28, CONN, 7, false) \
	R(MQTT_DEVICE,	mqtt_device,	60, CONN, 7, true) \
	R(MQTT_ALIAS,	mqtt_alias,	61, CONN, 7, true) \
	R(MQTT_STAGED,	mqtt_staged,	62, CONN, 7, true) \
	R(LOGIN,	login,		11, CONN, 8, false) \
	R(REMOTE,	remote,		41, CONN, 8, false) \
	R(LEAF,		leaf,		42, CONN, 9, false) \
	R(ROUTE,	route,		33, CONN, 9, false) \
	R(GATEWAY,	gateway,	35, CONN, 9, false) \
	R(MODE,		mode,		36, CONN, 10, true) \
	R(TICKET_NOTES,	ticket_notes,	44, CONN, 10, false) \
	R(TICKET_KEY,	ticket_key,	43, CONN, 10, true) \
	R(THROTTLE,	throttle,	12, CONN, 11, false) \
	R(SUB,		sub,		13, CONN, 12, true) \
	R(REMOTE_SUB,	remote_sub,	29, CONN, 12, true) \
	R(GRANT,	grant,		14, CONN, 13, true) \
	R(INPUT,	input,		15, CONN, 30, false) \
	R(WS_INPUT,	ws_input,	16, CONN, 31, false) \
	R(REPLY_PATH,	reply_path,	37, NONE, 30, true) \
	R(CENSUS,	census,		38, NONE, 31, false) \
	R(REPORT,	report,		39, NONE, 32, true) \
	R(ANNOUNCED,	announced,	30, NONE, 33, true) \
	R(REPLY,	reply,		17, NONE, 40, true) \
	R(INTEREST,	interest,	18, NONE, 41, true) \
	R(WATCH,	watch,		19, NONE, 42, true) \
	R(PEER,		peer,		20, NONE, 43, true) \
	R(SERIAL,	serial,		21, PEER, 1, true) \
	R(ANSWERED,	answered,	22, PEER, 2, true) \
	R(LISTED,	listed,		23, PEER, 3, true) \
	R(END,		end,		24, NONE, 50, false)
/* clang-format on */

#define IMAGE_ENUM(NAME, name, code, ...) IMAGE_##NAME = (code),
enum image_type { IMAGE_NONE, IMAGE_RECORDS(IMAGE_ENUM) };
#undef IMAGE_ENUM

enum image_kind { IMAGE_KIND_CLIENT = 1, IMAGE_KIND_ROUTE, IMAGE_KIND_GATEWAY, IMAGE_KIND_LEAF, IMAGE_KIND_MQTT };

#define IMAGE_DIALLED UINT8_MAX

enum image_login_state {
	IMAGE_LOGIN_AWAITED,   /* the client must send CONNECT first */
	IMAGE_LOGIN_OPEN,      /* the client has sent CONNECT, and waits for the decision */
	IMAGE_LOGIN_PASSED,    /* the client is logged in, or needs no login */
	IMAGE_LOGIN_RECHECKED, /* the login had passed, and is being checked again after a reload */
};

enum image_ws_end { IMAGE_WS_GOES_ON, IMAGE_WS_CLOSES, IMAGE_WS_BREAKS };

enum image_mqtt_queue { IMAGE_MQTT_SENT, IMAGE_MQTT_WAITING, IMAGE_MQTT_HELD, IMAGE_MQTT_DORMANT };

#define RECORD(name, ...) struct image_##name { __VA_ARGS__ };
#define FIELD(type, name) type name;
#define SINCE(version, type, name) type name;
#include "natsd-front/image/record_list.h"
#undef RECORD
#undef FIELD
#undef SINCE

struct image_record {
	enum image_type type;
	union {
#define IMAGE_MEMBER(NAME, name, ...) struct image_##name name;
		IMAGE_RECORDS(IMAGE_MEMBER)
#undef IMAGE_MEMBER
	};
};

#endif
