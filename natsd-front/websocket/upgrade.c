#include "config.h"

#include "natsd-front/websocket/upgrade.h"

#include <sys/random.h>
#include <sys/socket.h>

#include <arpa/inet.h>
#include <openssl/sha.h>

#include "common/text/base64.h"
#include "common/text/origin.h"
#include "natsd-front/base/http_request.h"

#define KEY_BYTES 16
#define KEY_TEXT ((size_t)BASE64_STD_TEXT(KEY_BYTES))
#define ACCEPT_TEXT (BASE64_STD_TEXT(SHA_DIGEST_LENGTH) + 1)
#define KEY_SUFFIX "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

static struct str
first_header(struct str head, const char *name)
{
	return (http_header_next(&head, name));
}

/* ---- checks: each returns NULL or the reason ---- */

static const char *
check_headers(struct str head)
{
	struct str key = first_header(head, "Sec-WebSocket-Key");
	uint8_t raw[KEY_BYTES];

	if (first_header(head, "Host").n == 0)
		return ("'Host' missing in request");
	if (!http_header_lists(head, "Upgrade", "websocket"))
		return ("invalid value for header 'Upgrade'");
	if (!http_header_lists(head, "Connection", "Upgrade"))
		return ("invalid value for header 'Connection'");
	if (key.n == 0)
		return ("key missing");
	if (key.n != KEY_TEXT || base64_decode_std(key, raw, sizeof(raw)) != sizeof(raw))
		return ("invalid websocket key");
	if (!http_header_lists(head, "Sec-WebSocket-Version", "13"))
		return ("invalid version");
	return (NULL);
}

static bool
is_listed(const struct origin *origin, struct str lines)
{
	struct origin allowed;

	while (lines.n > 0)
		if (origin_parse(str_cut(&lines, '\n'), &allowed) == 0 &&
		    origin_equal(origin, &allowed))
			return (true);
	return (false);
}

static const char *
check_origin(struct str head, const struct options *o)
{
	struct str url = first_header(head, "Origin"), allowed = str_of(o->ws_allowed_origins);
	struct str scheme = o->ws_tls != NULL ? STR("https") : STR("http");
	struct origin origin, own;

	if (url.n == 0)
		url = first_header(head, "Sec-WebSocket-Origin");
	if (url.n == 0 || (!o->ws_same_origin && allowed.n == 0))
		return (NULL);
	if (origin_parse(url, &origin) != 0)
		return ("origin not allowed: invalid URI for request");
	if (o->ws_same_origin &&
	    (origin_of(scheme, first_header(head, "Host"), &own) != 0 || !origin_equal(&origin, &own)))
		return ("origin not allowed: not same origin");
	if (allowed.n > 0 && !is_listed(&origin, allowed))
		return ("origin not allowed: not in the allowed list");
	return (NULL);
}

/* ---- what the request asks for ---- */

static enum ws_path
path_of(struct str target)
{
	struct str path = str_cut(&target, '?');

	if (str_ends(path, STR("/leafnode")))
		return (WS_PATH_LEAF);
	return (str_ends(path, STR("/mqtt")) ? WS_PATH_MQTT : WS_PATH_CLIENT);
}

static bool
offers_deflate(struct str head)
{
	struct str list, offer;

	while ((list = http_header_next(&head, "Sec-WebSocket-Extensions")).p != NULL) {
		while (list.n > 0) {
			offer = str_cut(&list, ',');
			if (str_eq_fold(http_trim(str_cut(&offer, ';')), STR("permessage-deflate")))
				return (true);
		}
	}
	return (false);
}

static struct ws_mode
mode_of(struct str head, const struct options *o)
{
	struct str agent = first_header(head, "User-Agent");
	struct ws_mode m = {
		.deflate = o->ws_compression && offers_deflate(head),
		.unmasked = str_eq(first_header(head, "Nats-No-Masking"), STR("true")),
		.small_frames = str_starts(agent, STR("Mozilla/")),
	};

	/* Safari cannot read a compressed message in fragments. */
	if (m.small_frames && m.deflate && memmem(agent.p, agent.n, "Version/", 8) != NULL &&
	    memmem(agent.p, agent.n, "Safari/", 7) != NULL)
		m.small_frames = false;
	return (m);
}

static struct str
forwarded_for(struct str head)
{
	struct str value = first_header(head, "X-Forwarded-For");
	char text[INET6_ADDRSTRLEN];
	struct in6_addr address;

	if (value.n >= sizeof(text))
		return (STR_NONE);
	str_terminate(text, sizeof(text), value);
	if (inet_pton(AF_INET, text, &address) != 1 && inet_pton(AF_INET6, text, &address) != 1)
		return (STR_NONE);
	return (value);
}

/* The last one of that name counts. */
static struct str
cookie(struct str head, const char *name)
{
	struct str list, value, found = STR_NONE;

	while (name[0] != '\0' && (list = http_header_next(&head, "Cookie")).p != NULL) {
		while (list.n > 0) {
			value = http_trim(str_cut(&list, ';'));
			if (!str_eq(str_cut(&value, '='), str_of(name)))
				continue;
			if (value.n >= 2 && value.p[0] == '"' && value.p[value.n - 1] == '"')
				value = (struct str){ value.p + 1, value.n - 2 };
			found = value;
		}
	}
	return (found);
}

/* ---- responses ---- */

void
ws_refusal(struct buf *out, const char *status)
{
	size_t n = strcspn(status, "\n"), code = sizeof("400");

	(void)buf_addf(out, "HTTP/1.1 %.*s\r\nContent-Type: text/plain; charset=utf-8\r\n"
	    "Sec-Websocket-Version: 13\r\nX-Content-Type-Options: nosniff\r\n"
	    "Content-Length: %zu\r\nConnection: close\r\n\r\n%.*s\n", (int)n, status, n - code + 1,
	    (int)(n - code), status + code);
}

static const char *
refuse(struct buf *out, const char *status, const char *why)
{
	out->len = 0;
	ws_refusal(out, status);
	return (why);
}

static int
accept_for(const char *key, char accept[ACCEPT_TEXT])
{
	uint8_t text[KEY_TEXT + sizeof(KEY_SUFFIX)], hash[SHA_DIGEST_LENGTH];

	memcpy(text, key, KEY_TEXT);
	memcpy(text + KEY_TEXT, KEY_SUFFIX, sizeof(KEY_SUFFIX));
	if (SHA1(text, sizeof(text) - 1, hash) == NULL)
		return (-1);
	accept[base64_encode_std(accept, (struct str){ (const char *)hash, sizeof(hash) })] = '\0';
	return (0);
}

static int
add_accept(struct buf *out, struct str key)
{
	char accept[ACCEPT_TEXT];

	if (accept_for(key.p, accept) != 0)
		return (-1);
	return (buf_addf(out, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
	    "Connection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n", accept));
}

static int
add_options(struct buf *out, const struct ws_upgrade *u, struct str configured)
{
	struct str name, value;
	int rc = 0;

	if (u->mode.deflate)
		rc |= buf_add_str(out, STR("Sec-WebSocket-Extensions: permessage-deflate; "
		    "server_no_context_takeover; client_no_context_takeover\r\n"));
	if (u->mode.unmasked)
		rc |= buf_add_str(out, STR("Nats-No-Masking: true\r\n"));
	if (u->path == WS_PATH_MQTT)
		rc |= buf_add_str(out, STR("Sec-Websocket-Protocol: mqtt\r\n"));
	while (configured.n > 0) {
		value = str_cut(&configured, '\n');
		name = str_cut(&value, '\t');
		rc |= buf_addf(out, STR_FMT ": " STR_FMT "\r\n", STR_ARG(name), STR_ARG(value));
	}
	return (rc | buf_add_str(out, STR("\r\n")));
}

const char *
ws_upgrade(struct str head, const struct options *o, struct ws_upgrade *u, struct buf *out)
{
	struct http_request r;
	const char *why;

	if (http_request_parse(head, &r, &why) != 0)
		return (refuse(out, why, "malformed HTTP request"));
	*u = (struct ws_upgrade){ .path = path_of(r.target), .mode = mode_of(head, o),
		.forwarded_for = forwarded_for(head),
		.cookies = { cookie(head, o->ws_jwt_cookie), cookie(head, o->ws_user_cookie),
		    cookie(head, o->ws_pass_cookie), cookie(head, o->ws_token_cookie) } };
	if (u->path == WS_PATH_MQTT && o->mqtt_port == 0)
		return (refuse(out, "404 Not Found", "mqtt websocket endpoint not enabled"));
	if (!str_eq(r.method, STR("GET")))
		return (refuse(out, "405 Method Not Allowed", "request method must be GET"));
	if ((why = check_headers(head)) != NULL)
		return (refuse(out, "400 Bad Request", why));
	if ((why = check_origin(head, o)) != NULL)
		return (refuse(out, "403 Forbidden", why));
	if (add_accept(out, first_header(head, "Sec-WebSocket-Key")) != 0 ||
	    add_options(out, u, str_of(o->ws_headers)) != 0)
		return (refuse(out, "500 Internal Server Error", "out of memory"));
	return (NULL);
}

/* ---- as the client ---- */

int
ws_leaf_request(struct ws_offer *offer, const char *host, struct str path, struct str query,
    struct buf *out)
{
	char raw[KEY_BYTES];

	if (getrandom(raw, sizeof(raw), 0) != sizeof(raw))
		return (-1);
	offer->key[base64_encode_std(offer->key, (struct str){ raw, sizeof(raw) })] = '\0';
	path.n -= str_ends(path, STR("/"));
	if (buf_addf(out, "GET " STR_FMT "/leafnode" STR_FMT " HTTP/1.1\r\nHost: %s\r\n"
	    "User-Agent: natsd\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
	    "Sec-WebSocket-Key: %s\r\nSec-WebSocket-Version: 13\r\n",
	    STR_ARG(path), STR_ARG(query), host, offer->key) != 0)
		return (-1);
	return (add_options(out, &(struct ws_upgrade){ .mode = offer->mode }, STR_NONE));
}

static bool
has_extension_parameter(struct str head, struct str name)
{
	for (struct str list = first_header(head, "Sec-WebSocket-Extensions"); list.n > 0;)
		if (str_eq_fold(http_trim(str_cut(&list, ';')), name))
			return (true);
	return (false);
}

const char *
ws_check_response(struct ws_offer *offer, struct str head)
{
	struct str status = http_response_status(head);
	char accept[ACCEPT_TEXT];

	if (!str_eq(str_cut(&status, ' '), STR("101")) || accept_for(offer->key, accept) != 0 ||
	    !http_header_lists(head, "Upgrade", "websocket") ||
	    !http_header_lists(head, "Connection", "Upgrade") ||
	    !str_eq(first_header(head, "Sec-WebSocket-Accept"), str_of(accept)))
		return ("invalid websocket connection");
	offer->mode.unmasked &= str_eq(first_header(head, "Nats-No-Masking"), STR("true"));
	offer->mode.deflate &= offers_deflate(head);
	if (offer->mode.deflate &&
	    (!has_extension_parameter(head, STR("server_no_context_takeover")) ||
		!has_extension_parameter(head, STR("client_no_context_takeover"))))
		return ("compression negotiation error");
	return (NULL);
}
