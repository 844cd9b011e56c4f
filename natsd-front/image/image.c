#include "config.h"

#include "natsd-front/image/image.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <errno.h>
#include <sodium.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cursor.h"

#define MAGIC "natsdimg"
#define HEAD_BYTES (sizeof(MAGIC) - 1 + sizeof(uint32_t))
#define RECORD_HEAD_BYTES (sizeof(uint16_t) + sizeof(uint32_t))
#define RECORD_MAX ((size_t)INT32_MAX)
#define CIPHER_BLOCK_BYTES 64u
/* Sums of a few such values, and of the clocks, cannot overflow. */
#define DISTANCE_MAX (INT64_C(1) << 60)
#define SIGNED_MAX (INT64_C(1) << 62)
#define NO_TIME INT64_MIN

enum field_kind { FIELD_BOOL, FIELD_U8, FIELD_U16, FIELD_U32, FIELD_U64, FIELD_I64, FIELD_TIME, FIELD_TEXT };

struct field {
	enum field_kind kind;
	size_t at;
};

/* clang-format off */
#define F(name, member) { _Generic(((struct image_##name *)NULL)->member, bool: FIELD_BOOL, uint8_t: FIELD_U8, \
	uint16_t: FIELD_U16, uint32_t: FIELD_U32, uint64_t: FIELD_U64, int64_t: FIELD_I64, struct mono: FIELD_TIME, \
	struct str: FIELD_TEXT), offsetof(struct image_##name, member) }
static const struct field server_fields[] = { F(server, workers), F(server, last_stamp), F(server, last_heard),
	F(server, last_event), F(server, pinned_account_fails) };
static const struct field account_fields[] = { F(account, name), F(account, token), F(account, is_bootstrapped),
	F(account, has_streams) };
static const struct field counter_fields[] = { F(counter, worker), F(counter, account), F(counter, name),
	F(counter, value) };
static const struct field rate_fields[] = { F(rate, of_account), F(rate, name), F(rate, msgs_paid_off),
	F(rate, bytes_paid_off), F(rate, held_us) };
static const struct field conn_fields[] = { F(conn, kind), F(conn, listener), F(conn, worker), F(conn, cid),
	F(conn, address), F(conn, proxied_address), F(conn, port), F(conn, proxied_port), F(conn, started),
	F(conn, active_in), F(conn, ping_at), F(conn, rtt_from), F(conn, start_wall_ns), F(conn, last_wall_ns),
	F(conn, rtt_ns), F(conn, pings_out), F(conn, in_msgs), F(conn, in_bytes), F(conn, out_msgs), F(conn, out_bytes),
	F(conn, stalls) };
static const struct field output_fields[] = { F(output, bytes) };
static const struct field body_fields[] = { F(body, bytes) };
static const struct field share_fields[] = { F(share, body), F(share, at), F(share, n) };
static const struct field tls_fields[] = { F(tls, suite), F(tls, fragment_max), F(tls, read_secret), F(tls, write_secret),
	F(tls, read_number), F(tls, write_number), F(tls, partial), F(tls, update_bytes), F(tls, owes_update),
	F(tls, is_first), F(tls, peer_has_ended), F(tls, unsent), F(tls, unsent_plain) };
static const struct field certs_fields[] = { F(certs, shown), F(certs, issuers), F(certs, anchor), F(certs, expires_s) };
static const struct field ws_fields[] = { F(ws, deflate), F(ws, unmasked), F(ws, small_frames), F(ws, framed),
	F(ws, pongs), F(ws, forwarded_for), F(ws, jwt_cookie), F(ws, user_cookie), F(ws, pass_cookie),
	F(ws, token_cookie) };
static const struct field client_fields[] = { F(client, verbose), F(client, pedantic), F(client, echo),
	F(client, headers), F(client, no_responders), F(client, tls_required), F(client, has_connected),
	F(client, has_pinged), F(client, was_pinged), F(client, is_labelled), F(client, is_traced), F(client, protocol),
	F(client, name), F(client, lang), F(client, version), F(client, label), F(client, subs_made) };
static const struct field login_fields[] = { F(login, state), F(login, account), F(login, nonce), F(login, proxy),
	F(login, user), F(login, pass), F(login, token), F(login, jwt), F(login, nkey), F(login, sig),
	F(login, proxy_sig), F(login, name), F(login, lang), F(login, version), F(login, named_account),
	F(login, new_account), F(login, protocol), F(login, admitted_jwt), F(login, callout_account) };
static const struct field throttle_fields[] = { F(throttle, held_ns), F(throttle, is_charged),
	F(throttle, peer_has_closed) };
static const struct field sub_fields[] = { F(sub, sid), F(sub, subject), F(sub, queue), F(sub, number),
	F(sub, delivered), F(sub, max) };
static const struct field grant_fields[] = { F(grant, reply), F(grant, since), F(grant, answers) };
static const struct field input_fields[] = { F(input, verb), F(input, rest), F(input, line_is_checked) };
static const struct field ws_input_fields[] = { F(ws_input, end), F(ws_input, in_message), F(ws_input, inflates),
	F(ws_input, head), F(ws_input, control), F(ws_input, deflated), F(ws_input, done), F(ws_input, announced),
	F(ws_input, inflated), F(ws_input, frames) };
static const struct field s2_fields[] = { F(s2, level), F(s2, packed), F(s2, stands_for), F(s2, has_begun),
	F(s2, decoded), F(s2, undecoded) };
static const struct field link_fields[] = { F(link, name), F(link, cluster), F(link, stop), F(link, zone),
	F(link, headers), F(link, traces), F(link, outlet_slot), F(link, outlet_life), F(link, pinged), F(link, pings) };
static const struct field remote_sub_fields[] = { F(remote_sub, origin), F(remote_sub, key), F(remote_sub, weight) };
static const struct field announced_fields[] = { F(announced, account), F(announced, origin), F(announced, subject),
	F(announced, queue), F(announced, source), F(announced, count) };
static const struct field cluster_fields[] = { F(cluster, name), F(cluster, is_generated), F(cluster, dedicated) };
static const struct field target_fields[] = { F(target, number), F(target, address), F(target, user),
	F(target, server_id), F(target, is_configured), F(target, gossip), F(target, addresses) };
static const struct field route_fields[] = { F(route, info), F(route, connect), F(route, target),
	F(route, compression), F(route, first_worker) };
static const struct field neighbour_fields[] = { F(neighbour, name), F(neighbour, discovered), F(neighbour, rtt_ns),
	F(neighbour, was_connected) };
static const struct field gateway_fields[] = { F(gateway, cluster), F(gateway, address), F(gateway, connect),
	F(gateway, server_id), F(gateway, is_registered), F(gateway, is_optimistic) };
static const struct field mode_fields[] = { F(mode, account), F(mode, mode), F(mode, is_declined) };
static const struct field tls_dial_fields[] = { F(tls_dial, name), F(tls_dial, ticket_head),
	F(tls_dial, ticket_left) };
static const struct field remote_fields[] = { F(remote, index), F(remote, url_index), F(remote, turn),
	F(remote, address), F(remote, discovered), F(remote, tls_required) };
static const struct field leaf_fields[] = { F(leaf, account), F(leaf, statement), F(leaf, name), F(leaf, domain),
	F(leaf, remote_account), F(leaf, loop_subject), F(leaf, compression), F(leaf, max_payload), F(leaf, takes_large),
	F(leaf, largest_sent), F(leaf, next_ticket), F(leaf, redeemed_end), F(leaf, redeemed) };
static const struct field ticket_key_fields[] = { F(ticket_key, key), F(ticket_key, end), F(ticket_key, until) };
static const struct field reply_path_fields[] = { F(reply_path, worker), F(reply_path, account), F(reply_path, seed),
	F(reply_path, key), F(reply_path, until), F(reply_path, prefix), F(reply_path, outlet_worker),
	F(reply_path, outlet_slot), F(reply_path, outlet_life) };
static const struct field census_fields[] = { F(census, secret) };
static const struct field report_fields[] = { F(report, server_id), F(report, account), F(report, heard),
	F(report, conns), F(report, leafs) };
static const struct field mqtt_fields[] = { F(mqtt, home_key) };
static const struct field mqtt_request_fields[] = { F(mqtt_request, worker), F(mqtt_request, account), F(mqtt_request, subject),
	F(mqtt_request, reply), F(mqtt_request, headers), F(mqtt_request, payload) };
static const struct field mqtt_tenant_fields[] = { F(mqtt_tenant, worker), F(mqtt_tenant, account) };
static const struct field mqtt_session_fields[] = { F(mqtt_session, client_id), F(mqtt_session, seq), F(mqtt_session, owner),
	F(mqtt_session, issued), F(mqtt_session, left_ms), F(mqtt_session, expiry_s), F(mqtt_session, amendments),
	F(mqtt_session, ledger_token), F(mqtt_session, taken_over), F(mqtt_session, last_id), F(mqtt_session, amendable),
	F(mqtt_session, dirty), F(mqtt_session, will_stored), F(mqtt_session, backlog_stored), F(mqtt_session, has_releases),
	F(mqtt_session, ledger_exists), F(mqtt_session, ledger_dirty) };
static const struct field mqtt_will_fields[] = { F(mqtt_will, flags), F(mqtt_will, topic), F(mqtt_will, properties),
	F(mqtt_will, payload), F(mqtt_will, subject), F(mqtt_will, user) };
static const struct field mqtt_filter_fields[] = { F(mqtt_filter, key), F(mqtt_filter, options), F(mqtt_filter, identifier),
	F(mqtt_filter, is_started) };
static const struct field mqtt_consumer_fields[] = { F(mqtt_consumer, filter), F(mqtt_consumer, part), F(mqtt_consumer, name),
	F(mqtt_consumer, deliver_subject), F(mqtt_consumer, ack_wait_ns), F(mqtt_consumer, max_ack_pending) };
static const struct field mqtt_backlog_fields[] = { F(mqtt_backlog, filter), F(mqtt_backlog, part), F(mqtt_backlog, next),
	F(mqtt_backlog, last) };
static const struct field mqtt_live_fields[] = { F(mqtt_live, fingerprint) };
static const struct field mqtt_flight_fields[] = { F(mqtt_flight, filter), F(mqtt_flight, part), F(mqtt_flight, queue),
	F(mqtt_flight, qos), F(mqtt_flight, id), F(mqtt_flight, seq), F(mqtt_flight, ack_subject), F(mqtt_flight, release_subject),
	F(mqtt_flight, packet), F(mqtt_flight, refetched), F(mqtt_flight, sent_at), F(mqtt_flight, renewed),
	F(mqtt_flight, expires_ms), F(mqtt_flight, is_listed), F(mqtt_flight, is_stored), F(mqtt_flight, is_retained),
	F(mqtt_flight, released), F(mqtt_flight, confirming), F(mqtt_flight, release_sent), F(mqtt_flight, restored) };
static const struct field mqtt_device_fields[] = { F(mqtt_device, client_id), F(mqtt_device, keep_alive_s),
	F(mqtt_device, receive_max), F(mqtt_device, packet_max), F(mqtt_device, v5), F(mqtt_device, is_traced),
	F(mqtt_device, peer_has_closed), F(mqtt_device, is_fetching), F(mqtt_device, deferred) };
static const struct field mqtt_alias_fields[] = { F(mqtt_alias, number), F(mqtt_alias, topic) };
static const struct field mqtt_staged_fields[] = { F(mqtt_staged, id) };
static const struct field reply_fields[] = { F(reply, id), F(reply, export_id), F(reply, requester),
	F(reply, responder), F(reply, original), F(reply, threshold_ns), F(reply, deadline), F(reply, singleton),
	F(reply, api_timeout), F(reply, exporter), F(reply, service), F(reply, arrived), F(reply, sent_wall_ns),
	F(reply, rtt_ns), F(reply, results), F(reply, requester_json), F(reply, headers_json) };
static const struct field interest_fields[] = { F(interest, role), F(interest, worker), F(interest, account),
	F(interest, life), F(interest, sid), F(interest, subject), F(interest, queue) };
static const struct field watch_fields[] = { F(watch, account), F(watch, life), F(watch, id), F(watch, subject),
	F(watch, queue), F(watch, matching), F(watch, heard) };
static const struct field peer_fields[] = { F(peer, role), F(peer, worker), F(peer, to_serial), F(peer, from_serial),
	F(peer, hello_life), F(peer, sent_at), F(peer, dry_runs), F(peer, cut_type), F(peer, cut) };
static const struct field serial_fields[] = { F(serial, serial) };
static const struct field answered_fields[] = { F(answered, position) };
static const struct field listed_fields[] = { F(listed, type), F(listed, flags), F(listed, stamp), F(listed, bytes) };
static const struct field end_fields[] = { F(end, conns) };
#undef F
/* clang-format on */

static const struct row {
	const char *name; /* NULL: there is no such record */
	const struct field *fields;
	size_t nfields;
	enum image_type owner;
	unsigned rank;
	bool repeats;
} rows[] = {
#define ROW(NAME, name, code, owner, rank, repeats) \
	[code] = { #NAME, name##_fields, sizeof(name##_fields) / sizeof(struct field), IMAGE_##owner, rank, repeats },
	IMAGE_RECORDS(ROW)
#undef ROW
};

static const size_t field_bytes[] = { [FIELD_BOOL] = 1, [FIELD_U8] = 1, [FIELD_U16] = 2, [FIELD_U32] = 4, [FIELD_U64] = 8,
	[FIELD_I64] = 8, [FIELD_TIME] = 8, [FIELD_TEXT] = 4 };

const char *
image_name(enum image_type type)
{
	return (rows[type].name);
}

enum image_type
image_owner(enum image_type type)
{
	return (rows[type].owner);
}

/* Each image has a key of its own, so one nonce serves.  The offset is a multiple of the cipher's block. */
static void
apply_cipher(const uint8_t *key, uint8_t *bytes, size_t n, uint64_t offset)
{
	static const uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];

	if (key != NULL)
		(void)crypto_stream_chacha20_xor_ic(bytes, bytes, n, nonce, offset / CIPHER_BLOCK_BYTES, key);
}

/* ---- writing ---- */

/* The buffer holds the last n bytes. */
static void
flush(struct image_out *out, size_t n)
{
	apply_cipher(out->key, out->buffer, n, out->bytes - n);
	for (size_t done = 0; done < n && out->error == 0;) {
		ssize_t written = write(out->fd, out->buffer + done, n - done);

		if (written > 0)
			done += (size_t)written;
		else if (written == 0 || errno != EINTR)
			out->error = written == 0 ? EIO : errno;
	}
}

static void
put_bytes(struct image_out *out, const void *bytes, size_t n)
{
	if (out->buffer == NULL) {
		out->bytes += n;
		return;
	}
	for (size_t done = 0; done < n;) {
		size_t at = out->bytes % IMAGE_BUFFER_BYTES, part = MIN(n - done, IMAGE_BUFFER_BYTES - at);

		memcpy(out->buffer + at, (const uint8_t *)bytes + done, part);
		done += part;
		out->bytes += part;
		if (at + part == IMAGE_BUFFER_BYTES)
			flush(out, IMAGE_BUFFER_BYTES);
	}
}

static void
put_number(struct image_out *out, uint64_t value, size_t bytes)
{
	value = htole64(value);
	put_bytes(out, &value, bytes);
}

static uint64_t
number_of(const struct image_out *out, enum field_kind kind, const void *field)
{
	const struct mono *time = field;

	switch (kind) {
	case FIELD_BOOL:
		return (*(const bool *)field);
	case FIELD_U8:
		return (*(const uint8_t *)field);
	case FIELD_U16:
		return (*(const uint16_t *)field);
	case FIELD_U32:
		return (*(const uint32_t *)field);
	case FIELD_TIME:
		return (time->ns == 0 ? (uint64_t)NO_TIME : (uint64_t)time->ns - (uint64_t)out->now.ns);
	case FIELD_TEXT:
		return (((const struct str *)field)->n);
	case FIELD_U64:
	case FIELD_I64:
		break;
	}
	return (*(const uint64_t *)field);
}

void
image_put(struct image_out *out, enum image_type type, const void *fields)
{
	const struct field *first = rows[type].fields, *end = first + rows[type].nfields;
	uint64_t length = 0;

	for (const struct field *f = first; f < end; f++)
		length += field_bytes[f->kind] + (f->kind == FIELD_TEXT ? number_of(out, f->kind, (const char *)fields + f->at) : 0);
	if (length > RECORD_MAX && out->error == 0)
		out->error = EMSGSIZE;
	put_number(out, type, sizeof(uint16_t));
	put_number(out, length, sizeof(uint32_t));
	for (const struct field *f = first; f < end; f++) {
		const void *field = (const char *)fields + f->at;
		const struct str *text = field;

		put_number(out, number_of(out, f->kind, field), field_bytes[f->kind]);
		if (f->kind == FIELD_TEXT)
			put_bytes(out, text->p, text->n);
	}
}

void
image_put_part(struct image_out *out, struct str whole, size_t at, size_t n)
{
	uintptr_t ordinal = (uintptr_t)id_table_get(&out->bodies, (uintptr_t)whole.p);

	if (ordinal == 0) {
		ordinal = out->bodies.count + 1;
		if (id_table_put(&out->bodies, (uintptr_t)whole.p, (void *)ordinal) != 0) /* NOLINT(performance-no-int-to-ptr) */
			out->error = ENOMEM;
		image_put_body(out, &(struct image_body){ whole });
	}
	image_put_share(out, &(struct image_share){ .body = (uint32_t)(ordinal - 1), .at = at, .n = n });
}

void
image_out_begin(struct image_out *out, int fd, const uint8_t *key, struct mono now)
{
	*out = (struct image_out){ .fd = fd, .key = key, .now = now };
	if (fd != -1 && (out->buffer = malloc(IMAGE_BUFFER_BYTES)) == NULL)
		out->error = ENOMEM;
	put_bytes(out, MAGIC, sizeof(MAGIC) - 1);
	put_number(out, IMAGE_VERSION, sizeof(uint32_t));
}

int
image_out_end(struct image_out *out, struct err *e)
{
	if (out->buffer != NULL)
		flush(out, out->bytes % IMAGE_BUFFER_BYTES);
	free(out->buffer);
	id_table_free(&out->bodies);
	errno = out->error;
	return (out->error == 0 ? 0 : err_sys(e, "write the image"));
}

/* ---- reading ---- */

static void
wipe_window(struct image_in *in)
{
	if (in->window.data != NULL)
		explicit_bzero(in->window.data, in->window.size);
	buf_free(&in->window);
}

/* As buf_room, whose realloc would leave secrets in freed memory. */
static uint8_t *
window_room(struct image_in *in, size_t n)
{
	struct buf larger = BUF_INIT(in->window.max);

	if (n > in->window.size - in->window.len) {
		if (buf_room(&larger, in->window.len + n) == NULL)
			return (NULL);
		(void)buf_add_str(&larger, buf_str(&in->window));
		wipe_window(in);
		in->window = larger;
	}
	return (buf_room(&in->window, n));
}

static int
fill_window(struct image_in *in, size_t missing, struct err *e)
{
	size_t n = MIN((missing / IMAGE_BUFFER_BYTES + 1) * IMAGE_BUFFER_BYTES, in->size - in->offset);
	uint8_t *to;

	if (n < missing)
		return (err_set(e, "the image ends too early"));
	if (in->used > 0)
		buf_drop_front(&in->window, in->used);
	in->used = 0;
	if ((to = window_room(in, n)) == NULL)
		return (err_set(e, "no memory for a record of %zu bytes", missing));
	for (size_t done = 0; done < n;) {
		ssize_t got = pread(in->fd, to + done, n - done, (off_t)(in->offset + done));

		if (got > 0)
			done += (size_t)got;
		else if (got == 0)
			return (err_set(e, "the image has shrunk"));
		else if (errno != EINTR)
			return (err_sys(e, "read the image"));
	}
	apply_cipher(in->key, to, n, in->offset);
	in->window.len += n;
	in->offset += n;
	return (0);
}

/* The next n bytes. */
static int
take(struct image_in *in, size_t n, struct rd *bytes, struct err *e)
{
	size_t have = in->window.len - in->used;

	if (have < n && fill_window(in, n - have, e) != 0)
		return (-1);
	*bytes = rd_of(in->window.data + in->used, n);
	in->used += n;
	return (0);
}

static int64_t
within(int64_t value, int64_t bound)
{
	return (MAX(-bound, MIN(value, bound)));
}

static struct mono
time_of(const struct image_in *in, int64_t distance)
{
	return (distance == NO_TIME ? (struct mono){ 0 } : mono_add_ns(in->now, within(distance, DISTANCE_MAX)));
}

static void
get_field(const struct image_in *in, struct rd *bytes, enum field_kind kind, void *field)
{
	switch (kind) {
	case FIELD_BOOL:
		*(bool *)field = rd_u8(bytes) != 0;
		break;
	case FIELD_U8:
		*(uint8_t *)field = rd_u8(bytes);
		break;
	case FIELD_U16:
		*(uint16_t *)field = rd_u16(bytes);
		break;
	case FIELD_U32:
		*(uint32_t *)field = rd_u32(bytes);
		break;
	case FIELD_U64:
		*(uint64_t *)field = rd_u64(bytes);
		break;
	case FIELD_I64:
		*(int64_t *)field = within((int64_t)rd_u64(bytes), SIGNED_MAX);
		break;
	case FIELD_TIME:
		*(struct mono *)field = time_of(in, (int64_t)rd_u64(bytes));
		break;
	case FIELD_TEXT:
		*(struct str *)field = rd_str32(bytes);
		break;
	}
}

static bool
follows(enum image_type type, enum image_type before)
{
	return (rows[type].rank > rows[before].rank || (rows[type].rank == rows[before].rank && rows[type].repeats));
}

static bool
advance(struct image_in *in, enum image_type type)
{
	if (in->last == IMAGE_NONE && type != IMAGE_SERVER)
		return (false);
	if (rows[type].owner != IMAGE_NONE) {
		if (rows[type].owner != in->last || !follows(type, in->part))
			return (false);
		in->part = type;
		return (true);
	}
	if (!follows(type, in->last))
		return (false);
	in->last = type;
	in->part = IMAGE_NONE;
	return (true);
}

int
image_get(struct image_in *in, struct image_record *record, struct err *e)
{
	const struct row *row;
	struct rd bytes;
	uint16_t type;
	size_t length;

	if (take(in, RECORD_HEAD_BYTES, &bytes, e) != 0)
		return (-1);
	type = rd_u16(&bytes);
	length = rd_u32(&bytes);
	if (type >= sizeof(rows) / sizeof(rows[0]) || rows[type].name == NULL)
		return (err_set(e, "record %u is unknown", type));
	row = &rows[type];
	record->type = (enum image_type)type;
	if (!advance(in, record->type))
		return (err_set(e, "%s is out of order", row->name));
	if (take(in, length, &bytes, e) != 0)
		return (-1);
	for (const struct field *f = row->fields; f < row->fields + row->nfields; f++)
		get_field(in, &bytes, f->kind, (char *)record + offsetof(struct image_record, server) + f->at);
	return (rd_end(&bytes) == 0 ? 0 : err_set(e, "%s has a wrong length", row->name));
}

int
image_in_begin(struct image_in *in, int fd, const uint8_t *key, struct mono now, struct err *e)
{
	struct stat st;
	struct rd head;

	*in = (struct image_in){ .fd = fd, .key = key, .now = now, .window = BUF_INIT(RECORD_MAX + 2 * (size_t)IMAGE_BUFFER_BYTES) };
	if (fstat(fd, &st) != 0)
		return (err_sys(e, "the size of the image"));
	in->size = (uint64_t)st.st_size;
	if (take(in, HEAD_BYTES, &head, e) != 0)
		return (-1);
	if (!str_eq(rd_bytes(&head, sizeof(MAGIC) - 1), STR(MAGIC)))
		return (err_set(e, "this is no image"));
	in->version = rd_u32(&head);
	if (in->version == 0 || in->version > IMAGE_VERSION)
		return (err_set(e, "the image has version %u, and this program knows 1 to %u", in->version, IMAGE_VERSION));
	return (0);
}

void
image_in_end(struct image_in *in)
{
	wipe_window(in);
}
