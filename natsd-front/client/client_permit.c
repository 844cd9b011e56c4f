/* A connection whose permissions change while it is there (client.md 11.6). */
#include "config.h"

#include "common/text/quote.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/base/text.h"

#define QUOTED_MAX (TEXT_ERR_MAX - 128)

static void
tell_removed(struct conn *c, const struct sub *s)
{
	char subject[QUOTED_MAX], queue[QUOTED_MAX], sid[QUOTED_MAX], who[AUTH_TEXT_MAX];
	bool queued = sub_queue(s).n != 0;

	quote_into(subject, sizeof(subject), sub_subject(s));
	quote_into(queue, sizeof(queue), sub_queue(s));
	quote_into(sid, sizeof(sid), sub_sid(s));
	auth_text(c, who);
	if (queued) {
		conn_errf(c, "Permissions Violation for Subscription to %s using queue %s (sid %s)",
		    subject, queue, sid);
		log_info("Removed sub %s using queue %s (sid %s) for %s - not authorized", subject,
		    queue, sid, who);
	} else {
		conn_errf(c, "Permissions Violation for Subscription to %s (sid %s)", subject, sid);
		log_info("Removed sub %s (sid %s) for %s - not authorized", subject, sid, who);
	}
}

/* False: it is not allowed any more. */
static bool
keep_sub(struct conn *c, const struct sub *s)
{
	if (c->permit == NULL)
		return (true);
	return (permit_subscribe(c->permit, sub_subject(s), sub_queue(s)) &&
	    grants_subscribed(&c->grants, c->permit, sub_subject(s), sub_queue(s)) == 0);
}

void
client_permit_moved(struct conn *c, const struct permit *from)
{
	struct sub *s;

	if (c->grants != NULL)
		grants_moved(c->grants, from, c->permit);
	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;) {
		if (keep_sub(c, s))
			continue;
		tell_removed(c, s);
		client_drop_sub(c, s);
		at--;
	}
}
