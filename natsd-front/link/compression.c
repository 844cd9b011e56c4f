#include "config.h"

#include "common/base/num.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/link/compression.h"
#include "natsd-front/link/link.h"

static const char *const names[] = { "not supported", "off", "accept", "s2_uncompressed", "s2_fast",
	"s2_better", "s2_best", "s2_auto" };

const char *
compression_name(enum compression mode)
{
	return (names[mode]);
}

static enum compression
mode_at_start(struct str text)
{
	enum compression mode = COMPRESSION_AUTO;

	while (mode != COMPRESSION_UNSUPPORTED && !str_starts(text, str_of(names[mode])))
		mode--;
	return (mode);
}

enum compression
compression_mode(const char *own)
{
	return (mode_at_start(str_of(own)));
}

enum compression
compression_agree(struct server_link *l, const char *own, struct str remote)
{
	enum compression ours = compression_mode(own), theirs = mode_at_start(remote);

	if (ours <= COMPRESSION_OFF)
		return (remote.n == 0 ? COMPRESSION_UNSUPPORTED : ours);
	if (remote.n != 0 && !str_eq(remote, str_of(names[theirs]))) {
		link_refuse(l, REASON_PROTOCOL, "unsupported route compression mode \"" STR_FMT "\"",
		    STR_ARG(remote));
		return (COMPRESSION_OFF);
	}
	if (theirs <= COMPRESSION_OFF)
		return (theirs);
	if (ours != COMPRESSION_ACCEPT)
		return (ours);
	if (theirs == COMPRESSION_ACCEPT)
		return (COMPRESSION_OFF);
	return (theirs == COMPRESSION_AUTO ? COMPRESSION_FAST : theirs);
}

/* Beyond the last of fewer than three thresholds, the level stays that of the last. */
static enum s2_level
level_for(const struct conn *c, struct str own)
{
	int64_t rtt = c->rtt_ns != 0 ? c->rtt_ns : mono_diff_ns(c->worker->now, c->started), limit;
	enum s2_level level = S2_UNCOMPRESSED;

	(void)str_cut(&own, ' ');
	while (level < S2_BEST && num_parse_i64(str_cut(&own, ' '), 0, INT64_MAX, &limit) == 0 &&
	    rtt >= limit && (own.n != 0 || level == S2_BETTER))
		level++;
	return (level);
}

void
compression_apply(struct server_link *l, const char *own, enum compression agreed)
{
	if (agreed == COMPRESSION_AUTO)
		conn_s2_start(l->conn, level_for(l->conn, str_of(own)));
	else if (agreed >= COMPRESSION_UNCOMPRESSED)
		conn_s2_start(l->conn, (enum s2_level)(agreed - COMPRESSION_UNCOMPRESSED));
}

enum compression
compression_in_use(const struct server_link *l, enum compression agreed)
{
	if (l->conn->s2 == NULL)
		return (agreed);
	return ((enum compression)(COMPRESSION_UNCOMPRESSED + (unsigned)conn_s2_level(l->conn)));
}

enum compression
compression_reload(struct server_link *l, const char *own, enum compression agreed)
{
	enum compression mode = compression_mode(own);

	if (agreed == COMPRESSION_UNSUPPORTED || (mode == agreed && mode != COMPRESSION_AUTO))
		return (agreed);
	if (agreed == COMPRESSION_OFF || mode <= COMPRESSION_ACCEPT) {
		conn_close(l->conn, REASON_CLIENT_CLOSED);
		return (agreed);
	}
	compression_apply(l, own, mode);
	return (mode);
}
