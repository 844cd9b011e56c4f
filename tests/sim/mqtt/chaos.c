#include "config.h"

#include "tests/sim/mqtt/sim.h"

#define STEPS 400
#define ORPHANS_MS 4000000 /* until the search for consumers that no session names has come round */

enum fault { FAULT_DROP, FAULT_TAKEOVER, FAULT_LEAVE, FAULT_HAND_OVER, FAULT_RESTART, FAULT_CRASH, FAULT_CUT, FAULTS };

static void
cast(struct sim *sim)
{
	static const uint16_t windows[] = { 1, 3, UINT16_MAX };
	int64_t max_ack_pending = sim_below(sim, 2) == 0 ? 4 : 0;
	bool has_group = sim_below(sim, 3) == 0;

	sim->latency = sim_below(sim, 2) == 0 ? 3 : 20;
	FOR_SERVERS(s, sim) {
		s->options.mqtt_max_ack_pending = max_ack_pending;
		if (sim->calm)
			s->broker->max_pending = 1u << 20; /* a message that is fetched again has the DUP flag */
	}
	FOR_CLIENTS(c, sim) {
		c->v5 = sim_below(sim, 3) > 0;
		c->shares = has_group && c->number >= SIM_CLIENTS / 2;
		c->publish_qos = 1 + sim_below(sim, 2);
		c->subscribe_qos = 1 + sim_below(sim, 2);
		c->receive_max = c->v5 ? windows[sim_below(sim, 3)] : UINT16_MAX;
		c->will_delay_s = sim_below(sim, 2);
	}
}

static void
inject(struct sim *sim, enum fault fault, struct sim_client *c, struct sim_server *s)
{
	switch (fault) {
	case FAULT_DROP:
		client_drop(c);
		break;
	case FAULT_TAKEOVER:
		client_connect(c, s);
		break;
	case FAULT_LEAVE:
		client_disconnect(c);
		break;
	case FAULT_HAND_OVER:
		server_hand_over(s);
		break;
	case FAULT_RESTART:
		server_stop(s);
		break;
	case FAULT_CRASH:
		server_crash(s);
		break;
	case FAULT_CUT:
		server_cut(s, sim_below(sim, 4) == 0 ? 6000 : 1 + sim_below(sim, 300));
		break;
	case FAULTS:
		break;
	}
}

/* faults: bits of those that this history has. */
static void
step(struct sim *sim, unsigned faults)
{
	struct sim_client *c = &sim->clients[sim_below(sim, SIM_CLIENTS)];
	struct sim_server *s = &sim->servers[sim_below(sim, sim->count)];
	unsigned fault = sim_below(sim, FAULTS), chance = sim_below(sim, 100);

	server_start(s);
	if (c->conn == NULL)
		client_connect(c, s);
	else if (chance < (fault >= FAULT_RESTART ? 6u : 25u) && (faults >> fault & 1) != 0)
		inject(sim, (enum fault)fault, c, s);
	else if (chance >= 90)
		client_subscribe(c);
	else
		client_publish(c, chance % 4 == 0);
	sim_run(sim, sim_below(sim, 50) == 0 ? 1500 : sim_below(sim, 2 * sim->latency));
}

static void
move_away(struct sim *sim)
{
	struct sim_client *c = &sim->clients[sim_below(sim, SIM_CLIENTS)];

	if (!c->online || sim_below(sim, 12) != 0)
		return;
	server_cut(c->conn->server, 1 + sim_below(sim, 600));
	if (!c->shares && sim_below(sim, 4) == 0)
		client_unsubscribe(c);
	sim_run(sim, sim_below(sim, 3 * sim->latency));
	client_connect(c, &sim->servers[sim_below(sim, sim->count)]);
}

static void
heal(struct sim *sim, int64_t ms)
{
	for (unsigned round = 0; round < 10; round++) {
		FOR_SERVERS(s, sim)
			server_start(s);
		FOR_CLIENTS(c, sim)
			if (c->conn == NULL)
				client_connect(c, &sim->servers[sim_below(sim, sim->count)]);
		sim_run(sim, ms / 10);
	}
}

/* With a Receive Maximum of 1, each message of QoS 2 takes four round trips, and the longest backlogs outlast the healing. */
static bool
is_still_receiving(const struct sim_client *c)
{
	return (c->receive_max == 1 && c->sim->now - c->read_at < 10 * (int64_t)c->sim->latency);
}

/* Only a group, and a delivery that a link or a race has lost, may have to wait for ack_wait. */
static void
check_prompt(struct sim *sim)
{
	int64_t limit = sim->now + SIM_ACK_WAIT_MS / 6;

	FOR_CLIENTS(c, sim)
		while (is_still_receiving(c) && sim->now < limit)
			sim_run(sim, sim->latency);
	FOR_CLIENTS(c, sim)
		if ((!c->shares || sim->calm) && !c->raced && !sim->lossy)
			client_check_complete(c);
}

static void
check_complete(struct sim *sim)
{
	size_t devices = 0;

	FOR_CLIENTS(c, sim) {
		sim_check(sim, c->online, "every client is accepted in the end");
		client_check_complete(c);
	}
	FOR_SERVERS(s, sim)
		devices += s->broker->devices.count;
	sim_check(sim, devices == SIM_CLIENTS, "a client ID has one connection");
	sim_check(sim, jetstream_consumers(sim->jetstream, true) == 0, "no consumer is left with work");
}

/* By an operator on any server, or by the removal of their users. */
static void
end_sessions(struct sim *sim)
{
	FOR_CLIENTS(c, sim) {
		if (sim_below(sim, 2) == 0) {
			mqtt_tenant_evict(server_enter(&sim->servers[sim_below(sim, sim->count)]), c->id,
			    sim);
		} else {
			client_drop(c);
			sim_run(sim, 200);
			c->user_is_gone = true;
			FOR_SERVERS(s, sim)
				mqtt_tenant_review_users(server_enter(s));
		}
		sim_run(sim, 2000);
		sim_check(sim, c->conn == NULL, "an eviction closes the connection");
	}
	sim_check(sim, sim->evictions[MQTT_NO_SESSION] + sim->evictions[MQTT_EVICTION_FAILED] == 0,
	    "evictions succeed");
	sim_check(sim, jetstream_messages(sim->jetstream, "$MQTT_sess") +
	    jetstream_messages(sim->jetstream, "$MQTT_qos2in") +
	    jetstream_consumers(sim->jetstream, false) == 0,
	    "a session that has ended leaves nothing in JetStream");
}

void
chaos_run(uint64_t seed, enum chaos kind)
{
	bool calm = kind == CHAOS_CALM;
	struct sim *sim = sim_new(seed, 1 + (unsigned)(seed % SIM_SERVERS));
	unsigned faults = calm ? 1u << FAULT_HAND_OVER : sim_below(sim, 1u << FAULTS);

	sim->calm = calm;
	cast(sim);
	for (unsigned i = 0; i < STEPS; i++) {
		step(sim, faults);
		if (kind == CHAOS_MOVES)
			move_away(sim);
	}
	heal(sim, SIM_ACK_WAIT_MS / 2);
	check_prompt(sim);
	heal(sim, ORPHANS_MS);
	check_complete(sim);
	sim->calm = false;
	end_sessions(sim);
	sim_free(sim);
}
