#include "config.h"

#include "common/base/mono.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/js_stream.h"
#include "tests/fuzz/js/requests.h"
#include "tests/fuzz/js/rig.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define SERIES_BYTES ((size_t)2 << 20)
#define PAYLOAD_MAX ((size_t)1 << 20)

/*
 * %S the stream of this request	%O any stream		%C the consumer of this request
 * %# its number in a series		%W a time near now	%x %X 450 and 3,500 bytes	%9 60,000 digits
 * The other letters are in `tables`.  A `*` behind one repeats it, and a `?` seldom does.
 */
static const char *const streams[] = { "A", "B", "C" };
static const char *const consumers[] = { "c", "d", "e" };
static const char *const tokens[] = { "a", "b", "c", "*", ">", "k%#", "%x", "%X", "a*", "\xc3\xa4" };
static const char *const subjects[] = { "%S.%t", "%S.a", "%S.%t.%t", "%S.%t.%t.%t", "%S.a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p.q.%t" };
static const char *const filters[] = { "%S.%t", "%S.>", "%S.*", "%S.%t.%t", "%S.*.>", "%O.%t", "*.%t", ">" };
static const char *const numbers[] = { "1", "2", "3", "0", "5", "10", "100", "1000", "9223372036854775807" };
static const char *const sizes[] = { "1", "40", "100", "300", "1000", "5000", "100000" };
static const char *const durations[] = { "1000000000", "2000000000", "100000000", "1000000", "5000000000",
	"9223372036854775807" };
static const char *const ttls[] = { "1s", "2", "never", "1h" };
static const char *const schedules[] = { "@at %W", "@every 1s", "* * * * * *" };
static const char *const payloads[] = { "", "v", "{\"val\":\"%n\"}", "%x", "%X", "%9%X%X" };

static const char *const mappings[] = {
	"\"src\":\"%S.>\",\"dest\":\"%O.>\"",
	"\"src\":\">\",\"dest\":\"%S.m.>\"",
	"\"src\":\"%O.*\",\"dest\":\"%O.{{wildcard(1)}}.%t\"",
	"\"src\":\"%O.*\",\"dest\":\"%S.{{split(1,a)}}\"",
	"\"src\":\"%O.*.*\",\"dest\":\"%S.{{partition(3,1,2)}}\"",
	"\"src\":\"%F\",\"dest\":\"_INBOX.copy\"",
};

static const char *const origin_settings[] = {
	",\"filter_subject\":\"%O.%t\"", ",\"opt_start_seq\":%n", ",\"opt_start_time\":\"%W\"",
	",\"subject_transforms\":[{%M}]",
};

static const char *const stream_settings[] = {
	",\"storage\":\"memory\"", ",\"retention\":\"interest\"", ",\"retention\":\"workqueue\"", ",\"discard\":\"new\"",
	",\"discard\":\"new\",\"discard_new_per_subject\":true,\"max_msgs_per_subject\":%n",
	",\"max_msgs\":%n", ",\"max_bytes\":%z", ",\"max_age\":%d", ",\"max_msgs_per_subject\":%n", ",\"max_msg_size\":%z",
	",\"max_consumers\":%n", ",\"duplicate_window\":%d", ",\"first_seq\":%n", ",\"compression\":\"s2\"",
	",\"allow_rollup_hdrs\":true", ",\"allow_msg_ttl\":true", ",\"allow_msg_counter\":true", ",\"allow_atomic\":true",
	",\"allow_batched\":true", ",\"allow_msg_schedules\":true", ",\"allow_direct\":true", ",\"mirror_direct\":true",
	",\"allow_msg_ttl\":true,\"subject_delete_marker_ttl\":%d", ",\"no_ack\":true", ",\"sealed\":true",
	",\"deny_delete\":true", ",\"deny_purge\":true", ",\"persist_mode\":\"async\"",
	",\"subject_transform\":{%M}", ",\"republish\":{%M}", ",\"republish\":{%M,\"headers_only\":true}",
	",\"sources\":[{\"name\":\"%O\"%o?}]", ",\"sources\":[{\"name\":\"%O\"%o?},{\"name\":\"%O\"%o?}]",
	",\"subjects\":null,\"mirror\":{\"name\":\"%O\"%o?}", ",\"subjects\":[\"%S.>\",\"$JS.EVENT.>\"]",
	",\"consumer_limits\":{\"inactive_threshold\":%d,\"max_ack_pending\":%n}",
};

static const char *const consumer_settings[] = {
	",\"filter_subject\":\"%F\"", ",\"filter_subjects\":[\"%F\",\"%F\"]", ",\"ack_policy\":\"none\"", ",\"ack_policy\":\"all\"",
	",\"deliver_policy\":\"last\"", ",\"deliver_policy\":\"new\"", ",\"deliver_policy\":\"last_per_subject\",\"filter_subject\":\"%F\"",
	",\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":%n", ",\"deliver_policy\":\"by_start_time\",\"opt_start_time\":\"%W\"",
	",\"deliver_subject\":\"_INBOX.push\"", ",\"deliver_subject\":\"_INBOX.other\",\"deliver_group\":\"g\"", ",\"deliver_subject\":\"%O.a\"",
	",\"flow_control\":true,\"idle_heartbeat\":%d", ",\"rate_limit_bps\":%z", ",\"replay_policy\":\"original\"",
	",\"ack_wait\":%d", ",\"max_deliver\":%n", ",\"backoff\":[%d,%d]", ",\"max_ack_pending\":%n", ",\"max_waiting\":%n",
	",\"max_batch\":%n", ",\"max_bytes\":%z", ",\"headers_only\":true", ",\"mem_storage\":true", ",\"sample_freq\":\"100\"",
	",\"inactive_threshold\":%d", ",\"pause_until\":\"%W\"", ",\"durable_name\":\"\"",
	",\"priority_groups\":[\"g\"],\"priority_policy\":\"overflow\"", ",\"priority_groups\":[\"g\"],\"priority_policy\":\"prioritized\"",
	",\"priority_groups\":[\"g\"],\"priority_policy\":\"pinned_client\",\"priority_timeout\":%d",
	",\"metadata\":{\"natsd.order_key\":\"2\"}", ",\"max_deliver\":%n,\"metadata\":{\"natsd.max_deliver_policy\":\"drop\"}",
	",\"max_deliver\":%n,\"metadata\":{\"natsd.max_deliver_policy\":\"dead_letter\",\"natsd.dead_letter\":\"%O.dead\"}",
};

static const char *const headers[] = {
	"Nats-Msg-Id: %t\r\n", "Nats-Incr: +%n\r\n", "Nats-Incr: -%n\r\n", "Nats-Incr: %9\r\n", "Nats-Rollup: sub\r\n",
	"Nats-Rollup: all\r\n", "Nats-TTL: %l\r\n", "Nats-Expected-Stream: %O\r\n", "Nats-Expected-Last-Sequence: %n\r\n",
	"Nats-Expected-Last-Subject-Sequence: %n\r\n", "Nats-Expected-Last-Subject-Sequence-Subject: %F\r\n",
	"Nats-Expected-Last-Msg-Id: %t\r\n", "Nats-Batch-Id: b\r\nNats-Batch-Sequence: %n\r\n", "Nats-Batch-Commit: 1\r\n",
	"Nats-Batch-Commit: eob\r\n", "Nats-Schedule: %e\r\nNats-Schedule-Target: %T\r\n",
	"Nats-Schedule-Source: %T\r\n", "Nats-Schedule-TTL: %l\r\n", "Nats-Schedule-Rollup: sub\r\n",
	"Nats-Schedule-Next: purge\r\nNats-Scheduler: %T\r\n", "KV-Operation: PURGE\r\n", "Nats-Marker-Reason: MaxAge\r\n",
	"Nats-Counter-Sources: {\"%O\":{\"%T\":\"%n\"}}\r\n", "Other: %x\r\n",
};

static const char *const pull_settings[] = {
	",\"expires\":%d", ",\"no_wait\":true", ",\"max_bytes\":%z", ",\"idle_heartbeat\":%d", ",\"group\":\"g\"",
	",\"min_pending\":%n", ",\"priority\":%n",
};

static const char *const get_settings[] = {
	",\"seq\":%n", ",\"last_by_subj\":\"%F\"", ",\"next_by_subj\":\"%F\"", ",\"multi_last\":[\"%F\",\"%F\"]", ",\"batch\":%n",
	",\"max_bytes\":%z", ",\"start_time\":\"%W\"", ",\"up_to_seq\":%n", ",\"up_to_time\":\"%W\"",
};

static const char *const purge_settings[] = { ",\"filter\":\"%F\"", ",\"seq\":%n", ",\"keep\":%n" };
static const char *const acknowledgements[] = { "", "-NAK", "-NAK {\"delay\":%d}", "+WPI", "+TERM", "+NXT %n" };

#define STREAM_BODY "{\"name\":\"%S\",\"subjects\":[\"%S.>\"]%s*}"

static const struct api_request {
	const char *subject, *body;
} api_requests[] = {
	{ "STREAM.CREATE.%S", STREAM_BODY },
	{ "STREAM.UPDATE.%S", STREAM_BODY },
	{ "STREAM.DELETE.%S", "" },
	{ "STREAM.PURGE.%S", "{\"seq\":0%p?}" },
	{ "STREAM.INFO.%S", "{\"subjects_filter\":\"%F\",\"deleted_details\":true,\"natsd_diagnose\":true}" },
	{ "STREAM.MSG.GET.%S", "{\"seq\":0%g*}" },
	{ "STREAM.MSG.DELETE.%S", "{\"seq\":%n}" },
	{ "STREAM.MSG.DELETE.%S", "{\"seq\":%n,\"no_erase\":true}" },
	{ "STREAM.SNAPSHOT.%S", "{\"deliver_subject\":\"_INBOX.backup\",\"chunk_size\":%z}" },
	{ "STREAM.LIST", "{\"subject\":\"%F\"}" },
	{ "DIRECT.GET.%S", "{\"seq\":0%g*}" },
	{ "DIRECT.GET.%S.%T", "" },
	{ "CONSUMER.CREATE.%S.%C", "{\"stream_name\":\"%S\",\"config\":{\"durable_name\":\"%C\",\"ack_policy\":\"explicit\"%c*}}" },
	{ "CONSUMER.DELETE.%S.%C", "" },
	{ "CONSUMER.INFO.%S.%C", "" },
	{ "CONSUMER.LIST.%S", "" },
	{ "CONSUMER.PAUSE.%S.%C", "{\"pause_until\":\"%W\"}" },
	{ "CONSUMER.UNPIN.%S.%C", "{\"group\":\"g\"}" },
	{ "CONSUMER.RESET.%S.%C", "{\"seq\":%n}" },
	{ "CONSUMER.MSG.NEXT.%S.%C", "{\"batch\":%n%u?}" },
	{ "INFO", "" },
};

#define TABLE(letter, entries) [letter] = { entries, COUNT(entries) }
static const struct {
	const char *const *entries;
	size_t count;
} tables[128] = { TABLE('O', streams), TABLE('t', tokens), TABLE('T', subjects), TABLE('F', filters), TABLE('n', numbers),
	TABLE('z', sizes), TABLE('d', durations), TABLE('l', ttls), TABLE('P', payloads), TABLE('M', mappings),
	TABLE('o', origin_settings), TABLE('s', stream_settings), TABLE('c', consumer_settings), TABLE('h', headers),
	TABLE('u', pull_settings), TABLE('g', get_settings), TABLE('p', purge_settings), TABLE('a', acknowledgements),
	TABLE('e', schedules) };

/* ---- templates ---- */

struct draft {
	struct rd *in;
	const char *stream, *consumer;
	unsigned number;
	struct buf subject, reply, headers, payload;
};

static void
repeat(struct buf *to, char c, size_t n)
{
	memset(must_have(buf_room(to, n)), c, n);
	to->len += n;
}

static bool
expand_fixed(struct draft *d, struct buf *to, char letter)
{
	char time[JSON_WHEN_MAX];

	if (letter == 'S' || letter == 'C')
		must(buf_add_str(to, str_of(letter == 'S' ? d->stream : d->consumer)));
	else if (letter == '#')
		must(buf_addf(to, "%u", d->number));
	else if (letter == 'W')
		must(buf_add_str(to, time_text(wall_now().ns + ((int64_t)choose(d->in, 5) - 2) * NS_PER_S, time)));
	else if (letter == 'x' || letter == 'X')
		repeat(to, 'x', letter == 'x' ? 450 : 3500);
	else if (letter == '9')
		repeat(to, '9', 60000);
	else
		return (false);
	return (true);
}

/* No table leads back to itself. */
static void
expand(struct draft *d, struct buf *to, const char *template) /* NOLINT(misc-no-recursion) */
{
	static const unsigned repeats[2][8] = { { 0, 1, 1, 2, 2, 3, 4, 7 }, { 0, 0, 0, 0, 0, 1, 1, 3 } };

	for (const char *at = template; *at != '\0'; at++) {
		if (*at != '%') {
			must(buf_add(to, at, 1));
		} else if (!expand_fixed(d, to, *++at)) {
			unsigned letter = (unsigned char)*at, times = 1;

			if (at[1] == '*' || at[1] == '?')
				times = repeats[*++at == '?'][choose(d->in, COUNT(repeats[0]))];
			while (times-- > 0)
				expand(d, to, tables[letter].entries[choose(d->in, tables[letter].count)]);
		}
	}
}

static struct draft
draft_begin(struct rd *in)
{
	static const unsigned mostly_first[] = { 0, 0, 0, 0, 0, 1, 1, 2 };
	unsigned names = choose(in, 64);

	return ((struct draft){ .in = in, .stream = streams[mostly_first[names % 8]], .consumer = consumers[mostly_first[names / 8]],
	    .subject = BUF_UNBOUNDED, .reply = BUF_UNBOUNDED, .headers = BUF_UNBOUNDED, .payload = BUF_UNBOUNDED });
}

/* Returns the bytes of the message. */
static size_t
draft_send(struct draft *d)
{
	size_t bytes = d->subject.len + d->headers.len + d->payload.len;

	if (d->reply.len == 0)
		expand(d, &d->reply, "_INBOX.reply");
	if (getenv("NATSD_TRACE") != NULL)
		log_info("send %.*s %.*s %.*s", (int)earlier_of(80, (int64_t)d->subject.len), d->subject.data,
		    (int)earlier_of(300, (int64_t)d->headers.len), d->headers.len == 0 ? "" : (char *)d->headers.data,
		    (int)earlier_of(600, (int64_t)d->payload.len), d->payload.len == 0 ? "" : (char *)d->payload.data);
	if (d->headers.len + d->payload.len <= PAYLOAD_MAX)
		rig_send(&(struct rig_message){ buf_str(&d->subject), buf_str(&d->reply), buf_str(&d->headers), buf_str(&d->payload) });
	buf_free(&d->subject);
	buf_free(&d->reply);
	buf_free(&d->headers);
	buf_free(&d->payload);
	return (bytes);
}

/* ---- requests ---- */

static void
send_api(struct rd *in, const struct api_request *r)
{
	struct draft d = draft_begin(in);

	expand(&d, &d.subject, "$JS.API.");
	expand(&d, &d.subject, r->subject);
	expand(&d, &d.payload, r->body);
	(void)draft_send(&d);
}

void
send_api_request(struct rd *in)
{
	send_api(in, &api_requests[choose(in, COUNT(api_requests))]);
}

void
send_stream_creation(struct rd *in)
{
	send_api(in, &api_requests[0]);
}

/* Most messages use the features that their stream allows, since random headers are nearly always refused. */
static void
write_fitting_headers(struct draft *d, const struct stream_config *c)
{
	unsigned unused = choose(d->in, 16);

	if (c->allow_msg_counter)
		expand(d, &d->headers, "Nats-Incr: +%n\r\n");
	if (c->allow_msg_ttl && (unused & 1) == 0)
		expand(d, &d->headers, "Nats-TTL: %l\r\n");
	if (c->allow_rollup_hdrs && (unused & 2) == 0)
		expand(d, &d->headers, "Nats-Rollup: sub\r\n");
	if (c->allow_msg_schedules && (unused & 12) == 0)
		expand(d, &d->headers, "Nats-Schedule: %e\r\nNats-Schedule-Target: %T\r\n");
}

static void
write_message(struct draft *d, const char *own_headers)
{
	const struct js_stream *s = js_stream_find(rig_account(), str_of(d->stream));
	bool fits = choose(d->in, 8) < 7 && s != NULL;
	size_t first_line;

	expand(d, &d->subject, "%T");
	expand(d, &d->headers, "NATS/1.0\r\n");
	first_line = d->headers.len;
	expand(d, &d->headers, own_headers);
	expand(d, &d->headers, "%h?");
	if (fits)
		write_fitting_headers(d, s->config);
	if (d->headers.len == first_line)
		d->headers.len = 0;
	else
		expand(d, &d->headers, "\r\n");
	expand(d, &d->payload, fits && s->config->allow_msg_counter ? "" : "%P");
}

void
send_publish(struct rd *in)
{
	struct draft d = draft_begin(in);

	write_message(&d, "");
	(void)draft_send(&d);
}

enum series { SERIES_PLAIN, SERIES_ATOMIC, SERIES_FAST, SERIES_KINDS };

/* All messages are made from the same bytes. */
void
send_series(struct rd *in)
{
	static const unsigned lengths[] = { 2, 3, 10, 40, 300 };
	static const char *const atomic[] = { "Nats-Batch-Id: s\r\nNats-Batch-Sequence: %#\r\n",
		"Nats-Batch-Id: s\r\nNats-Batch-Sequence: %#\r\nNats-Batch-Commit: 1\r\n" };
	unsigned kind = choose(in, SERIES_KINDS), length = lengths[choose(in, COUNT(lengths))];
	struct draft d = draft_begin(in);
	const struct rd start = *in;
	size_t bytes = 0;

	for (bool last = false; !last; bytes += draft_send(&d)) {
		last = ++d.number == length || bytes > SERIES_BYTES;
		*in = start;
		write_message(&d, kind == SERIES_ATOMIC ? atomic[last] : "");
		if (kind == SERIES_FAST)
			must(buf_addf(&d.reply, "_INBOX.fast.f.10.ok.%u.%d.$FI", d.number, last ? 2 : d.number > 1));
	}
}

void
send_reply(struct rd *in)
{
	struct str subject = rig_reply_subject(choose(in, 16));
	struct draft d = draft_begin(in);

	if (subject.n == 0)
		return;
	must(buf_add_str(&d.subject, subject));
	expand(&d, &d.payload, "%a");
	(void)draft_send(&d);
}
