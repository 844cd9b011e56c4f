/* The copy of a connection that monitoring shows (snapshot.h). */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_jwt.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/monitor/snapshot.h"
#include "natsd-front/tls/tls.h"

static char *
copy_text(const char *s)
{
	return (s == NULL ? NULL : strdup(s));
}

/* What the last CONNECT said, be it refused, stands before what an earlier one did. */
static char *
copy_word(const char *taken, const char *unread)
{
	return (copy_text(unread != NULL ? unread : taken));
}

/* One block: the subscriptions, then all their texts.  bytes: of the texts, terminated. */
static struct snapshot_sub *
subs_block(uint32_t n, size_t bytes, char **texts)
{
	struct snapshot_sub *subs = malloc(n * sizeof(*subs) + bytes);

	if (subs != NULL)
		*texts = (char *)(subs + n);
	return (subs);
}

static char *
put_text(char **texts, struct str s)
{
	char *at = *texts;

	if (s.n > 0)
		memcpy(at, s.p, s.n);
	at[s.n] = '\0';
	*texts += s.n + 1;
	return (at);
}

static int
copy_subs(struct snapshot_conn *to, const struct conn *c)
{
	const struct sub *s;
	uint32_t n = 0;
	size_t bytes = 0;
	char *texts;

	if (c->subs.count == 0)
		return (0);
	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;)
		bytes += s->subject_n + s->queue_n + s->sid_n + 3u;
	if ((to->subs = subs_block((uint32_t)c->subs.count, bytes, &texts)) == NULL)
		return (-1);
	to->subs_bytes = c->subs.count * sizeof(*to->subs) + bytes;
	for (size_t at = 0; (s = id_table_next(&c->subs, &at)) != NULL;) {
		to->subs[n] = (struct snapshot_sub){ .account = s->account, .cid = c->cid,
			.msgs = s->delivered, .max = s->max };
		to->subs[n].subject = put_text(&texts, sub_subject(s));
		to->subs[n].queue = put_text(&texts, sub_queue(s));
		to->subs[n].sid = put_text(&texts, sub_sid(s));
		n++;
	}
	return (0);
}

static int
copy_snapshot_subs(struct snapshot_conn *to, const struct snapshot_conn *from)
{
	const struct snapshot_sub *s;
	size_t bytes = 0;
	uint32_t i;
	char *texts;

	for (i = 0; i < from->nsubs; i++) {
		s = &from->subs[i];
		bytes += strlen(s->subject) + strlen(s->queue) + strlen(s->sid) + 3u;
	}
	if ((to->subs = subs_block(from->nsubs, bytes, &texts)) == NULL)
		return (-1);
	for (i = 0; i < from->nsubs; i++) {
		s = &from->subs[i];
		to->subs[i] = *s;
		to->subs[i].subject = put_text(&texts, str_of(s->subject));
		to->subs[i].queue = put_text(&texts, str_of(s->queue));
		to->subs[i].sid = put_text(&texts, str_of(s->sid));
	}
	return (0);
}

static void
put_hex(char *to, const uint8_t *hash)
{
	unsigned i;

	for (i = 0; i < TLS_HASH_BYTES; i++)
		snprintf(to + 2 * i, 3, "%02x", hash[i]);
}

static int
copy_certs(struct snapshot_conn *to, const struct tls_peer *peer)
{
	size_t i;

	to->tls_certs = calloc(peer->ncerts, sizeof(*to->tls_certs));
	if (to->tls_certs == NULL)
		return (-1);
	for (i = 0; i < peer->ncerts; i++) {
		put_hex(to->tls_certs[i].spki_sha256, peer->certs[i].spki);
		put_hex(to->tls_certs[i].cert_sha256, peer->certs[i].whole);
		to->tls_certs[i].subject = strdup(peer->certs[i].subject);
		if (to->tls_certs[i].subject == NULL)
			return (-1);
		to->ntls_certs++;
	}
	return (0);
}

static int
copy_tls(struct snapshot_conn *to, const struct conn *c)
{
	if ((c->flags & CONN_TLS_READY) == 0)
		return (0);
	to->tls_version = tls_version(c->tls);
	to->tls_cipher = tls_cipher(c->tls);
	to->tls_first = (c->flags & CONN_TLS_FIRST) != 0;
	return (c->tls->peer != NULL && c->state != CONN_CLOSING ? copy_certs(to, c->tls->peer)
								 : 0);
}

int
snapshot_conn_copy(struct snapshot_conn *to, const struct snapshot_conn *from, bool with_subs)
{
	*to = *from;
	to->subs = NULL;
	to->leaf = NULL;
	to->tls_certs = NULL;
	to->ntls_certs = 0;
	to->user = copy_text(from->user);
	to->claims = copy_text(from->claims);
	to->name = copy_text(from->name);
	to->mqtt_client = copy_text(from->mqtt_client);
	to->lang = copy_text(from->lang);
	to->version = copy_text(from->version);
	if ((to->user == NULL) != (from->user == NULL) ||
	    (to->name == NULL) != (from->name == NULL) ||
	    (to->lang == NULL) != (from->lang == NULL) ||
	    (to->version == NULL) != (from->version == NULL))
		return (-1);
	return (with_subs && from->subs != NULL && from->nsubs > 0 ? copy_snapshot_subs(to, from) : 0);
}

static char *
copy_claims(const struct conn *c)
{
	struct buf text = BUF_INIT((size_t)8 * JWT_MAX);
	const struct login *l = auth_jwt_login(c);
	struct json_out j;
	char *copy;

	if (l == NULL && auth_issuer(c)[0] == '\0')
		return (NULL);
	json_begin(&j, &text, 0);
	json_object_begin(&j);
	json_kstr_oe(&j, "jwt", auth_jwt_token(c, false));
	json_kstr_oe(&j, "issuer_key", str_of(auth_issuer(c)));
	if (l != NULL)
		strs_write(&j, "tags", l->user.jwt.tags);
	json_object_end(&j);
	copy = json_end(&j) == 0 ? strndup((const char *)text.data, text.len) : NULL;
	buf_free(&text);
	return (copy);
}

int
snapshot_conn_of(struct snapshot_conn *to, const struct conn *c, bool with_subs)
{
	*to = (struct snapshot_conn){
		.cid = c->cid,
		.kind = c->kind->name,
		.type = conn_type_name(c),
		.port = conn_client_port(c),
		.has_uid = c->listener == LISTENER_UNIX,
		.uid = c->uid,
		.start_wall_ns = c->start_wall_ns,
		.last_wall_ns = c->last_wall_ns,
		.rtt_ns = c->rtt_ns,
		.pending_bytes = c->out.pending,
		.in_msgs = c->in_msgs,
		.out_msgs = c->out_msgs,
		.in_bytes = c->in_bytes,
		.out_bytes = c->out_bytes,
		.stalls = c->stalls,
		.throttle = throttle_report(c),
		.nsubs = (uint32_t)c->subs.count,
		.account = c->account->name,
	};
	conn_client_ip(c, to->ip);
	if (auth_shown(c)[0] != '\0')
		to->user = copy_text(auth_shown(c));
	snprintf(to->proxy, sizeof(to->proxy), "%s", auth_proxy(c));
	to->claims = copy_claims(c);
	to->name = copy_word(c->labels == NULL ? NULL : c->labels->name, auth_unread_name(c));
	to->lang = copy_word(c->labels == NULL ? NULL : c->labels->lang, auth_unread_lang(c));
	to->version = copy_word(c->labels == NULL ? NULL : c->labels->version,
	    auth_unread_version(c));
	to->mqtt_client = copy_text(c->labels == NULL ? NULL : c->labels->client_id);
	if (c->state != CONN_CLOSING && leaf_is_established(c) && (to->leaf = leaf_report(c)) == NULL)
		return (-1);
	if (copy_tls(to, c) != 0)
		return (-1);
	return (with_subs ? copy_subs(to, c) : 0);
}

void
snapshot_conn_clear(struct snapshot_conn *c)
{
	uint32_t i;

	for (i = 0; i < c->ntls_certs; i++)
		free(c->tls_certs[i].subject);
	free(c->tls_certs);
	free(c->subs);
	free(c->user);
	free(c->leaf);
	free(c->claims);
	free(c->name);
	free(c->mqtt_client);
	free(c->lang);
	free(c->version);
}
