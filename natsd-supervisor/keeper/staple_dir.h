/*
 * staple_dir - the OCSP responses for the server's own certificates, in nats-server's layout: one
 * DER file each, named by the certificate's SHA-256 in hex.  The front verifies them before use.
 */
#ifndef SUPERVISOR_KEEPER_STAPLE_DIR_H
#define SUPERVISOR_KEEPER_STAPLE_DIR_H

#include "common/crypto/ocsp_table.h"

struct staple_dir {
	int fd; /* -1: staples outlive the front, but are not saved */
	struct ocsp_table table;
};

/* Both log a failure: the responders can be asked again. */
void staple_dir_load(struct staple_dir *); /* removes the files of expired staples */
void staple_dir_put(struct staple_dir *, const uint8_t *fingerprint, struct str der);

#endif
