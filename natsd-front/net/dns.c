#include "config.h"

#include <event2/dns.h>

#include "common/base/log.h"
#include "natsd-front/net/dns.h"

static void
on_log(int is_warning, const char *text)
{
	if (is_warning)
		log_warn("DNS: %s", text);
}

struct evdns_base *
dns_new(struct event_base *base, struct err *e)
{
	struct evdns_base *dns = evdns_base_new(base, 0);

	if (dns == NULL) {
		err_set(e, "no memory for the DNS resolver");
		return (NULL);
	}
	evdns_set_log_fn(on_log);
	/* Without the file, addresses and /etc/hosts still work. */
	(void)evdns_base_resolv_conf_parse(dns, DNS_OPTIONS_ALL, "/etc/resolv.conf");
	/* Some forwarders do not preserve the letter case of a question. */
	(void)evdns_base_set_option(dns, "randomize-case", "0");
	return (dns);
}

void
dns_free(struct evdns_base *dns)
{
	if (dns != NULL)
		evdns_base_free(dns, 0);
}
