/*
 * Drills of dead letters in a cluster, whose sender or target goes away in the middle of the exchange.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

#define R3 "'num_replicas':3"
#define LETTERS_TO_DEAD "'max_deliver':1,'metadata':{'natsd.max_deliver_policy':'dead_letter','natsd.dead_letter':'DEAD.a'}"

static void
compact_logs_often(struct options *o)
{
	o->raft_compact_count = 2;
}

static void
set_sync_time_beside(const struct server *sender, int64_t ns)
{
	for (const struct server *s = servers; s < servers + cluster.servers; s++)
		if (s != sender)
			machine_of(s)->sync_ns = ns;
}

/* The target's disks are slow, and the sender dies while they take the letter. */
static void
interrupt_exchange(struct server *sender)
{
	const struct reply *delivery = next("X", "JOBS", 1);

	await_checkpoint();
	set_sync_time_beside(sender, 2 * SECONDS);
	acknowledge(delivery, "-NAK");
	fiber_sleep(700 * MS);
	server_kill(sender);
	set_sync_time_beside(sender, cluster.sync_ns);
	(void)state_soon("DEAD", "'messages':1,");
}

/* The new leader of the target has the receipt only from a snapshot, and then from its own files. */
static void
hand_receipt_on(void)
{
	struct server *s = other_than(leader_of("STREAM.INFO.DEAD"), NULL);

	(void)api_soon("STREAM.PURGE.DEAD", "", "");
	put_row((struct row_of_puts){ "DEAD.other", 2, 5, 1, 0, false });
	await_checkpoint();
	server_stop(s);
	put_row((struct row_of_puts){ "DEAD.other", 7, 5, 1, 0, false });
	await_checkpoint();
	start(s);
	await_replicas("DEAD");
	restart(s);
	lead_from("STREAM", "DEAD", s);
}

/* Without a target the letter waits, until a stream takes its subject again. */
static void
delete_target(void)
{
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 2|", "p2", "'seq':2");
	(void)api("STREAM.DELETE.DEAD", "", "");
	acknowledge(next("X", "JOBS", 2), "-NAK");
	(void)api_soon("CONSUMER.INFO.X.JOBS", "{'natsd_diagnose':true}", "dead_letter_waits no~other~stream");
	create("DEAD", R3);
	(void)state_soon("DEAD", "'messages':1,");
}

/* A letter is stored once, although the target no longer has it when the sender returns.  In the second form, its
 * consumer is deleted meanwhile. */
void
lose_sender_of_letters(void)
{
	struct server *sender;

	drill.adjust = compact_logs_often;
	stage_start(4);
	create("DEAD", R3);
	create("X", on_server(sender = server_without("DEAD")));
	add_consumer("X", "JOBS", LETTERS_TO_DEAD);
	put("X.a", "", 1);
	interrupt_exchange(sender);
	hand_receipt_on();
	if (drill.is_second_form) {
		(void)send_as(drill.user, "$JS.API.CONSUMER.DELETE.X.JOBS", "", "");
		await_checkpoint();
	}
	start(sender);
	(void)api_soon("CONSUMER.INFO.X.JOBS", "", drill.is_second_form ? "10014" : "'num_ack_pending':0,");
	await_checkpoint();
	(void)api("STREAM.INFO.DEAD", "", "'messages':10, 'last_seq':11,");
	if (!drill.is_second_form)
		delete_target();
}
