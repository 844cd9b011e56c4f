/*
 * fault_log - logs the beginning and the end of faults that no failing call reports: a disk that hangs, and
 * streams that exceed max_file_store or max_memory_store.
 */
#ifndef NATSD_JS_FAULT_LOG_H
#define NATSD_JS_FAULT_LOG_H

#include "natsd-js/serve/state.h"

/* fault_log_turn - looks once a second, so a shorter fault may leave no line.  Outside a fork. */
void fault_log_turn(struct jetstream *);

#endif
