#!/usr/bin/env python3
"""The fields of every system event, in order.

event_fields.expected is what nats-server sent: NATSD_RECORD=1 event_fields.py -s nats-server
"""

import contextlib
import json
import os
import pathlib
import signal

from harness import REFUSALS, equal, main, test
from harness.gateways import SuperCluster
from harness.leaves import accounts, client, listener, raw_leaf
from harness.ocsp_responder import CA, Checked
from harness.wire import QUIET
from harness.wire_tls import TlsClient

EXPECTED = pathlib.Path(__file__).with_suffix(".expected")
OPTIONAL = {"rtt", "gomaxprocs", "gomemlimit"}  # depend on timing, or on Go


def shape(value):
	if isinstance(value, dict):
		return "{" + " ".join(key + shape(member) for key, member in value.items() if key not in OPTIONAL) + "}"
	return f"[{shape(value[0])}]" if isinstance(value, list) and value else ""


@test(server=False)
def all_events():
	own, lines = CA.issue("server", "IP:127.0.0.1,DNS:localhost"), []
	tls = f"""allow_non_tls: true
		tls {{ cert_file: "{own.cert}", key_file: "{own.key}", ca_file: "{CA.cert}", verify: true, ocsp_peer: true, timeout: 20 }}"""
	with SuperCluster(accounts("A") + 'server_tags: [t]\nserver_metadata { k: v }\nlame_duck_grace_period: "10ms"') as net:
		server, neighbour = net.add("A", routed=True, rest=listener() + tls), net.add("A")
		net.add("B")
		system = client(server, "S")

		@contextlib.contextmanager
		def events(cause, *subjects):
			watchers = {subject: client(neighbour, "S") for subject in subjects}
			for subject, c in watchers.items():
				c.sub("$SYS." + subject.replace("<id>", system.info["server_id"]))
				c.flush()
			net.settle("S")
			yield
			for subject, c in watchers.items():
				lines.append(f"{cause}: {subject} {shape(json.loads(c.msg().payload))}")
				c.close()
		with events("client", "ACCOUNT.A.CONNECT", "ACCOUNT.A.SERVER.CONNS", "ACCOUNT.A.DISCONNECT"), client(server, "A") as c:
			c.flush()
		with events("leaf", "ACCOUNT.A.CONNECT", "ACCOUNT.A.LEAFNODE.CONNECT", "ACCOUNT.A.DISCONNECT"):
			raw_leaf(server, "A", name="edge", version="2.15.4").close()
		with events("stranger", "SERVER.<id>.CLIENT.AUTH.ERR"):
			client(server, "nobody").until_eof()
		with events("ping", "SERVER.<id>.STATSZ"):
			system.pub("$SYS.REQ.SERVER.PING")
		with (events("revoked", "SERVER.<id>.OCSP.PEER.LINK.INVALID", "SERVER.<id>.OCSP.PEER.CONN.REJECT"),
		      contextlib.suppress(*REFUSALS)):
			TlsClient(server, QUIET, cert=Checked("revoked")).flush()
		with events("signal", "SERVER.<id>.LAMEDUCK", "SERVER.<id>.SHUTDOWN"):
			server.signal(signal.SIGUSR2)
		server.process.wait()
	if os.environ.get("NATSD_RECORD") and server.peer:
		EXPECTED.write_text("\n".join(lines) + "\n")
	expected = EXPECTED.read_text().splitlines()
	equal([line for line in lines if line not in expected], [line for line in expected if line not in lines])


main()
