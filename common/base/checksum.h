/*
 * checksum - XXH3-64 of what may be long, as the formats on disk have it.
 *
 * Of a KiB and more it takes a third of the time when the library chooses the widest registers that the
 * processor has: it can do that where it was built with its dispatcher, as Debian's is.
 */
#ifndef COMMON_CHECKSUM_H
#define COMMON_CHECKSUM_H

#include <xxhash.h>
#ifdef HAVE_XXH3_DISPATCH
#include <xxh_x86dispatch.h> /* from here on XXH3_64bits is the chosen one */
#endif

#endif
