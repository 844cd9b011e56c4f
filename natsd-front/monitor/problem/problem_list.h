/*
 * problem_list - all that a server can find wrong with itself.  survey.h finds them, and the status page, /metrics and
 * the log show them.  After a change, `tests/check-problems --write` renews the alert rules and docs/troubleshooting.md;
 * tests/system/monitor/alerts.py has to stage each row.
 *
 *	cause		its label in the metrics, which never changes
 *	severity	CRITICAL makes the server unavailable, and WARNING degraded.  A HINT is only shown.
 *	alert, minutes	the alert fires when the problem has lasted so long
 *	course		one that MAY_PASS by itself, as in an election or a restart, is logged after those minutes; one that STAYS at once
 *	sentence	{} stands for the subject, such as a server or a stream
 *	cure		what the operator should do
 */
#ifndef FRONT_PROBLEM_LIST_H
#define FRONT_PROBLEM_LIST_H

#define PROBLEM_LIST(P) \
	P(UNHEALTHY, "unhealthy", CRITICAL, "NatsdUnavailable", 1, MAY_PASS, \
	    "The health check fails.", \
	    "Cure the other problems first; /healthz?details=1 lists every error.") \
	P(PROCESS_DOWN, "process_down", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "The process {} is not up.", \
	    "The log says why it ended or cannot start.") \
	P(OUTDATED, "outdated_program", WARNING, "NatsdOutdatedProgram", 5, MAY_PASS, \
	    "The running {} is not the installed program.", \
	    "nats-server --signal upgrade replaces it, or says why not. With upgrade_front off, use restart-front.") \
	P(OUTDATED_SUPERVISOR, "outdated_supervisor", WARNING, "NatsdOutdatedSupervisor", 5, MAY_PASS, \
	    "The running natsd-supervisor is not the installed program.", \
	    "Restart the server when its clients can reconnect. Until then it lacks the fixes in that program.") \
	P(RELOAD_FAILED, "reload_failed", WARNING, "NatsdReloadFailed", 1, STAYS, \
	    "The last reload was refused, so the configuration file is not in use.", \
	    "Correct the file and reload; nats-server --signal reload-plan says what is wrong.") \
	P(CERTIFICATE_EXPIRED, "certificate_expired", WARNING, "NatsdDegraded", 2, STAYS, \
	    "A certificate that is needed from {} has expired.", \
	    "Renew it and reload.") \
	P(ROUTE_MISSING, "route_missing", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "The route to {} is not connected.", \
	    "Start that server or repair the network. If it has left for good, remove it from routes and reload.") \
	P(GATEWAY_DOWN, "gateway_down", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "The gateway to {} is not connected.", \
	    "Start that cluster or repair the network. If it has left for good, remove it from gateways.") \
	P(LEAF_MISSING, "leaf_remote_missing", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "The leaf remote {} is not connected.", \
	    "The log says why the attempts fail. Disable or remove a remote that is no longer needed.") \
	P(REPLICA_OFFLINE, "replica_offline", WARNING, "NatsdReplicaOffline", 2, MAY_PASS, \
	    "The JetStream server {} is offline.", \
	    "Start it. If it has left for good, remove it with nats server cluster peer-remove.") \
	P(REPLICA_LAGGING, "replica_lagging", WARNING, "NatsdReplicaLagging", 5, MAY_PASS, \
	    "The JetStream server {} is silent or far behind.", \
	    "Check its disk, its load and the network.") \
	P(NO_LEADER, "no_leader", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "There is no leader for {}.", \
	    "A majority of its servers must run and have disk space; recovery.md has the steps if they are lost.") \
	P(STREAM_UNREACHABLE, "stream_unreachable", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "No server of {} is running.", \
	    "Start its server, or delete the stream and restore a backup. More replicas prevent this.") \
	P(TOO_FEW_REPLICAS, "too_few_replicas", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "The stream {} has fewer replicas than it asks for.", \
	    "Add a server that fits its placement, restart one that was evacuated, or lower num_replicas.") \
	P(FOREIGN_CLUSTER, "foreign_cluster", WARNING, "NatsdDegraded", 2, STAYS, \
	    "The cluster of {} was founded apart from this one. Both have streams, so they do not merge.", \
	    "Disconnect them, or back up and delete the streams of one, and then restore those.") \
	P(STREAM_FAULT, "stream_fault", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "This server cannot fully serve {}.", \
	    "Act on the error that is shown with it; storage.md lists the faults of the store.") \
	P(ORPHAN, "orphan", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "This server keeps an orphan of the stream {}, which it does not serve.", \
	    "Adopt or delete it, as replication.md describes.") \
	P(UNSERVED_DATA, "unserved_data", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "Nobody serves the stored streams of the account {}, which is unknown or has no JetStream.", \
	    "Correct its name or push its JWT. To free the space, request $JS.API.ACCOUNT.PURGE.NAME in the system account.") \
	P(STORAGE_FULL, "storage_nearly_full", WARNING, "NatsdDegraded", 2, MAY_PASS, \
	    "Less than a tenth of {} is free.", \
	    "Purge streams, lower their limits, or add space.") \
	P(EARLY_EVICTION, "early_eviction", WARNING, "NatsdDegraded", 2, STAYS, \
	    "A full disk has made the stream {} remove messages below its max_bytes in the last hour.", \
	    "Add space, or lower max_bytes.") \
	P(NO_INDEX, "no_subject_index", WARNING, "NatsdDegraded", 2, STAYS, \
	    "The subject index did not open, so all subjects stay in memory.", \
	    "Remove the cause, and run nats-server --signal restart-js.") \
	P(MEMORY_GIVEN_UP, "memory_streams_given_up", WARNING, "NatsdDegraded", 2, STAYS, \
	    "This server has given up its memory streams, because natsd-js was killed again and again.", \
	    "Lower max_memory_store or add memory, and create the streams again. A reload ends this problem.") \
	P(HELD_UP, "held_up", WARNING, "NatsdHeldUp", 15, MAY_PASS, \
	    "Nothing moves for the {}.", \
	    "Act on the reason that is shown with it; troubleshooting.md explains each.") \
	P(READER_WAITS, "reader_waits", HINT, "", 0, MAY_PASS, \
	    "The {} waits.", \
	    "Nothing, unless its client expects messages.") \
	P(LAME_DUCK, "lame_duck", HINT, "", 0, STAYS, \
	    "This server is shutting down, and takes no new clients.", \
	    "Nothing. Its health check fails meanwhile, so that load balancers pass it over.") \
	P(ACCOUNT_EXPIRED, "account_expired", HINT, "", 0, STAYS, \
	    "The JWT of the account {} has expired, so its users cannot log in.", \
	    "Push a new JWT, if the account is still wanted.")

#endif
