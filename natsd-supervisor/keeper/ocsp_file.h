/*
 * ocsp_file - the OCSP responses about peers, saved as nats-server's cache.json.
 *
 * The keeper takes only well-formed responses, in bounded number.  It lacks their issuers, so the
 * front verifies each stored response before it relies on it.
 */
#ifndef SUPERVISOR_KEEPER_OCSP_FILE_H
#define SUPERVISOR_KEEPER_OCSP_FILE_H

#include "common/base/err.h"
#include "common/message/keeper_message.h"
#include "natsd-supervisor/keeper/staple_dir.h"

struct ocsp_file {
	int dir; /* -1: responses outlive the front, but are not saved */
	bool changed;
	struct ocsp_table table;
};

/* Both log a failure: the responders can be asked again. */
void ocsp_file_load(struct ocsp_file *);
void ocsp_file_save(struct ocsp_file *); /* if it has changed */

/* ocsp_file_parse - adds the well-formed entries of a file's text.  0; -1: it is no such file. */
int ocsp_file_parse(struct ocsp_file *, struct str text, struct err *);

/* ocsp_file_serve - takes all complete messages from `in`.  0; -1: a malformed one. */
int ocsp_file_serve(struct ocsp_file *, struct staple_dir *, struct evbuffer *in);

#endif
