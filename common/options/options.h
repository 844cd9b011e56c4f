/*
 * options - the resolved configuration: immutable, one struct, handed to each child in a sealed memory
 * object with only what its role may know.
 *
 * The supervisor makes it from defaults < file < command line (options_load in the supervisor); a
 * child decodes its share.  Fields that a role is not told stand at their defaults there.
 */
#ifndef COMMON_OPTIONS_H
#define COMMON_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/log.h"
#include "common/options/gateway_options.h"
#include "common/options/leaf_options.h"
#include "common/options/listener.h"
#include "common/options/option_list.h"
#include "common/base/role.h"
#include "common/base/str.h"

enum options_policy { POLICY_DEFAULT, POLICY_CLOSE, POLICY_RETRY };
enum options_staple { STAPLE_UNSET, STAPLE_AUTO, STAPLE_MUST, STAPLE_ALWAYS, STAPLE_NEVER };
enum options_resolver { RESOLVER_NONE, RESOLVER_MEMORY, RESOLVER_URL, RESOLVER_FULL, RESOLVER_CACHE };

/*
 * C types of the option types; strings are malloc'ed, never NULL.  TAGS: one a line.  MAP: key TAB
 * value, one a line, sorted.  Tags, keys and values hold no newline, keys no tab.
 */
#define OPTION_C_BOOL bool
#define OPTION_C_INT int64_t
#define OPTION_C_SIZE int64_t
#define OPTION_C_DUR int64_t /* nanoseconds */
#define OPTION_C_STR char *
#define OPTION_C_TAGS char *
#define OPTION_C_MAP char *
#define OPTION_C_POLICY int64_t
#define OPTION_C_LEVEL int64_t /* enum log_level: INFO, WARN, ERROR */

#define OPTIONS_ENCODED_MAX (64u << 20) /* bytes */
#define OPTIONS_API_LEVEL 5u		/* of the JetStream API */
#define OPTIONS_STORE_NAME "natsd"	/* the directory of file streams, in store_dir */

#define OPTION_INDEX(field, ...) OPTION_INDEX_##field,
enum { OPTION_LIST(OPTION_INDEX) OPTION_COUNT };
#undef OPTION_INDEX

struct options {
#define OPTION_FIELD(field, TYPE, ...) OPTION_C_##TYPE field;
	OPTION_LIST(OPTION_FIELD)
#undef OPTION_FIELD
	bool is_set[OPTION_COUNT]; /* see option_is_set */

	/* Not in the file: what the supervisor made at its start or resolved. */
	uint32_t generation;	     /* 1, then one more with each reload tried */
	int64_t start_wall_ns;	     /* of the supervisor */
	int64_t config_load_wall_ns; /* of this generation */
	char *config_digest;	     /* "sha256:..." or "" */
	char *server_id;	     /* N..., 56 characters, new at every start of the supervisor */
	char *xkey;		     /* X..., likewise */
	char *bound_host;	     /* as INFO shows it */
	int64_t bound_port;	     /* of the client listener, really */
	int64_t bound_http_port; /* of the monitoring listener, with TLS or without */
	struct access *access;	  /* accounts, users, permissions (access.h); never NULL */
	struct tls_options *tls;  /* of clients and of monitoring; NULL: none */
	struct tls_options *ws_tls, *mqtt_tls, *cluster_tls;
	struct tls_options *leaf_tls, *gateway_tls;
	struct tls_options *resolver_tls; /* the source of resolver_ca and resolver_cert; supervisor only */
	struct gateway_remotes gateways;
	struct leaf_options leaf;
};

/* 0; -1: no memory, and nothing to free.  options_free leaves it empty. */
int options_init(struct options *, struct err *); /* all defaults */
void options_free(struct options *);
int options_copy(struct options *, const struct options *from, struct err *);

/*
 * options_encode - what `role` may know, malloc'ed, yours: there are secrets in it, so give it back
 *	with options_encoded_free, which wipes it.  0; -1.
 * options_decode - into an initialised struct; refuses what is short, too long or out of the
 *	table's bounds.  Options travel by name, so the encoder may be of another release: a missing
 *	option keeps its default, and an unknown one is refused only if it is set.  0; -1: the struct
 *	may hold part of it, options_free it.
 */
int options_encode(const struct options *, enum role, uint8_t **p, size_t *n, struct err *);
void options_encoded_free(uint8_t *, size_t);
int options_decode(struct options *, const uint8_t *, size_t, struct err *);

/* options_read - options_init, then options_decode of the sealed memory of a CONFIG.  0; -1. */
int options_read(struct options *, int fd, struct err *);

/* options_set_log - from now on this process logs the levels that they ask for. */
void options_set_log(const struct options *);

/* options_set_polling - from now on the threads of this process poll only if they allow it. */
void options_set_polling(const struct options *);

/* options_list_has - whether an option of type TAGS has this entry. */
bool options_list_has(const char *lines, struct str);

bool options_have_links(const struct options *);     /* routes, gateways or leaf nodes */
bool options_check_peers(const struct options *);    /* a listener or remote has ocsp_peer */
bool options_cache_peers(const struct options *);    /* and the answers are cached */
bool options_operator_mode(const struct options *);  /* users and accounts are JWTs */
bool options_have_jwt_dir(const struct options *);   /* the resolver has a directory */
bool options_keep_deletions(const struct options *); /* in that directory */
bool options_account_pinned(const struct options *, struct str account); /* or none is */

/* options_default_domain - the account's entry in default_js_domain; STR_NONE: it has none. */
struct str options_default_domain(const struct options *, struct str account);

/* ---- the table, for those that treat all options alike ---- */

enum option_type {
	OPTION_BOOL,
	OPTION_INT,
	OPTION_SIZE,
	OPTION_DUR,
	OPTION_STR,
	OPTION_TAGS,
	OPTION_MAP,
	OPTION_POLICY,
	OPTION_LEVEL,
};

enum option_reload {
	OPTION_RELOAD_LIVE,
	OPTION_RELOAD_NO,
	OPTION_RELOAD_RESTART,
	OPTION_RELOAD_RULE,
	OPTION_RELOAD_FOUND,
};

struct option_row { /* the columns of option_list.h */
	const char *field;
	enum option_type type;
	const char *keys;
	int64_t number; /* the default of a number or a bool */
	const char *string;
	int64_t min, max;
	unsigned roles;
	enum option_reload reload;
	const char *name;
	const char *text;
	size_t offset, index;
};

const struct option_row *options_rows(size_t *n);
const struct option_row *options_row(const char *field); /* must be there */
bool option_is_string(const struct option_row *);

/* The value of a row; each for its types only. */
int64_t option_number(const struct options *, const struct option_row *); /* also of a bool */
bool option_is_set(const struct options *, const struct option_row *); /* a number, since options_init */
void option_set_number(struct options *, const struct option_row *, int64_t);
const char *option_string(const struct options *, const struct option_row *);
int option_set_string(struct options *, const struct option_row *, struct str, struct err *);

/* options_budget - `most` bytes, but no more than one of so many parts of the container's memory. */
static inline uint64_t
options_budget(const struct options *o, uint64_t most, unsigned parts)
{
	uint64_t part = (uint64_t)o->memory_limit / parts;

	return (part > 0 && part < most ? part : most);
}

/* option_differs - whether two configurations say different things there. */
bool option_differs(const struct option_row *, const struct options *, const struct options *);

/* options_change_key - the stores have to be opened with another key or cipher.
 * options_lower_limit - max_memory_store or max_file_store falls.
 * options_restart_js - natsd-js can take the next options only at its start. */
bool options_change_key(const struct options *old, const struct options *next);
bool options_lower_limit(const struct options *old, const struct options *next);
bool options_restart_js(const struct options *old, const struct options *next);

/* option_in_bounds - what the table allows; its default always is. */
bool option_in_bounds(const struct option_row *, int64_t);

#endif
