/*
 * rate_rule - the entries of natsd.rate_limits.  The option holds one line for each, in the order of
 * rate_rule_compare():
 *
 *	kind TAB msgs TAB bytes TAB burst_ns TAB name LF
 */
#ifndef COMMON_RATE_RULE_H
#define COMMON_RATE_RULE_H

#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/mono.h"
#include "common/base/str.h"

#define RATE_MAX (INT64_C(1) << 40) /* messages or bytes a second */
#define RATE_BURST_NS (100 * NS_PER_MS)
#define RATE_BURST_MIN_NS (50 * NS_PER_MS) /* a shorter one would not cover the lateness of timers */
#define RATE_BURST_MAX_NS (3600 * NS_PER_S)

enum rate_kind { RATE_USER, RATE_ACCOUNT, RATE_KINDS };
enum rate_unit { RATE_MSGS, RATE_BYTES, RATE_UNITS };

struct rate_rule {
	enum rate_kind kind;
	struct str name;		/* borrowed; without LF */
	int64_t per_second[RATE_UNITS]; /* 0: no limit */
	int64_t burst_ns;
};

struct rate_rules {
	struct rate_rule *at; /* malloc'ed */
	size_t n;
};

static inline const char *
rate_kind_name(enum rate_kind kind)
{
	return (kind == RATE_USER ? "user" : "account");
}

/* rate_rule_compare - by kind and name, for qsort. */
int rate_rule_compare(const void *, const void *);

/* rate_rule_write - appends its line.  0; -1. */
int rate_rule_write(const struct rate_rule *, struct buf *);

/* rate_rules_read - the rules borrow from the option's text.  0; -1: the reason, and nothing to free. */
int rate_rules_read(struct rate_rules *, const char *lines, struct err *);

/* rate_rules_find - NULL: there is none. */
const struct rate_rule *rate_rules_find(const struct rate_rules *, enum rate_kind, struct str name);

#endif
