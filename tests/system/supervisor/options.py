#!/usr/bin/env python3
"""What the options' values may be, in nats-server's own words.

Each row was recorded from nats-server 2.15.4 (and is checked against it with -s): the text of a file
and what `-t` says about it, in any order; None: it is valid.  F stands for the file's name.
"""

import os
import subprocess
import tempfile

from harness import equal, main, seconds, server_binary, test, true

CASES = (
    ("port: 70000, http_port: -5", None),
    ("port: 3000000000", None),
    ("listen: \"127.0.0.1:99999\"", None),
    ('port: "abc"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('PORT: 4333', None),
    ('host: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('listen: 4222', None),
    ('listen: "127.0.0.1:-1"', None),
    ('listen: ":80"', None),
    ('listen: "[::1]:80"', None),
    ('listen: "a:b:c"',
     ('F:1:0: could not parse address string "a:b:c"',)),
    ('listen: "a:b"',
     ('F:1:0: could not parse port "b"',)),
    ('listen: "abc"',
     ('F:1:0: could not parse address string "abc"',)),
    ('listen: true',
     ('F:1:0: expected port or host:port, got bool',)),
    ('http: "x"',
     ('F:1:0: could not parse address string "x"',)),
    ('http: [1 ]',
     ('F:1:0: expected port or host:port, got []interface {}',)),
    ('http_port: "x"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('monitor_port: 8222', None),
    ('server_name: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('server_name: "a b"',
     ('F:1:0: server name cannot contain spaces',)),
    ('client_advertise: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('debug: 5',
     ('F:1:0: interface conversion: interface {} is int64, not bool',)),
    ('debug: "true"',
     ('F:1:0: interface conversion: interface {} is string, not bool',)),
    ('trace: 1.5',
     ('F:1:0: interface conversion: interface {} is float64, not bool',)),
    ('max_connections: "x"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('max_conn: 0', None),
    ('max_subs: 5k', None),
    ('max_sub_tokens: 0',
     ('F:1:0: max_sub_tokens value can not be negative',)),
    ('max_sub_tokens: 256',
     ('F:1:0: max_sub_tokens value is too big',)),
    ('max_subscription_tokens: -5',
     ('F:1:0: max_subscription_tokens value can not be negative',)),
    ('max_control_line: 3GB',
     ('F:1:0: max_control_line value is too big',)),
    ('max_control_line: "4k"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('max_payload: 3GB',
     ('F:1:0: max_payload value is too big',)),
    ('max_payload: 1e3',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('max_payload: 8K', None),
    ('max_pending: x',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('ping_interval: 5',
     ('F:1:0: invalid use of field "ping_interval": ping_interval should be converted to a duration',)),
    ('ping_interval: "x"',
     ('F:1:0: error parsing ping_interval: time: invalid duration "x"',)),
    ('ping_interval: "1d"',
     ('F:1:0: error parsing ping_interval: time: unknown unit "d" in duration "1d"',)),
    ('ping_interval: "5"',
     ('F:1:0: error parsing ping_interval: time: missing unit in duration "5"',)),
    ('ping_interval: 1m',
     ('F:1:0: invalid use of field "ping_interval": ping_interval should be converted to a duration',)),
    ('ping_interval: true',
     ('F:1:0: interface conversion: interface {} is bool, not int64',
      'F:1:0: invalid use of field "ping_interval": ping_interval should be converted to a duration',)),
    ('ping_interval: 1.5',
     ('F:1:0: interface conversion: interface {} is float64, not int64',
      'F:1:0: invalid use of field "ping_interval": ping_interval should be converted to a duration',)),
    ('ping_max: "2"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('write_deadline = 5',
     ('F:1:0: invalid use of field "write_deadline": write_deadline should be converted to a duration',)),
    ('write_deadline: 1m30s', None),
    ('write_timeout: "close"', None),
    ('write_timeout: "x"',
     ("F:1:0: write_timeout must be 'default', 'close' or 'retry'",)),
    ('write_timeout: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('max_closed_clients: "x"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('lame_duck_duration: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('lame_duck_duration: "29s"',
     ('F:1:0: invalid lame_duck_duration of 29s, minimum is 30 seconds',)),
    ('lame_duck_duration: "x"',
     ('F:1:0: error parsing lame_duck_duration: time: invalid duration "x"',)),
    ('lame_duck_grace_period: "-1s"',
     ('F:1:0: invalid lame_duck_grace_period, needs to be positive',)),
    ('lame_duck_grace_period: "x"',
     ('F:1:0: error parsing lame_duck_grace_period: time: invalid duration "x"',)),
    ('lame_duck_grace_period: 10',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('no_fast_producer_stall: 1',
     ('F:1:0: interface conversion: interface {} is int64, not bool',)),
    ('disable_sublist_cache: yes', None),
    ('no_sublist_cache: "x"',
     ('F:1:0: interface conversion: interface {} is string, not bool',)),
    ('no_header_support: on', None),
    ('max_traced_msg_len: "5"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('logtime: 5',
     ('F:1:0: interface conversion: interface {} is int64, not bool',)),
    ('logtime_utc: "x"',
     ('F:1:0: interface conversion: interface {} is string, not bool',)),
    ('log_file: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('log_size_limit: "x"',
     ('F:1:0: interface conversion: interface {} is string, not int64',)),
    ('logfile_size_limit: 10MB', None),
    ('log_max_num: true',
     ('F:1:0: interface conversion: interface {} is bool, not int64',)),
    ('pid_file: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('ports_file_dir: []',
     ('F:1:0: interface conversion: interface {} is []interface {}, not string',)),
    ('server_tags: "a"', None),
    ('server_tags: [a, b, "a"]', None),
    ('server_tags: [a, 5 ]',
     ('F:1:0: error parsing tags: unsupported type *conf.token where string is expected',)),
    ('server_tags: 5',
     ('F:1:0: error parsing tags: unsupported type int64',)),
    ('server_tags: {a: 1}',
     ('F:1:0: error parsing tags: unsupported type map[string]interface {}',)),
    ('server_metadata: {a: b}', None),
    ('server_metadata: {a: 5}',
     ('F:1:18: interface conversion: interface {} is int64, not string',)),
    ('server_metadata: 5',
     ('F:1:0: error parsing metadata: unsupported type int64',)),
    ('server_metadata: [a]',
     ('F:1:0: error parsing metadata: unsupported type []interface {}',)),
    ('http_base_path: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('unknown: 5',
     ('F:1:0: unknown field "unknown"',)),
    ('x: 5\nport: $x', None),
    ('x: 5\nport: 1',
     ('F:1:0: unknown field "x"',)),
    ('x {a: 1}',
     ('F:1:0: unknown field "x"',)),
    ('Foo_Bar = "x"',
     ('F:1:0: unknown field "Foo_Bar"',)),
    ('# nothing',
     ('F: config has no values or is empty',)),
    ('\n\n  max_payload: "x"',
     ('F:3:3: interface conversion: interface {} is string, not int64',)),
    ('port: -1 # c\nhost: 4\nfoo: 1\nping_interval: 5',
     ('F:2:1: interface conversion: interface {} is int64, not string',
      'F:3:1: unknown field "foo"',
      'F:4:1: invalid use of field "ping_interval": ping_interval should be converted to a duration',)),
    ('jetstream: disabled', None),
    ('jetstream: false', None),
    ('jetstream { enabled: false }', None),
    ('max_payload: 100MB, max_pending: 100MB', None),
    ('lame_duck_duration: "30s"\nlame_duck_grace_period: "20s"', None),
    ('log_file: $NATSD_TEST_ABSENT',
     ("variable reference for 'NATSD_TEST_ABSENT' on line 1 can not be found",)),
    ('store_dir: 5',
     ('F:1:0: interface conversion: interface {} is int64, not string',)),
    ('storedir: "/tmp/x"', None),
    ('trace_verbose: true\ntrace_headers: false', None),
    ('"max_payload": 5\n"max_payload": "x"',
     ('F:2:2: interface conversion: interface {} is string, not int64',)),
    ('port: 4222 }', None),
)

# Known to nats-server, and not built yet: refused with their place, not accepted and ignored.
UNBUILT = (
    ("jetstream { tpm { pcr: 1 } }", 'F:1:12: option "tpm" needs TPM support'),
)

# natsd's own block.
OWN = (
    ("natsd { front_threads: 2 }", None),
    ("natsd { gather: false }", None),
    ("natsd { busy_poll: false }", None),
    ("natsd { ring_bytes: 1MiB }", None),
    ("natsd { upgrade_front: false }", None),
    ("natsd { tls_watch: true }", None),
    ("natsd { tls_watch: '1m' }", None),
    ("natsd { tls_watch: '1ms' }", 'F:1:8: tls_watch must be true, false or a duration from "10ms" to "24h"'),
    ("natsd { rate_limits: [] }", None),
    ('natsd { rate_limits: [{ account: "$G", msgs: 1k, bytes: 1MB, burst: "2s" }] }', None),
    ("natsd { rate_limits: [{ user: u, msgs: 1 }] }", 'natsd.rate_limits: there is no user "u"'),
    ("natsd { rate_limits: [{ account: A, msgs: 1 }] }", 'natsd.rate_limits: there is no account "A"'),
    ("natsd { rate_limits: [{ user: u, msgs: 1 }, { user: u, bytes: 1 }] }", 'F:1:8: duplicate rate limit for user "u"'),
    ("natsd { rate_limits: [{ user: u }] }", "F:1:24: a rate limit needs a user or an account, and msgs or bytes"),
    ("natsd { rate_limits: [{ msgs: 1 }] }", "F:1:24: a rate limit needs a user or an account, and msgs or bytes"),
    ("natsd { rate_limits: [{ user: u, account: A, msgs: 1 }] }",
     "F:1:33: a rate limit is for a user or for an account, not for both"),
    ('natsd { rate_limits: [{ user: "", msgs: 1 }] }', "F:1:24: user of a rate limit is empty, or holds a newline or a NUL"),
    ("natsd { rate_limits: [{ msgs: 0, user: u }] }", "F:1:24: msgs value 0 is not between 1 and 1099511627776"),
    ("natsd { rate_limits: [{ burst: 5, user: u, msgs: 1 }] }", 'F:1:24: burst must be a duration between "50ms" and "1h"'),
    ("natsd { rate_limits: [{ rate: 5, user: u, msgs: 1 }] }", 'F:1:24: unknown field "rate"'),
    ("natsd { rate_limits: 5 }", "F:1:8: interface conversion: interface {} is int64, not []interface {}"),
    ("natsd { log_min: warn }", None),
    ("natsd { log_min: debug }", "F:1:8: log_min must be 'info', 'warn' or 'error'"),
    ("natsd { log_min: 3 }", "F:1:8: interface conversion: interface {} is int64, not string"),
    ("natsd { slow_consumer_event: 10 }", None),
    ("natsd { slow_consumer_event: -1 }",
     "F:1:8: slow_consumer_event value -1 is not between 0 and 1000000000"),
    ("natsd { front_threads: 129 }", "F:1:8: front_threads value 129 is not between 0 and 128"),
    ("natsd { ring_bytes: 2GiB }", "F:1:8: ring_bytes value is too big"),
    ("natsd { unix_socket { path: s, mode: '0660', owner: root, group: 0 } }", None),
    ("natsd { unix_socket { path: s, mode: 680 } }", 'F:1:31: mode must be octal permissions such as "0660"'),
    ("natsd { unix_socket { path: s, owner: no-such } }", 'F:1:31: this system has no user "no-such"'),
    ("natsd { frobnicate: 1 }", 'F:1:8: unknown field "frobnicate"'),
    ("natsd: 5", "F:1:0: interface conversion: interface {} is int64, not map[string]interface {}"),
    ("front_threads: 2", 'F:1:0: unknown field "front_threads"'),
    ("natsd.front_threads: 2", 'F:1:0: unknown field "natsd.front_threads"'),
)


def check_file(text):
	"""(exit code, what -t says with F for the file's name)."""
	with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
		f.write(text + "\n")
		f.flush()
		env = {k: v for k, v in os.environ.items() if k != "NATSD_TEST_ABSENT"}
		out = subprocess.run([server_binary(), "-t", "-c", f.name], capture_output=True, text=True,
		                     env=env, timeout=seconds(20))
		equal(out.stdout, "", "stdout")
		true(out.stderr.startswith("nats-server: "), out.stderr)
		return out.returncode, out.stderr[len("nats-server: "):].replace(f.name, "F")


def check(text, expected):
	code, said = check_file(text)
	if expected is None:
		equal(code, 0, text)
		true(said.startswith("configuration file F is valid (sha256:"), said)
		return
	equal(code, 1, text)
	equal(sorted(line for line in said.split("\n") if line), sorted(expected), text)


@test(server=False)
def values():
	for text, expected in CASES:
		check(text, expected)


@test(server=False, natsd_only=True)
def unbuilt_is_refused():
	for text, start in UNBUILT:
		check(text, (start + ", which this natsd does not have yet",))


@test(server=False, natsd_only=True)
def warnings_that_do_not_fail_the_check():
	for text, warning in (
		("pid_file: /nonexistent/nats.pid", "pid_file: a server started here by this user could not write"),
		("log_file: /nonexistent/log", "log_file: a server started here by this user could not write"),
		("prof_port: 6060", 'option "prof_port" has no effect'),
		("prof_block_rate: 1", 'option "prof_block_rate" has no effect'),
		("jetstream { max_concurrent_io: 8 }", 'option "jetstream.max_concurrent_io" has no effect'),
		("jetstream { meta_compact_sync: true }", 'option "jetstream.meta_compact_sync" has no effect'),
	):
		code, said = check_file(text)
		equal(code, 0, said)
		true(said.startswith("warning: " + warning) and "configuration file F is valid" in said, said)


@test(server=False, natsd_only=True)
def unix_socket_rules():
	users = "authorization { users: [{ user: a }, { user: w, allowed_connection_types: [WEBSOCKET] }] }\n"
	for block, why in (
		("mode: 660", "natsd.unix_socket needs a path"),
		("path: " + "x" * 200, "natsd.unix_socket.path has 200 bytes, and this system allows"),
		("path: s, users: [{ uid: 1, user: b }]", 'user "b" is not among the configured users'),
		("path: s, users: [{ uid: 1, user: w }]", 'user "w" lacks the connection type STANDARD'),
		("path: s, users: [{ uid: 0, user: a }, { uid: root, user: a }]", "uid 0 is mapped twice"),
		("path: s, users: [{ uid: 65534, user: a }]", "uid 65534 cannot be mapped"),
		("path: s, users: [{ uid: -1, user: a }]", "uid must be the name or number of a user"),
		("path: s, users: [{ user: a }]", "needs a uid and a user"),
	):
		code, said = check_file(users + "natsd { unix_socket { %s } }" % block)
		true(code == 1 and why in said, said)


@test(server=False)
def cluster_name_is_refused_with_its_place():
	check('cluster { name: "a b", port: -1 }', ("F:1:10: cluster name cannot contain spaces",))


@test(server=False, natsd_only=True)
def size_is_limited():
	"""A sparse file has the size without the cost; its zeros are never parsed."""
	limit = 64 << 20
	with tempfile.NamedTemporaryFile() as large:
		for size, error in ((limit + 1, f"read {large.name}: larger than {limit} bytes"),
		                    (limit, f"the configuration is larger than {limit} bytes")):
			large.truncate(size)
			code, said = check_file(f'include "{os.path.basename(large.name)}"')
			true(code == 1 and error in said, said)


@test(server=False, natsd_only=True)
def own_block():
	for text, expected in OWN:
		check(text, None if expected is None else (expected,))


@test(server=False, natsd_only=True)
def the_example_is_valid():
	source = os.environ.get("NATSD_SOURCE") or os.path.join(os.path.dirname(__file__), "../../..")
	out = subprocess.run([server_binary(), "-t", "-c", os.path.join(source, "etc/natsd.conf")],
	                     capture_output=True, text=True, timeout=seconds(20))
	equal(out.returncode, 0, out.stderr)


@test(server=False)
def together():
	"""What only all options together can tell is told at the start and by -t."""
	for text, said in (
		("max_payload: 100MB",
		 "max_payload (104857600) cannot be higher than max_pending (67108864)"),
		('lame_duck_duration: "30s"\nlame_duck_grace_period: "40s"',
		 "lame duck grace period (40s) should be strictly lower than lame duck duration (30s)")):
		equal(check_file(text)[0], 1, text)
		with tempfile.NamedTemporaryFile("w", suffix=".conf") as f:
			f.write(text + "\n")
			f.flush()
			out = subprocess.run([server_binary(), "-a", "127.0.0.1", "-p", "-1", "-c", f.name],
			                     capture_output=True, text=True, timeout=seconds(20))
		equal((out.returncode, out.stderr), (1, "nats-server: %s\n" % said), text)


@test(server=False, natsd_only=True)
def files_as_editors_save_them():
	with tempfile.TemporaryDirectory() as folder:
		def tested(text, encoding="utf-8"):
			with open(os.path.join(folder, "f.conf"), "wb") as f:
				f.write(text.encode(encoding))
			out = subprocess.run([server_binary(), "-t", "-c", f.name], capture_output=True,
			                     text=True, timeout=seconds(20))
			return out.returncode, out.stderr

		clean = '# \u201cfine\u201d\u00a0here\nport: 4333\nserver_name: "\u201ca\u00a0b"\n'
		equal(tested(clean)[0], 0)
		equal(tested(clean, "utf-8-sig"), tested(clean))
		equal(tested("\u00a0" + clean), tested(clean))
		for text, encoding, cause in (
			(clean, "utf-16", "UTF-16"), (clean, "utf-16-le", "UTF-16"),
			(clean, "utf-16-be", "UTF-16"),
			("server_name: \u201ca\u201d\n", "utf-8", "curly quote"),
			("log_file: \u2018a b\u2019\n", "utf-8", "curly quote"),
			("port:\u00a04333\n", "utf-8", "no-break space")):
			status, said = tested(text, encoding)
			true(status == 1 and cause in said, said)


main()
