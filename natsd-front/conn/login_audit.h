/*
 * login_audit - repeats the slow proofs of inherited logins while their connections are served: bcrypt hashes,
 * signatures and client certificates.  A connection that fails is closed.
 *
 * Each worker has one proof at a helper at a time.  The order is random, so that an image cannot place a forged
 * login last.  Equal passwords for one hash are checked once.  Only the worker comes here.
 */
#ifndef FRONT_CONN_LOGIN_AUDIT_H
#define FRONT_CONN_LOGIN_AUDIT_H

struct audit;
struct conn;
struct worker;

/* login_audit_add - notes the proofs that this login has been spared, if any.  login_audit_add_certificate - the same for its TLS,
 * whatever the state of its login.  0; -1: no memory. */
int login_audit_add(struct conn *);
int login_audit_add_certificate(struct conn *);

/* login_audit_conn - the connection whose proof is at a helper; NULL: it has ended. */
struct conn *login_audit_conn(const struct worker *);

void login_audit_begin(struct worker *);
void login_audit_free(struct audit *); /* NULL is fine */

#endif
