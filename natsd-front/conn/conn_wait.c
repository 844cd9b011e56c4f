#include "config.h"

#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"

static struct conn_list *
wait_list(struct worker *w, unsigned bits)
{
	if (bits & CONN_PAUSE_ORDER)
		return (&w->order_wait);
	if (bits & (CONN_PAUSE_AUTH | CONN_PAUSE_SESSION))
		return (&w->auth_wait);
	if (bits & CONN_PAUSE_ROLE)
		return (&w->role_wait);
	if (bits & CONN_PAUSE_STALL)
		return (&w->stall_wait);
	if (bits & CONN_PAUSE_MARK)
		return (&w->mark_wait);
	if (bits & CONN_PAUSE_RATE)
		return (&w->rate_wait);
	return (&w->ring_wait);
}

/* A paused connection stands in the list of its strongest reason. */
static void
conn_place(struct conn *c)
{
	conn_list_remove(c);
	if (c->paused != 0)
		conn_list_add(wait_list(c->worker, c->paused), c);
	else
		conn_list_add(&c->worker->resume, c);
}

void
conn_pause(struct conn *c, enum conn_pause bit, struct mono until)
{
	if (c->state == CONN_CLOSING)
		return;
	if (c->paused == 0 || until.ns != 0)
		c->wait_until = until;
	c->paused |= (uint8_t)bit;
	conn_place(c);
	conn_arm(c);
}

void
conn_resume(struct conn *c, enum conn_pause bit)
{
	if (c->state == CONN_CLOSING || (c->paused & bit) == 0)
		return;
	if (bit == CONN_PAUSE_SESSION && c->worker->retire.step == RETIRE_INPUT) /* the next front resumes it */
		return;
	c->paused = (uint8_t)(c->paused & ~(unsigned)bit);
	conn_place(c);
}

static void
resume_all(struct conn_list *list, enum conn_pause bit)
{
	while (list->head != NULL)
		conn_resume(list->head, bit);
}

static void
end_patience(struct worker *w)
{
	struct conn *c, *next;

	for (c = w->role_wait.head; c != NULL; c = next) {
		next = c->next;
		if (mono_before(w->now, c->wait_until))
			continue;
		c->patience_epoch = w->role_epoch;
		conn_resume(c, CONN_PAUSE_ROLE);
	}
}

static void
conn_go_on(struct conn *c)
{
	conn_arm(c);
	conn_input_resume(c);
}

void
conn_run_waiting(struct worker *w)
{
	struct conn_list now;
	struct conn *c;

	if (!w->congested)
		resume_all(&w->ring_wait, CONN_PAUSE_RING);
	if (!w->roles_unready)
		resume_all(&w->role_wait, CONN_PAUSE_ROLE);
	end_patience(w);

	/* Once each: who is paused again, or wants to go on again, does so next turn. */
	now = w->resume;
	w->resume.head = NULL;
	if (now.head != NULL)
		now.head->at = &now.head;
	while ((c = now.head) != NULL) {
		conn_list_remove(c);
		if (c->state == CONN_OPEN)
			conn_go_on(c);
	}
}
