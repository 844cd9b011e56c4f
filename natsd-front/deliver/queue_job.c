#include "config.h"

#include "natsd-front/deliver/queue_job.h"

#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/trail.h"

static struct str
exported_subject(const struct delivery *d)
{
	return (d->exported != NULL ? msg_to(d->exported->msg) : STR_NONE);
}

static struct str
refused_links(const struct delivery *d)
{
	return (d->search != NULL ? d->search->refused : STR_NONE);
}

/* A message that has passed an import has no cluster in its origin. */
static struct str
hub_of(const struct msg_origin *from)
{
	return (from->link->source == INTEREST_HUB ? str_of(from->link->cluster) : STR_NONE);
}

size_t
job_len(const struct delivery *d, struct str queues)
{
	const struct msg_origin *from = d->msg->origin;

	return (sizeof(struct local_job) + queues.n + exported_subject(d).n + refused_links(d).n +
	    (from != NULL ? sizeof(*from) + from->cluster.n + from->trail.n + from->way_back.n + hub_of(from).n : 0));
}

static uint8_t *
put_text(uint8_t *p, struct str text)
{
	return (text.n == 0 ? p : mempcpy(p, text.p, text.n));
}

uint8_t *
job_fill(uint8_t *p, const struct delivery *d, struct str queues)
{
	const struct msg_origin *from = d->msg->origin;
	struct local_job job = { .exporter = d->exported != NULL ? d->exported->account->id : 0,
		.subject_n = (uint32_t)exported_subject(d).n, .queues_n = (uint32_t)queues.n,
		.refused_n = (uint32_t)refused_links(d).n, .requested = d->requested, .denied = d->denied,
		.link_source = INTEREST_LOCAL };

	if (d->search != NULL) {
		job.search = d->search->so_far;
		job.round = (uint8_t)d->search->round;
	}
	if (queues.n != 0)
		job.search.no_echo = trail_no_echo_of(d);
	if (from != NULL) {
		job.link = from->link->id;
		job.link_source = (uint8_t)from->link->source;
		job.hub_n = (uint32_t)hub_of(from).n;
	}
	p = mempcpy(p, &job, sizeof(job));
	p = put_text(put_text(put_text(p, queues), exported_subject(d)), refused_links(d));
	if (from == NULL)
		return (p);
	p = put_text(mempcpy(p, from, sizeof(*from)), from->cluster);
	return (put_text(put_text(put_text(p, from->trail), from->way_back), hub_of(from)));
}

/* The names make a whole struct too large to clear for each message. */
static const struct server_link *
link_of(const struct worker *w, struct job *job, struct str hub)
{
	const struct sub *outlet = w->index == job->head.link.worker ? slots_find(&w->subs, job->head.link.handle) : NULL;
	struct server_link *l = &job->stand_in;

	if (outlet != NULL)
		return (outlet->conn->link);
	memset(l, 0, offsetof(struct server_link, name));
	l->id = job->head.link;
	l->source = (enum interest_source)job->head.link_source;
	l->name[0] = l->stop[0] = l->zone[0] = '\0';
	str_terminate(l->cluster, sizeof(l->cluster), hub);
	return (l);
}

void
job_read(const struct worker *w, struct str text, struct job *job)
{
	struct rd in = rd_of(text.p, text.n);

	local_read(&in, &job->head, sizeof(job->head));
	job->queues = rd_bytes(&in, job->head.queues_n);
	job->exported_subject = rd_bytes(&in, job->head.subject_n);
	job->refused = rd_bytes(&in, job->head.refused_n);
	if (job->head.link_source == INTEREST_LOCAL)
		return;
	local_read(&in, &job->origin, sizeof(job->origin));
	job->origin.cluster = rd_bytes(&in, job->origin.cluster.n);
	job->origin.trail = rd_bytes(&in, job->origin.trail.n);
	job->origin.way_back = rd_bytes(&in, job->origin.way_back.n);
	job->origin.link = link_of(w, job, rd_bytes(&in, job->head.hub_n));
	job->origin.unmapped = STR_NONE;
	job->origin.offered = NULL;
	job->origin.queues = NULL;
	job->origin.nqueues = 0;
}
