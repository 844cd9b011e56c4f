/*
 * queue_job - the part of a record between workers (struct local_job) that lets the receiver choose
 * another queue member, or send another server's message on.
 */
#ifndef FRONT_DELIVER_QUEUE_JOB_H
#define FRONT_DELIVER_QUEUE_JOB_H

#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/fan.h"

struct job { /* its texts lie in the record */
	struct local_job head;
	struct str queues, exported_subject, refused;
	struct msg_origin origin;    /* unless head.link_source is INTEREST_LOCAL */
	struct server_link stand_in; /* for origin.link, if that is not this worker's */
};

/* job_fill - writes job_len() bytes, and returns their end. */
size_t job_len(const struct delivery *, struct str queues);
uint8_t *job_fill(uint8_t *, const struct delivery *, struct str queues);

void job_read(const struct worker *, struct str text, struct job *);

#endif
