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

#define TLS_KEY_UPDATE STR("\x18\0\0\1\0") /* the message that asks for no update in return */

struct tls_layer MEMBERS(
	KEPT(struct tls_secret in, tls.read_secret)
	KEPT(struct tls_secret out, tls.write_secret)
	KEPT(uint8_t *buffer, tls.partial) /* for one record; NULL while the next two are empty */
	KEPT(size_t partial, tls.partial) /* bytes of an incomplete record in it */
	TRANSIENT(struct str plain) /* opened in it, and not yet taken */
	TRANSIENT(enum tls_result end) /* of the input; TLS_OK: none yet */
	KEPT(uint16_t fragment_max, tls.fragment_max) /* bytes of content in a record of ours */
	KEPT(uint8_t update_bytes, tls.update_bytes) /* that have come of an incomplete KeyUpdate */
	KEPT(uint8_t ticket_head, tls_dial.ticket_head) /* likewise of the head of an incomplete NewSessionTicket */
	/* bytes of its body; within the head, the first digits of that number */
	KEPT(uint32_t ticket_left, tls_dial.ticket_left)
	KEPT(bool is_client, tls_dial)
	TRANSIENT(uint8_t idle_records) /* in a row, without data */
	TRANSIENT(uint8_t fault) /* the alert that answers TLS_FAILED; 0: none */
	KEPT(bool owes_update, tls.owes_update) /* before its next data */
	TRANSIENT(bool may_seal) /* not while OpenSSL or another front may use `out`, and not after an alert */
);

void tls_layer_free(struct tls_layer *); /* wipes it; NULL is fine */

/* As tls_open, tls_seal and tls_say_end. */
enum tls_result tls_layer_open(struct tls_layer *, struct tls_io *, uint8_t *to, size_t n, size_t *got, struct buf *out);
int tls_layer_seal(struct tls_layer *, struct str data, struct buf *out);
void tls_layer_say_end(struct tls_layer *, struct buf *out);

/* tls_layer_skip - input that is opened elsewhere: only an incomplete last record is kept.  0; -1: no records, or no
 * memory, and the layer can only be freed. */
int tls_layer_skip(struct tls_layer *, const uint8_t *p, size_t n);

/*
 * tls_layer_pack - sets the layer's fields of the record, which borrow from it.  It must hold no plaintext.
 * tls_layer_unpack - a layer that may not seal yet.  NULL: the reason.
 */
void tls_layer_pack(const struct tls_layer *, struct image_tls *);
struct tls_layer *tls_layer_unpack(const struct image_tls *, struct err *);

/* tls_layer_unpack_client - makes it the side that dialled.  0; -1: the reason. */
int tls_layer_unpack_client(struct tls_layer *, const struct image_tls_dial *, struct err *);

#endif
