/* staple - which of the server's certificates are served with an OCSP response. */
#ifndef COMMON_OPTIONS_STAPLE_H
#define COMMON_OPTIONS_STAPLE_H

#include <openssl/types.h>

#include "common/options/options.h"

bool staple_demanded(const X509 *); /* it is a must-staple certificate */
bool staple_needed(const struct options *, const X509 *);
bool options_need_staples(const struct options *); /* for any certificate of a listener or a gateway entry */

/* options_keep_ocsp - the keeper holds OCSP responses for the front: staples, or about peers. */
bool options_keep_ocsp(const struct options *);

#endif
