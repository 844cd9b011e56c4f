"""The options of option_list.h, with valid values and the other settings that each needs."""

import json
import re
from pathlib import Path

from harness import SOURCE, claims, equal
from harness.certs import Authority

CERT = Authority().issue("server", san="IP:127.0.0.1")
TLS = {"cert_file": CERT.cert, "key_file": CERT.key}
OPERATOR = claims.token("operator", claims.OPERATOR, claims.OPERATOR, {})
TRUST = {"operator": OPERATOR, "resolver": "MEMORY"}
USERS = {"authorization.users": [{"user": name, "password": "p"} for name in "ab"]}

# Two valid values for each type, and for the keys that those do not suit.
VALUES = {"BOOL": (False, True), "INT": (2, 3), "SIZE": (1 << 20, 2 << 20), "DUR": ("3s", "4s"), "STR": ("a", "b"),
          "TAGS": (["a"], ["b"]), "MAP": ({"a": "a"}, {"a": "b"}), "POLICY": ("close", "retry"),
          "LEVEL": ("info", "warn")}
OWN_VALUES = {
	"allowed_algorithms": (["ed25519"], ["ed25519-nkey"]),
	"cluster.compression": ("off", "s2_fast"),
	"cluster.permissions": ({"import": "a"}, {"import": "b"}),
	"cluster.routes": (["nats://127.0.0.1:2"], ["nats://127.0.0.1:3"]),
	"default_sentinel": tuple(claims.user(claims.A, bearer_token=True, name=name) for name in "ab"),
	"feature_flags": ({"js_ack_fc_v2": False}, {"js_ack_fc_v2": True}),
	"jetstream.cipher": ("aes", "chacha"),
	"jetstream.prev_key": ("a", ""),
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
	r"^jetstream\.key$": {"jetstream.prev_key": "a"},
	r"^leafnodes\.": {"leafnodes.port": 1},
	r"^mqtt\.": {"mqtt.port": 1, "jetstream": True},
	r"^websocket\.": {"websocket.port": 1, "websocket.tls": TLS},
	r"^store_dir": {"jetstream": True},
	r"^operator|^resolver|sentinel|jwt_cookie": TRUST,
	r"no_auth_user|unix_socket": USERS,
	r"unix_socket": {"natsd.unix_socket.path": "s"},
	r"account$|^cluster\.accounts": {"accounts": ["a", "b"]},
}


def rows():
	"""The type, the first key and the column `reload` of each option that has a key."""
	table = Path(SOURCE, "common/options/option_list.h").read_text()
	found = re.findall(r'(?m)^\tO\(\w+,\s*(\w+),\s*"([^"|]*).*?\b(LIVE|NO|RESTART|RULE|FOUND),', table)
	equal(len(found), len(re.findall(r"(?m)^\s*O\(", table)), "rows that were understood")
	return [row for row in found if row[1]]


def needs_of(key):
	return {name: need for pattern, needs in NEEDS.items() if re.search(pattern, key) for name, need in needs.items()}


def configuration(settings):
	"""The file for a dict whose keys are paths with dots."""
	top = {}
	for name, setting in settings.items():
		*blocks, last = name.split(".")
		block = top
		for part in blocks:
			block = block.setdefault(part, {})
		block[last] = setting
	return json.dumps(top, indent=1)
