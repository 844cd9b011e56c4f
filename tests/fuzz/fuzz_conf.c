/*
 * The configuration's parser: whatever parses prints, and what was printed parses to the same.
 * Includes are answered with the input itself, so that cycles are met, or with a small file; a few variables
 * stand in the environment.
 */
#include "config.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/conf/conf.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/conf_print.h"

static int
read_input(void *ctx, const char *path, char **data, size_t *n, struct err *e)
{
	static const struct str small = { "a: 1\nb { c: [ d, 2.5 ] }\n", 25 };
	const struct str *input = path[0] == 'y' ? &small : ctx;

	if (path[0] == 'x')
		return (err_set(e, "open %s: no such file or directory", path));
	if ((*data = malloc(input->n + 1)) == NULL)
		return (err_set(e, "out of memory"));
	memcpy(*data, input->p, input->n);
	*n = input->n;
	return (0);
}

static void
environment(void)
{
	static bool is_set;

	if (is_set)
		return;
	is_set = true;
	setenv("FUZZ_MAP", "{ a: 1, b: [ $FUZZ_TEXT ] }", 1);
	setenv("FUZZ_TEXT", "text", 1);
	setenv("FUZZ_SELF", "$FUZZ_SELF", 1);
	setenv("FUZZ_BROKEN", "[ 1,", 1);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str input = { .p = (const char *)data, .n = size };
	struct conf_reader reader = { .read = read_input, .ctx = &input };
	char first[CONF_DIGEST_BYTES], second[CONF_DIGEST_BYTES], *printed;
	struct buf text = BUF_INIT(INT32_MAX);
	struct conf *c;

	environment();
	c = size == 0 ? NULL : conf_parse_text(input, "f", &reader, NULL);

	/* what variables repeat is bounded, but not small */
	if (c == NULL || conf_root(c)->values > 100000) {
		conf_free(c);
		return (0);
	}
	assert(conf_digest(c, first, NULL) == 0);
	printed = conf_print(c);
	conf_free(c);
	if (printed == NULL)
		return (0);
	/* The empty line keeps the first key from being taken for a byte order mark. */
	assert(buf_addf(&text, "\n%s", printed) == 0);
	c = conf_parse_text(buf_str(&text), "printed", &reader, NULL);
	assert(c != NULL);
	assert(conf_digest(c, second, NULL) == 0);
	assert(strcmp(first, second) == 0);
	conf_free(c);
	buf_free(&text);
	free(printed);
	return (0);
}
