#include "config.h"

#include <netdb.h>

#include "natsd-lookup/host_name.h"
#include "natsd-lookup/sources.h"

/*
 * Looks up a host name, and returns 0 or a getaddrinfo error.  After a temporary failure, IPv4 and
 * IPv6 are tried separately: glibc sends both queries over one TCP connection, and gives up if the
 * name server closes it after the first answer.
 */
static int
resolve(const char *name, struct addrinfo **found)
{
	static const int families[] = { AF_UNSPEC, AF_INET, AF_INET6 };

	for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++) {
		const struct addrinfo hints = { .ai_family = families[i], .ai_socktype = SOCK_STREAM };
		int error = getaddrinfo(name, NULL, &hints, found);

		if (error == 0 || (i == 0 && error != EAI_AGAIN))
			return (error);
	}
	return (EAI_AGAIN);
}

enum lookup_type
host_resolve(const char *name, struct buf *out, struct err *e)
{
	uint8_t address[LOOKUP_ADDRESS_BYTES];
	struct addrinfo *found;
	int error = resolve(name, &found);

	/* Our own host name falls back to the loopback addresses, which getaddrinfo returns for
	 * NULL. */
	if (error != 0 && sources_is_own_name(name))
		error = getaddrinfo(NULL, "0", &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found);
	if (error != 0) {
		err_set(e, "lookup %s: %s", name, gai_strerror(error));
		return (LOOKUP_FAILED);
	}
	for (const struct addrinfo *a = found; a != NULL; a = a->ai_next)
		if (out->len / sizeof(address) < LOOKUP_ADDRESSES_MAX &&
		    lookup_address_encode(address, a->ai_addr))
			(void)buf_add(out, address, sizeof(address));
	freeaddrinfo(found);
	if (out->len > 0)
		return (LOOKUP_ADDRESSES);
	err_set(e, "lookup %s: no usable address", name);
	return (LOOKUP_FAILED);
}
