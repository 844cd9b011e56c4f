#include "config.h"

#include "common/base/version.h"

const char version_commit[] = "";
