#include "config.h"

#include <netdb.h>

#include "natsd-lookup/host_name.h"
#include "natsd-lookup/sources.h"

/*
 * glibc sends the questions for IPv4 and IPv6 over one TCP connection, and gives up if the name
 * server closes it after the first answer.  So after a temporary failure each is asked alone.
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

	if (error != 0 && sources_is_own_name(name)) /* no name stands for the loopback addresses */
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
