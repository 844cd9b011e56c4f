"""What an operator does to a server with JetStream, for the tests of that side."""

import json
import re
import signal
import subprocess

from harness import equal, read_text, seconds, true, wait_until
from harness.wire import HEADERS, Client

JS = "jetstream { store_dir: data }\n"


class Session(Client):
	"""A client that makes requests; a user's password is its name."""

	def __init__(self, server, user=None):
		super().__init__(server, {**HEADERS, "user": user, "pass": user} if user else HEADERS)
		self.inbox = f"_INBOX.{self.info['client_id']}"
		self.sub(self.inbox)

	def reply(self):
		"""The next reply as JSON; None for "no responders"."""
		message = self.msg()
		return None if message.header.startswith(b"NATS/1.0 503") else json.loads(message.payload)

	def request(self, subject, body=""):
		self.pub(subject, body if isinstance(body, str) else json.dumps(body), self.inbox)
		return self.reply()

	def api(self, verb, body=""):
		reply = self.request("$JS.API." + verb, body)
		true(reply is not None and "error" not in reply, f"{verb}: {reply}")
		return reply

	def add_stream(self, name, **config):
		"""Its subject is its name."""
		self.api("STREAM.CREATE." + name, {"name": name, **config})

	def add_consumer(self, stream, name, **config):
		self.api(f"CONSUMER.CREATE.{stream}.{name}",
		         {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", **config}})


def contains(text, part):
	true(part in text, f"{part!r} is not in:\n{text}")


def reload(server, config=None, expected="Reloaded server configuration"):
	"""Reloads, with a new configuration if one is given.  Returns what that logs, which must contain `expected`."""
	if config is not None:
		server.configure(config)
	start = len(server.log())
	server.signal(signal.SIGHUP)

	def logged():
		text = server.log()[start:]
		return re.search(r"(Reloaded|Failed to reload) server conf", text) and text.endswith("\n") and text
	text = wait_until(logged, "the end of the reload")
	contains(text, expected)
	return text


def run(server, *args):
	"""The exit status and the error output of the server's executable."""
	done = subprocess.run([server.binary, *args], capture_output=True, text=True, check=False, timeout=seconds(60))
	return done.returncode, done.stderr


def refuses_to_start(server, reason):
	server.start(wait=False)
	equal(server.process.wait(seconds(30)), 1, "exit status")
	contains(server.log() + read_text(server.err_path), reason)


def under(server, *wrapper):
	"""From now on the server is started through that command."""
	command = server.command()
	server.command = lambda: [*wrapper, *command]
