#!/usr/bin/env python3
"""Official clients in Go, Python, JavaScript and C, and the nats CLI, against the server.

They come from their registries: tests/system/clients/install puts them into $NATSD_CLIENTS_DIR
(default: clients/ of the build tree).  A client that is not there is skipped, unless
$NATSD_CLIENTS names it (a list by commas): .ci/run does.
"""

import json
import os
import re
import shutil
import subprocess
import threading
from pathlib import Path

from harness.certs import Authority
from harness.nkeys import Key
from harness.transcripts import streams
from harness import LONG, SOURCE, Failure, Skip, Timeout, Unmet, add, build_dir, equal, main, seconds, true, wait_until
from harness.cluster import Cluster
from harness.installation import hand_over
from harness.jetstream import JetStream
from harness.operate import JS
from harness.wire import QUIET, Client
from harness.wire_tls import TlsClient

DIR = os.environ.get("NATSD_CLIENTS_DIR") or os.path.join(build_dir(), "clients")
HERE = os.path.dirname(os.path.abspath(__file__))
MUST = os.environ.get("NATSD_CLIENTS", "").split(",")
SCENARIOS = ("publish", "request", "queue", "headers", "drain", "reconnect")
CLIENTS = {
	"python": ([os.path.join(DIR, "py", "bin", "python"), os.path.join(HERE, "client.py")],
	           os.path.join(DIR, "py", "done")),
	"js": (["node", os.path.join(HERE, "client.mjs"), os.path.join(DIR, "js")],
	       os.path.join(DIR, "js", "done")),
	"go": ([os.path.join(DIR, "go-client")], os.path.join(DIR, "go-client")),
	"c": ([os.path.join(DIR, "c-client")], os.path.join(DIR, "c-client")),
	"cli": ([os.path.join(DIR, "nats"), "--no-context"], os.path.join(DIR, "nats")),
}
# By default, this check fails if one of its steps takes 500 ms.
CHECK_CONNECTION = ("server", "check", "connection", *(f"--{step}-{level}={seconds(limit)}s"
                    for step in ("connect", "rtt", "req") for level, limit in (("warn", 20), ("critical", 30))))


def command_of(name):
	command, proof = CLIENTS[name]
	if os.path.exists(proof):
		return list(command)
	why = "not installed (tests/system/clients/install)"
	reason = os.path.join(DIR, name + ".why")
	if os.path.exists(reason):
		with open(reason) as f:
			why = " ".join(f.read().split())
	if name in MUST:
		raise Failure("the %s client must be there: %s" % (name, why))
	raise Skip("%s client: %s" % (name, why))


class Program:
	"""A client program and what it prints."""

	def __init__(self, command):
		self.output = ""
		self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
		                                stdin=subprocess.DEVNULL, text=True)
		self.thread = threading.Thread(target=self._read, daemon=True)
		self.thread.start()

	def _read(self):
		for line in self.process.stdout:
			self.output += line

	def wait_for(self, text, timeout=30):
		try:
			wait_until(lambda: text in self.output or self.process.poll() is not None, repr(text), timeout)
		except Unmet as failure:
			raise Unmet(f"{failure} from {' '.join(self.process.args)}, which printed:\n{self.output}") from None
		if self.process.poll() is not None:
			self.thread.join(seconds(timeout))  # its last words
		if text not in self.output:
			raise Failure("the client ended without %r:\n%s" % (text, self.output))

	def finish(self, timeout=60):
		try:
			code = self.process.wait(seconds(timeout))
		except subprocess.TimeoutExpired:
			raise Timeout("the client hangs:\n" + self.output)
		self.thread.join()
		true(code == 0, "the client failed with %d:\n%s" % (code, self.output))

	def stop(self):
		if self.process.poll() is None:
			self.process.kill()
			self.process.wait()


def restart_front(server):
	"""natsd-front is killed; nats-server as a whole, on the same port."""
	if server.peer:
		server.kill()
		server.asked_port = server.port
		server.start()
	else:
		front = server.role("front")
		os.kill(front, 9)
		server.role("front", other_than=front)


def run_scenario(name, scenario):
	def run(server):
		program = Program(command_of(name) + [server.url, scenario])
		try:
			if scenario == "reconnect":
				program.wait_for("READY")
				restart_front(server)
			program.wait_for("DONE")
			program.finish()
		finally:
			program.stop()
	return run


def nats_any(server, *args, timeout=60):
	"""Exit status and words of the nats CLI, which keeps its contexts in the server's directory."""
	out = subprocess.run(command_of("cli")[:1] + list(args), capture_output=True, text=True, timeout=seconds(timeout),
	                     stdin=subprocess.DEVNULL, env=dict(os.environ, HOME=server.dir, XDG_CONFIG_HOME=server.dir))
	return out.returncode, out.stdout + out.stderr


def nats(server, *args, timeout=60):
	code, said = nats_any(server, "--no-context", "-s", server.url, "--timeout", "20s", *args, timeout=timeout)
	equal(code, 0, "%s\n%s" % (" ".join(args), said))
	return said


def cli_publish(server):
	program = Program(command_of("cli") + ["-s", server.url, "sub", "greet.>", "--count", "3"])
	try:
		program.wait_for("Subscribing on")
		# "Subscribing" is printed before the server knows: publish until it has had its fill.
		for i in range(10000):
			nats(server, "pub", "greet.joe", "hello %d" % i, "-H", "Key:value")
			if program.process.poll() is not None:
				break
		program.finish()
		true('Received on "greet.joe"' in program.output, program.output)
		true("Key: value" in program.output and "hello" in program.output, program.output)
	finally:
		program.stop()


def cli_request(server):
	program = Program(command_of("cli") + ["-s", server.url, "reply", "service", "pong"])
	try:
		program.wait_for("Listening on")

		def answered():
			return "pong" in nats(server, "request", "service", "ping")
		wait_until(answered, "an answer", 30)
	finally:
		program.stop()


def cli_bench(server):
	out = nats(server, "bench", "pub", "load", "--msgs", "20000", "--size", "128",
	           "--no-progress")
	true("msgs/sec" in out, out)


def cli_rtt(server):
	true("127.0.0.1" in nats(server, "rtt"), "rtt")


def cli_bench_sub(server):
	program = Program(command_of("cli") + ["-s", server.url, "bench", "sub", "load", "--msgs", "2000", "--no-progress"])
	try:
		while program.process.poll() is None:  # it prints before the server knows: until it has had its fill
			nats(server, "bench", "pub", "load", "--msgs", "2000", "--size", "128", "--no-progress")
		program.finish()
		true("msgs/sec" in program.output, program.output)
	finally:
		program.stop()


def cli_account_info(server):
	out = nats(server, "account", "info")
	true("Connected Server Version: 2.15.4" in out and "127.0.0.1" in out, out)


def cli_check_connection(server):
	out = nats(server, *CHECK_CONNECTION)
	true("OK" in out, out)


def cli_jetstream(server):
	"""What somebody does by hand with streams, consumers, keys and objects."""
	for command, shows in (
			("stream add S --subjects=s.> --storage=memory --defaults", "Stream S was created"),
			("pub s.a hello-{{Count}} --count=20 -J", "Published"),
			("stream ls", "S"),
			("stream info S", "Messages: 20"),
			("stream get S 3", "hello-3"),
			("stream get S -S s.a", "hello-20"),
			("stream rmm S 3 -f", ""),
			("stream report", "S"),
			("stream subjects S", "s.a"),
			("consumer add S c --pull --defaults --ack=explicit", "Information for Consumer S > c"),
			("consumer ls S", "c"),
			("consumer next S c --count=2", "hello-2"),
			("consumer info S c", "Unprocessed Messages: 17"),
			("consumer report S", "c"),
			("consumer rm S c -f", ""),
			("stream edit S --max-msgs=10 -f", "Maximum Messages: 10"),
			("stream purge S -f", "Messages: 0"),
			("kv add B --storage=memory --history=3", "B"),
			("kv put B k v1", "v1"),
			("kv get B k --raw", "v1"),
			("kv ls B", "k"),
			("kv history B k", "v1"),
			("kv rm B k -f", ""),
			("object add O --storage=memory", "O"),
			("object put O %s --name=x -f --no-progress" % server.conf_path, "x"),
			("object ls O", "x"),
			("stream rm S -f", "")):
		said = nats(server, *command.split())
		true(shows in said, "%s:\n%s" % (command, said))


def with_jetstream(function):
	def run(workers):
		with streams(workers) as server:
			function(server)
	return run


OPERATED = """
accounts {
	A { users: [ { user: joe, password: pw } ] }
	SYS { users: [ { user: sys, password: pw } ] }
}
system_account: SYS
"""


def cli_server_68(server):
	"""What an operator asks with the CLI, on the system account."""
	joe = Client(server, {"verbose": False, "user": "joe", "pass": "pw", "name": "a client of joe"})
	joe.flush()
	own = joe.info["server_id"]

	def ask(text):
		return nats(server, "--user", "sys", "--password", "pw", *text.split())
	for command, shows in (("list", own), ("info", own), ("config reload -f " + own, own), ("report accounts", "A"),
	                       ("report connections", "a client of joe"), ("account info A", "Account information for account A")):
		true(shows in ask("server " + command), command)
	for page in ("variables", "connections", "subscriptions", "accounts", "gateways", "leafnodes", "routes", "jetstream", "raft", "ipq"):
		data = json.loads(ask("server request " + page).strip().splitlines()[0])
		equal((data["server"]["id"], "error" in data), (own, False), page)
	ask("server request kick %d %s" % (joe.info["client_id"], own))
	joe.until_eof()


# ---- contexts: how the CLI keeps who one is ----

KEY = Key("cli")
CA = Authority("cli")
OWN = CA.issue("localhost", san="DNS:localhost,IP:127.0.0.1")
JOE = CA.issue("joe", san="email:joe@nats.io")
USERS = "accounts { A { users: [ { user: joe, password: pw }, { nkey: %s } ] } }\n" % KEY.public
TLS = "tls { cert_file: '%s', key_file: '%s', ca_file: '%s', %%s }\n" % (OWN.cert, OWN.key, CA.cert)
MAPPED = TLS % "verify_and_map: true" + 'authorization { users: [ { user: "joe@nats.io" } ] }\n'


def in_context(server, who, *refused):
	"""What the CLI does with these options kept in a context; without them it does not get in."""
	code, said = nats_any(server, "context", "add", "mine", "-s", server.url, *who, "--description", "x")
	equal(code, 0, said)
	for command in (("pub", "a", "x"), ("rtt",), ("account", "info"), CHECK_CONNECTION,
	                ("bench", "pub", "a", "--msgs", "100", "--no-progress")):
		code, said = nats_any(server, "--context", "mine", "--timeout", "20s", *command)
		equal(code, 0, "%s\n%s" % (" ".join(command), said))
	code, said = nats_any(server, "--no-context", "-s", server.url, *refused, "pub", "a", "x")
	true(code != 0, "let in without: " + said)


def cli_context_password(server):
	in_context(server, ["--user", "joe", "--password", "pw"], "--user", "joe", "--password", "no")


def cli_context_nkey(server):
	path = os.path.join(server.dir, "seed")
	with open(path, "w", encoding="ascii") as f:
		f.write(KEY.seed)
	os.chmod(path, 0o600)
	in_context(server, ["--nkey", path])


def cli_context_tls(server):
	in_context(server, ["--tlsca", CA.cert], "--tlsca", JOE.cert)


def cli_context_certificate(server):
	in_context(server, ["--tlsca", CA.cert, "--tlscert", JOE.cert, "--tlskey", JOE.key], "--tlsca", CA.cert)


for name in CLIENTS:
	if name == "cli":
		continue
	for scenario in SCENARIOS:
		add("%s_%s" % (name, scenario), run_scenario(name, scenario), workers=(2,))
for function in (cli_publish, cli_request, cli_bench, cli_bench_sub, cli_rtt, cli_account_info, cli_check_connection):
	add(function.__name__, function, workers=(2,))
for function, config in ((cli_context_password, USERS), (cli_context_nkey, USERS), (cli_context_tls, TLS % "timeout: 5"),
                         (cli_context_certificate, MAPPED), (cli_server_68, OPERATED)):
	add(function.__name__, function, workers=(2,), config=config)

for name, function in (("python_jetstream", run_scenario("python", "jetstream")), ("go_jetstream", run_scenario("go", "jetstream")),
                       ("cli_jetstream", cli_jetstream)):
	add(name, with_jetstream(function), workers=(2,), server=False)


def through_restarts(server):
	"""The Go and Python clients publish, consume and watch keys while natsd-js is replaced again and again."""
	commands = [command_of(name) + [server.url, "restarts"] for name in ("go", "python")]
	programs = [Program(command) for command in commands]
	try:
		for _ in range(50 if LONG else 12):
			for program, rounds in [(p, p.output.count("ROUND")) for p in programs]:
				program.wait_for("ROUND %d\n" % (rounds + 1))
			server.restart_role("js")
		with JetStream(server) as session:
			session.pub("stop")
			session.flush()
		for program in programs:
			program.finish()
	finally:
		for program in programs:
			program.stop()


add("through_restarts", through_restarts, workers=(2,), config=JS, natsd_only=True)


def through_new_fronts(server, kind=Client, prefix=()):
	"""The same while natsd-front is replaced.  The JavaScript client exchanges numbered messages and requests."""
	programs = [Program(command) for command in [[*prefix, *command_of(name), server.url, "restarts"] for name in ("go", "python", "js")]]
	try:
		for _ in range(50 if LONG else 4):
			for program, rounds in [(p, p.output.count("ROUND")) for p in programs]:
				program.wait_for("ROUND %d\n" % (rounds + 1))
			hand_over(server, 3)
		with kind(server, QUIET) as session:
			session.pub("stop")
			session.flush()
		for program in programs:
			program.finish()
	finally:
		for program in programs:
			program.stop()


def through_new_fronts_with_tls(server):
	through_new_fronts(server, TlsClient, ("env", f"SSL_CERT_FILE={CA.cert}", f"NODE_EXTRA_CA_CERTS={CA.cert}"))


add("through_new_fronts", through_new_fronts, workers=(2,), config=JS, natsd_only=True)
add("through_new_fronts_with_tls", through_new_fronts_with_tls, workers=(2,), config=JS + TLS % f"timeout: {seconds(30)}", natsd_only=True)


def cluster_restarts():
	"""The same in a cluster, on each server in turn.  Every other restart is that of an upgrade: natsd-raft follows."""
	command = command_of("go")
	with Cluster() as c:
		# These exist beforehand, so that their subscriptions have reached the client's server.
		c.js.stream("GO", subjects=["go"])
		c.js.consumer("d", "GO")
		program = Program([*command, c.servers[0].url.replace("//", "//A:A@"), "replicated"])
		try:
			for number in range(100 if LONG else 6):
				program.wait_for("ROUND %d\n" % (program.output.count("ROUND") + 1))
				for role in ("js", "raft")[:1 + number % 2]:
					c.servers[number % 3].restart_role(role)
			c.js.pub("stop")
			c.js.flush()
			program.finish()
		finally:
			program.stop()


add("cluster_restarts", cluster_restarts, server=False, natsd_only=True)


def example_of_the_manual(server):
	"""The program in docs/consumers.md prints what that page says."""
	blocks = dict(re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", Path(SOURCE, "docs/consumers.md").read_text()))
	program = Program(["env", "NATS_URL=" + server.url, command_of("python")[0], "-c", blocks["python"]])
	try:
		program.finish()
		equal(program.output, blocks["text"])
	finally:
		program.stop()


add("example_of_the_manual", example_of_the_manual, workers=(2,), config=JS, natsd_only=True)


def go_unix_socket(server):
	program = Program(command_of("go") + [os.path.join(server.dir, "s"), "unix"])
	try:
		program.finish()
	finally:
		program.stop()


if os.geteuid() != 65534:  # which cannot be mapped
	add("go_unix_socket", go_unix_socket, natsd_only=True, config="""authorization { users: [{ user: app }] }
		natsd { unix_socket { path: s, users: [{ uid: %d, user: app }] } }""" % os.geteuid())

if shutil.which("node") is None:
	CLIENTS["js"] = (["node"], "/nonexistent")
main()
