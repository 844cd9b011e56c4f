#include "config.h"

#include "natsd-supervisor/config/jetstream_rules.h"

#include <stdio.h>
#include <string.h>

#include "common/message/group_frame.h"
#include "common/options/access.h"
#include "common/subject/subject.h"
#include "common/text/quote.h"

#define BYTES_TEXT_MAX 32
#define NOT_RELOADED "config reload not supported for "

/* Adds a subject mapping, unless the configuration has one for the same source.  The caller has
 * made room in to->mappings. */
static int
add_mapping(struct access *a, struct access_account *to, struct str source, struct str subject,
    struct err *e)
{
	struct access_mapping *m = &to->mappings[to->nmappings];

	for (size_t i = 0; i < to->nmappings; i++)
		if (str_eq(to->mappings[i].source, source))
			return (0);
	if ((m->at = access_alloc(a, sizeof(*m->at))) == NULL)
		return (err_set(e, "out of memory"));
	*m->at = (struct access_destination){ .weight = 100 };
	m->n = 1;
	to->nmappings++;
	if (access_str(a, &m->at->subject, subject, e) != 0)
		return (-1);
	return (access_str(a, &m->source, source, e));
}

/* Maps the API subjects of a JetStream domain to those without a domain, or with `outward` the
 * other way. */
static int
map_domain(struct access *a, struct access_account *to, const char *domain, bool outward,
    struct err *e)
{
	char source[ACCESS_DOMAIN_SOURCE_MAX];
	struct access_mapping *all;

	if ((all = access_alloc(a, (to->nmappings + ACCESS_DOMAIN_SUBJECTS) * sizeof(*all))) == NULL)
		return (err_set(e, "out of memory"));
	if (to->nmappings > 0)
		memcpy(all, to->mappings, to->nmappings * sizeof(*all));
	to->mappings = all;
	for (size_t i = 0; i < ACCESS_DOMAIN_SUBJECTS; i++) {
		struct str subject = access_domain_mapping(domain, i, source);

		if (add_mapping(a, to, outward ? subject : str_of(source),
			outward ? str_of(source) : subject, e) != 0)
			return (-1);
	}
	return (0);
}

static int
map_default_domains(struct options *o, struct err *e)
{
	for (size_t i = 0; i < o->access->naccounts; i++) {
		struct access_account *a = &o->access->accounts[i];
		struct str domain = options_default_domain(o, a->name);
		char name[UINT8_MAX + 1];

		if (domain.p == NULL || a->jetstream.enabled)
			continue;
		a->jetstream.api_imported = true;
		str_terminate(name, sizeof(name), domain);
		if (domain.n != 0 && map_domain(o->access, a, name, true, e) != 0)
			return (-1);
	}
	return (0);
}

/* Guesses the cluster's size from the route and gateway URLs; 0: not clustered.  Only a new cluster
 * needs the guess; later its Raft log lists the servers. */
static int64_t
expected_servers(const struct options *o)
{
	int64_t urls = 0;

	if (o->cluster_port == 0 && o->gateway_port == 0)
		return (0);
	for (size_t i = 0; i < o->gateways.n; i++)
		if (strcmp(o->gateways.at[i].name, o->gateway_name) != 0)
			for (struct str rest = str_of(o->gateways.at[i].urls); rest.n > 0; urls++)
				(void)str_cut(&rest, '\n');
	for (struct str rest = str_of(o->cluster_routes); rest.n > 0; urls++)
		(void)str_cut(&rest, '\n');
	return (urls < 2 ? 2 : urls < GROUP_PEERS_MAX ? urls : GROUP_PEERS_MAX);
}

int
jetstream_resolve(struct options *o, bool dev_roles, struct err *e)
{
	struct access *a = o->access;

	if (o->js_info_queue_limit == 0)
		o->js_info_queue_limit = o->js_request_queue_limit;
	if (!o->jetstream) {
		o->js_elsewhere = a->naccounts == 2 && o->server_name[0] != '\0' && !dev_roles;
		for (size_t i = 0; i < a->naccounts; i++) {
			o->js_elsewhere |= a->accounts[i].jetstream.enabled;
			a->accounts[i].jetstream.enabled = i == 0 && dev_roles;
		}
		return (map_default_domains(o, e));
	}
	o->js_cluster_size = expected_servers(o);
	/* The default account $G has JetStream when the system account is the only other one. */
	a->accounts[0].jetstream.enabled = a->naccounts == 2 && a->system_account == 1 &&
	    !options_operator_mode(o);
	for (size_t i = 0; i < a->naccounts && o->js_domain[0] != '\0'; i++)
		if (map_domain(a, &a->accounts[i], o->js_domain, false, e) != 0)
			return (-1);
	return (map_default_domains(o, e));
}

static int
check_domain(const char *domain, struct err *e)
{
	static const char *const reserved[] = { "ACK", "FC", "SNAPSHOT", "EVENT" };
	char subject[UINT8_MAX + sizeof("$JS..API.>")], quoted[QUOTE_TEXT_MAX];

	snprintf(subject, sizeof(subject), "$JS.%s.API.>", domain);
	if (!subject_valid(str_of(subject)))
		return (err_set(e, "invalid domain name: derived %s is not a valid subject",
		    quote(str_of(subject), quoted)));
	if (strpbrk(domain, " \t\r\n\f.*>") != NULL)
		return (err_set(e, "invalid domain name: may not contain ., * or >"));
	for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++)
		if (strcmp(domain, reserved[i]) == 0)
			return (err_set(e, "invalid domain name: \"%s\" is reserved", domain));
	return (0);
}

/* Subtracts an account's limit from what is left of the server's; false if it does not fit.  A
 * negative value means no limit. */
static bool
reserve(int64_t *left, int64_t limit)
{
	if (*left < 0 || limit < 0)
		return (true);
	*left -= limit;
	return (*left >= 0);
}

static int
check_account_limits(const struct options *o, struct err *e)
{
	int64_t memory = o->js_max_memory, store = o->js_max_store;

	for (size_t i = 0; i < o->access->naccounts; i++) {
		const struct access_jetstream *js = &o->access->accounts[i].jetstream;

		if (js->enabled && !reserve(&memory, js->tiers->max_memory))
			return (err_set(e, "insufficient memory resources available (10028): their "
			    "limits add up to more than max_memory_store"));
		if (js->enabled && !reserve(&store, js->tiers->max_store))
			return (err_set(e, "insufficient storage resources available (10047): their "
			    "limits add up to more than max_file_store"));
	}
	return (0);
}

static int
check_clustered(const struct options *o, struct err *e)
{
	if (o->server_name[0] == '\0')
		return (err_set(e, "jetstream cluster requires `server_name` to be set"));
	if (o->cluster_name[0] == '\0' && o->cluster_port != 0)
		return (err_set(e, "jetstream cluster requires `cluster.name` to be set"));
	if (o->access->system_account == ACCESS_NO_ACCOUNT)
		return (err_set(e, "jetstream cluster requires a system account"));
	if (o->no_header_support) /* a header names the account of a forwarded request */
		return (err_set(e, "jetstream cluster requires header support"));
	if (o->js_threads > 1)
		return (err_set(e, "natsd.js_threads must be 1 in a jetstream cluster"));
	return (0);
}

int
jetstream_check(const struct options *o, struct err *e)
{
	const struct access *a = o->access;

	if (o->js_domain[0] != '\0' && check_domain(o->js_domain, e) != 0)
		return (-1);
	if (o->jetstream && a->system_account != ACCESS_NO_ACCOUNT &&
	    a->accounts[a->system_account].jetstream.enabled)
		return (err_set(e, "Not allowed to enable JetStream on the system account"));
	/* In a cluster, an account's limits cover all servers together, so they are not checked
	 * against this server's storage limits. */
	if (o->js_cluster_size > 0)
		return (check_clustered(o, e));
	if (check_account_limits(o, e) != 0)
		return (err_wrap(e, "Error enabling jetstream on configured accounts"));
	return (0);
}

/* ---- reloads ---- */

static const char *
cipher_name(const struct options *o)
{
	return (strcmp(o->js_cipher, "aes") == 0 ? "AES-GCM" : "ChaCha20-Poly1305");
}

/* A reload may change the encryption key only if prev_key is the running key.  Unlike other reload
 * errors, these do not show the keys' old and new values. */
static int
check_keys(const struct options *old, const struct options *next, struct err *e)
{
	if (!options_change_key(old, next))
		return (next->js_prev_key[0] == '\0' || strcmp(old->js_prev_key, next->js_prev_key) == 0 ? 0 :
		    err_set(e, NOT_RELOADED "JetStreamOldKey"));
	if (next->js_key[0] == '\0' && old->js_key[0] != '\0')
		return (err_set(e, NOT_RELOADED "JetStreamKey: a reload does not turn encryption off"));
	if (strcmp(old->js_key, next->js_prev_key) == 0)
		return (0);
	if (strcmp(old->js_key, next->js_key) != 0)
		return (err_set(e, NOT_RELOADED "JetStreamKey, unless prev_key is the running key"));
	return (err_set(e, NOT_RELOADED "JetStreamCipher: old=%s, new=%s, unless prev_key is the running key", cipher_name(old),
	    cipher_name(next)));
}

/* Refuses a reload that changes the JetStream domain if MQTT or operator mode is on: MQTT sessions
 * and an operator's accounts would keep the old domain. */
static int
check_domain_change(const struct options *old, const struct options *next, struct err *e)
{
	if (strcmp(old->js_domain, next->js_domain) == 0 || (old->mqtt_port == 0 && !options_operator_mode(old)))
		return (0);
	return (err_set(e, NOT_RELOADED "JetStreamDomain: old=%s, new=%s, with %s", old->js_domain, next->js_domain,
	    old->mqtt_port != 0 ? "MQTT" : "an operator"));
}

/* Returns -1 if a reload changes a JetStream option in a way that needs a restart, else 0.  Lowered
 * storage limits are checked by natsd-js instead, which knows how much is stored. */
int
jetstream_check_reload(const struct options *old, const struct options *next, struct err *e)
{
	if (next->jetstream && (old->js_cluster_size > 0) != (next->js_cluster_size > 0))
		return (err_set(e, NOT_RELOADED "turning the clustering of JetStream on or off"));
	if (old->js_strict != next->js_strict)
		return (err_set(e, NOT_RELOADED "NoJetStreamStrict: %s",
		    old->js_strict ? "old=false, new=true" : "old=true, new=false"));
	if (check_domain_change(old, next, e) != 0 || check_keys(old, next, e) != 0)
		return (-1);
	if (!old->jetstream)
		return (0);
	if (strcmp(old->store_dir, next->store_dir) == 0)
		return (0);
	if (next->store_dir[0] != '\0')
		return (err_set(e, NOT_RELOADED "jetstream storage directory"));
	return (next->jetstream ? err_set(e, NOT_RELOADED "jetstream storage dir") : 0);
}

int
jetstream_check_restart(const struct options *old, const struct options *next, struct err *e)
{
	if (!old->jetstream || !next->jetstream || old->js_key[0] == '\0' || strcmp(old->store_dir, next->store_dir) != 0)
		return (0);
	if (strcmp(old->js_key, next->js_key) == 0 || strcmp(old->js_key, next->js_prev_key) == 0)
		return (0);
	return (err_set(e, "the store would not open, even after a restart: give the running key as prev_key or prev_key_file"));
}

/* ---- log lines ---- */

static const char *
bytes_text(int64_t bytes, char out[BYTES_TEXT_MAX])
{
	const char *unit = "KMGTPE";
	double scaled = (double)bytes / 1024;

	for (; scaled >= 1024; unit++)
		scaled /= 1024;
	if (bytes < 1024)
		snprintf(out, BYTES_TEXT_MAX, "%lld B", (long long)bytes);
	else
		snprintf(out, BYTES_TEXT_MAX, "%.2f %cB", scaled, *unit);
	return (out);
}

static bool
limits_differ(const struct options *old, const struct options *next)
{
	size_t n;
	const struct option_row *r = options_rows(&n);

	for (size_t i = 0; i < n; i++)
		if (strcmp(r[i].name, "JetStreamLimits") == 0 && option_differs(&r[i], old, next))
			return (true);
	return (false);
}

void
jetstream_log_reload(const struct options *old, const struct options *next)
{
	char text[BYTES_TEXT_MAX];

	if (old->jetstream != next->jetstream)
		log_info("Reloaded: JetStream");
	if (old->jetstream && next->js_max_memory >= 0 && next->js_max_memory != old->js_max_memory)
		log_info("Reloaded: JetStream max_mem_store = %s",
		    bytes_text(next->js_max_memory, text));
	if (old->jetstream && next->js_max_store >= 0 && next->js_max_store != old->js_max_store)
		log_info("Reloaded: JetStream max_file_store = %s",
		    bytes_text(next->js_max_store, text));
	if (limits_differ(old, next))
		log_info("Reloaded: JetStream limits");
	if (strcmp(old->js_domain, next->js_domain) != 0)
		log_info("Reloaded: JetStream domain = %s", next->js_domain);
	if (options_change_key(old, next))
		log_info("Reloaded: JetStream encryption key");
}

void
jetstream_log_banner(const struct options *o)
{
	char text[BYTES_TEXT_MAX];

	log_info("---------------- JETSTREAM ----------------");
	if (o->js_strict)
		log_info("  Strict:          true");
	log_info("  Max Memory:      %s", bytes_text(o->js_max_memory, text));
	log_info("  Max Storage:     %s", bytes_text(o->js_max_store, text));
	log_info("  Store Directory: \"%s/" OPTIONS_STORE_NAME "\"", o->store_dir);
	if (o->js_domain[0] != '\0')
		log_info("  Domain:          %s", o->js_domain);
	if (o->js_key[0] != '\0')
		log_info("  Encryption:      %s", cipher_name(o));
	log_info("  API Level:       %u", OPTIONS_API_LEVEL);
	log_info("-------------------------------------------");
	if (o->js_key[0] == '\0' && o->js_prev_key[0] != '\0')
		log_warn("JetStream has a previous key but no key: stored messages are decrypted, and new ones are not encrypted");
	if (o->js_sync_interval > 0 && o->js_cluster_size > 0)
		log_info("sync_interval applies to streams with one replica; replicated streams sync before they acknowledge");
}
