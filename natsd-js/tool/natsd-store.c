/*
 * natsd-store - inspects a store that no server has open, or imports that of a nats-server.
 *
 *	natsd-store ls <dir>			account, stream, uid, subjects
 *	natsd-store stat <dir>			the state of each stream
 *	natsd-store verify <dir>		reads everything; exit 2: something is damaged
 *	natsd-store dump <dir> <account> <stream>	every message, a line of head and then its bytes
 *	natsd-store import <dir> [--into <dir>] [--cipher aes|chacha] [--replicated]
 *	natsd-store origin <dir>		exit 1: the source of its import has changed
 *	natsd-store remove-source <dir> [--into <dir>]	removes nats-server's files after a switch
 *
 * -k file: a key that its files may be sealed with; once for each key there is.
 *
 * Exit: 0, 1 wrong use or not to be opened, 2 damage.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/version.h"
#include "common/crypto/library.h"
#include "common/disk/store_home.h"
#include "natsd-js/tool/import_store.h"

struct tool {
	struct store *store;
	unsigned damaged;
};

/* Names come from clients: what is not printable is shown as \xNN. */
static void
print_text(struct str s)
{
	for (size_t i = 0; i < s.n; i++) {
		unsigned char c = (unsigned char)s.p[i];

		if (c > ' ' && c < 0x7f && c != '\\')
			putchar(c);
		else
			printf("\\x%02x", c);
	}
}

static void
print_name(const struct stream *s)
{
	print_text(stream_account(s));
	putchar('\t');
	print_text(stream_name(s));
}

static void
report(void *arg, bool damage, const char *text)
{
	struct tool *tool = arg;

	tool->damaged += damage;
	fprintf(stderr, "%s: %s\n", damage ? "damage" : "note", text);
}

static bool
ls_one(void *arg, struct stream *s)
{
	struct str subjects = STR_NONE;

	(void)arg;
	print_name(s);
	printf("\t%016" PRIx64 "\t", stream_uid(s));
	(void)stream_get(s, STORE_SUBJECTS, &subjects);
	print_text(subjects);
	putchar('\n');
	return (true);
}

static void
subject_seen(void *arg, struct str subject, const struct filter_state *st)
{
	(void)arg;
	(void)subject;
	(void)st;
}

static bool
stat_one(void *arg, struct stream *s)
{
	struct stream_filter *all = stream_filter_new(s, FILTERS_ALL);
	struct tool *tool = arg;
	struct stream_state st;
	struct err err;

	/* How many subjects there are is known when all blocks were read. */
	if (all != NULL && stream_subjects(all, subject_seen, NULL, &err) != RESULT_OK &&
	    stream_fenced(s) == NULL)
		report(tool, true, err.text);
	stream_filter_free(all);
	stream_state(s, &st);
	print_name(s);
	printf("\tmessages %" PRIu64 "\tbytes %" PRIu64 "\tfirst %" PRIu64 "\tlast %" PRIu64
	    "\tdeleted %" PRIu64 "\tlost %" PRIu64 "\tsubjects %" PRIu64 "\tblocks %" PRIu64 "\t%s\n",
	    st.messages, st.bytes, st.first_seq, st.last_seq, st.deleted, st.lost, st.subjects,
	    st.blocks, stream_fenced(s) == NULL ? "ok" : stream_fenced(s));
	return (true);
}

/* Calls fn for each message; what cannot be read is told and counted. */
static uint64_t
each_message(struct tool *tool, struct stream *s, void (*fn)(const struct store_message *))
{
	struct stream_filter *all = stream_filter_new(s, FILTERS_ALL);
	struct store_message m = { .seq = 0 };
	enum result result;
	uint64_t seq = 1, read = 0;
	struct err err;

	while (all != NULL && (result = stream_next(all, seq, &m, &err)) != RESULT_NONE) {
		if (result == RESULT_OK) {
			read++;
			if (fn != NULL)
				fn(&m);
		} else {
			report(tool, true, err.text);
			if (m.seq < seq) /* not even which one is next */
				break;
		}
		seq = m.seq + 1;
	}
	stream_filter_free(all);
	return (read);
}

static bool
verify_one(void *arg, struct stream *s)
{
	struct tool *tool = arg;
	unsigned before = tool->damaged;
	struct stream_state st;
	uint64_t read = each_message(tool, s, NULL);

	stream_state(s, &st);
	print_name(s);
	printf("\t%" PRIu64 " of %" PRIu64 " messages verify, %" PRIu64 " are lost\t%s\n", read,
	    st.messages, st.lost, stream_fenced(s) != NULL ? stream_fenced(s) :
	    tool->damaged == before && st.lost == 0 ? "ok" : "DAMAGED");
	tool->damaged += st.lost > 0 || stream_fenced(s) != NULL;
	return (true);
}

static void
dump_message(const struct store_message *m)
{
	printf("%" PRIu64 "\t%" PRId64 "\t", m->seq, m->time);
	print_text(m->subject);
	printf("\t%zu\t%zu\n", m->headers.n, m->payload.n);
	fwrite(m->headers.p, 1, m->headers.n, stdout);
	fwrite(m->payload.p, 1, m->payload.n, stdout);
	putchar('\n');
}

/* A name as print_text shows it; it becomes shorter in its place. */
static struct str
text_read(char *shown)
{
	char *to = shown;
	unsigned byte;

	for (const char *p = shown; *p != '\0'; to++) {
		if (sscanf(p, "\\x%2x", &byte) == 1) {
			*to = (char)byte;
			p += 4;
		} else {
			*to = *p++;
		}
	}
	return ((struct str){ .p = shown, .n = (size_t)(to - shown) });
}

static int
dump(struct tool *tool, char *account, char *name)
{
	struct stream *s = stream_find(tool->store, str_of(account), str_of(name));

	if (s == NULL)
		s = stream_find(tool->store, text_read(account), text_read(name));
	if (s == NULL) {
		fprintf(stderr, "natsd-store: no stream %s in account %s\n", name, account);
		return (EXIT_FAILURE);
	}
	each_message(tool, s, dump_message);
	return (EXIT_SUCCESS);
}

static void
print_usage(FILE *to)
{
	fprintf(to, "usage: natsd-store [-k key_file]... ls|stat|verify <store_dir>\n"
	    "       natsd-store origin <store_dir>\n"
	    "       natsd-store [-k key_file]... dump <store_dir> <account> <stream>\n"
	    "       natsd-store [-k key_file]... import <store_dir> [--into <store_dir>]\n"
	    "                   [--cipher aes|chacha] [--replicated]\n"
	    "       natsd-store remove-source <store_dir> [--into <store_dir>]\n"
	    "       natsd-store -v\n");
}

static int
usage(void)
{
	print_usage(stderr);
	return (EXIT_FAILURE);
}

static int
help(void)
{
	print_usage(stdout);
	return (EXIT_SUCCESS);
}

static int
version(void)
{
	printf("natsd: v%s\n", PACKAGE_VERSION);
	if (version_commit[0] != '\0')
		printf("commit: %s\n", version_commit);
	return (EXIT_SUCCESS);
}

static int
run(struct tool *tool, const char *command, char *rest[])
{
	if (strcmp(command, "ls") == 0)
		stream_each(tool->store, ls_one, tool);
	else if (strcmp(command, "stat") == 0)
		stream_each(tool->store, stat_one, tool);
	else if (strcmp(command, "verify") == 0)
		stream_each(tool->store, verify_one, tool);
	else
		return (dump(tool, rest[0], rest[1]));
	return (EXIT_SUCCESS);
}

static bool
is_use(int argc, char *const argv[])
{
	if (argc == 3)
		return (strcmp(argv[1], "ls") == 0 || strcmp(argv[1], "stat") == 0 ||
		    strcmp(argv[1], "verify") == 0);
	return (argc == 5 && strcmp(argv[1], "dump") == 0);
}

/* The bytes of the file, but for a line end behind them. */
static int
key_load(struct tool_keys *keys, const char *path)
{
	char *bytes = keys->bytes[keys->coding.count];
	int fd = open(path, O_RDONLY | O_CLOEXEC), result = -1;
	ssize_t n = fd < 0 ? -1 : read(fd, bytes, KEY_FILE_MAX + 1);
	struct err err;

	if (n < 0)
		err_sys(&err, "%s", path);
	else if (n > (ssize_t)KEY_FILE_MAX)
		err_set(&err, "%s: more than %u bytes are no key", path, KEY_FILE_MAX);
	else if (coding_key_of_file((struct str){ bytes, (size_t)n }, &keys->text[keys->coding.count], &err) != 0)
		err_wrap(&err, "key file %s", path);
	else
		result = coding_keys_add(&keys->coding, keys->text[keys->coding.count], &err);
	if (fd >= 0)
		close(fd);
	if (result != 0)
		fprintf(stderr, "natsd-store: %s\n", err.text);
	return (result);
}

static int
inspect(char *argv[], const struct coding_keys *keys)
{
	struct store_options options = store_options_default();
	struct tool tool = { .store = NULL };
	struct store_home home;
	struct disk *disk;
	struct err err;
	char path[PATH_MAX];
	int fd, status;

	if (store_home_find(&home, argv[2], &err) != 0) {
		fprintf(stderr, "natsd-store: %s\n", err.text);
		return (EXIT_FAILURE);
	}
	fd = open(import_path(path, home.path, "natsd"), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	disk = fd < 0 ? NULL : disk_posix(fd);
	if (disk == NULL) {
		fprintf(stderr, "natsd-store: %s: %s\n", path, strerror(errno));
		return (EXIT_FAILURE);
	}
	options.read_only = true;
	options.thread = false;
	options.report = report;
	options.arg = &tool;
	options.keys = keys;
	options.in_place = true;
	tool.store = store_open(disk, &options, &err);
	if (tool.store == NULL) {
		fprintf(stderr, "natsd-store: %s: %s%s\n", argv[2], err.text, err.sys == EKEYREJECTED ? "; name its file with -k" : "");
		disk_free(disk);
		return (EXIT_FAILURE);
	}
	status = run(&tool, argv[1], argv + 3);
	store_abandon(tool.store);
	disk_free(disk);
	if (fflush(stdout) != 0)
		status = EXIT_FAILURE;
	return (status == EXIT_SUCCESS && tool.damaged > 0 ? EXIT_DAMAGE : status);
}

static const struct import_request *
from(struct import_request *rq, const char *store_dir)
{
	rq->from = store_dir;
	if (rq->into == NULL)
		rq->into = store_dir;
	return (rq);
}

static int
import(const struct import_request *rq, const char *cipher, struct tool_keys *keys)
{
	bool aes = cipher != NULL && strcmp(cipher, "aes") == 0;

	if (cipher != NULL && (keys->coding.count == 0 || (!aes && strcmp(cipher, "chacha") != 0)))
		return (usage());
	if (keys->coding.count > 0)
		keys->coding.cipher = aes ? CIPHER_AES : CIPHER_CHACHA;
	return (import_run(rq));
}

int
main(int argc, char *argv[])
{
	static const struct option flags[] = { { "into", required_argument, NULL, 'i' },
		{ "cipher", required_argument, NULL, 'c' }, { "replicated", no_argument, NULL, 'r' },
		{ "help", no_argument, NULL, 'h' }, { "version", no_argument, NULL, 'v' }, { NULL, 0, NULL, 0 } };
	static struct tool_keys keys;
	struct import_request rq = { .keys = &keys };
	const char *cipher = NULL;
	int flag;

	crypto_begin();
	while ((flag = getopt_long(argc, argv, "hk:v", flags, NULL)) != -1)
		if (flag == 'h')
			return (help());
		else if (flag == 'v')
			return (version());
		else if (flag == 'i')
			rq.into = optarg;
		else if (flag == 'r')
			rq.replicated = true;
		else if (flag == 'c')
			cipher = optarg;
		else if (flag != 'k' || keys.coding.count == CODING_KEYS_MAX)
			return (usage());
		else if (key_load(&keys, optarg) != 0)
			return (EXIT_FAILURE);
	/* As if the flags were not there. */
	argc -= optind - 1;
	argv += optind - 1;
	if (argc == 3 && strcmp(argv[1], "import") == 0)
		return (import(from(&rq, argv[2]), cipher, &keys));
	if (argc == 3 && strcmp(argv[1], "remove-source") == 0 && !rq.replicated && cipher == NULL)
		return (remove_source_run(from(&rq, argv[2])));
	if (argc == 3 && strcmp(argv[1], "origin") == 0 && optind == 1)
		return (import_check_origin(argv[2]));
	if (!is_use(argc, argv) || rq.into != NULL || rq.replicated || cipher != NULL)
		return (usage());
	return (inspect(argv, &keys.coding));
}
