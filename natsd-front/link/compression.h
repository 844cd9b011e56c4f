/*
 * compression - how two servers agree on S2.
 *
 * `own` is a configured mode as the supervisor spells it: "not supported", "off", "accept",
 * "s2_fast", "s2_better", "s2_best", or "s2_auto" followed by its thresholds in nanoseconds.
 *
 * If compression_agree() gives COMPRESSION_UNCOMPRESSED or more, the dialling side sends INFO and
 * then calls compression_apply(); the accepting side calls it first and then sends INFO.
 */
#ifndef FRONT_LINK_COMPRESSION_H
#define FRONT_LINK_COMPRESSION_H

#include "natsd-front/conn/server_link.h"

enum compression {
	COMPRESSION_UNSUPPORTED,
	COMPRESSION_OFF,
	COMPRESSION_ACCEPT,
	COMPRESSION_UNCOMPRESSED,
	COMPRESSION_FAST,
	COMPRESSION_BETTER,
	COMPRESSION_BEST,
	COMPRESSION_AUTO,
};

enum compression compression_mode(const char *own);
const char *compression_name(enum compression);

/* compression_agree - our mode, given the one in the other server's INFO.  An unknown one closes
 * the link. */
enum compression compression_agree(struct server_link *, const char *own, struct str remote);

/* compression_apply - starts S2 or sets its level; call it after every PONG too, for s2_auto.
 * compression_in_use - the mode for monitoring, with s2_auto resolved.
 * compression_reload - `own` has changed: the new agreed mode; may close the link. */
void compression_apply(struct server_link *, const char *own, enum compression agreed);
enum compression compression_in_use(const struct server_link *, enum compression agreed);
enum compression compression_reload(struct server_link *, const char *own, enum compression agreed);

#endif
