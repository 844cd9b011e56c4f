/*
 * api_error - why JetStream's API says no: a number, the words of nats-server, and what it fills in.
 *
 * Functions that can refuse a request take a struct api_failure and return -1 after filling it.
 */
#ifndef NATSD_JS_API_API_ERROR_H
#define NATSD_JS_API_API_ERROR_H

#include "common/json/json_out.h"
#include "natsd-js/api/error_list.h"

#define API_ERROR_ENUM(NAME, number, ...) API_##NAME = number,
enum api_error { API_ERROR_LIST(API_ERROR_ENUM) };
#undef API_ERROR_ENUM

#define API_TEXT_MAX 600u

struct api_failure {
	enum api_error error;
	char text[API_TEXT_MAX]; /* always terminated; cut, never overrun */
};

/* api_fail - in the places of its text stand a and b; NULL: there are none.  -1.
 * api_failf - its one place is formatted.  -1. */
int api_fail(struct api_failure *, enum api_error, const char *a, const char *b);
int api_failf(struct api_failure *, enum api_error, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* api_failure_write - {"code":400,"err_code":10052,"description":"..."} */
void api_failure_write(struct json_out *, const struct api_failure *);

#endif
