#include "config.h"

#include "natsd-js/api/stored_feature.h"

#define NAME_OF(NAME, text) text,
static const char *const names[STORED_FEATURES] = { STORED_FEATURE_LIST(NAME_OF) };

int
stored_features_add(struct buf *out, unsigned features)
{
	for (unsigned i = 0; i < STORED_FEATURES; i++)
		if ((features >> i & 1) != 0 && buf_addf(out, "\n%s", names[i]) != 0)
			return (-1);
	return (0);
}

static unsigned
feature_named(struct str name)
{
	for (unsigned i = 0; i < STORED_FEATURES; i++)
		if (str_eq(name, str_of(names[i])))
			return (1u << i);
	return (0);
}

int
stored_features_cut(struct str *text, unsigned *features, struct err *err)
{
	struct str rest = *text;

	*text = str_cut(&rest, '\n');
	for (*features = 0; rest.n > 0;) {
		struct str name = str_cut(&rest, '\n');

		if (feature_named(name) == 0)
			return (err_set(err, "unsupported - the feature \"" STR_FMT "\" needs a later "
			    "release of natsd", STR_ARG(name)));
		*features |= feature_named(name);
	}
	return (0);
}
