/*
 * The scripts; script.h explains their signs.
 */
#include "config.h"

#include "tests/sim/cluster/work/script.h"

#define S "000000000" /* behind a number of seconds */
#define END { STEP_END, 0, "", "", "", "" }
#define CONFIG(settings) { STEP_CONFIG, 0, "", "", settings, "" }
#define API(kind, verb, body, error, shows) { STEP_##kind, error, "$JS.API." verb, "", body, shows }

/* The payload of a message is "p" and its sequence. */
#define PUT_WITH(key, headers, seq) { STEP_CHANGE, 0, "~." key, headers, "p" #seq, "'seq':" #seq }
#define PUT(key, seq) PUT_WITH(key, "", seq)
#define REFUSED(key, headers, error) { STEP_CHANGE, error, "~." key, headers, "refused", "" }
#define HAS(seq) API(READ, "STREAM.MSG.GET.@", "{'seq':" #seq "}", 0, "")
#define LACKS(seq) API(READ, "STREAM.MSG.GET.@", "{'seq':" #seq "}", 10037, "")
#define LOSES(seq) API(SOON, "STREAM.MSG.GET.@", "{'seq':" #seq "}", 10037, "")
#define STATE(shows) API(SOON, "STREAM.INFO.@", "", 0, shows)
#define DIRECT(body, status, shows) API(SOON, "DIRECT.GET.@", body, status, shows)
#define BATCH(id, number) "Nats-Batch-Id: " id "\r\nNats-Batch-Sequence: " #number "\r\n"
#define STAGE(key, headers) { STEP_CHANGE, 0, "~." key, headers, "staged", "" }

#define CONSUMER_FAILS(name, settings, error) API(CHANGE, "CONSUMER.CREATE.@." name, "{'stream_name':'@'," \
	"'config':{'durable_name':'" name "','ack_policy':'explicit','ack_wait':600" S "," settings "}}", error, "")
#define CONSUMER(name, settings) CONSUMER_FAILS(name, settings, 0)
#define INFO(name, shows) API(CALM, "CONSUMER.INFO.@." name, "{'natsd_diagnose':true}", 0, shows)
#define PULL(name, body, status, shows) API(CALM, "CONSUMER.MSG.NEXT.@." name, body, status, shows)
#define NEXT(name, seq) PULL(name, "{'batch':1,'expires':3" S "}", 0, "p" #seq)
#define NOTHING(name) PULL(name, "{'batch':1,'expires':100000000}", 408, "")
#define ANSWER(body) { STEP_CALM, 0, "^", "", body, "" }
#define HEAR(status, shows) { STEP_HEAR, status, "", "", "", shows }

/* ---- streams ---- */

static const struct step discard_new[] = {
	CONFIG("'discard':'new','max_msgs':3,'max_msgs_per_subject':2,'discard_new_per_subject':true,'max_msg_size':40"),
	PUT("a", 1), PUT("a", 2), REFUSED("a", "", 10077),
	REFUSED("b", "Padding: more than the stream takes\r\n", 10054),
	PUT("b", 3), REFUSED("c", "", 10077),
	API(CHANGE, "STREAM.MSG.DELETE.@", "{'seq':2}", 0, ""), PUT("c", 4),
	CONFIG("'discard':'new','max_bytes':170"),
	REFUSED("d", "Padding: far more than the three messages have left of the stream's 170 bytes\r\n", 10077),
	HAS(1), LACKS(5), END
};

static const struct step lowered_limits[] = {
	CONFIG("'first_seq':11"),
	PUT("a", 11), PUT("b", 12), PUT("b", 13), PUT("c", 14), PUT("c", 15), PUT("d", 16),
	CONSUMER("A", "'max_deliver':5"), NEXT("A", 11),
	CONFIG("'first_seq':11,'max_msgs_per_subject':1"), LACKS(12), HAS(11),
	CONFIG("'first_seq':11,'max_msgs':3"), LACKS(11), HAS(13),
	CONFIG("'first_seq':11,'max_bytes':55,'compression':'s2'"), LACKS(15), HAS(16),
	PUT("e", 17), LACKS(16), NEXT("A", 17),
	CONFIG("'first_seq':11,'max_age':1" S), LOSES(17), STATE("'messages':0 'last_seq':17"), END
};

static const struct step markers[] = {
	CONFIG("'max_age':1" S ",'allow_msg_ttl':true,'allow_rollup_hdrs':true,'subject_delete_marker_ttl':1" S),
	PUT_WITH("a", "Nats-TTL: never\r\n", 1), REFUSED("b", "Nats-TTL: soon\r\n", 10165), PUT("b", 2),
	LOSES(2), API(OWN, "STREAM.INFO.@", "", 0, "'messages':1, 'last_seq':3,"), HAS(1), PUT("c", 4), END
};

static const struct step guards[] = {
	CONFIG("'allow_rollup_hdrs':true"),
	PUT_WITH("a", "Nats-Msg-Id: one\r\nNats-Expected-Stream: @\r\n", 1),
	REFUSED("a", "Nats-Expected-Stream: OTHER\r\n", 10060),
	REFUSED("a", "Nats-Expected-Last-Msg-Id: two\r\n", 10070),
	PUT_WITH("b", "Nats-Expected-Last-Msg-Id: one\r\n", 2),
	REFUSED("c", "Nats-Expected-Last-Subject-Sequence: 1\r\nNats-Expected-Last-Subject-Sequence-Subject: ~.*\r\n", 10071),
	PUT_WITH("c", "Nats-Expected-Last-Subject-Sequence: 2\r\nNats-Expected-Last-Subject-Sequence-Subject: ~.*\r\n", 3),
	REFUSED("a", "Nats-TTL: 1s\r\n", 10166), REFUSED("a", "Nats-Incr: +1\r\n", 10168),
	REFUSED("a", "Nats-Rollup: some\r\n", 10111), PUT_WITH("d", "Nats-Rollup: all\r\n", 4), LACKS(3),
	CONFIG("'deny_delete':true,'deny_purge':true"), REFUSED("a", "Nats-Rollup: all\r\n", 10111),
	API(CHANGE, "STREAM.MSG.DELETE.@", "{'seq':4}", 10057, ""), API(CHANGE, "STREAM.PURGE.@", "", 10110, ""),
	CONFIG("'deny_delete':true,'deny_purge':true,'sealed':true"), REFUSED("a", "", 10109), HAS(4), LACKS(5), END
};

static const struct step republish[] = {
	CONFIG("'subject_transform':{'src':'~.*','dest':'~.x.{{wildcard(1)}}'},'republish':{'src':'~.x.a','dest':'heard.@'},"
	    "'subjects':['~.>']"),
	PUT("b", 1), PUT("a", 2), HEAR(0, "p2 ~.x.a"),
	API(READ, "STREAM.MSG.GET.@", "{'last_by_subj':'~.x.*'}", 0, "~.x.a 'seq':2"),
	CONFIG("'subjects':['~.c','~.d'],'republish':{'src':'~.c','dest':'heard.@','headers_only':true}"),
	PUT_WITH("c", "Colour: red\r\n", 3), HEAR(0, "Nats-Msg-Size red !p3"),
	{ STEP_CHANGE, 0, "$JS.API.STREAM.PURGE.@", "Nats-Request-Id: @\r\n", "", "'purged':3" }, PUT("d", 4),
	{ STEP_CALM, 0, "$JS.API.STREAM.PURGE.@", "Nats-Request-Id: @\r\n", "", "'purged':3" }, HAS(4), END
};

static const struct step reads[] = {
	CONFIG("'duplicate_window':1" S),
	PUT_WITH("a", "Nats-Msg-Id: one\r\n", 1), PUT("b", 2), PUT("a", 3),
	API(SOON, "DIRECT.GET.@.~.a", "", 0, "p3"), DIRECT("{'last_by_subj':'~.b','no_hdr':true}", 0, "p2 !Nats-"),
	DIRECT("{'seq':2}", 0, "p2"), DIRECT("{'seq':4}", 404, ""), DIRECT("{}", 408, ""), DIRECT("{", 408, ""),
	DIRECT("{'seq':1,'last_by_subj':'~.a'}", 408, ""),
	DIRECT("{'start_time':'2001-01-01T00:00:00Z','batch':2,'max_bytes':10}", 0, "p1"),
	DIRECT("{'start_time':'2101-01-01T00:00:00Z'}", 404, ""),
	DIRECT("{'multi_last':['~.a','~.b'],'up_to_seq':2}", 0, "p1"),
	DIRECT("{'multi_last':['~.*'],'up_to_time':'2101-01-01T00:00:00Z','batch':1}", 0, "p2"),
	API(READ, "STREAM.MSG.GET.@", "{'start_time':'2001-01-01T00:00:00Z','next_by_subj':'~.b'}", 0, "'seq':2"),
	API(CHANGE, "STREAM.PURGE.@", "{'filter':'*.*.a','keep':1}", 0, "'purged':1"),
	{ STEP_SOON, 0, "~.a", "Nats-Msg-Id: one\r\n", "again", "!duplicate" }, END
};

static const struct step batches[] = {
	CONFIG("'allow_atomic':true,'allow_rollup_hdrs':true,'discard':'new','max_msgs':5,'max_msgs_per_subject':2"),
	STAGE("a", BATCH("gap", 1)), REFUSED("a", BATCH("gap", 3), 10176),
	STAGE("a", BATCH("x", 1) "Nats-Expected-Last-Sequence: 0\r\nNats-Msg-Id: one\r\n"),
	STAGE("b", BATCH("x", 2) "Nats-Expected-Last-Subject-Sequence: 0\r\n"), LACKS(1),
	PUT_WITH("c", BATCH("x", 3) "Nats-Batch-Commit: eob\r\n", 2),
	STAGE("c", BATCH("y", 1)),
	REFUSED("a", BATCH("y", 2) "Nats-Expected-Last-Subject-Sequence: 0\r\nNats-Batch-Commit: 1\r\n", 10071),
	STAGE("a", BATCH("z", 1) "Nats-Rollup: sub\r\n"), PUT_WITH("d", BATCH("z", 2) "Nats-Batch-Commit: 1\r\n", 4),
	STAGE("e", BATCH("full", 1)), STAGE("f", BATCH("full", 2)),
	REFUSED("g", BATCH("full", 3) "Nats-Batch-Commit: 1\r\n", 10077),
	LACKS(1), LACKS(5), STAGE("a", BATCH("open", 1)), END
};

static const struct step counters[] = {
	CONFIG("'allow_msg_counter':true,'max_msgs_per_subject':1"),
	{ STEP_CHANGE, 0, "~.a", "Nats-Incr: +99\r\n", "", "'99'" },
	{ STEP_CHANGE, 0, "~.a", "Nats-Incr: -100\r\n", "", "'-1'" },
	{ STEP_CHANGE, 0, "~.b", "Nats-Incr: 007\r\n", "", "'7'" },
	{ STEP_CHANGE, 10171, "~.a", "Nats-Incr: one\r\n", "", "" }, REFUSED("a", "", 10169),
	REFUSED("a", "Nats-Incr: 1\r\n", 10170), { STEP_CHANGE, 0, "~.a", "Nats-Incr: 1\r\n", "", "'0'" },
	{ STEP_CHANGE, 0, "~.b", "Nats-Incr: 993\r\n", "", "'1000'" }, END
};

#define COMMIT "Nats-Batch-Commit: 1\r\n"

static const struct step batch_limits[] = {
	CONFIG("'allow_atomic':true,'allow_rollup_hdrs':true,'discard':'new','max_bytes':900,'max_msgs_per_subject':1,"
	    "'discard_new_per_subject':true"),
	STAGE("a", BATCH("s", 1)), REFUSED("a", BATCH("s", 2) COMMIT, 10077),
	STAGE("a", BATCH("t", 1)), REFUSED("a", BATCH("t", 2) "Nats-Rollup: sub\r\n" COMMIT, 10111),
	STAGE("a", BATCH("u", 1)), REFUSED("b", BATCH("u", 2) "Nats-Rollup: all\r\n" COMMIT, 10111),
	STAGE("a", BATCH("v", 1) "Nats-Msg-Id: one\r\n"), REFUSED("b", BATCH("v", 2) "Nats-Msg-Id: one\r\n" COMMIT, 10201),
	STAGE("a", BATCH("w", 1)), REFUSED("a", BATCH("w", 2) "Nats-Expected-Last-Subject-Sequence: 0\r\n" COMMIT, 10164),
	STAGE("a", BATCH("x", 1) "Nats-Rollup: all\r\n"), PUT_WITH("b", BATCH("x", 2) COMMIT, 2),
	CONFIG("'allow_atomic':true,'allow_rollup_hdrs':true,'discard':'new','max_bytes':400"),
	STAGE("c", BATCH("y", 1)), REFUSED("d", BATCH("y", 2) COMMIT, 10077), HAS(1), LACKS(3), END
};

#define PAST "'2001-01-01T00:00:00Z'"

static const struct step bad_reads[] = {
	CONFIG("'max_msgs':9"), DIRECT("{'multi_last':['~.*']}", 404, ""), DIRECT("{'seq':1,'batch':2}", 404, ""),
	DIRECT("{'start_time':" PAST "}", 404, ""), PUT("a", 1), PUT("b", 2), DIRECT("", 408, ""),
	DIRECT("{'seq':1,'start_time':" PAST "}", 408, ""), DIRECT("{'last_by_subj':'~.a','start_time':" PAST "}", 408, ""),
	DIRECT("{'last_by_subj':'~.a','next_by_subj':'~.a'}", 408, ""), DIRECT("{'last_by_subj':'~.a','batch':1}", 408, ""),
	DIRECT("{'last_by_subj':'~.a','multi_last':['~.a']}", 408, ""), DIRECT("{'next_by_subj':'~.a','multi_last':['~.a']}", 408, ""),
	DIRECT("{'multi_last':['~.a'],'up_to_seq':1,'up_to_time':" PAST "}", 408, ""), DIRECT("{'seq':'one'}", 408, ""),
	API(SOON, "DIRECT.GET.@.~.a", "{'seq':1}", 408, ""), API(SOON, "DIRECT.GET.@.~.a", "{'batch':1}", 408, ""),
	API(SOON, "DIRECT.GET.@.~.a", "{'up_to_seq':1}", 408, ""),
	{ STEP_SOON, 412, "$JS.API.DIRECT.GET.@", "Nats-Required-Api-Level: 99\r\n", "{'seq':1}", "" },
	DIRECT("{'multi_last':['~.*'],'up_to_time':" PAST "}", 404, ""), DIRECT("{'multi_last':['~.*'],'max_bytes':1}", 0, "p1"),
	DIRECT("{'multi_last':['~.*'],'seq':2}", 0, "p2"), DIRECT("{'last_by_subj':'>'}", 0, "p2"), END
};

#define UNPLACED(settings) { STEP_CONFIG, 10005, "", "", settings, "" }

static const struct step placement[] = {
	{ STEP_CLUSTER, 0, "", "", "", "" },
	UNPLACED("'placement':{'tags':['none','zone:n1']}"), UNPLACED("'placement':{'tags':['!any']}"),
	UNPLACED("'placement':{'cluster':'elsewhere'}"),
	CONFIG("'placement':{'cluster':'sim','tags':['any','!none']},'max_bytes':1000"), PUT("a", 1), HAS(1), END
};

/* ---- consumers ---- */

static const struct step interest[] = {
	CONFIG("'retention':'limits'"), PUT("a", 1),
	CONSUMER("A", "'filter_subjects':['~.a','~.b']"), CONSUMER("B", "'filter_subject':'~.b','ack_policy':'all'"),
	NEXT("A", 1), ANSWER("+ACK"), HAS(1), CONFIG("'retention':'interest'"), LOSES(1),
	PUT("b", 2), PUT("b", 3), PUT("a", 4), PUT("z", 5), PUT("b", 6), LOSES(5),
	NEXT("A", 2), ANSWER("+ACK"), HAS(2), NEXT("B", 2), NEXT("B", 3), ANSWER("+ACK"), LOSES(2), HAS(3),
	CONSUMER("A", "'filter_subject':'~.b'"), LOSES(4),
	API(CHANGE, "CONSUMER.DELETE.@.A", "", 0, ""), LOSES(3), HAS(6),
	API(CHANGE, "CONSUMER.RESET.@.B", "{'seq':7}", 0, ""), LOSES(6), END
};

static const struct step work_queue[] = {
	CONFIG("'retention':'workqueue','max_consumers':2"), PUT("a", 1), PUT("b", 2), PUT("a", 3), PUT("a", 4),
	CONSUMER("A", "'filter_subject':'~.a','max_deliver':1,'metadata':{'natsd.max_deliver_policy':'drop'}"),
	CONSUMER_FAILS("B", "'filter_subject':'~.*'", 10100), CONSUMER("B", "'filter_subject':'~.b','max_deliver':1"),
	CONSUMER_FAILS("D", "'filter_subject':'~.d'", 10026),
	NEXT("A", 1), ANSWER("-NAK"), NEXT("A", 3), LOSES(1),
	{ STEP_CALM, 0, "^", "", "+NXT", "p4" }, ANSWER("+TERM it is broken"), LOSES(4),
	NEXT("B", 2), ANSWER("-NAK"), NOTHING("B"), INFO("B", "'num_pending':0"), HAS(2),
	API(CHANGE, "CONSUMER.DELETE.@.B", "", 0, ""), HAS(2), END
};

static const struct step pins[] = {
	CONFIG("'max_msgs':9"), PUT("a", 1), PUT("a", 2), PUT("a", 3), PUT("a", 4),
	CONSUMER("A", "'priority_groups':['g'],'priority_policy':'pinned_client','priority_timeout':2" S),
	PULL("A", "{'batch':1}", 400, ""), PULL("A", "{'batch':1,'group':'h'}", 400, ""),
	PULL("A", "{'batch':1,'group':'g'}", 0, "p1 Nats-Pin-Id"),
	PULL("A", "{'batch':1,'group':'g','expires':100000000}", 408, ""),
	PULL("A", "{'batch':1,'group':'g','id':'other'}", 423, ""), INFO("A", "%"),
	PULL("A", "{'batch':1,'group':'g','id':'%'}", 0, "p2"),
	API(CHANGE, "CONSUMER.UNPIN.@.A", "{'group':'g'}", 0, ""),
	PULL("A", "{'batch':1,'group':'g','expires':100000000}", 0, "p3"),
	PULL("A", "{'batch':1,'group':'g'}", 0, "p4"), END
};

static const struct step priorities[] = {
	CONFIG("'max_msgs':9"), PUT("a", 1), PUT("a", 2),
	CONSUMER("A", "'priority_groups':['g'],'priority_policy':'overflow'"),
	PULL("A", "{'batch':1,'group':'g','min_pending':3,'expires':3" S ",'idle_heartbeat':200000000}", 100, ""),
	INFO("A", "'num_waiting':1"), PULL("A", "{'batch':1,'group':'g','min_pending':2}", 0, "p1"),
	PULL("A", "{'batch':1,'group':'g','min_ack_pending':1}", 0, "p2"), PULL("A", "{'group':'g','id':'x'}", 400, ""),
	CONSUMER("B", "'priority_groups':['g'],'priority_policy':'prioritized'"),
	PULL("B", "{'group':'g','priority':10}", 400, ""), PULL("B", "{'group':'g','min_pending':1}", 400, ""),
	PULL("B", "{'batch':4,'group':'g','priority':5}", 0, "p1"),
	PULL("B", "{'batch':1,'group':'g','priority':1,'expires':3" S ",'idle_heartbeat':200000000}", 100, ""),
	PUT("a", 3), INFO("B", "'num_waiting':1"), API(CHANGE, "CONSUMER.DELETE.@.B", "", 0, ""), END
};

static const struct step pull_limits[] = {
	CONFIG("'max_msgs':9"),
	CONSUMER("A", "'max_batch':2,'max_expires':3" S ",'max_bytes':1000,'max_waiting':1,'max_ack_pending':1"),
	PULL("A", "{'no_wait':true}", 404, ""), PULL("A", "3", 409, "MaxRequestBatch"), PULL("A", "{'batch':", 400, ""),
	PULL("A", "{'expires':4" S "}", 409, "MaxRequestExpires"), PULL("A", "{'max_bytes':1001}", 409, "MaxRequestMaxBytes"),
	PULL("A", "{'expires':1" S ",'idle_heartbeat':1" S "}", 400, ""),
	PUT("a", 1), PUT("a", 2), PULL("A", "{'batch':1,'max_bytes':5}", 409, "MaxBytes"),
	PULL("A", "{'batch':2,'max_bytes':900}", 0, "p1"), PULL("A", "", 409, "MaxWaiting"),
	INFO("A", "'num_ack_pending':1 'num_pending':1"), API(CHANGE, "STREAM.PURGE.@", "{'seq':2}", 0, "'purged':1"),
	INFO("A", "'num_ack_pending':1 'num_pending':0"),
	API(CHANGE, "CONSUMER.RESET.@.A", "", 0, ""), NEXT("A", 2),
	CONSUMER("B", "'filter_subject':'elsewhere','inactive_threshold':1" S), INFO("B", "'num_pending':0"),
	API(SOON, "CONSUMER.INFO.@.B", "", 10014, ""), END
};

static const struct step pushes[] = {
	CONFIG("'max_msgs':9"), PUT("a", 1), PUT("a", 2),
	CONSUMER("A", "'deliver_subject':'nobody.@','headers_only':true,'replay_policy':'original'"),
	INFO("A", "'num_pending':2"), CONSUMER("A", "'deliver_subject':'heard.@','headers_only':true,'replay_policy':'original'"),
	HEAR(0, "Nats-Msg-Size !p1"), HEAR(0, "Nats-Msg-Size !p2"), INFO("A", "'push_bound':true 'num_ack_pending':2"),
	API(CHANGE, "CONSUMER.PAUSE.@.A", "{'pause_until':'2101-01-01T00:00:00Z'}", 0, "'paused':true"),
	PUT("b", 3), INFO("A", "'num_pending':1"), API(CHANGE, "CONSUMER.PAUSE.@.A", "", 0, "'paused':false"), HEAR(0, "~.b"),
	API(CHANGE, "CONSUMER.CREATE.@", "{'stream_name':'@','config':{'deliver_subject':'heard.@','ack_policy':'none',"
	    "'deliver_policy':'last','idle_heartbeat':500000000,'mem_storage':true}}", 0, ""),
	HEAR(0, "p3"), HEAR(100, "Heartbeat"), END
};

#define ORDERED "'metadata':{'natsd.order_key':'3'}"

static const struct step held_keys[] = {
	CONFIG("'max_msgs':9"), PUT("a", 1), PUT("a", 2), PUT("a", 3), PUT("b", 4), PUT("b", 5), PUT("a", 6), PUT("b", 7),
	CONSUMER("A", ORDERED), NEXT("A", 1), NEXT("A", 4), NOTHING("A"), INFO("A", "'num_pending':5"),
	API(CHANGE, "STREAM.MSG.DELETE.@", "{'seq':2}", 0, ""), API(CHANGE, "STREAM.PURGE.@", "{'seq':2}", 0, ""),
	NEXT("A", 3), CONSUMER("A", ORDERED ",'filter_subject':'~.a'"), INFO("A", "'num_pending':1"),
	ANSWER("+TERM"), NEXT("A", 6), API(CHANGE, "CONSUMER.RESET.@.A", "{'seq':1}", 0, ""), NEXT("A", 3), NOTHING("A"),
	API(CHANGE, "STREAM.PURGE.@", "", 0, "'purged':5"), INFO("A", "'num_pending':0 'num_ack_pending':0"), END
};

static const struct step diagnoses[] = {
	CONFIG("'max_msgs':9"), CONSUMER("A", "'filter_subject':'~.b','max_batch':2,'max_deliver':1"),
	INFO("A", "stream_empty"), PUT("a", 1), INFO("A", "filter_matches_nothing"), PUT("b", 2), INFO("A", "no_pull"),
	PULL("A", "3", 409, ""), INFO("A", "pull_refused"), PULL("A", "{'max_bytes':5}", 409, ""), INFO("A", "max_bytes_too_small"),
	NEXT("A", 2), INFO("A", "awaiting_ack"), ANSWER("-NAK"), NOTHING("A"), INFO("A", "deliveries_used_up"),
	CONSUMER("B", "'deliver_policy':'by_start_sequence','opt_start_seq':9"), INFO("B", "start_in_future"), END
};

static const struct step push_diagnoses[] = {
	CONFIG("'max_msgs':9"), PUT("a", 1), PUT("denied", 2), PUT("denied", 3),
	CONSUMER("A", "'deliver_subject':'nobody.@','deliver_group':'g'"), INFO("A", "no_subscriber"),
	CONSUMER("B", "'deliver_subject':'heard.@','max_ack_pending':1"), HEAR(0, "p1"), INFO("B", "'code':'max_ack_pending'"),
	ANSWER("+OK"), HAS(1), INFO("B", "permission_denied"), CONSUMER("B", "'deliver_subject':'heard.@','max_ack_pending':9"),
	PUT("a", 4), HEAR(0, "p4"), INFO("B", "'num_ack_pending':3"), END
};

#define MANY(key, last) { STEP_BURST, 0, "~." key, "", "many", "'seq':" #last }
#define PULL_MANY(name) API(BATCH, "CONSUMER.MSG.NEXT.@." name, "{'batch':150,'expires':3" S "}", 0, "many")

/* One acknowledgement settles more deliveries than a proposal or a slice takes. */
static const struct step ack_all[] = {
	CONFIG("'retention':'interest'"), CONSUMER("A", "'ack_policy':'all'"),
	CONSUMER("B", "'ack_policy':'all','max_deliver':1,'ack_wait':200000000"), MANY("a", 150), PULL_MANY("B"),
	PULL_MANY("A"), ANSWER(""), INFO("A", "'num_ack_pending':0"), NOTHING("B"), PUT("b", 151), NEXT("B", 151), ANSWER("+ACK"),
	API(CHANGE, "CONSUMER.DELETE.@.B", "", 0, ""), API(CHANGE, "CONSUMER.DELETE.@.A", "", 0, ""), LOSES(151), END
};

/* Searches and limits that have to pass a long run of another subject. */
static const struct step long_runs[] = {
	CONFIG("'max_msgs':999"), PUT("a", 1), MANY("b", 151), PUT("a", 152), PUT("c", 153),
	DIRECT("{'multi_last':['~.a','*.*.c'],'up_to_seq':151}", 0, "p1"), DIRECT("{'seq':2,'next_by_subj':'*.*.a','batch':2}", 0, "p152"),
	API(CHANGE, "STREAM.MSG.DELETE.@", "{'seq':152}", 0, ""), API(READ, "STREAM.MSG.GET.@", "{'last_by_subj':'*.*.a'}", 0, "'seq':1,"),
	CONSUMER("A", "'deliver_policy':'last','filter_subjects':['~.a','~.d']"), NEXT("A", 1),
	CONSUMER("B", "'deliver_policy':'last_per_subject','filter_subject':'~.*'"), INFO("B", "'num_pending':3"),
	CONFIG("'max_msgs_per_subject':70"), LOSES(81), HAS(82), CONFIG("'max_age':1" S), LOSES(153), END
};

/* With tiny blocks, these limits remove most of them unread. */
static const struct step much_lower_limits[] = {
	CONFIG("'max_msgs':999"), PUT("a", 1), MANY("b", 151), PUT("a", 152), PUT("c", 153),
	CONSUMER("A", "'filter_subject':'~.a'"), NEXT("A", 1), CONSUMER("B", "'deliver_policy':'last_per_subject','filter_subject':'~.*'"),
	CONFIG("'max_msgs':5"), LOSES(148), HAS(149), STATE("'messages':5, 'num_subjects':3,"),
	INFO("A", "'num_ack_pending':0, 'num_pending':1,"), NEXT("A", 152),
	CONFIG("'max_msgs':999"), MANY("e", 303), PUT("a", 304),
	CONFIG("'max_bytes':60"), LOSES(303), STATE("'messages':1, 'num_subjects':1,"),
	INFO("B", "'num_pending':1,"), NEXT("B", 304), NEXT("A", 304), END
};

const struct script scripts[] = {
	{ "DISCARD", discard_new, true }, { "LOWERED", lowered_limits, true }, { "MARKERS", markers, false },
	{ "GUARDS", guards, true }, { "REPUBLISH", republish, false }, { "GETS", reads, true }, { "BATCHES", batches, false },
	{ "SUMS", counters, true }, { "INTEREST", interest, true }, { "WORK", work_queue, true }, { "PINS", pins, false },
	{ "PRIORITIES", priorities, false }, { "PULLS", pull_limits, false }, { "PUSHES", pushes, false },
	{ "HELD", held_keys, true }, { "BOUNDS", batch_limits, false }, { "BADGETS", bad_reads, false },
	{ "PLACES", placement, false }, { "CAUSES", diagnoses, false }, { "DENIED", push_diagnoses, false },
	{ "ACKALL", ack_all, false }, { "RUNS", long_runs, true }, { "UNREAD", much_lower_limits, true },
};
const unsigned script_count = sizeof(scripts) / sizeof(scripts[0]);
