#include "config.h"

#include "natsd-front/client/client_image.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/conn/trace.h"

static bool
has(const struct conn *c, enum conn_flag flag)
{
	return ((c->flags & flag) != 0);
}

void
client_pack(const struct conn *c, struct image_out *out)
{
	static const struct conn_labels none;
	const struct conn_labels *l = c->labels != NULL ? c->labels : &none;
	const struct sub *s;

	conn_pack(c, IMAGE_KIND_CLIENT, out);
	image_put_client(out, &(struct image_client){ .verbose = has(c, CONN_VERBOSE), .pedantic = has(c, CONN_PEDANTIC),
	    .echo = has(c, CONN_ECHO), .headers = has(c, CONN_HEADERS_WANTED), .no_responders = has(c, CONN_NO_RESPONDERS),
	    .tls_required = has(c, CONN_TLS_WANTED), .has_connected = has(c, CONN_CONNECTED), .has_pinged = has(c, CONN_FIRST_PONG),
	    .was_pinged = has(c, CONN_RTT_STARTED), .is_labelled = has(c, CONN_LABELLED), .is_traced = has(c, CONN_TRACED),
	    .protocol = c->protocol, .name = str_of(l->name), .lang = str_of(l->lang), .version = str_of(l->version),
	    .label = str_of(l->text), .subs_made = c->subs_made });
	auth_pack(c, out);
	throttle_pack(c, out);
	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;)
		image_put_sub(out, &(struct image_sub){ .sid = sub_sid(s), .subject = sub_subject(s), .queue = sub_queue(s),
		    .number = s->number, .delivered = s->delivered, .max = sub_max(s) });
	grants_pack(c->grants, out);
	conn_pack_input(c, out);
}

static bool
copy(char **to, struct str from)
{
	return (from.n == 0 || (*to = strndup(from.p, from.n)) != NULL);
}

static bool
take_labels(struct conn *c, const struct image_client *r)
{
	if (r->name.n + r->lang.n + r->version.n + r->label.n == 0)
		return (true);
	return ((c->labels = calloc(1, sizeof(*c->labels))) != NULL && copy(&c->labels->name, r->name) &&
	    copy(&c->labels->lang, r->lang) && copy(&c->labels->version, r->version) && copy(&c->labels->text, r->label));
}

static void
set(struct conn *c, enum conn_flag flag, bool is)
{
	c->flags = is ? c->flags | flag : c->flags & ~(uint32_t)flag;
}

int
client_unpack(struct conn *c, const struct image_client *r, struct err *e)
{
	set(c, CONN_VERBOSE, r->verbose);
	set(c, CONN_PEDANTIC, r->pedantic);
	set(c, CONN_ECHO, r->echo);
	set(c, CONN_HEADERS_WANTED, r->headers);
	set(c, CONN_HEADERS, r->headers && c->worker->settings->headers);
	set(c, CONN_NO_RESPONDERS, r->no_responders);
	set(c, CONN_TLS_WANTED, r->tls_required);
	set(c, CONN_CONNECTED, r->has_connected);
	set(c, CONN_FIRST_PONG, r->has_pinged);
	set(c, CONN_RTT_STARTED, r->was_pinged);
	set(c, CONN_LABELLED, r->is_labelled);
	trace_this(c, r->is_traced);
	c->protocol = r->protocol != 0;
	c->subs_made = r->subs_made;
	return (take_labels(c, r) ? 0 : err_set(e, "no memory"));
}

/* As in a reload, a subscription stays although a limit has been lowered. */
int
client_unpack_sub(struct conn *c, const struct image_sub *r, struct err *e)
{
	uint64_t made = c->subs_made;
	struct sub *s;

	if (!auth_is_admitted(c))
		return (err_set(e, "its connection has not logged in"));
	if (r->sid.n == 0 || !parser_is_word(r->sid) || !parser_is_word(r->subject) || !parser_is_word(r->queue) ||
	    !subject_valid_sub(r->subject) || sub_map_find(&c->subs, r->sid) != NULL)
		return (err_set(e, "it is invalid"));
	if (!client_is_permitted(c, r->subject, r->queue, r->sid))
		return (0);
	if ((s = client_subscribe(c, r->subject, r->queue, r->sid)) == NULL)
		return (err_set(e, "no memory"));
	c->subs_made = made;
	s->number = r->number;
	s->delivered = r->delivered;
	sub_set_max(s, r->max);
	return (0);
}
