/*
 * Drills that ask what tests/js has recorded from nats-server, and expect its answers.  tests/js/record and the
 * files themselves describe their formats.
 */
#include "config.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/cluster/drill/drill.h"

#define LINES_MAX 1024u
#define HEARD_MAX 1024u
#define SUBSCRIPTIONS_MAX 32u
#define HEARING_NS (5 * SECONDS)
#define PIN_HEADER "Nats-Pin-Id: "
#define ID_CHARS 22

/* What a talk has heard so far. */
struct talk {
	const char *heard[HEARD_MAX];
	const char *acks[HEARD_MAX]; /* the reply subjects of deliveries */
	unsigned heard_count, judged_count, ack_count;
	const char *flow, *pin;
	struct subscription *subscriptions[SUBSCRIPTIONS_MAX];
	unsigned subscription_count;
};

/* The lines that are no comments, and then NULL. */
static char **
read_lines(const char *name)
{
	FILE *file = fopen(text_of("%s/recorded/%s", cluster.programs, name), "re");
	char **lines = allocate(LINES_MAX * sizeof(*lines));
	char *line = NULL;
	size_t count = 0, room = 0;

	if (file == NULL)
		lockstep_fail("the recorded answers are missing");
	while (count + 1 < LINES_MAX && getline(&line, &room, file) > 0) {
		line[strcspn(line, "\n")] = '\0';
		if (line[0] != '#') {
			lines[count++] = line;
			line = NULL;
		}
	}
	free(line);
	fclose(file);
	return (lines);
}

/* Cuts the text at the next sign.  Behind the last part come empty ones. */
static char *
cut(char **rest, const char *sign)
{
	static char none[] = "";

	return (*rest == NULL ? none : strsep(rest, sign));
}

/* ---- configurations ---- */

static const struct reply *
ask_exactly(const char *verb, const char *body)
{
	const struct reply *r = request_next(client_send(drill.user, NULL, text_of("$JS.API.%s", verb), "", str_of(body)), HEARING_NS);

	confirm(r != NULL, text_of("%s %s is answered", verb, body));
	return (r);
}

static void
prepare(const char *verb, const char *body)
{
	confirm(succeeded(ask_exactly(verb, body)), text_of("%s %s succeeds", verb, body));
}

/* The record has only the error or the configuration, in braces. */
static const struct reply *
compare(const char *verb, const char *body, const char *answer)
{
	const struct reply *r = ask_exactly(verb, body);
	const char *member = answer + strlen("= {");

	confirm(memmem(r->packet->payload.p, r->packet->payload.n, member, strlen(member) - 1) != NULL,
	    text_of("%s %s gets %s, not %s", verb, body, answer, r->packet->payload.p));
	return (r);
}

static void
ask_for_stream(const char *old, const char *wanted, const char *answer)
{
	if (old != NULL)
		prepare("STREAM.CREATE.A", old);
	if (succeeded(compare(old != NULL ? "STREAM.UPDATE.A" : "STREAM.CREATE.A", wanted, answer)) || old != NULL)
		prepare("STREAM.DELETE.A", "");
}

static void
delete_consumer_of(const struct reply *r)
{
	if (succeeded(r))
		(void)ask_exactly(text_of("CONSUMER.DELETE.S.%s", reply_text(r, "name")), "");
}

static void
ask_for_consumer(char *rest, const char *answer)
{
	const char *verb = text_of("CONSUMER.%s", cut(&rest, "\t")), *first = cut(&rest, "\t");
	const struct reply *old = rest == NULL ? NULL : ask_exactly(verb, first);

	delete_consumer_of(compare(verb, rest == NULL ? first : rest, answer));
	delete_consumer_of(old);
}

static void
replay_configs(const char *name)
{
	for (char **line = read_lines(name); *line != NULL; line++) {
		char *rest = *line;
		const char *what = cut(&rest, " "), *old = strcmp(what, "update") == 0 ? cut(&rest, "\t") : NULL;

		if (strcmp(what, "other") == 0) {
			prepare(text_of("STREAM.CREATE.%s", json_string_value(member_at(json_loads(rest, 0, NULL), "name"))), rest);
		} else if (strcmp(what, "stream") == 0) {
			(void)ask_exactly("STREAM.DELETE.S", "");
			prepare("STREAM.CREATE.S", rest);
		} else if (strcmp(what, "consumer") == 0) {
			ask_for_consumer(rest, *++line);
		} else {
			ask_for_stream(old, rest, *++line);
		}
	}
}

void
replay_stream_configs(void)
{
	replay_configs("stream_config.txt");
}

void
replay_consumer_configs(void)
{
	replay_configs("consumer_config.txt");
}

/* ---- what a talk hears ---- */

static const char *
replace_all(const char *text, const char *word, const char *by)
{
	const char *done = "";

	for (const char *at; (at = strstr(text, word)) != NULL; text = at + strlen(word))
		done = text_of("%s%.*s%s", done, (int)(at - text), text, by);
	return (text_of("%s%s", done, text));
}

static bool
take(const struct subscription *s, const struct packet *given)
{
	const struct packet *m = packet_copy(given);
	const char *pin = strstr(m->headers.p, PIN_HEADER);
	struct talk *t = s->owner;

	if (t->heard_count == HEARD_MAX)
		lockstep_fail("a talk is too long");
	if (str_starts(m->reply, STR("$JS.ACK")))
		t->acks[t->ack_count++] = m->reply.p;
	if (str_starts(m->reply, STR("$JS.FC")))
		t->flow = m->reply.p;
	if (pin != NULL)
		t->pin = text_of("%.*s", ID_CHARS, pin + strlen(PIN_HEADER));
	t->heard[t->heard_count++] = text_of("%s %s %s%s", m->subject.p, m->reply.n > 0 ? m->reply.p : "-",
	    replace_all(m->headers.p, "\r\n", "|"), m->payload.p);
	trace(NULL, "the talk hears %.400s", t->heard[t->heard_count - 1]);
	return (true);
}

static size_t
run_of(const char *text, int (*is_kind)(int))
{
	size_t n = 0;

	while (is_kind((unsigned char)text[n]))
		n++;
	return (n);
}

/* The record has a capital word in place of each time, duration and random name, and "x*N" for N times "x". */
static bool
is_like(const char *recorded, const char *heard)
{
	for (char before = '\0'; *recorded != '\0'; before = recorded[-1]) {
		size_t word = run_of(recorded, isupper);
		char *end;

		if (word == 4 && strncmp(recorded, "TIME", word) == 0 && isdigit((unsigned char)*heard)) {
			heard += strspn(heard, "0123456789-:.TZ");
		} else if (word > 0 && word <= 3 && before != '\0' && strchr(":.\" ", before) != NULL &&
		    (strncmp(recorded, heard, word) != 0 || run_of(recorded, isalnum) != run_of(heard, isalnum)) &&
		    strstr(" N T ID PIN ", text_of(" %.*s ", (int)run_of(recorded, isalnum), recorded)) != NULL) {
			heard += run_of(heard, isalnum);
		} else if (strncmp(recorded, "x*", 2) == 0 && strtoul(recorded + 2, &end, 10) == strspn(heard, "x")) {
			heard += strspn(heard, "x");
			word = (size_t)(end - recorded);
		} else if (*recorded == *heard++) {
			word = 1;
		} else {
			return (false);
		}
		recorded += word;
	}
	return (*heard == '\0');
}

/* The answers to one line may come in any order. */
static void
judge_answer(struct talk *t, const char *said, const char *recorded, unsigned end)
{
	unsigned i = t->judged_count;
	const char *first = i < t->heard_count ? t->heard[i] : "nothing";

	while (i < end && i < t->heard_count && !is_like(recorded, t->heard[i]))
		i++;
	confirm(i < end && i < t->heard_count, text_of("\"%.300s\" gets %s, not %s", said, recorded, first));
	t->heard[i] = first;
	t->judged_count++;
}

/* ---- what a talk says ---- */

static void
subscribe(struct talk *t, const char *subject, const char *queue)
{
	t->subscriptions[t->subscription_count++] = router_subscribe(0, &(struct subscription){ .account = ACCOUNT_GLOBAL,
	    .subject = str_of(subject), .queue = str_of(queue), .take = take, .owner = t });
}

static void
unsubscribe(struct talk *t, const char *subject)
{
	for (unsigned i = t->subscription_count; i-- > 0;)
		if (str_eq(t->subscriptions[i]->subject, str_of(subject))) {
			router_unsubscribe(t->subscriptions[i]);
			t->subscriptions[i] = t->subscriptions[--t->subscription_count];
		}
}

static void
publish_line(struct talk *t, const char *subject, const char *payload, const char *headers)
{
	struct packet m = { .account = ACCOUNT_GLOBAL, .source = FROM_CLIENT, .subject = str_of(subject), .reply = STR("_I.x"),
		.headers = str_of(replace_all(headers, "|", "\r\n")), .payload = str_of(replace_all(payload, "PIN", t->pin)) };

	if (strncmp(payload, "x*", 2) == 0) {
		m.payload.n = strtoul(payload + 2, NULL, 10);
		m.payload.p = memset(allocate(m.payload.n), 'x', m.payload.n);
	}
	trace(NULL, "the talk says %s %.400s", subject, payload);
	if (!front_publish(servers, &m))
		(void)router_publish(0, &(struct packet){ .account = ACCOUNT_GLOBAL, .subject = m.reply,
		    .headers = str_of(text_of("NATS/1.0 503\r\nNats-Subject: %s\r\n\r\n", subject)) });
}

static void
say(struct talk *t, const char *line)
{
	char *rest = text_of("%s", line + 2);
	const char *subject = cut(&rest, "\t"), *payload = cut(&rest, "\t");
	unsigned long number = strtoul(subject, NULL, 10);

	if (line[0] == 'a')
		subject = t->acks[(number == 0 ? t->ack_count : number) - 1];
	if (line[0] == '+')
		subscribe(t, subject, payload);
	else if (line[0] == '-')
		unsubscribe(t, subject);
	else if (line[0] != 'w')
		publish_line(t, line[0] == 'f' ? t->flow : subject, payload, cut(&rest, "\t"));
}

/* Subjects for acknowledgements have the hash of the account in which they were recorded. */
static void
enable_global_account(struct options *o)
{
	o->access->accounts[0].jetstream.enabled = true;
}

/* prefix: what the record leaves out of each answer. */
static void
replay_talk(const char *name, const char *prefix)
{
	struct talk *t = allocate(sizeof(*t));

	drill.adjust = enable_global_account;
	stage_start(1);
	t->pin = "";
	subscribe(t, "_I.*", "");
	for (char **line = read_lines(name); *line != NULL;) {
		const char *said = *line++;
		int64_t deadline = now() + HEARING_NS;
		unsigned end = t->judged_count;

		say(t, said);
		for (char **answer = line; *answer != NULL && **answer == '='; answer++)
			end++;
		do
			fiber_sleep(MS);
		while (t->heard_count < end && now() < deadline);
		for (; t->judged_count < end; line++)
			judge_answer(t, said, text_of("%s%s", prefix, *line + 2), end);
	}
}

static void
replay_talks(const char *first, const char *second)
{
	replay_talk(first, "");
	stage_clear();
	replay_talk(second, "");
}

void
replay_streams(void)
{
	replay_talk("streams.talk", "_I.x - ");
}

void
replay_consumers(void)
{
	replay_talks("consumers.talk", "group.talk");
}

void
replay_reads(void)
{
	replay_talks("direct.talk", "counter.talk");
}

void
replay_deliveries(void)
{
	replay_talks("push.talk", "retention.talk");
}
