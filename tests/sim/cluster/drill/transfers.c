/*
 * Drills of backups and restores that meet changes, fail or are large.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/buf.h"
#include "tests/sim/cluster/drill/drill.h"

#define CHUNK_BYTES ((size_t)32 << 10)
#define SMALL_WINDOW "'chunk_size':1024,'window_size':1024"

struct archive {
	struct client *reader;
	const char *config;
	struct buf bytes;
};

/* ---- the two directions ---- */

static struct archive
begin_backup(const char *stream, const char *settings)
{
	static unsigned count;
	const char *subject = text_of("chunks.%u", ++count);
	struct archive a = { .reader = listen_to(DRILL_ACCOUNT, subject), .bytes = BUF_INIT(1u << 30) };
	const struct reply *r = api(text_of("STREAM.SNAPSHOT.%s", stream),
	    text_of("{'deliver_subject':'%s'%s%s}", subject, settings[0] == '\0' ? "" : ",", settings), "");

	a.config = json_dumps(reply_member(r, "config"), JSON_COMPACT);
	return (a);
}

/* ending: words of the status of the last message. */
static void
finish_backup(struct archive *a, bool answers_flow, const char *ending)
{
	const struct reply *r;

	while ((r = client_receive(a->reader, PROGRESS_NS)) != NULL && r->packet->payload.n > 0) {
		(void)buf_add_str(&a->bytes, r->packet->payload);
		if (answers_flow && r->packet->reply.n > 0)
			client_tell(a->reader, NULL, r->packet->reply.p, "");
	}
	confirm_text("the end of a backup", r == NULL ? NULL : r->packet->headers.p, ending);
	client_disconnect(a->reader);
}

static struct archive
back_up(const char *stream, const char *settings)
{
	struct archive a = begin_backup(stream, settings);

	finish_backup(&a, true, "!~40 !~50");
	return (a);
}

static const char *
begin_restore(const char *stream, const struct archive *a, const char *more)
{
	const char *subject = reply_text(api(text_of("STREAM.RESTORE.%s", stream), text_of("{'config':%s%s}", a->config, more), ""),
	    "deliver_subject");

	fiber_sleep(STALE_NS);
	return (subject);
}

static const struct reply *
send_chunk(const char *subject, const struct archive *a, size_t from, size_t to, const char *result)
{
	return (expect_next(client_send(drill.user, NULL, subject, "", (struct str){ (const char *)a->bytes.data + from, to - from }), result));
}

static void
send_chunks(const char *subject, const struct archive *a, size_t from, size_t to)
{
	for (; from < to; from += CHUNK_BYTES)
		(void)send_chunk(subject, a, from, MIN(to, from + CHUNK_BYTES), "");
}

static void
delete_stream(const char *stream)
{
	(void)api(text_of("STREAM.DELETE.%s", stream), "", "");
}

static void
replace_by(const char *stream, const struct archive *a, const char *result)
{
	const char *subject;

	delete_stream(stream);
	subject = begin_restore(stream, a, "");
	send_chunks(subject, a, 0, a->bytes.len);
	(void)send_chunk(subject, a, 0, 0, result);
	await_replicas(stream);
}

/* ---- backups ---- */

/* A backup keeps what is purged meanwhile, but not what is erased. */
static void
remove_during_backup(void)
{
	struct archive a = begin_backup("X", SMALL_WINDOW);

	(void)api("STREAM.MSG.DELETE.X", "{'seq':150}", "");
	(void)api("STREAM.MSG.DELETE.X", "{'seq':160,'no_erase':true}", "");
	(void)api("STREAM.PURGE.X", "{'seq':200}", "");
	fiber_sleep(3 * SECONDS);
	(void)api("STREAM.MSG.DELETE.X", "{'seq':200}", "");
	finish_backup(&a, true, "204");
	replace_by("X", &a, "'messages':198,");
	has("X", 160);
	lacks("X", 150);
}

static void
interrupt_backups(void)
{
	struct archive a = begin_backup("X", SMALL_WINDOW ",'natsd_deadline':1" S);

	finish_backup(&a, false, "408 Deadline");
	a = begin_backup("X", SMALL_WINDOW);
	finish_backup(&a, false, "408 No~Flow");
	a = begin_backup("X", SMALL_WINDOW);
	fiber_sleep(STALE_NS);
	crash(servers);
	finish_backup(&a, false, "500 restarted");
	a = begin_backup("X", SMALL_WINDOW);
	fiber_sleep(STALE_NS);
	restart(servers);
	finish_backup(&a, false, "500 stopped");
	a = begin_backup("X", SMALL_WINDOW);
	delete_stream("X");
	finish_backup(&a, true, "500 deleted");
}

static void
choose_consumers(void)
{
	struct archive a;

	add_consumer("X", "A", "");
	add_consumer("X", "B", "");
	add_consumer("X", "C", "");
	a = back_up("X", "'natsd_consumers':['C','A','B','A'],'natsd_exclude':['B']");
	replace_by("X", &a, "");
	(void)api("CONSUMER.NAMES.X", "", "['A','C']");
	a = back_up("X", "'no_consumers':true");
	replace_by("X", &a, "'consumer_count':0");
}

void
fail_backups(void)
{
	lockstep->tuning.block_bytes = 32 * KIB;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 200, 7, 2 * KIB, false });
	remove_during_backup();
	choose_consumers();
	interrupt_backups();
}

/* ---- restores ---- */

static void
resume_restore(const struct archive *a)
{
	const char *token = ",'natsd_resume':'token'", *subject = begin_restore("X", a, token);

	send_chunks(subject, a, 0, 1000);
	(void)api("STREAM.RESTORE.X", text_of("{'config':%s%s}", a->config, token), text_of("'natsd_offset':1000 %s", subject));
	send_chunks(subject, a, 1000, a->bytes.len);
	(void)send_chunk(subject, a, 0, 0, "'messages':20,");
	delete_stream("X");
}

/* None of them may leave a stream behind, or keep its name. */
static void
break_restores(const struct archive *a)
{
	const char *subject = begin_restore("X", a, "");

	(void)send_as(drill.user, subject, "", "this is no archive");
	(void)expect(drill.user, subject, "", "", "10062");
	(void)state_soon("X", "10059");
	subject = begin_restore("X", a, "");
	client_tell(drill.user, NULL, subject, "no reply subject");
	(void)state_soon("X", "10059");
	subject = begin_restore("X", a, "");
	send_chunks(subject, a, 0, 1000);
	fiber_sleep(10 * SECONDS);
	(void)state_soon("X", "10059");
}

static void
collide_with_restore(const struct archive *a)
{
	const char *subject = begin_restore("X", a, "");

	send_chunks(subject, a, 0, a->bytes.len);
	if (cluster.servers > 1) {
		delete_stream("X");
		await_log("Restore ended the~stream~was~deleted");
		return;
	}
	create("Y", "'subjects':['X.a']");
	(void)send_chunk(subject, a, 0, 0, "10062 overlap");
	delete_stream("Y");
	subject = begin_restore("X", a, "");
	send_chunks(subject, a, 0, a->bytes.len);
	create("X", "");
	(void)send_chunk(subject, a, 0, 0, "10130");
	delete_stream("X");
}

/* In a cluster, a snapshot has replaced the restore's entry in the meta log by then. */
static void
crash_in_restore(const struct archive *a)
{
	for (struct server *s = servers; s < servers + cluster.servers; s++) {
		s->options.js_meta_compact = 1;
		server_reload(s);
	}
	send_chunks(begin_restore("X", a, ""), a, 0, a->bytes.len / 2);
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		crash(s);
	(void)state_soon("X", "10059");
}

/* The damage may hide that the restore was completed, so its files are not deleted. */
static void
damage_journal_in_restore(const struct archive *a)
{
	drill.has_damage = true;
	create("Y", "");
	send_chunks(begin_restore("X", a, ""), a, 0, a->bytes.len);
	await_checkpoint();
	for (unsigned seq = 1; seq <= 3; seq++)
		put_row((struct row_of_puts){ "Y", seq, 1, 1, 20, false });
	server_kill(servers);
	confirm(spoil_text(servers, "journal/*.jnl", "p2~") > 0, "the journal has the message");
	start(servers);
	await_log("was~being~restored quarantine");
	(void)files_like(servers, "quarantine/*.restore*");
	(void)state_soon("X", "10059");
}

static void
start_anew_without_key(void)
{
	stage_clear();
	usual_sizes();
	drill.adjust = without_key;
	stage_start(1);
}

void
fail_restores(void)
{
	struct archive a;

	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 20, 3, 200, true });
	a = back_up("X", "");
	delete_stream("X");
	resume_restore(&a);
	break_restores(&a);
	collide_with_restore(&a);
	crash_in_restore(&a);
	start_anew_without_key();
	damage_journal_in_restore(&a);
}

/* ---- many consumers, and many deliveries ---- */

/* A nats-server answers the question for a consumer's state with its info. */
static void
answer_with_info(const char *consumer)
{
	struct client *host = listen_to(ACCOUNT_SYSTEM, text_of("$JSC.CI.A.X.%s", consumer));
	struct request *rq = send_as(drill.user, "$JS.API.STREAM.SNAPSHOT.X", "", "{'deliver_subject':'nobody'}");

	client_tell(host, NULL, hear(host, "'saved':true")->packet->reply.p,
	    json_of("{'config':{'durable_name':'%s'},'delivered':{'stream_seq':1},'ack_floor':{'stream_seq':1}}", consumer));
	(void)expect_next(rq, "'consumer_count'");
	client_disconnect(host);
	fiber_sleep(STALE_NS);
}

/* The backup waits for a consumer whose only server is away, and goes on if that consumer is deleted. */
static void
miss_consumer(void)
{
	struct server *leader = leader_of("STREAM.INFO.X"), *host = leader;
	struct request *rq;
	unsigned count = 0;

	while (host == leader) {
		add_consumer("X", text_of("ALONE%u", ++count), "'num_replicas':1");
		if ((host = leader_of(text_of("CONSUMER.INFO.X.ALONE%u", count))) == leader)
			(void)api(text_of("CONSUMER.DELETE.X.ALONE%u", count), "", "");
	}
	server_stop(host);
	(void)api_soon("STREAM.NAMES", "", "");
	(void)api("STREAM.SNAPSHOT.X", "{'deliver_subject':'nobody'}", "10064 ALONE");
	answer_with_info(text_of("ALONE%u", count));
	rq = send_as(drill.user, "$JS.API.STREAM.SNAPSHOT.X", "", "{'deliver_subject':'nobody'}");
	fiber_sleep(STALE_NS);
	(void)send_as(drill.user, text_of("$JS.API.CONSUMER.DELETE.X.ALONE%u", count), "", "");
	(void)expect_next(rq, "'messages':700,");
	start(host);
}

void
back_up_many_consumers(void)
{
	const struct reply *last;
	struct archive a;

	drill.adjust = use_short_slices;
	stage_start(3);
	create("X", "'num_replicas':3");
	put_row((struct row_of_puts){ "X", 1, 700, 5, 0, false });
	add_consumer("X", "ALL", "'ack_policy':'all'");
	last = pull("X", "ALL", 690);
	miss_consumer();
	await_replicas("X");
	a = back_up("X", "");
	replace_by("X", &a, "'consumer_count':1");
	(void)api_soon("CONSUMER.INFO.X.ALL", "", "'num_ack_pending':690, 'num_pending':10, 'replicas' !'current':false !'desired'");
	acknowledge(last, "+ACK");
	(void)api("CONSUMER.LEADER.STEPDOWN.X.ALL", "", "");
	(void)api_soon("CONSUMER.INFO.X.ALL", "", "'num_ack_pending':0, 'num_pending':10,");
}
