#!/usr/bin/env python3
"""The account B uses the JetStream of the account A through imports."""

from harness import equal, main
from harness.jetstream import JetStream, becomes, has, in_batch, seqs, settings
from harness.scenario import scenario

CONFIG = settings(other="""no_auth_user: A, accounts {
	A { users: [{user: A, pass: A}], jetstream: on, exports: [
		{service: "$JS.API.>", response_type: stream}, {service: "$JS.ACK.>"}, {service: "$JS.FC.>"}
		{service: "s.>", response_type: stream}, {stream: "out.>"}] }
	B { users: [{user: B, pass: B}], jetstream: on, imports: [
		{service: {account: A, subject: "$JS.API.>"}, to: "a.API.>"}
		{service: {account: A, subject: "$JS.ACK.S.>"}}, {service: {account: A, subject: "$JS.FC.>"}}
		{service: {account: A, subject: "s.>"}, to: "a.s.>"}, {stream: {account: A, subject: "out.>"}}] }
	BORROWER { users: [{user: BORROWER, pass: BORROWER}], imports: [{service: {account: A, subject: "$JS.API.>"}}] }
	STRANGER { users: [{user: STRANGER, pass: STRANGER}], jetstream: on }
}""")
ORIGIN = {"name": "S", "external": {"api": "a.API", "deliver": "out"}}


@scenario(CONFIG)
def imported_api(js):
	with JetStream(js.server, "B") as b, JetStream(js.server, "BORROWER") as borrower:
		b.stream()
		b.store("a.API.STREAM.CREATE.S", body={"name": "S", "subjects": ["s.>"], "allow_direct": True})
		b.store("a.s.a", body="x")
		equal(([m.headers for m in js.contents()], b.texts()), ([{}], []))
		equal(b.request("a.API.DIRECT.GET.S", {"seq": 1}).text, "x")
		borrower.stream("T")
		equal([client.api("STREAM.NAMES")["streams"] for client in (js, borrower, b)], [["S", "T"], ["S", "T"], ["S"]])


@scenario(CONFIG)
def imported_pull(js):
	js.stream()
	js.consumer()
	js.fill(2)
	with JetStream(js.server, "B") as b:
		inbox = b.listen()
		b.post("a.API.CONSUMER.MSG.NEXT.S.C", {"batch": 5}, reply=inbox.subject)
		for m in inbox.take(2):
			equal(m.subject, "s.a")
			b.ack(m)
		js.settles(ack_floor=(2, 2), num_waiting=1)
	js.settles(num_waiting=0)
	js.store("s.a")
	has(vars(js.fetch()[0]), seq=3, attempt=1)


@scenario(CONFIG)
def imported_deliver_subject(js):
	js.stream()
	js.fill(2)
	js.consumer(deliver_subject="out.c")
	has(js.progress(), push_bound=None, delivered=(0, 0))
	with JetStream(js.server, "B") as b:
		equal(seqs(b.listen("out.c").take(2)), [1, 2])
	becomes(lambda: js.progress().get("push_bound"), None)


@scenario(CONFIG)
def imported_batches(js):
	js.stream(allow_atomic=True, allow_batched=True)
	with JetStream(js.server, "B") as b:
		b.post("a.s.a", "", in_batch("b", 1))
		has(b.publish("a.s.a", "", in_batch("b", 2, 1)), count=2)
		inbox = b.listen("fast.>")
		for step in ("1.0", "2.2"):
			b.post("a.s.a", reply=f"fast.b.10.fail.{step}.$FI")
		has(inbox.take(2)[1].json, seq=4, count=2)


@scenario(CONFIG)
def imported_origin(js):
	"""More than a flow control window is copied."""
	js.stream()
	js.store(*["s.a"] * 30, body="x" * 100000)
	with JetStream(js.server, "B") as b, JetStream(js.server, "STRANGER") as stranger:
		stranger.stream("M", mirror=ORIGIN)
		b.stream("M", mirror=ORIGIN)
		b.stream("A", sources=[ORIGIN])
		for name in "MA":
			b.reaches(name, 30)
			has(b.api("STREAM.INFO." + name, {"subjects_filter": ">"})["state"], subjects={"s.a": 30})
		has(stranger.state("M"), messages=0)


main()
