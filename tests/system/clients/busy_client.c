/*
 * busy_client URL - connections of nats.c with TLS that publish to themselves until standard input ends.
 * Each writes in one thread while it reads in another, and none reconnects.
 * It prints "ready", and at the end how many have failed or have missed a message.
 */
#include <nats/nats.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>

#define CONNECTIONS 20
#define BURST 1000

struct busy {
	natsConnection *connection;
	natsSubscription *subscription;
	char subject[16];
	natsStatus status;
	pthread_t writer;
};

static natsStatus
open_one(struct busy *b, natsOptions *options, int index)
{
	natsStatus status = natsConnection_Connect(&b->connection, options);

	snprintf(b->subject, sizeof(b->subject), "busy.%d", index);
	return (status != NATS_OK ? status : natsConnection_SubscribeSync(&b->subscription, b->connection, b->subject));
}

/* Most messages have no subscriber, so that the writer seldom waits for the reader. */
static void *
publish(void *arg)
{
	struct busy *b = arg;
	natsMsg *message;

	while (b->status == NATS_OK && poll(&(struct pollfd){ .fd = 0, .events = POLLIN }, 1, 0) == 0) {
		for (int i = 0; i < BURST && b->status == NATS_OK; i++)
			b->status = natsConnection_PublishString(b->connection, i == 0 ? b->subject : "nobody", "x");
		if (b->status == NATS_OK && (b->status = natsSubscription_NextMsg(&message, b->subscription, 60000)) == NATS_OK)
			natsMsg_Destroy(message);
	}
	return (NULL);
}

static natsOptions *
make_options(const char *url)
{
	natsOptions *o;

	if (natsOptions_Create(&o) != NATS_OK || natsOptions_SetURL(o, url) != NATS_OK ||
	    natsOptions_SetSecure(o, true) != NATS_OK || natsOptions_SkipServerVerification(o, true) != NATS_OK ||
	    natsOptions_SetAllowReconnect(o, false) != NATS_OK || natsOptions_SetSendAsap(o, true) != NATS_OK ||
	    natsOptions_SetTimeout(o, 60000) != NATS_OK)
		return (NULL);
	return (o);
}

int
main(int argc, char *argv[])
{
	static struct busy all[CONNECTIONS];
	natsOptions *options = argc == 2 ? make_options(argv[1]) : NULL;
	int failed = 0;

	for (int i = 0; i < CONNECTIONS; i++)
		if (options == NULL || open_one(&all[i], options, i) != NATS_OK)
			return (1);
	for (int i = 0; i < CONNECTIONS; i++)
		if (pthread_create(&all[i].writer, NULL, publish, &all[i]) != 0)
			return (1);
	puts("ready");
	fflush(stdout);
	for (int i = 0; i < CONNECTIONS; i++)
		failed += pthread_join(all[i].writer, NULL) != 0 || all[i].status != NATS_OK ||
		    natsConnection_Flush(all[i].connection) != NATS_OK;
	printf("%d failed\n", failed);
	return (0);
}
