#include "config.h"

#include "natsd-supervisor/children/wrapper.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "natsd-supervisor/children/supervise.h"

#define WORDS_MAX 32

struct wrapper {
	char *text, *words[WORDS_MAX + 1];
};

/* The words of an environment variable, stored in `w`; NULL if it is empty or not set. */
static char *const *
words_of(const char *variable, struct wrapper *w)
{
	const char *text = getenv(variable);
	unsigned n = 0;
	char *at;

	if (text == NULL || text[0] == '\0')
		return (NULL);
	if ((at = w->text = strdup(text)) == NULL)
		fatal("out of memory");
	while (n < WORDS_MAX) {
		at += strspn(at, " ");
		if (*at == '\0')
			break;
		w->words[n++] = at;
		at += strcspn(at, " ");
		if (*at != '\0')
			*at++ = '\0';
	}
	return (w->words);
}

void
wrapper_from_environment(struct supervise_setup *setup)
{
	static struct wrapper front, js;

	setup->kill_spec = getenv("NATSD_KILL");
	setup->front_wrapper = words_of("NATSD_FRONT_WRAPPER", &front);
	setup->js_wrapper = words_of("NATSD_JS_WRAPPER", &js);
	setup->probe = getenv("NATSD_PROBE") != NULL;
}
