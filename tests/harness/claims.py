"""claims - JWTs, and clients that log in with them, for the tests of operator mode."""

import base64
import itertools
import json
import subprocess
import tempfile
import time

from harness import equal, nkeys, seconds, server_binary
from harness.wire import HEADERS, Client, parse_msgs

OPERATOR, OPERATOR_SIGNER, STRANGER = (nkeys.Key(name, 14 << 3) for name in ("o", "os", "x"))
SYS, A, B, SIGNER = (nkeys.Key(name, nkeys.ACCOUNT) for name in ("sys", "a", "b", "signer"))
USER, OTHER_USER = nkeys.Key("user"), nkeys.Key("other")
UNLIMITED = {"subs": -1, "data": -1, "payload": -1}
ACCOUNT_LIMITS = dict(UNLIMITED, imports=-1, exports=-1, wildcards=True, conn=-1, leaf=-1)
JETSTREAM = {"mem_storage": -1, "disk_storage": -1, "streams": -1, "consumer": -1}
ISSUED = int(time.time()) - 100
VIOLATION = "Authorization Violation"
_requests = itertools.count(1)


def soon():
	"""An expiry that leaves enough time to log in."""
	return int(time.time() + 1 + seconds(2))


def b64(data):
	return base64.urlsafe_b64encode(data).decode().rstrip("=")


def sign(payload, issuer, algorithm="ed25519-nkey"):
	header, body = (b64(json.dumps(part).encode()) for part in ({"typ": "JWT", "alg": algorithm}, payload))
	covered = body if "type" in payload else f"{header}.{body}"
	return f"{header}.{body}.{b64(issuer.sign(covered.encode()))}"


def payload_of(jwt):
	return json.loads(base64.urlsafe_b64decode(jwt.split(".")[1] + "=="))


def token(kind, subject, issuer, body):
	"""The standard claims among `body` move to the top."""
	top = {key: body.pop(key) for key in ("exp", "nbf", "iat", "name", "aud") if key in body}
	return sign({"iat": ISSUED, "iss": issuer.public, "sub": getattr(subject, "public", subject), **top,
	             "nats": dict(body, type=kind, version=2)}, issuer)


def account(key, by=OPERATOR, limits=(), **body):
	return token("account", key, by, dict(body, limits={**ACCOUNT_LIMITS, **dict(limits)}))


def user(of, by=None, key=USER, scoped=False, **body):
	if by:
		body["issuer_account"] = of.public
	return token("user", key, by or of, body if scoped else {**UNLIMITED, **body})


def credentials(jwt, key=USER):
	"""The text of a credentials file."""
	return (f"-----BEGIN NATS USER JWT-----\n{jwt}\n------END NATS USER JWT------\n\n"
	        f"-----BEGIN USER NKEY SEED-----\n{key.seed}\n------END USER NKEY SEED------\n")


def scope(key, **template):
	return {"kind": "user_scope", "key": key.public, "role": "role", "template": {**UNLIMITED, **template}}


def config(*accounts, resolver="MEMORY", preload=True, **operator):
	jwt = token("operator", OPERATOR, OPERATOR,
	            {"system_account": SYS.public, "signing_keys": [OPERATOR_SIGNER.public], **operator})
	text = f'operator: "{jwt}"\nresolver: {resolver}\n'
	entries = [f'{payload_of(a)["sub"]}: "{a}"' for a in (account(SYS, OPERATOR_SIGNER), *accounts)]
	return text + (f"resolver_preload {{ {', '.join(entries)} }}\n" if preload else "")


def attempt(server, jwt=None, key=USER, **options):
	"""A client that has sent CONNECT and PING."""
	c = Client(server)
	if jwt:
		options["jwt"] = jwt
	if jwt and key:
		options["sig"] = key.signature(c.info["nonce"])
	c.send(f"CONNECT {json.dumps(HEADERS | options)}\r\nPING\r\n")
	return c


def login(*args, **options):
	c = attempt(*args, **options)
	c.expect("PONG\r\n")
	return c


def ends(c, error=VIOLATION):
	c.expect_err(error)
	c.expect_eof()


def refuses(*args, **options):
	ends(attempt(*args, **options))


def request(c, subject, body=b""):
	"""The payload of the connection's next message.  The inbox is unique, so no late reply reaches another connection."""
	inbox = f"inbox.{next(_requests)}"
	c.sub(inbox)
	c.pub(subject, json.dumps(body) if isinstance(body, dict) else body, inbox)
	return c.msg().payload


def ask(c, subject, body=b""):
	return json.loads(request(c, subject, body))


def manage(server, subject, body):
	"""The message of the resolver's reply, or the description of its error."""
	with login(server, user(SYS)) as c:
		reply = ask(c, subject, body)
	return reply["data"]["message"] if "data" in reply else reply["error"]["description"]


def push(server, jwt, expected="jwt updated"):
	equal(manage(server, f"$SYS.REQ.ACCOUNT.{payload_of(jwt)['sub']}.CLAIMS.UPDATE", jwt), expected)


def may_publish(c, subject):
	c.pub(subject)
	return b"Permissions Violation" not in c.flush()


def arrives(publisher, subject, subscriber):
	publisher.pub(subject)
	publisher.flush()
	return [m.subject for m in parse_msgs(subscriber.flush())]


def rejection(text):
	"""Why -t refuses this configuration; empty if it does not."""
	with tempfile.NamedTemporaryFile("w") as file:
		file.write(text + "\n")
		file.flush()
		run = subprocess.run([server_binary(), "-t", "-c", file.name], capture_output=True, text=True,
		                     timeout=seconds(20), check=False)
	return run.stderr if run.returncode != 0 else ""
