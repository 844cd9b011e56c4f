#include "config.h"

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/api/reserved.h"
#include "natsd-js/api/stored_feature.h"

#define POLICY "natsd.max_deliver_policy"
#define BURST "natsd.rate_limit_burst"

enum setting { SETTING_POLICY, SETTING_DEAD_LETTER, SETTING_BURST, SETTING_ORDER_KEY, SETTINGS };

/* Each setting says how the store marks it, on a single server and in a cluster. */
static const struct {
	const char *key;
	enum stored_feature alone, clustered;
} settings[SETTINGS] = {
	[SETTING_POLICY] = { POLICY, STORED_HARMLESS, STORED_HARMLESS },
	[SETTING_DEAD_LETTER] = { DEAD_LETTER_KEY, STORED_HARMLESS, STORED_CLUSTER_LETTERS },
	[SETTING_BURST] = { BURST, STORED_HARMLESS, STORED_HARMLESS },
	[SETTING_ORDER_KEY] = { ORDER_KEY, STORED_ORDER_KEY, STORED_ORDER_KEY },
};

static struct str
setting(const struct consumer_config *c, enum setting which)
{
	return (json_pairs_get(&c->metadata, str_of(settings[which].key)));
}

unsigned
consumer_stored_features(const struct consumer_config *c, bool clustered)
{
	unsigned features = 0;

	for (enum setting i = 0; i < SETTINGS; i++)
		if (setting(c, i).n > 0)
			features |= clustered ? settings[i].clustered : settings[i].alone;
	return (features);
}

enum exhaust_policy
consumer_exhaust_policy(const struct consumer_config *c)
{
	struct str text = setting(c, SETTING_POLICY);

	if (str_eq(text, STR("drop")))
		return (EXHAUST_DROP);
	return (str_eq(text, STR("dead_letter")) ? EXHAUST_DEAD_LETTER : EXHAUST_KEEP);
}

struct str
consumer_dead_letter(const struct consumer_config *c)
{
	return (setting(c, SETTING_DEAD_LETTER));
}

int64_t
consumer_burst(const struct consumer_config *c)
{
	struct str text = setting(c, SETTING_BURST);
	int64_t bytes;

	return (text.n > 0 && num_parse_i64(text, 1, INT64_MAX, &bytes) == 0 ? bytes : 0);
}

/* Sets *tokens unless it refuses. */
static const char *
read_order_key(const struct consumer_config *c, uint32_t *tokens)
{
	struct str text = setting(c, SETTING_ORDER_KEY);
	uint32_t found = 0;
	uint64_t position;

	if (text.n == 0)
		return (NULL);
	for (; text.p != NULL; found |= UINT32_C(1) << (position - 1))
		if (num_parse_u64(str_cut(&text, ','), 1, 32, &position) != 0 || (found >> (position - 1) & 1))
			return (ORDER_KEY " must list different token positions from 1 to 32, such as 2 or 2,3");
	if (c->ack_policy != ACK_EXPLICIT)
		return (ORDER_KEY " needs ack_policy explicit");
	if (c->deliver_policy == DELIVER_LAST_PER_SUBJECT)
		return (ORDER_KEY " does not support deliver_policy last_per_subject");
	if (c->replay_policy == REPLAY_ORIGINAL)
		return (ORDER_KEY " does not support replay_policy original");
	*tokens = found;
	return (NULL);
}

uint32_t
consumer_order_tokens(const struct consumer_config *c)
{
	uint32_t tokens = 0;

	(void)read_order_key(c, &tokens);
	return (tokens);
}

const char *
consumer_natsd_only(const struct consumer_config *c)
{
	if (consumer_order_tokens(c) != 0)
		return (ORDER_KEY);
	return (consumer_dead_letter(c).n > 0 ? DEAD_LETTER_KEY : NULL);
}

static const char *
refusal(const struct consumer_config *c)
{
	enum exhaust_policy policy = consumer_exhaust_policy(c);
	struct str subject = consumer_dead_letter(c);

	if (policy == EXHAUST_KEEP && setting(c, SETTING_POLICY).n > 0)
		return (POLICY " must be drop or dead_letter");
	if (policy != EXHAUST_KEEP && (c->max_deliver <= 0 || c->ack_policy == ACK_NONE))
		return (POLICY " needs max_deliver and acknowledgements");
	if ((policy == EXHAUST_DEAD_LETTER) != (subject.n > 0))
		return (DEAD_LETTER_KEY " and " POLICY " dead_letter need each other");
	if (subject.n > 0 && (!subject_valid_publish(subject) || js_is_reserved(subject)))
		return (DEAD_LETTER_KEY " must be a literal subject that is not reserved");
	if (setting(c, SETTING_BURST).n > 0 &&
	    (consumer_burst(c) == 0 || c->rate_limit_bps == 0))
		return (BURST " must be a positive number of bytes, and needs rate_limit_bps");
	return (read_order_key(c, &(uint32_t){ 0 }));
}

int
consumer_extension_check(const struct consumer_config *c, struct api_failure *why)
{
	const char *text = refusal(c);

	return (text == NULL ? 0 : api_fail(why, API_CONSUMER_CREATE, text, NULL));
}
