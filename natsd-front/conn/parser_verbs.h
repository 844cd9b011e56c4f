/* parser_verbs - the phases and the verbs; shared by parser.c and parser_resume.c, nobody else. */
#ifndef FRONT_CONN_PARSER_VERBS_H
#define FRONT_CONN_PARSER_VERBS_H

#include "natsd-front/conn/parser.h"

enum parser_phase { PHASE_START, PHASE_BLANKS, PHASE_ARG, PHASE_PAYLOAD, PHASE_SKIP };

#define KIND(k) (1u << (k))
#define LEAF_AWARE (KIND(PARSER_ROUTE) | KIND(PARSER_LEAF))
#define SERVERS (LEAF_AWARE | KIND(PARSER_GATEWAY))
#define ALL_KINDS (KIND(PARSER_CLIENT) | SERVERS)

/*
 * V(NAME, letters, phase behind it, needs a blank, kinds of connections, state 1, state 2)
 * No verb is the beginning of another one.  The states are what nats-server calls "one letter
 * seen" and "two letters seen" in its log; each further letter is one more.  From CONNECT on, the
 * line is one text.
 */
#define PARSER_VERBS(V)								\
	V(PUB, "pub", PHASE_BLANKS, true, KIND(PARSER_CLIENT), 29, 30)		\
	V(HPUB, "hpub", PHASE_BLANKS, true, KIND(PARSER_CLIENT), 18, 19)	\
	V(SUB, "sub", PHASE_BLANKS, true, KIND(PARSER_CLIENT), 43, 44)		\
	V(UNSUB, "unsub", PHASE_BLANKS, true, KIND(PARSER_CLIENT), 59, 60)	\
	V(PING, "ping", PHASE_SKIP, false, ALL_KINDS, 29, 34)			\
	V(PONG, "pong", PHASE_SKIP, false, ALL_KINDS, 29, 37)			\
	V(OK, "+ok", PHASE_SKIP, false, ALL_KINDS, 1, 2)			\
	V(CONNECT, "connect", PHASE_BLANKS, false, ALL_KINDS, 10, 11)		\
	V(ERR, "-err", PHASE_BLANKS, true, ALL_KINDS, 4, 5)			\
	V(INFO, "info", PHASE_BLANKS, false, ALL_KINDS, 71, 72)			\
	V(RMSG, "rmsg", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(HMSG, "hmsg", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(RSUB, "rs+", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(RUNSUB, "rs-", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(ASUB, "a+", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(AUNSUB, "a-", PHASE_BLANKS, true, SERVERS, 0, 0)			\
	V(LSUB, "ls+", PHASE_BLANKS, true, LEAF_AWARE, 0, 0)			\
	V(LUNSUB, "ls-", PHASE_BLANKS, true, LEAF_AWARE, 0, 0)			\
	V(LMSG, "lmsg", PHASE_BLANKS, true, KIND(PARSER_LEAF), 0, 0)		\
	V(ROUTED_LMSG, "lmsg", PHASE_BLANKS, true, KIND(PARSER_ROUTE), 0, 0)

#define VERB_ENUM(NAME, ...) VERB_##NAME,
enum parser_verb { PARSER_VERBS(VERB_ENUM) VERB_COUNT };

struct verb {
	const char *letters;
	uint8_t n;
	uint8_t phase;
	bool blank;
	uint8_t kinds;
	uint8_t state1, state2;
};

#define VERB_ROW(NAME, letters, phase, blank, kinds, state1, state2) \
	{ letters, sizeof(letters) - 1, phase, blank, kinds, state1, state2 },
static const struct verb parser_verbs[VERB_COUNT] = { PARSER_VERBS(VERB_ROW) };

#endif
