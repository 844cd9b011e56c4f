/* features - the block feature_flags.  Each known flag is a bool option of the same name. */
#ifndef SUPERVISOR_FEATURES_H
#define SUPERVISOR_FEATURES_H

#include "common/options/options.h"

/* features_resolve - sets those options from the text in feature_flags. */
void features_resolve(struct options *);

void features_log_start(const struct options *);
void features_log_reload(const struct options *old, const struct options *next);

#endif
