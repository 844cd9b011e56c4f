/* What natsd-front writes around the core's records, and reads again. */
#include "config.h"

#include <stdio.h>
#include <unistd.h>

#include "natsd-front/image/image.h"
#include "natsd-front/mqtt/core/broker_pack.h"
#include "natsd-front/mqtt/core/inherit.h"
#include "tests/sim/mqtt/sim.h"

static FILE *file;

static void
put(void *out, enum image_type type, const void *fields)
{
	image_put(out, type, fields);
}

static void
put_request(void *out, const struct account *account, const struct mqtt_request *r)
{
	(void)account;
	image_put_mqtt_request(out, &(struct image_mqtt_request){ .subject = r->subject, .reply = r->reply, .headers = r->headers,
	    .payload = r->payload });
}

/* Each image overwrites the start of the one before. */
void
parcel_pack(const struct sim_server *s)
{
	struct image_out out;
	const struct mqtt_packer packer = { put, &out };

	sim_check(s->sim, (file != NULL || (file = tmpfile()) != NULL) && lseek(fileno(file), 0, SEEK_SET) == 0, "there is a file");
	image_out_begin(&out, fileno(file), NULL, s->broker->now);
	image_put_server(&out, &(struct image_server){ .workers = 1 });
	image_put_mqtt(&out, &(struct image_mqtt){ STR_NONE });
	mqtt_requests_each(s->broker, put_request, &out);
	mqtt_tenant_pack(s->tenant, &packer);
	FOR_CONNS(c, s) {
		image_put_conn(&out, &(struct image_conn){ .cid = c->device.number });
		mqtt_device_pack(&c->device, (struct image_mqtt_device){ .keep_alive_s = 0 }, &packer);
	}
	image_put_end(&out, &(struct image_end){ 0 });
	sim_check(s->sim, image_out_end(&out, NULL) == 0, "the image is written");
}

/* Only what the front would know from the connection and its login stays. */
static struct mqtt_device *
fresh_device(const struct sim_server *s, uint64_t number)
{
	FOR_CONNS(c, s)
		if (c->device.number == number) {
			c->device = (struct mqtt_device){ .broker = s->broker, .number = number, .id = c->device.id, .user = c->device.user };
			return (&c->device);
		}
	sim_fail(s->sim, "an image names only connections that exist");
}

void
parcel_unpack(struct sim_server *s)
{
	struct image_record r = { .type = IMAGE_NONE };
	struct mqtt_device *d = NULL;
	struct image_in in;
	struct err e;
	int rc = image_in_begin(&in, fileno(file), NULL, s->broker->now, &e);

	while (rc == 0 && r.type != IMAGE_END && (rc = image_get(&in, &r, &e)) == 0) {
		if (r.type == IMAGE_MQTT_REQUEST)
			mqtt_request_unpack(s->tenant, &r.mqtt_request);
		else if (image_owner(r.type) == IMAGE_MQTT)
			rc = mqtt_tenant_unpack(s->tenant, r.type, &r.mqtt_session, &e);
		else if (r.type == IMAGE_CONN)
			d = fresh_device(s, r.conn.cid);
		else if (image_owner(r.type) == IMAGE_CONN)
			rc = mqtt_device_unpack(d, r.type, &r.mqtt_device, &e);
	}
	image_in_end(&in);
	FOR_CONNS(c, s)
		if (rc == 0 && c->device.accepted && !c->closing)
			rc = mqtt_device_claim(&c->device, s->tenant, &e);
	sim_check(s->sim, rc == 0, e.text);
}
