/*
 * quote - a string between double quotes with escapes, as Go's %q.
 */
#ifndef COMMON_QUOTE_H
#define COMMON_QUOTE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

#define QUOTE_TEXT_MAX 300

/* quote - into out, cut where it would not fit, always closed and terminated.  Returns out. */
const char *quote(struct str, char out[QUOTE_TEXT_MAX]);

/*
 * quote_into - `"` and `\` escaped, control bytes as \n \t \x00, invalid UTF-8 as \xNN, runes that print
 * nothing as \uNNNN.  Cut so that the closing quote still fits; size >= 3.  Terminated; its length.
 */
size_t quote_into(char *out, size_t size, struct str);

/* quote_escapes_rune - of those from U+0080 on. */
bool quote_escapes_rune(uint32_t rune);

#endif
