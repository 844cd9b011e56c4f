/*
 * STREAM.RESTORE.  In a cluster the meta leader assigns the stream, and its first host gets the request again.
 */
#include "config.h"

#include <string.h>

#include "natsd-js/admin/admin.h"
#include "natsd-js/backup/transfer.h"

/* "state" is not used: the archive has it too.  *resume keeps its quotes. */
static struct stream_config *
read_request(struct api_call *c, struct str *resume)
{
	struct str body = c->rq->msg.payload, config = STR("{}"), key;
	bool strict = c->js->options->js_strict;
	struct json_value object, value;
	char why[JSON_IN_WHY] = "the request is not an object";

	c->restores = true;
	if (json_in_check(body, why) != 0 || (object = json_in_value(body)).kind != JSON_OBJECT) {
		api_fail(&c->why, API_INVALID_JSON, why, NULL);
		return (NULL);
	}
	for (size_t at = 0; json_in_next_member(&object, &at, &key, &value);)
		if (json_in_key_is(key, "config")) {
			config = value.text;
		} else if (json_in_key_is(key, "natsd_resume") && value.kind == JSON_STRING) {
			*resume = value.text;
		} else if (strict && !json_in_key_is(key, "state")) {
			api_failf(&c->why, API_INVALID_JSON, "json: unknown field " STR_FMT,
			    STR_ARG(key));
			return (NULL);
		}
	return (stream_config_read(config, strict, &c->why));
}

static int
check_name(struct api_call *c, struct stream_config *config)
{
	if (config->name.n == 0)
		config->name = must_copy(&config->memory, c->stream);
	if (!str_eq(config->name, c->stream))
		return (api_refuse(c, API_STREAM_MISMATCH));
	if (memchr(c->stream.p, '/', c->stream.n) != NULL ||
	    memchr(c->stream.p, '\\', c->stream.n) != NULL)
		return (api_refuse(c, API_STREAM_NAME_CONTAINS_PATH_SEPARATORS));
	return (0);
}

/* As in nats-server, the server that takes the chunks reports overlapping subjects only at their end. */
static int
decide(struct api_call *c, struct stream_config **config, struct str resume)
{
	const struct directory *d = c->directory;
	bool taken = directory_has_stream(c);

	if (restore_resume(c, resume))
		return (0);
	if (check_name(c, *config) != 0 || (api_stream_check(c, *config) != 0 &&
	    (c->why.error != API_STREAM_SUBJECT_OVERLAP || (d->overlap_first && !taken))))
		return (-1);
	return (taken ? api_refuse(c, API_STREAM_NAME_EXIST_RESTORE_FAILED) :
	    DIRECTORY_COMMIT(c, RESTORE_STREAM, .stream_config = config, .name = resume));
}

int
api_stream_restore(struct api_call *c)
{
	struct str resume = STR_NONE;
	struct stream_config *config;
	int rc;

	if (api_is_empty(c->rq->msg.payload))
		return (api_refuse(c, API_BAD_REQUEST));
	config = read_request(c, &resume);
	rc = config == NULL ? -1 : decide(c, &config, resume);
	stream_config_free(config);
	return (rc);
}
