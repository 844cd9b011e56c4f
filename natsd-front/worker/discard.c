#include "config.h"

#include "natsd-front/worker/discard.h"

#include "common/base/log.h"
#include "common/text/quote.h"
#include "natsd-front/account/account.h"
#include "natsd-front/worker/worker.h"

static const struct reason {
	const char *label;
	enum log_level level;
	const char *text;
} reasons[DISCARD_REASONS] = {
#define DISCARD_ROW(NAME, label, LEVEL, text) { label, LOG_LVL_##LEVEL, text },
	DISCARD_LIST(DISCARD_ROW)
#undef DISCARD_ROW
};

void
discard(struct worker *w, enum discard_reason why, const struct account *a, struct str subject)
{
	char again[SELDOM_TEXT], quoted[QUOTE_TEXT_MAX];

	w->stats.discarded[why]++;
	if (seldom_tell(&w->discards_logged[why], again))
		(reasons[why].level == LOG_LVL_WARN ? log_warn : log_info)(
		    "Discarded a message on %s%s%s: %s%s",
		    quote(subject, quoted), a != NULL ? " in account " : "", a != NULL ? a->name : "",
		    reasons[why].text, again);
}

const char *
discard_label(enum discard_reason why)
{
	return (reasons[why].label);
}
