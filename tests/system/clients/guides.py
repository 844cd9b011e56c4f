#!/usr/bin/env python3
"""The commands of docs/securing.md, docs/cluster.md and docs/recovery.md, as typed.

Each machine has its own network, host name, /etc and /var/lib, and no way out.  `ssh` enters those namespaces, and `systemctl`
runs the server.  Any failure to set that up ends the test before the guide begins.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import SOURCE, Skip, build_dir, equal, main, seconds, server_binary, test

CLIENTS = Path(os.environ.get("NATSD_CLIENTS_DIR") or Path(build_dir(), "clients")).absolute()
TOOLS = {
	"ssh": '''pid=$(cat "$WORLD/$1/pid"); shift
		exec nsenter -t "$pid" -n -m -u sh -c "$*"''',
	"systemctl": '''home=$WORLD/$(uname -n)
		if [ -s "$home/server" ]; then
			kill -INT "$(cat "$home/server")"
			flock "$home/running" rm "$home/server"
		fi
		[ "$1" = restart ] || exit 0
		cd /var/lib/natsd
		log=$(mktemp "$home/log.XXXX")
		setsid -f flock -o "$home/running" sh -c 'echo $$ >"$0"; exec "$SERVER" -c /etc/natsd.conf' "$home/server" </dev/null >"$log" 2>&1
		until grep -q 'Server is ready' "$log"; do
			if grep -q '^nats-server: \\|\\[FTL]' "$log"; then exit 1; fi
			sleep 0.1
		done''',
	"nats-server": 'exec "$SERVER" "$@"',
}
MACHINES = """
ip link add switch type bridge
ip link set switch up
for i in $(seq $1); do
	home=$WORLD/n$i
	unshare -n -m -u sh -ec 'mount --bind $0/etc /etc; mount --bind $0/lib /var/lib; hostname ${0##*/}; echo $$ >$0/pid
		exec sleep infinity' "$home" &
	until [ -s "$home/pid" ]; do sleep 0.05; done
	ip link add port$i master switch up type veth peer name eth0 netns "$(cat "$home/pid")"
	ssh n$i "ip link set lo up && ip address add 192.0.2.$i/24 dev eth0 && ip link set eth0 up"
done
ssh n1 bash -ex "$WORLD/guide"
for i in $(seq $1); do ssh n$i systemctl stop natsd; done
"""
USERS = {"root": 0, "_natsd": 991, "_natsjs": 992, "_natsraft": 993, "_natskeep": 994, "_natslookup": 995}
ISOLATED = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
# The guides keep the default time limits, and `nats` allows a login with its bcrypt hash 2 s.  Other tests must not use those up.
PREFERRED = ["nice", "-n", "-8"]


def commands(page, section=None):
	"""bash -e ignores the status of a command after "!"."""
	text = Path(SOURCE, "docs", page).read_text()
	if section is not None:
		text = text.split(f"\n## {section}\n")[1].split("\n## ")[0]
	text = "".join(re.findall(r"(?ms)^```sh\n(.*?)^```$", text))
	return re.sub(r"(?m)^(! .*)", r"\1 || exit 1", text)


def make_machine(home, count):
	(home / "lib/natsd").mkdir(parents=True)
	(home / "etc/ssl").mkdir(parents=True)
	for name in "ld.so.cache", "ssl/openssl.cnf":
		shutil.copy(Path("/etc", name), home / "etc" / name)
	(home / "etc/passwd").write_text("".join(f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in USERS.items()))
	(home / "etc/group").write_text("".join(f"{name}:x:{uid}:\n" for name, uid in USERS.items()))
	(home / "etc/hosts").write_text("".join(f"192.0.2.{i} n{i}\n" for i in range(1, count + 1)))


def install_tools(folder):
	folder.mkdir()
	(folder / "nats").symlink_to(CLIENTS / "nats")
	for name, script in TOOLS.items():
		(folder / name).write_text(f"#!/bin/sh -e\n{script}\n")
		(folder / name).chmod(0o755)


def follow(script, count):
	probe = "ip link add switch type bridge && ip link add port type veth peer name eth0 && curl -V && openssl version"
	if os.geteuid() != 0 or subprocess.run([*ISOLATED, "sh", "-c", probe], capture_output=True, check=False).returncode != 0:
		raise Skip("needs root, ip, curl and network namespaces")
	if not (CLIENTS / "nats").exists():
		raise Skip("the nats client is not installed")
	with tempfile.TemporaryDirectory() as folder:
		world = Path(folder)
		install_tools(world / "bin")
		for i in range(1, count + 1):
			make_machine(world / f"n{i}", count)
		(world / "guide").write_text(script)
		env = {key: value for key, value in os.environ.items() if key.endswith("SAN_OPTIONS")} | {
			"PATH": f"{world}/bin:/usr/sbin:/usr/bin", "WORLD": folder, "HOME": folder, "SERVER": os.path.abspath(server_binary()),
			"NATS_TIMEOUT": f"{seconds(30)}s"}
		with open(world / "output", "w") as output:
			status = subprocess.run([*PREFERRED, *ISOLATED, "timeout", str(seconds(120)), "sh", "-ec", MACHINES, "sh", str(count)],
			                        env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False).returncode
		logs = [path.read_text() for path in sorted(world.glob("n*/log.*"))]
		last = (world / "output").read_text().splitlines()[-30:]
		equal(status, 0, "\n".join([*last[-2:], "-- output:", *last, "-- logs:", *(log[-1500:] for log in logs)]))
		equal(re.findall(r".*(?:is back, life|Sanitizer|\[FTL\]).*", "".join(logs)), [], "crashes")


@test(server=False, natsd_only=True)
def securing_a_server():
	follow(commands("securing.md"), 1)


@test(server=False, natsd_only=True)
def a_cluster_on_three_machines():
	follow(commands("cluster.md"), 3)


def recover(section, damage, check, count=3):
	"""The recipe runs on the cluster of the guide, whose certificate names all machines."""
	names = ",".join(f"DNS:n{i}" for i in range(1, count + 1))
	cluster = commands("cluster.md", "Set it up").replace("DNS:n1,DNS:n2,DNS:n3", names) + """
		has() { until $1 request --raw '$JS.API.'$2 '' | grep "$3"; do sleep 1; done; }
		app stream rm ORDERS --force
		app stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults
		app publish --jetstream orders.new first
		"""
	follow(cluster + damage + commands("recovery.md", section) + check, count)


@test(server=False, natsd_only=True)
def a_majority_is_lost_for_good():
	recover("A majority is lost for good", """
		until curl -fs http://127.0.0.1:8222/jsz | grep -E '"messages": ?1'; do sleep 0.2; done
		for n in n2 n3; do ssh $n 'systemctl stop natsd && rm -r /var/lib/natsd/*'; done
		""", """
		app publish --jetstream orders.new second
		has app STREAM.INFO.ORDERS '"messages":2,'
		""")


@test(server=False, natsd_only=True)
def all_servers_are_restored_from_snapshots_of_different_ages():
	recover("Restore all servers from volume snapshots", """
		stored=1
		for n in n1 n3 n2; do
			app stream add BEFORE_$n --subjects $n --replicas 3 --defaults
			app publish --jetstream orders.new "before the snapshot of $n"
			stored=$((stored + 1))
			until ssh $n curl -fs http://127.0.0.1:8222/jsz | grep -E '"messages": ?'$stored; do sleep 0.2; done
			ssh $n 'systemctl stop natsd && cp -a /var/lib/natsd /var/lib/snapshot && systemctl restart natsd'
			for each in n1 n2 n3; do wait_for $each; done
		done
		app publish --jetstream orders.new 'in no snapshot'
		for n in n1 n2 n3; do ssh $n 'systemctl stop natsd && rm -r /var/lib/natsd && mv /var/lib/snapshot /var/lib/natsd'; done
		""", """
		[ "$(admin request --raw --replies 3 '$JS.API.NATSD.ORPHAN.LIST' '' | grep -c '"orphans":..}')" = 3 ]
		app stream get ORDERS 4 | grep 'before the snapshot of n2'
		app stream info BEFORE_n2
		app publish --jetstream orders.new afterwards
		for n in n1 n2 n3; do
			until ssh $n curl -fs http://127.0.0.1:8222/jsz | grep -E '"messages": ?5'; do sleep 0.2; done
		done
		""")


@test(server=False, natsd_only=True)
def two_clusters_become_one():
	recover("Make two clusters one", """
		for n in n4 n5; do
			tar -C /etc -c natsd | ssh $n tar -C /etc -x
			ssh $n "sed -i -e s/east/west/ -e 's|routes: .*|routes: [\\"nats://n4:6222\\", \\"nats://n5:6222\\"]|' /etc/natsd/shared.conf"
			printf 'server_name: %s\\ninclude natsd/shared.conf\\n' $n | ssh $n 'cat >/etc/natsd.conf && systemctl restart natsd'
		done
		for n in n4 n5; do wait_for $n; done
		app --server tls://n4 stream add PARCELS --subjects parcels --replicas 2 --defaults
		app --server tls://n4 consumer add PARCELS VAN --pull --defaults
		gateway() {
			echo "gateway { name: $2, port: 7222, gateways: [{ name: $3, url: \\"nats://$4:7222\\" }] }" | ssh $1 'cat >>/etc/natsd.conf'
			ssh $1 'systemctl stop natsd && systemctl restart natsd'
		}
		for n in n1 n2 n3; do gateway $n east west n4; done
		for n in n4 n5; do gateway $n west east n1; done
		for n in n1 n2 n3 n4 n5; do
			wait_for $n
			until ssh $n curl -fs http://127.0.0.1:8222/metrics | grep 'cause="foreign_cluster"} 1'; do sleep 0.5; done
			until grep -q 'does not merge' $WORLD/$n/log.*; do sleep 0.2; done
		done
		app --server tls://n4 publish --jetstream parcels 'while apart'
		[ "$(app stream ls --names) $(app --server tls://n4 stream ls --names)" = 'ORDERS PARCELS' ]
		""", """
		has app STREAM.INFO.PARCELS '"messages":1,.*"name":"west"'
		has app CONSUMER.INFO.PARCELS.VAN '"num_pending":1'
		has west STREAM.INFO.ORDERS '"messages":1,'
		until curl -fs http://127.0.0.1:8222/metrics | grep 'cause="foreign_cluster"} 0'; do sleep 0.5; done
		""", 5)


main()
