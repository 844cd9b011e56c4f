// Sends itself a message at each QoS with MQTT.js and prints what arrives.
// Arguments: the folder of the installation, URL, protocol level.
const [folder, url, level] = process.argv.slice(2);
const mqtt = require(require.resolve("mqtt", { paths: [folder] }));
const client = mqtt.connect(url, { protocolVersion: Number(level), reconnectPeriod: 0 });
const publish = (qos) => client.publish("t/a", "x", { qos, properties: { userProperties: { k: "v" } } });

client.on("connect", () => client.subscribe("t/#", { qos: 2 }, () => publish(0)));
client.on("message", (topic, payload, { qos, properties }) => {
	const pairs = Object.entries(properties?.userProperties ?? {}).map((pair) => pair.join(":"));
	console.log([topic, qos, payload, ...pairs].join(" "));
	if (qos < 2)
		publish(qos + 1);
	else
		client.end();
});
