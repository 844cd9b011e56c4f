/*
 * echo_answer - the body of a development echo's answer, in the style of the system account's
 * services: {"server":{...},"data":{...}} (monitoring-events.md 20).
 */
#ifndef COMMON_ECHO_ANSWER_H
#define COMMON_ECHO_ANSWER_H

#include "common/hub/hub.h"

/* echo_subscribe - in the global and the system account, if the development roles are on. */
void echo_subscribe(struct hub *, struct str subject);

/* echo_answer - publishes the verdict if rq has a reply subject, and ends the request. */
void echo_answer(struct hub *, const struct hub_request *rq, enum role role, uint64_t verdict);

#endif
