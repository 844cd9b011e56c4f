// The page of tests/system/clients/browser.py: nats.js over the browser's WebSocket.
// It posts "ok" or the error to the server that it was loaded from.
import { headers, wsconnect } from "@nats-io/nats-core";

const timeout = 20000;

function insist(ok, what) {
	if (!ok) {
		throw new Error(what);
	}
}

async function echoes(servers) {
	const nc = await wsconnect({ servers, timeout, reconnect: false });
	nc.subscribe("echo", { callback: (_, m) => m.respond(m.data, { headers: m.headers }) });
	for (const size of [0, 100, 4096, 70000, 900000]) {
		const data = Uint8Array.from({ length: size }, () => Math.random() * 64);
		const sent = headers();
		sent.set("Size", `${size}`);
		const reply = await nc.request("echo", data, { headers: sent, timeout });
		insist(reply.headers.get("Size") === `${size}`, "the header changed");
		insist(reply.data.length === size && reply.data.every((b, i) => b === data[i]),
			`a payload of ${size} bytes changed`);
	}
	const numbers = Array.from({ length: 2000 }, (_, i) => `${i}`);
	const got = [];
	nc.subscribe("count", { callback: (_, m) => got.push(m.string()) });
	numbers.forEach((n) => nc.publish("count", n));
	await nc.drain();
	insist(got.join() === numbers.join(), "messages are missing or out of order");
}

async function closesCleanly(url) {
	const socket = new WebSocket(url);
	socket.onopen = () => socket.close(4000, "done");
	const event = await new Promise((resolve) => socket.onclose = resolve);
	insist(event.wasClean && event.code === 4000, `closed with ${event.code}`);
	insist(socket.extensions.includes("permessage-deflate") === url.startsWith("wss:"),
		`extensions of ${url}: ${socket.extensions}`);
}

async function run() {
	const url = new URLSearchParams(location.search).get("server");
	await echoes(url);
	await closesCleanly(url);
	const refusal = await wsconnect({ servers: url, token: "wrong", timeout }).catch(String);
	insist(/Authorization Violation/i.test(refusal), `a wrong token: ${refusal}`);
	return "ok";
}

run().catch((error) => error.stack).then((body) => fetch("/", { method: "POST", body }));
