#include "config.h"

#include "natsd-supervisor/log/syslog_sink.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/text/address.h"

#define LOCAL_PATH "/dev/log"
#define CONNECT_MS 2000
#define RECONNECT_MS 1000
#define HOST_MAX 256
#define HEAD_MAX (HOST_MAX + 160)

struct syslog_sink {
	union {
		struct sockaddr any;
		struct sockaddr_un local;
		struct sockaddr_storage largest;
	} address;
	socklen_t address_len;
	int type; /* of the socket */
	int fd;
	int facility;
	bool torn; /* the stream ends within a line */
	struct mono reconnect_at;
	char host[HOST_MAX]; /* ours; empty on a local socket */
};

/* ---- connecting ---- */

/* 0; -1 with errno.  After a timeout the connection is still being made. */
static int
dial(struct syslog_sink *s, int wait_ms)
{
	struct pollfd done = { .events = POLLOUT };
	int error = ETIMEDOUT;
	socklen_t len = sizeof(error);

	if (s->fd != -1)
		close(s->fd);
	s->fd = socket(s->address.any.sa_family, s->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (s->fd == -1)
		return (-1);
	if (connect(s->fd, &s->address.any, s->address_len) == 0)
		return (0);
	if (errno != EINPROGRESS)
		return (-1);
	done.fd = s->fd;
	if (poll(&done, 1, wait_ms) == 1 &&
	    getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
		return (-1);
	errno = error;
	return (error == 0 ? 0 : -1);
}

static int
open_local(struct syslog_sink *s, const char *path, struct err *e)
{
	if (strlen(path) >= sizeof(s->address.local.sun_path))
		return (err_set(e, "the path is too long"));
	s->address.local.sun_family = AF_UNIX;
	memcpy(s->address.local.sun_path, path, strlen(path) + 1);
	s->address_len = sizeof(s->address.local);
	s->type = SOCK_DGRAM;
	if (dial(s, CONNECT_MS) == 0)
		return (0);
	s->type = SOCK_STREAM;
	return (dial(s, CONNECT_MS) == 0 ? 0 : err_sys(e, "dial unix %s", path));
}

static int
open_remote(struct syslog_sink *s, int type, const char *address, struct err *e)
{
	struct addrinfo hints = { .ai_socktype = type }, *all;
	char name[HOST_MAX], service[32];
	struct str host, port;
	int rc;

	if (address_split((struct str){ address, strcspn(address, "/") }, &host, &port, e) != 0)
		return (-1);
	snprintf(name, sizeof(name), STR_FMT, STR_ARG(host));
	snprintf(service, sizeof(service), STR_FMT, STR_ARG(port));
	if ((rc = getaddrinfo(host.n == 0 ? NULL : name, service, &hints, &all)) != 0)
		return (err_set(e, "lookup %s: %s", address, gai_strerror(rc)));
	if (gethostname(s->host, sizeof(s->host) - 1) != 0)
		snprintf(s->host, sizeof(s->host), "localhost");
	s->type = type;
	rc = -1;
	for (const struct addrinfo *a = all; a != NULL && rc != 0; a = a->ai_next) {
		memcpy(&s->address, a->ai_addr, a->ai_addrlen);
		s->address_len = a->ai_addrlen;
		rc = dial(s, CONNECT_MS) == 0 ? 0 : err_sys(e, "dial %s", address);
	}
	freeaddrinfo(all);
	return (rc);
}

static int
open_url(struct syslog_sink *s, const char *url, struct err *e)
{
	if (url[0] == '\0') {
		s->facility = LOG_DAEMON; /* nats-server sends facility 0 to any other address */
		return (open_local(s, LOCAL_PATH, e));
	}
	if (str_starts(str_of(url), STR("unix://")))
		return (open_local(s, url + strlen("unix://"), e));
	if (str_starts(str_of(url), STR("udp://")))
		return (open_remote(s, SOCK_DGRAM, url + strlen("udp://"), e));
	if (str_starts(str_of(url), STR("tcp://")))
		return (open_remote(s, SOCK_STREAM, url + strlen("tcp://"), e));
	return (err_set(e, "invalid network type: \"%.*s\"", (int)strcspn(url, ":"), url));
}

struct syslog_sink *
syslog_sink_open(const char *url, struct err *e)
{
	struct syslog_sink *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		err_set(e, "out of memory");
		return (NULL);
	}
	s->fd = -1;
	if (open_url(s, url, e) != 0) {
		syslog_sink_close(s);
		return (NULL);
	}
	return (s);
}

void
syslog_sink_close(struct syslog_sink *s)
{
	if (s != NULL && s->fd != -1)
		close(s->fd);
	free(s);
}

/* ---- writing ---- */

static size_t
write_head(const struct syslog_sink *s, char out[HEAD_MAX], enum log_level level, int64_t wall_ns)
{
	static const int severities[] = { [LOG_LVL_TRACE] = LOG_NOTICE, [LOG_LVL_DEBUG] = LOG_DEBUG,
		[LOG_LVL_INFO] = LOG_NOTICE, [LOG_LVL_WARN] = LOG_WARNING,
		[LOG_LVL_ERROR] = LOG_ERR, [LOG_LVL_FATAL] = LOG_CRIT };
	time_t seconds = (time_t)(wall_ns / NS_PER_S);
	char when[32] = "";
	struct tm tm;

	if (s->host[0] == '\0')
		(void)strftime(when, sizeof(when), "%b %e %T", localtime_r(&seconds, &tm));
	else
		(void)strftime(when, sizeof(when), "%FT%TZ ", gmtime_r(&seconds, &tm));
	return ((size_t)snprintf(out, HEAD_MAX, "%s<%d>%s%s %.64s[%d]: ", s->torn ? "\n" : "",
	    s->facility | severities[level], when, s->host, program_invocation_short_name,
	    (int)getpid()));
}

bool
syslog_sink_write(struct syslog_sink *s, enum log_level level, int64_t wall_ns, struct str text)
{
	char line[HEAD_MAX + LOG_TEXT_MAX + 1];
	size_t n = write_head(s, line, level, wall_ns);
	ssize_t sent;

	if (text.n > LOG_TEXT_MAX)
		text.n = LOG_TEXT_MAX;
	memcpy(line + n, text.p, text.n);
	n += text.n;
	line[n++] = '\n';
	sent = send(s->fd, line, n, MSG_NOSIGNAL);
	if (sent == -1 && errno != EAGAIN && !mono_before(mono_now(), s->reconnect_at)) {
		s->reconnect_at = mono_add_ms(mono_now(), RECONNECT_MS);
		if (dial(s, 0) == 0)
			sent = send(s->fd, line, n, MSG_NOSIGNAL);
	}
	if (sent > 0)
		s->torn = (size_t)sent < n;
	return (sent == (ssize_t)n);
}
