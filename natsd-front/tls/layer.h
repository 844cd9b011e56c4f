/*
 * layer - natsd's own record layer, for a connection that has left OpenSSL (detach.h).  No I/O.
 *
 * It knows application data and alerts.  In TLS 1.3 it also knows KeyUpdate, and as a client skips session tickets.
 * Anything else, such as a renegotiation of TLS 1.2, ends the connection with a fatal alert.
 * A zeroed layer is empty.  It belongs to the thread of its struct tls.
 */
#ifndef FRONT_TLS_LAYER_H
#define FRONT_TLS_LAYER_H

#include "natsd-front/image/members.h"
#include "natsd-front/tls/record.h"
#include "natsd-front/tls/tls.h"

#define TLS_KEY_UPDATE STR("\x18\0\0\1\0") /* a KeyUpdate with update_not_requested */

struct tls_layer MEMBERS(
	KEPT(struct tls_secret in, tls.read_secret)
	KEPT(struct tls_secret out, tls.write_secret)
	/* room for one incoming record; NULL while `partial` and `plain` are empty */
	KEPT(uint8_t *buffer, tls.partial)
	KEPT(size_t partial, tls.partial) /* bytes of an incomplete record in `buffer` */
	TRANSIENT(struct str plain) /* decrypted data that the caller has not taken yet */
	TRANSIENT(enum tls_result end) /* how the input has ended; TLS_OK: it has not */
	/* most bytes of content in a record that we send */
	KEPT(uint16_t fragment_max, tls.fragment_max)
	KEPT(uint8_t update_bytes, tls.update_bytes) /* bytes received of an incomplete KeyUpdate */
	/* header bytes received of an incomplete NewSessionTicket */
	KEPT(uint8_t ticket_head, tls_dial.ticket_head)
	/* Bytes of an incoming NewSessionTicket's body that are left to skip.  While the message's
	 * header is still arriving, its 3-byte length field is accumulated here. */
	KEPT(uint32_t ticket_left, tls_dial.ticket_left)
	KEPT(bool is_client, tls_dial)
	TRANSIENT(uint8_t idle_records) /* consecutive records without application data */
	TRANSIENT(uint8_t fault) /* the alert to send after a read has failed; 0: none */
	KEPT(bool owes_update, tls.owes_update) /* we must send a KeyUpdate before more data */
	/* records may be encrypted; false while OpenSSL or another front may use the sending key,
	 * and after an alert */
	TRANSIENT(bool may_seal)
);

void tls_layer_free(struct tls_layer *); /* wipes it; NULL is fine */

/* These decrypt input, encrypt output and write close_notify, like tls_open, tls_seal and
 * tls_say_end in tls.h. */
enum tls_result tls_layer_open(struct tls_layer *, struct tls_io *, uint8_t *to, size_t n, size_t *got, struct buf *out);
int tls_layer_seal(struct tls_layer *, struct str data, struct buf *out);
void tls_layer_say_end(struct tls_layer *, struct buf *out);

/* tls_layer_skip - tracks the record boundaries in input that OpenSSL decrypts instead of this
 * layer.  Complete records are skipped; an incomplete last one is buffered.  Returns 0, or -1 for
 * invalid records or no memory, after which the layer can only be freed. */
int tls_layer_skip(struct tls_layer *, const uint8_t *p, size_t n);

/*
 * tls_layer_pack - describes the layer for a hand-over; the struct image_tls borrows from it.  The
 * layer must hold no unread plaintext.
 * tls_layer_unpack - restores a layer, which encrypts nothing until may_seal is set.  NULL: failed,
 * see the err.
 */
void tls_layer_pack(const struct tls_layer *, struct image_tls *);
struct tls_layer *tls_layer_unpack(const struct image_tls *, struct err *);

/* tls_layer_unpack_client - makes a restored layer the TLS client.  Returns 0, or -1 if the saved
 * state is invalid. */
int tls_layer_unpack_client(struct tls_layer *, const struct image_tls_dial *, struct err *);

#endif
