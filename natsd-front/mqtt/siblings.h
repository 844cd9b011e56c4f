/* siblings - the MQTT state that all workers share, in shared->mqtt_siblings.  Any worker. */
#ifndef FRONT_MQTT_SIBLINGS_H
#define FRONT_MQTT_SIBLINGS_H

#include "natsd-front/mqtt/host.h"

struct mqtt_siblings *mqtt_siblings_new(unsigned nworkers); /* NULL: no memory */
void mqtt_siblings_free(struct mqtt_siblings *);	    /* NULL is fine */

/* mqtt_session_worker - the worker that has the session of this client ID, in every account. */
unsigned mqtt_session_worker(const struct worker *, struct str id);

/* These get and set the hash key of mqtt_session_worker().  The next front sets it before its workers run, so
 * that sessions keep their workers.  Setting returns 0, or -1 for a wrong length. */
struct str mqtt_home_key(const struct mqtt_siblings *);
int mqtt_set_home_key(struct mqtt_siblings *, struct str);

/* mqtt_siblings_update - tells the other workers what this one still has queued for JetStream, and
 * reads their total.  Call it after mqtt_broker_flush(). */
void mqtt_siblings_update(struct worker *);

/* Callbacks for struct mqtt_env; core/env.h describes them. */
int64_t mqtt_siblings_tally(const struct mqtt_tenant *, uint64_t key, int64_t delta);
bool mqtt_is_home(const struct mqtt_broker *, struct str id);
int mqtt_pass_review(struct mqtt_tenant *, const char *id);
struct mqtt_version mqtt_number_retained(struct mqtt_tenant *, struct str subject);
struct id_table *mqtt_lock_contests(struct mqtt_broker *, bool always);
void mqtt_unlock_contests(struct mqtt_broker *);
bool mqtt_earlier_retained_are_sent(struct mqtt_broker *, struct mono *since);

#endif
