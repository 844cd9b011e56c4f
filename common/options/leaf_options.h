/*
 * leaf_options - the lists of the leafnodes block: the hubs that this server dials, and the users
 * of its own leaf port.  The block's plain values are rows of option_list.h.
 *
 * The supervisor resolves them: URLs have ports, defaults are filled in, and credentials files are
 * read.  Only the front is told.  A zeroed struct is empty.
 */
#ifndef COMMON_OPTIONS_LEAF_OPTIONS_H
#define COMMON_OPTIONS_LEAF_OPTIONS_H

#include "common/base/arena.h"
#include "common/options/tls_options.h"

#define LEAF_LIST_MAX 65536u /* remotes; users */

/*
 * F(field, TYPE, keys, name).  A reload may not change a field that has a name, which is the one in
 * nats-server's refusal.  URLS and SUBJECTS are texts whose entries end with a line feed.
 */
/* clang-format off */
#define LEAF_REMOTE_FIELDS(F) \
	F(urls,               URLS,        "url|urls",                          NULL) \
	F(account,            TEXT,        "account|local",                     NULL) \
	F(credentials,        TEXT,        "credentials|creds",                 NULL) \
	F(nkey,               TEXT,        "nkey|seed",                         NULL) \
	F(compression,        COMPRESSION, "compression",                       NULL) \
	F(disabled,           BOOL,        "disabled",                          NULL) \
	F(no_randomize,       BOOL,        "no_randomize|dont_randomize",       "NoRandomize") \
	F(hub,                BOOL,        "hub",                               "Hub") \
	F(deny_imports,       SUBJECTS,    "deny_imports|deny_import",          "DenyImports") \
	F(deny_exports,       SUBJECTS,    "deny_exports|deny_export",          "DenyExports") \
	F(first_info_timeout, DURATION,    "first_info_timeout",                "FirstInfoTimeout") \
	F(dial_timeout,       DURATION,    "dial_timeout",                      "DialTimeout") \
	F(ws_compression,     BOOL,        "ws_compression|ws_compress|websocket_compress|" \
	                                   "websocket_compression",             "Websocket") \
	F(ws_no_masking,      BOOL,        "ws_no_masking|websocket_no_masking", "Websocket") \
	F(isolate,            BOOL,        "isolate_leafnode_interest|isolate", "LocalIsolation") \
	F(request_isolation,  BOOL,        "request_isolation",                 "RequestIsolation") \
	F(ignore_discovered,  BOOL,        "ignore_discovered_servers", "IgnoreDiscoveredServers") \
	F(proxy_url,          TEXT,        "proxy.url",                         "Proxy") \
	F(proxy_user,         TEXT,        "proxy.username",                    "Proxy") \
	F(proxy_password,     TEXT,        "proxy.password",                    "Proxy") \
	F(proxy_timeout,      DURATION,    "proxy.timeout",                     "Proxy") \
	F(migrate,            BOOL,        NULL,                   "JetStreamClusterMigrate") \
	F(migrate_delay,      DURATION,    NULL,                   "JetStreamClusterMigrateDelay") \
	F(shown_urls,         TEXT,        NULL, NULL) /* quoted, without passwords */ \
	F(jwt,                TEXT,        NULL, NULL) /* from the credentials file */ \
	F(seed,               TEXT,        NULL, NULL) /* from that file, or else nkey */
/* clang-format on */

#define LEAF_C_BOOL bool
#define LEAF_C_DURATION int64_t /* nanoseconds */
#define LEAF_C_TEXT struct str	/* terminated, unless it is empty */
#define LEAF_C_URLS struct str
#define LEAF_C_SUBJECTS struct str
#define LEAF_C_COMPRESSION struct str

struct leaf_remote {
#define LEAF_MEMBER(field, TYPE, ...) LEAF_C_##TYPE field;
	LEAF_REMOTE_FIELDS(LEAF_MEMBER)
#undef LEAF_MEMBER
	struct tls_options *tls, *proxy_tls; /* NULL: leaf_options.default_tls */
};

struct leaf_user {
	struct str name, password, account;
	bool proxy_required;
};

struct leaf_options {
	bool given; /* the block was written when the server started */
	struct leaf_remote *remotes;
	struct leaf_user *users;
	uint32_t nremotes, nusers;
	struct tls_options *default_tls; /* trusts the system's authorities; NULL without remotes */
	struct arena arena;
};

void leaf_options_free(struct leaf_options *); /* and wipes the secrets */

/* leaf_options_text - a terminated copy in the arena, which notes a failure. */
struct str leaf_options_text(struct leaf_options *, struct str);

/* Into an empty struct, which is to be freed in either case.  0; -1. */
int leaf_options_copy(struct leaf_options *, const struct leaf_options *from, struct err *);
int leaf_options_decode(struct leaf_options *, struct rd *, struct err *);
void leaf_options_encode(const struct leaf_options *, struct wr *);

/* leaf_options_find - the first remote with the same URLs, account and login; NULL: none. */
const struct leaf_remote *leaf_options_find(const struct leaf_options *, const struct leaf_remote *);

/* leaf_version - "2.10.1" or "v2.10.1-beta" as a number that sorts; -1: it is no version. */
int64_t leaf_version(struct str);

static inline bool
leaf_url_is_websocket(struct str url)
{
	return (str_starts(url, STR("ws://")) || str_starts(url, STR("wss://")));
}

/* ---- the table ---- */

enum leaf_type { LEAF_BOOL, LEAF_DURATION, LEAF_TEXT, LEAF_URLS, LEAF_SUBJECTS, LEAF_COMPRESSION };

struct leaf_field {
	enum leaf_type type;
	const char *keys, *name;
	size_t offset;
};

struct leaf_value { /* the member that does not fit the type is zero */
	int64_t number;
	struct str text;
};

const struct leaf_field *leaf_field(size_t i); /* NULL: past the last */
struct leaf_value leaf_field_get(const struct leaf_remote *, const struct leaf_field *);
void leaf_field_set(struct leaf_options *, struct leaf_remote *, const struct leaf_field *,
    struct leaf_value);

#endif
