#include "config.h"

#include <string.h>

#include "common/base/num.h"
#include "natsd-front/base/msg.h"

size_t
msg_line_digits(char *out, struct str reply, struct str hdr, struct str size)
{
	const struct str *parts[] = { &reply, &hdr, &size };
	char *at = out;
	unsigned i;

	for (i = 0; i < 3; i++) {
		if (parts[i]->n == 0)
			continue;
		*at++ = ' ';
		memcpy(at, parts[i]->p, parts[i]->n);
		at += parts[i]->n;
	}
	*at++ = '\r';
	*at++ = '\n';
	return ((size_t)(at - out));
}

size_t
msg_line_write(char *out, struct str reply, size_t hdr, size_t size)
{
	char h[20], s[20];
	struct str hdr_digits = { h, hdr == 0 ? 0 : num_put_u64(h, hdr) };
	struct str size_digits = { s, num_put_u64(s, size) };

	return (msg_line_digits(out, reply, hdr_digits, size_digits));
}

size_t
msg_line_plain(char *out, const struct msg *m)
{
	return (msg_line_write(out, m->reply, 0, m->body.n - m->hdr));
}

int
msg_compose(struct msg *m, struct blob_store *blobs, struct str reply, struct str headers,
    struct str payload)
{
	size_t size = headers.n + payload.n;
	struct blob *b = blob_new(blobs, MSG_LINE_MAX(reply.n) + size + 2);
	char *p;

	if (b == NULL)
		return (-1);
	p = (char *)b->data;
	m->blob = b;
	m->line = (struct str){ p, msg_line_write(p, reply, headers.n, size) };
	m->reply = (struct str){ p + 1, reply.n };
	p += m->line.n;
	m->body = (struct str){ p, size };
	m->hdr = (uint32_t)headers.n;
	m->joined = true;
	if (headers.n != 0)
		memcpy(p, headers.p, headers.n);
	if (payload.n != 0)
		memcpy(p + headers.n, payload.p, payload.n);
	memcpy(p + size, "\r\n", 2);
	return (0);
}
