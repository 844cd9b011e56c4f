#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/num.h"
#include "natsd-js/archive/tar.h"

#define SECTOR ((size_t)512)

struct header { /* POSIX ustar */
	char name[100], owner[24], size[12], time[12], sum[8], type, link[100], magic[8];
	char names_and_device[80], prefix[155], unused[12];
};
static_assert(sizeof(struct header) == SECTOR, "a header is one sector");

static uint64_t
octal(const char *digits, size_t n)
{
	uint64_t value = 0;

	for (size_t i = 0; i < n && digits[i] != '\0'; i++)
		if (digits[i] >= '0' && digits[i] <= '7')
			value = value * 8 + (uint64_t)(digits[i] - '0');
		else if (digits[i] != ' ')
			return (UINT64_MAX);
	return (value);
}

static uint64_t
sum_of(const void *p, size_t n)
{
	const uint8_t *bytes = p;
	uint64_t sum = 0;

	for (size_t i = 0; i < n; i++)
		sum += bytes[i];
	return (sum);
}

static int
invalid(struct err *err)
{
	return (err_set(err, "archive/tar: invalid tar header"));
}

static int
header_check(const struct header *h, struct err *err)
{
	uint64_t sum = sum_of(h, SECTOR) - sum_of(h->sum, sizeof(h->sum)) + ' ' * sizeof(h->sum);

	if (sum != octal(h->sum, sizeof(h->sum)))
		return (invalid(err));
	if (octal(h->size, sizeof(h->size)) > BLOCKS_FILE_MAX)
		return (err_set(err, "a file in the archive exceeds %zu bytes", BLOCKS_FILE_MAX));
	return (0);
}

/* Lines of "<length> <key>=<value>\n", of which only the path matters. */
static int
read_extended(struct tar *t, struct str body, struct err *err)
{
	for (uint64_t n; body.n > 0; body = (struct str){ body.p + n, body.n - (size_t)n }) {
		const char *blank = memchr(body.p, ' ', body.n);
		struct str digits = { body.p, blank == NULL ? 0 : (size_t)(blank - body.p) }, line;

		if (num_parse_u64(digits, digits.n + 2, body.n, &n) != 0)
			return (invalid(err));
		line = (struct str){ body.p + digits.n + 1, (size_t)n - digits.n - 2 };
		if (!str_starts(line, STR("path=")))
			continue;
		if (line.n >= sizeof(t->path))
			return (invalid(err));
		snprintf(t->path, sizeof(t->path), "%.*s", (int)line.n - 5, line.p + 5);
	}
	return (0);
}

static int
load_meta(struct tar *t, struct str body, struct err *err)
{
	struct loader *l = t->blocks.loader;
	struct api_failure failure;
	struct stream_config *config = stream_config_read(body, false, &failure);

	if (config == NULL)
		return (err_set(err, "meta.inf is damaged"));
	t->has_meta = str_eq(config->name, l->config->name);
	if (l->created == 0)
		l->created = saved_created(body);
	stream_config_free(config);
	return (t->has_meta ? 0 : err_set(err, "stream names do not match"));
}

static enum result
load_consumer_file(struct tar *t, const char *path, struct str body, struct err *err)
{
	struct str name = { path, strcspn(path, "/") };
	struct saved_consumer *c = t->consumer != NULL ? t->consumer : loader_consumer(t->blocks.loader, name, body.n, err);
	enum result result = c == NULL ? RESULT_ERROR : RESULT_OK;

	if (c != NULL && strcmp(path + name.n, "/meta.inf") == 0)
		result = result_of(saved_consumer_read_meta(c, body, err));
	else if (c != NULL && strcmp(path + name.n, "/o.dat") == 0)
		result = saved_consumer_decode_part(c, &t->decoding, body, err);
	if ((t->consumer = is_unfinished(result) ? c : NULL) == NULL)
		t->decoding = (struct saved_decoding){ .at = 0 };
	if (result == RESULT_ERROR)
		err_wrap(err, "error restoring consumer [\"%.*s\"]", (int)name.n, name.p);
	return (result);
}

static enum result
load_file(struct tar *t, const char *path, struct str body, struct err *err)
{
	struct loader *l = t->blocks.loader;
	uint32_t number;

	if (strcmp(path, "meta.inf") == 0)
		return (result_of(load_meta(t, body, err)));
	if (strcmp(path, "errors.txt") == 0)
		return (result_of(err_set(err, "the backup is incomplete: %.*s", (int)body.n, body.p)));
	if (strncmp(path, "obs/", 4) == 0)
		return (load_consumer_file(t, path + 4, body, err));
	if (strncmp(path, "msgs/", 5) != 0)
		return (RESULT_OK);
	/* nats-server does without an index that is damaged, too. */
	if (strcmp(path + 5, "index.db") == 0)
		(void)blocks_read_index(&t->blocks, blocks_index_body(l->config->name, body), NULL);
	if ((number = blocks_number(str_of(path + 5), STR(".idx"))) != 0)
		(void)blocks_read_idx(&t->blocks, number, body, NULL);
	number = blocks_number(str_of(path + 5), STR(".blk"));
	return (number == 0 ? RESULT_OK : result_of(blocks_open(&t->blocks, number, body, err)));
}

static enum result
load_member(struct tar *t, const struct header *h, struct str body, struct err *err)
{
	enum result result;

	if (h->type == 'x')
		return (result_of(read_extended(t, body, err)));
	if (t->path[0] == '\0')
		snprintf(t->path, sizeof(t->path), "%.155s%s%.100s", h->prefix,
		    h->prefix[0] == '\0' ? "" : "/", h->name);
	if ((h->type != '0' && h->type != '\0') || t->path[0] == '/' ||
	    strstr(t->path, "..") != NULL)
		return (result_of(err_set(err, "unexpected content")));
	result = load_file(t, t->path, body, err);
	if (!is_unfinished(result))
		t->path[0] = '\0';
	return (result);
}

static enum result
finish(struct tar *t, struct err *err)
{
	if (t->has_meta)
		return (blocks_finish(&t->blocks, err));
	err_set(err, "the archive has no meta.inf");
	return (RESULT_ERROR);
}

enum result
tar_step(struct tar *t, struct str *in, struct err *err)
{
	enum result step = blocks_step(&t->blocks, err);
	struct header h;
	struct str body;
	size_t length;
	enum result result;

	if (step != RESULT_OK)
		return (step);
	if (in->n < SECTOR)
		return (WAIT_PEER);
	memcpy(&h, in->p, SECTOR);
	if (sum_of(&h, SECTOR) == 0)
		return (finish(t, err));
	if (header_check(&h, err) != 0)
		return (RESULT_ERROR);
	body = (struct str){ in->p + SECTOR, (size_t)octal(h.size, sizeof(h.size)) };
	length = SECTOR + (body.n + SECTOR - 1) / SECTOR * SECTOR;
	if (in->n < length)
		return (WAIT_PEER);
	if ((result = load_member(t, &h, body, err)) == RESULT_OK)
		*in = (struct str){ in->p + length, in->n - length };
	return (result == RESULT_OK ? RESULT_AGAIN : result);
}
