#include "config.h"

#include "common/options/rate_rule.h"

#include <stdlib.h>

#include "common/base/num.h"

int
rate_rule_compare(const void *va, const void *vb)
{
	const struct rate_rule *a = va, *b = vb;

	return (a->kind != b->kind ? (int)a->kind - (int)b->kind : str_cmp(a->name, b->name));
}

int
rate_rule_write(const struct rate_rule *r, struct buf *to)
{
	return (buf_addf(to, "%d\t%lld\t%lld\t%lld\t" STR_FMT "\n", (int)r->kind,
	    (long long)r->per_second[RATE_MSGS], (long long)r->per_second[RATE_BYTES],
	    (long long)r->burst_ns, STR_ARG(r->name)));
}

static int
read_rule(struct rate_rule *r, struct str line)
{
	int64_t kind;

	if (num_parse_i64(str_cut(&line, '\t'), 0, RATE_KINDS - 1, &kind) != 0 ||
	    num_parse_i64(str_cut(&line, '\t'), 0, RATE_MAX, &r->per_second[RATE_MSGS]) != 0 ||
	    num_parse_i64(str_cut(&line, '\t'), 0, RATE_MAX, &r->per_second[RATE_BYTES]) != 0 ||
	    num_parse_i64(str_cut(&line, '\t'), RATE_BURST_MIN_NS, RATE_BURST_MAX_NS, &r->burst_ns) != 0)
		return (-1);
	r->kind = (enum rate_kind)kind;
	r->name = line;
	return (line.n > 0 ? 0 : -1);
}

int
rate_rules_read(struct rate_rules *rules, const char *lines, struct err *e)
{
	struct str rest = str_of(lines);
	struct rate_rule *at;
	size_t n = 0;

	*rules = (struct rate_rules){ .n = 0 };
	for (struct str s = rest; s.n > 0; n++)
		(void)str_cut(&s, '\n');
	if (n == 0)
		return (0);
	if ((at = calloc(n, sizeof(*at))) == NULL)
		return (err_set(e, "no memory for rate limits"));
	for (size_t i = 0; i < n; i++) {
		if (read_rule(&at[i], str_cut(&rest, '\n')) != 0 ||
		    (i > 0 && rate_rule_compare(&at[i - 1], &at[i]) >= 0)) {
			free(at);
			return (err_set(e, "rate limit %zu is damaged", i + 1));
		}
	}
	*rules = (struct rate_rules){ at, n };
	return (0);
}

const struct rate_rule *
rate_rules_find(const struct rate_rules *rules, enum rate_kind kind, struct str name)
{
	struct rate_rule key = { .kind = kind, .name = name };

	return (rules->n == 0 ? NULL : bsearch(&key, rules->at, rules->n, sizeof(key), rate_rule_compare));
}
