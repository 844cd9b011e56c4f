#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/num.h"
#include "common/conf/conf_scalar.h"
#include "tests/support/conf_print.h"

#define TEXT_MAX (1u << 30)
/* Room for any double without an exponent: 309 digits before the point, 17 + 323 behind it. */
#define FLOAT_TEXT_MAX 768

struct text {
	struct buf buf;
	bool failed; /* sticky */
};

static void
put(struct text *t, const char *p, size_t n)
{
	if (buf_add(&t->buf, p, n) != 0)
		t->failed = true;
}

static void
put_z(struct text *t, const char *z)
{
	put(t, z, strlen(z));
}

/* Of "e+09" at e; cuts it off. */
static int
read_exponent(char *e)
{
	int64_t v = 0;

	(void)num_parse_i64(str_of(e[1] == '+' ? e + 2 : e + 1), -400, 400, &v);
	*e = '\0';
	return ((int)v);
}

/* The fewest digits that read back as v, without an exponent: 1500000000, 0.000025, -0. */
static void
float_fixed(double v, char out[FLOAT_TEXT_MAX])
{
	char digits[32], *at = out;
	int precision = -1, exponent, n = 0;

	do
		snprintf(digits, sizeof(digits), "%.*e", ++precision, v);
	while (strtod(digits, NULL) < v || strtod(digits, NULL) > v);
	exponent = read_exponent(strchr(digits, 'e'));
	if (digits[0] == '-')
		*at++ = '-';
	for (const char *d = digits; *d != '\0'; d++)
		if (*d >= '0' && *d <= '9')
			digits[n++] = *d;
	if (exponent < 0) {
		*at++ = '0';
		*at++ = '.';
		for (int i = exponent + 1; i < 0; i++)
			*at++ = '0';
	}
	for (int i = 0; i < n; i++) {
		*at++ = digits[i];
		if (i == exponent && i + 1 < n)
			*at++ = '.';
	}
	for (int i = n; i <= exponent; i++)
		*at++ = '0';
	*at = '\0';
}

static void print_value(struct text *, const struct conf_value *, unsigned depth);

static void
print_string(struct text *t, struct str s)
{
	char escape[sizeof("\\x00")];

	put_z(t, "\"");
	for (size_t i = 0; i < s.n; i++) {
		unsigned char c = (unsigned char)s.p[i];

		if (c == '"' || c == '\\') {
			put(t, "\\", 1);
			put(t, &s.p[i], 1);
		} else if (c < 0x20 || c == 0x7f) {
			snprintf(escape, sizeof(escape), "\\x%02x", c);
			put_z(t, escape);
		} else {
			put(t, &s.p[i], 1);
		}
	}
	put_z(t, "\"");
}

/*
 * Keys have no escapes: the quote is the one that the key does not hold.  A key that holds both was
 * written bare, which it can be again where its first letter means nothing else.
 */
static void
print_key(struct text *t, struct str key, unsigned depth)
{
	const char *quote = "\"";

	if (key.n > 0 && memchr(key.p, '"', key.n) != NULL) {
		quote = "'";
		if (memchr(key.p, '\'', key.n) != NULL) {
			quote = "";
			if (strchr(depth == 0 ? "\"'#/{" : "\"'#/}]", key.p[0]) != NULL)
				t->failed = true;
		}
	}
	put_z(t, quote);
	put(t, key.p, key.n);
	put_z(t, quote);
}

static void
print_float(struct text *t, double v)
{
	char out[FLOAT_TEXT_MAX];

	float_fixed(v, out);
	put_z(t, out);
	if (strchr(out, '.') == NULL)
		put_z(t, ".0");
}

static void
print_indent(struct text *t, unsigned depth)
{
	for (unsigned i = 0; i < depth; i++)
		put_z(t, "\t");
}

static void
print_items(struct text *t, const struct conf_value *v, unsigned depth)
{
	for (size_t i = 0; i < v->map.n; i++) {
		print_indent(t, depth);
		print_key(t, v->map.at[i].key, depth);
		put_z(t, ": ");
		print_value(t, v->map.at[i].value, depth);
		put_z(t, "\n");
	}
}

static void
print_value(struct text *t, const struct conf_value *v, unsigned depth)
{
	char out[32];

	switch (v->kind) {
	case CONF_STRING:
		print_string(t, v->string);
		break;
	case CONF_INT:
		snprintf(out, sizeof(out), "%lld", (long long)v->integer);
		put_z(t, out);
		break;
	case CONF_FLOAT:
		print_float(t, v->real);
		break;
	case CONF_BOOL:
		put_z(t, v->boolean ? "true" : "false");
		break;
	case CONF_TIME:
		conf_time_print(v->time_s, out);
		put_z(t, out);
		break;
	case CONF_ARRAY:
		put_z(t, "[\n");
		for (size_t i = 0; i < v->array.n; i++) {
			print_indent(t, depth + 1);
			print_value(t, v->array.at[i], depth + 1);
			put_z(t, "\n");
		}
		print_indent(t, depth);
		put_z(t, "]");
		break;
	case CONF_MAP:
		put_z(t, "{\n");
		print_items(t, v, depth + 1);
		print_indent(t, depth);
		put_z(t, "}");
		break;
	}
}

char *
conf_print(const struct conf *c)
{
	struct text t = { .buf = BUF_INIT(TEXT_MAX) };

	print_items(&t, conf_root(c), 0);
	put(&t, "", 1);
	if (t.failed) {
		buf_free(&t.buf);
		return (NULL);
	}
	return ((char *)t.buf.data);
}
