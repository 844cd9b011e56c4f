#include "config.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/conf/conf.h"
#include "common/conf/conf_scalar.h"
#include "common/json/json_out.h"

#define TEXT_MAX (1u << 30)

struct text {
	struct buf buf;
	bool failed; /* sticky */
};

static void
put_z(struct text *t, const char *z)
{
	t->failed |= buf_add_str(&t->buf, str_of(z)) != 0;
}

/* Only these go through json_out, whose nesting is limited. */
static void
json_scalar(struct text *t, const struct conf_value *v)
{
	struct json_out j;

	json_begin(&j, &t->buf, 0);
	if (v->kind == CONF_STRING)
		json_str(&j, v->string);
	else
		json_num(&j, v->real);
	t->failed |= json_end(&j) != 0;
}

static int
item_compare(const void *va, const void *vb)
{
	const struct conf_item *a = *(const struct conf_item *const *)va;
	const struct conf_item *b = *(const struct conf_item *const *)vb;

	return (str_cmp(a->key, b->key));
}

static void json_value(struct text *, const struct conf_value *);

static void
json_map(struct text *t, const struct conf_value *v)
{
	const struct conf_item **sorted = reallocarray(NULL, v->map.n + 1, sizeof(*sorted));

	if (sorted == NULL) {
		t->failed = true;
		return;
	}
	for (size_t i = 0; i < v->map.n; i++)
		sorted[i] = &v->map.at[i];
	qsort(sorted, v->map.n, sizeof(*sorted), item_compare);
	put_z(t, "{");
	for (size_t i = 0; i < v->map.n; i++) {
		if (i > 0)
			put_z(t, ",");
		json_scalar(t, &(struct conf_value){ .kind = CONF_STRING, .string = sorted[i]->key });
		put_z(t, ":");
		json_value(t, sorted[i]->value);
	}
	put_z(t, "}");
	free(sorted);
}

static void
json_value(struct text *t, const struct conf_value *v)
{
	char out[32];

	switch (v->kind) {
	case CONF_STRING:
	case CONF_FLOAT:
		json_scalar(t, v);
		break;
	case CONF_INT:
		snprintf(out, sizeof(out), "%lld", (long long)v->integer);
		put_z(t, out);
		break;
	case CONF_BOOL:
		put_z(t, v->boolean ? "true" : "false");
		break;
	case CONF_TIME:
		conf_time_print(v->time_s, out);
		put_z(t, "\"");
		put_z(t, out);
		put_z(t, "\"");
		break;
	case CONF_ARRAY:
		put_z(t, "[");
		for (size_t i = 0; i < v->array.n; i++) {
			if (i > 0)
				put_z(t, ",");
			json_value(t, v->array.at[i]);
		}
		put_z(t, "]");
		break;
	case CONF_MAP:
		json_map(t, v);
		break;
	}
}

int
conf_digest(const struct conf *c, char out[CONF_DIGEST_BYTES], struct err *e)
{
	struct text t = { .buf = BUF_INIT(TEXT_MAX) };
	unsigned char hash[EVP_MAX_MD_SIZE];
	unsigned n = 0;
	int rc = 0;

	json_value(&t, conf_root(c));
	put_z(&t, "\n");
	if (t.failed)
		rc = err_set(e, "the digest: out of memory");
	else if (EVP_Digest(t.buf.data, t.buf.len, hash, &n, EVP_sha256(), NULL) != 1 || n != 32)
		rc = err_set(e, "the digest: SHA-256 failed");
	buf_free(&t.buf);
	if (rc != 0)
		return (-1);
	snprintf(out, CONF_DIGEST_BYTES, "sha256:");
	for (unsigned i = 0; i < n; i++)
		snprintf(out + strlen("sha256:") + 2 * i, 3, "%02x", hash[i]);
	return (0);
}
