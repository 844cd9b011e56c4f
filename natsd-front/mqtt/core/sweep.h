/*
 * sweep - reads all records in the background, for the sessions that need attention although no
 * device asks for them: their timers or shared subscriptions were in the memory of an earlier
 * process, or their users are gone.  Each server looks after the records that it saved.
 * The broker that reads them passes each session to its home.
 */
#ifndef FRONT_MQTT_CORE_SWEEP_H
#define FRONT_MQTT_CORE_SWEEP_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_sweep - unless t->swept.  A sweep that is under way starts over. */
void mqtt_sweep(struct mqtt_tenant *);

/* mqtt_sweep_members - finds the absent members of shared subscriptions whose move to another server this one has missed.
 * Each would keep its group's consumer from being deleted. */
void mqtt_sweep_members(struct mqtt_tenant *);

#endif
