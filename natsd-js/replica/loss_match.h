/*
 * loss_match - how the lost messages of a peer's copy compare with those of this server's.
 *
 * A repair replaces the end of a copy, so only the highest differences matter.  A long list takes several reports,
 * from its end.  Below the part that is compared so far, each copy counts as holding what the other has lost.
 */
#ifndef NATSD_JS_REPLICA_LOSS_MATCH_H
#define NATSD_JS_REPLICA_LOSS_MATCH_H

#include "common/json/json_in.h"
#include "common/json/json_out.h"
#include "natsd-js/store/store.h"

struct loss_match { /* sequences; 0: there is none */
	uint64_t last_lost;  /* by the peer */
	uint64_t offers;     /* the highest one that is lost here, and that the peer may hold */
	uint64_t lost_below; /* the peer's last loss before that */
	uint64_t needs;	     /* the highest one that only the peer has lost */
	uint64_t unlisted;   /* the peer's highest loss that is not compared yet */
	uint64_t own_digest, peer_digest, end; /* of the losses that were compared */
};

/* loss_match_write - the members of a report that describe the losses of this copy.
 * *unlisted, 0 at first, is where the next report continues. */
void loss_match_write(struct json_out *, const struct stream *, uint64_t *unlisted);

/* loss_match_report - with such members, which may continue the match of the peer's last report.
 * loss_match_state - with the "state" of a stream's info.  The peer holds nothing behind `end`. */
struct loss_match loss_match_report(const struct stream *, struct loss_match before, struct json_value report, uint64_t end);
struct loss_match loss_match_state(const struct stream *, struct json_value state, uint64_t end);

/* loss_match_now - of an earlier or a zeroed match.  If there may be new losses here, the peer may hold any of them. */
struct loss_match loss_match_now(const struct stream *, struct loss_match);

#endif
