/*
 * pattern - one filter that matches every subject of a stream.
 *
 * It begins as the first subject, and gets wildcards where later ones differ.  A reader's filter that
 * covers it matches all messages, so nothing needs to be compared or looked up.  A zeroed pattern
 * matches nothing.
 */
#ifndef NATSD_JS_STORE_SUBJECT_PATTERN_H
#define NATSD_JS_STORE_SUBJECT_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

#define PATTERN_MAX 123u /* bytes; a longer one is cut short with ">" */

struct pattern {
	uint32_t version; /* changes with the text */
	uint8_t len;
	bool open; /* with a subject it matches all of that subject's group (prefixes.h) */
	char text[PATTERN_MAX];
};

/*
 * pattern_add - widens it to match this subject too.
 * pattern_set - to a stored text; an empty or unusable one matches everything.
 */
void pattern_add(struct pattern *, struct str subject);
void pattern_set(struct pattern *, struct str text);

static inline struct str
pattern_text(const struct pattern *p)
{
	return ((struct str){ .p = p->text, .n = p->len });
}

#endif
