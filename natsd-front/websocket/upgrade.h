/*
 * upgrade - the HTTP request that opens a WebSocket, and its response (RFC 6455, section 4).
 * No I/O.
 */
#ifndef FRONT_WEBSOCKET_UPGRADE_H
#define FRONT_WEBSOCKET_UPGRADE_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/options/options.h"
#include "natsd-front/websocket/frame.h"

#define WS_REQUEST_MAX 65536u	    /* bytes of a request head */
#define WS_RESPONSE_MAX (256u << 10) /* above the largest set of configured headers */

enum ws_path { WS_PATH_CLIENT, WS_PATH_LEAF, WS_PATH_MQTT };
enum ws_cookie { WS_COOKIE_JWT, WS_COOKIE_USER, WS_COOKIE_PASS, WS_COOKIE_TOKEN, WS_COOKIES };

/* Texts point into the request and are empty when absent. */
struct ws_upgrade {
	enum ws_path path;
	struct ws_mode mode;
	struct str forwarded_for; /* a valid IP address */
	struct str cookies[WS_COOKIES];
};

/*
 * ws_upgrade - checks a whole request head and appends the response.  Returns NULL when that is
 * 101; otherwise a static text for the log, and the connection ends after the response.
 */
const char *ws_upgrade(struct str head, const struct options *, struct ws_upgrade *,
    struct buf *response);

/* ws_refusal - appends an error response.  status: "400 Bad Request". */
void ws_refusal(struct buf *response, const char *status);

/* ---- as a leaf node, which is the client ---- */

struct ws_offer {
	struct ws_mode mode; /* wanted; after ws_check_response, granted */
	char key[sizeof("dGhlIHNhbXBsZSBub25jZQ==")];
};

/* ws_leaf_request - draws a key and appends the request for <path>/leafnode<query>.  0; -1.
 * ws_check_response - of a whole head.  NULL, or a static reason. */
int ws_leaf_request(struct ws_offer *, const char *host, struct str path, struct str query,
    struct buf *request);
const char *ws_check_response(struct ws_offer *, struct str head);

#endif
