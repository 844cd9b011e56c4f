#!/usr/bin/env python3
"""The supervisor goes on while a file does not respond.  A named pipe stands for such a file."""

import contextlib
import fcntl
import os
import signal
import socket
import time
from pathlib import Path

from harness import Server, Skip, becomes, equal, gone, main, seconds, test, true, wait_until
from harness.jetstream import JetStream
from harness.operate import JS, contains
from harness.volumes import volume
from harness.wire import QUIET, Client

FREEZE, THAW = 0xc0045877, 0xc0045878


@contextlib.contextmanager
def watched(config):
	"""A server that is not started yet, and the socket of its service manager."""
	with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
		manager.bind("")
		env = {"NOTIFY_SOCKET": "@" + manager.getsockname()[1:].decode(), "WATCHDOG_USEC": "50000"}
		with Server(config, env=env, start=False) as server:
			yield server, manager


def still_supervises(server, manager):
	old = server.role("front")
	os.kill(old, signal.SIGKILL)
	server.role("front", other_than=old)
	with Client(server, QUIET) as c:
		c.flush()
	manager.setblocking(False)
	with contextlib.suppress(BlockingIOError):
		while manager.recv(100):
			pass
	manager.settimeout(seconds(10))
	equal(manager.recv(100), b"WATCHDOG=1")


def replace_with_pipe(path):
	Path(path).unlink(missing_ok=True)
	os.mkfifo(path)


def reloads(server):
	return server.log().count("Reloaded server configuration")


@contextlib.contextmanager
def frozen(folder):
	fd = os.open(folder, os.O_RDONLY)
	try:
		fcntl.ioctl(fd, FREEZE)
	except OSError as error:
		os.close(fd)
		raise Skip("no file system can be frozen") from error
	try:
		yield
	finally:
		fcntl.ioctl(fd, THAW)
		os.close(fd)


@test(server=False, natsd_only=True)
def a_frozen_log():
	with watched(JS) as (server, manager), volume(Path(server.dir, "logs"), 16, "ext4") as logs:
		server.log_path = str(logs / "log")
		server.start()
		with frozen(logs):
			server.signal(signal.SIGUSR1)
			still_supervises(server, manager)
			server.restart_role("js")
		server.wait_log("Restarted natsd-js")
		for part in "File log re-opened", "natsd-front, life 1: killed":
			contains(server.log(), part)


@test(server=False, natsd_only=True)
def a_configuration_that_does_not_arrive():
	with watched("") as (server, manager):
		server.start()
		replace_with_pipe(server.conf_path)
		server.signal(signal.SIGHUP)
		server.wait_log('Trapped "hangup"')
		still_supervises(server, manager)
		equal(reloads(server), 0)
		server.configure("max_payload: 1000")
		server.wait_log("Reloaded: max_payload")


@test(server=False, natsd_only=True)
def a_pid_file_that_does_not_open():
	with watched("") as (server, manager):
		server.start()
		replace_with_pipe(path := Path(server.dir, "pid"))
		server.configure("pid_file: pid\nmax_payload: 1000")
		server.signal(signal.SIGHUP)
		server.wait_log("Reloaded: max_payload")
		still_supervises(server, manager)
		equal(reloads(server), 0)
		equal(path.read_text(), str(server.pid))
		becomes(lambda: reloads(server), 1, 10, what="the end of the reload")


@test(server=False, natsd_only=True)
def credentials_that_do_not_arrive():
	with socket.create_server(("127.0.0.1", 0)) as hub:
		remote = f'url: "nats://127.0.0.1:{hub.getsockname()[1]}", creds: creds'
		with watched(f'leafnodes {{ reconnect: "10ms", remotes: [{{ {remote} }}] }}') as (server, manager):
			(path := Path(server.dir, "creds")).touch()
			server.start()
			replace_with_pipe(path)
			hub.close()
			with path.open("w"):  # returns when the server has opened it
				path.unlink()
				still_supervises(server, manager)


@test(server=False, natsd_only=True)
def a_shutdown_does_not_wait_for_ever():
	with Server() as server:
		replace_with_pipe(server.conf_path)
		server.signal(signal.SIGHUP)
		server.wait_log('Trapped "hangup"')
		equal(server.stop(), 0)
		contains(server.log(), "although a file system does not respond")
		true(not Path(server.ports_path).exists(), "the ports file is left")


@test(server=False, natsd_only=True)
def a_frozen_store_does_not_keep_the_clients_at_a_shutdown():
	with Server(JS, start=False) as server, volume(Path(server.dir, "data"), 128, "ext4") as data:
		server.start()
		with JetStream(server) as s:
			s.stream()
			front = server.role("front")
			with frozen(data):
				s.post("s.a")
				s.flush()
				server.signal(signal.SIGTERM)
				wait_until(lambda: gone(front), "the end of the front", 20)
				with socket.socket() as late:
					true(late.connect_ex(("127.0.0.1", server.port)) != 0, "the port is open")
				equal(server.process.poll(), None)
		equal(server.stop(), 0)


@test(server=False, natsd_only=True)
def the_kill_of_a_process_that_cannot_die_is_logged_once():
	with Server(JS, start=False) as server, volume(Path(server.dir, "data"), 128, "ext4") as data:
		server.start()
		with JetStream(server) as s:
			s.stream()
			js = server.role("js")
			with frozen(data):
				s.post("s.a")
				server.wait_log("disk does not complete its writes", 30)
				os.kill(js, signal.SIGSTOP)
				server.wait_log("natsd-js does not answer and is killed", 60)
				time.sleep(3)  # the watchdog looks each second
				equal(server.settled_log().count("does not answer and is killed"), 1)
			server.wait_log("natsd-js is back")


main()
