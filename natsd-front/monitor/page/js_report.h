/*
 * js_report - reads what natsd-js reported (facts.js_report) and writes the JetStream objects that
 * several pages share.  The report is well-formed JSON; nothing else about it is trusted.
 */
#ifndef FRONT_JS_REPORT_H
#define FRONT_JS_REPORT_H

#include "common/json/json_out.h"
#include "common/json/pick.h"
#include "natsd-front/monitor/facts.h"

#define JS_UNAVAILABLE "JetStream system temporarily unavailable"

/* js_report - all of it.  JSON_NULL: none. */
struct json_value js_report(const struct facts *);

/* js_text - a string, decoded and terminated; yours to free.  NULL: another kind, or no memory. */
char *js_text(struct json_value);

/*
 * js_copy - writes a key and a value with the indentation of the page; nothing for JSON_NULL.
 * js_copy_members - likewise all members of an object, into the object that is being written.
 */
void js_copy(struct json_out *, const char *key, struct json_value);
void js_copy_members(struct json_out *, struct json_value object);
void js_copy_members_but(struct json_out *, struct json_value object, const char *left_out);

/* The keys "config", "limits", and "jetstream" with both and the statistics (QUERY_STATS). */
void js_write_config(struct json_out *, const struct options *, bool with_dir);
void js_write_limits(struct json_out *, const struct options *);
void js_write_summary(struct json_out *, const struct facts *, bool for_page);

#endif
