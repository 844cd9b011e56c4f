/*
 * service - what natsd-js does for the front: JetStream and, with --dev-roles, the development echo.
 */
#ifndef NATSD_JS_SERVICE_H
#define NATSD_JS_SERVICE_H

#include "common/hub/hub.h"

struct service;

struct service *service_new(void); /* exits without memory */
extern const struct hub_role service_role; /* its context is a struct service */

#endif
