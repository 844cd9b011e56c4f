/* The state of a parser as protocol text, which any later version understands. */
#include "config.h"

#include <string.h>

#include "natsd-front/conn/parser_verbs.h"

struct str
parser_begun(const struct parser *p, char out[PARSER_BEGUN_MAX])
{
	const struct verb *v = &parser_verbs[p->verb];
	bool awaits_blank = p->phase == PHASE_BLANKS && p->candidates != 0;

	if (p->phase == PHASE_START)
		return (p->verb_at == 0 ? STR("") : (struct str){ parser_verbs[__builtin_ctz(p->candidates)].letters, p->verb_at });
	memcpy(out, v->letters, v->n);
	out[v->n] = ' ';
	return ((struct str){ out, v->n + (awaits_blank ? 0U : 1U) });
}

static void
ignore_fault(void *ctx, const struct parser_trouble *trouble)
{
	(void)ctx;
	(void)trouble;
}

/* No operation is complete without a line feed. */
int
parser_resume(struct parser *p, struct str begun)
{
	static const struct parser_ops faults_only = { .op_fault = ignore_fault };
	enum parser_end end;

	if (begun.n == 0)
		return (0);
	if (memchr(begun.p, '\n', begun.n) != NULL)
		return (-1);
	return (parser_feed(p, &faults_only, NULL, (const uint8_t *)begun.p, begun.n, &end) == begun.n && end == PARSER_MORE ? 0 : -1);
}

bool
parser_is_word(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.p[i] == ' ' || s.p[i] == '\t' || s.p[i] == '\r' || s.p[i] == '\n')
			return (false);
	return (true);
}
