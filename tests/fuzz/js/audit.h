/*
 * audit - what must hold of the rig's streams.  It reads them message by message, and aborts on a violation.
 */
#ifndef TESTS_FUZZ_JS_AUDIT_H
#define TESTS_FUZZ_JS_AUDIT_H

/* audit_streams - after rig_settle: limits hold, and searches agree with the messages.
 * audit_expiry - after a long rig_wait: no message has outlived its time. */
void audit_streams(void);
void audit_expiry(void);

/* audit_remember - notes the messages that only a request can remove.
 * audit_remembered - they are still there, unless a newer message has replaced them or their memory stream has ended. */
void audit_remember(void);
void audit_remembered(void);

#endif
