/* Credentials files of leaf remotes: a user JWT and a seed, each between two lines of dashes. */
#include "config.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>

#include "common/crypto/nkey.h"
#include "common/ring/shm.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/leaf.h"

/* *at is behind a '$'.  Takes NAME or {NAME}, and returns its value. */
static struct str
take_variable(const char **at)
{
	bool braces = **at == '{';
	struct str name = { *at + braces, 0 };
	char terminated[NAME_MAX];

	while (isalnum((unsigned char)name.p[name.n]) || name.p[name.n] == '_')
		name.n++;
	*at = name.p + name.n + (braces && name.p[name.n] == '}');
	str_terminate(terminated, sizeof(terminated), name);
	return (name.n == 0 ? STR("$") : str_of(getenv(terminated)));
}

static int
expand_path(struct buf *out, const char *path)
{
	int rc = 0;

	if (*path == '~') {
		rc |= buf_add_str(out, str_of(getenv("HOME")));
		path++;
	}
	while (*path != '\0') {
		const char *c = path++;

		rc |= buf_add_str(out, *c == '$' ? take_variable(&path) : (struct str){ c, 1 });
	}
	return (rc | buf_add(out, "", 1));
}

static bool
is_rule(struct str line)
{
	return (str_starts(line, STR("---")) && str_ends(line, STR("---")));
}

/* Empty at the end of the text. */
static struct str
next_block(struct str *text)
{
	struct str above = STR_NONE, inside = STR_NONE;

	while (text->n > 0) {
		struct str line = str_trim(str_cut(text, '\n'));

		if (is_rule(above) && inside.n != 0 && !is_rule(inside) && is_rule(line))
			return (inside);
		above = inside;
		inside = line;
	}
	return (STR_NONE);
}

static void
take_blocks(struct leaf_options *o, struct leaf_remote *r, struct str text)
{
	struct str jwt = next_block(&text), seed = next_block(&text);
	uint8_t raw[NKEY_KEY_BYTES];
	char quoted[QUOTE_TEXT_MAX];
	enum nkey_kind kind;

	if (seed.n == 0 || nkey_decode_seed(seed, &kind, raw) != 0) {
		log_error("LeafNode Remote Credentials file %s %s", quote(r->credentials, quoted),
		    seed.n == 0 ? "malformed" : "has malformed seed");
		return;
	}
	explicit_bzero(raw, sizeof(raw));
	r->jwt = leaf_options_text(o, jwt);
	r->seed = leaf_options_text(o, seed);
}

static void
read_file(struct leaf_options *o, struct leaf_remote *r)
{
	const struct conf_reader *files = &conf_reader_files;
	struct err e = { .text = "the path is too long" };
	struct buf path = BUF_INIT(PATH_MAX);
	char *data, quoted[QUOTE_TEXT_MAX];
	size_t n;

	if (expand_path(&path, r->credentials.p) != 0 ||
	    files->read(files->ctx, (const char *)path.data, &data, &n, &e) != 0) {
		log_error("Error reading LeafNode Remote Credentials file %s: %s",
		    quote(r->credentials, quoted), e.text);
	} else {
		take_blocks(o, r, (struct str){ data, n });
		explicit_bzero(data, n);
		free(data);
	}
	buf_free(&path);
}

void
leaf_read_credentials(struct options *o)
{
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (o->leaf.remotes[i].credentials.n != 0)
			read_file(&o->leaf, &o->leaf.remotes[i]);
}

bool
leaf_has_credentials(const struct options *o, struct str file)
{
	for (uint32_t i = 0; i < o->leaf.nremotes; i++)
		if (str_eq(o->leaf.remotes[i].credentials, file))
			return (true);
	return (false);
}

int
leaf_share_credentials(const char *file, struct err *e)
{
	struct leaf_options scratch = { .given = false };
	struct leaf_remote fresh = { .credentials = str_of(file) };
	struct buf text = BUF_INIT(INT32_MAX);
	int fd;

	if (fresh.credentials.n != 0)
		read_file(&scratch, &fresh);
	if (buf_room(&text, fresh.jwt.n + fresh.seed.n + 2) == NULL ||
	    buf_add_str(&text, fresh.jwt) != 0 || buf_add(&text, "\n", 1) != 0 ||
	    buf_add_str(&text, fresh.seed) != 0)
		fd = err_set(e, "out of memory");
	else
		fd = shm_make_sealed_copy("natsd-credentials", text.data, text.len, e);
	if (text.data != NULL)
		explicit_bzero(text.data, text.len);
	buf_free(&text);
	leaf_options_free(&scratch);
	return (fd);
}
