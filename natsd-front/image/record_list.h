/*
 * record_list - the fields of each record of an image.  records.h makes structures of this list, and
 * image.c the tables by which they are written and read.
 *
 *	FIELD(type, name)		has been in its record from the beginning
 *	SINCE(version, type, name)	was added in that IMAGE_VERSION, and is zero in an earlier image
 *
 * Fields are stored in this order, so none is ever moved or removed.  test_image_fields fails until
 * its sample has a value for a new one, and that survives a hand-over.
 */
/* clang-format off */

/* ---- the server ---- */

RECORD(server,
	FIELD(uint32_t, workers)
	/* numbers that must go on rising */
	FIELD(uint64_t, last_stamp) FIELD(uint64_t, last_heard) FIELD(uint64_t, last_event)
	FIELD(uint64_t, pinned_account_fails)
)

RECORD(account, /* in operator mode: in service, or wanted by natsd-js */
	FIELD(struct str, name) FIELD(struct str, token) /* the token is empty if there is none */
	FIELD(bool, is_bootstrapped) FIELD(bool, has_streams)
)

RECORD(counter, /* one that a later front does not know is ignored */
	FIELD(uint32_t, worker)
	FIELD(uint32_t, account) /* 0: of the server */
	FIELD(struct str, name)
	FIELD(uint64_t, value)
)

RECORD(rate, /* the debt of a rate limit */
	FIELD(bool, of_account) /* else of a user */
	FIELD(struct str, name)
	FIELD(struct mono, msgs_paid_off) FIELD(struct mono, bytes_paid_off)
	FIELD(uint64_t, held_us)
)

/* ---- a connection: the n-th CONN has the parcel's n-th socket ---- */

RECORD(conn,
	/* enum image_kind; the enum listener_id that accepted it, or IMAGE_DIALLED */
	FIELD(uint8_t, kind) FIELD(uint8_t, listener)
	FIELD(uint32_t, worker)
	FIELD(uint64_t, cid)
	/* of 0, 4 or 16 bytes; the kernel's word counts before the first */
	FIELD(struct str, address) FIELD(struct str, proxied_address)
	FIELD(uint16_t, port) FIELD(uint16_t, proxied_port)
	FIELD(struct mono, started) FIELD(struct mono, active_in) FIELD(struct mono, ping_at)
	FIELD(struct mono, rtt_from)
	FIELD(int64_t, start_wall_ns) FIELD(int64_t, last_wall_ns) FIELD(int64_t, rtt_ns)
	FIELD(uint32_t, pings_out)
	FIELD(uint64_t, in_msgs) FIELD(uint64_t, in_bytes) FIELD(uint64_t, out_msgs)
	FIELD(uint64_t, out_bytes) FIELD(uint64_t, stalls)
)

RECORD(output, /* unsent */
	FIELD(struct str, bytes)
)

RECORD(body, /* that several connections share; numbered from 0 through the whole image */
	FIELD(struct str, bytes)
)

RECORD(share, /* unsent output that is a part of an earlier BODY */
	FIELD(uint32_t, body)
	FIELD(uint64_t, at) FIELD(uint64_t, n)
)

RECORD(tls, /* since version 2, like CERTS; with suites of TLS 1.2 since version 4 */
	FIELD(uint16_t, suite) FIELD(uint16_t, fragment_max)
	FIELD(struct str, read_secret) FIELD(struct str, write_secret)
	FIELD(uint64_t, read_number) FIELD(uint64_t, write_number) /* of the next record */
	FIELD(struct str, partial) /* a record that has not arrived whole */
	FIELD(uint8_t, update_bytes) /* likewise of a KeyUpdate */
	FIELD(bool, owes_update)
	/* the handshake came before INFO; close_notify was read */
	FIELD(bool, is_first) FIELD(bool, peer_has_ended)
	FIELD(struct str, unsent) /* sealed; it goes out before all OUTPUT */
	FIELD(uint64_t, unsent_plain) /* bytes of output that it stands for */
	SINCE(4, uint64_t, key_wear)
)

RECORD(tls_dial, /* this server is the TLS client; since version 3 */
	FIELD(struct str, name) /* that the other server has proved */
	FIELD(uint8_t, ticket_head) /* see struct tls_layer, also for the next */
	FIELD(uint32_t, ticket_left)
)

RECORD(certs, /* of the peer; see struct tls_peer */
	FIELD(struct str, shown) FIELD(struct str, issuers) FIELD(struct str, anchor)
	FIELD(int64_t, expires_s) /* decides nothing since version 4 */
)

RECORD(ws,
	/* unmasked: the frames of the side that dialled */
	FIELD(bool, deflate) FIELD(bool, unmasked) FIELD(bool, small_frames)
	FIELD(uint64_t, framed) /* bytes of the output that are WebSocket frames already */
	FIELD(struct str, pongs) FIELD(struct str, forwarded_for)
	FIELD(struct str, jwt_cookie) FIELD(struct str, user_cookie) FIELD(struct str, pass_cookie)
	FIELD(struct str, token_cookie)
)

RECORD(client,
	/* as CONNECT said */
	FIELD(bool, verbose) FIELD(bool, pedantic) FIELD(bool, echo) FIELD(bool, headers)
	FIELD(bool, no_responders) FIELD(bool, tls_required)
	FIELD(bool, has_connected) FIELD(bool, has_pinged) FIELD(bool, was_pinged)
	FIELD(bool, is_labelled) FIELD(bool, is_traced)
	FIELD(uint8_t, protocol)
	FIELD(struct str, name) FIELD(struct str, lang) FIELD(struct str, version)
	FIELD(struct str, label)
	FIELD(uint64_t, subs_made)
)

RECORD(login,
	FIELD(uint8_t, state)
	FIELD(uint32_t, account)
	FIELD(struct str, nonce) FIELD(struct str, proxy)
	/* of CONNECT, like the next two lines */
	FIELD(struct str, user) FIELD(struct str, pass) FIELD(struct str, token)
	FIELD(struct str, jwt) FIELD(struct str, nkey) FIELD(struct str, sig)
	FIELD(struct str, proxy_sig)
	FIELD(struct str, name) FIELD(struct str, lang) FIELD(struct str, version)
	FIELD(struct str, named_account)
	FIELD(bool, new_account)
	FIELD(int64_t, protocol)
	FIELD(struct str, admitted_jwt) /* the user that it became; empty: none */
	FIELD(uint32_t, callout_account) /* whose service returned that; 0: none */
)

RECORD(throttle,
	FIELD(int64_t, held_ns)
	FIELD(bool, is_charged) /* for its next message */
	FIELD(bool, peer_has_closed)
)

RECORD(sub,
	FIELD(struct str, sid) FIELD(struct str, subject) FIELD(struct str, queue)
	FIELD(uint64_t, number) FIELD(uint64_t, delivered) FIELD(uint64_t, max)
)

RECORD(grant, /* a reply subject under allow_responses */
	FIELD(struct str, reply)
	FIELD(struct mono, since)
	FIELD(uint32_t, answers)
)

RECORD(input, /* read, and not yet acted on */
	FIELD(struct str, verb) FIELD(struct str, rest) /* see parser_begun() */
	FIELD(bool, line_is_checked) /* of a PUB or HPUB */
)

RECORD(ws_input, /* see struct ws_position */
	FIELD(uint8_t, end)
	FIELD(bool, in_message) FIELD(bool, inflates)
	FIELD(struct str, head) FIELD(struct str, control) FIELD(struct str, deflated)
	FIELD(uint64_t, done) FIELD(uint64_t, announced) FIELD(uint64_t, inflated)
	FIELD(struct str, frames) /* not yet decoded */
)

/* ---- links, since version 3.  They name accounts as the wire does, since this server need not have them ---- */

RECORD(s2,
	FIELD(uint8_t, level) /* enum s2_level */
	/* bytes at the front of the output that are compressed; their size before */
	FIELD(uint64_t, packed) FIELD(uint64_t, stands_for)
	FIELD(bool, has_begun) /* the input's stream identifier was read */
	/* input; they follow INPUT and WS_INPUT in this order */
	FIELD(struct str, decoded) FIELD(struct str, undecoded)
)

RECORD(link, /* see struct server_link */
	FIELD(struct str, name) FIELD(struct str, cluster) FIELD(struct str, stop)
	FIELD(struct str, zone)
	FIELD(bool, headers) FIELD(bool, traces)
	FIELD(uint32_t, outlet_slot) FIELD(uint32_t, outlet_life)
	/* Readings of the monotonic clock.  They prove that a message is recent, so the pause must not move them. */
	FIELD(int64_t, pinged)
	FIELD(struct str, pings) /* u64 each */
)

RECORD(remote_sub,
	FIELD(struct str, origin) FIELD(struct str, key) /* as in struct link_sub */
	FIELD(uint32_t, weight) /* 0: a subject that an optimistic gateway has turned down */
)

RECORD(announced, /* one count of the interest set, as the links have been told */
	FIELD(struct str, account) FIELD(struct str, origin) FIELD(struct str, subject)
	FIELD(struct str, queue)
	FIELD(uint8_t, source) /* enum interest_source */
	FIELD(int64_t, count)
)

RECORD(cluster,
	FIELD(struct str, name)
	FIELD(bool, is_generated)
	FIELD(struct str, dedicated) /* accounts, one per line */
)

RECORD(target, /* an address that is dialled for routes */
	FIELD(uint64_t, number)
	FIELD(struct str, address) FIELD(struct str, user) FIELD(struct str, server_id)
	FIELD(bool, is_configured)
	FIELD(uint8_t, gossip)
	FIELD(uint32_t, addresses) /* that its name had */
)

RECORD(route,
	FIELD(struct str, info) /* JSON: the sum of the other server's INFO lines, with the route's place */
	FIELD(struct str, connect) /* JSON, if it was accepted */
	FIELD(uint64_t, target) /* its number, if it was dialled */
	FIELD(uint8_t, compression) /* enum compression */
	FIELD(uint32_t, first_worker)
)

RECORD(neighbour, /* another cluster */
	FIELD(struct str, name) FIELD(struct str, discovered) /* URLs, one per line */
	FIELD(int64_t, rtt_ns)
	FIELD(bool, was_connected)
)

RECORD(gateway,
	FIELD(struct str, cluster) FIELD(struct str, address) /* if it was dialled */
	FIELD(struct str, connect) /* JSON, if it was accepted */
	FIELD(struct str, server_id)
	FIELD(bool, is_registered) FIELD(bool, is_optimistic)
)

RECORD(mode, /* of an account on a gateway connection */
	FIELD(struct str, account)
	FIELD(uint8_t, mode) /* enum gateway_mode */
	FIELD(bool, is_declined)
)

RECORD(remote, /* that has dialled this leaf connection; see struct remote */
	FIELD(uint32_t, index) FIELD(uint32_t, url_index) /* in the options, which both fronts share */
	FIELD(uint32_t, turn)
	FIELD(struct str, address) FIELD(struct str, discovered)
	FIELD(bool, tls_required)
)

RECORD(leaf, /* see struct leaf */
	FIELD(uint32_t, account)
	FIELD(struct str, statement) /* JSON */
	/* of the other server; a CONNECT counts before these */
	FIELD(struct str, name) FIELD(struct str, domain) FIELD(struct str, remote_account)
	FIELD(struct str, loop_subject)
	FIELD(uint8_t, compression) /* enum compression */
	FIELD(int64_t, max_payload)
	FIELD(bool, takes_large)
	FIELD(uint64_t, largest_sent)
	/* see struct leaf_tickets, also for the next */
	FIELD(uint64_t, next_ticket) FIELD(uint64_t, redeemed_end)
	FIELD(struct str, redeemed)
)

RECORD(ticket_notes, /* see struct notes; since version 4 */
	FIELD(uint64_t, first)
	FIELD(struct str, bytes)
)

RECORD(ticket_key, /* opens the tickets with a serial below `end` that no earlier key covers */
	FIELD(struct str, key)
	FIELD(uint64_t, end)
	FIELD(struct mono, until)
)

RECORD(reply_path, /* of a request that came with a gateway's prefix */
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
	FIELD(uint64_t, seed) FIELD(uint64_t, key) /* see deliver/reply_paths.c */
	FIELD(struct mono, until)
	FIELD(struct str, prefix)
	FIELD(uint32_t, outlet_worker) FIELD(uint32_t, outlet_slot) FIELD(uint32_t, outlet_life)
)

RECORD(census,
	FIELD(struct str, secret) /* that seals the reply subjects of relayed requests */
)

RECORD(report, /* of another server */
	FIELD(struct str, server_id) FIELD(struct str, account) /* the latter may be empty */
	FIELD(struct mono, heard)
	FIELD(uint32_t, conns) FIELD(uint32_t, leafs)
)

/* ---- MQTT, since version 3; mqtt/core/state.h explains the fields ---- */

RECORD(mqtt,
	FIELD(struct str, home_key) /* gives each client ID its worker */
)

RECORD(mqtt_request, /* queued, in the server's name: an acknowledgement, a Will, a store for an import */
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
	FIELD(struct str, subject) FIELD(struct str, reply) FIELD(struct str, headers)
	FIELD(struct str, payload)
)

RECORD(mqtt_tenant, /* its sessions follow */
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
)

RECORD(mqtt_session, /* the records up to MQTT_FLIGHT belong to the last one */
	FIELD(struct str, client_id)
	FIELD(uint64_t, seq) FIELD(uint64_t, owner)
	FIELD(int64_t, issued) FIELD(int64_t, left_ms) /* left_ms 0: it had a device */
	FIELD(uint32_t, expiry_s) FIELD(uint32_t, amendments) FIELD(uint32_t, ledger_token)
	FIELD(struct mono, taken_over)
	FIELD(uint16_t, last_id)
	FIELD(bool, amendable) FIELD(bool, dirty) FIELD(bool, will_stored)
	FIELD(bool, backlog_stored) FIELD(bool, has_releases) FIELD(bool, ledger_exists)
	FIELD(bool, ledger_dirty)
)

RECORD(mqtt_will,
	FIELD(uint8_t, flags)
	FIELD(struct str, topic) FIELD(struct str, properties) FIELD(struct str, payload)
	/* only used if the device is gone; no subject: it is not published then */
	FIELD(struct str, subject) FIELD(struct str, user)
)

RECORD(mqtt_filter,
	FIELD(struct str, key)
	FIELD(uint8_t, options)
	FIELD(uint32_t, identifier)
	FIELD(bool, is_started)
)

RECORD(mqtt_consumer,
	FIELD(struct str, filter) /* its key */
	FIELD(uint8_t, part)
	FIELD(struct str, name) FIELD(struct str, deliver_subject)
	FIELD(int64_t, ack_wait_ns)
	FIELD(uint16_t, max_ack_pending)
)

RECORD(mqtt_backlog, /* retained messages that are owed */
	FIELD(struct str, filter)
	FIELD(uint8_t, part)
	FIELD(uint64_t, next) FIELD(uint64_t, last)
)

RECORD(mqtt_live, /* a retained message that came live while they were fetched */
	FIELD(uint64_t, fingerprint)
)

RECORD(mqtt_flight,
	FIELD(struct str, filter) /* empty: it has none */
	FIELD(uint8_t, part) FIELD(uint8_t, queue) FIELD(uint8_t, qos)
	FIELD(uint16_t, id)
	FIELD(uint64_t, seq)
	FIELD(struct str, ack_subject) FIELD(struct str, release_subject) FIELD(struct str, packet)
	FIELD(struct mono, refetched) FIELD(struct mono, sent_at) FIELD(struct mono, renewed)
	FIELD(int64_t, expires_ms)
	FIELD(bool, is_listed) FIELD(bool, is_stored) /* in the ledger */
	FIELD(bool, is_retained) FIELD(bool, released) FIELD(bool, confirming)
	FIELD(bool, release_sent) FIELD(bool, restored)
)

RECORD(mqtt_device, /* a part of a CONN, like the next two */
	FIELD(struct str, client_id) /* empty: its CONNECT is still to be read */
	FIELD(uint16_t, keep_alive_s) FIELD(uint16_t, receive_max)
	FIELD(uint32_t, packet_max)
	FIELD(bool, v5) FIELD(bool, is_traced) FIELD(bool, peer_has_closed) FIELD(bool, is_fetching)
	FIELD(struct str, deferred)
)

RECORD(mqtt_alias,
	FIELD(uint16_t, number)
	FIELD(struct str, topic)
)

RECORD(mqtt_staged, /* a QoS 2 message that awaits its PUBREL */
	FIELD(uint16_t, id)
)

/* ---- an open request between accounts ---- */

RECORD(reply,
	FIELD(uint64_t, id) FIELD(uint64_t, export_id)
	FIELD(uint32_t, requester) FIELD(uint32_t, responder)
	FIELD(struct str, original)
	FIELD(int64_t, threshold_ns)
	FIELD(struct mono, deadline)
	FIELD(bool, singleton) FIELD(bool, api_timeout)
	FIELD(uint32_t, exporter) /* 0: its latency is not sampled, and the rest is unused */
	FIELD(uint64_t, service) /* subject_hash() of the export */
	FIELD(struct mono, arrived)
	FIELD(int64_t, sent_wall_ns) FIELD(int64_t, rtt_ns)
	FIELD(struct str, results) FIELD(struct str, requester_json) FIELD(struct str, headers_json)
)

/* ---- natsd-js and natsd-raft; a role is an enum role ---- */

RECORD(interest,
	FIELD(uint32_t, role) FIELD(uint32_t, worker) FIELD(uint32_t, account)
	FIELD(uint64_t, life) FIELD(uint64_t, sid)
	FIELD(struct str, subject) FIELD(struct str, queue)
)

RECORD(watch,
	FIELD(uint32_t, account)
	FIELD(uint64_t, life) FIELD(uint64_t, id)
	FIELD(struct str, subject) FIELD(struct str, queue)
	FIELD(bool, matching) FIELD(bool, heard)
)

RECORD(peer, /* the front's side of one pair of rings */
	FIELD(uint32_t, role) FIELD(uint32_t, worker)
	FIELD(uint64_t, to_serial) FIELD(uint64_t, from_serial)
	FIELD(uint64_t, hello_life) FIELD(uint64_t, sent_at) FIELD(uint64_t, dry_runs)
	FIELD(uint16_t, cut_type) /* of a frame whose first parts were read; 0: none */
	FIELD(struct str, cut)
)

RECORD(serial, /* the highest of its lane */
	FIELD(uint64_t, serial)
)

RECORD(answered,
	FIELD(uint64_t, position)
)

RECORD(listed, /* a record that found no room in the ring */
	FIELD(uint16_t, type) FIELD(uint16_t, flags)
	FIELD(uint64_t, stamp)
	FIELD(struct str, bytes)
)

RECORD(end,
	FIELD(uint32_t, conns)
)
