#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/mono.h"
#include "natsd-front/base/text.h"

/* "1.5" without trailing zeros */
static int
put_fraction(char *out, int64_t n, int64_t unit)
{
	int len = snprintf(out, 24, "%lld", (long long)(n / unit));
	int64_t rest = n % unit;

	if (rest == 0)
		return (len);
	out[len++] = '.';
	while (rest != 0) {
		unit /= 10;
		out[len++] = (char)('0' + rest / unit);
		rest %= unit;
	}
	out[len] = '\0';
	return (len);
}

void
text_duration(char *out, int64_t ns)
{
	int64_t s = ns / NS_PER_S;
	int at = 0;

	if (ns == 0) {
		memcpy(out, "0s", 3);
		return;
	}
	if (ns < 0) {
		out[at++] = '-';
		ns = -(ns + (ns == INT64_MIN));
		s = ns / NS_PER_S;
	}
	if (ns < NS_PER_US) {
		snprintf(out + at, 24, "%lldns", (long long)ns);
	} else if (ns < NS_PER_MS) {
		at += put_fraction(out + at, ns, NS_PER_US);
		memcpy(out + at, "\xc2\xb5s", 4);
	} else if (ns < NS_PER_S) {
		at += put_fraction(out + at, ns, NS_PER_MS);
		memcpy(out + at, "ms", 3);
	} else {
		if (s >= 3600)
			at += snprintf(out + at, 24, "%lldh", (long long)(s / 3600));
		if (s >= 60)
			at += snprintf(out + at, 8, "%lldm", (long long)(s / 60 % 60));
		at += put_fraction(out + at, ns % (60 * NS_PER_S), NS_PER_S);
		memcpy(out + at, "s", 2);
	}
}
