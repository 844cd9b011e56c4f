/*
 * utf8 - runes and their bytes.
 */
#ifndef COMMON_UTF8_H
#define COMMON_UTF8_H

#include <stddef.h>
#include <stdint.h>

/* utf8_rune - bytes of the rune at p, of which `left` (at least 1) can be read; 0 when it is not
 * well-formed: overlong, a surrogate, beyond U+10FFFF, cut off. */
size_t utf8_rune(const uint8_t *p, size_t left);

/* utf8_decode - the rune of those n bytes.  utf8_encode - writes up to four bytes, and returns their number. */
uint32_t utf8_decode(const uint8_t *p, size_t n);
size_t utf8_encode(char *out, uint32_t rune);

#endif
