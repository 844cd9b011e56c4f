/*
 * shown - the subject that a stored message shows to its receiver, and by which it is not routed.
 */
#ifndef FRONT_BASE_SHOWN_H
#define FRONT_BASE_SHOWN_H

#include "common/subject/subject.h"

/* shown_is_valid - as subject_valid(), but ">" may be any token, as in the MQTT topic "a/>/b". */
static inline bool
shown_is_valid(struct str subject)
{
	struct subject_iter tokens = subject_iter(subject);
	struct str token;

	if (subject_valid(subject))
		return (true);
	while (subject_next(&tokens, &token))
		if (!subject_valid(token))
			return (false);
	return (subject.n > 0);
}

#endif
