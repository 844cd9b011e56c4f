#!/usr/bin/env python3
"""Records what a nats-server cluster replicates, as seeds of the fuzz targets and fixtures of test_replication.c."""

import struct
from pathlib import Path

from harness.cluster import Cluster, entry_items
from harness.jetstream import in_batch
from harness.topology import nats_server

CORPUS = Path(__file__).resolve().parents[2] / "fuzz/corpus"
NORMAL, SNAPSHOT = 0, 6


def save(target, name, items):
	(CORPUS / target).mkdir(exist_ok=True)
	(CORPUS / target / name).write_bytes(b"".join(struct.pack("<IB", 1 + len(item), kind) + item for kind, item in items))


def snapshot(node, group):
	content = next(node.data.glob(f"jetstream/SYS/_js_/{group}/snapshots/snap.*")).read_bytes()
	return [(SNAPSHOT, content[20 + struct.unpack_from("<I", content, 16)[0]:-8])]


def work(c, js):
	js.stream(allow_atomic=True)
	js.consumer()
	js.store("s.a", body="hello", headers={"Nats-Msg-Id": "one"})
	js.store("s.large", body="x" * 20000)
	js.request("s.b", "first", in_batch("B", 1))
	js.store("s.b", body="last", headers=in_batch("B", 2, "1"))
	js.fill(6)
	first, second, third, _ = js.fetch(4)
	js.ack(first)
	js.ack(third)
	js.ack(second, "-NAK")
	js.fetch()
	js.remove(6, 7, 9)
	js.stream("M", mirror={"name": "S"})
	js.reaches("M", 7)

	js.stream("T", num_replicas=1, storage="memory", placement={"tags": ["n0"]})
	js.consumer("D", "T", filter_subject="t.>")
	for replicas in 3, 2:
		js.stream("T", "UPDATE", num_replicas=replicas, storage="memory")
		c.hosts("T", replicas)
	js.api("CONSUMER.DELETE.T.D")
	js.api("STREAM.DELETE.T")


def capture(c):
	appends = c.watch("$NRG.AE.*", "SYS")
	work(c, c.js)
	stream, mirror, consumer = (c.group(asset)["raft_group"] for asset in ("S", "M", "S.C"))
	seen = list(iter(lambda: appends.js.poll(appends, 0.05), None))
	for target, name, group in (("assignment", "log", "_meta_"), ("stream_op", "log", stream),
	                            ("stream_op", "mirror", mirror), ("ledger", "log", consumer)):
		save(target, name, [(kind, item) for m in seen if m.subject.endswith(group)
		                    for kind, item in entry_items(m.payload) if kind == NORMAL])
	c.servers[0].finish()
	for target, group in ("assignment", "_meta_"), ("stream_op", stream), ("ledger", consumer):
		save(target, "snapshot", snapshot(c.servers[0], group))


with Cluster(binaries=[nats_server()] * 3) as cluster:
	capture(cluster)
