/*
 * record_list - the fields of each record of an image, the state that a front saves for its
 * successor.  records.h makes structures of this list, and image.c the tables by which they are
 * written and read.
 *
 *	FIELD(type, name)		has been in its record from the beginning
 *	SINCE(version, type, name)	was added in that IMAGE_VERSION, and is zero in an earlier image
 *
 * Fields are stored in this order, so none is ever moved or removed.  For a new field,
 * test_image_fields fails until its sample image has a value that survives a hand-over.
 */
/* clang-format off */

/* ---- the server ---- */

RECORD(server,
	FIELD(uint32_t, workers)
	/*
	 * The last numbers used, from which the next front continues: for ordering messages across
	 * workers, for telling natsd-js whether a subject has subscribers, and for `server.seq` in
	 * events.
	 */
	FIELD(uint64_t, last_stamp) FIELD(uint64_t, last_heard) FIELD(uint64_t, last_event)
	FIELD(uint64_t, pinned_account_fails)
)

RECORD(account, /* operator mode: an account that is in use, is being loaded, or has streams */
	/* token: the account's JWT; empty if there is none */
	FIELD(struct str, name) FIELD(struct str, token)
	FIELD(bool, is_bootstrapped) FIELD(bool, has_streams)
)

RECORD(counter, /* a statistics counter; a front ignores a name that it does not know */
	FIELD(uint32_t, worker)
	FIELD(uint32_t, account) /* 0: the counter is for the whole server */
	FIELD(struct str, name)
	FIELD(uint64_t, value)
)

/* The state of a rate limit.  The *_paid_off times say when the traffic so far would have ended at
 * the permitted rate. */
RECORD(rate,
	FIELD(bool, of_account) /* `name` is an account's; false: a user's */
	FIELD(struct str, name)
	FIELD(struct mono, msgs_paid_off) FIELD(struct mono, bytes_paid_off)
	FIELD(uint64_t, held_us)
)

/* ---- a connection: the n-th CONN record belongs to the n-th socket handed over ---- */

RECORD(conn,
	/* kind: an enum image_kind.  listener: the enum listener_id that accepted the connection,
	 * or IMAGE_DIALLED for an outgoing one. */
	FIELD(uint8_t, kind) FIELD(uint8_t, listener)
	FIELD(uint32_t, worker)
	FIELD(uint64_t, cid)
	/* IP addresses of 0, 4 or 16 bytes; `address` is used only if the socket reports none */
	FIELD(struct str, address) FIELD(struct str, proxied_address)
	FIELD(uint16_t, port) FIELD(uint16_t, proxied_port)
	FIELD(struct mono, started) FIELD(struct mono, active_in) FIELD(struct mono, ping_at)
	FIELD(struct mono, rtt_from)
	FIELD(int64_t, start_wall_ns) FIELD(int64_t, last_wall_ns) FIELD(int64_t, rtt_ns)
	FIELD(uint32_t, pings_out)
	FIELD(uint64_t, in_msgs) FIELD(uint64_t, in_bytes) FIELD(uint64_t, out_msgs)
	FIELD(uint64_t, out_bytes) FIELD(uint64_t, stalls)
)

RECORD(output, /* output of the connection that is not sent yet */
	FIELD(struct str, bytes)
)

/* An output buffer that several connections share.  BODY records are numbered from 0 through the
 * whole image. */
RECORD(body,
	FIELD(struct str, bytes)
)

/* unsent output that is a range of a shared buffer, which an earlier BODY record holds */
RECORD(share,
	FIELD(uint32_t, body)
	FIELD(uint64_t, at) FIELD(uint64_t, n)
)

/* The state of a TLS connection.  Since image version 2; for TLS 1.2 since version 4. */
RECORD(tls,
	FIELD(uint16_t, suite) FIELD(uint16_t, fragment_max)
	FIELD(struct str, read_secret) FIELD(struct str, write_secret)
	/* sequence numbers of the next TLS record in each direction */
	FIELD(uint64_t, read_number) FIELD(uint64_t, write_number)
	FIELD(struct str, partial) /* the received part of an incomplete TLS record */
	FIELD(uint8_t, update_bytes) /* bytes received of an incomplete KeyUpdate */
	FIELD(bool, owes_update)
	/* is_first: the TLS handshake came before INFO.  peer_has_ended: close_notify was read. */
	FIELD(bool, is_first) FIELD(bool, peer_has_ended)
	FIELD(struct str, unsent) /* already encrypted; it is sent before the OUTPUT records */
	/* Plaintext size of the output that is encrypted but not yet sent. */
	FIELD(uint64_t, unsent_plain)
	SINCE(4, uint64_t, key_wear)
)

RECORD(tls_dial, /* this server is the TLS client; since version 3 */
	FIELD(struct str, name) /* the name for which the other server's certificate was verified */
	/* these two: progress in skipping an incomplete session ticket; see struct tls_layer */
	FIELD(uint8_t, ticket_head)
	FIELD(uint32_t, ticket_left)
)

RECORD(certs, /* the peer's certificates; see struct tls_peer */
	FIELD(struct str, shown) FIELD(struct str, issuers) FIELD(struct str, anchor)
	/* Unix time at which the chain expires; not checked since image version 4 */
	FIELD(int64_t, expires_s)
)

RECORD(ws,
	/* unmasked: the WebSocket client's frames have no mask */
	FIELD(bool, deflate) FIELD(bool, unmasked) FIELD(bool, small_frames)
	FIELD(uint64_t, framed) /* bytes of the output that are WebSocket frames already */
	FIELD(struct str, pongs) FIELD(struct str, forwarded_for)
	FIELD(struct str, jwt_cookie) FIELD(struct str, user_cookie) FIELD(struct str, pass_cookie)
	FIELD(struct str, token_cookie)
)

RECORD(client,
	/* options from the client's CONNECT */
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
	/* from here to `protocol`: the values in the client's CONNECT */
	FIELD(struct str, user) FIELD(struct str, pass) FIELD(struct str, token)
	FIELD(struct str, jwt) FIELD(struct str, nkey) FIELD(struct str, sig)
	FIELD(struct str, proxy_sig)
	FIELD(struct str, name) FIELD(struct str, lang) FIELD(struct str, version)
	FIELD(struct str, named_account)
	FIELD(bool, new_account)
	FIELD(int64_t, protocol)
	FIELD(struct str, admitted_jwt) /* the JWT of the logged-in user; empty: none */
	/* the account whose auth callout returned admitted_jwt; 0: none did */
	FIELD(uint32_t, callout_account)
)

RECORD(throttle,
	FIELD(int64_t, held_ns)
	FIELD(bool, is_charged) /* the next message was already counted against the limit */
	FIELD(bool, peer_has_closed)
)

RECORD(sub,
	FIELD(struct str, sid) FIELD(struct str, subject) FIELD(struct str, queue)
	FIELD(uint64_t, number) FIELD(uint64_t, delivered) FIELD(uint64_t, max)
)

RECORD(grant, /* a reply subject on which allow_responses lets the client publish */
	FIELD(struct str, reply)
	FIELD(struct mono, since)
	FIELD(uint32_t, answers)
)

RECORD(input, /* input that was read from the socket but not yet processed */
	/* verb: what the parser has consumed of the operation, such as "pu"; rest: what follows */
	FIELD(struct str, verb) FIELD(struct str, rest)
	/* the line of a PUB or HPUB has been checked, and its payload is awaited */
	FIELD(bool, line_is_checked)
)

RECORD(ws_input, /* the state of the WebSocket reader; see struct ws_position */
	FIELD(uint8_t, end)
	FIELD(bool, in_message) FIELD(bool, inflates)
	FIELD(struct str, head) FIELD(struct str, control) FIELD(struct str, deflated)
	FIELD(uint64_t, done) FIELD(uint64_t, announced) FIELD(uint64_t, inflated)
	FIELD(struct str, frames) /* input that is not yet decoded */
)

/* ---- links, since version 3.  Accounts go by name, since this server may not have them ---- */

RECORD(s2,
	FIELD(uint8_t, level) /* enum s2_level */
	/* packed: compressed bytes at the front of the output.  stands_for: the size of that chunk
	 * before compression. */
	FIELD(uint64_t, packed) FIELD(uint64_t, stands_for)
	FIELD(bool, has_begun) /* the input's stream identifier was read */
	/* Input that is not parsed yet: `decoded` is already decompressed, and `undecoded` is not.
	 * The bytes of the INPUT and WS_INPUT records come first, then `decoded`, then
	 * `undecoded`. */
	FIELD(struct str, decoded) FIELD(struct str, undecoded)
)

RECORD(link, /* what routes, gateways and leaf connections share; see struct server_link */
	FIELD(struct str, name) FIELD(struct str, cluster) FIELD(struct str, stop)
	FIELD(struct str, zone)
	FIELD(bool, headers) FIELD(bool, traces)
	FIELD(uint32_t, outlet_slot) FIELD(uint32_t, outlet_life)
	/*
	 * Times of the last answered PING and of the unanswered ones.  They bound the age of
	 * incoming messages, so they are raw monotonic times, which a hand-over does not shift as
	 * it does a struct mono.
	 */
	FIELD(int64_t, pinged)
	FIELD(struct str, pings) /* an array of 64-bit times */
)

RECORD(remote_sub,
	/* origin: the leaf cluster that it came from, or empty.  key: account, subject and queue */
	FIELD(struct str, origin) FIELD(struct str, key)
	/* 0: no subscription, but a subject in which a gateway in optimistic mode has declared no
	 * interest */
	FIELD(uint32_t, weight)
)

RECORD(announced, /* The number of subscriptions to one subject, as last announced to the links. */
	FIELD(struct str, account) FIELD(struct str, origin) FIELD(struct str, subject)
	FIELD(struct str, queue)
	FIELD(uint8_t, source) /* enum interest_source */
	FIELD(int64_t, count)
)

RECORD(cluster,
	FIELD(struct str, name)
	FIELD(bool, is_generated)
	FIELD(struct str, dedicated) /* accounts with a route of their own, one per line */
)

RECORD(target, /* an address that is dialled for routes */
	FIELD(uint64_t, number)
	FIELD(struct str, address) FIELD(struct str, user) FIELD(struct str, server_id)
	FIELD(bool, is_configured)
	FIELD(uint8_t, gossip)
	FIELD(uint32_t, addresses) /* how many IP addresses its host name last resolved to */
)

RECORD(route,
	/* JSON in the form of INFO: all that the other server has said about itself and this
	 * route */
	FIELD(struct str, info)
	FIELD(struct str, connect) /* incoming route: the JSON of its CONNECT */
	FIELD(uint64_t, target) /* outgoing route: the `number` of its TARGET record */
	FIELD(uint8_t, compression) /* enum compression */
	FIELD(uint32_t, first_worker)
)

RECORD(neighbour, /* another cluster, reached through a gateway */
	FIELD(struct str, name) FIELD(struct str, discovered) /* URLs, one per line */
	FIELD(int64_t, rtt_ns)
	FIELD(bool, was_connected)
)

RECORD(gateway,
	/* outgoing connection: the address that was dialled */
	FIELD(struct str, cluster) FIELD(struct str, address)
	FIELD(struct str, connect) /* incoming connection: the JSON of its CONNECT */
	FIELD(struct str, server_id)
	FIELD(bool, is_registered) FIELD(bool, is_optimistic)
)

RECORD(mode, /* the interest mode of one account on a gateway connection */
	FIELD(struct str, account)
	FIELD(uint8_t, mode) /* enum gateway_mode */
	FIELD(bool, is_declined)
)

RECORD(remote, /* the configured remote that dialled this leaf connection; see struct remote */
	/* positions of the remote and of its URL in the options, which are the same in both
	 * fronts */
	FIELD(uint32_t, index) FIELD(uint32_t, url_index)
	FIELD(uint32_t, turn)
	FIELD(struct str, address) FIELD(struct str, discovered)
	FIELD(bool, tls_required)
)

RECORD(leaf, /* a leaf connection; see struct leaf */
	FIELD(uint32_t, account)
	/* JSON: the other server's CONNECT, or its INFO if we dialled */
	FIELD(struct str, statement)
	/* these describe the other server; if it has sent a CONNECT, the values in that take
	 * precedence */
	FIELD(struct str, name) FIELD(struct str, domain) FIELD(struct str, remote_account)
	FIELD(struct str, loop_subject)
	FIELD(uint8_t, compression) /* enum compression */
	FIELD(int64_t, max_payload)
	FIELD(bool, takes_large)
	FIELD(uint64_t, largest_sent)
	/*
	 * A ticket is a token with which the other server can return a queue message that no member
	 * took (leaf/ticket.h).  These fields hold the next ticket's serial number, one more than
	 * the highest returned one, and which tickets were returned.
	 */
	FIELD(uint64_t, next_ticket) FIELD(uint64_t, redeemed_end)
	FIELD(struct str, redeemed)
)

/* Data that this server keeps about the jobs sent on a leaf connection, to restore a job that the
 * other server returns undelivered (struct notes).  Since image version 4. */
RECORD(ticket_notes,
	FIELD(uint64_t, first)
	FIELD(struct str, bytes)
)

/* A key that authenticates queue messages that a leaf node returns (leaf/ticket.h).  It covers the
 * serial numbers below `end` that no earlier key covers. */
RECORD(ticket_key,
	FIELD(struct str, key)
	FIELD(uint64_t, end)
	FIELD(struct mono, until)
)

/* Where to send the reply to a request whose reply subject had a gateway's prefix. */
RECORD(reply_path,
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
	/* key: a hash, with this seed, of the reply subject and the connection */
	FIELD(uint64_t, seed) FIELD(uint64_t, key)
	FIELD(struct mono, until)
	FIELD(struct str, prefix)
	FIELD(uint32_t, outlet_worker) FIELD(uint32_t, outlet_slot) FIELD(uint32_t, outlet_life)
)

RECORD(census,
	/* the key that authenticates the reply subjects of relayed system requests */
	FIELD(struct str, secret)
)

RECORD(report, /* the connection counts that another server has reported for an account */
	/* with an empty account, the record only says when that server last reported */
	FIELD(struct str, server_id) FIELD(struct str, account)
	FIELD(struct mono, heard)
	FIELD(uint32_t, conns) FIELD(uint32_t, leafs)
)

/* ---- MQTT, since version 3; mqtt/core/state.h explains the fields ---- */

RECORD(mqtt,
	FIELD(struct str, home_key) /* key of the hash that assigns each client ID to a worker */
)

/* A message that the MQTT code has queued but not published yet, such as a JetStream
 * acknowledgement or a Will. */
RECORD(mqtt_request,
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
	FIELD(struct str, subject) FIELD(struct str, reply) FIELD(struct str, headers)
	FIELD(struct str, payload)
)

RECORD(mqtt_tenant, /* an account on one worker; the records of its sessions follow */
	FIELD(uint32_t, worker) FIELD(uint32_t, account)
)

/* A session.  Records from MQTT_WILL to MQTT_FLIGHT belong to the session before them. */
RECORD(mqtt_session,
	FIELD(struct str, client_id)
	FIELD(uint64_t, seq) FIELD(uint64_t, owner)
	/* left_ms: Unix time of the disconnect; 0: a client is connected */
	FIELD(int64_t, issued) FIELD(int64_t, left_ms)
	FIELD(uint32_t, expiry_s) FIELD(uint32_t, amendments) FIELD(uint32_t, ledger_token)
	FIELD(struct mono, taken_over)
	FIELD(uint16_t, last_id)
	FIELD(bool, amendable) FIELD(bool, dirty) FIELD(bool, will_stored)
	FIELD(bool, backlog_stored) FIELD(bool, has_releases) FIELD(bool, ledger_exists)
	FIELD(bool, ledger_dirty)
	SINCE(4, uint64_t, ledger_seq)
)

RECORD(mqtt_will,
	FIELD(uint8_t, flags)
	FIELD(struct str, topic) FIELD(struct str, properties) FIELD(struct str, payload)
	/* The Will's NATS subject and its publisher's user name.  They are used only if the client
	 * has disconnected; a Will without a subject is then dropped. */
	FIELD(struct str, subject) FIELD(struct str, user)
)

RECORD(mqtt_filter,
	FIELD(struct str, key)
	FIELD(uint8_t, options)
	FIELD(uint32_t, identifier)
	FIELD(bool, is_started)
)

RECORD(mqtt_consumer,
	FIELD(struct str, filter) /* the `key` of its MQTT_FILTER record */
	FIELD(uint8_t, part)
	FIELD(struct str, name) FIELD(struct str, deliver_subject)
	FIELD(int64_t, ack_wait_ns)
	FIELD(uint16_t, max_ack_pending)
)

RECORD(mqtt_backlog, /* the range of retained messages that a subscription has yet to get */
	FIELD(struct str, filter)
	FIELD(uint8_t, part)
	FIELD(uint64_t, next) FIELD(uint64_t, last)
)

/* A retained message that was published while the stored ones were being fetched, and that the
 * fetch therefore skips. */
RECORD(mqtt_live,
	FIELD(uint64_t, fingerprint)
)

RECORD(mqtt_flight,
	FIELD(struct str, filter) /* the `key` of the delivery's MQTT_FILTER record; empty: none */
	FIELD(uint8_t, part) FIELD(uint8_t, queue) FIELD(uint8_t, qos)
	FIELD(uint16_t, id)
	FIELD(uint64_t, seq)
	FIELD(struct str, ack_subject) FIELD(struct str, release_subject) FIELD(struct str, packet)
	FIELD(struct mono, refetched) FIELD(struct mono, sent_at) FIELD(struct mono, renewed)
	FIELD(int64_t, expires_ms)
	/* is_listed: the delivery's packet ID is in the session's list of unfinished QoS 2 IDs.
	 * is_stored: JetStream has stored that version of the list. */
	FIELD(bool, is_listed) FIELD(bool, is_stored)
	FIELD(bool, is_retained) FIELD(bool, released) FIELD(bool, confirming)
	FIELD(bool, release_sent) FIELD(bool, restored)
)

/* An MQTT client.  Like MQTT_ALIAS and MQTT_STAGED, it belongs to the CONN record before it. */
RECORD(mqtt_device,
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
	/* 0: the request's latency is not sampled, and the fields below are unused */
	FIELD(uint32_t, exporter)
	FIELD(uint64_t, service) /* subject_hash() of the export */
	FIELD(struct mono, arrived)
	FIELD(int64_t, sent_wall_ns) FIELD(int64_t, rtt_ns)
	FIELD(struct str, results) FIELD(struct str, requester_json) FIELD(struct str, headers_json)
)

/* ---- natsd-js and natsd-raft; each field `role` holds an enum role ---- */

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
	/* the type of a frame of which only the fragments in `cut` were read so far; 0: none */
	FIELD(uint16_t, cut_type)
	FIELD(struct str, cut)
)

/* The highest serial number seen in the output of one lane, to drop repeated output. */
RECORD(serial,
	FIELD(uint64_t, serial)
)

RECORD(answered,
	FIELD(uint64_t, position)
)

RECORD(listed, /* a frame that waits in the front's memory because the ring was full */
	FIELD(uint16_t, type) FIELD(uint16_t, flags)
	FIELD(uint64_t, stamp)
	FIELD(struct str, bytes)
)

RECORD(end,
	FIELD(uint32_t, conns)
)
