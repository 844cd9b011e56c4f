/*
 * The hub and the front, as natsd-js sees them.  There is one account.
 */
#include "config.h"

#include "common/subject/subject.h"
#include "tests/fuzz/js/rig_priv.h"

#define INTERESTS_MAX 1024u
#define REQUESTS_MAX 16384u
#define ECHOES_MAX 2000u /* of natsd-js's own messages that return to it; configurations can make circles */
#define REPLIES 16u

struct interest { /* a subscription or a watch */
	uint64_t id;
	char *subject;
	bool is_watch;
	int heard; /* as last reported; -1: not yet */
};

struct stored_request {
	struct frame_msg msg;
	char *text; /* NULL: it is finished */
	uint64_t verdict;
};

static struct {
	struct interest interests[INTERESTS_MAX];
	unsigned interest_count;
	bool interests_changed;
	uint64_t reports;
	struct stored_request requests[REQUESTS_MAX];
	size_t count, fed, unfinished, echoes;
	uint64_t serials[FRAME_LANES];
	char *replies[REPLIES];
	unsigned reply_count;
} front;

static char *
text_of(struct str s)
{
	return (must_have(strndup(s.n == 0 ? "" : s.p, s.n)));
}

/* ---- interest ---- */

static void
remove_interest(uint64_t id, bool is_watch)
{
	for (unsigned i = 0; i < front.interest_count; i++)
		if (front.interests[i].id == id && front.interests[i].is_watch == is_watch) {
			free(front.interests[i].subject);
			front.interests[i] = front.interests[--front.interest_count];
			front.interests_changed = true;
			return;
		}
}

static void
add_interest(uint64_t id, struct str subject, bool is_watch)
{
	if (is_watch ? !subject_valid_publish(subject) : !subject_valid(subject) || !subject_valid_sub(subject))
		bug("the front would restart natsd-js for its interest in " STR_FMT, STR_ARG(subject));
	remove_interest(id, is_watch);
	if (front.interest_count < INTERESTS_MAX)
		front.interests[front.interest_count++] = (struct interest){ id, text_of(subject), is_watch, -1 };
	front.interests_changed = true;
}

static bool
is_for_client(struct str subject)
{
	return (str_starts(subject, STR("_INBOX.")));
}

static bool
subscribes(const struct interest *in, struct str subject)
{
	return (!in->is_watch && subject_matches(subject, str_of(in->subject)));
}

static bool
is_heard(struct str subject)
{
	for (unsigned i = 0; i < front.interest_count; i++)
		if (subscribes(&front.interests[i], subject))
			return (true);
	return (is_for_client(subject));
}

/* A report may change the list, so each one ends the search. */
static bool
report_one(struct hub *h)
{
	for (struct interest *in = front.interests; in < front.interests + front.interest_count; in++)
		if (in->is_watch && in->heard != is_heard(str_of(in->subject))) {
			in->heard = is_heard(str_of(in->subject));
			jetstream_heard(h->js, &(struct frame_heard){ .account = ACCOUNT_GLOBAL, .id = in->id,
			    .change = ++front.reports, .heard = (uint32_t)in->heard });
			return (true);
		}
	return (false);
}

/* ---- requests ---- */

static void
queue_request(uint64_t sid, const struct rig_message *m)
{
	struct stored_request *r = &front.requests[front.count];
	char *at;

	if (front.count == REQUESTS_MAX)
		return;
	front.count++;
	front.unfinished++;
	at = must_alloc(m->subject.n + m->reply.n + m->headers.n + m->payload.n);
	*r = (struct stored_request){ .text = at, .msg = { .account = ACCOUNT_GLOBAL, .sid = sid,
		.flags = m->reply.n > 0 && is_heard(m->reply) ? FRAME_MSG_REPLY_HEARD : 0 } };
	r->msg.subject = str_place(&at, m->subject);
	r->msg.reply = str_place(&at, m->reply);
	r->msg.headers = str_place(&at, m->headers);
	r->msg.payload = str_place(&at, m->payload);
}

/* Only mirrors and sources see the subject that a delivery shows. */
static void
route(struct str to, const struct rig_message *m)
{
	for (const struct interest *in = front.interests; in < front.interests + front.interest_count; in++) {
		struct rig_message seen = *m;

		if (!subscribes(in, to))
			continue;
		if ((in->id & FRAME_SID_DELIVERIES) == 0)
			seen.subject = to;
		queue_request(in->id, &seen);
	}
}

void
rig_send(const struct rig_message *m)
{
	route(m->subject, m);
}

static void
finish(uint64_t at)
{
	front.unfinished -= front.requests[at].text != NULL;
	free(front.requests[at].text);
	front.requests[at].text = NULL;
}

void
front_feed(struct hub *h)
{
	while (front.interests_changed && !steps_spent())
		front.interests_changed = report_one(h);
	while (front.fed < front.count && !steps_spent()) {
		const struct stored_request *r = &front.requests[front.fed++];

		steps_take(1);
		if (r->text != NULL)
			jetstream_message(h->js, &(struct hub_request){ .at = front.fed - 1, .end = front.fed,
			    .verdict = r->verdict, .msg = r->msg });
	}
}

bool
front_has_input(void)
{
	return (front.fed < front.count || front.interests_changed);
}

size_t
front_unfinished(void)
{
	return (front.unfinished);
}

void
front_forget_js(void)
{
	while (front.interest_count > 0)
		free(front.interests[--front.interest_count].subject);
	front.fed = 0;
}

void
front_reset(void)
{
	front_forget_js();
	while (front.count > 0)
		finish(--front.count);
	for (unsigned i = 0; i < REPLIES; i++) {
		free(front.replies[i]);
		front.replies[i] = NULL;
	}
	front.reply_count = 0;
	front.echoes = 0;
	memset(front.serials, 0, sizeof(front.serials));
}

/* ---- output ---- */

struct str
rig_reply_subject(unsigned age)
{
	const char *reply = front.replies[(front.reply_count - 1 - age) % REPLIES];

	return (reply == NULL ? STR_NONE : str_of(reply));
}

static void
take_publish(const struct frame_pub *f)
{
	struct str to = f->tail.to.n > 0 ? f->tail.to : f->subject;
	uint64_t *serial = &front.serials[f->tail.serial >> FRAME_LANE_SHIFT];

	if (f->tail.serial <= *serial)
		return;
	*serial = f->tail.serial;
	if (is_for_client(to) && f->reply.n > 0) {
		char **slot = &front.replies[front.reply_count++ % REPLIES];

		free(*slot);
		*slot = text_of(f->reply);
	}
	if (f->account == ACCOUNT_GLOBAL && !is_for_client(to) && is_heard(to) && front.echoes++ < ECHOES_MAX)
		route(to, &(struct rig_message){ f->subject, f->reply, f->headers, f->payload });
}

int
hub_send(struct hub_link *link, uint16_t type, struct str frame)
{
	struct rd in = rd_of(frame.p, frame.n);
	struct frame_unsub unsub;
	struct frame_pub pub;
	struct frame_sub sub;

	(void)link;
	if (type == FRAME_PUB && frame_pub_decode(&in, &pub) == 0)
		take_publish(&pub);
	else if (type == FRAME_SUB && frame_sub_decode(&in, &sub) == 0)
		hub_subscribe(NULL, sub.account, sub.sid, sub.subject, sub.queue);
	else if (type == FRAME_UNSUB && frame_unsub_decode(&in, &unsub) == 0)
		remove_interest(unsub.sid, false);
	else
		bug("natsd-js has sent a broken %s", frame_name(type));
	return (0);
}

/* ---- the rest of hub.h ---- */

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters) */

void
hub_subscribe(struct hub *h, uint32_t account, uint64_t sid, struct str subject, struct str queue)
{
	if (account == ACCOUNT_GLOBAL)
		add_interest(sid, subject, false);
}

int
hub_watch(struct hub_link *link, const struct frame_watch *f)
{
	bool is_full = front.interest_count == INTERESTS_MAX;

	add_interest(f->id, f->subject, true);
	return (is_full ? -1 : 0);
}

void
hub_unwatch(struct hub_link *link, uint32_t account, uint64_t id)
{
	remove_interest(id, true);
}

const struct doorbell *
hub_bell(const struct hub *h)
{
	static const struct doorbell none = { .wait = -1, .ring = -1 };

	return (&none);
}

void hub_finish(struct hub *h, const struct hub_place *p) { finish(p->at); }
void hub_finished_before(struct hub *h, const struct hub_place *p) { finish(p->at); }
void hub_done(struct hub_link *link, uint64_t at, uint64_t end) { finish(at); }
void hub_keep_verdict(struct hub *h, const struct hub_place *p, uint64_t verdict) { front.requests[p->at].verdict = verdict; }

const struct options *hub_options(const struct hub *h) { return (&h->options); }
const struct account_table *hub_accounts(const struct hub *h) { return (h->accounts); }
uint32_t hub_life(const struct hub *h) { return (h->life); }
struct hub_link *hub_front(struct hub *h, uint32_t thread) { return ((void *)&front); }
bool hub_is_behind(const struct hub *h) { return (front.fed < front.count); }
bool hub_flush(struct hub *h) { return (true); }

struct hub_link *hub_sibling(struct hub *h) { return (NULL); }
int64_t hub_notice(struct hub *h) { return (0); }
void hub_tell_impact(struct hub *h, const struct ctl_impact *m) {}
bool hub_is_held(const struct hub_link *link) { return (false); }
bool hub_has_ended(const struct hub *h, enum role other) { return (false); }
bool hub_restarting(const struct hub *h) { return (false); }
bool hub_after_fault(const struct hub *h) { return (false); }
bool hub_adopt(struct hub *h, void (*fn)(void *), void *arg) { return (false); }
size_t hub_spilled_bytes(const struct hub *h) { return (0); }
void hub_wait_ended(struct hub *h) {}
void hub_progress(struct hub *h) {}
void hub_work(struct hub *h, const struct hub_place *p, bool working) {}
void hub_traced(const struct hub_request *rq, const struct frame_traced *f) {}
void hub_tell_account(struct hub *h, const struct frame_account *f) {}

/* NOLINTEND(misc-unused-parameters) */
