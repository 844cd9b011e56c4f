/*
 * members - declares a structure of a connection, with the fate of each member in a hand-over
 * (docs/internals/restart-front.md).  A member without one does not compile.
 *
 *	struct example MEMBERS(
 *		KEPT(uint64_t cid, conn.cid)
 *		DERIVED(const struct permit *permit)
 *		TRANSIENT(struct conn *next, **at)
 *	);
 *
 * KEPT		An image holds it, in that field or record of record_list.h.
 * DERIVED	The successor computes it from what is kept, from its options or from the socket.
 * TRANSIENT	It begins anew.  The old front has finished with it before it packs, or has closed the
 *		connection, or nothing that a peer relies on is lost with it.
 *
 * `enum example FLAGS(...)` does the same for the bits of a flags word.  UNION(...) is an anonymous union.
 */
#ifndef FRONT_IMAGE_MEMBERS_H
#define FRONT_IMAGE_MEMBERS_H

#include <assert.h>

#include "natsd-front/image/records.h"

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are declarations */
/* clang-format off */
#define KEPT(declaration, field) (sizeof(((struct image_record *)0)->field), declaration)
#define DERIVED(...) (1, __VA_ARGS__)
#define TRANSIENT(...) (1, __VA_ARGS__)
#define UNION(list) (1, union MEMBERS(list))

#define MEMBERS(...) { MEMBERS_FINISH(member_needs_a_fate_1 __VA_ARGS__) }
#define FLAGS(...) { MEMBERS_FINISH(flag_needs_a_fate_1 __VA_ARGS__) }

/*
 * KEPT, DERIVED and TRANSIENT each expand to a parenthesised list, and two alternating macros
 * consume these lists one by one.  At a member without such a marker the macro's name stays
 * unexpanded, so the compiler's error shows "member_needs_a_fate".
 */
#define member_needs_a_fate_1(size, ...) static_assert(size, ""); __VA_ARGS__; member_needs_a_fate_2
#define member_needs_a_fate_2(size, ...) static_assert(size, ""); __VA_ARGS__; member_needs_a_fate_1
#define member_needs_a_fate_1_at_the_end
#define member_needs_a_fate_2_at_the_end
#define flag_needs_a_fate_1(size, flag) flag | !(size), flag_needs_a_fate_2
#define flag_needs_a_fate_2(size, flag) flag | !(size), flag_needs_a_fate_1
#define flag_needs_a_fate_1_at_the_end
#define flag_needs_a_fate_2_at_the_end
#define MEMBERS_FINISH(...) MEMBERS_PASTE(__VA_ARGS__)
#define MEMBERS_PASTE(...) __VA_ARGS__##_at_the_end
/* clang-format on */
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
