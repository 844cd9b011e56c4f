/*
 * result - how a piece of work has ended, in the store and everywhere above it.
 */
#ifndef NATSD_JS_STORE_RESULT_H
#define NATSD_JS_STORE_RESULT_H

enum result {
	RESULT_OK,
	RESULT_NONE,	/* there is no such stream, message, key */
	STORE_BUSY,	/* submit, wait for what is on its way, or checkpoint, or a slice is over; then again */
	RESULT_FULL,	/* no space: of the disk */
	RESULT_DAMAGED, /* the answer depends on a message that is lost; never the wrong bytes */
	RESULT_ERROR,	/* the reason is in *err */
};

#endif
