/*
 * api_fields - how the tables are written that say what stands in an object of the API (common/json/json_record.h).
 * For their files only.
 */
#ifndef NATSD_JS_API_API_FIELDS_H
#define NATSD_JS_API_API_FIELDS_H

#include <stddef.h>

#include "common/json/json_record.h"

/* A member that is called as in the struct; SAID: it is left out when it is empty. */
#define FIELD(type_, kind, is) .name = #is, .type = JSON_TYPE_##kind, .at = offsetof(struct type_, is)
#define SAID(type_, kind, is) { FIELD(type_, kind, is), .omit = true }
#define ALWAYS(type_, kind, is) { FIELD(type_, kind, is) }

/* NAMES - texts that stand for the numbers from 0 on. */
#define NAMES(...) NAMES_OR(NULL, __VA_ARGS__)
#define NAMES_OR(refusal, ...)							\
	{ (const char *const[]){ __VA_ARGS__ }, sizeof((const char *const[]){ __VA_ARGS__ }) / sizeof(char *), \
	    false, refusal }

#endif
