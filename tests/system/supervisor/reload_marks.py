#!/usr/bin/env python3
"""natsd.conf(5) marks exactly those options with "Reload" that a reload may change.

The column `reload` of option_list.h decides.  Where it says RULE, the supervisor is asked with --test_reload.
"""

import json
import re
import subprocess
import tempfile
from pathlib import Path

from harness import SOURCE, claims, equal, main, seconds, server_binary, test, true
from harness.certs import Authority

CERT = Authority().issue("server", san="IP:127.0.0.1")
TLS = {"cert_file": CERT.cert, "key_file": CERT.key}
OPERATOR = claims.token("operator", claims.OPERATOR, claims.OPERATOR, {})
TRUST = {"operator": OPERATOR, "resolver": "MEMORY"}
USERS = {"authorization.users": [{"user": name, "password": "p"} for name in "ab"]}

# Two valid values for each type, and for the keys that those do not suit.
VALUES = {"BOOL": (False, True), "INT": (2, 3), "SIZE": (1 << 20, 2 << 20), "DUR": ("3s", "4s"), "STR": ("a", "b"),
          "TAGS": (["a"], ["b"]), "MAP": ({"a": "a"}, {"a": "b"}), "POLICY": ("close", "retry")}
OWN_VALUES = {
	"allowed_algorithms": (["ed25519"], ["ed25519-nkey"]),
	"cluster.compression": ("off", "s2_fast"),
	"cluster.permissions": ({"import": "a"}, {"import": "b"}),
	"cluster.routes": (["nats://127.0.0.1:2"], ["nats://127.0.0.1:3"]),
	"default_sentinel": tuple(claims.user(claims.A, bearer_token=True, name=name) for name in "ab"),
	"feature_flags": ({"js_ack_fc_v2": False}, {"js_ack_fc_v2": True}),
	"jetstream.cipher": ("aes", "chacha"),
	"leafnodes.authorization.nkey": (claims.USER.public, claims.OTHER_USER.public),
	"leafnodes.compression": ("off", "s2_fast"),
	"leafnodes.min_version": ("2.9.0", "2.10.0"),
	"natsd.unix_socket.users": ([{"uid": 1, "user": "a"}], [{"uid": 1, "user": "b"}]),
	"ocsp": (False, True),
	"operator": (OPERATOR, claims.token("operator", claims.OPERATOR, claims.OPERATOR, {"iat": claims.ISSUED + 1})),
	"resolver": ("URL(http://127.0.0.1:2/)", "URL(http://127.0.0.1:3/)"),
	"resolver_pinned_accounts": ([claims.A.public], [claims.B.public]),
	"resolver_preload": ({}, {claims.A.public: claims.account(claims.A)}),
	"resolver_tls": ({}, TLS),
	"websocket.allowed_origins": (["http://a"], ["http://b"]),
}
# The other settings that a key needs, by a pattern for the key.
NEEDS = {
	r"^cluster\.": {"cluster.port": 1, "cluster.authorization.user": "u"},
	r"^gateway\.": {"gateway.port": 1, "gateway.name": "g", "gateway.authorization.user": "u"},
	r"^leafnodes\.": {"leafnodes.port": 1},
	r"^mqtt\.": {"mqtt.port": 1, "jetstream": True},
	r"^websocket\.": {"websocket.port": 1, "websocket.tls": TLS},
	r"^store_dir": {"jetstream": True},
	r"^operator|^resolver|sentinel|jwt_cookie": TRUST,
	r"no_auth_user|unix_socket": USERS,
	r"unix_socket": {"natsd.unix_socket.path": "s"},
	r"account$|^cluster\.accounts": {"accounts": ["a", "b"]},
}


def marked_keys():
	"""Consecutive .It lines share the text that follows them."""
	page = Path(SOURCE, "natsd-supervisor/natsd.conf.5").read_text()
	items = re.findall(r"(?ms)((?:^\.It Cm [^\n]*\n)+)(.*?)(?=^\.(?:It Cm|S[hs]) )", page)
	return {key for heads, text in items if re.search(r"(?m)^Reload[.:]", text) for key in heads.split()}


def configuration(key, value):
	settings = {name: need for pattern, needs in NEEDS.items() if re.search(pattern, key) for name, need in needs.items()}
	top = {}
	for name, setting in {**settings, key: value}.items():
		*blocks, last = name.split(".")
		block = top
		for part in blocks:
			block = block.setdefault(part, {})
		block[last] = setting
	return json.dumps(top, indent=1)


def supervisor_reloads(key, kind):
	with tempfile.TemporaryDirectory() as folder:
		for name, value in zip(("old", "new"), OWN_VALUES.get(key, VALUES[kind]), strict=True):
			Path(folder, name).write_text(configuration(key, value))
		done = subprocess.run([server_binary(), "-t", "-c", "old", "--test_reload", "new"], cwd=folder,
		                      capture_output=True, text=True, check=False, timeout=seconds(30))
	true(done.returncode in (0, 3), f"{key} needs an entry in OWN_VALUES or NEEDS: {done.stderr}")
	return done.returncode == 0


def compare(reloads):
	marked = marked_keys()
	equal([key + (" lacks its mark" if live else " does not reload")
	       for key, live in reloads.items() if live != (key in marked)], [])


@test(server=False, natsd_only=True)
def options():
	table = Path(SOURCE, "common/options/option_list.h").read_text()
	rows = re.findall(r'(?m)^\tO\(\w+,\s*(\w+),\s*"([^"|]*).*?\b(LIVE|NO|RESTART|RULE),', table)
	equal(len(rows), len(re.findall(r"(?m)^\s*O\(", table)), "rows that were understood")
	compare({key: supervisor_reloads(key, kind) if reload == "RULE" else reload != "NO"
	         for kind, key, reload in rows if key})


@test(server=False, natsd_only=True)
def fields_of_a_leaf_remote():
	"""A field reloads if its row has no name for a refusal."""
	table = Path(SOURCE, "common/options/leaf_options.h").read_text()
	rows = re.findall(r'\bF\(\w+,\s*\w+,\s*"([^"|]+)[^,]*,\s*(NULL)?', table)
	true(len(rows) >= 20, f"only {len(rows)} rows were found")
	compare({"remotes." + key: bool(nameless) for key, nameless in rows})


main()
