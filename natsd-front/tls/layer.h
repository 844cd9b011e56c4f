/*
 * layer - natsd's own record layer, for a TLS 1.3 connection that has left OpenSSL (detach.h).  No I/O.
 *
 * It knows application data, alerts and KeyUpdate, and as a client skips session tickets.  Anything else ends the connection with a fatal alert.
 * A zeroed layer is empty.  It belongs to the thread of its struct tls.
 */
#ifndef FRONT_TLS_LAYER_H
#define FRONT_TLS_LAYER_H

#include "natsd-front/image/records.h"
#include "natsd-front/tls/record.h"
#include "natsd-front/tls/tls.h"

#define TLS_KEY_UPDATE STR("\x18\0\0\1\0") /* the message that asks for no update in return */

struct tls_layer {
	struct tls_secret in, out;
	uint8_t *buffer;  /* for one record; NULL while the next two are empty */
	size_t partial;	  /* bytes of an incomplete record in it */
	struct str plain; /* opened in it, and not yet taken */
	enum tls_result end; /* of the input; TLS_OK: none yet */
	uint16_t fragment_max; /* bytes of content in a record of ours */
	uint8_t update_bytes;  /* that have come of an incomplete KeyUpdate */
	uint8_t ticket_head;   /* likewise of the head of an incomplete NewSessionTicket */
	uint32_t ticket_left;  /* bytes of its body; within the head, the first digits of that number */
	bool is_client;
	uint8_t idle_records;  /* in a row, without data */
	uint8_t fault;	       /* the alert that answers TLS_FAILED; 0: none */
	bool owes_update;      /* before its next data */
	bool may_seal;	       /* not while OpenSSL or another front may use `out`, and not after an alert */
};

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
