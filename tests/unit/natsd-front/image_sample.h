/* image_sample - the records of one image in which each field has a value, and options that accept it. */
#ifndef TESTS_UNIT_IMAGE_SAMPLE_H
#define TESTS_UNIT_IMAGE_SAMPLE_H

#include "common/base/buf.h"
#include "common/options/options.h"
#include "natsd-front/image/records.h"

#define SAMPLE_WORKERS 2
#define SAMPLE_SERVICE "service" /* of $G, whose latency must be tracked */

struct sample {
	struct image_record records[128];
	size_t n;
	uint32_t conns;
	struct mono now;
	struct buf token; /* the caller frees it */
};

void sample_options(struct options *);
void sample_make(struct sample *, struct mono now);

#endif
