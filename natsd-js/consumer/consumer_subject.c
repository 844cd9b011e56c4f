/*
 * Where a consumer listens: for acknowledgements and, with flow control, for answers, both in two forms
 * (jetstream-consumers.md 10); and what it wants to know about its deliver subject.
 */
#include "config.h"

#include <stdio.h>

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/jetstream/names.h"

#define SUBJECT_MAX (2 * JS_NAME_MAX + 40)

static const struct form {
	bool flow;
	const char *head, *tail;
	bool account; /* behind the head it has its hash */
} forms[] = {
	{ false, "$JS.ACK.", ".*.*.*.*.*", false },
	{ false, "$JS.ACK._.", ".*.*.*.*.>", true },
	{ true, "$JS.FC.", ".*", false },
	{ true, "$JS.FC._.", ".*", true },
};
#define FORMS (sizeof(forms) / sizeof(*forms))

/* The same in every life. */
static uint64_t
sid_of(const struct js_consumer *c, unsigned form)
{
	return ((c->id + form) | UINT64_C(1) << 63);
}

static bool
listens(const struct js_consumer *c, const struct form *f)
{
	return (f->flow ? c->config->flow_control : consumer_acks(c));
}

static struct str
subject_of(const struct js_consumer *c, const struct form *f, char text[SUBJECT_MAX])
{
	char account[NAME_SHORT] = "";
	int n;

	if (f->account)
		name_hash(str_of(c->stream->account->name), account);
	n = snprintf(text, SUBJECT_MAX, "%s%s%s" STR_FMT ".%s%s", f->head, account, f->account ? "." : "",
	    STR_ARG(c->stream->config->name), c->name, f->tail);
	return ((struct str){ text, n < 0 ? 0 : (size_t)n });
}

int
consumer_slots(struct jetstream *js, struct js_consumer *c, bool add)
{
	uint64_t by_name = js_name_key(c->stream->uid, str_of(c->name));

	if (add)
		(void)js_slot_add(js, by_name, c->stream, c); /* else it is found in the list */
	else
		js_slot_drop(js, by_name);
	for (unsigned i = 0; i < FORMS; i++)
		if (!add)
			js_slot_drop(js, sid_of(c, i));
		else if (js_slot_add(js, sid_of(c, i), c->stream, c) != 0)
			return (-1);
	return (0);
}

static void
watch(const struct js_consumer *c, struct hub_link *link)
{
	struct frame_watch f = { .account = c->stream->account->id, .id = sid_of(c, 0),
		.subject = c->config->deliver_subject, .queue = c->config->deliver_group };

	if (consumer_is_push(c->config) && link != NULL)
		hub_watch(link, &f);
}

/* Another front counts its changes anew. */
void
consumer_subscribe(struct js_consumer *c, struct hub *h)
{
	char text[SUBJECT_MAX];

	c->push.heard = false;
	c->push.change = 0;
	for (unsigned i = 0; i < FORMS; i++)
		if (listens(c, &forms[i]))
			hub_subscribe(h, c->stream->account->id, sid_of(c, i), subject_of(c, &forms[i], text), STR_NONE);
	watch(c, hub_front(h, 0));
}

void
consumer_listen(struct js_consumer *c, struct hub_link *link)
{
	char text[SUBJECT_MAX];

	for (unsigned i = 0; i < FORMS; i++)
		if (listens(c, &forms[i]))
			hub_interest(link, c->stream->account->id, sid_of(c, i), subject_of(c, &forms[i], text), STR_NONE);
	watch(c, link);
}

void
consumer_listen_no_more(struct js_consumer *c, struct hub_link *link)
{
	for (unsigned i = 0; i < FORMS && link != NULL; i++)
		if (listens(c, &forms[i]))
			hub_no_interest(link, c->stream->account->id, sid_of(c, i));
	if (consumer_is_push(c->config) && link != NULL)
		hub_unwatch(link, c->stream->account->id, sid_of(c, 0));
}
