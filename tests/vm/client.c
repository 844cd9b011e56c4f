/*
 * client - requests to the server on the guest's loopback.  An emulated processor is too slow for the harness.
 *
 *	client ask SUBJECT BODY			prints the reply
 *	client put PREFIX KEYS BYTES COUNT	publishes to PREFIX.0 and so on, until one is refused; prints how many
 *						were stored, and the refusal
 *	client plan PREFIX COUNT		likewise, but schedules
 *	client pull STREAM.CONSUMER BATCH COUNT	fetches so many batches
 *
 * It fails if a reply takes a minute.
 */
#include <sys/socket.h>
#include <sys/time.h>

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <err.h>
#include <stdio.h>
#include <string.h>

#define WINDOW 1000u /* messages in flight, and their bytes: */
#define WINDOW_BYTES (8u << 20)

static FILE *in, *out;

static size_t
number(const char *text)
{
	size_t n = 0;

	for (; *text >= '0' && *text <= '9'; text++)
		n = n * 10 + (size_t)(*text - '0');
	return (n);
}

static void
dial(void)
{
	static char buffer[1u << 16];
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(4222), .sin_addr = { htonl(INADDR_LOOPBACK) } };
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){ .tv_sec = 60 }, sizeof(struct timeval)) != 0 ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)) != 0 ||
	    (in = fdopen(fd, "r")) == NULL || (out = fdopen(fd, "w")) == NULL)
		err(1, "connect");
	(void)setvbuf(out, buffer, _IOFBF, sizeof(buffer));
	(void)fputs("CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\nSUB r 1\r\n", out);
}

/* With its headers.  It is valid until the next call. */
static const char *
next_reply(void)
{
	static char text[1u << 16];
	size_t bytes;

	do {
		if (fflush(out) != 0 || fgets(text, sizeof(text), in) == NULL)
			errx(1, "no reply");
		if (strncmp(text, "PING", 4) == 0)
			(void)fputs("PONG\r\n", out);
	} while (strncmp(text + (text[0] == 'H'), "MSG ", 4) != 0);
	bytes = number(strrchr(text, ' ') + 1);
	if (bytes > sizeof(text) - 2 || fread(text, bytes + 2, 1, in) != 1)
		errx(1, "a broken reply");
	text[bytes] = '\0';
	return (text);
}

static void
put(const char *prefix, size_t keys, size_t bytes, size_t count, const char *headers)
{
	static char payload[1u << 20];
	char refusal[200] = "";
	size_t sent = 0, stored = 0, waiting = 0;

	if (keys == 0 || bytes > sizeof(payload))
		errx(2, "no keys, or too many bytes");
	while (sent < count && stored == sent) {
		for (; sent < count && waiting < WINDOW && waiting * bytes < WINDOW_BYTES; waiting++) {
			if (headers == NULL)
				(void)fprintf(out, "PUB %s.%zu r %zu\r\n", prefix, sent++ % keys, bytes);
			else
				(void)fprintf(out, "HPUB %s.%zu r %zu %zu\r\n%s", prefix, sent++ % keys, strlen(headers),
				    strlen(headers) + bytes, headers);
			(void)fwrite(payload, 1, bytes, out);
			(void)fputs("\r\n", out);
		}
		for (; waiting > 0; waiting--) {
			const char *reply = next_reply();

			if (strncmp(reply, "{\"stream\"", 9) == 0)
				stored++;
			else
				(void)snprintf(refusal, sizeof(refusal), " %.150s", reply);
		}
	}
	printf("%zu%s\n", stored, refusal);
}

static void
plan(const char *prefix, size_t count)
{
	char headers[200];

	(void)snprintf(headers, sizeof(headers),
	    "NATS/1.0\r\nNats-Schedule: @every 1h\r\nNats-Schedule-Target: %.100s.out\r\n\r\n", prefix);
	put(prefix, count, 0, count, headers);
}

static void
pull(const char *consumer, const char *batch, size_t count)
{
	while (count-- > 0) {
		(void)fprintf(out, "PUB $JS.API.CONSUMER.MSG.NEXT.%s r %zu\r\n%s\r\n", consumer, strlen(batch), batch);
		for (size_t left = number(batch); left > 0; left--)
			if (strncmp(next_reply(), "NATS/1.0 ", 9) == 0)
				errx(1, "a status in place of a message");
	}
}

int
main(int argc, char *argv[])
{
	dial();
	if (argc == 4 && strcmp(argv[1], "ask") == 0) {
		(void)fprintf(out, "PUB %s r %zu\r\n%s\r\n", argv[2], strlen(argv[3]), argv[3]);
		puts(next_reply());
	} else if (argc == 6 && strcmp(argv[1], "put") == 0) {
		put(argv[2], number(argv[3]), number(argv[4]), number(argv[5]), NULL);
	} else if (argc == 4 && strcmp(argv[1], "plan") == 0) {
		plan(argv[2], number(argv[3]));
	} else if (argc == 5 && strcmp(argv[1], "pull") == 0) {
		pull(argv[2], argv[3], number(argv[4]));
	} else {
		errx(2, "usage: client ask SUBJECT BODY | put PREFIX KEYS BYTES COUNT | plan PREFIX COUNT | "
		    "pull STREAM.CONSUMER BATCH COUNT");
	}
	return (0);
}
