/*
 * service - what natsd-js does for the front: JetStream, and the development echo.
 *
 * Both are there with --dev-roles only, until JetStream is whole.
 */
#ifndef NATSD_JS_SERVICE_H
#define NATSD_JS_SERVICE_H

#include "common/hub/hub.h"

struct service;

struct service *service_new(void); /* exits without memory */
extern const struct hub_role service_role; /* its context is a struct service */

#endif
