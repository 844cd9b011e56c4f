/*
 * lookup - the messages between natsd-front and natsd-lookup, over a stream socket.
 *
 *	| type u8 | id u64 | timeout_ms u32 | text length u16 | data length u32 | text | data |
 *
 * Each request gets one answer with its id, in any order.  A request changes nothing, so the front
 * repeats it after a restart of natsd-lookup.  Neither side trusts the other: lookup_peek() checks
 * every field.  A change here needs a new CTL_VERSION.
 */
#ifndef COMMON_MESSAGE_LOOKUP_H
#define COMMON_MESSAGE_LOOKUP_H

#include <sys/socket.h>

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

#define LOOKUP_TIMEOUT_MAX_MS 3600000u
#define LOOKUP_URL_MAX 8192u
#define LOOKUP_REASON_MAX 400u
#define LOOKUP_ADDRESSES_MAX 256u
#define LOOKUP_ADDRESS_BYTES 20u /* | IPv6 address, or an IPv4 address mapped to one | scope u32 | */

enum lookup_type {
	/* requests */
	LOOKUP_HOST = 1, /* text: a host name */
	LOOKUP_ACCOUNT,	 /* text: a URL of the account resolver; uses resolver_tls and no proxy */
	LOOKUP_OCSP,	 /* text: a URL of a responder; data: a request to POST, or empty for GET */
	/* answers */
	LOOKUP_ADDRESSES, /* data: one or more */
	LOOKUP_BODY,	  /* data: of a response with status 200 */
	LOOKUP_FAILED,	  /* text: what went wrong on the network or at the other server */
	LOOKUP_REFUSED,	  /* text: why the request was not even tried */
};

struct lookup_msg {
	enum lookup_type type;
	uint64_t id;
	uint32_t timeout_ms; /* at least 1 in a request; 0 in an answer */
	struct str text;     /* printable ASCII */
	struct str data;
};

union lookup_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct evbuffer;

bool lookup_is_request(enum lookup_type);

/* lookup_is_valid - every field is within the bounds of the type, and a URL is http or https. */
bool lookup_is_valid(const struct lookup_msg *);

/* lookup_body_max - the largest body that answers this type of request; 0: none does. */
size_t lookup_body_max(enum lookup_type request);

/* lookup_answers - whether a valid message can be the answer to this type of request. */
bool lookup_answers(const struct lookup_msg *, enum lookup_type request);

/* lookup_write - appends a valid message whole, or nothing.  0; -1: no memory. */
int lookup_write(struct evbuffer *, const struct lookup_msg *);

/* lookup_peek - the first message, valid until lookup_drain().  1; 0: incomplete; -1: malformed. */
int lookup_peek(struct evbuffer *, struct lookup_msg *);
void lookup_drain(struct evbuffer *, const struct lookup_msg *);

/* lookup_address_encode - false: it is neither IPv4 nor IPv6.
 * lookup_address_decode - returns the length of the socket address. */
bool lookup_address_encode(uint8_t out[LOOKUP_ADDRESS_BYTES], const struct sockaddr *);
socklen_t lookup_address_decode(union lookup_address *, const uint8_t in[LOOKUP_ADDRESS_BYTES],
    uint16_t port);

/* lookup_address_connect - a TCP socket that does not block; -1: none.  *error 0: it is connecting. */
int lookup_address_connect(const uint8_t address[LOOKUP_ADDRESS_BYTES], uint16_t port, int *error);

#endif
