#include "config.h"

#include "natsd-front/base/keeping.h"

const char *
keeping_text(enum keeping why)
{
	static const char *const texts[KEEPINGS] = {
		[KEEP_IT] = "kept",
		[UNKEPT_UNFINISHED] = "not established",
		[UNKEPT_CIPHER] = "CBC suite of TLS 1.2",
		[UNKEPT_KEY_UPDATE] = "unfinished TLS key update",
		[UNKEPT_TLS_PROXY] = "https proxy",
		[UNKEPT_PLAIN] = "TLS now required",
		[UNKEPT_NO_CERTIFICATE] = "certificate now required",
		[UNKEPT_PIN] = "certificate not pinned",
		[UNKEPT_AUTHORITY] = "authority not in ca_file",
		[UNKEPT_LOGIN] = "login removed or changed",
		[UNKEPT_LEAF_PERMISSIONS] = "leaf node's permissions changed",
		[UNKEPT_LEAF_SETTINGS] = "leaf connection's settings changed",
	};

	return (texts[why]);
}
