/*
 * Imports one stream, with its configuration, messages and consumers, from its nats-server
 * directory into natsd's store.  One file is in memory at a time.  import_files.c lists the files
 * that the directory may have.
 */
#include "config.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "natsd-js/api/api_level.h"
#include "natsd-js/archive/blocks.h"
#include "natsd-js/archive/decrypt.h"
#include "natsd-js/tool/import_store.h"

#define READ_BYTES ((size_t)64 << 10)
#define OWNER_MAX (3 * NAME_MAX + 16)

struct source {
	struct import *im;
	struct buf file; /* contents of the file read last */
	struct decrypt_key key;
	struct stream_config *config;
	bool replicated; /* nats-server kept the stream with several replicas */
	struct loader loader;
	struct blocks blocks;
	struct mono reported;
};

static void
left_out(struct source *s, const struct err *err)
{
	import_leave_out(s->im, err->text);
}

/* ---- files ---- */

static int
read_file(struct source *s, const char *folder, const char *name, struct err *err)
{
	char path[PATH_MAX];
	int fd = open(import_path(path, folder, name), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	ssize_t n = fd < 0 ? -1 : 1;
	uint8_t *to;

	for (s->file.len = 0; n > 0; s->file.len += n > 0 ? (size_t)n : 0) {
		to = buf_room(&s->file, READ_BYTES);
		errno = EFBIG;
		n = to == NULL ? -1 : read(fd, to, READ_BYTES);
	}
	if (n < 0)
		err_sys(err, "read %s", name);
	if (fd >= 0)
		close(fd);
	return (n < 0 ? -1 : 0);
}

/* Decrypts a key file, if there is one.  nats-server binds it to account + stream + `suffix`, where
 * the suffix names a consumer or block. */
static int
read_key(struct source *s, const char *folder, const char *name, const char *suffix,
    struct decrypt_key *key, struct err *err)
{
	const struct tool_keys *keys = s->im->keys;
	char owner[OWNER_MAX];

	key->cipher = CIPHER_NONE;
	if (read_file(s, folder, name, err) != 0)
		return (err->sys == ENOENT ? 0 : -1);
	snprintf(owner, sizeof(owner), "%s%s%s", s->im->account, s->im->name, suffix);
	for (unsigned i = 0; i < keys->coding.count; i++)
		if (decrypt_key(key, keys->text[i], str_of(owner), buf_str(&s->file)) == 0)
			return (0);
	return (err_set(err, "it is encrypted, and no key given with -k opens %s", name));
}

/* Returns the name of the file that matches meta.sum: meta.inf or, after an interrupted update,
 * meta.inf.new.  NULL on an error. */
static const char *
find_meta(struct source *s, const char *folder, const char *consumer, struct err *err)
{
	static const char *const names[] = { "meta.inf.new", "meta.inf" };
	char owner[OWNER_MAX], sum[17];
	struct highway_key key;
	struct str text;

	snprintf(owner, sizeof(owner), "%s%s%s", s->im->name, *consumer == '\0' ? "" : "/", consumer);
	key = highway_key(str_of(owner));
	for (unsigned i = 0; i < 2; i++) {
		if (read_file(s, folder, names[i], err) != 0)
			continue;
		text = buf_str(&s->file);
		snprintf(sum, sizeof(sum), "%016" PRIx64,
		    (uint64_t)__builtin_bswap64(highway_hash(&key, &text, 1)));
		if (read_file(s, folder, "meta.sum", err) != 0)
			return (NULL);
		if (str_eq(buf_str(&s->file), str_of(sum)))
			return (names[i]);
		err_set(err, "meta.inf does not match its checksum");
	}
	return (NULL);
}

static int
read_sealed(struct source *s, const char *folder, const char *name, const struct decrypt_key *key,
    struct err *err)
{
	if (read_file(s, folder, name, err) != 0)
		return (-1);
	if (s->file.len > 0 && decrypt_sealed(key, &s->file) != 0)
		return (err_set(err, "%s cannot be decrypted", name));
	return (0);
}

/*
 * Reads a consumer's key, and its JSON metadata into s->file; the stream's if `consumer` is empty.
 */
static int
read_meta(struct source *s, const char *folder, const char *consumer, struct decrypt_key *key,
    struct err *err)
{
	const char *name = find_meta(s, folder, consumer, err), *key_name = "meta.key.new";
	char suffix[NAME_MAX + 2], path[PATH_MAX];

	if (name == NULL)
		return (-1);
	if (strcmp(name, "meta.inf") == 0 || access(import_path(path, folder, key_name), F_OK) != 0)
		key_name = "meta.key";
	snprintf(suffix, sizeof(suffix), "%s%s", *consumer == '\0' ? "" : ".", consumer);
	if (read_key(s, folder, key_name, suffix, key, err) != 0)
		return (-1);
	return (read_sealed(s, folder, name, key, err));
}

/* ---- messages ---- */

/* Reads nats-server's index.db, which lists deleted messages.  A missing or damaged one is no
 * error, since nats-server leaves a torn one behind when it is killed. */
static int
load_index(struct source *s, const char *folder, struct err *err)
{
	bool readable;

	if (read_file(s, folder, "index.db", err) != 0)
		return (err->sys == ENOENT ? 0 : -1);
	s->file.len = blocks_index_body(s->config->name, buf_str(&s->file)).n;
	readable = decrypt_sealed(&s->key, &s->file) == 0;
	if (readable && blocks_index_is_newer(buf_str(&s->file)))
		return (err_set(err, "index.db was written by a nats-server after 2.15"));
	if (!readable || blocks_read_index(&s->blocks, buf_str(&s->file), NULL) != 0)
		import_report(s->im, "index.db is damaged; going by the blocks alone");
	return (0);
}

static int
load_idx(struct source *s, const char *folder, uint32_t number, const struct decrypt_key *key,
    struct err *err)
{
	char name[32];

	snprintf(name, sizeof(name), "%" PRIu32 ".idx", number);
	if (read_file(s, folder, name, err) != 0)
		return (err->sys == ENOENT ? 0 : -1);
	if (decrypt_idx(key, &s->file) != 0 ||
	    blocks_read_idx(&s->blocks, number, buf_str(&s->file), NULL) != 0) {
		err_set(err, "%s is damaged, so messages that were deleted may be back", name);
		left_out(s, err);
	}
	return (0);
}

static int
make_room(struct source *s, struct err *err)
{
	enum result result = restore_ready(s->loader.restore, err);

	while (is_unfinished(result) && (result = store_checkpoint(s->im->store, err)) == RESULT_OK)
		result = restore_ready(s->loader.restore, err);
	return (result == RESULT_OK ? 0 : -1);
}

static void
report_size(struct source *s, const struct stream *stream, const char *end)
{
	import_report(s->im, "%" PRIu64 " messages, %" PRIu64 " bytes%s", stream_messages(stream),
	    stream_bytes(stream), end);
	s->reported = mono_now();
}

static int
visit_block(void *arg, const char *folder, const char *name, struct err *err)
{
	uint32_t number = blocks_number(str_of(name), STR(".blk"));
	char key_name[32], suffix[16];
	enum result step = RESULT_ERROR;
	struct decrypt_key key;
	struct source *s = arg;

	if (number == 0)
		return (0);
	if (mono_diff_ns(mono_now(), s->reported) > NS_PER_S)
		report_size(s, restore_stream(s->loader.restore), " so far");
	snprintf(key_name, sizeof(key_name), "%" PRIu32 ".key", number);
	snprintf(suffix, sizeof(suffix), ":%" PRIu32, number);
	if (make_room(s, err) != 0 || read_key(s, folder, key_name, suffix, &key, err) != 0 ||
	    load_idx(s, folder, number, &key, err) != 0 || read_file(s, folder, name, err) != 0)
		return (-1);
	if (decrypt_block(&key, &s->file) != 0)
		return (err_set(err, "%s cannot be decrypted", name));
	if (blocks_open(&s->blocks, number, buf_str(&s->file), err) == 0)
		while ((step = blocks_step(&s->blocks, err)) == RESULT_AGAIN)
			;
	if (s->blocks.damaged)
		left_out(s, err);
	return (step == RESULT_OK || s->blocks.damaged ? 0 : -1);
}

static int
track_block(void *arg, const char *folder, const char *name, struct err *err)
{
	(void)folder;
	(void)err;
	*(bool *)arg |= blocks_number(str_of(name), STR(".blk")) != 0;
	return (0);
}

/* Reads one of the stream's state files, and passes its contents to `take`.  A missing or empty
 * file is ignored, as in nats-server, where a kill can leave it empty. */
static int
load_progress(struct source *s, const char *folder, const char *name,
    int (*take)(struct saved_progress *, struct str file, struct err *), struct err *err)
{
	if (read_file(s, folder, name, err) != 0)
		return (err->sys == ENOENT ? 0 : -1);
	if (s->file.len > 0 && take(s->loader.progress, buf_str(&s->file), err) != 0)
		return (err_wrap(err, "%s", name));
	return (0);
}

static int
load_messages(struct source *s, const char *folder, struct err *err)
{
	char path[PATH_MAX];
	bool purged = false;

	/* nats-server purges by replacing msgs with __new_msgs__.  If that was interrupted, the new
	 * directory is used once it has a block file. */
	if (import_each(import_path(path, folder, "__new_msgs__"), track_block, &purged, err) != 0)
		return (-1);
	if (!purged)
		import_path(path, folder, "msgs");
	if (load_progress(s, folder, "sources.db", saved_progress_read_sources, err) != 0 ||
	    load_progress(s, path, "sched.db", saved_progress_read_schedules, err) != 0 ||
	    load_index(s, path, err) != 0)
		return (-1);
	return (import_each(path, visit_block, s, err));
}

/* ---- consumers and batches ---- */

/* Moves the ack floor to just below the first delivery that awaits its acknowledgement. */
static void
raise_floor(struct saved_state *state)
{
	const struct saved_delivery *d = state->list, *end = d + state->count;

	while (d < end && !d->pending)
		d++;
	if (d == end)
		state->ack_floor = state->delivered;
	else if (d->consumer_seq > state->ack_floor.consumer_seq && d->stream_seq > 0)
		state->ack_floor = (struct saved_position){ d->consumer_seq - 1, d->stream_seq - 1 };
}

/* Drops a consumer's deliveries of messages that the stream no longer has.  nats-server's state
 * file may list such deliveries, and they would count against max_ack_pending. */
static void
drop_removed_deliveries(struct saved_state *state, struct stream *stream)
{
	struct store_message m;
	bool dropped = false;
	struct err ignored;
	size_t kept = 0;

	for (size_t i = 0; i < state->count; i++) {
		if (stream_load(stream, state->list[i].stream_seq, &m, &ignored) == RESULT_NONE)
			dropped |= state->list[i].pending;
		else
			state->list[kept++] = state->list[i];
	}
	state->count = kept;
	if (dropped)
		raise_floor(state);
}

static int
load_consumer(struct source *s, const char *folder, const char *name, struct saved_consumer *c,
    struct err *err)
{
	struct decrypt_key key;

	if (read_meta(s, folder, name, &key, err) != 0 ||
	    saved_consumer_read_meta(c, buf_str(&s->file), err) != 0)
		return (-1);
	if (read_sealed(s, folder, "o.dat", &key, err) != 0) {
		if (err->sys != ENOENT)
			return (-1);
	} else if (saved_consumer_read_state(c, buf_str(&s->file), err) != 0) {
		return (-1);
	}
	drop_removed_deliveries(&c->state, restore_stream(s->loader.restore));
	if (c->config->num_replicas > 1)
		c->config->num_replicas = 0;
	return (loader_store_consumer(&s->loader, c, err));
}

static int
visit_consumer(void *arg, const char *folder, const char *name, struct err *err)
{
	struct saved_consumer *c = saved_consumer_new(str_of(name));
	char path[PATH_MAX];

	if (c == NULL)
		return (err_set(err, "out of memory"));
	if (load_consumer(arg, import_path(path, folder, name), name, c, err) != 0) {
		err_wrap(err, "consumer %s", name);
		left_out(arg, err);
	}
	saved_consumer_free(c);
	return (0);
}

/* Called for each consumer of a replicated stream that is not imported because it will be fetched
 * from other servers.  Reports a durable consumer with one replica as left out, since no other
 * server has its state. */
static int
visit_replicated_consumer(void *arg, const char *folder, const char *name, struct err *err)
{
	struct saved_consumer *c = saved_consumer_new(str_of(name));
	struct source *s = arg;
	struct decrypt_key key;
	char path[PATH_MAX];

	if (c == NULL)
		return (err_set(err, "out of memory"));
	if (read_meta(s, import_path(path, folder, name), name, &key, err) == 0 &&
	    saved_consumer_read_meta(c, buf_str(&s->file), err) == 0 &&
	    c->config->num_replicas == 1 && c->config->durable_name.n > 0) {
		err_set(err, "the position of consumer %s, which has one replica", name);
		left_out(s, err);
	}
	saved_consumer_free(c);
	return (0);
}

static int
visit_batch(void *arg, const char *folder, const char *name, struct err *err)
{
	(void)folder;
	err_set(err, "the unfinished atomic batch %s", name);
	left_out(arg, err);
	return (0);
}

/* ---- the stream ---- */

static int
load_config(struct source *s, const char *folder, struct err *err)
{
	const struct stream_around around = { .standalone = true, .existing = true };
	struct api_failure why;

	if (read_meta(s, folder, "", &s->key, err) != 0 ||
	    api_level_check(buf_str(&s->file), err) != 0)
		return (-1);
	s->config = stream_config_read(buf_str(&s->file), false, &why);
	if (s->config == NULL)
		return (err_set(err, "meta.inf: %s", why.text));
	s->replicated = s->config->num_replicas > 1;
	s->config->num_replicas = 1;
	/* Old nats-servers stored these settings for a mirror; later ones drop them at startup. */
	if (s->config->mirror != NULL) {
		s->config->duplicate_window = 0;
		s->config->subjects.n = 0;
	}
	if (stream_config_check(s->config, &around, &why) != 0)
		return (err_set(err, "meta.inf: %s", why.text));
	if (!str_eq(s->config->name, str_of(s->im->name)))
		return (err_set(err, "meta.inf names another stream"));
	return (0);
}

static int
load(struct source *s, const char *folder, struct err *err)
{
	struct store *store = s->im->store;
	enum result result;
	struct stream *stream;
	char path[PATH_MAX];

	if (s->replicated)
		import_report(s->im, "num_replicas is set to 1");
	if (import_check_stream(folder, err) != 0 ||
	    loader_begin(&s->loader, store, str_of(s->im->account), s->config, err) != 0)
		return (-1);
	s->loader.keep_expired = true;
	s->loader.progress = saved_progress_new(s->config);
	s->loader.created = saved_created(buf_str(&s->file));
	if (load_messages(s, folder, err) != 0 ||
	    import_each(import_path(path, folder, "obs"), visit_consumer, s, err) != 0 ||
	    import_each(import_path(path, folder, "batches"), visit_batch, s, err) != 0 ||
	    loader_complete(&s->loader, err) != 0)
		return (-1);
	while (is_unfinished(result = restore_end(&s->loader.restore, &stream, err)))
		if (store_checkpoint(store, err) != RESULT_OK)
			return (-1);
	if (result != RESULT_OK || store_wait(store, err) != RESULT_OK)
		return (-1);
	report_size(s, stream, "");
	return (0);
}

static int
leave_to_peers(struct source *s, const char *folder, struct err *err)
{
	char path[PATH_MAX];

	import_report(s->im, "replicated, and left to the other servers of the cluster");
	s->im->left_to_peers++;
	return (import_each(import_path(path, folder, "obs"), visit_replicated_consumer, s, err));
}

int
import_stream(struct import *im, const char *folder, struct err *err)
{
	struct source s = { .im = im, .file = BUF_INIT(BLOCKS_FILE_MAX), .reported = mono_now() };
	int result;

	s.blocks.loader = &s.loader;
	if ((result = load_config(&s, folder, err)) == 0)
		result = (s.replicated && im->has_peers ? leave_to_peers : load)(&s, folder, err);
	blocks_free(&s.blocks);
	loader_free(&s.loader);
	stream_config_free(s.config);
	buf_free(&s.file);
	return (result);
}
