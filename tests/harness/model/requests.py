"""The random requests.  Each kind sends a request, applies it to the model, and states the reply.

To add a kind, write a function of (link, stream) or (link, consumer) and give it a weight and, if it
does not always apply, a condition.  An expected reply lists only the fields to compare, and None
stands for an absent field.
"""

import base64
import json
from collections import namedtuple

from harness.model.state import Consumer, Message, Stream, matches

API = "$JS.API"
HOUR_NS = 3600 * 10**9  # no timer of the server ends during a test
CONSUMER_NAMES = ("A", "B", "C")
KEYS = ("x.1", "x.2", "y.1", "y.2", "z.1")
CONFIRMED = {"status": None, "payload": b""}
NO_LIMITS = {"max_msgs": -1, "max_bytes": -1, "max_msgs_per_subject": -1, "discard": "old"}

Kind = namedtuple("Kind", "send weight of when")
KINDS = []


def kind(weight, of=Stream, when=lambda target: True):
	def register(send):
		KINDS.append(Kind(send, weight, of, when))
		return send
	return register


def send_random(link, kinds):
	"""Sends one request that fits the state of the link's stream; returns the name of its kind."""
	if link.stream is None:
		create_stream(link)
		return create_stream.__name__
	consumers = list(link.stream.consumers.values())
	targets = {Stream: link.stream, Consumer: link.rng.choice(consumers) if consumers else None}
	possible = [k for k in kinds if targets[k.of] and k.when(targets[k.of])]
	chosen = link.rng.choices(possible, [k.weight for k in possible])[0]
	chosen.send(link, targets[chosen.of])
	if link.stream:
		link.stream.settle()
	return chosen.send.__name__


def error(code):
	return {"error": {"err_code": code}}


def some_subject(link):
	return f"{link.name}.{link.rng.choice(KEYS)}"


def some_filter(link):
	return f"{link.name}.{link.rng.choice((*KEYS, 'x.*', 'y.>'))}"


def some_seq(link, stream):
	"""A sequence from the first message on, which may have been deleted."""
	return link.rng.randint(min(stream.messages, default=1), max(stream.last, 1))


def some_message(link, headers=None, size=None):
	payload = link.unique().encode() + link.rng.randbytes(size or link.rng.randrange(100))
	return Message(some_subject(link), headers or {}, payload)


def some_limits(link):
	count = link.rng.randint(3, 20)
	return NO_LIMITS | link.rng.choice(({}, {}, {}, {"max_msgs": count}, {"max_msgs": count, "discard": "new"},
	                                    {"max_bytes": 200 * count}, {"max_msgs_per_subject": count // 3}))


def ordinary(stream):
	return not stream.counter


def unlimited(stream):
	return ordinary(stream) and NO_LIMITS.items() <= stream.config.items()


def purgeable(stream):
	"""nats-server does not wake a consumer that a purge takes below its max_ack_pending."""
	return not (stream.link.peer and any(consumer.full() for consumer in stream.consumers.values()))


# ---- streams ----


def create_stream(link):
	rng = link.rng
	config = {"name": link.name, "subjects": [f"{link.name}.>"], "description": link.unique(),
	          "storage": rng.choice(("file", "memory")), "duplicate_window": HOUR_NS, "allow_direct": True,
	          "retention": rng.choice(("limits", "limits", "interest", "workqueue")),
	          "allow_rollup_hdrs": True, "allow_atomic": True, "allow_batched": True,
	          "allow_msg_counter": False, **some_limits(link)}
	if rng.random() < 0.15:
		config.update(allow_msg_counter=True, retention="limits", discard="old")
	if rng.random() < 0.3:
		config["republish"] = {"src": f"{link.name}.>", "dest": f"copy.{link.name}.>"}
	link.stream = Stream(link, config)
	link.stream.advise("CREATED", "create")
	link.ask(f"{API}.STREAM.CREATE.{link.name}", config, link.stream.info())
	link.wait_for_server()


@kind(1)
def update_stream(link, stream):
	stream.config["description"] = link.unique()
	# When a pending message goes with a lowered limit, the consumer may notice only later.
	if ordinary(stream) and not any(c.pending for c in stream.consumers.values()):
		stream.config.update(some_limits(link))
		if stream.config["discard"] == "new":
			stream.config["max_msgs"] += len(stream.messages)
		stream.enforce_limits()
	stream.advise("UPDATED", "modify")
	link.ask(f"{API}.STREAM.UPDATE.{link.name}", stream.config, stream.info())
	link.wait_for_server()


@kind(0.7)
def delete_stream(link, stream):
	"""nats-server sometimes drops the last output of a deleted stream."""
	for consumer in stream.consumers.values():
		consumer.end_pull(409, optional=link.peer)
		consumer.advise("DELETED", optional=link.peer, action="delete")
	stream.advise("DELETED", "delete", optional=link.peer)
	link.stream = None
	link.ask(f"{API}.STREAM.DELETE.{link.name}", "", {"success": True})


@kind(2, when=purgeable)
def purge(link, stream):
	request = link.rng.choice(({}, {"seq": some_seq(link, stream)}, {"keep": link.rng.randint(1, 5)}))
	if link.rng.random() < 0.6:
		request["filter"] = some_filter(link)
	purged = stream.purge(request.get("filter", ""), request.get("seq", 0), request.get("keep", 0))
	link.ask(f"{API}.STREAM.PURGE.{link.name}", request or "", {"purged": purged})


@kind(4, when=lambda stream: stream.messages)
def delete_message(link, stream):
	seq = some_seq(link, stream)
	reply = {"error": {}}  # the code depends on the storage and the position
	no_erase = link.rng.random() < 0.6
	if seq in stream.messages:
		stream.remove([seq])
		reply = {"success": True}
		if not no_erase:  # its id is known only until a restart
			stream.ids = {known: at for known, at in stream.ids.items() if at != seq}
			stream.last_id = None if seq == stream.last else stream.last_id
	link.ask(f"{API}.STREAM.MSG.DELETE.{link.name}", {"seq": seq, "no_erase": no_erase}, reply)


# ---- publishes ----


@kind(16, when=ordinary)
def publish(link, stream, headers=None, size=None):
	message = some_message(link, headers, size)
	link.send(message, {"json": stream.append(message)})


@kind(3, when=ordinary)
def publish_without_reply(link, stream):
	message = some_message(link)
	stream.append(message)
	link.send(message, None)


@kind(2, when=unlimited)
def publish_burst(link, stream):
	for _ in range(link.rng.randint(2, 20)):
		publish(link, stream)


@kind(3, when=unlimited)
def publish_atomic_batch(link, stream):
	batch, count = link.unique(), link.rng.randint(1, 8)
	for number in range(1, count + 1):
		message = some_message(link, {"Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(number)})
		if number < count:
			stream.append(message)
			link.send(message, link.rng.choice((None, CONFIRMED)))
		else:
			message.headers["Nats-Batch-Commit"] = "1"
			link.send(message, {"json": {**stream.append(message), "batch": batch, "count": count}})


@kind(2, when=unlimited)
def publish_fast_batch(link, stream):
	"""The reply subject holds the batch, its flow window, the message's number, and start, append or commit."""
	batch, count = link.unique().replace(".", "-"), link.rng.randint(2, 8)
	for number, operation in enumerate((0, *[1] * (count - 2), 2), 1):
		message, inbox = some_message(link), f"re.{link.name}.{batch}.100.fail.{number}.{operation}.$FI"
		stored = stream.append(message)
		if number == 1:
			link.expect(inbox, {"json": {"type": "ack", "seq": 0}})
		elif number == count:
			link.expect(inbox, {"json": {**stored, "batch": batch, "count": count}})
		link.write(message, inbox)


@kind(1, when=lambda stream: ordinary(stream) and stream.config["max_bytes"] < 0)
def publish_large(link, stream):
	publish(link, stream, size=link.rng.randint(65 << 10, 200 << 10))


@kind(5, when=ordinary)
def publish_with_id(link, stream):
	publish(link, stream, {"Nats-Msg-Id": link.unique()})


@kind(3, when=lambda stream: stream.ids)
def publish_duplicate(link, stream):
	known, seq = link.rng.choice(list(stream.ids.items()))
	link.send(some_message(link, {"Nats-Msg-Id": known}), {"json": {"seq": seq, "duplicate": True}})


@kind(3, when=lambda stream: stream.last_id)
def publish_after_id(link, stream):
	publish(link, stream, {"Nats-Expected-Last-Msg-Id": stream.last_id})


@kind(6, when=ordinary)
def publish_after_sequence(link, stream):
	"""A wrong guess is the next sequence, so that it could pass if it were checked again later."""
	message = some_message(link)
	header, actual = link.rng.choice((("Nats-Expected-Last-Sequence", stream.last),
	                                  ("Nats-Expected-Last-Subject-Sequence", stream.last_of(message.subject))))
	guess = actual if link.rng.random() < 0.7 else stream.last + 1
	message.headers[header] = str(guess)
	link.send(message, {"json": stream.append(message) if guess == actual else error(10071)})


@kind(1.5, when=lambda stream: ordinary(stream) and purgeable(stream) and stream.config["discard"] == "old")
def publish_rollup(link, stream):
	publish(link, stream, {"Nats-Rollup": link.rng.choice(("sub", "sub", "sub", "all"))})


@kind(30, when=lambda stream: stream.counter)
def increment(link, stream):
	subject, step = some_subject(link), link.rng.randint(-50, 100)
	previous = stream.messages.get(stream.last_of(subject))
	total = step + (int(json.loads(previous.payload)["val"]) if previous else 0)
	headers = {"Nats-Incr": f"{step:+}"}
	ack = stream.append(Message(subject, headers, f'{{"val":"{total}"}}'.encode()))
	link.send(Message(subject, headers, b""), {"json": {**ack, "val": str(total)}})


# ---- reads ----


@kind(4)
def stream_info(link, stream):
	link.ask(f"{API}.STREAM.INFO.{link.name}", "", stream.info())


@kind(2)
def get_message(link, stream, seq=None):
	seq = seq or some_seq(link, stream)
	reply = error(10037)
	if message := stream.messages.get(seq):
		reply = {"message": {"seq": seq, "subject": message.subject, "data": base64.b64encode(message.payload).decode(),
		                     "hdrs": base64.b64encode(message.header_block()).decode() or None}}
	link.ask(f"{API}.STREAM.MSG.GET.{link.name}", {"seq": seq}, reply)


@kind(2)
def direct_get(link, stream):
	subject = some_subject(link)
	reply = {"status": 404}
	if seq := stream.last_of(subject):
		reply = {"headers": {"Nats-Sequence": str(seq)}, "payload": stream.messages[seq].payload}
	link.send(Message(f"{API}.DIRECT.GET.{link.name}.{subject}", {}, b""), reply)


@kind(5, Consumer)
def consumer_info(link, consumer):
	link.ask(f"{API}.CONSUMER.INFO.{consumer.path}", "", consumer.info())


# ---- consumers ----


def some_consumer_config(link, stream):
	rng = link.rng
	name = rng.choice([name for name in CONSUMER_NAMES if name not in stream.consumers])
	config = {"durable_name": name, "description": link.unique(), "deliver_policy": "all", "ack_policy": "explicit",
	          "ack_wait": HOUR_NS, "max_ack_pending": rng.choice((-1, -1, 5))}
	if stream.retention == "workqueue" or rng.random() < 0.5:
		config["filter_subject"] = some_filter(link)
	if stream.retention != "workqueue":
		config |= rng.choice(({}, {}, {"ack_policy": "all"}, {"ack_policy": "none", "max_ack_pending": -1}))
		config |= rng.choice(({}, {}, {"deliver_policy": "new"},
		                      {"deliver_policy": "by_start_sequence", "opt_start_seq": some_seq(link, stream)}))
	if rng.random() < 0.2:
		config["deliver_subject"] = f"out.{link.name}.{name}"
	return config


def put_consumer(link, consumer, action, reply):
	request = {"stream_name": link.name, "action": action, "config": consumer.config}
	link.ask(f"{API}.CONSUMER.CREATE.{consumer.path}", request, reply)
	link.wait_for_server()


@kind(4, when=lambda stream: len(stream.consumers) < len(CONSUMER_NAMES))
def create_consumer(link, stream):
	new = Consumer(stream, some_consumer_config(link, stream))
	overlaps = any(matches(c.filter, new.filter) or matches(new.filter, c.filter) for c in stream.consumers.values())
	if stream.retention == "workqueue" and overlaps:
		put_consumer(link, new, "create", error(10100))
		return
	stream.consumers[new.config["durable_name"]] = new
	new.advise("CREATED", action="create")
	put_consumer(link, new, "create", new.info())


@kind(1, Consumer, lambda consumer: not consumer.paused)
def update_consumer(link, consumer):
	consumer.config["description"] = link.unique()
	if consumer.config["ack_policy"] != "none":
		consumer.config["max_ack_pending"] = link.rng.choice((-1, 3, 10))
	# nats-server answers the first update after a restart with the old configuration.
	put_consumer(link, consumer, "update", {"config": {} if link.peer else consumer.info()["config"]})


@kind(1, Consumer)
def delete_consumer(link, consumer):
	del consumer.stream.consumers[consumer.config["durable_name"]]
	consumer.end_pull(409)
	consumer.advise("DELETED", action="delete")
	link.ask(f"{API}.CONSUMER.DELETE.{consumer.path}", "", {"success": True})


@kind(1, Consumer, lambda consumer: not consumer.paused)
def pause(link, consumer):
	consumer.paused = True
	consumer.advise("PAUSE", paused=True)
	link.ask(f"{API}.CONSUMER.PAUSE.{consumer.path}", {"pause_until": "2200-01-01T00:00:00Z"}, {"paused": True})


@kind(10, Consumer, lambda consumer: consumer.paused)
def resume(link, consumer):
	consumer.paused = False
	consumer.advise("PAUSE", paused=False)
	link.ask(f"{API}.CONSUMER.PAUSE.{consumer.path}", "", {"paused": False})


@kind(2, Consumer, lambda consumer: consumer.stream.retention == "limits")
def reset(link, consumer):
	seq = some_seq(link, consumer.stream)
	reply = error(10204)
	if consumer.config["deliver_policy"] != "new" and seq >= consumer.config.get("opt_start_seq", 1):
		consumer.reset(seq)
		reply = {"reset_seq": seq}
	link.ask(f"{API}.CONSUMER.RESET.{consumer.path}", {"seq": seq}, reply)


def can_pull(consumer):
	"""The model has one waiting pull per consumer."""
	return not consumer.push and not consumer.requested


@kind(10, Consumer, lambda consumer: can_pull(consumer) and (consumer.redeliveries or consumer.undelivered()))
def pull(link, consumer, **options):
	available = len(consumer.redeliveries) + len(consumer.undelivered())
	request = {"batch": min(available, link.rng.randint(1, 6)), **options}
	consumer.requested = request["batch"]
	consumer.deliver(at_once=True)
	link.write(Message(f"{API}.CONSUMER.MSG.NEXT.{consumer.path}", {}, json.dumps(request).encode()), consumer.inbox)


@kind(1, Consumer, can_pull)
def pull_and_wait(link, consumer):
	pull(link, consumer, batch=link.rng.randint(1, 8), expires=HOUR_NS)


@kind(3, Consumer, lambda c: can_pull(c) and not c.paused and c.config["max_ack_pending"] < 0)
def pull_no_wait(link, consumer):
	pull(link, consumer, batch=link.rng.randint(1, 8), no_wait=True)
	consumer.end_pull(404)


def send_ack(link, consumer, seq, verb, replies=(None, CONFIRMED)):
	"""The subject comes from the model, so that an acknowledgement can be pipelined behind its pull."""
	delivery = consumer.pending[seq]
	subject = f"$JS.ACK.{consumer.path}.{delivery.count}.{seq}.{delivery.consumer_seq}.1.0"
	link.send(Message(subject, {}, verb), link.rng.choice(replies))


@kind(20, Consumer, lambda consumer: consumer.pending)
def ack(link, consumer):
	seq = link.rng.choice(list(consumer.pending))
	send_ack(link, consumer, seq, b"+ACK")
	consumer.acknowledge(seq)


@kind(6, Consumer, lambda consumer: consumer.pending)
def nak(link, consumer, seq=None):
	"""A push consumer sorts its waiting redeliveries when it finds a subscriber, as after a restart.  So they rise."""
	lowest = max(consumer.redeliveries, default=0) if consumer.push else 0
	seq = seq or link.rng.choice([pending for pending in consumer.pending if pending >= lowest])
	send_ack(link, consumer, seq, b"-NAK")
	consumer.advise("MSG_NAKED", stream_seq=seq, deliveries=consumer.pending[seq].count)
	if seq not in consumer.redeliveries:
		consumer.redeliveries.append(seq)


@kind(4, Consumer, lambda consumer: consumer.pending)
def term(link, consumer):
	seq = link.rng.choice(list(consumer.pending))
	send_ack(link, consumer, seq, b"+TERM")
	consumer.advise("MSG_TERMINATED", stream_seq=seq, reason=None)
	consumer.acknowledge(seq)


@kind(1, Consumer, lambda consumer: consumer.pending)
def in_progress(link, consumer):
	send_ack(link, consumer, link.rng.choice(list(consumer.pending)), b"+WPI")


# ---- steps of the driver ----


def consume(link):
	"""Only requests that wait for no sync: pulls, and acknowledgements without a reply subject."""
	for consumer in link.stream.consumers.values() if link.stream else ():
		if can_pull(consumer) and (consumer.redeliveries or consumer.undelivered()):
			pull(link, consumer)
			link.stream.settle()
		if consumer.pending:
			seq = link.rng.choice(list(consumer.pending))
			send_ack(link, consumer, seq, b"+ACK", replies=(None,))
			consumer.acknowledge(seq)
			link.stream.settle()


def read_everything(link):
	if (stream := link.stream) is None:
		link.ask(f"{API}.STREAM.INFO.{link.name}", "", error(10059))
		return
	stream_info(link, stream)
	for seq in stream.messages:
		get_message(link, stream, seq)
	for consumer in stream.consumers.values():
		consumer_info(link, consumer)


def forget_volatile(link):
	"""Drops from the model what a restart of the whole server need not keep."""
	stream = link.stream
	if stream is None or stream.storage == "memory":
		link.stream = None
		return
	stream.ids = {known: seq for known, seq in stream.ids.items() if seq in stream.messages}
	stream.last_id = None
	for consumer in stream.consumers.values():
		consumer.requested = 0


def redeliver_everything(link):
	"""Makes every pending message due again, which shows exactly which they are.  Those that were due
	come first, so the order is the same whether or not a restart remembered them."""
	for consumer in link.stream.consumers.values() if link.stream else ():
		for seq in dict.fromkeys([*consumer.redeliveries, *consumer.pending]):
			nak(link, consumer, seq)
		consumer.deliver()
