/*
 * login_audit - after a hand-over, repeats the slow checks of logins while their connections are
 * already served: bcrypt hashes, signatures and client certificates.  A connection that fails is
 * closed.
 *
 * Each worker has a helper thread run one check at a time.  The order is random, so that a
 * compromised old front cannot have a forged login checked last.  Equal passwords for one hash are
 * checked once.  Call these functions only on the connection's worker.
 */
#ifndef FRONT_CONN_LOGIN_AUDIT_H
#define FRONT_CONN_LOGIN_AUDIT_H

struct audit;
struct conn;
struct worker;

/*
 * login_audit_add - queues the password or signature checks, if any, that were skipped when the
 * connection was handed over.
 *
 * login_audit_add_certificate - queues the check of its TLS certificate, whatever the state of its
 * login.
 *
 * Both return 0, or -1 without memory.
 */
int login_audit_add(struct conn *);
int login_audit_add_certificate(struct conn *);

/* login_audit_conn - the connection whose password, signature or certificate a helper thread is
 * checking; NULL if that connection has ended. */
struct conn *login_audit_conn(const struct worker *);

void login_audit_begin(struct worker *);
void login_audit_free(struct audit *); /* NULL is fine */

#endif
