/* MSG and HMSG: a message as a client receives it. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/num.h"
#include "natsd-front/client/client_priv.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/deliver/fan.h"

/* How this receiver sees the message. */
struct shape {
	const char *verb;
	size_t verb_n; /* 4 or 5; at least 5 bytes can be read */
	struct str line;
	struct str body;
	bool joined;
};

static bool
make_plain_line(struct delivery *d)
{
	struct fan *f = d->w->fan;
	size_t want = MSG_LINE_MAX(d->msg->reply.n);

	if (d->plain_line.n != 0)
		return (true);
	if (ARRAY_RESERVE(f->line, f->line_size, want) != 0)
		return (false);
	d->plain_line = (struct str){ f->line, msg_line_plain(f->line, d->msg) };
	return (true);
}

static bool
shape_for(struct delivery *d, const struct conn *c, struct shape *s)
{
	const struct msg *m = d->msg;

	if (m->hdr == 0 || (c->flags & CONN_HEADERS) != 0) {
		*s = (struct shape){ m->hdr == 0 ? "MSG " : "HMSG ", m->hdr == 0 ? 4 : 5, m->line,
			m->body, m->joined };
		return (true);
	}
	if (!make_plain_line(d))
		return (false);
	*s = (struct shape){ "MSG ", 4, d->plain_line,
		{ m->body.p + m->hdr, m->body.n - m->hdr }, false };
	return (true);
}

/* "MSG subject sid", without what comes behind. */
static char *
write_head(char *p, const struct shape *s, struct str subject, struct str sid)
{
	memcpy(p, s->verb, 5); /* a constant size needs no call */
	p += s->verb_n;
	memcpy(p, subject.p, subject.n);
	p += subject.n;
	*p++ = ' ';
	memcpy(p, sid.p, sid.n);
	return (p + sid.n);
}

static bool
write_copied(struct delivery *d, struct conn *c, const struct shape *s, struct str sid)
{
	size_t head = s->verb_n + d->msg->subject.n + 1 + sid.n;
	size_t n = head + s->line.n + s->body.n + 2;
	char *p = (char *)conn_room(c, n);

	if (p == NULL)
		return (false);
	p = write_head(p, s, d->msg->subject, sid);
	if (s->joined) {
		memcpy(p, s->line.p, s->line.n + s->body.n + 2);
	} else {
		memcpy(p, s->line.p, s->line.n);
		memcpy(p + s->line.n, s->body.p, s->body.n);
		p[s->line.n + s->body.n] = '\r';
		p[s->line.n + s->body.n + 1] = '\n';
	}
	conn_wrote(c, n);
	return (true);
}

static bool
write_shared(struct delivery *d, struct conn *c, const struct shape *s, struct str sid)
{
	size_t n = s->verb_n + d->msg->subject.n + 1 + sid.n + s->line.n;
	size_t skip = d->msg->body.n - s->body.n;
	char *p;

	if (!delivery_share(d)) {
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
		return (false);
	}
	if ((p = (char *)conn_room(c, n)) == NULL)
		return (false);
	p = write_head(p, s, d->msg->subject, sid);
	memcpy(p, s->line.p, s->line.n);
	out_commit(&c->out, n);
	conn_refer(c, d->blob, d->blob_at + skip, s->body.n + 2);
	return (true);
}

/* The log, with the message where it was written to, before its subscription may go. */
static void
trace_here(const struct delivery *d, const struct conn *c, const struct sub *sub,
    const struct shape *s)
{
	char head[LOG_TEXT_MAX];
	struct str sid = sub_sid(sub);
	size_t n = s->verb_n + d->msg->subject.n + 1 + sid.n;

	if (sub->delivered + 1 == sub_max(sub))
		conn_log(c, LOG_LVL_DEBUG, "Auto-unsubscribe limit of %llu reached for sid '" STR_FMT
		    "'", (unsigned long long)sub_max(sub), STR_ARG(sid));
	if (!log_traces() || n > sizeof(head))
		return;
	write_head(head, s, d->msg->subject, sid);
	trace_delivery(c, (struct str){ head, n }, s->line, s->body,
	    s->body.n == d->msg->body.n ? d->msg->hdr : 0);
}

ssize_t
client_write_msg(struct delivery *d, struct sub *sub)
{
	struct conn *c = sub->conn;
	struct shape shape;
	bool ok;

	if (!shape_for(d, c, &shape)) {
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
		return (-1);
	}
	ok = shape.body.n < MSG_SHARE_MIN ? write_copied(d, c, &shape, sub_sid(sub))
					  : write_shared(d, c, &shape, sub_sid(sub));
	if (!ok)
		return (-1);
	if (log_debugs() || log_traces())
		trace_here(d, c, sub, &shape);
	return ((ssize_t)shape.body.n);
}

/* "HMSG <reply> <sid> <n> <n>\r\nNATS/1.0 503\r\nNats-Subject: <subject>\r\n\r\n\r\n" */
void
client_write_no_responders(struct sub *sub, struct str subject, struct str reply)
{
	static const char head[] = "NATS/1.0 503\r\nNats-Subject: ";
	struct conn *c = sub->conn;
	struct str sid = sub_sid(sub);
	size_t n = sizeof(head) - 1 + subject.n + 4;
	char size[24], *p;
	unsigned digits = num_put_u64(size, n);
	size_t total = 5 + reply.n + 1 + sid.n + 1 + digits + 1 + digits + 2 + n + 2;

	p = (char *)conn_room(c, total);
	if (p == NULL)
		return;
#define PUT(from, len) (memcpy(p, from, len), p += (len))
	PUT("HMSG ", 5);
	PUT(reply.p, reply.n);
	*p++ = ' ';
	PUT(sid.p, sid.n);
	*p++ = ' ';
	PUT(size, digits);
	*p++ = ' ';
	PUT(size, digits);
	PUT("\r\n", 2);
	PUT(head, sizeof(head) - 1);
	PUT(subject.p, subject.n);
	PUT("\r\n\r\n\r\n", 6);
#undef PUT
	conn_wrote(c, total);
}
