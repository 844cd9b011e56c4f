#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/json/json_out.h"
#include "common/json/json_record.h"
#include "common/json/json_when.h"

static bool
is_empty(const struct json_field *f, const void *at)
{
	switch (f->type) {
	case JSON_TYPE_BOOL:
		return (!*(const bool *)at);
	case JSON_TYPE_INT:
	case JSON_TYPE_INT32:
	case JSON_TYPE_BYTE:
	case JSON_TYPE_UINT64:
		return (*(const uint64_t *)at == 0);
	case JSON_TYPE_STR:
		return (((const struct str *)at)->n == 0);
	case JSON_TYPE_STRS:
		return (((const struct json_strs *)at)->n == 0);
	case JSON_TYPE_PAIRS:
		return (((const struct json_pairs *)at)->n == 0);
	case JSON_TYPE_RECORD:
		return (*(void *const *)at == NULL);
	case JSON_TYPE_RECORDS:
		return (((const struct json_records *)at)->n == 0);
	case JSON_TYPE_NAME:
		return (*(const unsigned *)at == 0);
	case JSON_TYPE_TIME:
		return (!((const struct json_when *)at)->said);
	case JSON_TYPE_INTS:
		return (((const struct json_ints *)at)->n == 0);
	case JSON_TYPE_PART:
		return (false);
	case JSON_TYPE_TEXT:
	case JSON_TYPE_TEXTS:
	case JSON_TYPE_BYTES:
		break;
	}
	return (true);
}

static void
write_strs(struct json_out *j, const struct json_strs *s)
{
	if (s->list == NULL) {
		json_put_null(j);
		return;
	}
	json_array_begin(j);
	for (unsigned i = 0; i < s->n; i++)
		json_str(j, s->list[i]);
	json_array_end(j);
}

static void
write_pairs(struct json_out *j, const struct json_pairs *p)
{
	json_object_begin(j);
	for (unsigned i = 0; i < p->n; i++) {
		json_key_str(j, p->list[i].key);
		json_str(j, p->list[i].value);
	}
	json_object_end(j);
}

static void
write_ints(struct json_out *j, const struct json_ints *s)
{
	json_array_begin(j);
	for (unsigned i = 0; i < s->n; i++)
		json_i64(j, s->list[i]);
	json_array_end(j);
}

static void
write_record(struct json_out *j, const struct json_record *record, const void *from)
{
	if (from != NULL)
		json_record_write(j, record, from);
	else
		json_put_null(j);
}

static void
write_records(struct json_out *j, const struct json_record *record, const struct json_records *r)
{
	json_array_begin(j);
	for (unsigned i = 0; i < r->n; i++)
		if (r->list[i] == NULL)
			json_put_null(j);
		else
			json_record_write(j, record, r->list[i]);
	json_array_end(j);
}

static void
write_value(struct json_out *j, const struct json_field *f, const void *at)
{
	char text[JSON_WHEN_MAX];

	switch (f->type) {
	case JSON_TYPE_BOOL:
		json_bool(j, *(const bool *)at);
		return;
	case JSON_TYPE_INT:
	case JSON_TYPE_INT32:
	case JSON_TYPE_BYTE:
		json_i64(j, *(const int64_t *)at);
		return;
	case JSON_TYPE_UINT64:
		json_u64(j, *(const uint64_t *)at);
		return;
	case JSON_TYPE_STR:
		json_str(j, *(const struct str *)at);
		return;
	case JSON_TYPE_STRS:
		write_strs(j, at);
		return;
	case JSON_TYPE_INTS:
		write_ints(j, at);
		return;
	case JSON_TYPE_PAIRS:
		write_pairs(j, at);
		return;
	case JSON_TYPE_PART:
		json_record_write(j, f->record, at);
		return;
	case JSON_TYPE_RECORD:
		write_record(j, f->record, *(void *const *)at);
		return;
	case JSON_TYPE_RECORDS:
		write_records(j, f->record, at);
		return;
	case JSON_TYPE_NAME:
		json_str(j, str_of(f->names->list[*(const unsigned *)at]));
		return;
	case JSON_TYPE_TIME:
		json_str(j, str_of(json_when_print(at, text)));
		return;
	case JSON_TYPE_TEXT:
	case JSON_TYPE_TEXTS:
	case JSON_TYPE_BYTES:
		abort(); /* they are only read */
	}
}

void
json_record_write(struct json_out *j, const struct json_record *record, const void *from)
{
	json_record_write_but(j, record, from, JSON_NOT_KEPT);
}

void
json_record_write_but(struct json_out *j, const struct json_record *record, const void *from, size_t but)
{
	json_object_begin(j);
	for (size_t i = 0; i < record->n; i++) {
		const struct json_field *f = &record->fields[i];
		const void *at = (const char *)from + f->at;

		if (f->at == JSON_NOT_KEPT || f->at == but || (f->omit && is_empty(f, at)))
			continue;
		json_key(j, f->name);
		write_value(j, f, at);
	}
	json_object_end(j);
}
