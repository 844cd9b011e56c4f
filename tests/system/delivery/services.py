"""services - requests that depend on JetStream: to an MQTT service that may only respond, and to a hub's API."""

import json

from harness import equal, true
from harness.mqtt import RESPONSE_TOPIC, Device
from plan import HUBS


def ask_device(network, site):
	"""The caller is in the service's account, or imports the service.  Each site has its own topics, since messages cross links."""
	plan, server = network.plan, network.servers[site]
	account = plan.chance.choice("AB" if plan.service and site.zone == HUBS else "A")
	asked, answered = plan.chance.randrange(3), plan.chance.randrange(3)
	topic, answer = f"svc/{site.name}", f"answer/{site.name}"
	service = Device(server, v5=True, user="A-responder").subscribe(topic, 2)
	caller = Device(server, v5=True, user=f"{account}-all").subscribe(answer, 2)
	caller.publish(topic if account == "A" else f"ask/{site.name}", "?", asked, properties=[(RESPONSE_TOPIC, answer)])
	properties = dict(service.expect(topic, "?", asked).properties)
	true(RESPONSE_TOPIC in properties, f"a request of QoS {asked} from {account} has its Response Topic")
	service.publish(properties[RESPONSE_TOPIC], "noon", answered)
	caller.expect(answer, "noon", answered)


def ask_hub(network, site):
	c = network.login(site, "A")
	c.sub("inbox.of.the.leaf")
	c.pub("$JS.API.INFO", reply="inbox.of.the.leaf")
	equal(json.loads(c.msg().payload or "{}").get("domain"), site.hub.name, f"the JetStream that answers {site.name}")
