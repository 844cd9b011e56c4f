/*
 * reserved - subjects that mean something to the server itself.
 */
#ifndef FRONT_RESERVED_H
#define FRONT_RESERVED_H

#include "common/base/str.h"

/* reserved_js_request - what follows `$JS.API.` or `$JS.<domain>.API.`; empty for other subjects. */
static inline struct str
reserved_js_request(struct str subject)
{
	const char *end = subject.p + subject.n, *dot;

	if (!str_starts(subject, STR("$JS.")) || str_starts(subject, STR("$JS.ACK.")) ||
	    str_starts(subject, STR("$JS.FC.")))
		return (STR_NONE);
	dot = subject.p + 3;
	for (int token = 0; token < 2 && dot != NULL; token++) {
		if (end - dot > 5 && memcmp(dot, ".API.", 5) == 0)
			return ((struct str){ dot + 5, (size_t)(end - dot - 5) });
		dot = memchr(dot + 1, '.', (size_t)(end - dot - 1));
	}
	return (STR_NONE);
}

/* reserved_js - whether a message to this subject makes JetStream act, or speaks in its name. */
static inline bool
reserved_js(struct str subject)
{
	return (reserved_js_request(subject).n != 0 || str_starts(subject, STR("$JS.ACK.")) ||
	    str_starts(subject, STR("$JS.FC.")) || str_starts(subject, STR("$JS.SNAPSHOT.")) ||
	    str_starts(subject, STR("$JS.EVENT.")));
}

/* reserved_mqtt - the sessions and stored messages of MQTT travel on this subject. */
static inline bool
reserved_mqtt(struct str subject)
{
	return (str_starts(subject, STR("$MQTT.")));
}

/* reserved_mqtt_content - the subject inside that of a stored, retained or relayed message; or empty. */
static inline struct str
reserved_mqtt_content(struct str subject)
{
	if (str_starts(subject, STR("$MQTT.relay.")))
		(void)str_cut(&subject, '.');
	else if (!str_starts(subject, STR("$MQTT.msgs.")) && !str_starts(subject, STR("$MQTT.rmsgs.")))
		return (STR_NONE);
	(void)str_cut(&subject, '.');
	(void)str_cut(&subject, '.');
	return (subject);
}

#endif
