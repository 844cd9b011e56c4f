#include "config.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/buffer.h>
#include <strings.h>

#include "common/base/cursor.h"
#include "common/crypto/ocsp_table.h"
#include "common/jwt/jwt.h"
#include "common/message/lookup.h"

#define HEAD_BYTES 19u
#define HOST_MAX 255u
#define OCSP_REQUEST_MAX 1024u

static const struct bounds {
	size_t text, data;
} bounds[] = {
	[LOOKUP_HOST] = { HOST_MAX, 0 },
	[LOOKUP_ACCOUNT] = { LOOKUP_URL_MAX, 0 },
	[LOOKUP_OCSP] = { LOOKUP_URL_MAX, OCSP_REQUEST_MAX },
	[LOOKUP_ADDRESSES] = { 0, (size_t)LOOKUP_ADDRESSES_MAX * LOOKUP_ADDRESS_BYTES },
	[LOOKUP_BODY] = { 0, JWT_MAX },
	[LOOKUP_FAILED] = { LOOKUP_REASON_MAX, 0 },
	[LOOKUP_REFUSED] = { LOOKUP_REASON_MAX, 0 },
};

/* ---- what is valid ---- */

bool
lookup_is_request(enum lookup_type type)
{
	return (type >= LOOKUP_HOST && type <= LOOKUP_OCSP);
}

static bool
head_is_valid(const struct lookup_msg *m)
{
	if (m->type < LOOKUP_HOST || m->type > LOOKUP_REFUSED)
		return (false);
	if (m->text.n > bounds[m->type].text || (m->text.n == 0 && bounds[m->type].text > 0) ||
	    m->data.n > bounds[m->type].data)
		return (false);
	if (m->type == LOOKUP_ADDRESSES && (m->data.n == 0 || m->data.n % LOOKUP_ADDRESS_BYTES != 0))
		return (false);
	return (m->timeout_ms <= LOOKUP_TIMEOUT_MAX_MS &&
	    (m->timeout_ms > 0) == lookup_is_request(m->type));
}

static bool
has_scheme(struct str url, struct str scheme)
{
	return (url.n > scheme.n && strncasecmp(url.p, scheme.p, scheme.n) == 0);
}

bool
lookup_is_valid(const struct lookup_msg *m)
{
	if (!head_is_valid(m))
		return (false);
	for (size_t i = 0; i < m->text.n; i++)
		if (m->text.p[i] < ' ' || m->text.p[i] > '~')
			return (false);
	return (lookup_body_max(m->type) == 0 || has_scheme(m->text, STR("http://")) ||
	    has_scheme(m->text, STR("https://")));
}

size_t
lookup_body_max(enum lookup_type request)
{
	if (request == LOOKUP_ACCOUNT)
		return (JWT_MAX);
	return (request == LOOKUP_OCSP ? OCSP_RESPONSE_MAX : 0);
}

bool
lookup_answers(const struct lookup_msg *m, enum lookup_type request)
{
	if (m->type == LOOKUP_ADDRESSES)
		return (request == LOOKUP_HOST);
	if (m->type == LOOKUP_BODY)
		return (request != LOOKUP_HOST && m->data.n <= lookup_body_max(request));
	return (!lookup_is_request(m->type));
}

/* ---- messages ---- */

static size_t
size_of(const struct lookup_msg *m)
{
	return (HEAD_BYTES + m->text.n + m->data.n);
}

int
lookup_write(struct evbuffer *to, const struct lookup_msg *m)
{
	struct evbuffer_iovec room;
	struct wr out;

	if (evbuffer_reserve_space(to, (ev_ssize_t)size_of(m), &room, 1) != 1)
		return (-1);
	room.iov_len = size_of(m);
	out = wr_of(room.iov_base, room.iov_len);
	wr_u8(&out, (uint8_t)m->type);
	wr_u64(&out, m->id);
	wr_u32(&out, m->timeout_ms);
	wr_u16(&out, (uint16_t)m->text.n);
	wr_u32(&out, (uint32_t)m->data.n);
	wr_bytes(&out, m->text.p, m->text.n);
	wr_bytes(&out, m->data.p, m->data.n);
	return (evbuffer_commit_space(to, &room, 1));
}

int
lookup_peek(struct evbuffer *from, struct lookup_msg *m)
{
	uint8_t head[HEAD_BYTES] = { 0 }, *all;
	struct rd in = rd_of(head, sizeof(head));

	if (evbuffer_copyout(from, head, sizeof(head)) != (ev_ssize_t)sizeof(head))
		return (0);
	m->type = (enum lookup_type)rd_u8(&in);
	m->id = rd_u64(&in);
	m->timeout_ms = rd_u32(&in);
	m->text.n = rd_u16(&in);
	m->data.n = rd_u32(&in);
	if (!head_is_valid(m))
		return (-1);
	if (evbuffer_get_length(from) < size_of(m))
		return (0);
	if ((all = evbuffer_pullup(from, (ev_ssize_t)size_of(m))) == NULL)
		return (-1);
	m->text.p = (const char *)all + HEAD_BYTES;
	m->data.p = m->text.p + m->text.n;
	return (lookup_is_valid(m) ? 1 : -1);
}

void
lookup_drain(struct evbuffer *from, const struct lookup_msg *m)
{
	evbuffer_drain(from, size_of(m));
}

/* ---- addresses ---- */

static const uint8_t v4_mapped[12] = { [10] = 0xff, [11] = 0xff };

bool
lookup_address_encode(uint8_t out[LOOKUP_ADDRESS_BYTES], const struct sockaddr *address)
{
	struct wr w = wr_of(out, LOOKUP_ADDRESS_BYTES);
	union lookup_address a;

	if (address->sa_family == AF_INET) {
		memcpy(&a.v4, address, sizeof(a.v4));
		wr_bytes(&w, v4_mapped, sizeof(v4_mapped));
		wr_bytes(&w, &a.v4.sin_addr, sizeof(a.v4.sin_addr));
		wr_u32(&w, 0);
	} else if (address->sa_family == AF_INET6) {
		memcpy(&a.v6, address, sizeof(a.v6));
		wr_bytes(&w, &a.v6.sin6_addr, sizeof(a.v6.sin6_addr));
		wr_u32(&w, a.v6.sin6_scope_id);
	}
	return (wr_len(&w) > 0);
}

socklen_t
lookup_address_decode(union lookup_address *a, const uint8_t in[LOOKUP_ADDRESS_BYTES], uint16_t port)
{
	struct rd scope = rd_of(in + sizeof(a->v6.sin6_addr), sizeof(uint32_t));

	if (memcmp(in, v4_mapped, sizeof(v4_mapped)) == 0) {
		a->v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
		memcpy(&a->v4.sin_addr, in + sizeof(v4_mapped), sizeof(a->v4.sin_addr));
		return (sizeof(a->v4));
	}
	a->v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons(port),
		.sin6_scope_id = rd_u32(&scope) };
	memcpy(&a->v6.sin6_addr, in, sizeof(a->v6.sin6_addr));
	return (sizeof(a->v6));
}

int
lookup_address_connect(const uint8_t address[LOOKUP_ADDRESS_BYTES], uint16_t port, int *error)
{
	union lookup_address to;
	socklen_t n = lookup_address_decode(&to, address, port);
	int fd = socket(to.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	/* Linux and Go take the wildcard address for loopback; OpenBSD refuses it. */
	if (to.any.sa_family == AF_INET && to.v4.sin_addr.s_addr == htonl(INADDR_ANY))
		to.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (to.any.sa_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&to.v6.sin6_addr))
		to.v6.sin6_addr = in6addr_loopback;
	*error = fd < 0 || (connect(fd, &to.any, n) != 0 && errno != EINPROGRESS) ? errno : 0;
	return (fd);
}
