/*
 * text - what -ERR texts and logs are made of.
 */
#ifndef FRONT_TEXT_H
#define FRONT_TEXT_H

#include <stdint.h>

#define TEXT_ERR_MAX 8192 /* bytes of one -ERR line; what does not fit is cut */

/* text_duration - Go's duration text: "1m30s", "1.5s", "20ms".  out[32]. */
#define TEXT_DURATION_MAX 40
void text_duration(char *out, int64_t ns);

#endif
