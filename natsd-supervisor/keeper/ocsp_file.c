#include "config.h"

#include <openssl/ocsp.h>

#include "common/base/log.h"
#include "common/jwt/fields.h"
#include "common/text/base64.h"
#include "common/s2/s2.h"
#include "natsd-supervisor/keeper/files.h"
#include "natsd-supervisor/keeper/ocsp_file.h"

#define FILE_NAME "cache.json"
#define FILE_MAX (2 * OCSP_TABLE_BYTES)
#define FRAMED_MAX ((size_t)2 * OCSP_RESPONSE_MAX)

/* ---- reading ---- */

static void
parse_entry(struct ocsp_file *file, struct str key, struct str encoded)
{
	struct buf framed = BUF_INIT(FRAMED_MAX), der = BUF_INIT(OCSP_RESPONSE_MAX);
	uint8_t fingerprint[OCSP_FINGERPRINT_BYTES], *room = buf_room(&framed, encoded.n + 1);
	struct str rest = { (const char *)room, SIZE_MAX };
	struct s2_reader reader = { .begun = false };

	if (room != NULL &&
	    base64_decode_std(key, fingerprint, sizeof(fingerprint)) == sizeof(fingerprint))
		rest.n = base64_decode_std(encoded, room, encoded.n);
	while (rest.n != SIZE_MAX && s2_read(&reader, &rest, &der, NULL) == 1)
		continue;
	if (rest.n == 0)
		(void)ocsp_table_put(&file->table, fingerprint, buf_str(&der), NULL);
	buf_free(&framed);
	buf_free(&der);
}

int
ocsp_file_parse(struct ocsp_file *file, struct str text, struct err *e)
{
	struct arena arena = ARENA_INIT;
	struct fields f = { .arena = &arena, .err = e };
	struct json_value all, entry;
	char why[JSON_IN_WHY];
	struct str key;

	if (json_in_check(text, why) != 0)
		return (err_set(e, "%s", why));
	all = value_as(&f, json_in_value(text), JSON_OBJECT, FILE_NAME);
	for (size_t at = 0; fields_next_member(&f, all, &at, &key, &entry);)
		if (entry.kind == JSON_OBJECT)
			parse_entry(file, key, field_str(&f, entry, "resp"));
	arena_free(&arena);
	return (f.failed ? -1 : 0);
}

void
ocsp_file_load(struct ocsp_file *file)
{
	struct arena arena = ARENA_INIT;
	struct str text;
	struct err e;

	if (file->dir == -1)
		return;
	if (keeper_file_read(file->dir, FILE_NAME, FILE_MAX, &text, &arena, &e) != 0 ||
	    (text.n > 0 && ocsp_file_parse(file, text, &e) != 0))
		log_warn("Unable to load OCSP peer cache: %s", e.text);
	arena_free(&arena);
}

/* ---- writing ---- */

static struct wall
wall_of(int64_t seconds)
{
	if (seconds <= 0 || seconds > INT64_MAX / NS_PER_S)
		return (JSON_TIME_ZERO);
	return ((struct wall){ seconds * NS_PER_S });
}

static void
write_response(struct json_out *j, struct str der)
{
	struct buf framed = BUF_INIT(FRAMED_MAX), text = BUF_INIT(2 * FRAMED_MAX);

	if (snappy_frame(&framed, der.p, der.n) == 0 &&
	    buf_room(&text, BASE64_STD_TEXT(framed.len)) != NULL)
		text.len = base64_encode_std((char *)text.data, buf_str(&framed));
	else
		j->failed = true;
	json_kstr_oe(j, "resp", buf_str(&text));
	buf_free(&framed);
	buf_free(&text);
}

static void
write_entry(struct json_out *j, const struct ocsp_entry *entry)
{
	char key[BASE64_STD_TEXT(OCSP_FINGERPRINT_BYTES)];

	json_key_str(j, (struct str){ key, base64_encode_std(key, ocsp_key(entry->fingerprint)) });
	json_object_begin(j);
	json_ktime(j, "cached_at", wall_of(entry->answer.this_update), false);
	json_kstr(j, "resp_status", str_of(OCSP_cert_status_str(entry->answer.status)));
	json_ktime(j, "resp_expires", wall_of(entry->answer.next_update), false);
	write_response(j, entry->der);
	json_object_end(j);
}

void
ocsp_file_save(struct ocsp_file *file)
{
	struct err e = { .text = "out of memory" };
	struct buf text = BUF_INIT(FILE_MAX);
	const struct ocsp_entry *entry;
	struct json_out j;

	if (file->dir == -1 || !file->changed)
		return;
	json_begin(&j, &text, 1);
	json_object_begin(&j);
	NAME_LIST_FOREACH(entry, &file->table.entries)
		write_entry(&j, entry);
	json_object_end(&j);
	if (json_end(&j) == 0 && keeper_file_write(file->dir, FILE_NAME, buf_str(&text), &e) == 0)
		file->changed = false;
	else
		log_error("Unable to save OCSP peer cache: %s", e.text);
	buf_free(&text);
}

int
ocsp_file_serve(struct ocsp_file *file, struct staple_dir *staples, struct evbuffer *in)
{
	struct keep_msg m;
	int rc;

	while ((rc = keep_peek(in, &m)) == 1 && (m.type == KEEP_OCSP || m.type == KEEP_STAPLE)) {
		const uint8_t *fingerprint = (const uint8_t *)m.account.p;

		if (m.type == KEEP_STAPLE)
			staple_dir_put(staples, fingerprint, m.text);
		else if (m.text.n == 0)
			ocsp_table_remove(&file->table, fingerprint);
		else
			(void)ocsp_table_put(&file->table, fingerprint, m.text, NULL);
		file->changed |= m.type == KEEP_OCSP;
		keep_drain(in, &m);
	}
	return (rc == 0 ? 0 : -1);
}
