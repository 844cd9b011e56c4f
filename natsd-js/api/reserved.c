#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/api/reserved.h"

bool
js_is_reserved(struct str subject)
{
	static const char *const own[] = { "API", "ACK", "FC", "SNAPSHOT", "EVENT" };
	struct subject_iter tokens = subject_iter(subject);
	struct str first, token;

	if (!subject_next(&tokens, &first) || !subject_next(&tokens, &token))
		return (false);
	if (!str_eq(first, STR("$JS")))
		return (str_eq(first, STR("_R_")) || str_eq(first, STR("_GR_")) ||
		    str_eq(first, STR("$GR")));
	for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
		if (str_eq(token, str_of(own[i])))
			return (true);
	return (subject_next(&tokens, &token) && str_eq(token, STR("API")));
}
