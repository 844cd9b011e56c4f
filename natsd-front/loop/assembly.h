/*
 * assembly - puts the shared state and the workers together from the parts of all layers.
 *
 * The lower layers reach the higher ones only through the tables that are filled in here (struct
 * sub_ops, struct worker_hooks) and through a connection's struct conn_kind.
 */
#ifndef FRONT_ASSEMBLY_H
#define FRONT_ASSEMBLY_H

#include "natsd-front/worker/worker.h"

/* assembly_shared_new - everything but helpers and pages.  NULL: no memory. */
struct shared *assembly_shared_new(unsigned nworkers, uint64_t natsd_life, uint32_t max_closed);
void assembly_shared_free(struct shared *); /* after all workers */

/* assembly_worker_new - everything but the thread and the rings.  NULL: the reason. */
struct worker *assembly_worker_new(struct shared *, unsigned index, const struct settings *,
    struct err *);
void assembly_worker_free(struct worker *); /* after its thread ended */

/* assembly_links_new - the kinds of link that the settings of ROUTE_WORKER ask for, after shared->sub_log.  0; -1: the reason.
 * assembly_links_free - before the workers, also after that failure.  It includes the census. */
int assembly_links_new(struct worker *, struct err *);
void assembly_links_free(struct shared *);

#endif
