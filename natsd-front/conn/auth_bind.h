/*
 * auth_bind - a connection belongs to one account, whose connections are counted, and points at what
 * the settings in use say of that account and of its user.
 */
#ifndef FRONT_AUTH_BIND_H
#define FRONT_AUTH_BIND_H

#include <stdbool.h>

struct account_settings;
struct auth_user;
struct conn;
struct settings;

/* auth_bind - it is that user, NULL: nobody in $G.  False: its account has too many connections; it
 * heard so and is being closed.  While a reload is under way nobody is too many: others may be about to
 * leave the account.
 * auth_limit - all have looked at the new settings: of those who are too many this one goes. */
bool auth_bind(struct conn *, const struct auth_user *);
void auth_limit(struct conn *);

/* auth_bind_global - nobody, in $G, which has no limit.  auth_unbind - it is not counted any more. */
void auth_bind_global(struct conn *);
void auth_unbind(struct conn *);

/*
 * auth_repoint - after a reload, while its account stays: to that user of the settings in use; NULL:
 * nobody.
 * auth_repoint_same - likewise when users and accounts are the same as in the old settings.
 */
void auth_repoint(struct conn *, const struct auth_user *);
void auth_repoint_same(struct conn *, const struct settings *old);

/* For a user that is not in the settings; both must outlive the binding.  auth_bind_to - as
 * auth_bind().  auth_rebind - other limits and permissions in the same account. */
bool auth_bind_to(struct conn *, const struct account_settings *, const struct auth_user *);
void auth_rebind(struct conn *, const struct account_settings *, const struct auth_user *);

/* auth_permit - the permissions of the connection as that user, or as none; NULL: it may do everything. */
const struct permit *auth_permit(const struct conn *, const struct settings *, const struct auth_user *);

#endif
