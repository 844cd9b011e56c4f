#include "config.h"

#include <stdlib.h>

#include "common/hub/echo_answer.h"
#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/disk/disk_shm.h"
#include "natsd-js/echo/echo.h"
#include "natsd-js/echo/echo_file.h"

struct echo {
	struct disk *memory;
	struct echo_file *file;	  /* NULL without a volatile store */
	uint64_t applied, replayed;
};

struct echo *
echo_new(struct disk *memory)
{
	struct echo *ec = calloc(1, sizeof(*ec));

	if (ec == NULL)
		fatal("no memory");
	ec->memory = memory;
	return (ec);
}

static int
echo_open(void *ctx, struct hub *h, int store, struct err *e)
{
	struct echo *ec = ctx;

	(void)h;
	if (store == -1)
		return (err_set(e, "no volatile store"));
	if (ec->memory == NULL && (ec->memory = disk_shm(store)) == NULL)
		return (err_sys(e, "volatile store"));
	return (0);
}

static int
echo_recover(void *ctx, struct err *e)
{
	struct echo *ec = ctx;

	if ((ec->file = echo_file_open(ec->memory, e)) == NULL)
		return (-1);
	return (echo_file_recover(ec->file, e));
}

/* The same numbers in every life, so that the front knows them again. */
static void
echo_catalogue(void *ctx, struct hub *h)
{
	(void)ctx;
	echo_subscribe(h, STR(ECHO_SUBJECT));
}

/* At or below the mark it was applied in an earlier life: the file knows what came of it. */
static uint64_t
decide(struct echo *ec, const struct hub_request *rq)
{
	uint64_t mark, sequence;
	struct err e;

	if (echo_file_mark(ec->file, rq->ingress.ring, &mark) && rq->at <= mark) {
		ec->replayed++;
		sequence = echo_file_find(ec->file, rq->ingress.ring, rq->at);
		return (sequence != 0 ? verdict_make(VERDICT_STORED, sequence) :
					verdict_make(VERDICT_ERROR, 500));
	}
	if (rq->poisoned) {
		if (echo_file_quarantine(ec->file, rq->ingress.ring, rq->at, rq->msg.payload, &e) != 0)
			log_error("%s", e.text);
		return (verdict_make(VERDICT_ERROR, 500));
	}
	KILL_POINT("js: before effect");
	sequence = echo_file_append(ec->file, rq->ingress.ring, rq->at, rq->msg.payload, &e);
	if (sequence == 0) {
		log_error("%s", e.text);
		return (verdict_make(VERDICT_ERROR, 500));
	}
	ec->applied++;
	KILL_POINT("js: effect, verdict");
	return (verdict_make(VERDICT_STORED, sequence));
}

static void
echo_message(void *ctx, struct hub *h, const struct hub_request *rq)
{
	struct echo *ec = ctx;
	uint64_t verdict = rq->verdict;

	if (verdict == 0) {
		verdict = decide(ec, rq);
		hub_verdict(rq->link, rq->at, verdict);
		KILL_POINT("js: verdict, answer");
	}
	echo_answer(h, rq, ROLE_JS, verdict);
}

static void
echo_status(void *ctx, struct json_out *j)
{
	const struct echo *ec = ctx;

	json_ku64(j, "applied", ec->applied);
	json_ku64(j, "replayed", ec->replayed);
	json_ku64(j, "last_sequence", ec->file == NULL ? 0 : echo_file_last(ec->file));
}

const struct hub_role echo_role = {
	.role = ROLE_JS,
	.open = echo_open,
	.recover = echo_recover,
	.catalogue = echo_catalogue,
	.message = echo_message,
	.status = echo_status,
};
