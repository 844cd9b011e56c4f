"""names - one host name for all servers of a cluster, as a headless service has it.  Each server has an address of its own
on loopback, and finds the name in a hosts file that only it sees."""

import contextlib
import functools
import os
import pathlib
import random
import socket
import subprocess

from harness import Server, Skip, becomes, seconds, true, wait_until
from harness.leaves import reserved_port
from harness.operate import under
from harness.topology import ACCOUNTS, Cluster, Relay, route_port
from harness.web import page

POOL = 4  # with the system account's route


@functools.cache
def unshare():
	"""The command for a mount namespace; None: this user gets none."""
	command = ["unshare", "-m" if os.geteuid() == 0 else "-Urm"]
	works = subprocess.run([*command, "mount", "--bind", "/etc/hosts", "/etc/hosts"], check=False, capture_output=True)
	return command if works.returncode == 0 else None


def addresses(count):
	"""Other tests on this machine have others, so the seed does not decide them."""
	chance = random.SystemRandom()
	network = f"127.{chance.randrange(1, 255)}.{chance.randrange(256)}"
	return [f"{network}.{1 + i}" for i in range(count)]


def start(server, hosts, chance):
	"""hosts: {name: addresses}, which each server gets in another order."""
	lines = [f"{address} {name}\n" for name, listed in hosts.items() for address in listed]
	chance.shuffle(lines)
	path = pathlib.Path(server.dir, "hosts")
	path.write_text("".join(lines))
	path.chmod(0o644)
	under(server, *unshare(), "sh", "-ec", f'mount --bind {path} /etc/hosts; exec "$@"', "sh")
	server.start()


def form_cluster(seed):
	"""The servers start one after another.  Without `advertise` they cannot introduce each other, since they dial from 127.0.0.1."""
	if not unshare():
		raise Skip("needs a mount namespace")
	chance = random.Random(seed)
	size, advertises = chance.choice([2, 3, 3, 4, 5]), chance.choice([True, False])
	listed = addresses(size + chance.choice([0, 0, 2]))
	with Cluster() as cluster, contextlib.closing(reserved_port()) as reservation:
		port = reservation.getsockname()[1]
		for address in chance.sample(listed, size):
			own = f'advertise: "{address}:{port}"' if advertises else ""
			block = f'cluster {{ name: c, listen: "{address}:{port}", routes: ["nats://all.test:{port}"]\n{own}\n}}\n'
			server = cluster.enter_context(Server(ACCOUNTS + block, chance.choice([1, 2, 4]), http=True, start=False))
			start(server, {"all.test": listed}, chance)
			server.id = page(server, "varz")["server_id"]
			cluster.servers.append(server)
		wait_until(lambda: all(page(s, "routez")["num_routes"] == POOL * (size - 1) for s in cluster.servers) and cluster.is_complete(),
		           f"full pools among {size} servers, with every route listed at both ends", 10, every=0.02)


def pass_a_frozen_server(dialling, answering, is_linked):
	"""The kernel of a frozen server accepts connections.  The other server starts after that has happened.
	The first two arguments are configurations, with ADDRESS for the server's own and URL for the name."""
	if not unshare():
		raise Skip("needs a mount namespace")
	own, frozen, other = addresses(3)
	with contextlib.ExitStack() as stack:
		port = stack.enter_context(reserved_port()).getsockname()[1]

		def server_at(address, config):
			config = config.replace("ADDRESS", f'"{address}:{port}"').replace("URL", f'"nats://all.test:{port}"')
			return stack.enter_context(Server(ACCOUNTS + config, http=True, start=False))
		server = server_at(own, dialling)
		with socket.create_server((frozen, port)) as listener:
			listener.settimeout(seconds(10))
			start(server, {"all.test": [frozen, other]}, random.Random(0))
			stack.enter_context(listener.accept()[0])
		server_at(other, answering).start()
		wait_until(lambda: is_linked(server), "the link to the other server", 10, every=0.02)


def with_routes(*urls):
	routes = ", ".join(f'"nats://{url}"' for url in urls)
	return Server(ACCOUNTS + f'cluster {{ name: c, listen: "127.0.0.1:-1", routes: [{routes}] }}', http=True)


def pass_itself(host):
	"""The only route of a server is a load balancer, which first leads back to it.  The other server dials nobody."""
	with contextlib.closing(Relay()) as balancer, with_routes(f"{host}:{balancer.port}") as server, with_routes() as other:
		balancer.target = route_port(server)
		server.wait_log("Duplicate Route")
		balancer.target = route_port(other)
		becomes(lambda: page(server, "routez")["num_routes"], POOL, 40, what="routes to the other server")


def dial_own_listener():
	"""The attempts at a port without a listener show that time has passed."""
	with contextlib.closing(reserved_port()) as own, contextlib.closing(reserved_port()) as dead:
		port = own.getsockname()[1]
		config = ACCOUNTS + f"""connect_error_reports: 1
			cluster {{ name: c, listen: "127.0.0.1:{port}", routes: ["nats://localhost:{port}", "nats://127.0.0.1:{dead.getsockname()[1]}"] }}"""
		with Server(config) as server:
			server.wait_log("Duplicate Route")
			server.wait_log(mark := f"(attempt 2): 127.0.0.1:{dead.getsockname()[1]}")
			until_then = server.log().partition(mark)[0]  # the name is dialled again each second
			true(until_then.count(f"Route connection created (localhost:{port})") < 4, "a balancer gets three quick retries")
